//! What time alone does.

use super::cell::{Cause, Origin, Record, Stage};
use super::{After, Cell, Instant, Model};
use crate::history::OnLapse;

/// The ways in which a deadline may lie at a moment: the moment and the deadline if it has not
/// passed, and if it has.
pub(super) struct Passing {
    pub(super) ahead: Option<(Instant, Instant)>,
    pub(super) passed: Option<(Instant, Instant)>,
}

pub(super) fn passing(deadline: Instant, now: Instant) -> Passing {
    let ahead = (now.lo < deadline.hi).then(|| {
        let until = Instant { hi: now.hi.min(deadline.hi - 1), ..now };
        (until, Instant { lo: deadline.lo.max(now.lo + 1), ..deadline })
    });
    let passed = (now.hi >= deadline.lo).then(|| {
        let from = Instant { lo: now.lo.max(deadline.lo), ..now };
        (from, Instant { hi: deadline.hi.min(now.hi), ..deadline })
    });
    Passing { ahead, passed }
}

impl<'h> Model<'h> {
    /// Adds every state that `cell` may have come to by itself at `now`.
    pub(super) fn settle(&self, cell: Cell<'h>, now: Instant, out: &mut Vec<After<'h>>) {
        let Some(record) = cell.record else { return out.push((cell, now)) };
        match record.stage {
            Stage::Claimed { deadline, .. } => self.settle_claimed(cell, record, deadline, now, out),
            Stage::Open { ends, .. } => self.settle_open(cell, record, ends, now, out),
            Stage::InDoubt { .. } => out.push((cell, now)),
            Stage::Completed { outcome, since, expires } => {
                let passing = passing(expires, now);
                if let Some((now, expires)) = passing.ahead {
                    let stage = Stage::Completed { outcome, since, expires };
                    out.push((cell.with(Record { stage, ..record }), now));
                }
                let Some((now, expires)) = passing.passed else { return };
                if record.memory_ms == 0 && record.order.is_none() && record.too_old.hi <= expires.lo {
                    return out.push((cell.without(), now));
                }
                let expired = Record { stage: Stage::Completed { outcome, since, expires }, ..record };
                self.settle(cell.with(expired.erased()), now, out);
            }
            Stage::Spent { class, outcome, since, late_from, forgotten } => {
                let passing = passing(forgotten, now);
                if let Some((now, forgotten)) = passing.ahead {
                    let stage = Stage::Spent { class, outcome, since, late_from, forgotten };
                    out.push((cell.with(Record { stage, ..record }), now));
                }
                if let Some((now, _)) = passing.passed {
                    out.push((cell.without(), now));
                }
            }
        }
    }

    /// What the lapse of a record's claim leads to.
    pub(super) fn on_lapse(&self, record: &Record<'h>) -> OnLapse {
        match (self.policy.on_lapse, record.origin) {
            (OnLapse::TakeoverUnlessMarked, Origin::Claim(claim)) if claim.is_plain => OnLapse::AlwaysInDoubt,
            (on_lapse, _) => on_lapse,
        }
    }

    /// A node of the last release cannot pass on that a claim is resumable, so a newer leader takes it for a plain one.
    pub(super) fn may_have_become_plain(&self, record: &Record<'h>) -> bool {
        let is_resumable = matches!(record.origin, Origin::Claim(claim) if !claim.mark);
        self.has_old_nodes && is_resumable && self.policy.on_lapse == OnLapse::TakeoverUnlessMarked
    }

    fn settle_claimed(
        &self,
        cell: Cell<'h>,
        record: Record<'h>,
        deadline: Instant,
        now: Instant,
        out: &mut Vec<After<'h>>,
    ) {
        let Stage::Claimed { since, hold_ends, checkpoint, seq, marked, prior_mark, .. } = record.stage
        else {
            return;
        };
        let passing = passing(deadline, now);
        if let Some((now, deadline)) = passing.ahead {
            let stage = Stage::Claimed { since, deadline, hold_ends, checkpoint, seq, marked, prior_mark };
            out.push((cell.with(Record { stage, ..record }), now));
        }
        let Some((now, since)) = passing.passed else { return };
        let in_doubt = match self.on_lapse(&record) {
            OnLapse::TakeoverUnlessMarked => marked,
            OnLapse::AlwaysInDoubt => true,
            OnLapse::AlwaysTakeover => false,
        };
        let mut lapse_into =
            |stage| self.settle(cell.with(Record { vouched: false, ..record.staged(stage) }), now, out);
        if in_doubt || self.may_have_become_plain(&record) {
            lapse_into(Stage::InDoubt { since, checkpoint, marked });
        }
        if !in_doubt {
            lapse_into(self.open(&record, Cause::Lapsed, since, checkpoint, marked));
        }
    }

    fn settle_open(
        &self,
        cell: Cell<'h>,
        record: Record<'h>,
        ends: Instant,
        now: Instant,
        out: &mut Vec<After<'h>>,
    ) {
        let Stage::Open { cause, since, checkpoint, checkpoint_ends, marked, .. } = record.stage else {
            return;
        };
        let passing_end = passing(ends, now);
        if let Some((now, _)) = passing_end.passed {
            out.push((cell.without(), now));
        }
        let Some((now, ends)) = passing_end.ahead else { return };
        let open = |checkpoint, checkpoint_ends| {
            let stage = Stage::Open { cause, since, ends, checkpoint, checkpoint_ends, marked };
            cell.with(Record { stage, ..record })
        };
        if checkpoint.is_none() {
            return out.push((open(None, checkpoint_ends), now));
        }
        let passing_checkpoint = passing(checkpoint_ends, now);
        if let Some((now, checkpoint_ends)) = passing_checkpoint.ahead {
            out.push((open(checkpoint, checkpoint_ends), now));
        }
        if let Some((now, checkpoint_ends)) = passing_checkpoint.passed {
            out.push((open(None, checkpoint_ends), now));
        }
    }

    /// Nobody holds it from `since` on.
    pub(super) fn open(
        &self,
        record: &Record<'h>,
        cause: Cause,
        since: Instant,
        checkpoint: super::cell::Checkpoint<'h>,
        marked: bool,
    ) -> Stage<'h> {
        let abandoned = since.after(self.policy.abandoned_ms);
        let ends = if cause == Cause::Lapsed { self.remembered(record, since) } else { abandoned };
        Stage::Open { cause, since, ends, checkpoint, checkpoint_ends: abandoned, marked }
    }

    /// Until when it is remembered of an attempt that ended then without an outcome that it may have run.
    pub(super) fn remembered(&self, record: &Record<'h>, since: Instant) -> Instant {
        since.after(self.policy.retention_success_ms.saturating_add(record.memory_ms))
    }
}

impl Record<'_> {
    /// The second half and the end of a memory that begins then.
    pub(super) fn memory(&self, from: Instant) -> (Instant, Instant) {
        let late_from =
            from.after(self.memory_ms - self.memory_ms / 2).max(self.too_old.before(self.memory_ms / 2));
        (late_from, from.after(self.memory_ms).max(self.too_old))
    }

    /// Whether it was erased while it was in doubt.
    pub(super) fn is_erased_doubt(&self) -> bool {
        matches!(self.stage, Stage::Spent { forgotten: Instant::NEVER, .. })
    }

    /// The same with an outcome, of which only the memory is left.
    pub(super) fn erased(&self) -> Self {
        let Stage::Completed { outcome, since, expires } = self.stage else { return *self };
        let (late_from, forgotten) = self.memory(expires);
        self.staged(Stage::Spent {
            class: Some(outcome.class),
            outcome: Some(outcome),
            since,
            late_from,
            forgotten,
        })
    }
}
