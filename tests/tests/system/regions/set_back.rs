//! A member whose disk is set back to a copy.

use super::{
    bring_all_back, exports_agree, handover, is_unavailable, keep_many, manual, outlives_its_horizon, short,
    start, take_over,
};
use crate::charges::{charge, claim, kept};
use anyhow::{Result, ensure};
use hapax_client::{ClaimReply, Client, LogTime};
use hapax_core::regions::RouteSettings;
use hapax_core::regions::orders::{RegionStatus, RouteChange};
use hapax_server::telemetry::report::RegionQuestion;
use hapax_tests::TestCluster;
use hapax_tests::regions::{AP, EU, US, WITHIN, World};
use std::process::Command;

async fn take_copy(cluster: &TestCluster) -> Result<()> {
    cluster.stop(0).await?;
    ensure!(
        Command::new("cp").arg("-a").arg(cluster.data_dir(0)).arg(cluster.path("copy")).status()?.success()
    );
    Ok(())
}

async fn put_copy_back(cluster: &TestCluster) -> Result<()> {
    cluster.stop(0).await?;
    std::fs::remove_dir_all(cluster.data_dir(0))?;
    Ok(std::fs::rename(cluster.path("copy"), cluster.data_dir(0))?)
}

async fn claim_dated(client: &Client, key: &str, first_sent: LogTime) -> Result<ClaimReply> {
    Ok(client.claim(claim(&charge(key)?).first_sent(first_sent)).await?.reply)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restart_beside_a_silent_member_leaves_doubts_only_until_that_returns() -> Result<()> {
    let world = start(3).await?;
    let client = world.client(EU, WITHIN)?;
    world.add(manual()).await?;
    keep_many(&client, "before", 1).await?;
    world.kill(AP)?;
    world.kill(EU)?;
    let sent = LogTime(client.env().wall_ms());

    world.cluster(EU).launch_all()?;
    let reply = claim_dated(&client, "meanwhile", sent).await?;
    ensure!(matches!(reply, ClaimReply::InDoubt(_)), "{reply:?}");
    let reply = claim_dated(&client, "new", LogTime(client.env().wall_ms())).await?;
    ensure!(matches!(reply, ClaimReply::Granted(_)), "{reply:?}");
    kept(&client, "before-0").await?;
    // Nothing shows a loss, so an undated key runs.
    keep_many(&client, "undated", 1).await?;
    world.sees(EU, "the doubt", |route| route.gap_end_ms.is_some() && route.in_doubt == Some(1)).await?;
    world.refuses(US, handover(US), "has not heard all members").await?;

    world.launch_all().await?;
    world.sees(EU, "no doubt", |route| route.gap_end_ms.is_none() && route.in_doubt == Some(0)).await?;
    let reply = claim_dated(&client, "meanwhile", sent).await?;
    ensure!(matches!(reply, ClaimReply::Granted(_)), "{reply:?}");
    world.insist(US, handover(US)).await?;
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn it_stops_and_the_standby_takes_over_with_all_that_it_had() -> Result<()> {
    let world = start(3).await?;
    let eu = world.cluster(EU);
    world.add(short()).await?;
    keep_many(&world.client(EU, WITHIN)?, "before", 3).await?;

    take_copy(eu).await?;
    world.launch_all().await?;
    outlives_its_horizon(&world.client(EU, WITHIN)?, "after").await?;
    exports_agree(&world).await?;
    put_copy_back(eu).await?;

    world.launch_all().await?;
    world.sees(EU, "that it has lost its votes", |route| route.has_lost_votes).await?;
    eu.logs(0, "set back to a copy").await?;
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

#[tokio::test(flavor = "multi_thread")]
async fn it_stops_when_the_standby_returns_with_a_cursor_on_another_history() -> Result<()> {
    let world = start(3).await?;
    let (eu, client) = (world.cluster(EU), world.client(EU, WITHIN)?);
    world.add(manual()).await?;
    exports_agree(&world).await?;

    // Only the standby sees what is lost.
    world.kill(AP)?;
    take_copy(eu).await?;
    eu.launch_all()?;
    let sent = LogTime(client.env().wall_ms());
    keep_many(&client, "lost", 3).await?;
    exports_agree(&world).await?;
    world.isolate(US);
    put_copy_back(eu).await?;

    // And it returns when the logs are longer, and the horizon is later, than any that it has seen.
    world.cluster(AP).launch_all()?;
    eu.launch_all()?;
    let reply = claim_dated(&client, "lost-0", sent).await?;
    ensure!(matches!(reply, ClaimReply::InDoubt(_)), "{reply:?}");
    keep_many(&client, "other", 100).await?;
    outlives_its_horizon(&client, "later").await?;
    world.heal();
    world.sees(EU, "that it has lost its votes", |route| route.has_lost_votes).await?;

    // The doubt has not replaced the result.
    world.sees(US, "itself serve", |route| route.is_serving && route.gap_end_ms.is_none()).await?;
    for key in ["lost-0", "other-99"] {
        kept(&world.client(US, WITHIN)?, key).await?;
    }
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn it_grants_nothing_under_the_horizon_of_a_young_copy() -> Result<()> {
    let world = start(3).await?;
    let eu = world.cluster(EU);
    world.add(RouteSettings { horizon_ms: 3_600_000, ..manual() }).await?;
    exports_agree(&world).await?;

    // No extension is due meanwhile: only the standby's cursors show what is lost.
    take_copy(eu).await?;
    world.launch_all().await?;
    keep_many(&world.client(EU, WITHIN)?, "lost", 3).await?;
    exports_agree(&world).await?;
    world.isolate(EU);
    put_copy_back(eu).await?;

    world.launch_all().await?;
    is_unavailable(&world, EU, "asks the others first").await?;
    world.heal();
    is_unavailable(&world, EU, "its home is the region").await?;
    world.sees(EU, "that it has lost its votes", |route| route.has_lost_votes).await?;
    world.finish()
}

/// While eu is cut off, us takes over and charges. Then one of its voters forgets that, and eu reaches only this one.
async fn forget_a_failover(voter: usize, silent: usize) -> Result<(World, LogTime)> {
    let world = start(3).await?;
    let eu = world.client(EU, WITHIN)?;
    world.add(short()).await?;
    exports_agree(&world).await?;

    // Before the copy, so that no cursor of eu can show it.
    world.isolate(EU);
    take_copy(world.cluster(voter)).await?;
    world.launch_all().await?;
    take_over(&world).await?;
    let sent = LogTime(eu.env().wall_ms());
    keep_many(&world.client(US, WITHIN)?, "forgotten", 2).await?;

    world.kill(silent)?;
    put_copy_back(world.cluster(voter)).await?;
    world.heal();
    world.cluster(voter).launch_all()?;
    let reply = claim_dated(&eu, "forgotten-0", sent).await?;
    ensure!(matches!(reply, ClaimReply::InDoubt(_)), "{reply:?}");
    keep_many(&eu, "new", 1).await?;
    Ok((world, sent))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failover_that_the_witness_has_forgotten_is_in_a_gap_until_its_results_arrive() -> Result<()> {
    let (world, _) = forget_a_failover(AP, US).await?;

    let home = bring_all_back(&world).await?;
    ensure!(exports_agree(&world).await? == 3);
    for key in ["forgotten-0", "forgotten-1", "new-0"] {
        kept(&world.client(home, WITHIN)?, key).await?;
    }
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failover_that_the_standby_has_forgotten_stays_in_a_gap() -> Result<()> {
    let (world, sent) = forget_a_failover(US, AP).await?;
    let eu = world.client(EU, WITHIN)?;

    world.launch_all().await?;
    world.sees(US, "that it has lost its votes", |route| route.has_lost_votes).await?;
    world.sees(EU, "itself serve again", |route| route.is_serving && route.generation > 2).await?;
    world.insist(EU, RouteChange::Remove { force: false }).await?;
    for key in ["forgotten-0", "forgotten-1"] {
        let reply = claim_dated(&eu, key, sent).await?;
        ensure!(matches!(reply, ClaimReply::InDoubt(_)), "{key}: {reply:?}");
    }
    kept(&eu, "new-0").await?;
    world.finish()
}
