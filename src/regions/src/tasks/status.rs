//! The routes as operators see them.

use crate::coordinator::{Coordinator, Live};
use crate::local::LocalRegion;
use crate::rules::{Entry, Phase};
use hapax_core::regions::Duty;
use hapax_core::regions::orders::{
    LastingGap, RefusedTenants, RegionStatus, RouteRole, RouteStatus, VoterStatus,
};

/// A voter that has missed this many extensions is down.
const MISSED_VOTES_MAX: u64 = 3;

pub(crate) fn of(coordinator: &Coordinator) -> RegionStatus {
    let ledger = coordinator.committed();
    let gaps = ledger
        .lasting_gaps()
        .iter()
        .map(|(prefix, gap)| LastingGap { prefix: prefix.clone(), end_ms: gap.end.0 });
    RegionStatus {
        region: coordinator.region.config().map(|config| config.name.clone()),
        routes: ledger
            .entries()
            .iter()
            .filter(|it| !it.is_former_witness())
            .map(|entry| of_route(coordinator, entry))
            .collect(),
        lasting_gaps: gaps.collect(),
        refused: Vec::new(),
    }
}

fn of_route(coordinator: &Coordinator, entry: &Entry) -> RouteStatus {
    let route = entry.route();
    let now = coordinator.region.now();
    let live: Live = coordinator.live.lock().get(&route.id).cloned().unwrap_or_default();
    let known = coordinator.known_route(entry);
    let mut vote = entry.vote();
    // A standby that is cut off from the home learns of it from the witness.
    let reports = known.witness.iter().flat_map(|heard| heard.report.vote.accepted);
    reports.for_each(|extension| vote.learn(extension));
    let is_recent =
        |at: hapax_core::WallTime| at.after(MISSED_VOTES_MAX * route.settings.extension_interval_ms()) > now;
    let (role, home) = match (entry.side(), entry.phase()) {
        (None, _) => (RouteRole::Witness, vote.last_home()),
        (Some(side), Phase::Adding) => (RouteRole::Adding, side),
        (Some(side), Phase::Home(_)) => (RouteRole::Home, side),
        (Some(side), Phase::Inheriting(_)) => (RouteRole::Inheriting, side),
        (Some(side), Phase::Candidate { .. }) => (RouteRole::Candidate, side.other()),
        (Some(side), Phase::Retired { .. }) => (RouteRole::Retired, side.other()),
        (Some(side), _) if entry.has_lost_votes() => (RouteRole::Standby, side.other()),
        (Some(_), Phase::Standby | Phase::Emptying) => (RouteRole::Standby, vote.last_home()),
    };
    let (horizon, lag_ms) = match entry.phase() {
        Phase::Home(held) => (
            held.horizon,
            known.peer.filter(|heard| is_recent(heard.at)).and_then(|heard| heard.report.lag_ms),
        ),
        _ => (vote.of(home).horizon, known.lag_ms(entry, now)),
    };
    let voter = |name: &str| {
        let member = live.members.get(name).cloned().unwrap_or_default();
        let is_up = member.heard.is_some_and(|heard| is_recent(heard.at));
        VoterStatus {
            region: name.to_owned(),
            is_up,
            clock_skew_ms: member.skew_ms.filter(|_| is_up),
            error: member.error,
        }
    };
    let has_voters = !matches!(role, RouteRole::Adding | RouteRole::Retired | RouteRole::Inheriting);
    let counts = counts(coordinator, route.id);
    RouteStatus {
        route: route.prefix.clone(),
        role,
        home: route.region(home).to_owned(),
        standby: route.region(home.other()).to_owned(),
        witness: route.witness.clone(),
        settings: route.settings,
        generation: entry.vote().promised,
        is_serving: role == RouteRole::Home
            && coordinator.time_of_horizons() < horizon
            && known.unchecked_since.is_none(),
        horizon_left_ms: horizon.left_at(now),
        lag_ms,
        gap_end_ms: entry.gap().filter(|_| role == RouteRole::Home).map(|gap| gap.end.0),
        is_forced: entry.is_forced(),
        policies_differ: known
            .their_policies(entry)
            .is_some_and(|theirs| theirs != coordinator.report(entry).policies),
        has_lost_votes: entry.has_lost_votes(),
        in_doubt: counts.map(|(doubts, _)| doubts),
        conflicts: counts.map(|(_, conflicts)| conflicts),
        voters: entry
            .side()
            .filter(|_| has_voters)
            .into_iter()
            .flat_map(|side| route.other_voters(side))
            .map(voter)
            .collect(),
        feed_error: live.feed_errors.into_values().next().filter(|_| entry.feeds().is_some()),
    }
}

/// The records of a route in doubt and with a conflict, if all shards have reported them.
pub(super) fn counts(coordinator: &Coordinator, id: u64) -> Option<(u64, u64)> {
    let facts = coordinator.facts.borrow();
    facts.is_whole().then_some(())?;
    facts.values().try_fold((0, 0), |(doubts, conflicts), facts| {
        let counts = facts.counts.get(facts.table.routes.iter().position(|it| it.route.id == id)?)?;
        Some((doubts + counts.0, conflicts + counts.1))
    })
}

/// Adds the tenants that this node refuses although the status has no route for them.
pub(crate) fn with_refused(region: &LocalRegion, mut status: RegionStatus) -> RegionStatus {
    let context = region.context();
    let (known, table) = (context.cluster_history.now(), context.routes.applied.table());
    let blocked =
        known.cluster_history.shared.blocked().filter(|it| region.links(it.region).is_some() || it.is_named);
    let blocked = blocked.filter(|_| region.config().is_some()).map(|it| (it.prefix, it.to_string()));
    let retired = table.iter().flat_map(|table| &table.routes).filter(|it| it.duty == Duty::Retired);

    for (prefix, why) in blocked.chain(retired.map(|it| (&it.route.prefix, it.refusal().text))) {
        let is_shown = status.routes.iter().any(|it| it.route == *prefix)
            || status.refused.iter().any(|it| it.prefix == *prefix);
        if !is_shown {
            status.refused.push(RefusedTenants { prefix: prefix.clone(), why });
        }
    }
    status
}
