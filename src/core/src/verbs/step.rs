//! step: the holder of a flow ends a step, and begins the next one, completes the flow or stops.
//!
//! The end is kept even if the rest is refused, and also late. Whatever cannot go on ends the claim in the same write, so the reply
//! is the one that a repeated call gets too: `in_flight` or `in_doubt`, with the cause.

use super::{Owner, begin_step, claim, complete, release};
use crate::command::{Complete, Release};
use crate::error::{ErrorCode, Invalid, Refusal};
use crate::flow::{Entry, EntryState, Finish, Flow, Next, Step, StepEnd, StepKind, StepReply, Stop, Turn};
use crate::outcome::{Outcome, OutcomeClass};
use crate::record::{OpenCause, Record, State};
use crate::reply::Reply;
use crate::text::{Reason, StepName};
use crate::transition::{Change, Transition, VerbInput};

pub(crate) fn apply(step: &Step, input: &VerbInput<'_>) -> Transition {
    let record = match input.owner(step.call.token) {
        Owner::Shadow => return Transition::keep(Reply::Ignored),
        Owner::Own(record) if record.has_steps() => record,
        Owner::Own(Record { state: State::Claimed(_), .. }) => {
            return invalid("token", "its claim is no flow");
        }
        // The reply to its complete may have been lost.
        Owner::Own(record) if record.ending().is_some() => return repeat_complete(step, input),
        Owner::Other => return repeat_complete(step, input),
        Owner::Own(_) | Owner::Absent => return Transition::keep(Reply::Fenced),
    };
    match &record.state {
        State::Claimed(claimed) if claimed.marked => after_loss(step, record, input),
        _ if record.is_wholly_in_doubt() => after_loss(step, record, input),
        _ => decide(step, record, input),
    }
}

/// F12: the flow may have gone further than its record, so its claim ends at once. The call counts as a late one.
pub(crate) fn after_loss(step: &Step, record: &Record, input: &VerbInput<'_>) -> Transition {
    // A lost attempt may have run the last step again, and only the success of an effect stays true then.
    let mut step = step.clone();
    let last = record.flow.as_ref().and_then(|flow| flow.steps.last());
    let is_read = last.is_some_and(|entry| entry.kind == StepKind::Read);
    let is_success = |end: &StepEnd| matches!(end, StepEnd::Outcome(it) if it.class == OutcomeClass::Success);
    step.call.end.take_if(|end| is_read || !is_success(end));
    if let (Some(Entry { name, state: EntryState::NotHappened(_), .. }), Next::Complete(_)) =
        (last, &step.call.next)
    {
        step.call.next =
            Next::Release(waiting(format!("a lost attempt may have run the step `{name}` again")));
    }
    let step = &step;

    let (Some(flow), State::Claimed(claimed)) = (&record.flow, &record.state) else {
        return decide(step, record, input);
    };
    let lapsed = record.lapsed_flow(flow, claimed, input.now());
    match decide(step, &lapsed, &VerbInput { found: Some(&lapsed), ..*input }) {
        Transition { reply: Reply::Fenced, .. } => Transition::keep(Reply::Fenced),
        Transition { reply, change: Change::Keep } => Transition::put(reply, lapsed),
        changed => changed,
    }
}

fn repeat_complete(step: &Step, input: &VerbInput<'_>) -> Transition {
    match &step.call.next {
        Next::Complete(finish) => complete::apply(&as_complete(step, finish), input),
        Next::Begin(_) | Next::Release(_) | Next::Arguments => Transition::keep(Reply::Fenced),
    }
}

fn as_complete(step: &Step, finish: &Finish) -> Complete {
    let retention_ms = finish.retention_ms.unwrap_or_default();
    Complete { token: step.call.token, outcome: finish.outcome.clone(), retention_ms }
}

fn decide(step: &Step, record: &Record, input: &VerbInput<'_>) -> Transition {
    let Some(mut flow) = record.flow.as_deref().cloned() else { return Transition::keep(Reply::Fenced) };
    let position = step.call.position as usize;
    let is_running = matches!(record.state, State::Claimed(_));
    if position > flow.steps.len() {
        return if is_running {
            invalid("position", "past the flow's last step")
        } else {
            status(record, input)
        };
    }

    if let Some(end) = step.call.end.as_ref().filter(|_| position == flow.steps.len()) {
        let has_verdict = matches!(&record.state, State::Open(open) if open.cause == OpenCause::Resolved);
        end_last_step(&mut flow, end, step.journal_bytes_max, has_verdict);
    }

    match &step.call.next {
        Next::Release(stop) if !flow.has_begun() => release::release(
            &Release { token: step.call.token, reason: Some(stop.reason.clone()) },
            record,
            input,
        ),
        Next::Complete(finish) if may_complete(record) => match why_unfinished(&flow, position, finish) {
            None => complete::keep_outcome(&as_complete(step, finish), record, input, !is_running),
            Some(why) if is_running => stop(record, flow, why, input),
            Some(_) => keep_late(record, flow, input),
        },
        Next::Release(_) if matches!(&record.state, State::Open(open) if open.cause == OpenCause::Lapsed) => {
            // F9: its call may have lasted until now.
            flow.leave(input.now());
            keep_late(record, flow, input)
        }
        // F1.
        _ if !is_running => keep_late(record, flow, input),
        Next::Begin(begin) => begin_step::apply(begin, step, (record, flow), input),
        Next::Release(why) => {
            let last = flow.steps.last().filter(|entry| matches!(entry.state, EntryState::Spent(_)));
            let why = last.map_or_else(|| why.clone(), |entry| spent(&entry.name));
            stop(record, flow, why, input)
        }
        Next::Arguments => Transition::keep(Reply::Step(Box::new(StepReply::Arguments(flow.arguments)))),
        Next::Complete(_) => Transition::keep(Reply::Fenced),
    }
}

/// Whether no stop and no verdict has come since the holder's last step. Its outcome might rest on another result than the verdict's.
fn may_complete(record: &Record) -> bool {
    let has_verdict = record.resolution.as_ref().is_some_and(|it| it.token == record.token);
    match &record.state {
        State::Claimed(_) => true,
        State::Open(open) => open.cause == OpenCause::Lapsed && !has_verdict,
        State::InDoubt(_) => !has_verdict,
        State::Completed(_) | State::Spent(_) => false,
    }
}

/// Ends the last step, if the holder has run it or looked it up.
fn end_last_step(flow: &mut Flow, end: &StepEnd, bytes_max: u64, has_verdict: bool) {
    let room = bytes_max.saturating_sub(flow.size_bytes() as u64);
    let Some(Entry { state, .. }) = flow.steps.last_mut() else { return };
    match (&mut *state, end) {
        (EntryState::Open(open), _) if open.turn == Turn::NotReached => return,
        // The provider may have refused the repeat only, and not the earlier call.
        (EntryState::Open(open), StepEnd::Outcome(outcome))
            if outcome.class == OutcomeClass::Rejected
                && open.is_repeated
                && open.turn == Turn::Running
                && open.provider.lookup_after_ms.is_some() =>
        {
            open.needs_lookup = true;
            return;
        }
        (EntryState::Open(_), StepEnd::Outcome(outcome)) => *state = ended(outcome, room),
        // The verdict was wrong.
        (EntryState::NotHappened(_), StepEnd::Outcome(outcome)) if has_verdict => {
            *state = ended(outcome, room)
        }
        // F4: it cannot vouch for another attempt.
        (EntryState::Open(open), StepEnd::NothingHappened(reason)) if !open.is_repeated => {
            *state = EntryState::NotHappened(reason.clone());
            return;
        }
        _ => return,
    }
    flow.note_progress();
}

/// The state of a step with this outcome, in a journal that has so much room.
pub(super) fn ended(outcome: &Outcome, room_bytes: u64) -> EntryState {
    if outcome.result.kept().is_some() && outcome.size_bytes() as u64 <= room_bytes {
        EntryState::Ended(outcome.clone())
    } else {
        EntryState::Spent(outcome.class)
    }
}

/// Why a flow cannot complete with this outcome, after an attempt that has passed so many steps.
fn why_unfinished(flow: &Flow, position: usize, finish: &Finish) -> Option<Stop> {
    let (passed, left) = flow.steps.split_at(position);
    let has_succeeded = |entry: &&Entry| entry.kind == StepKind::Step && entry.has_succeeded();

    if let Some(why) = passed.last().and_then(why_not_passed) {
        return Some(why);
    }
    // F10.
    if let Some(next) = left.first().filter(|next| left.len() > 1 || !next.is_void()) {
        return Some(blocked(format!("the code has ended where the journal has the step `{}`", next.name)));
    }
    // Only the function's own refusal may hide a charge.
    let done = passed.iter().find(has_succeeded).filter(|_| finish.is_of_step)?;
    Some(blocked(format!(
        "a step was refused after `{}` has succeeded: catch the refusal, and decide",
        done.name
    )))
}

/// Why an attempt cannot go on past this step.
pub(super) fn why_not_passed(entry: &Entry) -> Option<Stop> {
    match entry.state {
        EntryState::Open(open) if entry.kind == StepKind::Transaction && open.is_repeated => {
            Some(waiting(format!(
                "an earlier attempt could still commit `{}`, so the flow goes on only after its success or refusal",
                entry.name
            )))
        }
        // F7.
        EntryState::Open(_) => Some(waiting(format!("the outcome of the step `{}` is unknown", entry.name))),
        EntryState::Spent(_) => Some(spent(&entry.name)),
        EntryState::Ended(_) | EntryState::NotHappened(_) => None,
    }
}

pub(super) fn spent(name: &StepName) -> Stop {
    let why = "has ended, but its result is too large or has no stored form: resolve the step with a result";
    blocked(format!("the step `{name}` {why}"))
}

pub(super) fn blocked(why: String) -> Stop {
    Stop { reason: Reason::cut(&why), is_blocked: true }
}

pub(super) fn waiting(why: String) -> Stop {
    Stop { reason: Reason::cut(&why), is_blocked: false }
}

/// Ends the running claim of a flow that cannot go on.
pub(super) fn stop(record: &Record, flow: Flow, why: Stop, input: &VerbInput<'_>) -> Transition {
    // No worker would run it, so its caller must hear the cause.
    if !flow.has_begun() {
        let refusal = Refusal::definite(ErrorCode::Invalid, why.reason.as_str());
        return Transition::keep(Reply::Error(refusal));
    }
    let stopped = stopped(record, flow, why, input);
    Transition::put(status(&stopped, input).reply, stopped)
}

/// The record of a running flow once its attempt has stopped.
pub(super) fn stopped(record: &Record, mut flow: Flow, why: Stop, input: &VerbInput<'_>) -> Record {
    flow.leave(input.now());
    (flow.stops, flow.lapses, flow.is_blocked) = (flow.stops.saturating_add(1), 0, why.is_blocked);
    Record { release_reason: Some(why.reason), ..record.left(flow, OpenCause::Released, input.now()) }
}

/// Keeps what a call has changed in the journal after its claim has ended. The end of a step ends the doubt about it.
fn keep_late(record: &Record, flow: Flow, input: &VerbInput<'_>) -> Transition {
    if record.flow.as_deref() == Some(&flow) {
        return status(record, input);
    }
    let changed = if flow.is_step_in_doubt && flow.open_step().is_none() {
        record.left(flow, OpenCause::Lapsed, input.now())
    } else {
        Record { flow: Some(Box::new(flow)), ..record.clone() }
    };
    Transition::put(status(&changed, input).reply, changed)
}

/// The reply to the last holder of a flow whose claim has ended.
fn status(record: &Record, input: &VerbInput<'_>) -> Transition {
    Transition::keep(match &record.state {
        State::InDoubt(doubt) => claim::in_doubt(record, doubt, doubt.checkpoint.clone(), record.stopped()),
        _ if record.unfinished().is_some() => claim::unfinished(record, record.stopped(), input),
        _ => Reply::Fenced,
    })
}

pub(super) fn invalid(field: &'static str, why: &'static str) -> Transition {
    Transition::keep(Reply::Error(Invalid::new(field, why).into()))
}
