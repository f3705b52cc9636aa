//! The parts of a record that get and list return.

mod bytes;

use crate::address::Address;
use crate::bytes::Blob;
use crate::flow::{FlowView, StepKey};
use crate::holder::Holder;
use crate::money::Money;
use crate::outcome::{Outcome, OutcomeClass};
use crate::resolution::Resolution;
use crate::revision::Revisions;
use crate::tagged;
use crate::text::{Label, Reason, Trace};
use crate::time::LogTime;
use crate::token::Token;
use bincode::{Decode, Encode};

/// The state of an address at a log time. The tags are frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum StateKind {
    /// There is no record.
    Absent,
    /// A caller is running the operation.
    Claimed,
    /// No caller holds it; the next claim takes it over.
    Open,
    /// The operation may have happened.
    InDoubt,
    /// It ran, and the result is stored.
    Completed,
    /// It ran; the result has expired.
    Spent,
}
tagged!(StateKind { 1 => Absent, 2 => Claimed, 3 => Open, 4 => InDoubt, 5 => Completed, 6 => Spent });

impl StateKind {
    /// Every state.
    pub const ALL: [Self; 6] =
        [Self::Absent, Self::Claimed, Self::Open, Self::InDoubt, Self::Completed, Self::Spent];

    /// Whether no holder and no outcome is there, so that the reason of a release explains the state.
    pub(crate) fn has_release_reason(self) -> bool {
        matches!(self, Self::Open | Self::InDoubt)
    }

    /// The stable name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Absent => "absent",
            Self::Claimed => "claimed",
            Self::Open => "open",
            Self::InDoubt => "in_doubt",
            Self::Completed => "completed",
            Self::Spent => "spent",
        }
    }
}

/// A record as returned by get: state, token and times; the rest only for a caller with the same fingerprint or the
/// reader role.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct View {
    /// The state.
    pub state: StateKind,
    /// The last token; [`Token::NONE`] if absent.
    pub token: Token,
    /// The number of the last attempt; 0 if absent.
    pub attempt: u32,
    /// When that state began; for a spent record, when it completed or was forgotten.
    pub since: Option<LogTime>,
    /// When that state ends without a command: the end of the lease, the retention or the memory. A doubt has no end, also
    /// once it is erased and so spent.
    pub until: Option<LogTime>,
    /// Claimed, open, in doubt: whether the (last) attempt was marked.
    pub marked: bool,
    /// How it ended, once completed or spent; only if the caller may see the detail.
    pub class: Option<OutcomeClass>,
    /// The part that only authorised callers see.
    pub detail: Option<ViewDetail>,
    /// Its numbers, if it has revisions.
    pub revisions: Option<Revisions>,
    /// Whether an import made it, and nothing has been granted since.
    pub imported: bool,
}

impl View {
    /// Why the last holder released its claim, if the record is open or in doubt because of that.
    #[must_use]
    pub fn release_reason(&self) -> Option<&str> {
        self.detail.as_ref()?.release_reason.as_ref().map(Reason::as_str)
    }

    /// Its steps, if it is a flow that has not ended and the caller may see that.
    #[must_use]
    pub fn flow(&self) -> Option<&FlowView> {
        self.detail.as_ref()?.flow.as_deref()
    }

    /// The outcome of the operation, if it is stored and the caller may see it.
    #[must_use]
    pub fn outcome(&self) -> Option<&Outcome> {
        self.detail.as_ref()?.outcome.as_ref()
    }
}

/// The part of a record that needs the matching fingerprint or the reader role.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ViewDetail {
    /// The outcome, while it is stored.
    pub outcome: Option<Outcome>,
    /// Open, in doubt: why the last holder released its claim.
    pub release_reason: Option<Reason>,
    /// The recovery point; empty if there is none.
    pub checkpoint: Blob,
    /// The last claim's label.
    pub label: Option<Label>,
    /// The trace of the incarnation's first grant.
    pub first_trace: Option<Trace>,
    /// The value at stake.
    pub value: Option<Money>,
    /// The last resolution.
    pub resolution: Option<Resolution>,
    /// Its steps, if it is a flow that has not ended.
    pub flow: Option<Box<FlowView>>,
    /// Who got the last grant, until it ends.
    pub holder: Option<Box<Holder>>,
}

/// One row of a listing.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Row {
    /// The record's address.
    pub address: Address,
    /// The record, without outcome and checkpoint.
    pub view: View,
}

impl Row {
    /// For a doubt: the key that its work, or its step, got for the provider.
    #[must_use]
    pub fn step_key(&self) -> Option<StepKey> {
        let step = self.view.flow().and_then(FlowView::step_in_doubt).map_or("", |name| name.as_str());
        let revision = self.view.revisions.map(|it| it.last);
        (self.view.state == StateKind::InDoubt).then(|| StepKey::of(&self.address, revision, step))
    }
}

/// One page of one shard's listing, in canonical order.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Page {
    /// The rows; at most 1000.
    pub rows: Vec<Row>,
    /// Where the next page starts; `None` at the end. (A filtered page may be short without being the last.)
    pub next: Option<Address>,
}
