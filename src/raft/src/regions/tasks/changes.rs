//! An operator's changes of a route.
//!
//! Contract: a definite refusal means that nothing was changed. Otherwise a change is stored first, and continues without the
//! operator; only an `add` that was interrupted must be repeated or removed. Repeating a change is no error.

use crate::regions::ballots::{self, VOTE_TIMEOUT};
use crate::regions::coordinator::Coordinator;
use crate::regions::ledger::{Cause, Entry, Ledger, Phase};
use crate::regions::{TASK_TIMEOUT, invalid, plan, unavailable};
use futures_util::future::join_all;
use hapax_core::regions::orders::RouteChange;
use hapax_core::regions::route::ROUTES_MAX;
use hapax_core::regions::{Duty, Extension, Prefix, Route, RouteSettings, RouteTable, Side};
use hapax_core::{ErrorCode, Refusal};
use hapax_wire::region::{Join, RegionAsk, Report};
use std::time::Duration;

/// How long an operator waits for a change.
pub(crate) const CHANGE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a member may take to join: it looks through its records.
const JOIN_TIMEOUT: Duration = Duration::from_secs(10);
/// A handover starts only with less lag, ms.
const HANDOVER_LAG_MAX_MS: u64 = 1_000;
/// What an operator waits beyond a candidate's own time.
const CANDIDATE_TIMEOUT: Duration = Duration::from_secs(20);

pub(crate) async fn carry_out(
    coordinator: &Coordinator,
    prefix: &Prefix,
    change: RouteChange,
) -> Result<(), Refusal> {
    // After a restore, the routes are in the shards alone.
    coordinator.wait_for_shards(VOTE_TIMEOUT, |_| true).await;
    let found = coordinator.committed().entries.iter().find(|entry| entry.route.prefix == *prefix).cloned();
    let entry =
        found.ok_or_else(|| invalid(format!("this region has no route {prefix}: see `hapax region status`")));
    match change {
        RouteChange::Add { standby, witness, settings } => {
            Box::pin(add(coordinator, prefix, (standby, witness), settings)).await
        }
        RouteChange::Remove { force: false } => remove(coordinator, &entry?).await,
        RouteChange::Remove { force: true } => remove_alone(coordinator, entry?.route.id).await,
        RouteChange::Handover { to } => hand_over(coordinator, &entry?, &to).await,
        RouteChange::Failover { force } => fail_over(coordinator, &entry?, force).await,
    }
}

/// Checks that a ledger can take a route with this prefix.
pub(crate) fn check_room(ledger: &Ledger, prefix: &Prefix) -> Result<(), Refusal> {
    match ledger.overlapping(prefix) {
        Some(Entry { route, phase: Phase::Retired { .. }, .. }) => Err(invalid(format!(
            "it was the standby of the route {0}, and refuses those tenants until `hapax region route remove {0}`",
            route.prefix
        ))),
        Some(other) => Err(invalid(format!("{prefix} overlaps the route {}", other.route.prefix))),
        None if ledger.entries.len() >= ROUTES_MAX => {
            Err(invalid(format!("a cluster has at most {ROUTES_MAX} routes")))
        }
        None => Ok(()),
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
    (standby, witness): (String, Option<String>),
    settings: RouteSettings,
) -> Result<(), Refusal> {
    let regions = &coordinator.regions;
    let own = regions
        .config()
        .ok_or_else(|| invalid("the leader of the meta shard has no [region] in its configuration"))?;
    settings.check()?;
    if witness.as_ref() == Some(&standby) {
        return Err(invalid("the standby cannot be the witness too"));
    }
    let id = regions.context().env.random_u64() | 1;
    let route = Route { id, prefix: prefix.clone(), regions: [own.name.clone(), standby], witness, settings };
    route.other_voters(Side::First).try_for_each(|name| regions.peer(name, prefix).map(drop))?;
    if !coordinator.has_all_facts(&coordinator.facts.borrow()) {
        return Err(unavailable("not all shards have a leader"));
    }
    reach_members(coordinator, &route, Side::First).await?;
    let store = |ledger: &mut Ledger| {
        let is_same = |it: &&Entry| Route { id, ..it.route.clone() } == route && !it.has_lost_votes;
        let id = match ledger.overlapping(prefix).filter(is_same) {
            Some(same) => same.route.id,
            None => {
                check_room(ledger, prefix)?;
                if ledger.entries.is_empty() {
                    ledger.data_seeded = coordinator.data_seeded();
                }
                ledger.insert(Entry::new(
                    route.clone(),
                    Some(Side::First),
                    Extension::default(),
                    regions.now(),
                ));
                id
            }
        };
        let ceiling = Extension::ceiling_above(coordinator.known(ledger).next_token.max(ledger.next_floor));
        let entry = ledger.entry_mut(id).ok_or_else(crate::regions::unexpected_reply)?;
        if entry.phase == Phase::Adding {
            let horizon = regions.now().after(settings.horizon_ms);
            entry.vote.accept(Extension { generation: 1, horizon, ceiling });
        }
        Ok(entry.clone())
    };
    let entry = coordinator.update(store).await?;
    let id = entry.route.id;
    if entry.phase == Phase::Adding {
        if let Err(refusal) = Box::pin(gather(coordinator, &entry)).await {
            return Err(abandon(coordinator, &entry, refusal).await);
        }
        let serve = |own: &mut Entry| {
            if own.phase == Phase::Adding {
                own.phase = Phase::Home(entry.vote.of(Side::First));
            }
        };
        coordinator
            .update_entry(id, serve)
            .await
            .map_err(|refusal| Refusal { definite: false, ..refusal })?;
    }
    let is_enrolled = |ledger: &Ledger| ledger.entry(id)?.vote.is_enrolled.then_some(());
    coordinator.wait_for(TASK_TIMEOUT, is_enrolled).await.ok_or_else(|| continues("the route"))
}

/// Checks that a node of each other member answers.
async fn reach_members(coordinator: &Coordinator, route: &Route, side: Side) -> Result<(), Refusal> {
    for name in route.other_voters(side) {
        let pinged = coordinator.regions.links_to(name, &route.prefix)?.votes.ping().await;
        pinged.map_err(|refusal| unavailable(format!("region {name}: {}", refusal.text)))?;
    }
    Ok(())
}

/// Has all other members join a new route.
async fn gather(coordinator: &Coordinator, entry: &Entry) -> Result<(), Refusal> {
    let (route, ledger) = (&entry.route, coordinator.committed());
    let gaps = ledger.lasting_gaps.iter().filter(|(under, _)| under.overlaps(&route.prefix));
    let narrower =
        |under: &Prefix| if route.prefix.contains(under) { under.clone() } else { route.prefix.clone() };
    let gaps: Vec<_> = gaps.map(|(under, gap)| (narrower(under), *gap)).collect();
    let joins = route.other_voters(Side::First).map(|name| {
        let lasting_gaps = if route.side_of(name).is_some() { gaps.clone() } else { Vec::new() };
        let join = Join { route: route.clone(), extension: entry.vote.of(Side::First), lasting_gaps };
        ballots::ask(coordinator, entry, (name, RegionAsk::Join(join)), JOIN_TIMEOUT)
    });
    join_all(joins).await.into_iter().try_for_each(|joined| joined.map(drop))
}

/// Takes back a route that not all members have joined; returns what the operator is told.
async fn abandon(coordinator: &Coordinator, entry: &Entry, why: Refusal) -> Refusal {
    let leaves = entry.route.other_voters(Side::First);
    let leaves = leaves.map(|name| ballots::ask(coordinator, entry, (name, RegionAsk::Leave), VOTE_TIMEOUT));
    // A member that forbids the prefix has not joined either.
    let has_left =
        |left: &Result<_, Refusal>| left.as_ref().err().is_none_or(|it| it.code == ErrorCode::Forbidden);
    let is_undone = join_all(leaves).await.iter().all(has_left);
    let remove = |ledger: &mut Ledger| {
        ledger.entries.retain(|own| own.route.id != entry.route.id || own.phase != Phase::Adding);
        Ok(())
    };
    if is_undone && coordinator.update(remove).await.is_ok() {
        return Refusal { definite: true, ..why };
    }
    Refusal::indefinite(why.code, format!("{}; repeat the command, or remove the route", why.text))
}

async fn remove(coordinator: &Coordinator, entry: &Entry) -> Result<(), Refusal> {
    let (id, route) = (entry.route.id, &entry.route);
    match (entry.phase, entry.side) {
        (Phase::Retired { is_empty: true }, _) => return remove_alone(coordinator, id).await,
        (Phase::Retired { .. }, _) => return Err(unavailable("this region is still dropping its copy")),
        (Phase::Adding, _) => {
            let left = abandon(coordinator, entry, unavailable("a member does not answer")).await;
            return if left.definite { Ok(()) } else { Err(left) };
        }
        (Phase::Home(_), _) if !entry.is_drained() => {
            return Err(unavailable(
                "the gap is open: the other region would drop records that this one lacks",
            ));
        }
        (Phase::Home(_), _)
            if crate::regions::status::counts(coordinator, id).is_none_or(|(_, conflicts)| conflicts > 0) =>
        {
            return Err(unavailable(
                "the route has conflicts, or a shard has not counted them: see `hapax region conflicts`",
            ));
        }
        (Phase::Home(_), _) => {}
        _ => {
            let home = route.region(entry.vote.last_home());
            return Err(invalid(format!(
                "remove the route in its home, {home}; or with --force, if the other members are destroyed"
            )));
        }
    }
    // Any reply will do: a member that has lost its votes refuses to vote, but can leave.
    reach_members(coordinator, route, entry.side.unwrap_or(Side::First)).await?;
    let is_cleared = |ledger: &Ledger| ledger.entry(id).is_none_or(|it| !it.must_clear).then_some(());
    let clears = || unavailable("the doubts of the last gap are still being ended");
    coordinator.wait_for(VOTE_TIMEOUT, is_cleared).await.ok_or_else(clears)?;
    coordinator.update_entry(id, |own| own.is_removing = matches!(own.phase, Phase::Home(_))).await?;
    wait_until_removed(coordinator, id).await
}

async fn remove_alone(coordinator: &Coordinator, id: u64) -> Result<(), Refusal> {
    let remove = |ledger: &mut Ledger| {
        let known = coordinator.known(ledger);
        let Some(entry) = ledger.entry_mut(id) else { return Ok(()) };
        let may_be_deposed = match entry.phase {
            Phase::Retired { is_empty: false } => {
                return Err(unavailable("this region is still dropping its copy"));
            }
            Phase::Inheriting(_) => return Ok(()),
            Phase::Adding | Phase::Retired { .. } => false,
            Phase::Home(held) => entry.route.witness.is_some() && held.horizon.has_passed_at(known.now),
            Phase::Candidate { .. } | Phase::Standby | Phase::Emptying => entry.side.is_some(),
        };
        if may_be_deposed {
            let gap = plan::assumed_extension(entry, &known).gap(entry.route.settings.max_skew_ms);
            entry.phase = Phase::Inheriting(gap);
            ledger.next_floor = ledger.next_floor.max(gap.floor);
        } else {
            ledger.remove(id);
        }
        Ok(())
    };
    coordinator.update(remove).await?;
    wait_until_removed(coordinator, id).await
}

async fn wait_until_removed(coordinator: &Coordinator, id: u64) -> Result<(), Refusal> {
    let is_removed =
        coordinator.wait_for(CANDIDATE_TIMEOUT, |ledger| ledger.entry(id).is_none().then_some(())).await;
    let is_in_force = is_removed.is_some() && coordinator.wait_until_published(TASK_TIMEOUT).await;
    is_in_force.then_some(()).ok_or_else(|| continues("the removal"))
}

async fn hand_over(coordinator: &Coordinator, entry: &Entry, to: &str) -> Result<(), Refusal> {
    let route = &entry.route;
    let Some(new) = route.side_of(to) else {
        return Err(invalid(format!("the data regions of the route are {}", route.regions.join(" and "))));
    };
    if entry.side == Some(new) {
        return take_over(coordinator, route.id, CANDIDATE_TIMEOUT).await;
    }
    side_that_may_stand(entry)?;
    ballots::ask(coordinator, entry, (to, RegionAsk::TakeOver), CHANGE_TIMEOUT - VOTE_TIMEOUT).await?;
    // So that the status shows the new home.
    let is_known = |ledger: &Ledger| (ledger.entry(route.id)?.vote.last_home() == new).then_some(());
    coordinator.wait_for(VOTE_TIMEOUT, is_known).await;
    Ok(())
}

/// Makes this region home by a handover.
pub(crate) async fn take_over(coordinator: &Coordinator, id: u64, within: Duration) -> Result<(), Refusal> {
    let entry = coordinator.entry(id).ok_or_else(|| invalid("the route was removed"))?;
    let side = side_that_may_stand(&entry)?;
    if entry.phase == Phase::Standby || entry.phase == Phase::Emptying {
        let home = entry.route.region(side.other());
        let report =
            ballots::vote(coordinator, &entry, home).await.map_err(|it| Refusal { definite: true, ..it })?;
        check_handover(&coordinator.report(&entry), &report)?;
        if !coordinator.wait_until_published(VOTE_TIMEOUT).await {
            return Err(unavailable("not all shards of the new home have a leader"));
        }
        let stand = |own: &mut Entry| {
            if own.phase == Phase::Standby && own.vote.promised == report.vote.promised {
                own.vote.is_enrolled = true;
                own.stand(side, Cause::Handover, coordinator.regions.now());
            }
        };
        coordinator.update_entry(id, stand).await?;
    }
    wait_until_home(coordinator, id, within.min(CANDIDATE_TIMEOUT)).await
}

fn check_handover(standby: &Report, home: &Report) -> Result<(), Refusal> {
    if !home.is_home || !home.vote.is_enrolled {
        return Err(unavailable("the other region is not home at the moment"));
    }
    if standby.policies != home.policies {
        return Err(invalid(
            "the policies under the route differ between the regions: compare `hapax policy show`, or the configuration files",
        ));
    }
    match standby.lag_ms {
        Some(lag_ms) if lag_ms < HANDOVER_LAG_MAX_MS => Ok(()),
        Some(lag_ms) => {
            Err(unavailable(format!("the standby lags by {lag_ms} ms; a handover needs less than 1 s")))
        }
        None => Err(unavailable("the standby has no whole copy yet")),
    }
}

fn side_that_may_stand(entry: &Entry) -> Result<Side, Refusal> {
    match (entry.side, entry.phase) {
        (None, _) => Err(invalid("this region is only the witness of the route")),
        _ if entry.has_lost_votes => {
            Err(invalid("this region has lost its votes: remove the route and add it again"))
        }
        (_, Phase::Adding | Phase::Retired { .. } | Phase::Inheriting(_)) => {
            Err(invalid("the route is being added or removed"))
        }
        (Some(side), _) => Ok(side),
    }
}

async fn fail_over(coordinator: &Coordinator, entry: &Entry, force: bool) -> Result<(), Refusal> {
    let (id, side, regions) = (entry.route.id, side_that_may_stand(entry)?, &coordinator.regions);
    if matches!(entry.phase, Phase::Home(held) if regions.now() < held.horizon && !force) {
        return Ok(());
    }
    let asked =
        join_all(entry.route.other_voters(side).map(|name| ballots::vote(coordinator, entry, name))).await;
    let has_second = asked.iter().any(Result::is_ok);
    if !has_second && (!force || entry.route.witness.is_some()) {
        let why: Vec<&str> = asked.iter().filter_map(|it| Some(it.as_ref().err()?.text.as_str())).collect();
        let advice = match entry.route.witness {
            Some(_) => {
                "a route with a witness cannot be forced, since the other two may be serving it. If both are destroyed, remove it with --force"
            }
            None => "if that region is not forced, use --force",
        };
        return Err(unavailable(format!("no second vote ({}); {advice}", why.join("; "))));
    }
    if !(side == Side::First
        || entry.vote.is_enrolled
        || asked.iter().flatten().any(|report| report.vote.is_enrolled))
    {
        return Err(unavailable("the route was never added whole: its home may serve without a horizon"));
    }
    // As a candidate it takes the rest from a region that answers and does not serve; a home is not deposed for that.
    let other = entry.route.region(side.other());
    let reports = entry.route.other_voters(side).zip(&asked);
    let mut of_other = reports.filter(|(name, _)| *name == other).flat_map(|(_, report)| report);
    if entry.copy.is_partial && of_other.all(|report| report.is_home) {
        let prefix = &entry.route.prefix;
        return Err(unavailable(format!(
            "this region has no whole copy, and needs {other} for the rest. If {other} is gone for good, destroy it, and run `hapax region route remove {prefix} --force`"
        )));
    }
    let stand = |own: &mut Entry| {
        let is_under_way = match own.phase {
            Phase::Home(_) => has_second || own.is_forced,
            Phase::Candidate { cause, .. } => cause != Cause::Handover && (has_second || own.is_forced),
            _ => false,
        };
        if !is_under_way && side_that_may_stand(own).is_ok() {
            own.stand(side, Cause::Failover, regions.now());
            (own.is_forced, own.vote.is_enrolled) = (!has_second, true);
        }
    };
    coordinator.update_entry(id, stand).await?;
    wait_until_home(coordinator, id, CANDIDATE_TIMEOUT).await
}

async fn wait_until_home(coordinator: &Coordinator, id: u64, within: Duration) -> Result<(), Refusal> {
    let has_ended = |ledger: &Ledger| match ledger.entry(id).map(|entry| entry.phase) {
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
