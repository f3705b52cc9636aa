//! What is asked and answered about the steps of a flow.

use super::{Hash16, Name, Outcome};
use serde::{Deserialize, Serialize};

/// What kind of flow a claim asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FlowClaim {
    /// Named steps, new or unfinished.
    Steps,
    /// A worker's: only an unfinished flow.
    Resume,
}

/// A call of a flow's holder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Step {
    /// The record.
    pub address: Name,
    /// The holder's token.
    pub token: u64,
    /// How many steps this attempt has passed.
    pub position: u32,
    /// How the last of them has ended, if this attempt knows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<StepEnd>,
    /// What comes next.
    pub next: Next,
}

/// How a step has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StepEnd {
    /// With a success or a refusal.
    Outcome(Outcome),
    /// This attempt at it had no effect.
    NothingHappened,
}

/// What a holder does next.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Next {
    /// It has reached a step.
    Begin(Begin),
    /// The flow has its outcome.
    Complete(Outcome),
    /// This attempt has failed.
    Release,
    /// It needs the stored arguments.
    Arguments,
}

/// A step that an attempt has reached.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Begin {
    /// Its name.
    pub name: Name,
    /// Its kind.
    pub kind: StepKind,
    /// For so long after the first call, its provider takes the same key again.
    pub repeat_within_ms: Option<u64>,
    /// So long after the last call, a lookup that finds nothing is right.
    pub lookup_after_ms: Option<u64>,
    /// The lookup that the last reply asked for has found nothing.
    pub has_found_nothing: bool,
}

/// The kind of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StepKind {
    /// Any effect.
    Step,
    /// An effect whose row makes each repeat safe.
    Transaction,
    /// No effect.
    Read,
}

/// A verdict on a flow.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ResolveFlow {
    /// The record.
    pub address: Name,
    /// Its last token.
    pub token: u64,
    /// The step that it is about; absent for the whole flow.
    pub step: Option<Name>,
    /// The outcome; absent if nothing happened.
    pub outcome: Option<Outcome>,
}

/// What a holder must do about the step that it has reached.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StepReply {
    /// Run it, with this key.
    Run(Hash16),
    /// Ask the provider about this key.
    LookUp(Hash16),
    /// Take its stored outcome.
    Replay(Outcome),
    /// Fail as an earlier attempt did.
    Fail,
    /// The flow's arguments.
    Arguments,
}

impl Step {
    /// The step that it has reached, if it has.
    #[must_use]
    pub fn begin(&self) -> Option<&Begin> {
        if let Next::Begin(begin) = &self.next { Some(begin) } else { None }
    }
}
