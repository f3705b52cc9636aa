//! What a region stores when another member asks it to vote, to join or to leave.

use super::entry::{Entry, Phase};
use super::known::Known;
use super::ledger::Ledger;
use crate::refusals::{invalid, unavailable};
use hapax_core::Refusal;
use hapax_core::regions::route::ROUTES_MAX;
use hapax_core::regions::{Extension, Prefix, Side};
use hapax_wire::region::{Ballot, Join};

/// The data region that a request comes from.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sender {
    pub(crate) side: Side,
    /// The highest generation that it has seen.
    pub(crate) generation: u64,
}

impl Sender {
    /// Whether this generation is the sender's own, and its newest.
    fn owns(self, generation: u64) -> bool {
        generation == self.generation && Side::of_generation(generation) == self.side
    }
}

pub(super) fn vote(
    ledger: &mut Ledger,
    id: u64,
    sender: Sender,
    ballot: &Ballot,
    known: &Known,
) -> Result<(), Refusal> {
    let entry = ledger.entry_mut(id).ok_or_else(|| unavailable("the route was removed"))?;
    // Rule 4.
    if entry.has_lost_votes {
        return Err(unavailable(
            "it was restored, recovered or set back, and has lost its votes: remove the route and add it again",
        ));
    }
    if !entry.phase.is_voting() {
        return Err(unavailable("it is adding or removing the route"));
    }

    // Rule 27: a candidate takes the end of its gap from any reply with its generation, also one to an earlier ballot.
    let promised = entry.vote.promised.max(sender.generation);
    let is_candidate = Side::of_generation(promised) == sender.side
        && ballot.report.vote.of(sender.side).generation < promised;
    let own_horizon = entry.vote.of(sender.side.other()).horizon;
    let is_covered = entry.added.start.is_some_and(|start| start.is_open && own_horizon >= start.at);
    if is_candidate && !is_covered && !known.confirms_start(entry) {
        return Err(unavailable("it has started, and asks the other members first"));
    }

    // Rules 3 and 8.
    entry.observe(sender.generation, known.now);
    let is_allowed = |it: &Extension| sender.owns(it.generation) && it.generation >= entry.vote.promised;
    if let Some(extension) = ballot.extension.filter(is_allowed) {
        let is_newest = entry.vote.of(sender.side).join(extension) == extension;
        entry.vote.accept(extension);
        entry.vote.is_enrolled |= ballot.report.vote.is_enrolled;

        // Rule 22: the standby may be cut off from the home when that changes its policies.
        if entry.side.is_none() && is_newest {
            entry.added.home_policies = Some(ballot.report.policies);
        }
    }
    Ok(())
}

pub(super) fn join(
    ledger: &mut Ledger,
    join: Join,
    side: Option<Side>,
    known: &Known,
) -> Result<(), Refusal> {
    let Join { route, extension, lasting_gaps } = join;
    if let Some(entry) = ledger.entry_mut(route.id) {
        entry.vote.accept(extension);
        return Ok(());
    }

    let prefix = &route.prefix;
    let is_replaced =
        |it: &Entry| it.phase == Phase::Retired { is_empty: true } && prefix.contains(&it.route.prefix);
    let was_retired = ledger.entries.extract_if(.., |entry| is_replaced(entry)).count() > 0;
    check_room(ledger, prefix)?;

    // Rule 17: it may become home before those gaps have ended.
    for (under, gap) in lasting_gaps.iter().filter(|(under, _)| prefix.contains(under)).take(ROUTES_MAX) {
        ledger.add_lasting_gap(under, *gap);
    }
    if ledger.entries.is_empty() {
        ledger.data_seeded = ledger.data_seeded.max(known.data_seeded);
    }
    let mut entry = Entry::new(route, side, extension, known.now);
    entry.added.was_retired = was_retired;
    ledger.insert(entry);
    Ok(())
}

/// Checks that a ledger can take a route with this prefix.
pub(super) fn check_room(ledger: &Ledger, prefix: &Prefix) -> Result<(), Refusal> {
    match ledger.overlapping(prefix) {
        Some(Entry { route, phase: Phase::Retired { .. }, .. }) => Err(invalid(format!(
            "it was the standby or the witness of the route {0}, and refuses those tenants until `hapax region route remove {0} --serve-empty`",
            route.prefix
        ))),
        Some(other) => Err(invalid(format!("{prefix} overlaps the route {}", other.route.prefix))),
        None if ledger.entries.len() >= ROUTES_MAX => {
            Err(invalid(format!("a cluster has at most {ROUTES_MAX} routes")))
        }
        None => Ok(()),
    }
}

pub(super) fn leave(ledger: &mut Ledger, id: u64, sender: Sender) -> Result<(), Refusal> {
    let Some(entry) = ledger.entry_mut(id) else { return Ok(()) };
    let is_home = sender.owns(entry.vote.promised);
    // The home has never served the route, so nothing was copied.
    let is_unused = entry.theirs().generation == 1
        && entry.peer_shards == 0
        && !entry.vote.is_enrolled
        && !entry.has_lost_votes;

    match entry.phase {
        Phase::Retired { .. } => {}
        Phase::Standby if is_home && (entry.side.is_none() || is_unused) => ledger.leave_empty(id),
        Phase::Standby | Phase::Emptying if is_home => entry.phase = Phase::Retired { is_empty: false },
        _ => return Err(unavailable("the sender is no longer the home of the route")),
    }
    Ok(())
}
