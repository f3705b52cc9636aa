//! The contents of a log entry.
//!
//! A command is self-contained: the leader has applied the policy, clamped the requested values and stamped the log
//! time, so apply needs nothing but the record found.

use crate::address::Address;
use crate::bytes::Blob;
use crate::dated::Dated;
use crate::fingerprint::{Fields, Fingerprint};
use crate::flow::{FlowClaim, FlowVerdict, Step};
use crate::money::Money;
use crate::nonce::Nonce;
use crate::outcome::Outcome;
use crate::policy::{OnGap, Terms};
use crate::protect::Protect;
use crate::record::Record;
use crate::regions::{KnownGaps, RegionVerb};
use crate::revision::Revision;
use crate::seen_doubt::IfUnchanged;
use crate::split::SplitVerb;
use crate::text::{HolderName, Label, Principal, Reason, Trace};
use crate::time::LogTime;
use crate::token::Token;
use crate::{fields_except, tagged};
use bincode::de::Decoder;
use bincode::error::DecodeError;
use bincode::{Decode, Encode};

/// The newest command format that this code can apply. A replica that reads a newer one stops.
///
/// | format | what it added |
/// |---|---|
/// | 1 | everything not named below |
/// | 2 | a released key takes a corrected request; a late retry renews the memory; omitted results; a release that says "unknown"; corrections of a resolution |
/// | 3 | the [exact form](crate::forms) of a request decides; a released key takes a corrected request also after a mark; a record keeps the reason of a release, and [notes](crate::protect) that its value was protected; [revisions](crate::revision); imports; the mark within a claim, and giving it up; [routes](crate::regions) |
/// | 4 | a dated claim is remembered until it is too old, and is too old once an earlier policy may have forgotten it; a holder may complete after a verdict has released its claim; an erased doubt stays listed; under a route, no outcome and no run of a conflict is dropped unseen; the steps of a [split](crate::split) |
/// | 5 | a claim that says nothing about the mark lapses into doubt; the digests of a request's types decide; a new key that [lacks its id](crate::missing_id) is refused; a claim may be [dated](crate::Dated) otherwise than by `first_sent`; every [loss of records](crate::regions::losses) is a gap, which stops undated claims until it is closed; an import replaces a gap's doubt; [flows](crate::flow); a record names its holder |
///
/// Replicas of different versions must derive the same record from the same entry, byte for byte. A changed rule
/// therefore applies only from its own format on, older commands keep their old behaviour for ever, and a leader
/// proposes a format only when every node of the cluster supports it.
pub const FORMAT: u8 = 5;
/// The oldest command format, known to every version.
pub const FORMAT_OLDEST: u8 = 1;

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
#[derive(Clone, Debug, PartialEq, Eq, Encode)]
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

impl<C> Decode<C> for Command {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let (format, principal, not_after, address) = Decode::decode(decoder)?;
        let verb = Protect::recognise(Verb::decode(decoder)?, format, &principal);
        Ok(Self { format, principal, not_after, address, verb })
    }
}

bincode::impl_borrow_decode!(Command);

/// The mutating verbs. The tags are frozen.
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
    /// Make a record for what ran elsewhere.
    Import(Box<Import>),
    /// Release what the marking claim with this nonce was granted: its caller never saw the grant.
    GiveUp(Nonce),
    /// A command of the cluster itself about its routes.
    Region(RegionVerb),
    /// A command of the cluster itself that splits a shard.
    Split(Box<SplitVerb>),
    /// Decide a doubt, unless it has changed since it was read.
    ResolveSeen(Box<IfUnchanged<Resolve>>),
    /// The leader's note that a second run was stopped.
    Protect(Protect),
    /// End a step of a flow, and go on.
    Step(Box<Step>),
    /// Decide a step of a flow, or the whole of it.
    ResolveFlow(Box<FlowVerdict<Resolve>>),
}
tagged!(Verb {
    1 => Claim(Claim), 2 => Renew(Renew), 3 => Complete(Complete), 4 => Release(Release),
    5 => Resolve(Resolve), 6 => Forget(Forget), 7 => ReleaseUnknown(Release), 9 => Import(Box<Import>),
    11 => GiveUp(Nonce), 12 => Region(RegionVerb), 15 => Split(Box<SplitVerb>),
    16 => ResolveSeen(Box<IfUnchanged<Resolve>>), 22 => Step(Box<Step>), 23 => ResolveFlow(Box<FlowVerdict<Resolve>>),
} written_as { 2 => Protect } extended {
    21 => Claim(Claim).flow + holder + gaps + lacks_id + dated + forgotten_at + on_gap + mark + revision,
    20 => Claim(Claim).holder + gaps + lacks_id + dated + forgotten_at + on_gap + mark + revision,
    19 => Claim(Claim).gaps + lacks_id + dated + forgotten_at + on_gap + mark + revision,
    18 => Claim(Claim).lacks_id + dated + forgotten_at + on_gap + mark + revision,
    17 => Claim(Claim).dated + forgotten_at + on_gap + mark + revision,
    14 => Claim(Claim).forgotten_at + on_gap + mark + revision, 13 => Claim(Claim).on_gap + mark + revision,
    10 => Claim(Claim).mark + revision, 8 => Claim(Claim).revision,
});

impl Verb {
    /// The stable name.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Claim(_) => "claim",
            Self::Renew(_) => "renew",
            Self::Complete(_) => "complete",
            Self::Release(_) | Self::ReleaseUnknown(_) | Self::GiveUp(_) => "release",
            Self::Resolve(_) | Self::ResolveSeen(_) | Self::ResolveFlow(_) => "resolve",
            Self::Step(step) => step.call.name(),
            Self::Forget(_) => "forget",
            Self::Import(_) => "import",
            Self::Region(_) => "region",
            Self::Split(_) => "split",
            Self::Protect(_) => "protect",
        }
    }

    /// The first format that can carry this verb with these arguments.
    #[must_use]
    pub fn format(&self) -> u8 {
        match self {
            Self::Claim(Claim { flow: Some(_), .. } | Claim { holder: Some(_), .. })
            | Self::Step(_)
            | Self::ResolveFlow(_) => crate::flow::FORMAT,
            Self::Import(import) if import.record.needs_format_5() => crate::flow::FORMAT,
            Self::Claim(Claim { dated: Some(_), .. } | Claim { lacks_id: true, .. }) => 5,
            Self::Claim(Claim { gaps: Some(_), .. }) => crate::regions::losses::FORMAT,
            Self::Claim(Claim { revision: Some(_), .. } | Claim { mark: true, .. }) => 3,
            Self::Claim(Claim { forgotten_at: Some(_), .. }) | Self::ResolveSeen(_) => 4,
            Self::Claim(Claim { on_gap: Some(_), .. })
            | Self::Import(_)
            | Self::GiveUp(_)
            | Self::Protect(_) => 3,
            Self::Region(verb) => verb.format(),
            Self::Split(_) => crate::split::FORMAT,
            Self::Claim(_) | Self::Renew(_) | Self::Release(_) | Self::Forget(_) => FORMAT_OLDEST,
            Self::Complete(complete) => complete.outcome.format(),
            Self::Resolve(resolve) => match &resolve.verdict {
                Verdict::Complete(complete) => complete.outcome.format(),
                Verdict::Release => FORMAT_OLDEST,
                Verdict::Correct(_) => 2,
            },
            Self::ReleaseUnknown(_) => 2,
        }
    }
}

/// A claim as proposed by the leader.
#[derive(Clone, Debug, PartialEq, Eq)]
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
    /// The revision to apply, if the address names an entity.
    pub revision: Option<Revision>,
    /// Whether the grant of a first attempt sets the no-return mark.
    pub mark: bool,
    /// What it gets if it may have run in a gap, if the policy says so.
    pub on_gap: Option<OnGap>,
    /// From when on a [shorter memory](crate::cluster_history::memories) may have ended its record.
    pub forgotten_at: Option<LogTime>,
    /// What else is known about the age of the request.
    pub dated: Option<Dated>,
    /// Whether its key [lacks its id](crate::missing_id), and so must not get a new record.
    pub lacks_id: bool,
    /// What the leader knows of the gaps over its address, if there may be any.
    pub gaps: Option<Box<KnownGaps>>,
    /// The caller's host and process.
    pub holder: Option<HolderName>,
    /// The flow that it asks for, if any.
    pub flow: Option<FlowClaim>,
}
fields_except!(Claim {
    fingerprint, fields, nonce, lease_ms, first_sent, label, trace, value, name_fields, terms,
} revision, mark, on_gap, forgotten_at, dated, lacks_id, gaps, holder, flow);

/// A renewal.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Renew {
    /// The holder's token.
    pub token: Token,
    /// Increases with each renewal of a token; a delayed duplicate changes neither checkpoint nor mark.
    pub seq: u64,
    /// The lease to grant from now, clamped by policy, ms.
    pub lease_ms: u64,
    /// The new recovery point: `None` keeps the old one, an empty one clears it.
    pub checkpoint: Option<Blob>,
    /// Set the no-return mark.
    pub mark: bool,
}

/// Ends a claim with an outcome.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Complete {
    /// The holder's token.
    pub token: Token,
    /// The outcome to store.
    pub outcome: Outcome,
    /// How long the outcome is replayed, clamped by policy, ms.
    pub retention_ms: u64,
}

/// Ends a claim without an outcome.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Release {
    /// The holder's token.
    pub token: Token,
    /// The reason.
    pub reason: Option<Reason>,
}

/// A decision about a claim in doubt.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Resolve {
    /// The token that is in doubt.
    pub token: Token,
    /// The decision.
    pub verdict: Verdict,
    /// The reason.
    pub reason: Reason,
}

/// The decision of a resolve. The tags are frozen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The effect happened, with this outcome.
    Complete(VerdictComplete),
    /// The effect did not happen.
    Release,
    /// The effect happened, but with a different outcome than an earlier resolve decided.
    Correct(Correction),
}
tagged!(Verdict { 1 => Complete(VerdictComplete), 2 => Release, 3 => Correct(Correction) });

impl Verdict {
    /// The outcome decided on; `None` if the effect did not happen.
    #[must_use]
    pub fn outcome(&self) -> Option<&Outcome> {
        match self {
            Self::Complete(complete) => Some(&complete.outcome),
            Self::Correct(correction) => Some(&correction.complete.outcome),
            Self::Release => None,
        }
    }
}

/// The outcome that a resolve decides on.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct VerdictComplete {
    /// The outcome to store.
    pub outcome: Outcome,
    /// How long the outcome is replayed, clamped by policy, ms.
    pub retention_ms: u64,
}

/// An outcome that replaces the one decided by an earlier resolve.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Correction {
    /// The digest of the wrong outcome; if the stored one differs, this acts as a [`Verdict::Complete`].
    pub replaces: [u8; 16],
    /// The right outcome.
    pub complete: VerdictComplete,
}

/// What a forget leaves behind. The tags are frozen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ForgetMode {
    /// Delete payload, label, trace and fields; keep the memory that the key was used.
    #[default]
    Erase,
    /// Delete everything, so that the operation may run again.
    Reset,
}
tagged!(ForgetMode { 1 => Erase, 2 => Reset });

/// Deletes what is stored.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Forget {
    /// Applies only if this is the record's last token.
    pub token: Token,
    /// What to leave behind.
    pub mode: ForgetMode,
    /// Whether a running claim is deleted too.
    pub force: bool,
    /// The reason, for the audit log.
    pub reason: Reason,
}

/// Makes a record for what ran elsewhere.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Import {
    /// The record under the leader's policy, without a token.
    pub record: Record,
    /// Only answer, and change nothing.
    pub dry_run: bool,
}
