//! Data regions whose policies differ.

use super::{FAILOVER, ROUND_TRIP, outlives_its_horizon, short, specs};
use crate::charges::{keep, kept};
use crate::growing_memory::{SHORT, grants_older_requests, is_forgotten, is_too_old, run_dated};
use anyhow::{Result, ensure};
use hapax_core::regions::RouteSettings;
use hapax_core::regions::orders::{RouteChange, RouteRole};
use hapax_tests::program;
use hapax_tests::regions::{EU, US, WITHIN, World, opposite};

async fn set(world: &World, region: usize, policy: &str) -> Result<String> {
    let cluster = world.cluster(region);
    let file = cluster.path("policies.toml");
    std::fs::write(&file, format!("[policies.default]\n{policy}\n"))?;
    Ok(cluster
        .command()
        .succeeds(&["policy", "set", &file.display().to_string(), "--replaces", "0", "--weaken"])
        .await?
        .stderr)
}

#[tokio::test(flavor = "multi_thread")]
async fn weaker_policies_are_named_also_after_a_restart_and_take_over_only_by_an_option() -> Result<()> {
    let world = World::start(program!(), specs(3), ROUND_TRIP).await?;
    world.add(RouteSettings { max_auto_lag_ms: 60_000, ..short() }).await?;
    let home = world.steady().await?;
    let standby = if home == EU { US } else { EU };
    keep(&world.client(home, WITHIN)?, "before").await?;
    super::exports_agree(&world).await?;

    let warned = set(&world, standby, "on_lapse = 'always_takeover'").await?;
    ensure!(warned.contains("has other policies"), "{warned}");
    ensure!(
        world.cluster(standby).metrics(0).await?.contains("hapax_region_policies_differ{route=\"acme\"} 1")
    );
    world.refuses(standby, FAILOVER, "by on_gap, on_lapse").await?;

    world.kill(home)?;
    world.kill(standby)?;
    world.cluster(standby).launch_all()?;
    world.refuses(standby, FAILOVER, "by on_gap, on_lapse").await?;
    let route =
        world.sees(standby, "its time to stand pass", |it| it.lag_ms > Some(4 * short().horizon_ms)).await?;
    ensure!(route.role == RouteRole::Standby, "{route:?}");

    world.insist(standby, RouteChange::FailoverToWeaker { force: false }).await?;
    kept(&world.client(standby, WITHIN)?, "before").await?;
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_that_the_old_home_has_forgotten_is_too_old_in_one_that_remembers_longer() -> Result<()> {
    let mut specs = specs(3);
    specs[EU] = specs[EU].clone().extra(SHORT);
    let world = World::start(program!(), specs, ROUND_TRIP).await?;
    let (eu, us) = (world.client(EU, WITHIN)?, world.client(US, WITHIN)?);
    let sent = run_dated(&eu, "old").await?;
    is_forgotten(world.cluster(EU), "old").await?;
    world.add(short()).await?;

    world.insist(US, FAILOVER).await?;
    ensure!(world.steady().await? == US);
    is_too_old(&us, "old", sent).await?;
    grants_older_requests(&us).await?;
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_witness_tells_a_standby_that_is_cut_off_of_a_change() -> Result<()> {
    let world = World::start(program!(), specs(3), ROUND_TRIP).await?;
    world.add(short()).await?;
    let home = world.steady().await?;
    world.cut(EU, US);
    set(&world, home, "on_lapse = 'always_in_doubt'").await?;
    outlives_its_horizon(&world.client(home, WITHIN)?, "after").await?;

    world.kill(home)?;
    world.refuses(opposite(home), FAILOVER, "a change of which it has not heard").await?;
    world.finish()
}
