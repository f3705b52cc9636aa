//! A caller's request.

use super::converts;
use bincode::{Decode, Encode};
use hapax_core::{Address, Fields, Fingerprint, Label, LogTime, Money, Nonce, Refusal, Trace};

pub use hapax_core::request::{
    CompleteAsk, CorrectAsk, ForgetAsk, GetAsk, ListAsk, ReleaseAsk, RenewAsk, ResolveAsk,
};

/// One verb as sent by a caller.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Request {
    /// A mutating verb has no effect after this log time.
    pub not_after: Option<LogTime>,
    /// The verb and its arguments.
    pub ask: Ask,
}

impl From<Request> for hapax_core::Request {
    fn from(Request { not_after, ask }: Request) -> Self {
        Self { not_after, ask: ask.into() }
    }
}

/// The verbs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ask {
    /// Ask for the right to run.
    Claim(ClaimAsk),
    /// Extend a claim, move its recovery point, set its mark.
    Renew(RenewAsk),
    /// End a claim with an outcome.
    Complete(CompleteAsk),
    /// End a claim without one.
    Release(ReleaseAsk),
    /// Decide the outcome of a claim in doubt.
    Resolve(ResolveAsk),
    /// Delete what is stored.
    Forget(ForgetAsk),
    /// Read one record.
    Get(GetAsk),
    /// Read a range of one shard.
    List(ListAsk),
    /// End a claim whose effect may or may not have happened: it becomes in doubt at once.
    ReleaseUnknown(ReleaseAsk),
    /// Replace the outcome decided by an earlier resolve.
    Correct(CorrectAsk),
}
hapax_core::tagged!(Ask {
    1 => Claim(ClaimAsk), 2 => Renew(RenewAsk), 3 => Complete(CompleteAsk), 4 => Release(ReleaseAsk),
    5 => Resolve(ResolveAsk), 6 => Forget(ForgetAsk), 7 => Get(GetAsk), 8 => List(ListAsk),
    9 => ReleaseUnknown(ReleaseAsk), 10 => Correct(CorrectAsk),
});

impl From<Ask> for hapax_core::Ask {
    fn from(ask: Ask) -> Self {
        match ask {
            Ask::Claim(ask) => Self::Claim(ask.into()),
            Ask::Renew(ask) => Self::Renew(ask),
            Ask::Complete(ask) => Self::Complete(ask),
            Ask::Release(ask) => Self::Release(ask),
            Ask::Resolve(ask) => Self::Resolve(ask),
            Ask::Forget(ask) => Self::Forget(ask),
            Ask::Get(ask) => Self::Get(ask),
            Ask::List(ask) => Self::List(ask),
            Ask::ReleaseUnknown(ask) => Self::ReleaseUnknown(ask),
            Ask::Correct(ask) => Self::Correct(ask),
        }
    }
}

impl Ask {
    /// The stable name of the verb.
    #[must_use]
    pub fn name(&self) -> &'static str {
        self.to_core().name()
    }

    /// The address of the record; `None` for a listing.
    #[must_use]
    pub fn address(&self) -> Option<&Address> {
        match self {
            Self::Claim(ClaimAsk { address, .. })
            | Self::Renew(RenewAsk { address, .. })
            | Self::Complete(CompleteAsk { address, .. })
            | Self::Release(ReleaseAsk { address, .. })
            | Self::ReleaseUnknown(ReleaseAsk { address, .. })
            | Self::Resolve(ResolveAsk { address, .. })
            | Self::Correct(CorrectAsk { address, .. })
            | Self::Forget(ForgetAsk { address, .. })
            | Self::Get(GetAsk { address, .. }) => Some(address),
            Self::List(_) => None,
        }
    }

    /// The first command format that supports it.
    #[must_use]
    pub fn format(&self) -> u8 {
        self.to_core().format()
    }

    /// Checks that nodes which know command formats up to `format` support it.
    ///
    /// # Errors
    /// A definite [`Refusal`] with code `version`.
    pub fn check_format(&self, format: u8) -> Result<(), Refusal> {
        self.to_core().check_format(format)
    }

    /// The shard that answers in a cluster of `shards` data shards.
    #[must_use]
    pub fn shard(&self, shards: u32) -> u32 {
        self.to_core().shard(shards)
    }

    fn to_core(&self) -> hapax_core::Ask {
        self.clone().into()
    }
}

/// Ask for the right to run.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ClaimAsk {
    /// The record.
    pub address: Address,
    /// Identifies the request; optional only if policy says so.
    pub fingerprint: Option<Fingerprint>,
    /// Per-field digests; may be empty.
    pub fields: Fields,
    /// Identifies the logical call.
    pub nonce: Nonce,
    /// The requested lease, ms; defaults to the policy's.
    pub lease_ms: Option<u64>,
    /// How long the call may wait while another caller runs, ms; clamped to 60 s.
    pub wait_ms: u64,
    /// When the caller first sent this logical request.
    pub first_sent: Option<LogTime>,
    /// Free text for operators.
    pub label: Option<Label>,
    /// The caller's trace parent.
    pub trace: Option<Trace>,
    /// The value at stake.
    pub value: Option<Money>,
}
converts!(ClaimAsk <=> hapax_core::request::ClaimAsk {
    address, fingerprint, fields, nonce, lease_ms, wait_ms, first_sent, label, trace, value
} added { revision, mark });
