//! What the caller of a flow gets instead of its result.

use super::BoxError;
use super::failure::{Rejection, value_of};
use crate::error::Error;
use crate::execute::{Acquired, Doubt, FlowClaim};
use crate::reply::ClaimReply;
use crate::revised::Revised;
use hapax_core::reply::{InFlight, Mismatch};
use hapax_core::{Address, Outcome, OutcomeClass, Reply};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt;
use std::time::Duration;

/// When to ask again, unless a node has said.
const RETRY_BACKOFF: Duration = Duration::from_secs(1);

/// Why a call of a flow, or of one transaction, has no result.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum FlowError {
    /// It was refused, now or before.
    #[error("it was refused: {0}")]
    Rejected(Rejection),
    /// It has not ended, and may have done a part. Ask again with the same key, never with a new one.
    #[error(transparent)]
    InFlight(Box<Unfinished>),
    /// It waits for an operator's verdict on [a step](Doubt::step), or on the whole.
    #[error("{} may have happened, and waits for a verdict", doubt.step.as_ref().map_or("it".to_owned(), |it| format!("the step {it}")))]
    InDoubt {
        /// The doubt.
        doubt: Box<Doubt>,
        /// The step's error, in the attempt that met it.
        source: Option<BoxError>,
    },
    /// It failed before any effect, and the key is free.
    #[error("it failed before any effect: {0}")]
    Failed(#[source] BoxError),
    /// This key was used for another request.
    #[error("this key was used for another request")]
    Mismatch(Mismatch),
    /// It has ended, and its result is not stored.
    #[error("it has ended, and its result is not stored")]
    Spent,
    /// It was first sent longer ago than the cluster's memory.
    #[error("it was first sent too long ago to be checked")]
    TooOld,
    /// The entity is past this revision, or may be.
    #[error("the entity is past this revision")]
    Superseded,
    /// The entity is at this revision, and not at the expected one.
    #[error("the entity is at revision {0}")]
    RevisionConflict(u64),
    /// It has succeeded before, and its stored result is not of the requested type.
    #[error("the result of an earlier run cannot be read: {0}")]
    Undecoded(Error),
    /// The call is invalid, or the claim failed. Nothing ran here.
    #[error("claiming failed: {0}")]
    Claim(Error),
}

/// A flow that has not ended.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub struct Unfinished {
    /// Why, as operators see it.
    pub cause: String,
    /// Whether the same code would stop at the same place again, so that a retry does not help.
    pub is_blocked: bool,
    /// When to ask again.
    pub retry_after: Duration,
    /// The error, in the attempt that met it.
    pub source: Option<BoxError>,
}

impl fmt::Display for Unfinished {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "it is {}: {}", if self.is_blocked { "blocked" } else { "unfinished" }, self.cause)
    }
}

impl FlowError {
    pub(super) fn unfinished(cause: impl Into<String>, source: Option<BoxError>) -> Self {
        let cause = cause.into();
        Self::InFlight(Box::new(Unfinished { cause, is_blocked: false, retry_after: RETRY_BACKOFF, source }))
    }

    /// A row of `hapax_steps`, or the key itself, is another request's.
    pub(super) fn other_request(has_other_revision: bool) -> Self {
        Self::Mismatch(Mismatch { algorithm: false, fields: Vec::new(), revision: has_other_revision })
    }

    /// The meaning of a reply that has ended an attempt without an outcome.
    pub(super) fn of_stop(address: &Address, reply: Reply, source: Option<BoxError>) -> Self {
        match reply {
            Reply::InFlight(it) => Self::in_flight(it, source),
            Reply::InDoubt(it) => Self::InDoubt { doubt: Box::new(Doubt::of_reply(address, &it)), source },
            _ => Self::unfinished("another attempt or an operator has taken it over", source),
        }
    }

    fn in_flight(reply: InFlight, source: Option<BoxError>) -> Self {
        Self::InFlight(Box::new(Unfinished {
            cause: reply.flow.as_ref().map_or("another caller has it", |it| it.cause.as_str()).to_owned(),
            is_blocked: reply.flow.is_some_and(|it| it.is_blocked),
            retry_after: Duration::from_millis(reply.retry_after_ms),
            source,
        }))
    }
}

/// What a claim has come to.
pub(super) enum Claimed<T> {
    /// The caller runs.
    Granted(Box<FlowClaim>),
    /// It has succeeded before.
    Replayed(T),
}

impl<T: Serialize + DeserializeOwned> Claimed<T> {
    pub(super) fn of(
        address: &Address,
        acquired: Result<Revised<Acquired>, Error>,
    ) -> Result<Self, FlowError> {
        let reply = match acquired.map_err(FlowError::Claim)? {
            Revised::Own(Acquired::Ours(claim)) => {
                return Ok(Self::Granted(Box::new(claim.into_flow().map_err(FlowError::Claim)?)));
            }
            Revised::Own(Acquired::Not(replied)) => replied.reply,
            Revised::OtherInFlight { in_flight, .. } => ClaimReply::InFlight(in_flight),
            Revised::OtherInDoubt { doubt, .. } => ClaimReply::InDoubt(doubt),
            Revised::Superseded { .. } => return Err(FlowError::Superseded),
            Revised::RevisionConflict { current } => return Err(FlowError::RevisionConflict(current)),
            Revised::WithoutRevisions => return Err(FlowError::other_request(true)),
        };

        match reply {
            ClaimReply::Replayed(it) => {
                result_of(Outcome { class: it.class, result: it.result, metadata: it.metadata })
                    .map(Self::Replayed)
            }
            ClaimReply::Mismatch(mismatch) => Err(FlowError::Mismatch(mismatch)),
            ClaimReply::Spent(_) => Err(FlowError::Spent),
            ClaimReply::TooOld => Err(FlowError::TooOld),
            reply => Err(FlowError::of_stop(address, reply.into(), None)),
        }
    }
}

/// What a stored outcome means for a caller.
pub(super) fn result_of<T: Serialize + DeserializeOwned>(outcome: Outcome) -> Result<T, FlowError> {
    match (outcome.class, outcome.result.kept()) {
        (OutcomeClass::Success, Some(_)) => value_of(&outcome).map_err(FlowError::Undecoded),
        (OutcomeClass::Rejected, _) => {
            Err(FlowError::Rejected(Rejection { outcome: Box::new(outcome), is_of_step: false }))
        }
        (OutcomeClass::Success, None) | (OutcomeClass::Error, _) => Err(FlowError::Spent),
    }
}
