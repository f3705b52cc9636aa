//! Slow machines and wrong clocks cost only time. `bad-machines` runs all crossings of these trials.

use anyhow::Result;
use hapax_tests::bad_machines::{clocks, links, slowness};
use hapax_tests::regions::EU;
use hapax_tests::{note, program};
use std::path::Path;
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
async fn a_route_serves_and_moves_while_log_time_is_far_ahead() -> Result<()> {
    clocks::handover(Path::new(program!()), EU, 7_200_000, 10_000).await
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn slow_syncs_on_all_nodes_keep_the_leaders() -> Result<()> {
        note!("{:?}", slowness::slow_disks(Path::new(program!()), 400, Duration::from_secs(20), "").await?);
        Ok(())
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_starved_leader_hands_over() -> Result<()> {
        slowness::starved_leader(Path::new(program!())).await
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_follower_that_cannot_forward_is_not_ready_and_the_cluster_is_not_down() -> Result<()> {
        links::one_way(Path::new(program!())).await
    }
}

mod long {
    use super::*;
    use hapax_tests::{Spec, TestCluster, until};

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn an_alarm_names_a_log_time_that_is_ahead() -> Result<()> {
        let cluster = TestCluster::prepare(program!(), Spec::nodes(1).shards(1).faulty())?;
        clocks::launch_wrong(&cluster, 7_200_000).await?;
        until("the alarm", Duration::from_secs(150), async || {
            let shown =
                cluster.command().run(&["anomalies"]).await.map_err(|error| error.to_string())?.text();
            shown.contains("ahead of the clocks").then_some(()).ok_or(shown)
        })
        .await?;
        cluster.finish()
    }
}
