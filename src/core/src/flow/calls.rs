//! What holders, workers and operators send about a flow. The encoding is frozen.

use super::journal::{Provider, StepKind};
use crate::address::Address;
use crate::bytes::Blob;
use crate::outcome::Outcome;
use crate::request::ListAsk;
use crate::tagged;
use crate::text::{Reason, StepName};
use crate::time::WallTime;
use crate::token::Token;
use bincode::{Decode, Encode};

/// What kind of flow a claim asks for. The tags are frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FlowAsk {
    /// A flow of named steps, new or unfinished.
    Steps,
    /// A worker's claim: only the unfinished flow whose last token is this one. It needs no fingerprint.
    Resume(Token),
    /// One transaction.
    Transaction,
    /// One step whose provider takes the same key again for so many ms.
    RepeatWithin(u64),
}
tagged!(FlowAsk { 1 => Steps, 2 => Resume(Token), 3 => Transaction, 4 => RepeatWithin(u64) });

/// The same as proposed by the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct FlowClaim {
    /// What is asked.
    pub ask: FlowAsk,
    /// Whether the claim names no request, and takes the record's.
    pub takes_request: bool,
    /// Whether its client may resume the flows of others.
    pub reads_others: bool,
    /// The leader's wall clock.
    pub wall: WallTime,
}

/// A call of a flow's holder.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct StepAsk {
    /// The record.
    pub address: Address,
    /// The call.
    pub call: StepCall,
}

/// The same as proposed by the leader.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Step {
    /// The call, with its retention clamped.
    pub call: StepCall,
    /// The limit of the journal, bytes.
    pub journal_bytes_max: u64,
    /// The leader's wall clock.
    pub wall: WallTime,
}

/// Ends the step before, and says what comes next. It may be repeated.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct StepCall {
    /// The holder's token.
    pub token: Token,
    /// How many steps this attempt has passed.
    pub position: u32,
    /// How the last of them has ended, if this attempt ran it and knows.
    pub end: Option<StepEnd>,
    /// What comes next.
    pub next: Next,
}

/// How a step has ended. The tags are frozen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepEnd {
    /// With a success or a refusal.
    Outcome(Outcome),
    /// This attempt at it had no effect.
    NothingHappened(Reason),
}
tagged!(StepEnd { 1 => Outcome(Outcome), 2 => NothingHappened(Reason) });

/// What a holder does next. The tags are frozen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// It has reached a step.
    Begin(Begin),
    /// The flow has its outcome.
    Complete(Finish),
    /// This attempt has failed.
    Release(Stop),
    /// It needs the stored arguments.
    Arguments,
}
tagged!(Next { 1 => Begin(Begin), 2 => Complete(Finish), 3 => Release(Stop), 4 => Arguments });

/// A step that an attempt has reached.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Begin {
    /// Its name, which no other step of the flow has.
    pub name: StepName,
    /// Its kind.
    pub kind: StepKind,
    /// What its provider offers.
    pub provider: Provider,
    /// What the lookup has said that the last reply asked for. A find is the step's end instead.
    pub looked_up: Option<LookedUp>,
    /// The flow's arguments, which are stored if it has none yet.
    pub arguments: Blob,
}

/// What a lookup has said that found no outcome. The tags are frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LookedUp {
    /// The provider has no such call.
    Nothing,
    /// It could not tell.
    Unknown,
}
tagged!(LookedUp { 1 => Nothing, 2 => Unknown });

/// The outcome of a flow.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Finish {
    /// A success or a refusal.
    pub outcome: Outcome,
    /// How long it is replayed, ms; defaults to the policy's retention for its class.
    pub retention_ms: Option<u64>,
    /// Whether it is the refusal of a step, which the function has not caught.
    pub is_of_step: bool,
}

/// The end of an attempt without an outcome.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Stop {
    /// The cause.
    pub reason: Reason,
    /// Whether the same code would stop here again.
    pub is_blocked: bool,
}

/// A verdict on a flow that nobody holds.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct FlowVerdict<R> {
    /// The verdict. On the whole flow, an outcome ends it, and a release lets it go on.
    pub resolve: R,
    /// The step that it is about; `None` for the whole flow.
    pub step: Option<StepName>,
}

/// Lists the flows of one shard that have not ended and have no holder, except those in doubt.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct FlowsAsk {
    /// The range; its state is ignored.
    pub list: ListAsk,
    /// Only those that this client's worker should claim now.
    pub only_due: bool,
}

impl StepCall {
    /// The stable name of what it does.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self.next {
            Next::Begin(_) | Next::Arguments => "step",
            Next::Complete(_) => "complete",
            Next::Release(_) => "release",
        }
    }

    /// The size of its outcomes and arguments.
    #[must_use]
    pub fn payload_bytes(&self) -> usize {
        let end = if let Some(StepEnd::Outcome(outcome)) = &self.end { outcome.size_bytes() } else { 0 };
        end + match &self.next {
            Next::Begin(begin) => begin.arguments.len(),
            Next::Complete(finish) => finish.outcome.size_bytes(),
            Next::Release(_) | Next::Arguments => 0,
        }
    }
}
