//! The replies to verbs.

use crate::bytes::Blob;
use crate::error::Refusal;
use crate::flow::{FlowGrant, StepReply, Stopped};
use crate::outcome::{Metadata, Outcome, OutcomeClass, Payload, encode_parts};
use crate::portable::ExportPage;
use crate::text::Trace;
use crate::time::LogTime;
use crate::token::Token;
use crate::view::{Page, StateKind, View};
use crate::{fields_except, tagged};
use bincode::de::Decoder;
use bincode::de::read::Reader;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};

/// A reply with its witness. Errors that never reached a shard have no witness.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Answer {
    /// The reply.
    pub reply: Reply,
    /// The log position that the reply is based on.
    pub witness: Option<Witness>,
}

impl Answer {
    /// A refusal without a witness.
    #[must_use]
    pub fn refused(refusal: Refusal) -> Self {
        Self { reply: Reply::Error(refusal), witness: None }
    }
}

/// The log position that a reply is based on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Witness {
    /// The shard.
    pub shard: u32,
    /// The log index: of the command's entry if it was applied, of the last applied entry if it was read.
    pub index: u64,
    /// The position inside that entry; 0 for a read.
    pub position: u32,
    /// The shard's log time there.
    pub time: LogTime,
    /// Whether it was applied or read.
    pub basis: Basis,
}

/// How a reply was obtained. The tags are frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Basis {
    /// The command went through the log.
    Applied,
    /// Read from applied state by a leader that confirmed its leadership after the call arrived.
    Read,
    /// Read from a follower's applied state, as the caller allowed: true at that log time.
    Stale,
}
tagged!(Basis { 1 => Applied, 2 => Read, 3 => Stale });

impl Basis {
    /// The stable name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Applied => "applied",
            Self::Read => "read",
            Self::Stale => "stale",
        }
    }
}

/// The replies of all verbs. The tags are frozen.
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
    /// claim: first sent longer ago than the store remembers keys. import: it ran longer ago than that.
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
    /// claim: a later revision has happened, or may have.
    Superseded(Superseded),
    /// claim: the current revision is not the expected one.
    RevisionConflict(RevisionConflict),
    /// import: the record was made or changed, and is in this state.
    Imported(StateKind),
    /// import: there is a record, and it stays.
    Exists(Exists),
    /// export: one page of one shard.
    Exported(ExportPage),
    /// step: what to do about the step that the holder has reached.
    Step(Box<StepReply>),
}
tagged!(Reply {
    1 => Granted(Granted), 2 => InFlight(InFlight), 3 => Mismatch(Mismatch), 4 => Ended(Ended),
    5 => InDoubt(InDoubtReply), 6 => Replayed(Replayed), 7 => Spent(SpentReply), 8 => TooOld,
    9 => Renewed(Renewed), 10 => Completed(CompletedReply), 11 => AlreadyCompleted, 12 => Conflict,
    13 => Released, 14 => Resolved, 15 => NotInDoubt, 16 => Fenced, 17 => Ignored, 18 => Forgotten,
    19 => Changed, 20 => State(Box<View>), 21 => Page(Page), 22 => Error(Refusal),
    27 => Superseded(Superseded), 28 => RevisionConflict(RevisionConflict), 29 => Imported(StateKind),
    30 => Exists(Exists), 31 => Exported(ExportPage), 33 => Step(Box<StepReply>),
} extended {
    34 => Granted(Granted).flow + marked + previous, 35 => InFlight(InFlight).flow + revision,
    36 => InDoubt(InDoubtReply).flow + revision,
    32 => Granted(Granted).marked + previous,
    23 => Granted(Granted).previous, 24 => InFlight(InFlight).revision, 25 => Mismatch(Mismatch).revision,
    26 => InDoubt(InDoubtReply).revision,
});

/// The tags of [`Reply::Granted`] above.
const GRANTED_TAGS: [u8; 4] = [1, 23, 32, 34];

impl Reply {
    /// Each [name](Self::name) with the verbs that can get that reply, except `error`, which all can get.
    pub const NAMES: [(&str, &[&str]); 27] = [
        ("granted", &["claim"]),
        ("in_flight", &["claim", "step", "complete", "release"]),
        ("mismatch", &["claim"]),
        ("ended", &["claim"]),
        ("in_doubt", &["claim", "step", "complete", "release"]),
        ("replayed", &["claim"]),
        ("spent", &["claim"]),
        ("too_old", &["claim", "import"]),
        ("superseded", &["claim"]),
        ("revision_conflict", &["claim"]),
        ("renewed", &["renew"]),
        ("completed", &["complete"]),
        ("already_completed", &["complete"]),
        ("conflict", &["complete"]),
        ("released", &["release"]),
        ("resolved", &["resolve"]),
        ("not_in_doubt", &["resolve"]),
        ("fenced", &["renew", "step", "complete", "release"]),
        ("ignored", &["renew", "complete", "release"]),
        ("forgotten", &["forget"]),
        ("changed", &["forget", "resolve"]),
        ("state", &["get"]),
        ("page", &["list"]),
        ("imported", &["import"]),
        ("exists", &["import"]),
        ("exported", &["export"]),
        ("step", &["step"]),
    ];

    /// The names of the replies to a verb, except `error`.
    pub fn names_for(verb: &str) -> impl Iterator<Item = &'static str> {
        Self::NAMES.into_iter().filter(move |(_, verbs)| verbs.contains(&verb)).map(|(name, _)| name)
    }

    /// The stable name in snake_case, as used in JSON, metrics and the command line.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Granted(_) => "granted",
            Self::InFlight(_) => "in_flight",
            Self::Mismatch(_) => "mismatch",
            Self::Ended(_) => "ended",
            Self::InDoubt(_) => "in_doubt",
            Self::Replayed(_) => "replayed",
            Self::Spent(_) => "spent",
            Self::TooOld => "too_old",
            Self::Renewed(_) => "renewed",
            Self::Completed(_) => "completed",
            Self::AlreadyCompleted => "already_completed",
            Self::Conflict => "conflict",
            Self::Released => "released",
            Self::Resolved => "resolved",
            Self::NotInDoubt => "not_in_doubt",
            Self::Fenced => "fenced",
            Self::Ignored => "ignored",
            Self::Forgotten => "forgotten",
            Self::Changed => "changed",
            Self::State(_) => "state",
            Self::Page(_) => "page",
            Self::Error(_) => "error",
            Self::Superseded(_) => "superseded",
            Self::RevisionConflict(_) => "revision_conflict",
            Self::Imported(_) => "imported",
            Self::Exists(_) => "exists",
            Self::Exported(_) => "exported",
            Self::Step(_) => "step",
        }
    }
}

/// The right to run.
#[derive(Clone, Debug, PartialEq, Eq)]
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
    /// For a claim with a revision: the highest one that succeeded before, if the record has one.
    pub previous: Option<u64>,
    /// Whether the no-return mark of this attempt is stored.
    pub marked: bool,
    /// For the claim of a flow: what its holder must know of that.
    pub flow: Option<Box<FlowGrant>>,
}
fields_except!(Granted {
    token, attempt, lease_ms, lease_left_ms, checkpoint, takeover, prior_mark, recovered, shadow_of by decode_shadow_of,
} previous, marked, flow);

/// Decodes the reply of a shadow. A grant is rejected by its tag before it is decoded: otherwise, endlessly nested
/// replies could exhaust the decoder's stack.
fn decode_shadow_of<D: Decoder>(decoder: &mut D) -> Result<Option<Box<Reply>>, DecodeError> {
    if !bool::decode(decoder)? {
        return Ok(None);
    }
    match decoder.reader().peek_read(1) {
        Some([tag]) if !GRANTED_TAGS.contains(tag) => Ok(Some(Box::new(Reply::decode(decoder)?))),
        _ => Err(DecodeError::Other("shadow_of")),
    }
}

/// Another caller is running the operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InFlight {
    /// The number of the running attempt.
    pub attempt: u32,
    /// The remaining lease, ms.
    pub lease_left_ms: u64,
    /// When a retry makes sense, ms from now.
    pub retry_after_ms: u64,
    /// The revision that is running, which may be another than the caller's.
    pub revision: Option<u64>,
    /// For a call of a flow: why that is unfinished, although nobody holds it.
    pub flow: Option<Box<Stopped>>,
}
fields_except!(InFlight { attempt, lease_left_ms, retry_after_ms } revision, flow);

/// This key was used for a different request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mismatch {
    /// Whether the fingerprints were made by different algorithms.
    pub algorithm: bool,
    /// The caller's own named fields that differ, if policy allows naming them.
    pub fields: Vec<String>,
    /// Whether only one of claim and record has revisions.
    pub revision: bool,
}
fields_except!(Mismatch { algorithm, fields } revision);

/// A later revision has happened, or may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Superseded {
    /// The highest revision that succeeded, if any.
    pub current: Option<u64>,
}

/// The current revision is not the expected one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RevisionConflict {
    /// The highest revision that succeeded.
    pub current: u64,
}

/// The record that an import found, and left as it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Exists {
    /// Its state.
    pub state: StateKind,
    /// Whether request and outcome agree with the imported ones. If not, the operation may have run twice.
    pub same: bool,
}

/// How a call's own claim ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ended {
    /// It was released (by its holder, or by a resolve).
    Released,
    /// Its lease lapsed.
    Lapsed,
}
tagged!(Ended { 1 => Released, 2 => Lapsed });

/// The operation may have happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InDoubtReply {
    /// The token in doubt, needed to resolve it.
    pub token: Token,
    /// The number of the attempt in doubt.
    pub attempt: u32,
    /// When the lease lapsed, or the holder reported that it does not know the outcome.
    pub since: LogTime,
    /// The recovery point; empty if there is none, or if it belongs to another revision than the caller's.
    pub checkpoint: Blob,
    /// The revision in doubt, which may be another than the caller's.
    pub revision: Option<u64>,
    /// For a call of a flow: what is in doubt.
    pub flow: Option<Box<Stopped>>,
}
fields_except!(InDoubtReply { token, attempt, since, checkpoint } revision, flow);

/// The operation ran; this is its result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replayed {
    /// How it ended.
    pub class: OutcomeClass,
    /// Its result, or that it was not stored.
    pub result: Payload,
    /// Metadata of the result.
    pub metadata: Metadata,
    /// When it completed.
    pub completed_at: LogTime,
    /// Until when it is replayed.
    pub expires_at: LogTime,
    /// The attempt that completed it.
    pub attempt: u32,
    /// The trace of the incarnation's first grant.
    pub first_trace: Option<Trace>,
}

impl Encode for Replayed {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        encode_parts((self.class, &self.result, &self.metadata), encoder)?;
        self.completed_at.encode(encoder)?;
        self.expires_at.encode(encoder)?;
        self.attempt.encode(encoder)?;
        self.first_trace.encode(encoder)
    }
}

impl<Context> Decode<Context> for Replayed {
    fn decode<D: Decoder<Context = Context>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let Outcome { class, result, metadata } = Decode::decode(decoder)?;
        Ok(Self {
            class,
            result,
            metadata,
            completed_at: Decode::decode(decoder)?,
            expires_at: Decode::decode(decoder)?,
            attempt: Decode::decode(decoder)?,
            first_trace: Decode::decode(decoder)?,
        })
    }
}
bincode::impl_borrow_decode!(Replayed);

/// The operation ran; its result has expired.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SpentReply {
    /// How it ended; `None` if it was forgotten before it ended.
    pub class: Option<OutcomeClass>,
    /// When it completed, or was forgotten.
    pub completed_at: LogTime,
}

/// The lease was extended.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Renewed {
    /// When the lease now ends, log time.
    pub deadline: LogTime,
    /// The remaining lease, ms.
    pub lease_left_ms: u64,
    /// Whether the no-return mark is set.
    pub marked: bool,
}

/// The outcome is stored.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct CompletedReply {
    /// The lease had lapsed, but no other caller had taken over.
    pub late: bool,
    /// Until when the outcome is replayed. The error of a revision never is: it leaves the record in doubt since then.
    pub expires_at: LogTime,
}
