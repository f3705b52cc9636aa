//! The map: the nodes of a cluster, and where the replicas of each shard should be.
//!
//! Contract: a map is a value. Each change makes the next version ([`Map::with`]), and a version has the same content on every
//! node, for ever. The map decides no vote: a group's own log says who votes, and its leader moves the group to its row. So an
//! old map costs work, never a record.

mod bytes;
mod change;
mod growth;
mod losses;
mod policies;
mod recovery;
mod settings;

pub use change::Change;
pub use growth::{MapSplit, ShardsUpdate, SplitChange, SplitStage};
pub use policies::{MapPolicies, POLICY_BYTES_MAX, PackedPolicies};
pub use recovery::{Lineage, Origin, Seed};
pub use settings::{Settings, SettingsUpdate};

use self::bytes::FORMAT;
use crate::ids::{NodeId, ReplicaId};
use crate::roster::{Roster, RosterNode, RosterShard};
use crate::version::VERSION;
use crate::{ClusterId, limits};
use bincode::config::{Configuration, Limit, LittleEndian, Varint};
use bincode::{Decode, Encode};
use hapax_core::{META_SHARD, tagged};
use std::collections::BTreeSet;

/// The longest encoding: it is kept as the result of a claim.
pub const MAP_BYTES_MAX: usize = hapax_core::limits::RESULT_BYTES;
const CONFIG: Configuration<LittleEndian, Varint, Limit<{ 16 * MAP_BYTES_MAX }>> =
    bincode::config::standard().with_limit::<{ 16 * MAP_BYTES_MAX }>();
/// The level of a map that has never changed.
const LEVEL_FIRST: u16 = 1;
/// That of a map that has changed. Every release must derive the same bytes from a change, so these stay below the oldest version.
const LEVEL_CHANGED: u16 = 3;
/// That of a map whose policies have fields for regions.
const LEVEL_OF_REGIONS: u16 = 4;
/// That of a map in which a split was ordered.
const LEVEL_OF_SPLITS: u16 = 5;

/// The nodes of a cluster, and where the replicas of each shard should be.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Map {
    /// The cluster.
    pub cluster: ClusterId,
    /// Rises by one with each change.
    pub version: u64,
    /// The versions that the restore and the recoveries of the meta shard began with. The meta shard has none before the last.
    pub recoveries: Vec<u64>,
    /// The protocol version that every node must speak. It only rises.
    pub level: u16,
    /// What holds for all shards.
    pub settings: Settings,
    /// The nodes, by id.
    pub nodes: Vec<MapNode>,
    /// One row for each data shard, by number, then that of the meta shard.
    pub rows: Vec<Row>,
    /// The policies, once they were set at run time.
    pub policies: Option<MapPolicies>,
}

/// A node of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct MapNode {
    /// Its id: random, and bound to its data directory.
    pub id: NodeId,
    /// Its name. A node that lost its disk comes back with another id under the same name.
    pub name: String,
    /// Where it is, once it has reported that; until then each node's configuration says it.
    pub site: Option<Site>,
    /// Whether it keeps replicas.
    pub standing: Standing,
}

/// Whether a node keeps replicas.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Standing {
    /// It does.
    #[default]
    Serves,
    /// Its replicas move to others; it stays in the cluster.
    Drains,
    /// Its replicas move to others, and then it leaves the map. It may be gone already.
    Leaves,
}

tagged!(Standing { 1 => Serves, 2 => Drains, 3 => Leaves });

impl Standing {
    /// The stable name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Serves => "serves",
            Self::Drains => "drains",
            Self::Leaves => "leaves",
        }
    }
}

/// Where a node is.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Site {
    /// Its failure domain; may be empty.
    pub zone: String,
    /// Where peers reach it, `host:port`.
    pub peer_addr: String,
    /// Where clients reach it, `host:port`.
    pub client_addr: String,
}

/// Where the replicas of one shard should be.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Row {
    /// The shard.
    pub shard: u32,
    /// Its replicas, the preferred leader first.
    pub members: Vec<Member>,
    /// The incarnation of the next replica. It only rises, so no replica id is ever used twice.
    pub next: u16,
    /// The value of `next` when the group last reached its row: replicas from this incarnation on are still arriving.
    pub arrived: u16,
    /// When a damaged replica was last replaced, ms since 1970.
    pub repaired_ms: Option<u64>,
    /// The version that last changed this row.
    pub changed: u64,
    /// What recoveries and restores have left.
    pub lineage: Lineage,
}

/// A replica in a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Member {
    /// The replica.
    pub replica: ReplicaId,
    /// Whether it should vote, or leaves the group. It is destroyed once no row names it.
    pub stays: bool,
}

/// Why bytes or a change give no map.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MapError {
    /// The bytes are of a newer program.
    #[error("the map has format {0}; this program reads {FORMAT}")]
    Format(u8),
    /// The cluster needs a newer protocol version than this program supports.
    #[error("the cluster needs protocol version {0}, and this program speaks up to {VERSION}: upgrade it")]
    Level(u16),
    /// The bytes are no map.
    #[error("the map does not decode")]
    Damaged,
    /// A rule is broken.
    #[error("{0}")]
    Rule(String),
}

fn rule(text: impl Into<String>) -> MapError {
    MapError::Rule(text.into())
}

impl Map {
    /// Version 1: where the founders of a cluster agreed to have the replicas of its data shards, the preferred leaders first.
    /// The meta shard begins on the nodes of shard 0.
    #[must_use]
    pub fn founded(
        cluster: ClusterId,
        replication: u8,
        nodes: &[(NodeId, String)],
        table: &[Vec<ReplicaId>],
    ) -> Self {
        // A shard with a replica on every node would have more if there were more nodes.
        let is_on_all = usize::from(replication) == nodes.len();
        let replication =
            if is_on_all { replication.max(Settings::default().replication) } else { replication };
        let node = |(id, name): &(NodeId, String)| MapNode {
            id: *id,
            name: name.clone(),
            site: None,
            standing: Standing::Serves,
        };
        let mut nodes: Vec<MapNode> = nodes.iter().map(node).collect();
        nodes.sort_by_key(|node| node.id);
        let meta = table.first().map(|row| (META_SHARD, row));
        let rows = (0..).zip(table).chain(meta).map(|(shard, replicas)| {
            let members = replicas.iter().map(|replica| Member { replica: *replica, stays: true }).collect();
            Row {
                shard,
                members,
                next: 1,
                arrived: 1,
                repaired_ms: None,
                changed: 1,
                lineage: Lineage::default(),
            }
        });
        let settings = Settings { replication, ..Settings::default() };
        Self {
            cluster,
            version: 1,
            recoveries: Vec::new(),
            level: LEVEL_FIRST,
            settings,
            nodes,
            rows: rows.collect(),
            policies: None,
        }
    }

    /// How many data shards there are, with the children of splits.
    #[must_use]
    pub fn shards(&self) -> u32 {
        u32::try_from(self.rows.len().saturating_sub(1)).unwrap_or(u32::MAX)
    }

    /// The row of a shard.
    #[must_use]
    pub fn row(&self, shard: u32) -> Option<&Row> {
        let at = self.rows.binary_search_by_key(&shard, |row| row.shard).ok()?;
        self.rows.get(at)
    }

    /// A node by id.
    #[must_use]
    pub fn node(&self, id: NodeId) -> Option<&MapNode> {
        self.nodes.iter().find(|node| node.id == id)
    }

    /// The replicas that a node should have, with their rows.
    pub fn replicas_on(&self, node: NodeId) -> impl Iterator<Item = (&Row, Member)> {
        self.rows.iter().flat_map(move |row| {
            row.members.iter().filter(move |member| member.replica.node() == node).map(move |it| (row, *it))
        })
    }

    /// As nodes that found a cluster pass it on.
    #[must_use]
    pub fn to_roster(&self) -> Roster {
        let nodes = self.nodes.iter().map(|it| RosterNode { id: it.id.as_u64(), name: it.name.clone() });
        let rows = self.rows.iter().filter(|row| row.shard < self.founded_shards());
        let table = rows.map(|row| RosterShard {
            shard: row.shard,
            replicas: row.by_preference().iter().map(|replica| replica.as_u64()).collect(),
        });
        Roster {
            cluster: self.cluster,
            shards: self.founded_shards(),
            replication: self.settings.replication,
            version: self.version,
            nodes: nodes.collect(),
            table: table.collect(),
        }
    }

    /// Whether it keeps the rules that hold for every map.
    ///
    /// # Errors
    /// [`MapError::Rule`] names the first that it breaks.
    pub fn check(&self) -> Result<(), MapError> {
        let ids: BTreeSet<NodeId> = self.nodes.iter().map(|node| node.id).collect();
        if ids.len() != self.nodes.len() || !self.nodes.is_sorted_by_key(|node| node.id) {
            return Err(rule("the nodes are not in the order of their ids"));
        }
        if self.nodes.is_empty() || self.nodes.len() > limits::NODES {
            return Err(rule(format!("a cluster has 1 to {} nodes", limits::NODES)));
        }
        if let Some(node) = self.nodes.iter().find(|node| !is_site(node)) {
            return Err(rule(format!("the name or an address of node {} is too long", node.id)));
        }
        let numbers = (0..self.shards()).chain([META_SHARD]);
        if self.rows.is_empty() || !self.rows.iter().map(|row| row.shard).eq(numbers) {
            return Err(rule("a shard has no row"));
        }
        self.growth().map_or(Ok(()), |growth| growth.check(self.shards()))?;
        self.rows.iter().try_for_each(|row| row.check(&ids))
    }
}

fn is_site(node: &MapNode) -> bool {
    let fits = |site: &Site| {
        site.zone.len() <= limits::ZONE_BYTES
            && site.peer_addr.len() <= limits::ADDR_BYTES
            && site.client_addr.len() <= limits::ADDR_BYTES
    };
    node.name.len() <= limits::NAME_BYTES && node.site.as_ref().is_none_or(fits)
}

impl Row {
    /// The replicas that should vote.
    #[must_use]
    pub fn staying(&self) -> BTreeSet<ReplicaId> {
        self.members.iter().filter(|member| member.stays).map(|member| member.replica).collect()
    }

    /// Its replicas as leaders are preferred, those that leave last.
    #[must_use]
    pub fn by_preference(&self) -> Vec<ReplicaId> {
        let (stay, leave): (Vec<Member>, Vec<Member>) = self.members.iter().partition(|member| member.stays);
        stay.iter().chain(&leave).map(|member| member.replica).collect()
    }

    /// The new replicas that the group has not reported as voters yet.
    pub fn arriving(&self) -> impl Iterator<Item = ReplicaId> {
        let staying = self.members.iter().filter(|member| member.stays).map(|member| member.replica);
        staying.filter(|replica| replica.incarnation() >= self.arrived)
    }

    /// How many of its members are on a node: two while one replaces the other in place.
    #[must_use]
    pub fn members_on(&self, node: NodeId) -> usize {
        self.members.iter().filter(|member| member.replica.node() == node).count()
    }

    /// Whether a replica joins or leaves the group.
    #[must_use]
    pub fn is_moving(&self) -> bool {
        self.has_leaving() || self.arriving().next().is_some()
    }

    fn has_leaving(&self) -> bool {
        self.members.iter().any(|member| !member.stays)
    }

    fn check(&self, nodes: &BTreeSet<NodeId>) -> Result<(), MapError> {
        let shard = self.shard;
        let distinct: BTreeSet<NodeId> = self.members.iter().map(|member| member.replica.node()).collect();
        let staying: Vec<NodeId> =
            self.members.iter().filter(|member| member.stays).map(|member| member.replica.node()).collect();
        if staying.is_empty() {
            return Err(rule(format!("shard {shard} would have no replica")));
        }
        if staying.iter().collect::<BTreeSet<_>>().len() != staying.len() {
            return Err(rule(format!("shard {shard} would have two replicas on one node")));
        }
        if self.members.len() > limits::REPLICAS {
            return Err(rule(format!("shard {shard} would have more than {} replicas", limits::REPLICAS)));
        }
        if !distinct.is_subset(nodes) {
            return Err(rule(format!("shard {shard} has a replica on a node that is not in the map")));
        }
        if self.members.iter().any(|member| member.replica.incarnation() >= self.next) {
            return Err(rule(format!("shard {shard} has a replica whose id was not given to it")));
        }
        Ok(())
    }
}
