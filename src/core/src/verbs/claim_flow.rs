//! What a flow adds to a claim: who may take up an unfinished one, and the flow that a grant stores.

use super::claim::in_doubt;
use crate::command::Claim;
use crate::error::{ErrorCode, Refusal};
use crate::flow::{Entry, EntryState, Flow, FlowAsk, FlowGrant, Form, Moment, OpenStep};
use crate::flow::{Provider, Resumed, StepKind, Turn};
use crate::record::{OpenCause, Record, State};
use crate::reply::Reply;
use crate::text::StepName;
use crate::transition::{Transition, VerbInput};

impl FlowAsk {
    /// The only step of a one-step form.
    fn only_step(self) -> Option<(StepKind, Provider)> {
        match self {
            Self::Steps | Self::Resume(_) => None,
            Self::Transaction => Some((StepKind::Transaction, Provider::default())),
            Self::RepeatWithin(ms) => {
                Some((StepKind::Step, Provider { repeat_within_ms: Some(ms), lookup_after_ms: None }))
            }
        }
    }
}

impl Claim {
    /// Whether it is a worker's.
    #[must_use]
    pub fn is_of_worker(&self) -> bool {
        self.flow.is_some_and(|flow| matches!(flow.ask, FlowAsk::Resume(_)))
    }
}

/// The reply to a worker that must not have the record. So a worker never starts a flow anew.
pub(super) fn refuse_worker(claim: &Claim, input: &VerbInput<'_>) -> Option<Reply> {
    let asked = claim.flow?;
    let FlowAsk::Resume(token) = asked.ask else { return None };
    let flow = input.found.filter(|record| record.has_steps()).and_then(Record::unfinished);
    let (Some(record), Some(flow)) = (input.found, flow) else { return Some(Reply::Changed) };

    if flow.owner != *input.principal && !asked.reads_others {
        let why = "another client has begun this flow: its worker needs the role reader too";
        return Some(Reply::Error(Refusal::definite(ErrorCode::Forbidden, why)));
    }
    match record.state {
        State::Claimed(_) if record.nonce == claim.nonce => None,
        State::Open(_) if record.token == token && !flow.arguments.is_empty() => None,
        _ => Some(Reply::Changed),
    }
}

/// Whether a claim is of the form of this flow (F11).
pub(super) fn has_form_of(claim: &Claim, flow: &Flow) -> bool {
    let own = flow.open_step().filter(|_| flow.form == Form::OneStep).map(|(kind, _)| kind);
    claim.flow.is_some_and(|asked| asked.ask.only_step().map(|(kind, _)| kind) == own)
}

/// The doubt of a one-step form whose window has ended by the wall clock, or by this claim's shorter one.
pub(super) fn end_window(claim: &Claim, last: &Record, input: &VerbInput<'_>) -> Option<Transition> {
    let (asked, (_, open)) = (claim.flow?, last.unfinished()?.open_step()?);
    let (StepKind::Step, provider) = asked.ask.only_step()? else { return None };
    let mut open = *open;
    open.take_up(provider);
    if open.is_in_window(Moment::new(input.now(), asked.wall)) {
        return None;
    }

    let record = last.wholly_in_doubt(input.now());
    let State::InDoubt(doubt) = &record.state else { return None };
    Some(Transition::put(in_doubt(&record, doubt, doubt.checkpoint.clone(), None), record))
}

/// The flow of a grant: that of the open record `last` if it is unfinished, or else a new one.
pub(super) fn granted(claim: &Claim, last: Option<&Record>, input: &VerbInput<'_>) -> Option<Box<Flow>> {
    let asked = claim.flow?;
    let only_step = asked.ask.only_step();
    if let Some(mut flow) = last.and_then(Record::unfinished).cloned() {
        if let Some(open) = flow.open_step_mut() {
            (open.is_repeated, open.turn) = (true, Turn::NotReached);
            if let Some((_, provider)) = only_step {
                open.take_up(provider);
                open.turn = Turn::Running;
            }
        }
        return Some(Box::new(flow));
    }

    let now = Moment::new(input.now(), asked.wall);
    let mut flow = Flow::new(
        if only_step.is_some() { Form::OneStep } else { Form::Steps },
        now,
        input.principal.clone(),
    );
    match only_step {
        Some((kind, provider)) => {
            let state = EntryState::Open(OpenStep::new(provider, now));
            flow.steps.push(Entry { name: StepName::default(), kind, state });
        }
        None if last.is_some_and(has_done_a_part) => {
            flow.started = Moment::default();
            flow.resume(Resumed { position: input.at.token().unwrap_or_default(), at: input.now() });
        }
        None => {}
    }
    Some(Box::new(flow))
}

/// Whether work that was no flow yet may have had an effect, and is open all the same.
fn has_done_a_part(last: &Record) -> bool {
    let State::Open(open) = &last.state else { return false };
    open.marked
        && open.cause != OpenCause::Resolved
        && (open.cause == OpenCause::Lapsed || !open.checkpoint.is_empty())
}

/// What the grant of this record says of its flow.
pub(super) fn grant_of(record: &Record) -> Option<Box<FlowGrant>> {
    let flow = record.flow.as_ref()?;
    Some(Box::new(FlowGrant {
        started: flow.started.wall,
        has_arguments: !flow.arguments.is_empty(),
        fingerprint: record.fingerprint,
        keep_rows_ms: record.terms.retention_success_ms.saturating_add(record.terms.memory_ms),
        is_repeat: flow.open_step().is_some_and(|(_, open)| open.is_repeated),
    }))
}
