//! The members of a fixed cluster, agreed on once before its first start.

use crate::cluster::ClusterId;
use crate::codec::fields;
use crate::limits::{GROUPS, NAME_BYTES, NODES, REPLICAS};

/// The members of a cluster, and the placement of its shards.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Roster {
    /// The cluster's id.
    pub cluster: ClusterId,
    /// The number of data shards; never changes.
    pub shards: u32,
    /// The number of replicas of each shard.
    pub replication: u8,
    /// Increases with every change.
    pub version: u64,
    /// The nodes.
    pub nodes: Vec<RosterNode>,
    /// The replicas of every shard.
    pub table: Vec<RosterShard>,
}
fields!(Roster { cluster, shards, replication, version, nodes: NODES, table: GROUPS });

/// One node of the roster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RosterNode {
    /// Its id, chosen by itself.
    pub id: u64,
    /// Its name in the configuration; at most 64 bytes.
    pub name: String,
}
fields!(RosterNode { id, name: NAME_BYTES });

/// One shard of the roster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RosterShard {
    /// The shard.
    pub shard: u32,
    /// The ids of its replicas, the preferred leader first.
    pub replicas: Vec<u64>,
}
fields!(RosterShard { shard, replicas: REPLICAS });
