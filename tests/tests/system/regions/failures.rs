//! Members that are lost, restored or recovered.

use super::{
    FAILOVER, ROUND_TRIP, exports_agree, handover, is_unavailable, keep_many, manual, outlives_its_horizon,
    replays_itself, short, specs, start, take_over,
};
use crate::charges::{charge, claim, granted, keep, kept};
use anyhow::{Context as _, Result, ensure};
use hapax_client::{ClaimReply, LogTime};
use hapax_core::META_SHARD;
use hapax_core::regions::RouteSettings;
use hapax_core::regions::orders::{RouteChange, RouteRole};
use hapax_tests::regions::{AP, EU, US, WITHIN, World, opposite};
use hapax_tests::{Spec, program, spec};
use std::collections::BTreeSet;

const FORCE: RouteChange = RouteChange::Failover { force: true };

#[tokio::test(flavor = "multi_thread")]
async fn without_a_witness_the_home_stops_with_its_standby_until_it_is_forced() -> Result<()> {
    let world = start(2).await?;
    let eu = world.client(EU, WITHIN)?;
    world.add(short()).await?;
    world.kill(US)?;
    world.sees(EU, "its horizon pass", |route| !route.is_serving).await?;
    is_unavailable(&world, EU, "no other region has confirmed").await?;
    let status = world.cluster(EU).command().run(&["status", "--json"]).await?.json()?;
    ensure!(status["state"]["condition"] == "down", "{status}");
    world.refuses(EU, FAILOVER, "no second vote").await?;
    world.insist(EU, FORCE).await?;
    keep(&eu, "forced").await?;
    world.sees(EU, "that it is forced", |route| route.is_forced && route.is_serving).await?;
    world.launch_all().await?;
    world.sees(EU, "a second vote", |route| !route.is_forced).await?;
    replays_itself(&world.client(US, WITHIN)?, "forced").await?;
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_witness_the_standby_takes_over_only_by_force() -> Result<()> {
    let world = start(2).await?;
    let (eu, us) = (world.client(EU, WITHIN)?, world.client(US, WITHIN)?);
    world.add(RouteSettings { max_auto_lag_ms: 60_000, ..short() }).await?;
    keep(&eu, "before").await?;
    replays_itself(&us, "before").await?;
    world.kill(EU)?;
    world.sees(US, "the horizon pass", |route| route.horizon_left_ms == 0).await?;
    world.refuses(US, FAILOVER, "no second vote").await?;
    is_unavailable(&world, US, "").await?;
    world.insist(US, FORCE).await?;
    kept(&us, "before").await?;
    world.accept_loss(US).await?;
    keep(&us, "forced").await?;
    world.launch_all().await?;
    ensure!(world.steady().await? == US);
    replays_itself(&eu, "forced").await?;
    world.finish()
}

/// The home may be serving with the witness.
#[tokio::test(flavor = "multi_thread")]
async fn a_route_with_a_witness_cannot_be_forced_and_the_witness_grants_nothing() -> Result<()> {
    let world = start(3).await?;
    world.add(short()).await?;
    keep(&world.client(EU, WITHIN)?, "before").await?;
    world.isolate(US);
    world.refuses(US, FORCE, "cannot be forced").await?;
    let refused = world.client(AP, std::time::Duration::from_secs(2))?.claim(claim(&charge("before")?)).await;
    ensure!(refused.is_err(), "{refused:?}");
    world.finish()
}

/// The nodes of a shard, among five.
fn group(map: &hapax_client::map::Map, shard: u32) -> BTreeSet<usize> {
    let has = |id| map.replicas_on(id).any(|(row, _)| row.shard == shard);
    (0..5).filter(|i| map.nodes.iter().any(|node| node.name == spec::name(*i) && has(node.id))).collect()
}

/// The standby follows without votes, until the route is removed and added again.
async fn votes_again_only_in_a_new_route(world: World, records: usize) -> Result<()> {
    world.sees(US, "that it has lost its votes", |route| route.has_lost_votes).await?;
    ensure!(exports_agree(&world).await? == records);
    world.refuses(US, FAILOVER, "lost its votes").await?;
    world.refuses(US, handover(US), "lost its votes").await?;
    let is_down = |voter: &hapax_core::regions::orders::VoterStatus| voter.region == "us" && !voter.is_up;
    world.sees(EU, "no vote of it", |route| route.is_serving && route.voters.iter().any(is_down)).await?;
    world.insist(EU, RouteChange::Remove { force: false }).await?;
    world.add(manual()).await?;
    world.insist(EU, handover(US)).await?;
    ensure!(world.steady().await? == US && exports_agree(&world).await? == records);
    world.finish()
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn the_home_continues_without_either_voter_and_nothing_fails_over_without_the_witness() -> Result<()>
    {
        let world = start(3).await?;
        world.add(RouteSettings { max_auto_lag_ms: 60_000, ..short() }).await?;
        let home = world.steady().await?;
        world.kill(opposite(home))?;
        outlives_its_horizon(&world.client(home, WITHIN)?, "without the standby").await?;
        world.launch_all().await?;
        world.steady().await?;
        world.kill(AP)?;
        outlives_its_horizon(&world.client(home, WITHIN)?, "without the witness").await?;
        let route = world.sees(home, "the route", |_| true).await?;
        let standby = if route.standby == "eu" { EU } else { US };
        world.kill(opposite(standby))?;
        let route =
            world.sees(standby, "two horizons pass", |it| it.lag_ms > Some(2 * short().horizon_ms)).await?;
        ensure!(route.role == RouteRole::Standby, "{route:?}");
        is_unavailable(&world, standby, "").await?;
        world.finish()
    }

    /// The old home hears of the candidate through the witness, and must leave it the time until the end of the gap.
    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn an_operator_fails_over_from_a_live_home_that_cannot_be_drained() -> Result<()> {
        let world = start(3).await?;
        world.add(RouteSettings { max_skew_ms: 1_500, ..short() }).await?;
        world.cut(EU, US);
        take_over(&world).await?;
        keep(&world.client(US, WITHIN)?, "after").await?;
        world.heal();
        ensure!(world.steady().await? == US);
        replays_itself(&world.client(EU, WITHIN)?, "after").await?;
        world.finish()
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_home_whose_data_shard_has_no_quorum_stays_until_the_operator_fails_over() -> Result<()> {
        let specs = [vec![Spec::nodes(5).shards(3)], specs(3).split_off(US)].concat();
        let world = World::start(program!(), specs, ROUND_TRIP).await?;
        let (eu, us) = (world.client(EU, WITHIN)?, world.client(US, WITHIN)?);
        let map = world.cluster(EU).settled(&[0, 1, 2, 3, 4]).await?;
        let pairs = (0..5).flat_map(|one| (0..one).map(move |other| BTreeSet::from([one, other])));
        let stops = |pair: &BTreeSet<usize>, shard| pair.is_subset(&group(&map, shard));
        let mut pairs =
            pairs.filter(|pair| !stops(pair, META_SHARD) && (0..3).any(|shard| stops(pair, shard)));
        let lost = pairs.next().context("every shard is on the nodes of the meta shard")?;
        world.add(manual()).await?;
        keep_many(&eu, "before", 20).await?;
        exports_agree(&world).await?;
        lost.iter().try_for_each(|node| world.cluster(EU).kill(*node).map(drop))?;
        world.sees(US, "a horizon pass", |route| route.lag_ms > Some(manual().horizon_ms)).await?;
        world.sees(EU, "itself serve", |route| route.is_serving).await?;
        take_over(&world).await?;
        world.sees(US, "a gap", |route| route.is_serving && route.gap_end_ms.is_some()).await?;
        keep_many(&us, "after", 20).await?;
        world.launch_all().await?;
        ensure!(world.steady().await? == US && exports_agree(&world).await? == 40);
        world.finish()
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_home_without_meta_quorum_is_succeeded_by_the_standby() -> Result<()> {
        let specs = [vec![Spec::nodes(3).shards(3)], specs(3).split_off(US)].concat();
        let world = World::start(program!(), specs, ROUND_TRIP).await?;
        ensure!(world.add(RouteSettings::default()).await? == EU);
        keep_many(&world.client(EU, WITHIN)?, "before", 10).await?;
        (1..3).try_for_each(|node| world.cluster(EU).kill(node).map(drop))?;
        world.sees(US, "itself serve", |route| route.is_serving).await?;
        world.accept_loss(US).await?;
        keep_many(&world.client(US, WITHIN)?, "after", 10).await?;
        world.launch_all().await?;
        ensure!(world.steady().await? == US && exports_agree(&world).await? == 20);
        world.finish()
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_restored_standby_catches_up_but_does_not_vote() -> Result<()> {
        let mut world = start(3).await?;
        let eu = world.client(EU, WITHIN)?;
        world.add(manual()).await?;
        keep_many(&eu, "before", 10).await?;
        exports_agree(&world).await?;
        let backup = world.cluster(EU).path("backup of us").display().to_string();
        world.cluster(US).command().succeeds(&["backup", &backup]).await?;
        keep_many(&eu, "after", 10).await?;
        exports_agree(&world).await?;
        world.replace(US, specs(2).remove(US)).await?.finish()?;
        let config = world.cluster(US).config_file(0).display().to_string();
        world.cluster(US).command().succeeds(&["restore", &backup, "--config", &config]).await?;
        world.launch_all().await?;
        Box::pin(votes_again_only_in_a_new_route(world, 20)).await
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_recovered_standby_gets_again_what_only_its_lost_nodes_had() -> Result<()> {
        let mut specs = specs(3);
        specs[US] = Spec::nodes(3).shards(2);
        let world = World::start(program!(), specs, ROUND_TRIP).await?;
        let (eu, us) = (world.client(EU, WITHIN)?, world.cluster(US));
        world.add(manual()).await?;
        keep_many(&eu, "before", 10).await?;
        us.kill(0)?;
        keep_many(&eu, "after", 10).await?;
        exports_agree(&world).await?;
        world.kill(US)?;
        us.launch(0)?;
        let recover = ["shard", "recover", "all", "--lost", "node-2,node-3", "--yes", "--timeout", "60s"];
        us.command().succeeds(&recover).await?;
        Box::pin(votes_again_only_in_a_new_route(world, 20)).await
    }
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_forced_standby_doubts_what_may_have_run_until_the_old_home_returns() -> Result<()> {
        let world = start(2).await?;
        let (eu, us) = (world.client(EU, WITHIN)?, world.client(US, WITHIN)?);
        world.add(RouteSettings { horizon_ms: 10_000, ..short() }).await?;
        let sent = LogTime(eu.env().wall_ms());
        let old_token = granted(&eu, &charge("old")?).await?;
        // Without a witness, the home grants only up to its horizon after the cut.
        world.cut(EU, US);
        keep(&eu, "in the gap").await?;
        world.kill(EU)?;
        world.refuses(US, FAILOVER, "no second vote").await?;
        world.insist(US, FORCE).await?;
        let reply = us.claim(claim(&charge("in the gap")?).first_sent(sent)).await?.reply;
        ensure!(matches!(reply, ClaimReply::InDoubt(_)), "{reply:?}");
        world.accept_loss(US).await?;
        ensure!(granted(&us, &charge("new")?).await? > old_token);
        world.sees(US, "a gap", |route| route.is_forced && route.gap_end_ms.is_some()).await?;
        // An erase that found nothing would not keep the result from arriving.
        for key in ["in the gap", "never seen"] {
            let erase = ["forget", "payments.charge", key, "--tenant", "acme", "--reason", "a test"];
            world.cluster(US).command().fails(&erase, "gap").await?;
        }
        world.heal();
        world.launch_all().await?;
        world.steady().await?;
        kept(&us, "in the gap").await?;
        world.finish()
    }
}
