//! claim: ask for the right to run.
//!
//! The rows are tried in the order of the protocol's table. A grant changes the record, and a late retry renews the
//! memory of a spent one; nothing else has an effect.

use super::claim_flow;
use crate::bytes::Blob;
use crate::command::Claim;
use crate::fingerprint::Fields;
use crate::flow::Stopped;
use crate::formats::FormatRules;
use crate::forms::Forms;
use crate::holder::Holder;
use crate::missing_id;
use crate::policy::Mode;
use crate::record::{
    Claimed, Completed, History, InDoubt, Matching, Open, OpenCause, Prior, Record, Spent, State,
};
use crate::reply::{Ended, Granted, InDoubtReply, InFlight, Mismatch, Replayed, Reply, SpentReply};
use crate::reply::{RevisionConflict, Superseded};
use crate::revision::{Revision, Revisions};
use crate::time::LogTime;
use crate::token::Token;
use crate::transition::{Transition, VerbInput};

/// The maximum suggested retry delay, ms: most holders finish long before their lease ends.
const RETRY_AFTER_MAX_MS: u64 = 1000;
/// A `first_sent` that is further in the future is wrong, perhaps in its unit; ms.
pub(crate) const AHEAD_MAX_MS: u64 = 60_000;
/// Held log time can lag behind a true `first_sent`. Up to this much, a year, the record is kept until the request is too old; ms.
const LAG_MAX_MS: u64 = 365 * 24 * 3_600_000;

pub(crate) fn apply(claim: &Claim, input: &VerbInput<'_>) -> Transition {
    if claim.terms.mode == Mode::Off {
        return Transition::keep(shadow(claim, None));
    }
    if let Some(reply) = claim_flow::refuse_worker(claim, input) {
        return Transition::keep(reply);
    }
    let found = input.found.filter(|record| !gives_way(record, claim, input));
    let forgotten = || may_be_forgotten(claim, found, input).then_some(Reply::TooOld);
    // A key that has a record keeps it.
    let without_id =
        || (claim.lacks_id && input.found.is_none()).then(|| Reply::Error(missing_id::REFUSAL.into()));
    match answer(claim, found, input).or_else(forgotten).or_else(without_id) {
        Some(reply @ Reply::Granted(_)) => Transition::keep(reply),
        Some(reply) if claim.terms.mode == Mode::Observe => Transition::keep(shadow(claim, Some(reply))),
        Some(reply @ Reply::Spent(_)) => match found.and_then(|record| remember(record, input)) {
            Some(record) => Transition::put(reply, record),
            None => Transition::keep(reply),
        },
        Some(reply) => Transition::keep(reply),
        None => {
            let last = found.filter(|record| is_retry(record, claim, input));
            let doubt = last.and_then(|last| claim_flow::end_window(claim, last, input));
            doubt.unwrap_or_else(|| grant(claim, last, input))
        }
    }
}

/// Whether the record yields to a corrected request: every holder vouched that nothing happened, so a different request
/// may run. Revisions have a rule of their own.
fn gives_way(record: &Record, claim: &Claim, input: &VerbInput<'_>) -> bool {
    let is_vouched = matches!(&record.state, State::Open(open) if open.cause == OpenCause::Vouched);
    let is_plain = record.history.is_none() && claim.revision.is_none() && record.unfinished().is_none();
    let was_no_request = record.awaits_claim() && matches!(record.state, State::Open(_));
    was_no_request
        || (input.rules().takes_corrected_request()
            && is_vouched
            && is_plain
            && !is_same_request(record, claim, input.format))
}

/// Whether the claim is for the record's last revision, if it has revisions, and for its request.
fn is_retry(record: &Record, claim: &Claim, input: &VerbInput<'_>) -> bool {
    last_revision(record) == claim.revision.map(Revision::number)
        && is_same_request(record, claim, input.format)
}

fn last_revision(record: &Record) -> Option<u64> {
    record.revisions().map(|revisions| revisions.last)
}

fn current_revision(record: &Record) -> Option<u64> {
    record.revisions()?.current
}

/// Whether the claim is for the record's request. Before format 3 only the fingerprint counts, byte for byte.
pub(crate) fn is_same_request(record: &Record, claim: &Claim, format: u8) -> bool {
    if matches!(record.imported, Some(Matching::Unknown | Matching::Any))
        || claim.flow.is_some_and(|it| it.takes_request)
    {
        true
    } else if FormatRules::of(format).compares_types() && record.fields.has_other_types(&claim.fields) {
        false
    } else if FormatRules::of(format).compares_types() && differs_only_in_nulls(record, claim) {
        true
    } else if FormatRules::of(format).compares_exact_form() {
        record.forms().is_same(&forms(claim))
    } else {
        record.fingerprint == claim.fingerprint
    }
}

/// Whether both have the same types, of which one has gained or lost fields that are null.
fn differs_only_in_nulls(record: &Record, claim: &Claim) -> bool {
    let (ours, theirs) = (&record.fields, &claim.fields);
    ours.types().is_some()
        && ours.types() == theirs.types()
        && record.forms().without_nulls(ours) == forms(claim).without_nulls(theirs)
}

fn forms(claim: &Claim) -> Forms {
    Forms::of(claim.fingerprint, &claim.fields)
}

/// The record with its memory renewed, if at most half of it is left. A key that is retried for ever therefore never
/// runs again, and costs at most one entry per half memory.
fn remember(record: &Record, input: &VerbInput<'_>) -> Option<Record> {
    let State::Spent(spent) = &record.state else { return None };
    let memory_ms = record.terms.memory_ms;
    let is_late = spent.forgotten_at.left_at(input.now()) <= memory_ms / 2;
    (input.rules().late_retry_renews_memory() && is_late).then(|| {
        let forgotten_at = input.now().after(memory_ms);
        let mut record = record.with_spent(Spent { forgotten_at, ..spent.clone() });
        if let Some(history) = &mut record.history {
            history.keep_until(forgotten_at);
        }
        record
    })
}

/// A shadow grant, with the reply that enforce would have given.
pub(crate) fn shadow(claim: &Claim, shadow_of: Option<Reply>) -> Reply {
    Reply::Granted(Granted {
        token: Token::NONE,
        attempt: 0,
        lease_ms: claim.lease_ms,
        lease_left_ms: claim.lease_ms,
        checkpoint: None,
        takeover: false,
        prior_mark: false,
        recovered: false,
        shadow_of: shadow_of.map(Box::new),
        previous: None,
        marked: false,
        flow: None,
    })
}

/// The reply of the first matching row, or `None` if the claim should be granted.
fn answer(claim: &Claim, found: Option<&Record>, input: &VerbInput<'_>) -> Option<Reply> {
    if is_too_old(claim, input.now()) {
        return Some(Reply::TooOld);
    }
    let record = found?;
    if let (State::InDoubt(doubt), true) = (&record.state, record.awaits_claim()) {
        return Some(in_doubt(record, doubt, Blob::default(), None));
    }
    if is_retry(record, claim, input) {
        return answer_retry(claim, record, input);
    }
    match (claim.revision, record.revisions()) {
        (Some(asked), Some(kept)) if asked.number() != kept.last || record.is_void() => {
            answer_revision(asked, kept, record, input)
        }
        (Some(_), None) | (None, Some(_)) => {
            Some(Reply::Mismatch(Mismatch { algorithm: false, fields: Vec::new(), revision: true }))
        }
        _ => Some(Reply::Mismatch(mismatch(record, claim))),
    }
}

/// The rows for another request than the last one of a record with revisions.
fn answer_revision(
    asked: Revision,
    kept: Revisions,
    record: &Record,
    input: &VerbInput<'_>,
) -> Option<Reply> {
    let (revision, current) = (asked.number(), kept.current);
    let superseded = Reply::Superseded(Superseded { current });
    match &record.state {
        _ if Some(revision) <= current => Some(superseded),
        State::Claimed(claimed) => Some(in_flight(record, claimed, input)),
        // F11.
        State::Open(_) if record.unfinished().is_some() => Some(unfinished(record, None, input)),
        // The checkpoint belongs to the other request.
        State::InDoubt(doubt) => Some(in_doubt(record, doubt, Blob::default(), None)),
        _ if kept.supersede(revision) || (revision < kept.last && !record.is_void()) => Some(superseded),
        _ => {
            let unexpected =
                current.filter(|current| asked.expect().is_some_and(|expect| expect != *current));
            unexpected.map(|current| Reply::RevisionConflict(RevisionConflict { current }))
        }
    }
}

/// The rows for the record's own request.
fn answer_retry(claim: &Claim, record: &Record, input: &VerbInput<'_>) -> Option<Reply> {
    // The claim may be a stranger's.
    let is_unchecked = record.imported == Some(Matching::Unknown);
    match &record.state {
        State::Claimed(claimed) => {
            let own = record.nonce == claim.nonce && record.principal == *input.principal;
            Some(if own { recover(record, claimed, input) } else { in_flight(record, claimed, input) })
        }
        State::Open(open) if record.nonce == claim.nonce => Some(Reply::Ended(ended(open))),
        State::Open(_) if let Some(flow) = record.unfinished() => {
            (!claim_flow::has_form_of(claim, flow)).then(|| unfinished(record, None, input))
        }
        // An import may have brought a later revision since the last attempt.
        State::Open(_) => {
            let overtaken = record.revisions().filter(|kept| kept.supersede(kept.last));
            overtaken.map(|kept| Reply::Superseded(Superseded { current: kept.current }))
        }
        State::InDoubt(doubt) if is_unchecked => Some(in_doubt(record, doubt, Blob::default(), None)),
        State::InDoubt(doubt) => {
            Some(in_doubt(record, doubt, doubt.checkpoint.clone(), claim.flow.and_then(|_| record.stopped())))
        }
        State::Completed(it) if is_unchecked => {
            Some(Reply::Spent(SpentReply { class: Some(it.outcome.class), completed_at: it.completed_at }))
        }
        State::Completed(completed) => Some(replay(record, completed)),
        State::Spent(spent) => {
            Some(Reply::Spent(SpentReply { class: spent.class, completed_at: spent.completed_at }))
        }
    }
}

/// Whether the request was first sent so long ago that its outcome may have been forgotten.
fn is_too_old(claim: &Claim, now: LogTime) -> bool {
    claim.first_sent.is_some_and(|sent| too_old_at(claim, sent).has_passed_at(now))
}

/// Whether a claim that would be granted may have run under a shorter memory. An earlier grant of its request shows that it has
/// not; a placeholder was made without looking.
fn may_be_forgotten(claim: &Claim, found: Option<&Record>, input: &VerbInput<'_>) -> bool {
    let was_granted = |record: &Record| {
        is_retry(record, claim, input) && !record.ancestry().suspect.is_some_and(|it| it.is_placeholder)
    };
    claim.forgotten_at.is_some_and(|at| at.has_passed_at(input.now())) && !found.is_some_and(was_granted)
}

pub(crate) fn too_old_at(claim: &Claim, first_sent: LogTime) -> LogTime {
    first_sent.after(claim.terms.retention_success_ms).after(claim.terms.memory_ms)
}

/// The visible part of a difference: field names only, and only those for which both the caller and the record have a
/// digest.
fn mismatch(record: &Record, claim: &Claim) -> Mismatch {
    let algorithm = !record.forms().is_comparable(&forms(claim));
    let mut fields = Vec::new();
    if claim.name_fields && !algorithm {
        for asked in claim.fields.as_slice().iter().filter(|it| it.name != Fields::WITHOUT_NULLS) {
            let kept = record.fields.as_slice().iter().find(|kept| kept.name == asked.name);
            if kept.is_some_and(|kept| kept.digest != asked.digest) {
                fields.push(asked.name.clone());
            }
        }
    }
    Mismatch { algorithm, fields, revision: false }
}

/// The same grant again, for a caller whose reply was lost.
fn recover(record: &Record, claimed: &Claimed, input: &VerbInput<'_>) -> Reply {
    Reply::Granted(Granted {
        token: record.token,
        attempt: record.attempt,
        lease_ms: claimed.lease_ms,
        lease_left_ms: claimed.deadline.left_at(input.stamp),
        checkpoint: some_checkpoint(&claimed.checkpoint),
        takeover: record.attempt > 1,
        // A mark that came with the grant says nothing about an effect: the caller has not seen the grant yet.
        prior_mark: claimed.prior.is_marked() || (claimed.marked && !record.may_give_up),
        recovered: true,
        shadow_of: None,
        previous: current_revision(record),
        marked: claimed.marked && input.rules().marks_within_claim(),
        flow: claim_flow::grant_of(record),
    })
}

fn in_flight(record: &Record, claimed: &Claimed, input: &VerbInput<'_>) -> Reply {
    let lease_left_ms = claimed.deadline.left_at(input.stamp);
    Reply::InFlight(InFlight {
        attempt: record.attempt,
        lease_left_ms,
        retry_after_ms: lease_left_ms.min(RETRY_AFTER_MAX_MS),
        revision: last_revision(record),
        flow: None,
    })
}

/// The reply about an unfinished flow without a holder.
pub(super) fn unfinished(record: &Record, flow: Option<Box<Stopped>>, input: &VerbInput<'_>) -> Reply {
    let due_in_ms = record.standstill().and_then(|it| it.due_at).map_or(0, |due| due.left_at(input.now()));
    Reply::InFlight(InFlight {
        attempt: record.attempt,
        lease_left_ms: 0,
        retry_after_ms: if flow.is_some() { due_in_ms.max(RETRY_AFTER_MAX_MS) } else { RETRY_AFTER_MAX_MS },
        revision: last_revision(record),
        flow,
    })
}

fn ended(open: &Open) -> Ended {
    match open.cause {
        OpenCause::Released | OpenCause::Vouched | OpenCause::Resolved => Ended::Released,
        OpenCause::Lapsed => Ended::Lapsed,
    }
}

pub(super) fn in_doubt(
    record: &Record,
    doubt: &InDoubt,
    checkpoint: Blob,
    flow: Option<Box<Stopped>>,
) -> Reply {
    Reply::InDoubt(InDoubtReply {
        token: record.token,
        attempt: record.attempt,
        since: doubt.since,
        checkpoint,
        revision: last_revision(record),
        flow,
    })
}

fn replay(record: &Record, completed: &Completed) -> Reply {
    Reply::Replayed(Replayed {
        class: completed.outcome.class,
        result: completed.outcome.result.clone(),
        metadata: completed.outcome.metadata.clone(),
        completed_at: completed.completed_at,
        expires_at: completed.expires_at,
        attempt: record.attempt,
        first_trace: record.first_trace.clone(),
    })
}

/// Grants the claim: as the first attempt of an incarnation, or as the next attempt on the open record `last`.
fn grant(claim: &Claim, last: Option<&Record>, input: &VerbInput<'_>) -> Transition {
    let token = match input.next_token() {
        Ok(token) => token,
        Err(refusal) => return Transition::keep(Reply::Error(refusal)),
    };
    let now = input.now();
    let lease_ms = claim.lease_ms.min(claim.terms.max_hold_ms);
    let (checkpoint, prior) = match last.map(|record| &record.state) {
        Some(State::Open(open)) => (open.checkpoint.clone(), prior(open, input)),
        _ => (Blob::default(), Prior::Unmarked),
    };
    // The holder of a takeover first looks at what earlier attempts left, and must be free to go without a trace.
    let marked = claim.mark && last.is_none();
    let mut granted = Granted {
        token,
        attempt: last.map_or(1, |record| record.attempt.saturating_add(1)),
        lease_ms,
        lease_left_ms: lease_ms,
        checkpoint: some_checkpoint(&checkpoint),
        takeover: last.is_some(),
        prior_mark: prior.is_marked(),
        recovered: false,
        shadow_of: None,
        previous: input.found.and_then(current_revision),
        marked,
        flow: None,
    };
    let claimed = Claimed {
        claimed_at: now,
        deadline: now.after(lease_ms),
        lease_ms,
        checkpoint,
        renewal_seq: 0,
        marked,
        prior,
        trace: claim.trace.clone(),
    };
    let (fields, exact) = if input.rules().compares_exact_form() {
        (claim.fields.without_exact(), forms(claim).exact)
    } else {
        (claim.fields.clone(), None)
    };
    let plausible = |sent| if sent <= now.after(LAG_MAX_MS) { sent } else { now.after(AHEAD_MAX_MS) };
    let queued = claim.dated.and_then(crate::Dated::queued).filter(|_| input.rules().dates_by_queue());
    let first_sent =
        claim.first_sent.filter(|_| input.rules().remembers_dated_claims()).max(queued).map(plausible);
    let holder = claim.holder.clone().filter(|_| input.rules().has_flows());
    let mut record = Record {
        fingerprint: claim.fingerprint,
        fields,
        incarnation: last.map_or(token, |record| record.incarnation),
        token,
        nonce: claim.nonce,
        attempt: granted.attempt,
        principal: input.principal.clone(),
        first_trace: last.map_or_else(|| claim.trace.clone(), |record| record.first_trace.clone()),
        value: claim.value,
        label: claim.label.clone(),
        terms: claim.terms,
        resolution: last.and_then(|record| record.resolution.clone()),
        exact,
        release_reason: None,
        is_protected: last.is_some_and(|record| record.is_protected),
        history: claim.revision.map(|revision| history(revision.number(), last, input)),
        imported: None,
        may_give_up: marked,
        routed: None,
        too_old_at: first_sent
            .map(|sent| too_old_at(claim, sent))
            .max(last.and_then(|record| record.too_old_at)),
        flow: claim_flow::granted(claim, last, input),
        holder: holder.map(|name| Box::new(Holder { name, granted_at: now })),
        state: State::Claimed(claimed),
    };

    // The rows of its transactions have the first request's fingerprint, and a worker states nothing of the request.
    if let Some(last) = last.filter(|last| last.unfinished().is_some()) {
        (record.fingerprint, record.fields, record.exact) =
            (last.fingerprint, last.fields.clone(), last.exact);
        (record.value, record.label) =
            (record.value.or(last.value), record.label.or_else(|| last.label.clone()));
        record.terms.memory_ms = record.terms.memory_ms.max(last.terms.memory_ms);
    }
    granted.flow = claim_flow::grant_of(&record);
    Transition::put(Reply::Granted(granted), record)
}

/// The revisions of the entity once this one is granted, as the next attempt on `last` or as a new request.
fn history(revision: u64, last: Option<&Record>, input: &VerbInput<'_>) -> Box<History> {
    let continued = match last {
        Some(last) => last.history_of_next_attempt(),
        None => input.found.and_then(|found| found.history_of_next_request(revision, input.now())),
    };
    continued.unwrap_or_else(|| Box::new(History::new(Revisions::first(revision))))
}

/// What the next attempt's record keeps about earlier attempts.
fn prior(open: &Open, input: &VerbInput<'_>) -> Prior {
    match open.cause {
        OpenCause::Vouched if open.marked && input.rules().vouches_after_mark() => Prior::VouchedMarked,
        _ if open.marked => Prior::Marked,
        OpenCause::Vouched if input.rules().takes_corrected_request() => Prior::Vouched,
        _ => Prior::Unmarked,
    }
}

fn some_checkpoint(checkpoint: &Blob) -> Option<Blob> {
    (!checkpoint.is_empty()).then(|| checkpoint.clone())
}
