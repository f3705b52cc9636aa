//! The tables of the verbs that name a token, and of giving up by a nonce.

use super::cell::{Cause, Origin, Record, Stage};
use super::claim::same_payload;
use super::{After, Cell, Event, Instant, Model, Ref};
use crate::history::{
    Call, Class, Complete, Forget, ForgetMode, GiveUp, OnLapse, Outcome, Release, Renew, Reply, Resolve,
};

/// What a verb does from one state: the reply it gives, if it is one that says no more than its kind,
/// and the state that it leaves.
enum Effect<'h> {
    /// It is answered so, and changes nothing.
    Keep(Reply),
    /// It is answered so, and leaves this.
    Leave(Reply, Cell<'h>),
    /// It is answered by something that this function has matched already.
    Matched(Option<Cell<'h>>),
}

impl<'h> Model<'h> {
    pub(super) fn token_verb(
        &self,
        cell: &Cell<'h>,
        call: &'h Call,
        event: &Event<'h>,
        now: Instant,
        out: &mut Vec<After<'h>>,
    ) {
        let token = match call {
            Call::Renew(renew) => renew.token,
            Call::Complete(complete) => complete.token,
            Call::Release(release) => release.token,
            Call::Resolve(resolve) => resolve.token,
            Call::Forget(forget) => forget.token,
            _ => return,
        };
        if token == 0 {
            return accept(event, Effect::Keep(Reply::Ignored), cell, now, out);
        }
        let absent = match call {
            Call::Resolve(_) => Reply::NotInDoubt,
            Call::Forget(_) => Reply::Forgotten,
            _ => Reply::Fenced,
        };
        if cell.record.is_none() {
            return accept(event, Effect::Keep(absent), cell, now, out);
        }
        let (own, other) = Self::owners(cell, token);
        if let Some(cell) = other {
            // The token that set `current` is still told what became of its complete.
            let by = cell.record.and_then(|record| record.order?.current?.by);
            let effect = match (call, by) {
                (Call::Complete(complete), Some(by)) if by.token.may_be(token) => {
                    compare(Some(&by.outcome), &complete.outcome)
                }
                (Call::Forget(_), _) => Effect::Keep(Reply::Changed),
                _ => Effect::Keep(Reply::Fenced),
            };
            accept(event, effect, &cell, now, out);
        }
        if let Some((cell, record)) = own.and_then(|cell| Some((cell, cell.record?))) {
            let effect = match call {
                Call::Renew(renew) => self.renew(&cell, &record, renew, event, now),
                Call::Complete(complete) => self.complete(&cell, &record, complete, event, now),
                Call::Release(release) => self.release(&cell, &record, release, now),
                Call::Resolve(resolve) => self.resolve(&cell, &record, resolve, now),
                Call::Forget(forget) => self.forget(&cell, &record, forget, now),
                _ => return,
            };
            accept(event, effect, &cell, now, out);
        }
    }

    pub(super) fn give_up(
        &self,
        cell: &Cell<'h>,
        give_up: &GiveUp,
        event: &Event<'h>,
        now: Instant,
        out: &mut Vec<After<'h>>,
    ) {
        let own = cell.record.filter(|record| {
            record.is_unused
                && matches!(record.stage, Stage::Claimed { .. } | Stage::InDoubt { .. })
                && matches!(record.origin, Origin::Claim(claim) if claim.nonce == give_up.nonce)
                && record.principal.0 == event.principal
        });
        let effect = own.map_or(Effect::Keep(Reply::Fenced), |record| {
            let open = record.staged(self.open(&record, Cause::Released, now, None, false));
            // It was the first attempt, so its caller vouches for all, also after a lapse.
            Effect::Leave(Reply::Released, cell.with(Record { vouched: true, is_unused: false, ..open }))
        });
        accept(event, effect, cell, now, out);
    }

    fn renew(
        &self,
        cell: &Cell<'h>,
        record: &Record<'h>,
        renew: &'h Renew,
        event: &Event<'h>,
        now: Instant,
    ) -> Effect<'h> {
        let Stage::Claimed { since, deadline, hold_ends, checkpoint, seq, marked, prior_mark } = record.stage
        else {
            return Effect::Keep(Reply::Fenced);
        };
        if record.is_unused && !event.exact {
            // The first renewal ends the right to give up, which a read cannot do.
            return Effect::Matched(None);
        }
        let asked = now.after(self.clamped_lease(renew.lease_ms)).min(hold_ends);
        let newer = renew.seq > seq;
        let marked = marked || (newer && renew.mark);
        let checkpoint = match &renew.checkpoint {
            Some(sent) if newer => (sent.len > 0).then_some(Ref(sent)),
            _ => checkpoint,
        };
        let mut moved = deadline.max(asked);
        match event.reply {
            None => (),
            Some(Reply::Renewed { deadline_ms, marked: said, .. }) => match moved.said(*deadline_ms) {
                Some(known) if *said == marked => moved = known,
                _ => return Effect::Matched(None),
            },
            Some(_) => return Effect::Matched(None),
        }
        let seq = seq.max(renew.seq);
        let stage = Stage::Claimed { since, deadline: moved, hold_ends, checkpoint, seq, marked, prior_mark };
        Effect::Matched(Some(cell.with(Record { stage, is_unused: false, ..*record })))
    }

    fn complete(
        &self,
        cell: &Cell<'h>,
        record: &Record<'h>,
        complete: &'h Complete,
        event: &Event<'h>,
        now: Instant,
    ) -> Effect<'h> {
        let late = match record.stage {
            Stage::Claimed { .. } => false,
            Stage::Open { cause: Cause::Lapsed, .. } | Stage::InDoubt { .. } => true,
            Stage::Open { cause: Cause::Resolved, .. } if !leaves_doubt(record, &complete.outcome) => true,
            Stage::Spent { since, .. } if record.is_erased_doubt() => {
                return self.complete_erased(cell, record, complete, since, event, now);
            }
            Stage::Open { .. } => return Effect::Keep(Reply::Fenced),
            Stage::Completed { outcome, .. } => return compare(Some(&outcome), &complete.outcome),
            Stage::Spent { outcome, .. } => {
                return compare(outcome.map(|outcome| outcome.0), &complete.outcome);
            }
        };
        // The outcome refutes a verdict that has released the claim.
        let is_refuted = matches!(record.stage, Stage::Open { .. });
        let record = &Record { verdict: record.verdict.filter(|_| !is_refuted), ..*record };
        // An error may have changed the entity: it is in doubt, and the reply says since when.
        let doubt = match record.stage {
            _ if !leaves_doubt(record, &complete.outcome) => None,
            Stage::InDoubt { since, checkpoint, marked } => Some((since, checkpoint, marked)),
            Stage::Claimed { checkpoint, .. } | Stage::Open { checkpoint, .. } => {
                Some((now, checkpoint, true))
            }
            Stage::Completed { .. } | Stage::Spent { .. } => None,
        };
        let changes = doubt.is_none() || !matches!(record.stage, Stage::InDoubt { .. });
        if changes && !event.exact {
            return Effect::Matched(None);
        }
        let retention_ms = self.retention(complete.outcome.class, complete.retention_ms);
        let mut expires = doubt.map_or(now.after(retention_ms), |(since, ..)| since);
        match event.reply {
            None => (),
            Some(Reply::Completed { late: said, expires_at_ms }) if *said == late => {
                match expires.said(*expires_at_ms) {
                    Some(known) => expires = known,
                    None => return Effect::Matched(None),
                }
            }
            Some(_) => return Effect::Matched(None),
        }
        Effect::Matched(Some(cell.with(match doubt {
            Some((_, checkpoint, marked)) => {
                let stage = Stage::InDoubt { since: expires, checkpoint, marked };
                let is_unused = record.is_unused && !changes;
                Record { has_failed: record.has_failed || changes, is_unused, stage, ..*record }
            }
            None => Self::kept(record, &complete.outcome, now, expires),
        })))
    }

    /// The outcome ends an erased doubt, and its result expires at once.
    fn complete_erased(
        &self,
        cell: &Cell<'h>,
        record: &Record<'h>,
        complete: &'h Complete,
        since: Instant,
        event: &Event<'h>,
        now: Instant,
    ) -> Effect<'h> {
        let stays = leaves_doubt(record, &complete.outcome);
        let expired = if stays { since } else { now };
        let fits = match event.reply {
            None => true,
            Some(Reply::Completed { late: true, expires_at_ms }) => expired.said(*expires_at_ms).is_some(),
            Some(_) => false,
        };
        if !fits || !(stays || event.exact) {
            return Effect::Matched(None);
        }

        let expires = now.after(self.retention(complete.outcome.class, complete.retention_ms));
        let ended =
            Self::kept(&Record { verdict: None, ..*record }, &complete.outcome, now, expires).erased();
        Effect::Matched(Some(if stays { *cell } else { cell.with(ended) }))
    }

    fn release(&self, cell: &Cell<'h>, record: &Record<'h>, release: &Release, now: Instant) -> Effect<'h> {
        if let (true, Stage::InDoubt { .. }) = (release.unknown, record.stage) {
            return Effect::Keep(Reply::Released);
        }
        let (checkpoint, marked) = match record.stage {
            Stage::Claimed { checkpoint, marked, .. }
            | Stage::InDoubt { checkpoint, marked, .. }
            | Stage::Open { cause: Cause::Lapsed, checkpoint, marked, .. } => (checkpoint, marked),
            Stage::Open { cause: Cause::Released, .. } => return Effect::Keep(Reply::Released),
            _ => return Effect::Keep(Reply::Fenced),
        };
        let record = &Record { has_reason: release.has_reason, ..*record };
        if release.unknown {
            let stage = Stage::InDoubt { since: now, checkpoint, marked: true };
            let doubt = Record { stage, vouched: false, is_unused: false, ..*record };
            return Effect::Leave(Reply::Released, cell.with(doubt));
        }
        let stage = self.open(record, Cause::Released, now, checkpoint, marked);
        let vouched = record.vouched && !(marked && checkpoint.is_some());
        Effect::Leave(Reply::Released, cell.with(Record { vouched, ..record.staged(stage) }))
    }

    fn resolve(
        &self,
        cell: &Cell<'h>,
        record: &Record<'h>,
        resolve: &'h Resolve,
        now: Instant,
    ) -> Effect<'h> {
        let kept = |outcome: &'h Outcome, at_least: Instant| {
            let expires = now.after(self.retention(outcome.class, resolve.retention_ms));
            Self::kept(record, outcome, now, expires.max(at_least))
        };
        let next = match (record.stage, &resolve.outcome) {
            (Stage::InDoubt { checkpoint, marked, .. }, None) => {
                record.staged(self.open(record, Cause::Resolved, now, checkpoint, marked))
            }
            (Stage::InDoubt { .. }, Some(outcome)) => kept(outcome, now),
            (Stage::Claimed { .. }, _) => return Effect::Keep(Reply::NotInDoubt),
            (stage, outcome) => {
                let Some(last) = record.verdict else { return Effect::Keep(Reply::NotInDoubt) };
                if last.outcome == resolve.outcome {
                    return Effect::Keep(Reply::Resolved);
                }
                // Only what a resolve put there can be replaced, and only by its name.
                let named = resolve.replaces.is_some() && resolve.replaces == last.name;
                match (stage, outcome) {
                    (Stage::Completed { expires: before, .. }, Some(outcome)) if named => {
                        kept(outcome, before)
                    }
                    _ => return Effect::Keep(Reply::NotInDoubt),
                }
            }
        };
        if resolve.outcome.as_ref().is_some_and(|outcome| leaves_doubt(record, outcome)) {
            // It decides nothing, and is refused.
            return Effect::Matched(None);
        }
        let verdict = Some(Ref(resolve));
        Effect::Leave(Reply::Resolved, cell.with(Record { verdict, ..next }))
    }

    fn forget(&self, cell: &Cell<'h>, record: &Record<'h>, forget: &Forget, now: Instant) -> Effect<'h> {
        if matches!(record.stage, Stage::Claimed { .. }) && !forget.force {
            return Effect::Keep(Reply::Changed);
        }
        if forget.mode == ForgetMode::Reset {
            return Effect::Leave(Reply::Forgotten, cell.without());
        }
        let stage = match record.stage {
            Stage::Spent { .. } => record.stage,
            Stage::Completed { .. } => record.erased().stage,
            _ if self.is_doubtful(record) => {
                let never = Instant::NEVER;
                Stage::Spent { class: None, outcome: None, since: now, late_from: never, forgotten: never }
            }
            Stage::Claimed { .. } | Stage::Open { .. } | Stage::InDoubt { .. } => {
                self.erased_unended(record, now).stage
            }
        };
        Effect::Leave(Reply::Forgotten, cell.with(record.staged(stage)))
    }

    /// Whether it is in doubt, or would lapse into doubt.
    fn is_doubtful(&self, record: &Record<'h>) -> bool {
        match (record.stage, self.on_lapse(record)) {
            (Stage::InDoubt { .. }, _) | (Stage::Claimed { .. }, OnLapse::AlwaysInDoubt) => true,
            (Stage::Claimed { marked, .. }, OnLapse::TakeoverUnlessMarked) => marked,
            _ => false,
        }
    }

    /// A record without an outcome, erased now, and remembered like a success.
    fn erased_unended(&self, record: &Record<'h>, now: Instant) -> Record<'h> {
        let (late_from, forgotten) = record.memory(now.after(self.policy.retention_success_ms));
        record.staged(Stage::Spent { class: None, outcome: None, since: now, late_from, forgotten })
    }

    pub(super) fn retention(&self, class: Class, asked_ms: Option<u64>) -> u64 {
        let usual_ms = match class {
            Class::Success => self.policy.retention_success_ms,
            Class::Rejected => self.policy.retention_rejected_ms,
            Class::Error => self.policy.retention_error_ms,
        };
        asked_ms.unwrap_or(usual_ms).max(self.policy.retention_min_ms).min(self.policy.retention_max_ms)
    }
}

fn leaves_doubt(record: &Record<'_>, outcome: &Outcome) -> bool {
    record.order.is_some() && outcome.class == Class::Error
}

fn compare<'h>(kept: Option<&Outcome>, sent: &Outcome) -> Effect<'h> {
    let same = kept.is_some_and(|kept| {
        kept.class == sent.class
            && kept.omitted == sent.omitted
            && kept.metadata == sent.metadata
            && same_payload(Some(&kept.result), Some(&sent.result))
    });
    Effect::Keep(if same { Reply::AlreadyCompleted } else { Reply::Conflict })
}

/// Adds what an effect comes to, if it fits what was answered.
fn accept<'h>(
    event: &Event<'h>,
    effect: Effect<'h>,
    cell: &Cell<'h>,
    now: Instant,
    out: &mut Vec<After<'h>>,
) {
    match (effect, event.reply) {
        (Effect::Keep(expected), Some(reply)) if expected == *reply => out.push((*cell, now)),
        (Effect::Leave(expected, next), Some(reply)) if expected == *reply => out.push((next, now)),
        (Effect::Leave(_, next), None) => out.push((next, now)),
        (Effect::Matched(Some(next)), _) => out.push((next, now)),
        _ => (),
    }
}
