//! The shard table: the leader and replicas of each shard.

use crate::codec::fields;
use crate::limits::{ADDR_BYTES, GROUPS, NAME_BYTES, NODES, REPLICAS, ZONE_BYTES};
use crate::message::message;

/// Requests a [`Table`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TableAsk {
    /// Identifies the request among this connection's calls and requests in flight; not 0.
    pub id: u64,
}
message!(TableAsk, TABLE_ASK, CLIENT_FRAME_BYTES, id);

/// The reply to a [`TableAsk`]; also sent with id 0, without a request, when leaders have changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Table {
    /// The id of the request; 0 if there was none.
    pub id: u64,
    /// The table.
    pub table: ShardTable,
}
message!(Table, TABLE, CLIENT_FRAME_BYTES, id, table);

/// The locations of the shards, as far as the replying node knows. A client with an outdated table is redirected by
/// `not_leader`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardTable {
    /// Increases with every change of placement (but not of leaders).
    pub version: u64,
    /// Every data shard of the founding, by number. A node passes calls on to the shards that these have split into.
    pub shards: Vec<ShardEntry>,
    /// Every node named above.
    pub nodes: Vec<NodeEntry>,
}
fields!(ShardTable { version, shards: GROUPS, nodes: NODES });

/// The shards that splits have added. It comes before each [`Table`] of such a cluster, from version 5.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChildTable {
    /// As in the table.
    pub version: u64,
    /// An address is in the shard `hash % (2 * modulus)` if that is known, and otherwise in `hash % modulus`.
    pub modulus: u32,
    /// Those that serve, by number.
    pub shards: Vec<ShardEntry>,
}
fields!(ChildTable { version, modulus, shards: GROUPS });
message!(ChildTable, CHILD_TABLE, CLIENT_FRAME_BYTES);

/// One shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardEntry {
    /// Its number, from 0.
    pub shard: u32,
    /// The leading node, if known.
    pub leader: Option<u64>,
    /// Its replicas.
    pub replicas: Vec<ReplicaRef>,
}
fields!(ShardEntry { shard, leader, replicas: REPLICAS });

/// One replica of a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaRef {
    /// The node that hosts it.
    pub node: u64,
    /// Its id in its Raft group.
    pub replica: u64,
}
fields!(ReplicaRef { node, replica });

/// One node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeEntry {
    /// Its id.
    pub id: u64,
    /// Its name; at most 64 bytes.
    pub name: String,
    /// Its address for clients, `host:port`.
    pub client_addr: String,
    /// Its failure domain; empty if not set.
    pub zone: String,
}
fields!(NodeEntry { id, name: NAME_BYTES, client_addr: ADDR_BYTES, zone: ZONE_BYTES });
