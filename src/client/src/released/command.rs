//! The contents of a log entry. No method of the client takes or returns one.

use super::converts;
use bincode::{Decode, Encode};
use hapax_core::command as protocol;
use hapax_core::{Address, Fields, Fingerprint, Label, LogTime, Money, Nonce, Principal, Terms, Trace};

pub use hapax_core::command::{
    Complete, Correction, FORMAT, FORMAT_OLDEST, Forget, ForgetMode, Release, Renew, Resolve, Verdict,
    VerdictComplete,
};

/// The commands of one log entry, under one log time. A batch without commands is a tick: it only advances the log
/// time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Batch {
    /// The leader's stamp; apply clamps it so that log time never goes backwards.
    pub time: LogTime,
    /// The commands, in the order in which they are applied; at most 512.
    pub commands: Vec<Command>,
}

/// One verb on one address.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Command {
    /// The command format; see [`FORMAT`].
    pub format: u8,
    /// The authenticated caller; empty if authentication is off.
    pub principal: Principal,
    /// The command has no effect after this log time.
    pub not_after: Option<LogTime>,
    /// The record.
    pub address: Address,
    /// What to do.
    pub verb: Verb,
}

/// The mutating verbs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verb {
    /// Ask for the right to run.
    Claim(Claim),
    /// Extend a claim, move its recovery point, set its mark.
    Renew(Renew),
    /// End a claim with an outcome.
    Complete(Complete),
    /// End a claim without one.
    Release(Release),
    /// Decide the outcome of a claim in doubt.
    Resolve(Resolve),
    /// Delete what is stored.
    Forget(Forget),
    /// End a claim whose effect may or may not have happened: it becomes in doubt at once.
    ReleaseUnknown(Release),
}
hapax_core::tagged!(Verb {
    1 => Claim(Claim), 2 => Renew(Renew), 3 => Complete(Complete), 4 => Release(Release),
    5 => Resolve(Resolve), 6 => Forget(Forget), 7 => ReleaseUnknown(Release),
});

impl From<Verb> for protocol::Verb {
    fn from(verb: Verb) -> Self {
        match verb {
            Verb::Claim(it) => Self::Claim(it.into()),
            Verb::Renew(it) => Self::Renew(it),
            Verb::Complete(it) => Self::Complete(it),
            Verb::Release(it) => Self::Release(it),
            Verb::Resolve(it) => Self::Resolve(it),
            Verb::Forget(it) => Self::Forget(it),
            Verb::ReleaseUnknown(it) => Self::ReleaseUnknown(it),
        }
    }
}

impl Verb {
    /// The stable name.
    #[must_use]
    pub fn name(&self) -> &'static str {
        protocol::Verb::from(self.clone()).name()
    }

    /// The first format that can carry this verb with these arguments.
    #[must_use]
    pub fn format(&self) -> u8 {
        protocol::Verb::from(self.clone()).format()
    }
}

/// A claim as proposed by the leader.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Claim {
    /// Identifies the request.
    pub fingerprint: Fingerprint,
    /// Per-field digests; may be empty.
    pub fields: Fields,
    /// Identifies the logical call.
    pub nonce: Nonce,
    /// The lease to grant, clamped by policy, ms.
    pub lease_ms: u64,
    /// When the caller first sent this logical request, if it reported that.
    pub first_sent: Option<LogTime>,
    /// Free text for operators.
    pub label: Option<Label>,
    /// The caller's trace parent.
    pub trace: Option<Trace>,
    /// The value at stake.
    pub value: Option<Money>,
    /// Whether a mismatch names the fields that differ.
    pub name_fields: bool,
    /// The policy values under which the claim is granted; the mode decides whether it is a shadow.
    pub terms: Terms,
}
converts!(Claim <=> protocol::Claim {
    fingerprint, fields, nonce, lease_ms, first_sent, label, trace, value, name_fields, terms
} added { revision, mark, on_gap, forgotten_at });
