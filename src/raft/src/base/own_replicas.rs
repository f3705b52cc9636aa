//! The replicas that a node has.

use hapax_store::log::GroupId;
use hapax_wire::ids::{NodeId, ReplicaId};
use hapax_wire::map::Map;

/// One replica that this node has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Placement {
    /// The shard.
    pub shard: u32,
    /// This node's replica.
    pub replica: ReplicaId,
    /// Whether this replica may make the group's first membership. One that joins a group waits for its leader: it would
    /// found a second group.
    pub is_founder: bool,
}

impl Placement {
    /// The replicas that a map gives a node: one of each shard. Where one replaces another on the same node, that
    /// is the new one, also when both leave.
    pub fn all(map: &Map, node: NodeId) -> impl Iterator<Item = Self> {
        map.rows.iter().filter_map(move |row| {
            let own = row.members.iter().filter(|member| member.replica.node() == node);
            let replica = own.max_by_key(|member| (member.stays, member.replica))?.replica;
            let is_founder = row.changed == 1 && replica.incarnation() == 0;
            Some(Self { shard: row.shard, replica, is_founder })
        })
    }

    /// The id of its log and records.
    #[must_use]
    pub fn log_group(&self) -> GroupId {
        GroupId { shard: self.shard, replica: self.replica.as_u64() }
    }
}
