//! Requests about routes between the nodes of one cluster. Only for a peer that speaks version 4.
//!
//! Each is for the leader of one shard, and is not passed on. The tags are frozen.

use super::body::body;
use crate::region::{FeedBatch, Pull, RegionReply, RouteRequest};
use bincode::{Decode, Encode};
use hapax_core::regions::orders::{RegionStatus, RouteChange};
use hapax_core::regions::{Prefix, RouteTable, Run};
use hapax_core::split::Slice;
use hapax_core::{Address, Command, Refusal, Reply, Token, WallTime, tagged};
use std::sync::Arc;

/// A request for the leader of a shard.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RoutesAsk {
    /// The shard. For a sweep and for conflicts, the [slice](Slice::to_request) that it must have.
    pub shard: u32,
    /// What its leader is asked.
    pub task: Task,
}
body!(RoutesAsk, ROUTES_ASK);

/// What a leader is asked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Task {
    /// To commit commands about routes: `Replies`.
    Commit(Vec<Command>),
    /// To take this table, if there is one: `Facts` or `SliceFacts`.
    Publish(Option<Arc<RouteTable>>),
    /// For a batch of a feed: `Batch` or `Region`.
    Pull(FeedPull),
    /// To work on a page of a route's records: `Swept`.
    Sweep(Sweep),
    /// For a page of conflicts: `Conflicts`.
    Conflicts(ConflictsAsk),
    /// The leader of the meta shard, to answer the region with this name: `Region`.
    Region((String, RouteRequest)),
    /// The leader of the meta shard, for the state of the routes: `Status`.
    Status,
    /// The leader of the meta shard, to change a route: `Status`.
    Change((Prefix, RouteChange)),
    /// The leader of the meta shard, to note that the other region of this route has read entries that its log lacks: `Status`.
    /// From version 5.
    SetBack(u64),
    /// The leader of the meta shard, for the routes that name this region: `Region`. From version 5.
    RoutesOf(String),
    /// The leader of the meta shard, for the routes that a node which has just started must not serve: `Unchecked`. From version 5.
    Unchecked,
    /// The leader of the meta shard, for the latest time that a region's clock may show: `Time`. From version 6.
    Time,
}
tagged!(Task {
    1 => Commit(Vec<Command>), 2 => Publish(Option<Arc<RouteTable>>), 3 => Pull(FeedPull), 4 => Sweep(Sweep),
    5 => Conflicts(ConflictsAsk), 6 => Region((String, RouteRequest)), 7 => Status, 8 => Change((Prefix, RouteChange)),
    9 => SetBack(u64), 10 => RoutesOf(String), 11 => Unchecked, 12 => Time,
});

/// The result of a [`Task`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RoutesReply {
    /// Each distinct reply once. A long list of one-byte replies would exceed the memory that a decoder allows its frame.
    Replies(Vec<Reply>),
    /// What the shard has.
    Facts(ShardFacts),
    /// A batch.
    Batch(FeedBatch),
    /// Whether the page had a record to work on, and the address after which the next page begins.
    Swept((bool, Option<Address>)),
    /// Conflicts, by address.
    Conflicts(Vec<Conflict>),
    /// The reply for the other region.
    Region(RegionReply),
    /// The state of the routes.
    Status(RegionStatus),
    /// The leader refuses, or the node does not lead.
    Refused(Refusal),
    /// The ids of routes.
    Unchecked(Vec<u64>),
    /// What a shard has whose slice is not that of the founding. From version 5.
    SliceFacts((Slice, ShardFacts)),
    /// A time. From version 6.
    Time(WallTime),
}
tagged!(RoutesReply {
    1 => Replies(Vec<Reply>), 2 => Facts(ShardFacts), 3 => Batch(FeedBatch), 4 => Swept((bool, Option<Address>)),
    5 => Conflicts(Vec<Conflict>), 6 => Region(RegionReply), 7 => Status(RegionStatus), 8 => Refused(Refusal),
    9 => Unchecked(Vec<u64>), 10 => SliceFacts((Slice, ShardFacts)), 11 => Time(WallTime),
});
body!(RoutesReply, ROUTES_REPLY);

/// Another region's request for a batch.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct FeedPull {
    /// That region.
    pub from: String,
    /// The route's id.
    pub route: u64,
    /// Its prefix, which that region may share.
    pub prefix: Prefix,
    /// The highest generation that it has seen.
    pub generation: u64,
    /// What it asks.
    pub pull: Pull,
}

/// What a shard has.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ShardFacts {
    /// Its table.
    pub table: Arc<RouteTable>,
    /// The token of its next command.
    pub next_token: Token,
    /// For each route of the table: its records in doubt, and those with a conflict.
    pub counts: Vec<(u64, u64)>,
}

/// Work on a page of records.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Sweep {
    /// Their tenants.
    pub prefix: Prefix,
    /// The page begins after this address.
    pub after: Option<Address>,
    /// The work.
    pub chore: Chore,
}

/// The work of a [`Sweep`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Chore {
    /// Only to look for a record.
    Find,
    /// To drop the copy of this route.
    Drop(u64),
    /// To end the doubts that the closed gap of this route has made.
    Clear(u64),
    /// To end the doubts of the gaps that are imported in this version of the map. From version 6.
    ClearImported(u64),
}
tagged!(Chore { 1 => Find, 2 => Drop(u64), 3 => Clear(u64), 4 => ClearImported(u64) });

/// A request for conflicts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConflictsAsk {
    /// The first ones under a prefix after an address, at most that many, without outcomes.
    Page((Prefix, Option<Address>, u32)),
    /// That of one address, with its outcomes.
    One(Address),
}
tagged!(ConflictsAsk { 1 => Page((Prefix, Option<Address>, u32)), 2 => One(Address) });

/// An address that may have run in both regions.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Conflict {
    /// The address.
    pub address: Address,
    /// The run that callers see.
    pub kept: Run,
    /// The others.
    pub others: hapax_core::regions::Conflicts,
}
