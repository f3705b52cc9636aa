//! complete: end a claim with an outcome.
//!
//! A token whose lease lapsed, or that a verdict has released, may still complete until another caller takes over: the work was
//! done, and discarding its result would invite a second run.
//!
//! With revisions, an error may have changed the entity. It is not stored: the record is in doubt instead.

use crate::command::Complete;
use crate::outcome::{Outcome, OutcomeClass};
use crate::record::{Completed, InDoubt, OpenCause, Record, State};
use crate::reply::{CompletedReply, Reply};
use crate::text::Reason;
use crate::time::LogTime;
use crate::transition::{Transition, VerbInput};
use crate::verbs::Owner;

pub(crate) fn apply(complete: &Complete, input: &VerbInput<'_>) -> Transition {
    let record = match input.owner(complete.token) {
        Owner::Shadow => return Transition::keep(Reply::Ignored),
        Owner::Absent => return Transition::keep(Reply::Fenced),
        // A later revision may have been granted while the reply to this complete was lost.
        Owner::Other => {
            let kept = input.found.and_then(|record| record.success_of(complete.token));
            return Transition::keep(kept.map_or(Reply::Fenced, |digest| compare(complete, Some(digest))));
        }
        // F7, F10: only the verb step shows that the holder has passed all steps.
        Owner::Own(record) if record.has_steps() => {
            return super::step::invalid("token", "its claim is a flow, which only its own code completes");
        }
        Owner::Own(record) => record,
    };
    match &record.state {
        State::Claimed(_) => keep_outcome(complete, record, input, false),
        State::Open(open) => match open.cause {
            OpenCause::Lapsed => keep_outcome(complete, record, input, true),
            // The verdict was wrong, so the record no longer names it.
            OpenCause::Resolved
                if input.rules().completes_after_verdict() && !leaves_doubt(record, &complete.outcome) =>
            {
                keep_outcome(complete, &Record { resolution: None, ..record.clone() }, input, true)
            }
            OpenCause::Released | OpenCause::Vouched | OpenCause::Resolved => Transition::keep(Reply::Fenced),
        },
        State::InDoubt(_) => keep_outcome(complete, record, input, true),
        State::Completed(completed) => Transition::keep(compare(complete, Some(completed.digest))),
        State::Spent(_) if input.rules().lists_erased_doubts() && record.is_erased_doubt() => {
            end_erased(complete, record, input)
        }
        State::Spent(spent) => Transition::keep(compare(complete, spent.class.map(|_| spent.digest))),
    }
}

/// The state of a record that completes now with this outcome.
pub(crate) fn completed(outcome: &Outcome, retention_ms: u64, now: LogTime) -> Completed {
    Completed {
        outcome: outcome.clone(),
        digest: outcome.digest(),
        completed_at: now,
        expires_at: now.after(retention_ms),
    }
}

pub(super) fn keep_outcome(
    complete: &Complete,
    record: &Record,
    input: &VerbInput<'_>,
    late: bool,
) -> Transition {
    if leaves_doubt(record, &complete.outcome) {
        return leave_in_doubt(record, input, late);
    }
    let completed = completed(&complete.outcome, complete.retention_ms, input.now());
    let reply = Reply::Completed(CompletedReply { late, expires_at: completed.expires_at });
    Transition::put(reply, record.with_outcome(completed))
}

/// Whether an outcome says nothing about its effect: the error of a revision.
pub(crate) fn leaves_doubt(record: &Record, outcome: &Outcome) -> bool {
    record.history.is_some() && outcome.class == OutcomeClass::Error
}

/// Ends an erased doubt. The result is not stored, since the erasure covers it.
fn end_erased(complete: &Complete, record: &Record, input: &VerbInput<'_>) -> Transition {
    let reply = |expires_at| Reply::Completed(CompletedReply { late: true, expires_at });
    if leaves_doubt(record, &complete.outcome) {
        return Transition::keep(reply(record.state.since()));
    }
    let completed = completed(&complete.outcome, complete.retention_ms, input.now());
    Transition::put(reply(input.now()), record.with_erased_outcome(completed))
}

fn leave_in_doubt(record: &Record, input: &VerbInput<'_>, late: bool) -> Transition {
    let reply = |since| Reply::Completed(CompletedReply { late, expires_at: since });
    let checkpoint = match &record.state {
        State::Claimed(claimed) => claimed.checkpoint.clone(),
        State::Open(open) => open.checkpoint.clone(),
        state => return Transition::keep(reply(state.since())),
    };
    let doubt = InDoubt { claimed_at: record.state.since(), since: input.now(), checkpoint, marked: true };
    let release_reason = Reason::new("completed as error").ok();
    Transition::put(reply(input.now()), Record { release_reason, ..record.with_state(State::InDoubt(doubt)) })
}

/// Compares with the outcome already stored; there is none if the claim was forgotten while it ran.
pub(crate) fn compare(complete: &Complete, kept_digest: Option<[u8; 16]>) -> Reply {
    if kept_digest == Some(complete.outcome.digest()) { Reply::AlreadyCompleted } else { Reply::Conflict }
}
