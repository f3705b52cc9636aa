//! How a flow moves with the state of its record.
//!
//! Contract: a record that has ended has no flow. A flow that has begun is kept in every other state, except a one-step form whose
//! effect a verdict has denied. A doubt is about the whole flow unless this module says that it is about a step.

use super::{Claimed, InDoubt, Open, OpenCause, Record, State};
use crate::bytes::Blob;
use crate::flow::{EntryState, Flow, FlowView, Form, Stopped};
use crate::text::Reason;
use crate::time::LogTime;

/// When a flow that has begun stands still, if no command changes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Standstill {
    /// From when on it has no holder.
    pub since: LogTime,
    /// When it was first granted.
    pub started: LogTime,
    /// When a worker should try it; `None` if none will.
    pub due_at: Option<LogTime>,
    /// Whether the same code would stop at the same place again.
    pub is_blocked: bool,
}

impl Flow {
    /// What a record in this state keeps of it.
    pub(super) fn kept_in(&self, state: &State) -> Option<Box<Self>> {
        let kept = match state {
            State::Completed(_) | State::Spent(_) => return None,
            State::Open(open) if self.form == Form::OneStep && open.cause == OpenCause::Resolved => {
                return None;
            }
            State::Open(_) if !self.has_begun() => Self::new(self.form, self.started, self.owner.clone()),
            State::Claimed(_) | State::Open(_) | State::InDoubt(_) => {
                Self { is_step_in_doubt: false, ..self.clone() }
            }
        };
        Some(Box::new(kept))
    }
}

impl Record {
    /// Its flow, if that has begun and not ended.
    #[must_use]
    pub fn unfinished(&self) -> Option<&Flow> {
        self.flow.as_deref().filter(|flow| flow.has_begun())
    }

    /// Whether it has a flow of named steps.
    pub(crate) fn has_steps(&self) -> bool {
        self.flow.as_ref().is_some_and(|flow| flow.form == Form::Steps)
    }

    /// Whether it is in doubt, and not only about a step.
    pub(crate) fn is_wholly_in_doubt(&self) -> bool {
        matches!(self.state, State::InDoubt(_))
            && !self.flow.as_ref().is_some_and(|flow| flow.is_step_in_doubt)
    }

    /// This record with its flow as the last attempt has left it at `since`: in doubt at a plain step (F2), or else open.
    pub(crate) fn left(&self, mut flow: Flow, cause: OpenCause, since: LogTime) -> Self {
        flow.is_step_in_doubt = cause != OpenCause::Resolved && flow.has_plain_step_open();
        let checkpoint = self.state.checkpoint().cloned().unwrap_or_default();
        if flow.is_step_in_doubt {
            let doubt = InDoubt { claimed_at: self.state.since(), since, checkpoint, marked: false };
            return Self { flow: Some(Box::new(flow)), ..self.with_state(State::InDoubt(doubt)) };
        }

        let state = State::Open(Open { cause, since, checkpoint, marked: false });
        Self { flow: flow.kept_in(&state), ..self.with_state(state) }
    }

    /// This record once the lease of its flow has ended at `since`.
    pub(crate) fn lapsed_flow(&self, flow: &Flow, claimed: &Claimed, since: LogTime) -> Self {
        let mut flow = flow.clone();
        flow.leave(since);
        (flow.stops, flow.lapses) = (flow.stops.saturating_add(1), flow.lapses.saturating_add(1));

        // F12: a restore marks each running claim, since it may have gone further.
        if claimed.marked && (flow.form == Form::Steps || self.history.is_some()) {
            let (claimed_at, checkpoint) = (claimed.claimed_at, claimed.checkpoint.clone());
            let state = State::InDoubt(InDoubt { claimed_at, since, checkpoint, marked: true });
            return Self { flow: Some(Box::new(flow)), ..self.with_state(state) };
        }
        self.left(flow, OpenCause::Lapsed, since)
    }

    /// This record in doubt as a whole, since `since`.
    pub(crate) fn wholly_in_doubt(&self, since: LogTime) -> Self {
        let checkpoint = self.state.checkpoint().cloned().unwrap_or_else(Blob::default);
        let doubt = InDoubt { claimed_at: self.state.since(), since, checkpoint, marked: true };
        Self { release_reason: self.release_reason.clone(), ..self.with_state(State::InDoubt(doubt)) }
    }

    /// When an open one-step form becomes a doubt, since its window has ended.
    pub(super) fn window_ends_at(&self, open: &Open) -> Option<LogTime> {
        Some(self.flow.as_ref()?.doubt_at()?.max(open.since))
    }

    /// The time from which it is in doubt, if it is or will be without further commands. An erased doubt counts.
    #[must_use]
    pub fn doubt_begins_at(&self) -> Option<LogTime> {
        match &self.state {
            State::InDoubt(doubt) => Some(doubt.since),
            State::Spent(spent) => self.is_erased_doubt().then_some(spent.completed_at),
            State::Claimed(claimed) if self.flow.is_some() => self.lapsed(claimed).doubt_begins_at(),
            State::Claimed(claimed) => self.lapses_into_doubt(claimed).then_some(claimed.deadline),
            State::Open(open) => self.window_ends_at(open),
            State::Completed(_) => None,
        }
    }

    /// `None` unless it is a flow of named steps that has begun, and is or will be open.
    #[must_use]
    pub fn standstill(&self) -> Option<Standstill> {
        let flow = self.unfinished().filter(|flow| flow.form == Form::Steps)?;
        match &self.state {
            State::Claimed(claimed) => self.lapsed(claimed).standstill(),
            State::Open(open) => Some(Standstill {
                since: open.since,
                started: flow.started.log,
                due_at: flow.due_at(open.since).filter(|_| self.conflicts().is_none()),
                is_blocked: flow.is_blocked,
            }),
            State::InDoubt(_) | State::Completed(_) | State::Spent(_) => None,
        }
    }

    /// Why its flow of named steps stands still. Expiry must have been applied.
    pub(crate) fn stopped(&self) -> Option<Box<Stopped>> {
        let flow = self.flow.as_deref().filter(|flow| flow.form == Form::Steps)?;
        let last =
            flow.steps.last().filter(|it| matches!(it.state, EntryState::Open(_) | EntryState::Spent(_)));
        Some(Box::new(Stopped {
            step: last.filter(|_| !self.is_wholly_in_doubt()).map(|entry| entry.name.clone()),
            cause: self
                .release_reason
                .clone()
                .unwrap_or_else(|| Reason::cut("its last holder has lost its lease")),
            is_blocked: flow.is_blocked,
        }))
    }

    /// Its flow as a view shows it. Expiry must have been applied.
    pub(super) fn flow_view(&self) -> Option<Box<FlowView>> {
        let is_open = matches!(self.state, State::Open(_));
        let flow = self.flow.as_deref().filter(|flow| flow.has_begun() || !is_open)?;
        Some(Box::new(FlowView {
            form: flow.form,
            started: flow.started.wall,
            steps: flow.steps.iter().map(Into::into).collect(),
            is_blocked: flow.is_blocked,
            is_step_in_doubt: flow.is_step_in_doubt,
            due_at: self.standstill().filter(|_| is_open).and_then(|it| it.due_at),
        }))
    }
}
