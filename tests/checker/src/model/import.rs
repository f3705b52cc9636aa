//! The table of import: what is there wins, but for what says less than the import does.

use super::cell::{Cause, Origin, Record, Stage, Token};
use super::claim::same_payload;
use super::revisions::{Current, Order, Success};
use super::{After, Cell, Event, Instant, Model, Ref};
use crate::history::{Class, Import, Imported, Outcome, Reply, Request};
use std::cmp::Ordering;

/// How far after log time an imported time may lie.
const AHEAD_MS: u64 = 5 * 60 * 1000;
/// How far wrong clocks may be behind log time.
const BEHIND_MS: u64 = 4 * 3_600_000;

impl<'h> Model<'h> {
    pub(super) fn import(
        &self,
        cell: &Cell<'h>,
        import: &'h Import,
        event: &Event<'h>,
        now: Instant,
        out: &mut Vec<After<'h>>,
    ) {
        if import.at_ms > now.hi.saturating_add(AHEAD_MS) {
            return;
        }
        let (brought, mut settled) = (self.brought(import, event, now), Vec::new());
        self.settle(cell.with(brought), now, &mut settled);
        for (new, now) in settled {
            let mut answer = |expected: Reply, next: Option<Record<'h>>| {
                let next = next.filter(|_| !import.dry_run).map(|record| cell.with(record));
                match event.reply {
                    Some(reply) if *reply == expected => out.push((next.unwrap_or(*cell), now)),
                    Some(_) => (),
                    None => out.extend(next.map(|next| (next, now))),
                }
            };
            let imported = |record: &Record<'h>| Reply::Imported { state: record.stage.kind() };
            match (cell.record, new.record) {
                (_, None) => answer(Reply::TooOld, None),
                (None, Some(new)) => answer(imported(&new), Some(new)),
                (Some(old), Some(new)) => {
                    let is_replaced = replaces(&new, &old);
                    let same = is_same(&old, &brought);
                    let next = match old.order {
                        _ if is_replaced => self.joined(&new, &old),
                        None if same && old.origin.is_import() => remembered_for(&old, new.memory_ms),
                        _ => self.joined(&old, &new),
                    };
                    // What a correction would restore counts too, although no get shows it.
                    let numbers = |record: &Record<'h>| record.order.map(|it| (it.shown(), it.current));
                    let is_moved = numbers(&old) != numbers(&next);
                    // Two accounts of one request are compared, whatever becomes of the numbers.
                    let (may_change, may_stay) = match old.order {
                        _ if is_replaced => (true, false),
                        // A doubt that is not kept is reported.
                        _ if is_imported_doubt(&new) && new.last() > old.last() => (false, true),
                        Some(before) if rank(&new, &old).is_some_and(Ordering::is_ne) => {
                            let kept = self.kept_by_loser(&new);
                            (
                                is_moved || kept.hi > before.kept_until.lo,
                                !is_moved && kept.lo <= before.kept_until.hi,
                            )
                        }
                        _ => (false, true),
                    };
                    if may_change {
                        answer(imported(&next), Some(next));
                    }
                    if may_stay && (event.exact || import.dry_run || !is_moved) {
                        let exists = Reply::Exists { state: old.stage.kind(), same };
                        answer(exists, (next != old).then_some(next));
                    }
                }
            }
        }
    }

    /// The record that an import makes where there is none.
    fn brought(&self, import: &'h Import, event: &Event<'h>, now: Instant) -> Record<'h> {
        let (stage, memory_ms) = self.imported_stage(import, now);
        let mut record = Record {
            origin: Origin::Import(Ref(import)),
            principal: Ref(event.principal),
            trace: None,
            token: Token::Unknown { places: event.places },
            attempt: 1,
            vouched: false,
            verdict: None,
            has_failed: false,
            has_reason: false,
            is_unused: false,
            too_old: Instant::exactly(0),
            memory_ms,
            order: None,
            stage,
        };
        record.order = import.revisions.map(|given| {
            let current = given.current.max((stage.class() == Some(Class::Success)).then_some(given.last));
            let is_kept = current.or(given.floor).is_some() || matches!(stage, Stage::Open { .. });
            Order {
                last: given.last,
                current: current.map(Current::bare),
                floor: given.floor,
                kept_until: if is_kept { self.end(&record) } else { Instant::exactly(0) },
                is_uncertain: matches!(import.state, Imported::Open { is_void: false, .. }),
            }
        });
        record
    }

    /// The state that an import brings, and the length of its memory.
    fn imported_stage(&self, import: &'h Import, now: Instant) -> (Stage<'h>, u64) {
        let later_ms = if self.has_wrong_clocks { BEHIND_MS } else { 0 };
        // What lies ahead of log time is moved back to it.
        let moved = |ms: u64| {
            let back = |now_ms| ms.saturating_sub(import.at_ms.saturating_sub(now_ms));
            Instant::between(back(now.lo), back(now.hi).saturating_add(later_ms))
        };
        let since = moved(import.at_ms);
        let memory_ms = self.policy.memory_ms.max(import.remember_ms.unwrap_or_default());
        let doubt = |checkpoint| (Stage::InDoubt { since, checkpoint, marked: true }, memory_ms);
        let (class, outcome, given_ms, forgotten_ms) = match &import.state {
            Imported::InDoubt { checkpoint } => return doubt(checkpoint.as_ref().map(Ref)),
            Imported::Open { until_ms, .. } => {
                let (cause, ends) = (Cause::Released, moved(*until_ms));
                let open = Stage::Open {
                    cause,
                    since,
                    ends,
                    checkpoint: None,
                    checkpoint_ends: ends,
                    marked: false,
                };
                return (open, memory_ms);
            }
            Imported::Completed { outcome, expires_at_ms, forgotten_at_ms } => {
                (Some(outcome.class), Some(outcome), *expires_at_ms, *forgotten_at_ms)
            }
            Imported::Spent { class, forgotten_at_ms } => (*class, None, None, *forgotten_at_ms),
        };
        if class == Some(Class::Error) && import.revisions.is_some() {
            return doubt(None);
        }
        let usual_ms = import.at_ms.saturating_add(self.retention(class.unwrap_or(Class::Success), None));
        let expires_ms = given_ms.unwrap_or(usual_ms);
        let remembered_ms = import.remember_ms.map_or(0, |ms| expires_ms.saturating_add(ms));
        let forgotten_ms = forgotten_ms.unwrap_or(expires_ms.saturating_add(memory_ms)).max(remembered_ms);
        let is_kept = |outcome: &&Outcome| {
            let fits = outcome.omitted || u64::from(outcome.result.len) <= self.policy.max_result_bytes;
            fits && (import.request != Request::Unknown || given_ms.is_some())
        };
        if let Some(outcome) = outcome.filter(is_kept) {
            let completed = Stage::Completed { outcome: Ref(outcome), since, expires: moved(expires_ms) };
            return (completed, forgotten_ms.saturating_sub(expires_ms));
        }
        let forgotten = moved(forgotten_ms);
        let late_from = forgotten.before(memory_ms / 2);
        (Stage::Spent { class, outcome: None, since, late_from, forgotten }, memory_ms)
    }

    /// Until when a record's request is remembered.
    fn end(&self, record: &Record<'h>) -> Instant {
        match record.stage {
            Stage::Spent { since, .. } if record.is_erased_doubt() => self.remembered(record, since),
            Stage::Open { ends, .. } | Stage::Spent { forgotten: ends, .. } => ends,
            Stage::Completed { expires, .. } => record.memory(expires).1,
            Stage::Claimed { since, .. } | Stage::InDoubt { since, .. } => self.remembered(record, since),
        }
    }

    /// Until when the side whose revision loses has the numbers kept.
    fn kept_by_loser(&self, loser: &Record<'h>) -> Instant {
        let kept_until = loser.order.map_or(Instant::exactly(0), |order| order.kept_until);
        if loser.is_void() { kept_until } else { kept_until.max(self.end(loser)) }
    }

    /// The state of the one, with the numbers of both.
    fn joined(&self, winner: &Record<'h>, loser: &Record<'h>) -> Record<'h> {
        let (Some(mut order), Some(lost)) = (winner.order, loser.order) else { return *winner };
        order.current = higher(order.current, lost.current);
        order.floor = order.floor.max(lost.floor);
        if order.last == lost.last {
            order.is_uncertain |= lost.is_uncertain;
            order.keep_until(lost.kept_until);
        } else {
            let ruled_out = (!loser.is_void()).then(|| lost.last + u64::from(loser.is_undecided()));
            order.floor = order.floor.max(ruled_out);
            order.keep_until(self.kept_by_loser(loser));
        }
        Record { order: Some(order), ..*winner }.staged(winner.stage)
    }
}

/// The record with a memory of at least this length.
fn remembered_for<'h>(record: &Record<'h>, memory_ms: u64) -> Record<'h> {
    let (before_ms, memory_ms) = (record.memory_ms, record.memory_ms.max(memory_ms));
    let mut stage = record.stage;
    if let Stage::Spent { late_from, forgotten, .. } = &mut stage {
        *forgotten = forgotten.after(memory_ms - before_ms);
        *late_from = late_from.after(memory_ms.div_ceil(2) - before_ms.div_ceil(2));
    }
    Record { memory_ms, stage, ..*record }
}

/// The higher of two, or of equal ones that which has a token. A correction of it cannot undo the other.
fn higher<'h>(one: Option<Current<'h>>, other: Option<Current<'h>>) -> Option<Current<'h>> {
    let (Some(one), Some(other)) = (one, other) else { return one.or(other) };
    let key = |current: Current<'_>| (current.revision, current.by.is_some());
    let (high, low) = if key(one) >= key(other) { (one, other) } else { (other, one) };
    let by = high.by.map(|by| Success { before: by.before.max(Some(low.revision)), ..by });
    Some(Current { by, ..high })
}

/// How an import's revision lies to a record's; none if only one of them has one.
fn rank(new: &Record<'_>, old: &Record<'_>) -> Option<Ordering> {
    (new.order.is_some() == old.order.is_some()).then(|| new.last().cmp(&old.last()))
}

/// Whether the imported state takes the place of the record's.
fn replaces(new: &Record<'_>, old: &Record<'_>) -> bool {
    let is_open = matches!(new.stage, Stage::Open { .. });
    let has_passed = |order: Order<'_>| new.last().is_some_and(|last| order.has_passed(last));
    match (rank(new, old), old.stage) {
        (None, _) => is_void_open(old) && old.order.is_none_or(|it| it.current().or(it.floor).is_none()),
        (Some(Ordering::Less), _) => is_void_open(old) && !is_open && !old.order.is_some_and(has_passed),
        (Some(Ordering::Greater), Stage::Claimed { .. } | Stage::InDoubt { .. }) => is_imported_doubt(old),
        (Some(Ordering::Greater), _) => true,
        (Some(Ordering::Equal), Stage::Open { cause, .. }) => {
            let is_decided = cause == Cause::Resolved && old.origin.is_import() && is_imported_doubt(new);
            !is_open && !is_decided
        }
        (Some(Ordering::Equal), _) => is_imported_doubt(old) && has_outcome(new) && requests_agree(old, new),
    }
}

fn has_outcome(record: &Record<'_>) -> bool {
    matches!(record.stage, Stage::Completed { .. } | Stage::Spent { .. })
}

fn is_void_open(record: &Record<'_>) -> bool {
    matches!(record.stage, Stage::Open { .. }) && record.is_void()
}

fn is_imported_doubt(record: &Record<'_>) -> bool {
    matches!(record.stage, Stage::InDoubt { .. }) && record.origin.is_import()
}

fn requests_agree(old: &Record<'_>, new: &Record<'_>) -> bool {
    new.origin.fingerprint().is_none_or(|fingerprint| old.origin.is_request(Some(fingerprint)))
}

/// Whether an import that changed nothing tells the story that the record tells.
fn is_same(old: &Record<'_>, new: &Record<'_>) -> bool {
    let rank = rank(new, old);
    if rank != Some(Ordering::Equal) {
        return rank == Some(Ordering::Less);
    }
    requests_agree(old, new)
        && match (old.stage, new.stage) {
            (_, Stage::InDoubt { .. }) => {
                matches!(old.stage, Stage::InDoubt { .. }) || old.origin.is_import()
            }
            (Stage::Completed { outcome: ours, .. }, Stage::Completed { outcome: theirs, .. }) => {
                let bytes_agree = same_payload(Some(&ours.result), Some(&theirs.result));
                ours.class == theirs.class && (bytes_agree || ours.omitted || theirs.omitted)
            }
            (_, Stage::Open { .. }) => true,
            (ours, theirs) => has_outcome(old) && ours.class() == theirs.class(),
        }
}
