//! A caller's request, before the leader applies the policy.

use crate::address::{Address, Operation};
use crate::bytes::Blob;
use crate::command::{FORMAT_OLDEST, ForgetMode};
use crate::dated::Dated;
use crate::error::{ErrorCode, Refusal};
use crate::fingerprint::{Fields, Fingerprint};
use crate::flow::{FlowAsk, FlowVerdict, FlowsAsk, StepAsk};
use crate::formats::FormatRules;
use crate::limits;
use crate::money::Money;
use crate::nonce::Nonce;
use crate::outcome::Outcome;
use crate::portable::{Portable, PortableState};
use crate::revision::Revision;
use crate::seen_doubt::IfUnchanged;
pub use crate::tenants::Tenants;
use crate::text::{HolderName, Label, Reason, Trace};
use crate::time::LogTime;
use crate::token::Token;
use crate::view::StateKind;
use crate::{fields_except, tagged};
use bincode::{Decode, Encode};
use std::borrow::Cow;

/// One verb as sent by a caller.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Request {
    /// A mutating verb has no effect after this log time.
    pub not_after: Option<LogTime>,
    /// The verb and its arguments.
    pub ask: Ask,
}

impl Request {
    /// The request for nodes that know command formats up to `format`. Until all nodes know format 5, a cluster decides as
    /// format 4 does, and a claim goes without the members that only format 5 reads.
    #[must_use]
    pub fn in_format(&self, format: u8) -> Cow<'_, Self> {
        let dates = |format| FormatRules::of(format).dates_by_queue();
        match &self.ask {
            Ask::Claim(ask) if !dates(format) && dates(self.ask.format()) => {
                let ask = Ask::Claim(ClaimAsk {
                    resumable: false,
                    dated: None,
                    is_lasting: false,
                    holder: None,
                    ..ask.clone()
                });
                Cow::Owned(Self { not_after: self.not_after, ask })
            }
            _ => Cow::Borrowed(self),
        }
    }
}

/// The verbs. The tags are frozen.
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
    /// Make a record for what ran elsewhere.
    Import(ImportAsk),
    /// Read a range of one shard, with all that an import needs.
    Export(ExportAsk),
    /// Release what a marking claim was granted, for a caller that never saw the grant.
    GiveUp(GiveUpAsk),
    /// Decide a doubt, unless it has changed since it was read.
    ResolveSeen(Box<IfUnchanged<ResolveAsk>>),
    /// End a step of a flow, and go on.
    Step(Box<StepAsk>),
    /// Decide a step of a flow, or the whole of it.
    ResolveFlow(Box<FlowVerdict<ResolveAsk>>),
    /// Read the unfinished flows in a range of one shard.
    Flows(FlowsAsk),
}
tagged!(Ask {
    1 => Claim(ClaimAsk), 2 => Renew(RenewAsk), 3 => Complete(CompleteAsk), 4 => Release(ReleaseAsk),
    5 => Resolve(ResolveAsk), 6 => Forget(ForgetAsk), 7 => Get(GetAsk), 8 => List(ListAsk),
    9 => ReleaseUnknown(ReleaseAsk), 10 => Correct(CorrectAsk), 12 => Import(ImportAsk), 13 => Export(ExportAsk),
    15 => GiveUp(GiveUpAsk), 16 => ResolveSeen(Box<IfUnchanged<ResolveAsk>>),
    22 => Step(Box<StepAsk>), 23 => ResolveFlow(Box<FlowVerdict<ResolveAsk>>), 24 => Flows(FlowsAsk),
} extended {
    21 => Claim(ClaimAsk).flow + holder + is_lasting + dated + resumable + mark + revision,
    20 => Claim(ClaimAsk).holder + is_lasting + dated + resumable + mark + revision,
    19 => Claim(ClaimAsk).is_lasting + dated + resumable + mark + revision,
    18 => Claim(ClaimAsk).dated + resumable + mark + revision, 17 => Claim(ClaimAsk).resumable + mark + revision,
    14 => Claim(ClaimAsk).mark + revision, 11 => Claim(ClaimAsk).revision,
});

impl Ask {
    /// Whether it extends or ends a claim. Overload refuses these last.
    #[must_use]
    pub fn is_of_holder(&self) -> bool {
        matches!(
            self,
            Self::Renew(_)
                | Self::Complete(_)
                | Self::Release(_)
                | Self::ReleaseUnknown(_)
                | Self::GiveUp(_)
                | Self::Step(_)
        )
    }

    /// The stable name of the verb.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Claim(_) => "claim",
            Self::Renew(_) => "renew",
            Self::Complete(_) => "complete",
            Self::Release(_) | Self::ReleaseUnknown(_) | Self::GiveUp(_) => "release",
            Self::Resolve(_) | Self::Correct(_) | Self::ResolveSeen(_) | Self::ResolveFlow(_) => "resolve",
            Self::Step(ask) => ask.call.name(),
            Self::Forget(_) => "forget",
            Self::Get(_) => "get",
            Self::List(_) | Self::Flows(_) => "list",
            Self::Import(_) => "import",
            Self::Export(_) => "export",
        }
    }

    /// The address of the record; `None` for a listing or an export.
    #[must_use]
    pub fn address(&self) -> Option<&Address> {
        match self {
            Self::Claim(ask) => Some(&ask.address),
            Self::Renew(ask) => Some(&ask.address),
            Self::Complete(ask) => Some(&ask.address),
            Self::Release(ask) | Self::ReleaseUnknown(ask) => Some(&ask.address),
            Self::Resolve(ask) => Some(&ask.address),
            Self::Forget(ask) => Some(&ask.address),
            Self::Get(ask) => Some(&ask.address),
            Self::Correct(ask) => Some(&ask.address),
            Self::Import(ask) => Some(&ask.address),
            Self::ResolveSeen(ask) => Some(&ask.resolve.address),
            Self::GiveUp(ask) => Some(&ask.address),
            Self::Step(ask) => Some(&ask.address),
            Self::ResolveFlow(ask) => Some(&ask.resolve.address),
            Self::List(_) | Self::Export(_) | Self::Flows(_) => None,
        }
    }

    /// The range of a listing or an export.
    #[must_use]
    pub fn range(&self) -> Option<&ListAsk> {
        match self {
            Self::List(list) | Self::Export(ExportAsk { list, .. }) | Self::Flows(FlowsAsk { list, .. }) => {
                Some(list)
            }
            _ => None,
        }
    }

    /// The same, to change it.
    pub fn range_mut(&mut self) -> Option<&mut ListAsk> {
        match self {
            Self::List(list) | Self::Export(ExportAsk { list, .. }) | Self::Flows(FlowsAsk { list, .. }) => {
                Some(list)
            }
            _ => None,
        }
    }

    /// The first command format that supports it.
    #[must_use]
    pub fn format(&self) -> u8 {
        match self {
            Self::Claim(ClaimAsk { flow: Some(_), .. } | ClaimAsk { holder: Some(_), .. })
            | Self::Import(ImportAsk { record: Portable { state: PortableState::Flow(_), .. }, .. })
            | Self::Step(_)
            | Self::ResolveFlow(_)
            | Self::Flows(_) => crate::flow::FORMAT,
            Self::Complete(ask) => ask.outcome.format(),
            Self::Resolve(ask) => ask.outcome.as_ref().map_or(FORMAT_OLDEST, Outcome::format),
            Self::ReleaseUnknown(_) | Self::Correct(_) => 2,
            Self::List(ListAsk { tenants: Tenants::All, .. }) => 3,
            Self::Claim(ask) if ask.resumable || ask.dated.is_some() || ask.is_lasting => 5,
            Self::Claim(ClaimAsk { revision: Some(_), .. } | ClaimAsk { mark: true, .. }) => 3,
            Self::Import(_) | Self::Export(_) | Self::GiveUp(_) => 3,
            Self::ResolveSeen(_) => 4,
            Self::Claim(_)
            | Self::Renew(_)
            | Self::Release(_)
            | Self::Forget(_)
            | Self::Get(_)
            | Self::List(_) => FORMAT_OLDEST,
        }
    }

    /// Checks that nodes which know command formats up to `format` support it.
    ///
    /// # Errors
    /// A definite [`Refusal`] with code `version`.
    pub fn check_format(&self, format: u8) -> Result<(), Refusal> {
        if self.format() <= format {
            return Ok(());
        }
        let text = "not supported until every node of the cluster runs a version that knows it";
        Err(Refusal::definite(ErrorCode::Version, text))
    }

    /// The shard that answers in a cluster of `shards` data shards.
    #[must_use]
    pub fn shard(&self, shards: u32) -> u32 {
        match self.range() {
            Some(range) => range.shard,
            None => self.address().map_or(0, |address| address.shard(shards)),
        }
    }
}

/// Ask for the right to run.
#[derive(Clone, Debug, PartialEq, Eq)]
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
    /// The revision to apply, if the address names an entity.
    pub revision: Option<Revision>,
    /// Whether the grant of a first attempt sets the no-return mark, unless the call has waited. Needs `not_after`, and a
    /// caller that [gives up](GiveUpAsk).
    pub mark: bool,
    /// Whether its holder sets the mark before any effect, so that another caller may take over until then. Without this or
    /// `mark`, a lapse leaves the claim in doubt, unless the policy says `always_takeover`.
    pub resumable: bool,
    /// What else is known about the age of the request.
    pub dated: Option<Dated>,
    /// Whether the key is remembered for as long as possible, unless the policy has a shorter memory than the default one.
    pub is_lasting: bool,
    /// The caller's host and process, for operators.
    pub holder: Option<HolderName>,
    /// Makes it the claim of a flow, or of a one-step form. It then has no mark.
    pub flow: Option<FlowAsk>,
}
fields_except!(ClaimAsk {
    address, fingerprint, fields, nonce, lease_ms, wait_ms, first_sent, label, trace, value,
} revision, mark, resumable, dated, is_lasting, holder, flow);

/// Extend a claim, move its recovery point, set its mark.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RenewAsk {
    /// The record.
    pub address: Address,
    /// The holder's token.
    pub token: Token,
    /// Increases with each renewal of a token.
    pub seq: u64,
    /// The requested lease from now, ms; defaults to the policy's.
    pub lease_ms: Option<u64>,
    /// The new recovery point, at most 4 KiB: `None` keeps the old one, an empty one clears it.
    pub checkpoint: Option<Blob>,
    /// Set the no-return mark.
    pub mark: bool,
}

/// End a claim with an outcome.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct CompleteAsk {
    /// The record.
    pub address: Address,
    /// The holder's token.
    pub token: Token,
    /// The outcome to store.
    pub outcome: Outcome,
    /// How long the outcome is replayed, ms; defaults to the policy's retention for its class.
    pub retention_ms: Option<u64>,
}

/// End a claim without an outcome.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ReleaseAsk {
    /// The record.
    pub address: Address,
    /// The holder's token.
    pub token: Token,
    /// The reason.
    pub reason: Option<Reason>,
}

/// Release what a marking claim was granted, for a caller that never saw the grant and never acts on its nonce again.
///
/// A copy of the claim may be granted until its `not_after`. So the caller repeats this until the witness of an answer is later.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct GiveUpAsk {
    /// The record.
    pub address: Address,
    /// The nonce of the claim.
    pub nonce: Nonce,
}

/// Decide the outcome of a claim in doubt.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ResolveAsk {
    /// The record.
    pub address: Address,
    /// The token that is in doubt.
    pub token: Token,
    /// The outcome; `None` if the effect did not happen.
    pub outcome: Option<Outcome>,
    /// How long the outcome is replayed, ms; defaults to the policy's retention for its class.
    pub retention_ms: Option<u64>,
    /// The reason.
    pub reason: Reason,
}

/// Replace the outcome decided by an earlier resolve. If there is none, this is treated like [`ResolveAsk`].
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct CorrectAsk {
    /// The record.
    pub address: Address,
    /// The token that was in doubt.
    pub token: Token,
    /// The digest of the wrong outcome, as [`Outcome::digest`] computes it for the outcome that get returns.
    pub replaces: [u8; 16],
    /// The right outcome.
    pub outcome: Outcome,
    /// How long the outcome is replayed, ms; defaults to the policy's retention for its class. Never ends earlier than
    /// the wrong outcome would have.
    pub retention_ms: Option<u64>,
    /// The reason.
    pub reason: Reason,
}

/// Delete what is stored.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ForgetAsk {
    /// The record.
    pub address: Address,
    /// Applies only if this is the record's last token.
    pub token: Token,
    /// What to leave behind.
    pub mode: ForgetMode,
    /// Whether a running claim is deleted too.
    pub force: bool,
    /// The reason.
    pub reason: Reason,
}

/// Read one record.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct GetAsk {
    /// The record.
    pub address: Address,
    /// If it matches the record's, the reply includes the detail.
    pub fingerprint: Option<Fingerprint>,
    /// How long the call may wait while a claim runs, ms; clamped to 60 s.
    pub wait_ms: u64,
    /// Whether a follower may answer for a completed record from its own state, labelled stale.
    pub stale: bool,
}

/// Read a range of one shard.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ListAsk {
    /// The shard.
    pub shard: u32,
    /// The tenants whose records to list.
    pub tenants: Tenants,
    /// List only this operation; all operations if `None`.
    pub operation: Option<Operation>,
    /// List only records in this state; all states if `None`.
    pub state: Option<StateKind>,
    /// Resume after this address.
    pub after: Option<Address>,
    /// The maximum number of rows; clamped to 1000.
    pub limit: u32,
}

impl ListAsk {
    /// The first page of all records of a data shard. Set the other fields to narrow it or to continue.
    #[must_use]
    pub fn of_all_tenants(shard: u32) -> Self {
        Self {
            shard,
            tenants: Tenants::All,
            operation: None,
            state: None,
            after: None,
            limit: limits::LIST_ROWS,
        }
    }
}

/// Make a record for what ran elsewhere.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ImportAsk {
    /// The record's address.
    pub address: Address,
    /// The record.
    pub record: Portable,
    /// How long the key is remembered after its retention, ms, if that is longer than the policy says.
    pub remember_ms: Option<u64>,
    /// Only answer, and change nothing.
    pub dry_run: bool,
}

/// Read a range of one shard, with all that an import needs.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ExportAsk {
    /// The range. Its state is the exported one: a marked claim is in doubt.
    pub list: ListAsk,
    /// Export only records whose state began at this time or later.
    pub since: Option<LogTime>,
}
