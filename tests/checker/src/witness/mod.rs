//! Replay in the order that the servers say.
//!
//! Every reply says where in which log it was given. Each address is replayed alone: its operations in
//! the order of (index, position), reads after everything that was applied up to their index, each at
//! its log time, through the model. An operation whose effect nobody was told of may have taken effect
//! anywhere after what had been answered before it was sent, or never.
//!
//! An address that moves is replayed through its parent's log and then its child's ([`gaps`]). A row of a merged
//! listing that has no place in them must fit some moment of its call ([`sightings`]).
//!
//! One way through all replies is enough, so the search goes for one: as far as it can with as few of
//! those operations as it can, and it lets another one take effect only where the replies leave no
//! other way. What it rejects it has tried in every way; states that it has met before, and operations
//! that nobody can tell apart ([`alike`]), it tries once. A search that grows over its bound is
//! "unknown", which fails the run.
//!
//! That the order itself agrees with real time is checked by the scanner of log order. So both together find all that a
//! search for a linearization would: where the order is real and the replay finds a way, that way is one.

mod alike;
pub(crate) mod bounds;
#[cfg(test)]
pub(crate) mod exhaustive;
mod gaps;
mod search;
mod sightings;

use crate::history::{Basis, Operation};
use crate::index::{Group, Index, Touch};
use crate::model::{self, Ask, Cell, Event, Instant, Model};
use crate::report::Report;
use crate::violation::{Tier, Violation, brief};
use bounds::Bounds;
use gaps::{Gap, Leg, known};
use search::{End, Search};
use sightings::{Owed, Sightings};

/// More states than this of one address are not looked at, besides one for each of its replies.
const STATES_MAX: usize = 400_000;

/// One state that an address may be in: which unanswered operations have taken effect, when and in which
/// shard the last thing happened, and which rows of merged listings it has yet to show.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Possible<'h> {
    cell: Cell<'h>,
    used: u128,
    at: u64,
    shard: u32,
    owed: Owed,
}

impl Possible<'_> {
    const START: Self = Self { cell: Cell::ABSENT, used: 0, at: 0, shard: 0, owed: 0 };
}

/// An operation without an answer, and what it cannot be told from.
struct Loose<'h> {
    operation: &'h Operation,
    /// The number of the first operation that is [`alike`]; its own where there is none before it.
    kind: usize,
}

/// Replays all addresses but those of flows.
pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    let bounds = Bounds::new(index.history);
    for group in index.groups.iter().filter(|group| !index.flows.contains(group.address)) {
        Replay::new(index, group, &bounds).run(group, STATES_MAX, report);
    }
}

struct Replay<'a, 'h> {
    index: &'a Index<'h>,
    bounds: &'a Bounds,
    model: Model<'h>,
    known: Vec<(Touch<'h>, Gap)>,
    tail: Gap,
    sightings: Sightings<'h>,
    loose: Vec<Loose<'h>>,
    steps: Vec<(Cell<'h>, Instant)>,
}

impl<'a, 'h> Replay<'a, 'h> {
    fn new(index: &'a Index<'h>, group: &Group<'h>, bounds: &'a Bounds) -> Self {
        let loose = |touch: &Touch<'h>| {
            let operation = touch.operation;
            let mutates = !matches!(operation.call.verb(), "get" | "list");
            (operation.is_indefinite() && mutates).then_some(Loose { operation, kind: 0 })
        };
        let mut loose: Vec<Loose<'h>> = group.touches.iter().filter_map(loose).collect();
        alike::mark(&mut loose, group);
        let model = Model::new(index.policy(group.address), &index.history.header);

        let known = known(index, group);
        let tail = Gap::tail(index, group, &known);
        let sightings = Sightings::new(&group.sightings, &known, &index.history.header.clock);
        Self { index, bounds, model, known, tail, sightings, loose, steps: Vec::new() }
    }

    fn run(mut self, group: &Group<'h>, states_max: usize, report: &mut Report) {
        let mut search = Search::new(states_max + self.known.len());
        match search.run(&mut self) {
            End::Possible => (),
            End::TooMany => report.unknown(Tier::Witness, group.address.as_str(), states_max),
            End::Impossible { reply, state } => {
                let before = reply.checked_sub(1).map(|last| self.known[last].0.operation);
                report.add(match self.sightings.due(state.owed, reply) {
                    Some(row) => unshown(group, &row, before, &state),
                    None => impossible(group, self.known[reply].0.operation, before, &state),
                });
            }
        }
    }

    /// The gap before the reply of this number, or after the last.
    fn gap(&self, reply: usize) -> Gap {
        self.known.get(reply).map_or(self.tail, |(_, gap)| *gap)
    }

    fn event(&self, touch: &Touch<'h>, exact: bool, places: (u64, u64)) -> Event<'h> {
        let operation = touch.operation;
        Event {
            ask: touch.row.map_or(Ask::Call(&operation.call), Ask::Row),
            principal: &operation.principal,
            reply: (!operation.is_indefinite()).then_some(&operation.reply),
            exact,
            everyone_reads: self.index.history.header.everyone_reads,
            places,
        }
    }

    /// Every state that may follow on one when an answered operation takes effect.
    fn apply(&mut self, state: &Possible<'h>, touch: &Touch<'h>, gap: Gap, next: &mut Vec<Possible<'h>>) {
        let Some(witness) = touch.operation.witness else { return };
        let exact = witness.basis == Basis::Applied;
        let here = model::place(witness.index, witness.position);
        let event = self.event(touch, exact, self.index.births.tokens_at(witness.shard, here));
        let (now, at) = (Instant::exactly(witness.log_time_ms), witness.log_time_ms);
        self.steps.clear();
        self.model.step(&state.cell, &event, now, &mut self.steps);
        next.extend(self.steps.iter().map(|(cell, _)| Possible {
            cell: *cell,
            at,
            shard: gap.to.shard,
            ..*state
        }));
    }

    /// Every state in which one more of the operations without an answer has taken effect in a gap; of
    /// those that are alike, the first only, unless `each` is wanted.
    fn let_loose(&mut self, state: &Possible<'h>, gap: Gap, each: bool, next: &mut Vec<Possible<'h>>) {
        let births = &self.index.births;
        let highest = births.tokens_at(gap.to.shard, model::place(gap.to.index, u32::MAX)).1;
        for leg in gap.legs(self.index.lineage).filter(|leg| leg.shard >= state.shard) {
            for number in (0..self.loose.len()).filter(|number| state.used & bit(*number) == 0) {
                let Some(first) = self.first_index(number, leg) else { continue };
                if !each && self.has_twin(state, number, first, leg) {
                    continue;
                }
                let operation = self.loose[number].operation;
                let lo = state.at.max(self.bounds.time_at(leg.shard, first));
                let hi = operation.not_after_ms.unwrap_or(u64::MAX).min(gap.until);
                if lo > hi {
                    continue;
                }

                let lowest = births.tokens_at(leg.shard, model::place(first, 0)).0;
                let event = self.event(&Touch { operation, row: None }, true, (lowest, highest));
                self.steps.clear();
                self.model.step(&state.cell, &event, Instant::between(lo, hi), &mut self.steps);
                let after = Possible { used: state.used | bit(number), shard: leg.shard, ..*state };
                next.extend(self.steps.iter().map(|(cell, now)| Possible {
                    cell: *cell,
                    at: now.lo,
                    ..after
                }));
            }
        }
    }

    /// The first entry of a leg that may hold an operation without an answer, if any may.
    fn first_index(&self, number: usize, leg: Leg) -> Option<u64> {
        let sent_us = self.loose[number].operation.invoke_us;
        let first = self.bounds.first_after(leg.shard, sent_us);
        let is_sealed =
            leg.child.is_some_and(|child| self.index.births.served_before(child, sent_us).is_some());
        (first <= leg.between.1 && !is_sealed).then_some(first.max(leg.between.0))
    }

    /// Whether one that is alike, has not taken effect either and may lie in the same place comes first:
    /// from here on the two could be exchanged in every history.
    fn has_twin(&self, state: &Possible<'h>, number: usize, first: u64, leg: Leg) -> bool {
        let kind = self.loose[number].kind;
        (kind..number).any(|other| {
            self.loose[other].kind == kind
                && state.used & bit(other) == 0
                && self.first_index(other, leg) == Some(first)
        })
    }
}

/// What remembers that an operation has taken effect. Beyond 128 nothing is remembered: then one may take
/// effect twice, which only makes the replay more lenient.
fn bit(number: usize) -> u128 {
    1u128.checked_shl(u32::try_from(number).unwrap_or(u32::MAX)).unwrap_or(0)
}

fn unshown(
    group: &Group<'_>,
    row: &Touch<'_>,
    before: Option<&Operation>,
    state: &Possible<'_>,
) -> Violation {
    let shown =
        row.row.map_or_else(String::new, |view| format!("{:?} with token {}", view.state, view.token));
    let violation = impossible(group, row.operation, before, state);
    let what = format!("at no moment of the listing was it {shown}: {}", violation.what);
    Violation { rule: "merged page", what, ..violation }
}

fn impossible(
    group: &Group<'_>,
    operation: &Operation,
    before: Option<&Operation>,
    state: &Possible<'_>,
) -> Violation {
    let last = before.map_or_else(|| "nothing".to_owned(), brief);
    let found = state.cell.describe();
    Violation {
        tier: Tier::Witness,
        rule: "replay",
        about: group.address.to_string(),
        operations: before.iter().map(|operation| operation.id).chain([operation.id]).collect(),
        what: format!("after {last}, which left {found}, cannot be: {}", brief(operation)),
    }
}
