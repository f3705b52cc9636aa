//! resolve: an operator or a reconciler decides a claim in doubt.
//!
//! The record keeps its last resolution. Its verdict digest distinguishes a repeated resolve from a different one that
//! comes too late.
//!
//! A wrong outcome that a resolve decided can be corrected by a caller that names its digest; all later replays return
//! the new one. It is kept at least as long as the wrong one would have been, so a correction never brings a second run
//! closer. An erased doubt takes only such a correction, of [`Spent::ERASED`], and stores no result.

use crate::command::{Resolve, Verdict, VerdictComplete};
use crate::error::Invalid;
use crate::outcome::OutcomeClass;
use crate::record::{Completed, InDoubt, Open, OpenCause, Record, Resolution, Spent, State};
use crate::reply::Reply;
use crate::seen_doubt::{GapsOver, IfUnchanged};
use crate::transition::{Transition, VerbInput};
use crate::verbs::{Owner, complete};

pub(crate) fn apply(resolve: &Resolve, input: &VerbInput<'_>) -> Transition {
    let record = match input.owner(resolve.token) {
        Owner::Shadow => return Transition::keep(Reply::Ignored),
        Owner::Other => return Transition::keep(Reply::Fenced),
        Owner::Absent => return Transition::keep(Reply::NotInDoubt),
        Owner::Own(record) => record,
    };
    let state = match &record.state {
        State::Claimed(_) => return Transition::keep(Reply::NotInDoubt),
        State::Spent(_) if input.rules().lists_erased_doubts() && record.is_erased_doubt() => {
            match &resolve.verdict {
                Verdict::Correct(it) if it.replaces == Spent::ERASED => {
                    State::Completed(completed(&it.complete, input))
                }
                _ => return Transition::keep(Reply::NotInDoubt),
            }
        }
        State::InDoubt(_) if record.has_steps() => {
            return super::step::invalid(
                "step",
                "missing: a verdict on a flow names its step, or is about the whole flow",
            );
        }
        State::InDoubt(doubt) => decided(&resolve.verdict, doubt, input),
        State::Open(_) | State::Completed(_) | State::Spent(_) => {
            let Some(last) = own_resolution(resolve, record) else {
                return Transition::keep(Reply::NotInDoubt);
            };
            if last.verdict_digest == resolve.verdict.digest() {
                return Transition::keep(Reply::Resolved);
            }
            match corrected(&resolve.verdict, &record.state, input) {
                Some(corrected) => State::Completed(corrected),
                None => return Transition::keep(Reply::NotInDoubt),
            }
        }
    };
    let record = match state {
        State::Completed(it) if record.history.is_some() && it.outcome.class == OutcomeClass::Error => {
            let why = "an error leaves a revision in doubt: resolve it as success, rejected or released";
            return Transition::keep(Reply::Error(Invalid::new("outcome", why).into()));
        }
        State::Completed(completed) if record.is_erased_doubt() => record.with_erased_outcome(completed),
        State::Completed(completed) => record.with_outcome(completed),
        state => record.with_state(state),
    };
    let resolution = Resolution {
        token: resolve.token,
        verdict_digest: resolve.verdict.digest(),
        at: input.now(),
        principal: input.principal.clone(),
        reason: resolve.reason.clone(),
    };
    Transition::put(Reply::Resolved, Record { resolution: Some(resolution), ..record })
}

/// The same, for a doubt that is as it was seen. Gaps are checked where they are known.
pub(crate) fn apply_seen(verdict: &IfUnchanged<Resolve>, input: &VerbInput<'_>) -> Transition {
    if verdict.is_outdated(input.found, &GapsOver::default()) {
        Transition::keep(Reply::Changed)
    } else {
        apply(&verdict.resolve, input)
    }
}

/// The last resolution, if it was for this token.
fn own_resolution<'a>(resolve: &Resolve, record: &'a Record) -> Option<&'a Resolution> {
    record.resolution.as_ref().filter(|last| last.token == resolve.token)
}

/// The new state of a record in doubt.
fn decided(verdict: &Verdict, doubt: &InDoubt, input: &VerbInput<'_>) -> State {
    match verdict {
        Verdict::Complete(complete) => State::Completed(completed(complete, input)),
        Verdict::Correct(correction) => State::Completed(completed(&correction.complete, input)),
        Verdict::Release => State::Open(Open {
            cause: OpenCause::Resolved,
            since: input.now(),
            checkpoint: doubt.checkpoint.clone(),
            marked: doubt.marked,
        }),
    }
}

/// The replacement for an outcome decided by a resolve, if the verdict names that outcome.
fn corrected(verdict: &Verdict, state: &State, input: &VerbInput<'_>) -> Option<Completed> {
    let (Verdict::Correct(correction), State::Completed(wrong)) = (verdict, state) else { return None };
    (correction.replaces == wrong.digest).then(|| {
        let right = completed(&correction.complete, input);
        Completed { expires_at: right.expires_at.max(wrong.expires_at), ..right }
    })
}

fn completed(verdict: &VerdictComplete, input: &VerbInput<'_>) -> Completed {
    complete::completed(&verdict.outcome, verdict.retention_ms, input.now())
}
