//! What the judge is shown of a run: plain data, without a type of the product. Times are ms of the simulation.

use std::collections::{BTreeMap, BTreeSet};

/// How callers use a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// With a true `first_sent`.
    Dated,
    /// Without one.
    Undated,
    /// Without one. An operator acknowledges its conflicts, as those of entities.
    Watched,
    /// Dated, with revisions.
    Entity,
    /// Dated, and forgotten some time after its completion.
    Private,
    /// Dated, under a policy that remembers it for seconds.
    Brief,
    /// Dated, and made in a home that then loses its disks before it has shipped them.
    Doomed,
}

impl Kind {
    /// Whether its claims say when they were first sent.
    #[must_use]
    pub fn is_dated(self) -> bool {
        !matches!(self, Self::Undated | Self::Watched)
    }
}

/// A key: its use, and its number.
pub type Key = (Kind, u64);

/// When a call was sent, and when it returned.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Span {
    /// The first.
    pub from_ms: u64,
    /// The second.
    pub to_ms: u64,
}

/// What a caller has heard or done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fact {
    /// A new token was granted.
    Granted(u64),
    /// A claim has ended without an answer, and may have been granted.
    Unanswered,
    /// The effect is in the ledger. The span is that of the claim.
    Ran,
    /// This result is about to be sent by its holder.
    Completing(String),
    /// This result is about to be sent in a resolve.
    Resolving(String),
    /// This result was acknowledged.
    Acknowledged(String),
    /// The outcome of this token was refused as fenced.
    Refused(u64),
    /// A verdict for this token is about to be sent.
    Deciding(u64),
    /// This token was reported in doubt since this time.
    Doubted { token: u64, since_ms: u64 },
    /// This result was replayed.
    Replayed(String),
    /// This result was replayed, labelled stale.
    ReplayedStale(String),
    /// Another reply was labelled stale.
    Stale(String),
    /// A reset is about to be sent: the key may run again.
    Resetting,
    /// A forget of this result is about to be sent.
    Forgetting(String),
    /// The forget of this result was acknowledged.
    Forgotten(String),
}

/// A fact about a request.
#[derive(Clone, Debug)]
pub struct Event {
    /// Its key.
    pub key: Key,
    /// Its revision.
    pub revision: Option<u64>,
    /// Its call.
    pub span: Span,
    /// The fact.
    pub fact: Fact,
}

/// One region's turn as home, as its shards have applied it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Turn {
    /// The region.
    pub region: usize,
    /// The lowest token that it may grant.
    pub floor: u64,
    /// From when to when any of its shards would have granted.
    pub open: Span,
    /// When it had a gap, and the end of that by the clocks of the regions.
    pub gap: Option<(Span, u64)>,
}

/// A record at the end of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stored {
    /// Its token.
    pub token: u64,
    /// Its version vector.
    pub vector: [u64; 2],
    /// The name of its state.
    pub state: &'static str,
    /// Its result.
    pub result: Option<String>,
    /// Its highest revision that has succeeded.
    pub current: Option<u64>,
    /// Whether it is in a doubt that the end of the gap must clear.
    pub is_placeholder: bool,
    /// The other runs of its conflict, each with its result.
    pub losers: Vec<Option<String>>,
}

/// A data region at the end of a run.
#[derive(Clone, Debug, Default)]
pub struct Ending {
    /// The records that are not absent.
    pub records: BTreeMap<Key, Stored>,
    /// The conflicts that it lists to an operator.
    pub listed: BTreeSet<Key>,
    /// The records whose last change in this region was made while it was the standby.
    pub changed_as_standby: BTreeSet<Key>,
}

/// The runs that the operator has seen listed, and may have acknowledged: their keys and tokens.
pub type Settled = BTreeSet<(Key, u64)>;

/// A whole run.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// In the order in which they became known.
    pub events: Vec<Event>,
    /// In their order.
    pub turns: BTreeMap<u64, Turn>,
    /// When a shard would have granted with an open gap.
    pub gaps: Vec<Span>,
    /// When the operator first ordered that a loss be accepted.
    pub accepted_ms: Option<u64>,
    /// What the operator has acknowledged.
    pub settled: Settled,
    /// By how much a stale replay may trail, ms.
    pub stale_ms: u64,
    /// Both data regions, after all has healed.
    pub endings: [Ending; 2],
}
