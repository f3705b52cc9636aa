//! The numbers that order the revisions of an entity, and the rows of claim that they add.
//!
//! V1 and V2 need no rule of their own: `current` moves only in [`Model::kept`] and by an import, no row grants what
//! is at or below it, and no row grants anything while a revision is claimed or in doubt.

use super::cell::{Cause, Record, Stage, Token};
use super::{Instant, Model, Ref};
use crate::history::{Claim, Class, Outcome, Revisions};

/// What a record with revisions keeps beyond its last request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Order<'h> {
    pub(super) last: u64,
    pub(super) current: Option<Current<'h>>,
    pub(super) floor: Option<u64>,
    /// The record lasts at least until then.
    pub(super) kept_until: Instant,
    /// An earlier attempt of `last` lapsed with the mark.
    pub(super) is_uncertain: bool,
}

/// The highest revision that succeeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Current<'h> {
    pub(super) revision: u64,
    /// Absent if it was imported, or restored by a correction.
    pub(super) by: Option<Success<'h>>,
}

/// The complete or resolve that set `current`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Success<'h> {
    pub(super) token: Token,
    pub(super) outcome: Ref<'h, Outcome>,
    /// What `current` would be without it.
    pub(super) before: Option<u64>,
}

impl Current<'_> {
    pub(super) fn bare(revision: u64) -> Self {
        Self { revision, by: None }
    }
}

/// The row of the table that a claim comes to on a record.
pub(super) enum Row {
    /// One side has revisions and the other has none.
    OtherKind,
    /// The key, or the revision, was used for another request.
    OtherRequest,
    /// It is the record's own request, and its state decides.
    Own,
    Superseded,
    /// Another revision runs, or is in doubt.
    Blocked,
    Conflict,
    /// It takes the place of the record's request.
    New,
}

impl Order<'_> {
    pub(super) fn first(last: u64) -> Self {
        let kept_until = Instant::exactly(0);
        Self { last, current: None, floor: None, kept_until, is_uncertain: false }
    }

    pub(super) fn shown(&self) -> Revisions {
        Revisions { last: self.last, current: self.current(), floor: self.floor }
    }

    pub(super) fn current(&self) -> Option<u64> {
        self.current.map(|current| current.revision)
    }

    /// Whether a revision lies behind what happened, or may have.
    pub(super) fn has_passed(&self, revision: u64) -> bool {
        Some(revision) <= self.current() || Some(revision) < self.floor
    }

    pub(super) fn keep_until(&mut self, moment: Instant) {
        self.kept_until = self.kept_until.max(moment);
    }
}

impl<'h> Record<'h> {
    pub(super) fn last(&self) -> Option<u64> {
        self.order.map(|order| order.last)
    }

    pub(super) fn current(&self) -> Option<u64> {
        self.order?.current()
    }

    /// Whether its last request is known to have changed nothing.
    pub(super) fn is_void(&self) -> bool {
        match self.stage {
            Stage::Open { cause, marked, .. } => {
                !(self.order.is_some_and(|order| order.is_uncertain) || cause == Cause::Lapsed && marked)
            }
            stage => stage.class() == Some(Class::Rejected),
        }
    }

    /// Whether its last request is in doubt, or was erased without an outcome. It never runs after it has given way.
    pub(super) fn is_undecided(&self) -> bool {
        matches!(self.stage, Stage::InDoubt { .. } | Stage::Spent { class: None, .. })
    }

    /// The record in a state that it has just come to: one that ends it lasts as long as its numbers do.
    pub(super) fn staged(&self, mut stage: Stage<'h>) -> Self {
        match (self.order, &mut stage) {
            (Some(order), Stage::Open { ends, .. }) => *ends = ends.max(order.kept_until),
            (Some(order), Stage::Spent { late_from, forgotten, .. }) => {
                *forgotten = forgotten.max(order.kept_until);
                *late_from = late_from.max(order.kept_until.before(self.memory_ms / 2));
            }
            _ => (),
        }
        Self { stage, ..*self }
    }

    /// The first row that fits, of those after `TooOld`.
    pub(super) fn row(&self, claim: &Claim) -> Row {
        let is_own = self.origin.is_request(claim.fingerprint);
        let (order, revision) = match (self.order, claim.revision) {
            (Some(order), Some(revision)) => (order, revision),
            (None, None) if is_own => return Row::Own,
            // Nobody who held it leaves a doubt that something happened: a corrected request may run.
            (None, None)
                if self.vouched && matches!(self.stage, Stage::Open { cause: Cause::Released, .. }) =>
            {
                return Row::New;
            }
            (None, None) => return Row::OtherRequest,
            _ => return Row::OtherKind,
        };
        if revision == order.last && is_own {
            let is_next = matches!(self.stage, Stage::Open { .. }) && !self.origin.is_call(claim);
            if is_next && order.has_passed(revision) { Row::Superseded } else { Row::Own }
        } else if revision == order.last && !self.is_void() {
            Row::OtherRequest
        } else if Some(revision) <= order.current() {
            Row::Superseded
        } else if matches!(self.stage, Stage::Claimed { .. } | Stage::InDoubt { .. }) {
            Row::Blocked
        } else if order.has_passed(revision) || revision < order.last && !self.is_void() {
            Row::Superseded
        } else if claim.expect.zip(order.current()).is_some_and(|(expected, current)| expected != current) {
            Row::Conflict
        } else {
            Row::New
        }
    }
}

impl<'h> Model<'h> {
    /// The numbers once a new request is granted in place of a record's.
    pub(super) fn order_of_new(&self, old: Option<&Record<'h>>, revision: u64, now: Instant) -> Order<'h> {
        let Some((old, mut order)) = old.and_then(|old| Some((old, old.order?))) else {
            return Order::first(revision);
        };
        if !old.is_void() {
            order.floor = order.floor.max(Some(order.last + u64::from(old.is_undecided())));
            order.keep_until(self.remembered(old, now));
        }
        Order { last: revision, is_uncertain: false, ..order }
    }

    /// The numbers once the next attempt of a record's request is granted.
    pub(super) fn order_of_next(&self, old: &Record<'h>) -> Option<Order<'h>> {
        let mut order = old.order?;
        if let Stage::Open { cause: Cause::Lapsed, marked: true, since, .. } = old.stage {
            order.is_uncertain = true;
            order.keep_until(self.remembered(old, since));
        }
        Some(order)
    }

    /// The record with this outcome, be it its first one or a correction.
    pub(super) fn kept(
        record: &Record<'h>,
        outcome: &'h Outcome,
        since: Instant,
        expires: Instant,
    ) -> Record<'h> {
        let mut order = record.order;
        if let Some(order) = &mut order {
            if let Some(wrong) = order.current.and_then(|it| it.by).filter(|by| by.token == record.token) {
                order.current = wrong.before.map(Current::bare);
            }
            if outcome.class == Class::Success {
                if Some(order.last) >= order.current() {
                    let by = Success { token: record.token, outcome: Ref(outcome), before: order.current() };
                    order.current = Some(Current { revision: order.last, by: Some(by) });
                }
                order.keep_until(record.memory(expires).1);
            }
        }
        Record { order, stage: Stage::Completed { outcome: Ref(outcome), since, expires }, ..*record }
    }
}
