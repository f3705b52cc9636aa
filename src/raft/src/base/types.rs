//! openraft's types as this crate fills them in. Nothing of openraft leaves this crate.
//!
//! A member id is a [`hapax_wire::ids::ReplicaId`] as a number; a node carries no data, since addresses come from the
//! configuration. The standard leader id is used: one leader per term, so that term and index identify an entry.

use bytes::Bytes;
use hapax_core::{LogTime, Reply};
use hapax_store::log::LogPosition;
use openraft::impls::leader_id_std;
use openraft::{EntryPayload, LogId};
use std::fmt;

/// The types of every group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Types;

impl openraft::RaftTypeConfig for Types {
    type D = Proposal;
    type R = Applied;
    type NodeId = u64;
    type Node = ();
    type Term = u64;
    type LeaderId = leader_id_std::LeaderId<u64, u64>;
    type Vote = openraft::impls::Vote<Self::LeaderId>;
    type Membership = Membership;
    type MembershipEdit = openraft::ChangeMembers<u64, ()>;
    type Payload = Payload;
    type Entry = openraft::Entry<<Self::LeaderId as openraft::vote::RaftLeaderId>::Committed, Payload>;
    type AsyncRuntime = openraft::impls::TokioRuntime;
    type Responder<T>
        = Responder<T>
    where
        T: Send + 'static;
    type Batch<T>
        = openraft::impls::InlineBatch<T>
    where
        T: Send + 'static;
    type ErrorSource = openraft::impls::BoxedErrorSource;
}

/// Reports the end of an entry to its proposer, once; without a result if openraft dropped the entry.
pub struct Responder<T>(Option<Box<dyn FnOnce(Option<T>) + Send>>);

impl<T> Responder<T> {
    /// Calls `report` at the end, from a task of openraft: it must not wait.
    pub fn new(report: impl FnOnce(Option<T>) + Send + 'static) -> Self {
        Self(Some(Box::new(report)))
    }

    fn report(&mut self, result: Option<T>) {
        if let Some(report) = self.0.take() {
            report(result);
        }
    }
}

impl<T: Send + 'static> openraft::raft::responder::Responder<Types, T> for Responder<T> {
    fn on_complete(mut self, result: T) {
        self.report(Some(result));
    }
}

impl<T> Drop for Responder<T> {
    fn drop(&mut self) {
        self.report(None);
    }
}

/// The id of an elected leader: its term.
pub type CommittedLeader = openraft::alias::CommittedLeaderIdOf<Types>;
/// A vote.
pub type Vote = openraft::alias::VoteOf<Types>;
/// An entry's identity.
pub type RaftLogId = openraft::alias::LogIdOf<Types>;
/// An entry.
pub type Entry = openraft::alias::EntryOf<Types>;
/// The payload of an entry.
pub type Payload = EntryPayload<Proposal, Membership>;
/// The membership of a group.
pub type Membership = openraft::Membership<u64, ()>;
/// A membership, and the entry that set it.
pub type StoredMembership = openraft::alias::StoredMembershipOf<Types>;
/// The metadata of a snapshot.
pub type SnapshotMeta = openraft::alias::SnapshotMetaOf<Types>;

/// One batch of commands, encoded: the same bytes go to the log, to peers and to apply.
#[derive(Clone, PartialEq, Eq)]
pub struct Proposal(pub Bytes);

impl Proposal {
    /// Stands for commands that apply has yet to read from the log. No batch has these bytes, so it cannot be applied as one.
    pub const IN_LOG: Self = Self(Bytes::new());

    /// An entry without commands, which only advances log time.
    #[must_use]
    pub fn tick(time: LogTime) -> Self {
        Self(hapax_store::codec::batch::encode_batch(&hapax_core::Batch { time, commands: Vec::new() }))
    }
}

impl fmt::Debug for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// The result of applying an entry: one reply per command, and the log time.
#[derive(Debug, Default)]
pub struct Applied {
    /// The replies in the order of the commands.
    pub replies: Vec<Reply>,
    /// The log time at which they took effect.
    pub time: LogTime,
    /// What each reply means for metrics; empty unless this replica proposed the entry.
    pub facts: Vec<hapax_core::facts::Facts>,
    /// How long it took to apply.
    pub took: std::time::Duration,
}

/// The store's form of an entry's identity.
#[must_use]
pub fn position(id: &RaftLogId) -> LogPosition {
    LogPosition { term: id.leader_id.term, index: id.index }
}

/// openraft's form of an entry's identity.
#[must_use]
pub fn log_id(position: LogPosition) -> RaftLogId {
    LogId::new(CommittedLeader::new(position.term), position.index)
}
