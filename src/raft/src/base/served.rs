//! The one record of each answer, from which metrics, anomalies, explanations and spans are made.
//!
//! It borrows from the call and its answer: making one allocates nothing.

use hapax_core::command::Claim;
use hapax_core::facts::Facts;
use hapax_core::{Address, Answer, Principal, Token, TraceParent};
use std::net::IpAddr;

/// An answer of this node to a client's call.
#[derive(Clone, Copy, Debug)]
pub struct Served<'a> {
    /// The shard.
    pub shard: u32,
    /// The stable name of the verb.
    pub verb: &'static str,
    /// The record; `None` for a listing.
    pub address: Option<&'a Address>,
    /// A hash of the address, for tables in memory; 0 for a listing. It is not secret, and not stable across versions.
    pub address_hash: u64,
    /// The claim, if the call is one and reached the shard's queue.
    pub claim: Option<&'a Claim>,
    /// The token that the call came with.
    pub token: Option<Token>,
    /// The answer.
    pub answer: &'a Answer,
    /// What the answer means.
    pub facts: Facts,
    /// Whether the answer stopped a second run, and is the first to do so for this logical call.
    pub stopped_duplicate: bool,
    /// Whether the call is an import that only asks what would happen.
    pub is_dry_run: bool,
    /// The client; empty in a cluster without security.
    pub principal: &'a Principal,
    /// The client's address, even if another node forwarded the call.
    pub from: Option<IpAddr>,
    /// The caller's trace.
    pub trace: Option<TraceParent>,
    /// Its `tracestate`.
    pub trace_state: Option<&'a str>,
    /// Where the time went.
    pub timing: Timing,
}

/// The hash of [`Served::address_hash`].
#[must_use]
pub fn address_hash(address: &Address) -> u64 {
    xxhash_rust::xxh3::xxh3_64(address.canonical())
}

/// A stage of serving a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Waiting for the scheduler, for earlier calls on the address, or for room in an entry.
    Queue,
    /// Reading the record from disk.
    Load,
    /// Waiting for a quorum to confirm leadership or to advance log time.
    Confirm,
    /// Writing the entry to the logs of a quorum.
    Replicate,
    /// Applying the entry.
    Apply,
    /// Handing the answer to its connection.
    Reply,
}

impl Stage {
    /// All stages, in the order in which a call passes those that it needs.
    pub const ALL: [Self; 6] =
        [Self::Queue, Self::Load, Self::Confirm, Self::Replicate, Self::Apply, Self::Reply];

    /// The stable name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Queue => "queue",
            Self::Load => "load",
            Self::Confirm => "confirm",
            Self::Replicate => "replicate",
            Self::Apply => "apply",
            Self::Reply => "reply",
        }
    }
}

/// The time from a call's arrival at this node to its answer, by stage. All zero if it was answered on arrival.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Timing {
    /// The time of each of [`Stage::ALL`], µs; 0 if the call did not need it.
    pub stages_us: [u32; 6],
    /// The time that it waited for another caller's run, µs. It is in no stage.
    pub held_us: u32,
    /// Whether the call was in an entry.
    pub is_write: bool,
}

impl Timing {
    /// The time of a stage, µs.
    #[must_use]
    pub fn of(&self, stage: Stage) -> u32 {
        self.stages_us[stage as usize]
    }

    /// From arrival to answer without the time held, µs.
    #[must_use]
    pub fn serve_us(&self) -> u64 {
        self.stages_us.iter().map(|us| u64::from(*us)).sum()
    }

    /// From arrival to answer, µs.
    #[must_use]
    pub fn total_us(&self) -> u64 {
        self.serve_us() + u64::from(self.held_us)
    }
}
