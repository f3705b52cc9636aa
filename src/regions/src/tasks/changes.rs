//! An operator's changes of a route.
//!
//! Contract: a definite refusal means that nothing was changed. Otherwise a change is stored first, and continues without the
//! operator; only an `add` that was interrupted must be repeated or removed. Repeating a change is no error.

use super::ballots::{self, VOTE_TIMEOUT};
use super::{descriptions, founding, gaps, removed, status};
use crate::coordinator::Coordinator;
use crate::leaders::TASK_TIMEOUT;
use crate::refusals::{invalid, is_removed_by_force, unavailable, unexpected_reply};
use crate::rules::{self, Entry, Event, Ledger, Phase};
use futures_util::future::join_all;
use hapax_core::formats::FormatRules;
use hapax_core::regions::orders::RouteChange;
use hapax_core::regions::{Duty, Prefix, Route, RouteSettings, RouteTable, Side};
use hapax_core::{ErrorCode, Refusal};
use hapax_wire::region::{Join, RegionAsk};
use std::time::Duration;

/// How long an operator waits for a change.
pub(crate) const CHANGE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a member may take to join: it looks through its records.
const JOIN_TIMEOUT: Duration = Duration::from_secs(10);
/// What an operator waits beyond a candidate's own time.
const CANDIDATE_TIMEOUT: Duration = Duration::from_secs(20);

pub(crate) async fn carry_out(
    coordinator: &Coordinator,
    prefix: &Prefix,
    change: RouteChange,
) -> Result<(), Refusal> {
    // After a restore, the routes are in the shards alone.
    coordinator.wait_for_shards(VOTE_TIMEOUT, |_| true).await;
    let found = coordinator.committed().by_prefix(prefix).cloned();
    let entry =
        found.ok_or_else(|| invalid(format!("this region has no route {prefix}: see `hapax region status`")));
    match change {
        RouteChange::Add { standby, witness, settings } => {
            gaps::check_closed(&coordinator.region, prefix)?;
            Box::pin(add(coordinator, prefix, standby, witness, settings)).await
        }
        RouteChange::Remove { force: false } => remove(coordinator, &entry?).await,
        RouteChange::Remove { force: true } => Box::pin(remove_alone(coordinator, &entry?)).await,
        RouteChange::Free if entry.is_err() && founding::free(&coordinator.region, prefix).await? => Ok(()),
        RouteChange::Free => {
            let id = entry?.route().id;
            coordinator.apply(Event::Free { id }).await?;
            wait_until_removed(coordinator, id).await
        }
        RouteChange::Handover { to } => hand_over(coordinator, &entry?, &to).await,
        RouteChange::Failover { force } => {
            let entry = entry?;
            check_policies(coordinator, &entry).await?;
            fail_over(coordinator, &entry, force).await
        }
        RouteChange::FailoverToWeaker { force } => fail_over(coordinator, &entry?, force).await,
    }
}

fn continues(what: &str) -> Refusal {
    Refusal::indefinite(
        ErrorCode::Deadline,
        format!("{what} is stored, but not finished: see `hapax region status`"),
    )
}

async fn add(
    coordinator: &Coordinator,
    prefix: &Prefix,
    standby: String,
    witness: Option<String>,
    settings: RouteSettings,
) -> Result<(), Refusal> {
    let region = &coordinator.region;
    let own = region
        .config()
        .ok_or_else(|| invalid("the leader of the meta shard has no [region] in its configuration"))?;
    settings.check()?;
    if witness.as_ref() == Some(&standby) {
        return Err(invalid("the standby cannot be the witness too"));
    }

    let id = region.context().env.random_u64() | 1;
    let route = Route { id, prefix: prefix.clone(), regions: [own.name.clone(), standby], witness, settings };
    route.other_voters(Side::First).try_for_each(|name| region.peer(name, prefix).map(drop))?;
    if !coordinator.facts.borrow().is_whole() {
        return Err(unavailable("not all shards have a leader"));
    }
    reach_members(coordinator, &route, Side::First).await?;

    // A repeated command finds the route under its first id.
    let ledger = coordinator.apply(Event::Add(Box::new(route))).await?;
    let entry = ledger.by_prefix(prefix).ok_or_else(unexpected_reply)?;
    let id = entry.route().id;
    if entry.phase() == Phase::Adding {
        if let Err(refusal) = Box::pin(gather(coordinator, entry)).await {
            return Err(abandon(coordinator, entry, refusal).await);
        }
        let joined = Event::AllJoined { id, first: entry.vote().of(Side::First) };
        coordinator.apply(joined).await.map_err(|refusal| Refusal { definite: false, ..refusal })?;
    }

    let is_enrolled = |ledger: &Ledger| ledger.entry(id)?.vote().is_enrolled.then_some(());
    coordinator.wait_for(TASK_TIMEOUT, is_enrolled).await.ok_or_else(|| continues("the route"))
}

/// Checks that a node of each other member answers.
async fn reach_members(coordinator: &Coordinator, route: &Route, side: Side) -> Result<(), Refusal> {
    for name in route.other_voters(side) {
        let pinged = coordinator.region.links_to(name, &route.prefix)?.votes.ping().await;
        pinged.map_err(|refusal| unavailable(format!("region {name}: {}", refusal.text)))?;
    }
    Ok(())
}

/// Has all other members join a new route.
async fn gather(coordinator: &Coordinator, entry: &Entry) -> Result<(), Refusal> {
    // Before the shards have the route, so that no record is copied without its newest fields.
    descriptions::learn(coordinator, entry).await?;

    // P13 of splits.
    let format = coordinator.entry(entry.route().id).map_or(0, |it| it.format());
    if coordinator.region.context().map.now().grows() && !FormatRules::of(format).feeds_follow_splits() {
        return Err(Refusal::definite(
            ErrorCode::Version,
            "the shards of this region split: upgrade the standby first",
        ));
    }

    let route = entry.route();
    let ledger = coordinator.committed();
    let gaps = ledger.lasting_gaps().iter().filter(|(under, _)| under.overlaps(&route.prefix));
    let narrower =
        |under: &Prefix| if route.prefix.contains(under) { under.clone() } else { route.prefix.clone() };
    let gaps: Vec<_> = gaps.map(|(under, gap)| (narrower(under), gap.only_assumed())).collect();
    let joins = route.other_voters(Side::First).map(|name| {
        let lasting_gaps = if route.side_of(name).is_some() { gaps.clone() } else { Vec::new() };
        let join = Join { route: route.clone(), extension: entry.vote().of(Side::First), lasting_gaps };
        ballots::ask(coordinator, entry, name, RegionAsk::Join(join), JOIN_TIMEOUT)
    });
    join_all(joins).await.into_iter().try_for_each(|joined| joined.map(drop))
}

/// Takes back a route that not all members have joined; returns what the operator is told.
async fn abandon(coordinator: &Coordinator, entry: &Entry, why: Refusal) -> Refusal {
    let leaves = entry.route().other_voters(Side::First);
    let leaves = leaves.map(|name| ballots::ask(coordinator, entry, name, RegionAsk::Leave, VOTE_TIMEOUT));
    // A member that forbids the prefix has not joined either.
    let has_left =
        |left: &Result<_, Refusal>| left.as_ref().err().is_none_or(|it| it.code == ErrorCode::Forbidden);
    let is_undone = join_all(leaves).await.iter().all(has_left);
    if is_undone && coordinator.apply(Event::NoneJoined { id: entry.route().id }).await.is_ok() {
        return Refusal { definite: true, ..why };
    }
    Refusal::indefinite(why.code, format!("{}; repeat the command, or remove the route", why.text))
}

async fn remove(coordinator: &Coordinator, entry: &Entry) -> Result<(), Refusal> {
    let id = entry.route().id;
    match entry.phase() {
        Phase::Retired { .. } => return Ok(()),
        Phase::Adding => {
            let left = abandon(coordinator, entry, unavailable("a member does not answer")).await;
            return if left.definite { Ok(()) } else { Err(left) };
        }
        _ => rules::check_removal(entry, status::counts(coordinator, id).map(|(_, conflicts)| conflicts))?,
    }

    // Any reply will do: a member that has lost its votes refuses to vote, but can leave.
    reach_members(coordinator, entry.route(), entry.side().unwrap_or(Side::First)).await?;
    let is_cleared = |ledger: &Ledger| ledger.entry(id).is_none_or(|it| !it.delays_removal()).then_some(());
    let clears =
        || unavailable("the doubts of the last gap are still being ended, or this region has just started");
    coordinator.wait_for(VOTE_TIMEOUT, is_cleared).await.ok_or_else(clears)?;

    removed::remember_members(&coordinator.region, entry.route()).await?;
    coordinator.apply(Event::Remove { id }).await?;
    wait_until_removed(coordinator, id).await
}

async fn remove_alone(coordinator: &Coordinator, entry: &Entry) -> Result<(), Refusal> {
    let id = entry.route().id;
    if matches!(entry.phase(), Phase::Retired { .. }) {
        return Ok(());
    }

    if let Some(side) = entry.side().filter(|_| entry.phase().is_voting()) {
        Box::pin(part_from_members(coordinator, entry, side)).await?;
        removed::remember_members(&coordinator.region, entry.route()).await?;
        removed::remember(&coordinator.region, id).await?;
    }
    coordinator.apply(Event::RemoveAlone { id }).await?;
    wait_until_removed(coordinator, id).await
}

/// Rule 21: only members that are silent are skipped. A home has the others leave.
async fn part_from_members(coordinator: &Coordinator, entry: &Entry, side: Side) -> Result<(), Refusal> {
    let members: Vec<&str> = entry.route().other_voters(side).collect();
    let asked = join_all(members.iter().map(|name| ballots::vote(coordinator, entry, name))).await;
    if let Some(refusal) = asked.iter().find_map(|it| it.as_ref().err().filter(|it| is_removed_by_force(it)))
    {
        return Err(invalid(format!("{}: export what you need of them, and destroy it", refusal.text)));
    }

    // The votes may have deposed it.
    let entry = coordinator.entry(entry.route().id).ok_or_else(|| invalid("the route was removed"))?;
    let report = |at: usize| asked.get(at).and_then(|it| it.as_ref().ok());
    rules::check_removal_alone(&entry, report(0), report(1))?;
    if !matches!(entry.phase(), Phase::Home(_)) {
        return Ok(());
    }

    // A standby that has not sent all its records must not drop them.
    let leaving = members.iter().zip(&asked).skip(usize::from(!entry.is_drained()));
    for (name, voted) in leaving {
        let left = ballots::ask(coordinator, &entry, name, RegionAsk::Leave, VOTE_TIMEOUT).await;
        if let (Ok(_), Err(refusal)) = (voted, left) {
            return Err(Refusal::indefinite(refusal.code, format!("{}; repeat the command", refusal.text)));
        }
    }
    Ok(())
}

/// Rule 22: an operator must know of it before a failover adopts weaker policies.
async fn check_policies(coordinator: &Coordinator, entry: &Entry) -> Result<(), Refusal> {
    let is_standby = entry.side().is_some() && matches!(entry.phase(), Phase::Standby | Phase::Emptying);
    if entry.is_last_home() || !is_standby {
        return Ok(());
    }

    match descriptions::weaker(coordinator, entry).await.map(Vec::from_iter) {
        Some(settings) if settings.is_empty() => Ok(()),
        Some(settings) => Err(invalid(format!(
            "the policies of this region protect less than the home's, by {}: set the same ones, or add --weaker-policies",
            settings.join(", ")
        ))),
        None => Err(unavailable("the policies of the two regions have not been compared yet")),
    }
}

async fn wait_until_removed(coordinator: &Coordinator, id: u64) -> Result<(), Refusal> {
    let is_removed = coordinator
        .wait_for(CANDIDATE_TIMEOUT, |ledger| {
            ledger.entry(id).is_none_or(Entry::is_former_witness).then_some(())
        })
        .await;
    let is_in_force = is_removed.is_some() && coordinator.wait_until_published(TASK_TIMEOUT).await;
    is_in_force.then_some(()).ok_or_else(|| continues("the removal"))
}

async fn hand_over(coordinator: &Coordinator, entry: &Entry, to: &str) -> Result<(), Refusal> {
    let route = entry.route();
    let Some(new) = route.side_of(to) else {
        return Err(invalid(format!("the data regions of the route are {}", route.regions.join(" and "))));
    };
    if entry.side() == Some(new) {
        return take_over(coordinator, route.id, CANDIDATE_TIMEOUT).await;
    }

    rules::side_that_may_stand(entry)?;
    ballots::ask(coordinator, entry, to, RegionAsk::TakeOver, CHANGE_TIMEOUT - VOTE_TIMEOUT).await?;
    // So that the status shows the new home.
    let is_known = |ledger: &Ledger| (ledger.entry(route.id)?.vote().last_home() == new).then_some(());
    coordinator.wait_for(VOTE_TIMEOUT, is_known).await;
    Ok(())
}

/// Makes this region home by a handover.
pub(super) async fn take_over(coordinator: &Coordinator, id: u64, within: Duration) -> Result<(), Refusal> {
    let entry = coordinator.entry(id).ok_or_else(|| invalid("the route was removed"))?;
    let side = rules::side_that_may_stand(&entry)?;
    if entry.phase() == Phase::Standby || entry.phase() == Phase::Emptying {
        let home = entry.route().region(side.other());
        let report =
            ballots::vote(coordinator, &entry, home).await.map_err(|it| Refusal { definite: true, ..it })?;
        rules::check_handover(&coordinator.report(&entry), &report)?;
        let ahead_ms = coordinator.time_of_horizons().left_at(coordinator.region.now());
        if ahead_ms >= entry.route().settings.horizon_ms / 2 {
            return Err(invalid(format!(
                "the log time of the new home is {} s ahead of its clock, so it could not serve: correct the clocks of all \
                 regions, and upgrade all its nodes",
                ahead_ms / 1000
            )));
        }
        if !coordinator.wait_until_published(VOTE_TIMEOUT).await {
            return Err(unavailable("not all shards of the new home have a leader"));
        }
        coordinator.apply(Event::TakeOver { id, home_generation: report.vote.promised }).await?;
    }
    wait_until_home(coordinator, id, within.min(CANDIDATE_TIMEOUT)).await
}

async fn fail_over(coordinator: &Coordinator, entry: &Entry, force: bool) -> Result<(), Refusal> {
    let id = entry.route().id;
    let side = rules::side_that_may_stand(entry)?;
    if matches!(entry.phase(), Phase::Home(held) if coordinator.region.now() < held.horizon && !force) {
        return Ok(());
    }

    let votes = entry.route().other_voters(side).map(|name| ballots::vote(coordinator, entry, name));
    let asked = join_all(votes).await;
    rules::check_failover(entry, &asked, force)?;

    coordinator.apply(Event::FailOver { id, has_second_vote: asked.iter().any(Result::is_ok) }).await?;
    wait_until_home(coordinator, id, CANDIDATE_TIMEOUT).await
}

async fn wait_until_home(coordinator: &Coordinator, id: u64, within: Duration) -> Result<(), Refusal> {
    let has_ended = |ledger: &Ledger| match ledger.entry(id).map(Entry::phase) {
        Some(Phase::Candidate { .. }) => None,
        phase => Some(matches!(phase, Some(Phase::Home(_)))),
    };
    match coordinator.wait_for(within, has_ended).await {
        Some(true) => {
            let serves =
                |table: &RouteTable| table.by_id(id).is_some_and(|route| matches!(route.duty, Duty::Home(_)));
            // A shard without a leader serves nothing anywhere.
            coordinator.wait_for_shards(VOTE_TIMEOUT, serves).await;
            Ok(())
        }
        Some(false) => {
            let why = "this region did not become home, and the last home takes the route back: see `hapax region status`";
            Err(Refusal::indefinite(ErrorCode::Unavailable, why))
        }
        None => Err(continues("the change of the home")),
    }
}
