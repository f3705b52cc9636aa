//! The table of claim.

use super::cell::{Cause, Origin, Record, Stage, Token};
use super::revisions::Row;
use super::settle::passing;
use super::{After, Cell, Event, Instant, Model, Ref};
use crate::history::{Claim, Ended, Granted, Mode, Name, Payload, Reply};

impl<'h> Model<'h> {
    pub(super) fn claim(
        &self,
        cell: &Cell<'h>,
        claim: &'h Claim,
        event: &Event<'h>,
        now: Instant,
        out: &mut Vec<After<'h>>,
    ) {
        let mode = self.policy.mode;
        let Some(reply) = event.reply else {
            if mode != Mode::Off {
                self.granted_unseen(cell, claim, event, now, out);
            }
            if mode == Mode::Enforce {
                self.reminded_unseen(cell, claim, now, out);
            }
            return;
        };
        let shadow = match reply {
            Reply::Granted(granted) if granted.token == 0 => Some(granted),
            _ => None,
        };
        match (mode, shadow) {
            (Mode::Off, Some(granted)) if granted.shadow_of.is_none() => out.push((*cell, now)),
            (Mode::Observe, Some(granted)) => match granted.shadow_of.as_deref() {
                Some(Reply::Error { .. }) => out.push((*cell, now)),
                Some(Reply::Granted(_)) | None => (),
                Some(refusal) => self.claimed(cell, claim, refusal, event, now, out),
            },
            // Under observe only a grant comes as itself.
            (Mode::Observe, None) if matches!(reply, Reply::Granted(_)) => {
                self.claimed(cell, claim, reply, event, now, out);
            }
            (Mode::Enforce, None) => self.claimed(cell, claim, reply, event, now, out),
            _ => (),
        }
    }

    /// The rows of the table, in their order, for a reply that is known.
    fn claimed(
        &self,
        cell: &Cell<'h>,
        claim: &'h Claim,
        reply: &'h Reply,
        event: &Event<'h>,
        now: Instant,
        out: &mut Vec<After<'h>>,
    ) {
        let (may_be_old, may_be_young) = self.age(claim, now);
        if matches!(reply, Reply::TooOld) {
            if may_be_old {
                out.push((*cell, now));
            }
            return;
        }
        if !may_be_young {
            return;
        }
        let Some(record) = cell.record else { return self.granted(cell, claim, reply, event, now, out) };
        let fits = match (record.row(claim), reply) {
            (Row::Own, _) => return self.same_request(cell, claim, reply, event, now, out),
            (Row::New, Reply::Granted(_)) => return self.granted(cell, claim, reply, event, now, out),
            (Row::New, _) => false,
            (Row::OtherKind, _) => {
                *reply == Reply::Mismatch { algorithm: false, fields: Vec::new(), revision: true }
            }
            (Row::OtherRequest, _) => self.is_mismatch(&record, claim, reply),
            (Row::Superseded, _) => *reply == Reply::Superseded { current: record.current() },
            (Row::Conflict, Reply::RevisionConflict { current }) => Some(*current) == record.current(),
            (Row::Conflict, _) => false,
            (Row::Blocked, _) => {
                let next = in_flight(cell, &record, reply, event, now);
                let next = next.or_else(|| in_doubt(cell, &record, reply, false));
                return out.extend(next.map(|cell| (cell, now)));
            }
        };
        if fits {
            out.push((*cell, now));
        }
    }

    /// The rows for the request that the record is about.
    fn same_request(
        &self,
        cell: &Cell<'h>,
        claim: &'h Claim,
        reply: &'h Reply,
        event: &Event<'h>,
        now: Instant,
        out: &mut Vec<After<'h>>,
    ) {
        let Some(record) = cell.record else { return };
        let same_nonce = record.origin.is_call(claim);
        let own = same_nonce && record.principal.0 == event.principal;
        let is_known = !record.origin.is_unknown();
        let next = match (record.stage, reply) {
            (Stage::Claimed { .. }, Reply::Granted(granted)) if own => {
                self.recovered(cell, &record, granted, event, now)
            }
            (Stage::Claimed { .. }, _) if !own => in_flight(cell, &record, reply, event, now),
            (Stage::Open { .. }, Reply::Granted(_)) if !same_nonce => {
                return self.granted(cell, claim, reply, event, now, out);
            }
            (Stage::Open { cause, .. }, Reply::Ended(ended)) => {
                let said = if cause == Cause::Lapsed { Ended::Lapsed } else { Ended::Released };
                (same_nonce && *ended == said).then_some(*cell)
            }
            (Stage::InDoubt { .. }, _) => in_doubt(cell, &record, reply, is_known),
            (Stage::Completed { .. }, _) if is_known => replayed(cell, &record, reply),
            (Stage::Completed { outcome, since, .. }, Reply::Spent { class, completed_at_ms }) => {
                since.said(*completed_at_ms).filter(|_| *class == Some(outcome.class)).map(|_| *cell)
            }
            (Stage::Spent { .. }, Reply::Spent { .. }) => {
                return self.spent(cell, &record, reply, event, now, out);
            }
            _ => None,
        };
        out.extend(next.map(|cell| (cell, now)));
    }

    fn age(&self, claim: &Claim, now: Instant) -> (bool, bool) {
        let Some(sent_ms) = claim.first_sent_ms else { return (false, true) };
        let span_ms = self.policy.retention_success_ms.saturating_add(self.policy.memory_ms);
        let old_ms = sent_ms.saturating_add(span_ms);
        (now.hi >= old_ms, now.lo < old_ms)
    }

    /// Until when the outcome of a claim that is granted now is remembered at least. A date over a year ahead counts as a minute.
    fn too_old(&self, claim: &Claim, now: Instant) -> Instant {
        let Some(sent_ms) = claim.first_sent_ms else { return Instant::exactly(0) };
        let sent = if sent_ms > now.hi.saturating_add(365 * 86_400_000) {
            now.after(60_000)
        } else {
            Instant::exactly(sent_ms)
        };
        sent.after(self.policy.retention_success_ms).after(self.policy.memory_ms)
    }

    fn is_mismatch(&self, record: &Record<'h>, claim: &Claim, reply: &Reply) -> bool {
        let Reply::Mismatch { algorithm, fields, revision: false } = reply else { return false };
        let differs = record.origin.fingerprint().unwrap_or_default().algorithm
            != claim.fingerprint.unwrap_or_default().algorithm;
        let kept: &[_] =
            if matches!(record.stage, Stage::Spent { .. }) { &[] } else { record.origin.fields() };
        let is_named = |name: &&Name| {
            let asked = claim.fields.iter().find(|field| field.name == **name);
            let kept = kept.iter().find(|field| field.name == **name);
            matches!((asked, kept), (Some(asked), Some(kept)) if asked.digest != kept.digest)
        };
        if differs || !self.policy.name_fields {
            return *algorithm == differs && fields.is_empty();
        }
        let expected = claim.fields.iter().map(|field| &field.name).filter(is_named).count();
        !algorithm && fields.len() == expected && fields.iter().all(|name| is_named(&name))
    }

    fn recovered(
        &self,
        cell: &Cell<'h>,
        record: &Record<'h>,
        granted: &Granted,
        event: &Event<'h>,
        now: Instant,
    ) -> Option<Cell<'h>> {
        let cell = cell.bound(granted.token)?;
        let record = Record { token: Token::Known(granted.token), ..*record };
        let Stage::Claimed { deadline, checkpoint, marked, prior_mark, .. } = record.stage else {
            return None;
        };
        // The claim's own mark tells of no earlier effect.
        let prior_fits =
            granted.prior_mark == prior_mark || granted.prior_mark && marked && !record.is_unused;
        let mark_fits = granted.marked.is_none_or(|said| said == marked);
        let fits = granted.recovered
            && granted.attempt == record.attempt
            && granted.previous == record.current()
            && granted.takeover == (record.attempt > 1)
            && prior_fits
            && mark_fits
            && same_payload(checkpoint.map(|checkpoint| checkpoint.0), granted.checkpoint.as_ref());
        let deadline = if fits {
            deadline.left(now, granted.lease_left_ms, event.exact)?
        } else {
            return None;
        };
        Some(cell.with(with_deadline(&record, deadline)))
    }

    fn granted(
        &self,
        cell: &Cell<'h>,
        claim: &'h Claim,
        reply: &Reply,
        event: &Event<'h>,
        now: Instant,
        out: &mut Vec<After<'h>>,
    ) {
        let Reply::Granted(granted) = reply else { return };
        let record = self.grant(cell, claim, Token::Known(granted.token), event, now);
        let Stage::Claimed { checkpoint, prior_mark, .. } = record.stage else { return };
        let lease_ms = self.lease(claim.lease_ms);
        let marked = granted.marked == Some(true);
        let fits = event.exact
            && marks(claim, &record).contains(&marked)
            && !granted.recovered
            && granted.token > cell.floor
            && granted.attempt == record.attempt
            && granted.previous == record.current()
            && granted.lease_ms == lease_ms
            && granted.lease_left_ms == lease_ms
            && granted.takeover == (record.attempt > 1)
            && granted.prior_mark == prior_mark
            && same_payload(checkpoint.map(|checkpoint| checkpoint.0), granted.checkpoint.as_ref());
        if fits {
            out.push((Cell { floor: granted.token, record: Some(with_mark(record, marked)) }, now));
        }
    }

    /// A grant that nobody was told of.
    fn granted_unseen(
        &self,
        cell: &Cell<'h>,
        claim: &'h Claim,
        event: &Event<'h>,
        now: Instant,
        out: &mut Vec<After<'h>>,
    ) {
        let free = cell.record.is_none_or(|record| match record.row(claim) {
            Row::Own => matches!(record.stage, Stage::Open { .. }) && !record.origin.is_call(claim),
            row => matches!(row, Row::New),
        });
        if free && self.age(claim, now).1 {
            let token = Token::Unknown { places: event.places };
            let record = self.grant(cell, claim, token, event, now);
            out.extend(
                marks(claim, &record).iter().map(|marked| (cell.with(with_mark(record, *marked)), now)),
            );
        }
    }

    fn grant(
        &self,
        cell: &Cell<'h>,
        claim: &'h Claim,
        token: Token,
        event: &Event<'h>,
        now: Instant,
    ) -> Record<'h> {
        // The attempt before this one, unless it is a new request.
        let before = cell.record.filter(|record| matches!(record.row(claim), Row::Own));
        let order = match &before {
            Some(before) => self.order_of_next(before),
            None => claim.revision.map(|revision| self.order_of_new(cell.record.as_ref(), revision, now)),
        };
        let (checkpoint, prior_mark) = match before.map(|record| record.stage) {
            Some(Stage::Open { checkpoint, marked, .. }) => (checkpoint, marked),
            _ => (None, false),
        };
        let too_old = self.too_old(claim, now);
        let stage = Stage::Claimed {
            since: now,
            deadline: now.after(self.lease(claim.lease_ms)),
            hold_ends: now.after(self.policy.max_hold_ms),
            checkpoint,
            seq: 0,
            marked: false,
            prior_mark,
        };
        Record {
            origin: Origin::Claim(Ref(claim)),
            principal: Ref(event.principal),
            trace: before.map_or(claim.trace.as_ref().map(Ref), |record| record.trace),
            token,
            attempt: before.map_or(1, |record| record.attempt + 1),
            vouched: before.is_none_or(|record| record.vouched),
            verdict: None,
            has_failed: false,
            has_reason: false,
            is_unused: false,
            memory_ms: self.policy.memory_ms,
            too_old: before.map_or(too_old, |record| record.too_old.max(too_old)),
            order,
            stage,
        }
    }

    /// The lease that is given.
    fn lease(&self, asked_ms: Option<u64>) -> u64 {
        self.clamped_lease(asked_ms).min(self.policy.max_hold_ms)
    }

    /// The lease asked for, as policy clamps it.
    pub(super) fn clamped_lease(&self, asked_ms: Option<u64>) -> u64 {
        asked_ms.unwrap_or(self.policy.lease_ms).max(self.policy.lease_min_ms).min(self.policy.lease_max_ms)
    }

    /// Told that it ran. In the second half of the memory that is more than a look: the memory begins
    /// again, and so the answer comes from the log.
    fn spent(
        &self,
        cell: &Cell<'h>,
        record: &Record<'h>,
        reply: &Reply,
        event: &Event<'h>,
        now: Instant,
        out: &mut Vec<After<'h>>,
    ) {
        let Reply::Spent { class: said, completed_at_ms } = reply else { return };
        let Stage::Spent { class, outcome, since, late_from, forgotten } = record.stage else { return };
        let since = if *said == class { since.said(*completed_at_ms) } else { None };
        let Some(since) = since else { return };
        let spent = |late_from| Record {
            stage: Stage::Spent { class, outcome, since, late_from, forgotten },
            ..*record
        };
        if self.policy.mode != Mode::Enforce {
            return out.push((cell.with(spent(late_from)), now));
        }
        let passing = passing(late_from, now);
        if let Some((now, late_from)) = passing.ahead {
            out.push((cell.with(spent(late_from)), now));
        }
        if let (Some((now, _)), true) = (passing.passed, event.exact) {
            out.push((cell.with(reminded(&spent(late_from), now)), now));
        }
    }

    /// A retry that nobody heard the answer of may have begun the memory again.
    fn reminded_unseen(&self, cell: &Cell<'h>, claim: &Claim, now: Instant, out: &mut Vec<After<'h>>) {
        let Some(record) = cell.record else { return };
        let Stage::Spent { late_from, .. } = record.stage else { return };
        let asks = matches!(record.row(claim), Row::Own) && self.age(claim, now).1;
        if let (Some((now, _)), true) = (passing(late_from, now).passed, asks) {
            out.push((cell.with(reminded(&record, now)), now));
        }
    }
}

/// Whether a grant may come with the mark, or without. A history does not show whether a claim that could wait did.
fn marks(claim: &Claim, granted: &Record<'_>) -> &'static [bool] {
    match (claim.mark && granted.attempt == 1, claim.wait_ms) {
        (false, _) => &[false],
        (true, 0) => &[true],
        (true, _) => &[false, true],
    }
}

/// A record that was just granted, with the mark of its claim or without.
fn with_mark(mut record: Record<'_>, is_marked: bool) -> Record<'_> {
    if let Stage::Claimed { marked, .. } = &mut record.stage {
        *marked = is_marked;
    }
    Record { is_unused: is_marked, ..record }
}

fn in_flight<'h>(
    cell: &Cell<'h>,
    record: &Record<'h>,
    reply: &Reply,
    event: &Event<'h>,
    now: Instant,
) -> Option<Cell<'h>> {
    let Reply::InFlight { attempt, lease_left_ms, revision } = reply else { return None };
    let Stage::Claimed { deadline, .. } = record.stage else { return None };
    let deadline = deadline.left(now, *lease_left_ms, event.exact)?;
    (*attempt == record.attempt && *revision == record.last())
        .then(|| cell.with(with_deadline(record, deadline)))
}

/// Only the request that is in doubt is shown its checkpoint.
fn in_doubt<'h>(cell: &Cell<'h>, record: &Record<'h>, reply: &Reply, is_own: bool) -> Option<Cell<'h>> {
    let Reply::InDoubt { token, attempt, since_ms, checkpoint: said, revision } = reply else { return None };
    let Stage::InDoubt { since, checkpoint, marked } = record.stage else { return None };
    let cell = cell.bound(*token)?;
    let fits = *attempt == record.attempt
        && *revision == record.last()
        && same_payload(checkpoint.as_deref().filter(|_| is_own), said.as_ref());
    let since = if fits { since.said(*since_ms)? } else { return None };
    let stage = Stage::InDoubt { since, checkpoint, marked };
    Some(cell.with(Record { token: Token::Known(*token), stage, ..*record }))
}

fn replayed<'h>(cell: &Cell<'h>, record: &Record<'h>, reply: &Reply) -> Option<Cell<'h>> {
    let Reply::Replayed(replayed) = reply else { return None };
    let Stage::Completed { outcome, since, expires } = record.stage else { return None };
    let fits = *outcome == replayed.outcome
        && replayed.attempt == record.attempt
        && replayed.first_trace.as_ref() == record.trace.as_deref();
    if !fits {
        return None;
    }
    let since = since.said(replayed.completed_at_ms)?;
    let expires = expires.said(replayed.expires_at_ms)?;
    Some(cell.with(Record { stage: Stage::Completed { outcome, since, expires }, ..*record }))
}

/// A Spent record whose memory begins again.
fn reminded<'h>(record: &Record<'h>, now: Instant) -> Record<'h> {
    let mut next = *record;
    if let Stage::Spent { late_from, forgotten, .. } = &mut next.stage {
        (*late_from, *forgotten) = record.memory(now);
        if let Some(order) = &mut next.order {
            order.keep_until(*forgotten);
        }
    }
    next.staged(next.stage)
}

/// The record with its deadline known better.
fn with_deadline<'h>(record: &Record<'h>, deadline: Instant) -> Record<'h> {
    let mut next = *record;
    if let Stage::Claimed { deadline: old, .. } = &mut next.stage {
        *old = deadline;
    }
    next
}

/// Whether both are the same bytes; an absent payload is an empty one.
pub(super) fn same_payload(left: Option<&Payload>, right: Option<&Payload>) -> bool {
    let full = |payload: &&Payload| payload.len > 0;
    left.filter(full) == right.filter(full)
}
