//! release: end a claim without an outcome.
//!
//! The holder vouches that nothing happened, even after its mark or its lease: the record is open to the next claim,
//! and the token is fenced. Or it reports that it does not know: the record is then in doubt at once, as if a marked
//! claim had lapsed, and the holder may still report the outcome later.

use crate::bytes::Blob;
use crate::command::Release;
use crate::flow::{Flow, Form, Stop, names_flows};
use crate::formats::FormatRules;
use crate::record::{Claimed, InDoubt, Open, OpenCause, Prior, Record, State};
use crate::reply::Reply;
use crate::transition::{Change, Transition, VerbInput};
use crate::verbs::{Owner, step};

pub(crate) fn apply(release: &Release, input: &VerbInput<'_>) -> Transition {
    let record = match input.owner(release.token) {
        Owner::Shadow => return Transition::keep(Reply::Ignored),
        Owner::Absent | Owner::Other => return Transition::keep(Reply::Fenced),
        Owner::Own(record) => record,
    };
    match record.unfinished() {
        None => self::release(release, record, input),
        // F4.
        Some(flow)
            if flow.form == Form::OneStep && flow.open_step().is_some_and(|(_, it)| !it.is_repeated) =>
        {
            match self::release(release, &Record { flow: None, ..record.clone() }, input) {
                Transition { change: Change::Keep, .. } => Transition::keep(Reply::Released),
                released => released,
            }
        }
        Some(flow) => leave_unfinished(release, record, flow, input),
    }
}

/// Ends the claim of a flow, and closes no step.
fn leave_unfinished(release: &Release, record: &Record, flow: &Flow, input: &VerbInput<'_>) -> Transition {
    let record = match &record.state {
        State::Claimed(claimed) if claimed.marked => record.lapsed_flow(flow, claimed, input.now()),
        State::Claimed(_) => {
            let why = Stop { reason: release.reason.clone().unwrap_or_default(), is_blocked: false };
            step::stopped(record, flow.clone(), why, input)
        }
        _ => return Transition::keep(Reply::Released),
    };
    Transition::put(Reply::Released, record)
}

/// Releases the holder's own record, which has no unfinished flow.
pub(super) fn release(release: &Release, record: &Record, input: &VerbInput<'_>) -> Transition {
    let open = |cause: OpenCause, checkpoint: &Blob, marked: bool| {
        let open = Open { cause, since: input.now(), checkpoint: checkpoint.clone(), marked };
        released(record, State::Open(open), release, input)
    };
    match &record.state {
        State::Claimed(claimed) => {
            let vouched = is_vouched(record, claimed, input.rules());
            let cause = if vouched { OpenCause::Vouched } else { OpenCause::Released };
            open(cause, &claimed.checkpoint, claimed.marked)
        }
        // The holder can vouch only for its own run.
        State::InDoubt(_) if record.ancestry().needs_verdict => Transition::keep(Reply::Released),
        State::InDoubt(doubt) => open(OpenCause::Released, &doubt.checkpoint, doubt.marked),
        State::Open(last) => match last.cause {
            OpenCause::Lapsed => open(OpenCause::Released, &last.checkpoint, last.marked),
            OpenCause::Released | OpenCause::Vouched => Transition::keep(Reply::Released),
            OpenCause::Resolved => Transition::keep(Reply::Fenced),
        },
        State::Completed(_) | State::Spent(_) => Transition::keep(Reply::Fenced),
    }
}

/// Whether this running holder and all before it vouch that nothing happened. A mark alone proves no effect, since most
/// callers set it before they begin; a checkpoint beside it says that a part was done.
fn is_vouched(record: &Record, claimed: &Claimed, rules: FormatRules) -> bool {
    let is_first = record.attempt == 1;
    if rules.has_flows() && names_flows(&claimed.checkpoint) {
        false
    } else if rules.vouches_after_mark() {
        let earlier = is_first || matches!(claimed.prior, Prior::Vouched | Prior::VouchedMarked);
        earlier && (!claimed.marked || claimed.checkpoint.is_empty())
    } else {
        rules.takes_corrected_request() && !claimed.marked && (is_first || claimed.prior == Prior::Vouched)
    }
}

/// Ends a claim whose effect may or may not have happened.
pub(crate) fn apply_unknown(release: &Release, input: &VerbInput<'_>) -> Transition {
    let record = match input.owner(release.token) {
        Owner::Shadow => return Transition::keep(Reply::Ignored),
        Owner::Absent | Owner::Other => return Transition::keep(Reply::Fenced),
        Owner::Own(record) => record,
    };
    if let Some(flow) = record.unfinished() {
        return leave_unfinished(release, record, flow, input);
    }
    let (claimed_at, checkpoint) = match &record.state {
        State::Claimed(claimed) => (claimed.claimed_at, &claimed.checkpoint),
        State::Open(open) => match open.cause {
            // Not taken over yet; from now on it must not be.
            OpenCause::Lapsed => (open.since, &open.checkpoint),
            // A delayed duplicate: the holder has since vouched that nothing happened.
            OpenCause::Released | OpenCause::Vouched => return Transition::keep(Reply::Released),
            OpenCause::Resolved => return Transition::keep(Reply::Fenced),
        },
        State::InDoubt(_) => return Transition::keep(Reply::Released),
        State::Completed(_) | State::Spent(_) => return Transition::keep(Reply::Fenced),
    };
    let (since, checkpoint) = (input.now(), checkpoint.clone());
    let doubt = InDoubt { claimed_at, since, checkpoint, marked: true };
    released(record, State::InDoubt(doubt), release, input)
}

/// Puts the record into the state that a release leads to, with the holder's reason.
fn released(record: &Record, state: State, release: &Release, input: &VerbInput<'_>) -> Transition {
    let release_reason =
        release.reason.clone().filter(|reason| input.rules().keeps_release_reason() && !reason.is_empty());
    Transition::put(Reply::Released, Record { release_reason, ..record.with_state(state) })
}
