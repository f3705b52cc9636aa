//! When an operator may change a route, and what the change stores.
//!
//! A `check_` function decides on what the other members have just reported. The ledger may have moved on when the change is
//! stored, so each change looks at the phase again.

use super::entry::{Cause, Entry, Phase};
use super::known::Known;
use super::ledger::Ledger;
use super::plan::assumed_extension;
use super::votes::check_room;
use crate::refusals::{invalid, unavailable};
use hapax_core::regions::{Extension, Route, Side};
use hapax_core::{Refusal, WallTime};
use hapax_wire::region::Report;

/// A handover starts only with less lag, ms.
const HANDOVER_LAG_MAX_MS: u64 = 1_000;

/// Stores a route with its first extension. The same route under another id is a repeated command.
pub(super) fn add(ledger: &mut Ledger, route: Route, known: &Known) -> Result<(), Refusal> {
    let is_same = |it: &&Entry| Route { id: route.id, ..it.route.clone() } == route && !it.has_lost_votes;
    let same = ledger.overlapping(&route.prefix).filter(is_same).map(|it| it.route.id);
    let id = same.unwrap_or(route.id);
    let first = Extension {
        generation: 1,
        horizon: known.now.after(route.settings.horizon_ms),
        ceiling: Extension::ceiling_above(known.next_token.max(ledger.next_floor)),
    };

    if same.is_none() {
        check_room(ledger, &route.prefix)?;
        if ledger.entries.is_empty() {
            ledger.data_seeded = known.data_seeded;
        }
        ledger.insert(Entry::new(route, Some(Side::First), Extension::default(), known.now));
    }
    if let Some(entry) = ledger.entry_mut(id).filter(|it| it.phase == Phase::Adding) {
        entry.vote.accept(first);
    }
    Ok(())
}

/// Rule 1: the extension that holds is the one that the members have stored, also if a later one is in the ledger.
pub(super) fn begin_to_serve(entry: &mut Entry, first: Extension) {
    if entry.phase == Phase::Adding {
        entry.phase = Phase::Home(first);
    }
}

pub(super) fn abandon(ledger: &mut Ledger, id: u64) {
    ledger.entries.retain(|entry| entry.route.id != id || entry.phase != Phase::Adding);
}

/// Checks that this region may have the other members leave. `conflicts` is `None` while a shard has not counted them.
pub(crate) fn check_removal(entry: &Entry, conflicts: Option<u64>) -> Result<(), Refusal> {
    if !matches!(entry.phase, Phase::Home(_)) {
        let home = entry.route.region(entry.vote.last_home());
        return Err(invalid(format!(
            "remove the route in its home, {home}; or with --force, if the other members are destroyed"
        )));
    }
    // Rule 16.
    if !entry.is_drained() {
        return Err(unavailable(
            "the gap is open: the other region would drop records that this one lacks. If they are lost for good, add --force",
        ));
    }
    if conflicts != Some(0) {
        return Err(unavailable(
            "the route has conflicts, or a shard has not counted them: see `hapax region conflicts`",
        ));
    }
    Ok(())
}

pub(super) fn begin_removal(entry: &mut Entry) {
    entry.is_removing = matches!(entry.phase, Phase::Home(_));
}

/// A region that has begun to remove the route alone in the meantime goes on with that.
pub(super) fn end_removal(ledger: &mut Ledger, id: u64) {
    if !ledger.entry(id).is_some_and(|entry| matches!(entry.phase, Phase::Inheriting(_))) {
        ledger.remove(id);
    }
}

/// Rule 21: checks that this region may take the tenants for itself, given the votes of the members that answer.
pub(crate) fn check_removal_alone(
    entry: &Entry,
    peer: Option<&Report>,
    witness: Option<&Report>,
) -> Result<(), Refusal> {
    let Some(side) = entry.side else { return Ok(()) };
    let other = entry.route.region(side.other());
    let knows_live_home = |report: &Report| {
        report.vote.last_home() != side && !report.vote.of(side.other()).horizon.has_passed_at(report.time)
    };

    if peer.is_some_and(|it| it.is_home) || peer.into_iter().chain(witness).any(knows_live_home) {
        return Err(invalid(format!(
            "{other} is the home of the route, and serves it: remove the route there"
        )));
    }
    match (peer, entry.phase) {
        (None, _) => Ok(()),
        // Rule 16.
        (Some(_), Phase::Home(_)) if entry.is_drained() => Ok(()),
        (Some(_), Phase::Home(_)) => Err(unavailable(format!(
            "{other} answers, and has records that this region lacks: wait until the gap has closed"
        ))),
        (Some(_), _) => Err(invalid(format!(
            "{other} answers, and could take the route: make it home and remove the route there, or destroy it"
        ))),
    }
}

/// Ends what a former standby keeps of a removed route. It then serves those tenants.
pub(super) fn free(ledger: &mut Ledger, id: u64) -> Result<(), Refusal> {
    match ledger.entry(id).map(|entry| entry.phase) {
        None | Some(Phase::Retired { is_empty: true }) => {
            ledger.remove(id);
            Ok(())
        }
        Some(Phase::Retired { .. }) => Err(unavailable("this region is still dropping its copy")),
        Some(_) => {
            Err(invalid("only the former standby or witness of a route that was removed can be freed"))
        }
    }
}

pub(super) fn remove_alone(ledger: &mut Ledger, id: u64, known: &Known) -> Result<(), Refusal> {
    let Some(entry) = ledger.entry_mut(id) else { return Ok(()) };
    let may_be_deposed = match entry.phase {
        Phase::Retired { .. } | Phase::Inheriting(_) => return Ok(()),
        _ if entry.side.is_none() => {
            ledger.leave_empty(id);
            return Ok(());
        }
        Phase::Adding => false,
        Phase::Home(held) => entry.route.witness.is_some() && held.horizon.has_passed_at(known.now),
        Phase::Candidate { .. } | Phase::Standby | Phase::Emptying => true,
    };
    if !may_be_deposed {
        ledger.remove(id);
        return Ok(());
    }

    // Rules 6 and 7, without a voter that could say how far the other region has come.
    let gap = assumed_extension(entry, known).gap(entry.route.settings.max_skew_ms);
    // Rule 30: a home that has all of the other region's records only assumes that it was deposed.
    let is_whole = entry.is_drained() && !entry.has_lost_votes;
    entry.phase = Phase::Inheriting(if is_whole { gap } else { known.showing(gap) });
    ledger.next_floor = ledger.next_floor.max(gap.floor);
    Ok(())
}

/// The side of a region that may become home.
pub(crate) fn side_that_may_stand(entry: &Entry) -> Result<Side, Refusal> {
    let side = entry.side.ok_or_else(|| invalid("this region is only the witness of the route"))?;
    // Rule 4.
    if entry.has_lost_votes {
        return Err(invalid("this region has lost its votes: remove the route and add it again"));
    }
    if !entry.phase.is_voting() {
        return Err(invalid("the route is being added or removed"));
    }
    Ok(side)
}

pub(crate) fn check_handover(standby: &Report, home: &Report) -> Result<(), Refusal> {
    // Rule 11.
    if !home.is_home || !home.vote.is_enrolled {
        return Err(unavailable("the other region is not home at the moment"));
    }
    // Rule 27.
    if home.is_failing_over {
        return Err(unavailable(
            "the home has not heard all members since one of them started, or has no second vote: bring them back, or fail over",
        ));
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

pub(super) fn take_over(entry: &mut Entry, home_generation: u64, now: WallTime) {
    let Ok(side) = side_that_may_stand(entry) else { return };
    if entry.phase == Phase::Standby && entry.vote.promised == home_generation {
        entry.vote.is_enrolled = true;
        entry.stand(side, Cause::Handover, now);
    }
}

/// Checks a failover to this region. `asked` has the replies of the other data region and then of the witness, if there is one.
pub(crate) fn check_failover(
    entry: &Entry,
    asked: &[Result<Report, Refusal>],
    force: bool,
) -> Result<(), Refusal> {
    let side = side_that_may_stand(entry)?;
    let route = &entry.route;

    // Rules 2 and 10.
    if !asked.iter().any(Result::is_ok) && (!force || route.witness.is_some()) {
        let why: Vec<&str> = asked.iter().filter_map(|it| Some(it.as_ref().err()?.text.as_str())).collect();
        let advice = match route.witness {
            Some(_) => {
                "a route with a witness cannot be forced, since the other two may be serving it. If both are destroyed, remove it with --force"
            }
            None => "if that region is not forced, use --force",
        };
        return Err(unavailable(format!("no second vote ({}); {advice}", why.join("; "))));
    }

    // Rule 11.
    let is_enrolled = entry.vote.is_enrolled || asked.iter().flatten().any(|report| report.vote.is_enrolled);
    if side != Side::First && !is_enrolled {
        return Err(unavailable("the route was never added whole: its home may serve without a horizon"));
    }

    // Rule 12. As a candidate it takes the rest from a region that answers and does not serve; a home is not deposed for that.
    let gives_the_rest = matches!(asked.first(), Some(Ok(report)) if !report.is_home);
    if entry.copy.is_partial && !gives_the_rest {
        let other = route.region(side.other());
        return Err(unavailable(format!(
            "this region has no whole copy, and needs {other} for the rest. If {other} is gone for good, destroy it, and run `hapax region route remove {} --force`",
            route.prefix
        )));
    }
    Ok(())
}

pub(super) fn fail_over(entry: &mut Entry, has_second_vote: bool, now: WallTime) {
    let Ok(side) = side_that_may_stand(entry) else { return };
    let can_go_on = has_second_vote || entry.is_forced;
    let is_under_way = can_go_on && (matches!(entry.phase, Phase::Home(_)) || entry.is_failing_over());
    if !is_under_way {
        entry.stand(side, Cause::Failover, now);
        entry.is_forced = !has_second_vote;
        entry.vote.is_enrolled = true;
    }
}
