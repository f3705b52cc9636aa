//! What replies and views show of a flow. The encoding is frozen.

use super::journal::{Entry, EntryState, Form, StepKind};
use super::step_key::StepKey;
use crate::bytes::Blob;
use crate::fingerprint::Fingerprint;
use crate::outcome::{Outcome, OutcomeClass};
use crate::tagged;
use crate::text::{Reason, StepName};
use crate::time::{LogTime, WallTime};
use bincode::{Decode, Encode};

/// What the grant of a flow adds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct FlowGrant {
    /// When the flow was first granted.
    pub started: WallTime,
    /// Whether its arguments are stored.
    pub has_arguments: bool,
    /// The request of its first grant, for the rows of its transactions (F5).
    pub fingerprint: Fingerprint,
    /// For how long such a row must outlast the flow, ms (F13).
    pub keep_rows_ms: u64,
    /// Whether an earlier attempt at its open step has an unknown outcome (F4).
    pub is_repeat: bool,
}

/// What a holder must do about the step that it has reached. The tags are frozen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepReply {
    /// Run it, with this key.
    Run(StepKey),
    /// Ask the provider about this key.
    LookUp(StepKey),
    /// Take its stored outcome.
    Replay(Outcome),
    /// Fail as an earlier attempt did: nothing happened.
    Fail(Reason),
    /// The flow's arguments, which were asked for.
    Arguments(Blob),
}
tagged!(StepReply {
    1 => Run(StepKey), 2 => LookUp(StepKey), 3 => Replay(Outcome), 4 => Fail(Reason), 5 => Arguments(Blob),
});

/// Why a flow stands still.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Stopped {
    /// The step that is in doubt, open or spent. A doubt without one is about the whole flow.
    pub step: Option<StepName>,
    /// The cause.
    pub cause: Reason,
    /// Whether the same code would stop at the same place again.
    pub is_blocked: bool,
}

/// A flow that has not ended, without its arguments and results.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct FlowView {
    /// Whether it has named steps.
    pub form: Form,
    /// When it was first granted.
    pub started: WallTime,
    /// Its steps.
    pub steps: Vec<EntryView>,
    /// Whether the same code would stop at the same place again.
    pub is_blocked: bool,
    /// Whether the record's doubt is only about the last step.
    pub is_step_in_doubt: bool,
    /// When a worker should try it; `None` if none will.
    pub due_at: Option<LogTime>,
}

impl FlowView {
    /// The step that the record's doubt is about, if it is about one.
    #[must_use]
    pub fn step_in_doubt(&self) -> Option<&StepName> {
        self.steps.last().filter(|_| self.is_step_in_doubt).map(|entry| &entry.name)
    }
}

/// One step of that.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct EntryView {
    /// Its name.
    pub name: StepName,
    /// Its kind.
    pub kind: StepKind,
    /// What is known of it.
    pub status: StepStatus,
}

/// What is known of a step. The tags are frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepStatus {
    /// It has begun, and may have happened.
    Open,
    /// It has succeeded.
    Success,
    /// It was refused.
    Rejected,
    /// It has ended, but its result could not be stored.
    Spent,
    /// Nothing happened.
    NothingHappened,
}
tagged!(StepStatus { 1 => Open, 2 => Success, 3 => Rejected, 4 => Spent, 5 => NothingHappened });

impl StepStatus {
    /// The stable name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Success => "success",
            Self::Rejected => "rejected",
            Self::Spent => "spent",
            Self::NothingHappened => "nothing_happened",
        }
    }
}

impl From<&Entry> for EntryView {
    fn from(entry: &Entry) -> Self {
        let status = match &entry.state {
            EntryState::Open(_) => StepStatus::Open,
            EntryState::Ended(outcome) if outcome.class == OutcomeClass::Success => StepStatus::Success,
            EntryState::Ended(_) => StepStatus::Rejected,
            EntryState::Spent(_) => StepStatus::Spent,
            EntryState::NotHappened(_) => StepStatus::NothingHappened,
        };
        Self { name: entry.name.clone(), kind: entry.kind, status }
    }
}
