//! The replies to verbs.

use super::converts;
use super::view::{Page, View};
use bincode::de::Decoder;
use bincode::error::DecodeError;
use bincode::{Decode, Encode};
use hapax_core::{Blob, ErrorCode, LogTime, Refusal, Token, reply as protocol};

pub use hapax_core::reply::{Basis, CompletedReply, Ended, Renewed, Replayed, SpentReply, Witness};

/// A reply with its witness. Errors that never reached a shard have no witness.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Answer {
    /// The reply.
    pub reply: Reply,
    /// The log position that the reply is based on.
    pub witness: Option<Witness>,
}
converts!(Answer <=> protocol::Answer { reply, witness });

impl Answer {
    /// A refusal without a witness.
    #[must_use]
    pub fn refused(refusal: Refusal) -> Self {
        Self { reply: Reply::Error(refusal), witness: None }
    }
}

/// The replies of all verbs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// claim: the caller may run.
    Granted(Granted),
    /// claim: another caller is running the operation.
    InFlight(InFlight),
    /// claim: this key was used for a different request.
    Mismatch(Mismatch),
    /// claim: this call's own claim has ended; a new attempt needs a new nonce.
    Ended(Ended),
    /// claim: it may have happened, and must not run again until it is resolved.
    InDoubt(InDoubtReply),
    /// claim: it ran; this is its result.
    Replayed(Replayed),
    /// claim: it ran; its result has expired.
    Spent(SpentReply),
    /// claim: first sent longer ago than the store remembers keys.
    TooOld,
    /// renew: the lease was extended.
    Renewed(Renewed),
    /// complete: the outcome is stored.
    Completed(CompletedReply),
    /// complete: the same outcome is already stored.
    AlreadyCompleted,
    /// complete: a different outcome is already stored.
    Conflict,
    /// release: the claim has ended.
    Released,
    /// resolve: decided as requested.
    Resolved,
    /// resolve: no claim with that token is in doubt.
    NotInDoubt,
    /// The token is fenced.
    Fenced,
    /// A verb with a shadow's token.
    Ignored,
    /// forget: deleted, or there was no record.
    Forgotten,
    /// forget: the record has changed since, or its claim is running.
    Changed,
    /// get: the visible part of the record.
    State(Box<View>),
    /// list: one page of one shard.
    Page(Page),
    /// An error with its code.
    Error(Refusal),
}
hapax_core::tagged!(Reply {
    1 => Granted(Granted), 2 => InFlight(InFlight), 3 => Mismatch(Mismatch), 4 => Ended(Ended),
    5 => InDoubt(InDoubtReply), 6 => Replayed(Replayed), 7 => Spent(SpentReply), 8 => TooOld,
    9 => Renewed(Renewed), 10 => Completed(CompletedReply), 11 => AlreadyCompleted, 12 => Conflict,
    13 => Released, 14 => Resolved, 15 => NotInDoubt, 16 => Fenced, 17 => Ignored, 18 => Forgotten,
    19 => Changed, 20 => State(Box<View>), 21 => Page(Page), 22 => Error(Refusal),
});

impl Reply {
    /// The stable name in snake_case, as used in JSON, metrics and the command line.
    #[must_use]
    pub fn name(&self) -> &'static str {
        protocol::Reply::from(self.clone()).name()
    }
}

impl From<Reply> for protocol::Reply {
    fn from(reply: Reply) -> Self {
        match reply {
            Reply::Granted(it) => Self::Granted(it.into()),
            Reply::InFlight(it) => Self::InFlight(it.into()),
            Reply::Mismatch(it) => Self::Mismatch(it.into()),
            Reply::Ended(it) => Self::Ended(it),
            Reply::InDoubt(it) => Self::InDoubt(it.into()),
            Reply::Replayed(it) => Self::Replayed(it),
            Reply::Spent(it) => Self::Spent(it),
            Reply::TooOld => Self::TooOld,
            Reply::Renewed(it) => Self::Renewed(it),
            Reply::Completed(it) => Self::Completed(it),
            Reply::AlreadyCompleted => Self::AlreadyCompleted,
            Reply::Conflict => Self::Conflict,
            Reply::Released => Self::Released,
            Reply::Resolved => Self::Resolved,
            Reply::NotInDoubt => Self::NotInDoubt,
            Reply::Fenced => Self::Fenced,
            Reply::Ignored => Self::Ignored,
            Reply::Forgotten => Self::Forgotten,
            Reply::Changed => Self::Changed,
            Reply::State(view) => Self::State(Box::new((*view).into())),
            Reply::Page(it) => Self::Page(it.into()),
            Reply::Error(it) => Self::Error(it),
        }
    }
}

/// A refusal because of revisions becomes a mismatch that names the option.
impl From<protocol::Reply> for Reply {
    fn from(reply: protocol::Reply) -> Self {
        let mismatch =
            |field: &str| Self::Mismatch(Mismatch { algorithm: false, fields: vec![field.to_owned()] });
        match reply {
            protocol::Reply::Superseded(_)
            | protocol::Reply::Mismatch(protocol::Mismatch { revision: true, .. }) => mismatch("revision"),
            protocol::Reply::RevisionConflict(_) => mismatch("expect"),
            protocol::Reply::Imported(_) | protocol::Reply::Exists(_) | protocol::Reply::Exported(_) => {
                Self::Error(Refusal::indefinite(
                    ErrorCode::Version,
                    "the node returned a reply of another verb",
                ))
            }
            protocol::Reply::Granted(it) => Self::Granted(it.into()),
            protocol::Reply::InFlight(it) => Self::InFlight(it.into()),
            protocol::Reply::Mismatch(it) => Self::Mismatch(it.into()),
            protocol::Reply::Ended(it) => Self::Ended(it),
            protocol::Reply::InDoubt(it) => Self::InDoubt(it.into()),
            protocol::Reply::Replayed(it) => Self::Replayed(it),
            protocol::Reply::Spent(it) => Self::Spent(it),
            protocol::Reply::TooOld => Self::TooOld,
            protocol::Reply::Renewed(it) => Self::Renewed(it),
            protocol::Reply::Completed(it) => Self::Completed(it),
            protocol::Reply::AlreadyCompleted => Self::AlreadyCompleted,
            protocol::Reply::Conflict => Self::Conflict,
            protocol::Reply::Released => Self::Released,
            protocol::Reply::Resolved => Self::Resolved,
            protocol::Reply::NotInDoubt => Self::NotInDoubt,
            protocol::Reply::Fenced => Self::Fenced,
            protocol::Reply::Ignored => Self::Ignored,
            protocol::Reply::Forgotten => Self::Forgotten,
            protocol::Reply::Changed => Self::Changed,
            protocol::Reply::State(view) => Self::State(Box::new((*view).into())),
            protocol::Reply::Page(it) => Self::Page(it.into()),
            protocol::Reply::Error(it) => Self::Error(it),
        }
    }
}

/// The right to run.
#[derive(Clone, Debug, PartialEq, Eq, Encode)]
pub struct Granted {
    /// The fencing token; [`Token::NONE`] for a shadow grant.
    pub token: Token,
    /// The number of this attempt, from 1; 0 for a shadow grant.
    pub attempt: u32,
    /// The lease granted, ms.
    pub lease_ms: u64,
    /// The remaining lease, ms: less than `lease_ms` if a lost reply is recovered.
    pub lease_left_ms: u64,
    /// The last attempt's recovery point, or this attempt's if a lost reply is recovered.
    pub checkpoint: Option<Blob>,
    /// An earlier attempt was released, lapsed or resolved.
    pub takeover: bool,
    /// The earlier attempt was marked: its effect may have happened.
    pub prior_mark: bool,
    /// This is the same grant again, for a caller whose reply was lost.
    pub recovered: bool,
    /// For a shadow under observe: the reply under enforce; never a grant itself.
    pub shadow_of: Option<Box<Reply>>,
}

/// The core's decoder refuses nested grants, which could exhaust the stack.
impl<Context> Decode<Context> for Granted {
    fn decode<D: Decoder<Context = Context>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let decoded = protocol::Granted::decode(decoder)?;
        let granted = Self::from(decoded.clone());
        // The shadow of a newer reply must not become another reply.
        let is_whole = protocol::Granted::from(granted.clone()) == decoded;
        if is_whole { Ok(granted) } else { Err(DecodeError::Other("shadow_of")) }
    }
}
bincode::impl_borrow_decode!(Granted);

impl From<Granted> for protocol::Granted {
    fn from(it: Granted) -> Self {
        let Granted {
            token,
            attempt,
            lease_ms,
            lease_left_ms,
            checkpoint,
            takeover,
            prior_mark,
            recovered,
            shadow_of,
        } = it;
        let (shadow_of, previous) = (shadow_of.map(|reply| Box::new((*reply).into())), None);
        Self {
            token,
            attempt,
            lease_ms,
            lease_left_ms,
            checkpoint,
            takeover,
            prior_mark,
            recovered,
            shadow_of,
            previous,
            marked: false,
        }
    }
}

impl From<protocol::Granted> for Granted {
    fn from(it: protocol::Granted) -> Self {
        let protocol::Granted {
            token,
            attempt,
            lease_ms,
            lease_left_ms,
            checkpoint,
            takeover,
            prior_mark,
            recovered,
            ..
        } = it;
        let shadow_of = it.shadow_of.map(|reply| Box::new((*reply).into()));
        Self {
            token,
            attempt,
            lease_ms,
            lease_left_ms,
            checkpoint,
            takeover,
            prior_mark,
            recovered,
            shadow_of,
        }
    }
}

/// Another caller is running the operation.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct InFlight {
    /// The number of the running attempt.
    pub attempt: u32,
    /// The remaining lease, ms.
    pub lease_left_ms: u64,
    /// When a retry makes sense, ms from now.
    pub retry_after_ms: u64,
}
converts!(InFlight <=> protocol::InFlight { attempt, lease_left_ms, retry_after_ms } added { revision });

/// This key was used for a different request.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Mismatch {
    /// Whether the fingerprints were made by different algorithms.
    pub algorithm: bool,
    /// The caller's own named fields that differ, if policy allows naming them.
    pub fields: Vec<String>,
}
converts!(Mismatch <=> protocol::Mismatch { algorithm, fields } added { revision });

/// The operation may have happened.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct InDoubtReply {
    /// The token in doubt, needed to resolve it.
    pub token: Token,
    /// The number of the attempt in doubt.
    pub attempt: u32,
    /// When the lease lapsed, or the holder reported that it does not know the outcome.
    pub since: LogTime,
    /// The recovery point; empty if there is none.
    pub checkpoint: Blob,
}
converts!(InDoubtReply <=> protocol::InDoubtReply { token, attempt, since, checkpoint } added { revision });
