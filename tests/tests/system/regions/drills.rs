//! The parts of the program `regions`, on one node a region.

use super::{manual, short, start};
use anyhow::Result;
use hapax_core::regions::RouteSettings;
use hapax_tests::note;
use hapax_tests::regions::drill::{self, Cut};

fn automatic() -> RouteSettings {
    RouteSettings { max_auto_lag_ms: RouteSettings::default().max_auto_lag_ms, ..short() }
}

#[tokio::test(flavor = "multi_thread")]
async fn handovers_under_load_repeat_nothing_and_leave_no_doubt() -> Result<()> {
    let world = start(3).await?;
    world.add(manual()).await?;
    note!("{:?}", Box::pin(drill::hand_over(&world, 4)).await?);
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_isolated_home_stops_before_its_successor_starts() -> Result<()> {
    let world = start(3).await?;
    world.add(automatic()).await?;
    note!("{:?}", Box::pin(drill::cut(&world, Cut::Home)).await?);
    world.finish()
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn after_the_home_is_killed_no_dated_order_is_charged_twice_and_each_undated_one_is_listed()
    -> Result<()> {
        let world = start(3).await?;
        world.add(automatic()).await?;
        for sends_first_sent in [true, false] {
            note!("{:?}", Box::pin(drill::kill_home(&world, sends_first_sent)).await?);
        }
        world.finish()
    }
}
