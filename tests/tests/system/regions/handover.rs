//! Planned moves of the home, and those that fail.

use super::{ROUND_TRIP, handover, manual, replays_itself, short, specs, start};
use crate::charges::{charge, claim, complete, granted, keep, kept};
use crate::held_time;
use anyhow::{Result, bail, ensure};
use hapax_client::{ClaimReply, CompleteReply, LogTime};
use hapax_core::Policy;
use hapax_core::regions::RouteSettings;
use hapax_core::regions::orders::RouteRole;
use hapax_tests::regions::{AP, EU, NAMES, US, WITHIN, World, opposite};
use hapax_tests::{program, until};
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
async fn a_new_home_grants_no_request_that_the_old_one_may_have_forgotten_by_its_own_clock() -> Result<()> {
    let world = start(2).await?;
    let us = world.client(US, WITHIN)?;
    world.add(manual()).await?;
    world.insist(EU, handover(US)).await?;
    ensure!(world.steady().await? == US);

    let memory_ms = Policy::default().retention_success_ms + Policy::default().memory_ms;
    let claim_with_left = async |left_ms: u64| -> Result<ClaimReply> {
        let sent = LogTime(us.env().wall_ms() - memory_ms + left_ms);
        Ok(us.claim(claim(&charge(&left_ms.to_string())?).first_sent(sent)).await?.reply)
    };
    let reply = claim_with_left(3_600_000).await?;
    ensure!(matches!(reply, ClaimReply::Granted(_)), "{reply:?}");
    let reply = claim_with_left(manual().max_skew_ms - 100).await?;
    ensure!(matches!(reply, ClaimReply::TooOld), "{reply:?}");
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_home_has_written_while_its_log_time_was_held_lasts_as_long_in_the_next() -> Result<()> {
    let mut specs = specs(2);
    specs[EU] = specs[EU].clone().faulty();
    let world = World::prepare(program!(), specs, ROUND_TRIP).await?;
    held_time::launch_behind(world.cluster(EU)).await?;
    world.launch_all().await?;
    world.add(manual()).await?;

    held_time::write(&world.client(EU, WITHIN)?).await?;
    world.insist(EU, handover(US)).await?;
    ensure!(world.steady().await? == US);
    held_time::check(&world.client(US, WITHIN)?).await?;
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_claim_lasts_as_long_in_a_new_home_whose_log_time_is_ahead() -> Result<()> {
    let mut specs = specs(2);
    specs[US] = specs[US].clone().faulty();
    let world = World::prepare(program!(), specs, ROUND_TRIP).await?;

    // By more than the lease, and less than the horizon.
    held_time::launch_ahead(world.cluster(US), 1_200_000).await?;
    world.launch_all().await?;
    world.add(RouteSettings { horizon_ms: 3_600_000, ..manual() }).await?;

    held_time::write(&world.client(EU, WITHIN)?).await?;
    world.insist(EU, handover(US)).await?;
    ensure!(world.steady().await? == US);
    held_time::check(&world.client(US, WITHIN)?).await?;
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_claim_keeps_its_token_over_a_handover_and_new_tokens_are_higher() -> Result<()> {
    let world = start(2).await?;
    let (eu, us) = (world.client(EU, WITHIN)?, world.client(US, WITHIN)?);
    world.add(manual()).await?;
    let running = charge("running")?;
    let reply = eu.claim(claim(&running).lease(Duration::from_secs(600))).await?.reply;
    let ClaimReply::Granted(grant) = reply else { bail!("{reply:?}") };
    keep(&eu, "last").await?;
    let status = world.insist(EU, handover(US)).await?;
    ensure!(status.routes[0].gap_end_ms.is_none(), "{status:?}");
    ensure!(world.steady().await? == US);
    kept(&us, "last").await?;
    let reply = us.complete(complete(&running, grant.token, "running")).await?.reply;
    ensure!(matches!(reply, CompleteReply::Completed(_) | CompleteReply::AlreadyCompleted), "{reply:?}");
    replays_itself(&eu, "running").await?;
    ensure!(granted(&eu, &charge("next")?).await? > grant.token);
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_handover_is_refused_while_the_policies_differ() -> Result<()> {
    let mut specs = specs(2);
    specs[US] = specs[US].clone().extra("[policies.default]\nlease_ms = 20000");
    let world = World::start(program!(), specs, ROUND_TRIP).await?;
    world.add(manual()).await?;
    world.refuses(EU, handover(US), "the policies under the route differ").await?;
    ensure!(world.steady().await? == EU);
    world.finish()
}

/// Begins a handover, and cuts the candidate off from the home before it has drained it. Returns whether the home took the
/// route back; if not, the candidate was faster than the cut.
async fn interrupt(world: &World, home: usize, kills_candidate: bool) -> Result<bool> {
    let candidate = opposite(home);
    let before = world.sees(home, "the route", |_| true).await?.generation;
    let ordering = Box::pin(world.insist(candidate, handover(candidate)));
    let standing = world.sees(candidate, "itself stand", |route| route.role != RouteRole::Standby);
    tokio::select! {
        ordered = ordering => return ordered.map(|_| false),
        stands = standing => drop(stands?),
    }
    world.cut(home, candidate);
    world.sees(AP, "a promise", |route| route.generation > before).await?;
    if kills_candidate {
        world.kill(candidate)?;
    }
    until("a home", WITHIN, async || match (world.route(home).await, world.route(AP).await) {
        (Ok(own), _) if own.is_serving && own.generation > before => Ok(true),
        (_, Ok(witness)) if witness.home == NAMES[candidate] => Ok(false),
        other => Err(format!("{other:?}")),
    })
    .await
}

async fn is_taken_back(kills_candidate: bool) -> Result<()> {
    // A long round trip leaves time for the cut.
    let world = World::start(program!(), specs(3), Duration::from_millis(200)).await?;
    world.add(short()).await?;
    for attempt in 0..10 {
        let home = world.steady().await?;
        let (client, key) = (world.client(home, WITHIN)?, format!("before-{attempt}"));
        keep(&client, &key).await?;
        let is_back = Box::pin(interrupt(&world, home, kills_candidate)).await?;
        if is_back {
            let route = world.sees(home, "the route", |_| true).await?;
            ensure!(route.gap_end_ms.is_none(), "{route:?}");
            kept(&client, &key).await?;
            keep(&client, "after").await?;
        }
        world.heal();
        world.launch_all().await?;
        if is_back {
            ensure!(world.steady().await? == home);
            replays_itself(&world.client(opposite(home), WITHIN)?, "after").await?;
            return world.finish();
        }
    }
    bail!("every handover was faster than the cut")
}

#[tokio::test(flavor = "multi_thread")]
async fn the_home_takes_the_route_back_from_a_candidate_that_cannot_drain_it() -> Result<()> {
    Box::pin(is_taken_back(false)).await
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn the_home_takes_the_route_back_from_a_candidate_that_dies() -> Result<()> {
        Box::pin(is_taken_back(true)).await
    }
}
