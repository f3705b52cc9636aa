//! import: make a record for what ran elsewhere.
//!
//! What is there wins. An import makes an absent record, replaces an open one or a gap's doubt, gives an imported doubt its outcome, and
//! lengthens the memory of what was imported. With revisions it also raises `current` and `floor`, and a higher revision
//! replaces a lower one that no caller here still has to answer for. So a repeated import changes nothing, and the order of an entity's rows does not matter.

use crate::command::Import;
use crate::error::Invalid;
use crate::outcome::OutcomeClass;
use crate::record::{History, Matching, OpenCause, Record, State};
use crate::reply::{Exists, Reply};
use crate::time::LogTime;
use crate::time_conversion::ClockLag;
use crate::transition::{Transition, VerbInput};
use std::cmp::Ordering;

/// How far an imported time may be after log time, ms: clocks differ by that much, but time zones by more.
const AHEAD_MAX_MS: u64 = 5 * 60 * 1000;

pub(crate) fn apply(import: &Import, input: &VerbInput<'_>) -> Transition {
    let transition = decide(&import.record, input);
    if import.dry_run { Transition::keep(transition.reply) } else { transition }
}

impl Import {
    /// Moves a record from the wall clock back to a log time that is held, if it would otherwise count as in the future.
    pub fn allow_for(&mut self, lag: ClockLag) {
        let ahead_ms = self.record.state.since().left_at(lag.now);
        if ahead_ms > AHEAD_MAX_MS / 2 {
            self.record = earlier(self.record.clone(), ahead_ms.min(lag.ms));
        }
    }
}

fn decide(imported: &Record, input: &VerbInput<'_>) -> Transition {
    let ahead_ms = imported.state.since().left_at(input.now());
    if ahead_ms > AHEAD_MAX_MS {
        let why = "more than 5 minutes in the future: check the time zone";
        return Transition::keep(Reply::Error(Invalid::new("completed_at", why).into()));
    }
    let token = match input.next_token() {
        Ok(token) => token,
        Err(refusal) => return Transition::keep(Reply::Error(refusal)),
    };
    let brought = earlier(Record { incarnation: token, token, ..imported.clone() }, ahead_ms);
    let Some(new) = brought.settle(input.now()) else { return Transition::keep(Reply::TooOld) };
    let Some(found) = input.found else {
        return Transition::put(Reply::Imported(new.state.kind()), new.into_owned());
    };
    if let Some(transition) = meet_flow(&new, found, input) {
        return transition;
    }

    // A result is compared even if its retention is over.
    let (is_replaced, same) =
        (replaces(&new, found) || answers_gap(&new, found, input), is_same(&brought, found));
    let mut record = if is_replaced { joined(&new, found) } else { joined(found, &new) };
    if same && !is_replaced {
        lengthen_memory(&mut record, &new, input);
    }
    let is_changed = record != *found;
    // Even if a number has moved, two accounts of one request are compared, and a doubt that finds no place is reported.
    let is_compared = match order(&new, found) {
        Some(Ordering::Equal) => true,
        Some(Ordering::Greater) => matches!(new.state, State::InDoubt(_)),
        Some(Ordering::Less) | None => false,
    };
    let reply = if is_replaced || (is_changed && !is_compared) {
        Reply::Imported(record.state.kind())
    } else {
        Reply::Exists(Exists { state: found.state.kind(), same })
    };
    if is_changed { Transition::put(reply, record) } else { Transition::keep(reply) }
}

/// An unfinished flow gives way only to its own outcome (F11). If its request may have gone further elsewhere, it is in doubt as a
/// whole (F12).
fn meet_flow(new: &Record, found: &Record, input: &VerbInput<'_>) -> Option<Transition> {
    let ours = found.unfinished()?;
    let is_own = order(new, found) == Some(Ordering::Equal);
    if is_own && matches!(new.state, State::Completed(_) | State::Spent(_)) {
        return None;
    }

    let same = order(new, found) == Some(Ordering::Less) || (is_own && requests_agree(new, found));
    let longer = new.flow.as_ref().filter(|it| it.form == ours.form && it.steps.len() > ours.steps.len());
    let may_have_run = matches!(new.state, State::InDoubt(_)) || new.unfinished().is_some();
    let is_known = found.imported.is_some() || (found.is_wholly_in_doubt() && !found.is_only_suspect());
    let is_news = is_own && same && may_have_run && (longer.is_some() || !is_known);
    if !is_news || matches!(found.state, State::Claimed(_)) {
        return Some(Transition::keep(Reply::Exists(Exists { state: found.state.kind(), same })));
    }

    let mut record = found.wholly_in_doubt(input.now());
    if let Some(theirs) = new.flow.as_ref().filter(|_| new.has_steps() && found.has_steps()) {
        record.flow = Some(Box::new(ours.joined(theirs, input.now())));
    }
    record.routed.iter_mut().flat_map(|it| &mut it.suspect).for_each(|suspect| suspect.route = 0);
    Some(Transition::put(Reply::Imported(record.state.kind()), record))
}

/// Gives an imported record the memory of an equal one, if that is longer. With revisions, `kept_until` does this.
fn lengthen_memory(record: &mut Record, equal: &Record, input: &VerbInput<'_>) {
    if record.imported.is_none() || record.history.is_some() {
        return;
    }
    let more_ms = equal.terms.memory_ms.saturating_sub(record.terms.memory_ms);
    record.terms.memory_ms += more_ms;
    if input.rules().import_spares_erased_doubt() && record.is_erased_doubt() {
        return;
    }
    if let State::Spent(spent) = &mut record.state {
        spent.forgotten_at = spent.forgotten_at.after(more_ms);
    }
}

/// The record with all its times moved back.
fn earlier(mut record: Record, ms: u64) -> Record {
    let back = |time: &mut LogTime| time.0 = time.0.saturating_sub(ms);
    match &mut record.state {
        State::Claimed(it) => [&mut it.claimed_at, &mut it.deadline].into_iter().for_each(back),
        State::Open(it) => back(&mut it.since),
        State::InDoubt(it) => [&mut it.claimed_at, &mut it.since].into_iter().for_each(back),
        State::Completed(it) => [&mut it.completed_at, &mut it.expires_at].into_iter().for_each(back),
        State::Spent(it) => [&mut it.completed_at, &mut it.forgotten_at].into_iter().for_each(back),
    }
    if let Some(history) = &mut record.history {
        back(&mut history.kept_until);
    }
    record
}

/// How the last revisions compare; two records without revisions are equal, and `None` if only one has them.
fn order(new: &Record, found: &Record) -> Option<Ordering> {
    match (new.revisions(), found.revisions()) {
        (Some(new), Some(found)) => Some(new.last.cmp(&found.last)),
        (None, None) => Some(Ordering::Equal),
        _ => None,
    }
}

/// Whether the imported state takes the place of the one found.
fn replaces(new: &Record, found: &Record) -> bool {
    let is_imported = found.imported.is_some();
    let has_outcome = matches!(new.state, State::Completed(_) | State::Spent(_));
    let is_doubt = matches!(new.state, State::InDoubt(_)) || new.unfinished().is_some();
    match (order(new, found), &found.state) {
        (_, State::Claimed(_)) => false,
        (Some(Ordering::Greater), State::InDoubt(_)) => is_imported,
        (Some(Ordering::Greater), _) => true,
        (Some(Ordering::Equal), State::InDoubt(_)) => {
            is_imported && has_outcome && requests_agree(new, found)
        }
        // An operator has answered this very doubt.
        (Some(Ordering::Equal), State::Open(open)) => {
            has_outcome || (is_doubt && !(is_imported && open.cause == OpenCause::Resolved))
        }
        (Some(Ordering::Less), State::Open(_)) => {
            let is_superseded =
                found.revisions().zip(new.revisions()).is_some_and(|(a, b)| a.supersede(b.last));
            found.is_void() && (has_outcome || is_doubt) && !is_superseded
        }
        (None, State::Open(_)) => {
            found.is_void() && found.revisions().is_none_or(|it| it.current.is_none() && it.floor.is_none())
        }
        (_, State::InDoubt(_) | State::Completed(_) | State::Spent(_)) => false,
    }
}

/// Whether the import tells of a run for which a gap has only raised a doubt. Closing the gap would release that doubt.
fn answers_gap(new: &Record, found: &Record, input: &VerbInput<'_>) -> bool {
    let may_have_run = matches!(new.state, State::Completed(_) | State::Spent(_) | State::InDoubt(_));
    let is_plain = found.conflicts().is_none() && !found.ancestry().needs_verdict;
    input.rules().every_loss_is_a_gap()
        && found.gap_doubt().is_some()
        && is_plain
        && may_have_run
        && order(new, found) != Some(Ordering::Less)
}

/// `winner`, with the revisions of both records if both have some.
pub(crate) fn joined(winner: &Record, loser: &Record) -> Record {
    let mut record = winner.clone();
    if let (Some(ours), Some(theirs)) = (&mut record.history, &loser.history) {
        join(ours, theirs, loser);
    }
    // An ended record lasts as long as its numbers.
    let kept_until = record.kept_until();
    if let State::Spent(spent) = &mut record.state {
        spent.forgotten_at = spent.forgotten_at.max(kept_until);
    }
    record
}

fn join(ours: &mut History, theirs: &History, loser: &Record) {
    let is_proof = theirs.revisions.current == ours.revisions.current && ours.success.is_none();
    let lower = ours.revisions.current.min(theirs.revisions.current);
    if theirs.revisions.current > ours.revisions.current || is_proof {
        (ours.revisions.current, ours.success) = (theirs.revisions.current, theirs.success.clone());
    }
    // A correction of the success here must not take back the imported one.
    if let Some(success) = &mut ours.success {
        success.before = success.before.max(lower);
    }
    ours.revisions.floor = ours.revisions.floor.max(theirs.revisions.floor);
    ours.keep_until(theirs.kept_until);
    let lost = theirs.revisions.last;
    if lost == ours.revisions.last {
        ours.is_uncertain |= theirs.is_uncertain;
    } else if !loser.is_void() {
        ours.raise_floor(loser.floor_above(lost), loser.memory_ends_at());
    }
}

/// Whether the record found agrees with the imported one. If not, the operation may have run twice.
pub(crate) fn is_same(new: &Record, found: &Record) -> bool {
    match order(new, found) {
        Some(Ordering::Less) => true,
        Some(Ordering::Equal) => requests_agree(new, found) && outcomes_agree(new, found),
        Some(Ordering::Greater) | None => false,
    }
}

fn requests_agree(new: &Record, found: &Record) -> bool {
    let is_unchecked = |record: &Record| matches!(record.imported, Some(Matching::Unknown | Matching::Any));
    is_unchecked(new) || is_unchecked(found) || new.forms().is_same(&found.forms())
}

/// Metadata is not compared: another system seldom keeps the same headers.
fn outcomes_agree(new: &Record, found: &Record) -> bool {
    match (&new.state, &found.state) {
        (State::Completed(new), State::Completed(found)) => {
            let results = new.outcome.result.kept().zip(found.outcome.result.kept());
            new.outcome.class == found.outcome.class && results.is_none_or(|(new, found)| new == found)
        }
        (State::InDoubt(_), State::InDoubt(_)) | (State::Open(_), _) => true,
        (State::InDoubt(_), _) => found.imported.is_some(),
        (_, State::Completed(_) | State::Spent(_)) => class(new) == class(found),
        _ => false,
    }
}

fn class(record: &Record) -> Option<OutcomeClass> {
    match &record.state {
        State::Completed(completed) => Some(completed.outcome.class),
        State::Spent(spent) => spent.class,
        _ => None,
    }
}
