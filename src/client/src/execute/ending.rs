//! The ways in which an execution ends.

use crate::error::Error;
use crate::replies::{InDoubtReply, InFlight, Mismatch, Replayed, SpentReply};
use crate::{LogTime, Omitted, OutcomeClass, Reply, Token, Trace, Witness};

/// The end of the work, as the work reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ending<T> {
    /// The operation succeeded.
    Success(T),
    /// The operation was definitely refused (a declined card): as final as a success.
    Rejected(T),
    /// It failed unexpectedly and still must not be repeated; stored for a short time. With a revision it is not
    /// stored, and leaves the entity in doubt.
    Error(T),
    /// Nothing happened, and the next caller may try: the claim is released with this reason (cut at 512 bytes). After
    /// the mark, this asserts that the effect did not happen.
    TryAgain(String),
    /// It is unknown whether it happened (the bank timed out): the record is in doubt at once, with this reason, until
    /// it is resolved.
    Unknown(String),
}

/// The result of an execution.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Executed<T> {
    /// It succeeded here, and its result is stored.
    Fresh(Fresh<T>),
    /// It had succeeded before; this is its result.
    Replayed(Replay<T>),
    /// It was refused, here or before: the work returned [`Ending::Rejected`].
    Rejected(Recorded<T>),
    /// It failed, here or before: the work returned [`Ending::Error`].
    Error(Recorded<T>),
    /// It had run before, and its result was not stored: it was too large or had no byte form.
    ReplayedWithoutResult(Replay<Omitted>),
    /// It did not complete: the work asked for a retry.
    TryAgain(String),
    /// It ran here, and it is unknown whether its effect happened: the record is in doubt.
    Unknown(String),
    /// Another caller is running it, and the wait is over.
    InFlight(InFlight),
    /// This key was used for another request.
    Mismatch(Mismatch),
    /// It may have happened, and must not be silently run again.
    InDoubt(InDoubtReply),
    /// It ran; the result is no longer stored.
    Spent(SpentReply),
    /// First sent longer ago than the cluster's memory.
    TooOld,
    /// It ran here, but the lease was lost and the record changed: another attempt took over, or an operator resolved
    /// it. This run's result is not stored.
    Fenced(Fresh<T>),
    /// It ran here, but another outcome is stored (an operator resolved the record).
    Conflict(Fresh<T>),
}

/// A run whose outcome is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Recorded<T> {
    /// It ran here.
    Fresh(Fresh<T>),
    /// It had run before.
    Replayed(Replay<T>),
}

impl<T> Recorded<T> {
    /// What the work returned.
    #[must_use]
    pub fn value(&self) -> &T {
        match self {
            Self::Fresh(Fresh { value, .. }) | Self::Replayed(Replay { value, .. }) => value,
        }
    }
}

/// Only a success becomes [`Executed::Fresh`] or [`Executed::Replayed`].
impl<T> From<Recorded<T>> for Executed<T> {
    fn from(recorded: Recorded<T>) -> Self {
        let (Recorded::Fresh(Fresh { class, .. }) | Recorded::Replayed(Replay { class, .. })) = recorded;
        match (class, recorded) {
            (OutcomeClass::Success, Recorded::Fresh(fresh)) => Self::Fresh(fresh),
            (OutcomeClass::Success, Recorded::Replayed(replay)) => Self::Replayed(replay),
            (OutcomeClass::Rejected, recorded) => Self::Rejected(recorded),
            (OutcomeClass::Error, recorded) => Self::Error(recorded),
        }
    }
}

/// A run in this process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fresh<T> {
    /// The class of the outcome.
    pub class: OutcomeClass,
    /// The result.
    pub value: T,
    /// The token of the run; [`Token::NONE`] for a shadow.
    pub token: Token,
    /// The number of the attempt, from 1; 0 for a shadow.
    pub attempt: u32,
    /// Whether it completed after its lease had lapsed.
    pub late: bool,
    /// Until when the outcome is replayed, if the reply states it.
    pub expires_at: Option<LogTime>,
    /// For a shadow run under observe: the reply of enforce. Nothing of the run is stored.
    pub shadow_of: Option<Reply>,
    /// The witness of the last reply.
    pub witness: Option<Witness>,
}

/// An earlier run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replay<T> {
    /// The class of the outcome.
    pub class: OutcomeClass,
    /// The result.
    pub value: T,
    /// The time of completion.
    pub completed_at: LogTime,
    /// Until when it is replayed.
    pub expires_at: LogTime,
    /// The number of the attempt that completed it.
    pub attempt: u32,
    /// The trace of the incarnation's first grant.
    pub first_trace: Option<Trace>,
    /// Whether this client's own cache answered.
    pub cached: bool,
    /// The witness of the reply.
    pub witness: Option<Witness>,
}

impl<T> Executed<T> {
    /// The outcome, whether it ran now or before.
    #[must_use]
    pub fn outcome(&self) -> Option<(OutcomeClass, &T)> {
        match self {
            Self::Fresh(fresh) => Some((fresh.class, &fresh.value)),
            Self::Replayed(replay) => Some((replay.class, &replay.value)),
            Self::Rejected(recorded) => Some((OutcomeClass::Rejected, recorded.value())),
            Self::Error(recorded) => Some((OutcomeClass::Error, recorded.value())),
            _ => None,
        }
    }

    /// Whether it succeeded here and its result is stored.
    #[must_use]
    pub fn is_fresh(&self) -> bool {
        matches!(self, Self::Fresh(_))
    }

    /// The stable name in snake_case.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Fresh(_) => "fresh",
            Self::Replayed(_) => "replayed",
            Self::Rejected(_) => "rejected",
            Self::Error(_) => "error",
            Self::ReplayedWithoutResult(_) => "replayed_without_result",
            Self::TryAgain(_) => "try_again",
            Self::Unknown(_) => "unknown",
            Self::InFlight(_) => "in_flight",
            Self::Mismatch(_) => "mismatch",
            Self::InDoubt(_) => "in_doubt",
            Self::Spent(_) => "spent",
            Self::TooOld => "too_old",
            Self::Fenced(_) => "fenced",
            Self::Conflict(_) => "conflict",
        }
    }
}

/// An execution that failed without a reply of the protocol.
#[derive(Debug, thiserror::Error)]
pub enum ExecuteError<T, E> {
    /// The claim failed; nothing ran here. If the error is indefinite, the claim may have been granted: it is then
    /// released in the background, or lapses.
    #[error("claiming failed: {0}")]
    Claim(Error),
    /// The work failed.
    #[error("the work failed{}: {error}", if *in_doubt { " after its mark; it may have happened" } else { "" })]
    Work {
        /// What the work returned.
        error: E,
        /// The mark had been requested. If it is stored, the record is in doubt; if that is unknown, the record shows
        /// it when the lease ends. Otherwise the claim was released.
        in_doubt: bool,
    },
    /// It ran, and it is unknown whether its outcome is stored. If a node may still accept the outcome, the client
    /// resends it for an hour; if it was permanently refused, the record is in doubt.
    #[error("it ran, but its outcome was not recorded: {error}")]
    Unrecorded {
        /// The run.
        fresh: Box<Fresh<T>>,
        /// What went wrong.
        error: Error,
    },
    /// The work reported that its effect may have happened, but the record is not in doubt yet. The client resends the
    /// report for an hour while a node may still accept it; until then the next caller may run the work again after the
    /// lease ends. With [`HoldError::Lost`], the record has changed: another attempt took over, or an operator resolved
    /// it.
    #[error("it may have happened, and the record is not in doubt: {0}")]
    Undoubted(HoldError),
    /// The runtime was shut down while the work ran; or the process was forked and this is the child, whose copy of the
    /// work has no effect on the record.
    #[error("the work was interrupted{}", if *in_doubt { ", after its mark; it may have happened" } else { "" })]
    Interrupted {
        /// Whether the mark had been requested.
        in_doubt: bool,
    },
    /// It had run before, and the stored result is not of the requested type.
    #[error("the result of an earlier run cannot be read: {error}")]
    Undecoded {
        /// The stored result.
        replayed: Box<Replayed>,
        /// What went wrong.
        error: Error,
    },
}

/// The error of a call that renews, marks or checkpoints a claim.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HoldError {
    /// The lease is lost: stop acting. The work's result may still be stored.
    #[error("the lease is lost")]
    Lost,
    /// The call failed, and the lease may still hold.
    #[error(transparent)]
    Call(#[from] Error),
}
