//! A home whose disk is set back to a copy.

use super::{exports_agree, is_unavailable, keep_many, outlives_its_horizon, short, start};
use crate::charges::kept;
use anyhow::{Result, ensure};
use hapax_core::regions::orders::RegionStatus;
use hapax_server::telemetry::report::RegionQuestion;
use hapax_tests::regions::{EU, US, WITHIN};
use std::process::Command;

#[tokio::test(flavor = "multi_thread")]
async fn it_stops_and_the_standby_takes_over_with_all_that_it_had() -> Result<()> {
    let world = start(3).await?;
    let eu = world.cluster(EU);
    world.add(short()).await?;
    keep_many(&world.client(EU, WITHIN)?, "before", 3).await?;

    eu.stop(0).await?;
    let copy = eu.path("copy");
    ensure!(Command::new("cp").arg("-a").arg(eu.data_dir(0)).arg(&copy).status()?.success());
    world.launch_all().await?;
    outlives_its_horizon(&world.client(EU, WITHIN)?, "after").await?;
    exports_agree(&world).await?;
    eu.stop(0).await?;
    std::fs::remove_dir_all(eu.data_dir(0))?;
    std::fs::rename(&copy, eu.data_dir(0))?;

    world.launch_all().await?;
    world.sees(EU, "that it has lost its votes", |route| route.has_lost_votes).await?;
    ensure!(eu.log(0).contains("set back to a copy"));
    world.sees(US, "itself serve", |route| route.is_serving).await?;
    let status: RegionStatus = world.ask(US, RegionQuestion::Status).await?;
    ensure!(status.lasting_gaps.len() == 1, "{status:?}");
    for region in [US, EU] {
        kept(&world.client(region, WITHIN)?, "after-0").await?;
    }
    world.kill(US)?;
    is_unavailable(&world, EU, "").await?;
    world.finish()
}
