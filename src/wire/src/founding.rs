//! Foundings: which cluster of a cluster id a node belongs to, and which one continues when there are two.
//!
//! Contract: pure. Each founding and each restore has an id of its own. Two nodes are *rivals* if their clusters could both
//! grant the same key: they come from different foundings, or from different recoveries of one. Of two rivals at most one
//! [outranks](Side::outranks) the other, and both reach the same answer.

use crate::ids::NodeId;
use crate::map::Map;
use bincode::{Decode, Encode};
use hapax_core::{META_SHARD, tagged};
use std::cmp::{Ordering, Reverse};

/// The id of a founding; 16 hex digits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct FoundingId(pub u64);

impl FoundingId {
    /// The id of all clusters that were founded before there were ids.
    pub const FIRST: Self = Self(0);

    /// The id of the cluster that these nodes found. It is as random as their ids, and each of them computes the same.
    #[must_use]
    pub fn of(founders: impl IntoIterator<Item = NodeId>) -> Self {
        let mut ids: Vec<u64> = founders.into_iter().map(NodeId::as_u64).collect();
        ids.sort_unstable();
        // The factor is odd, so no bit is lost.
        let mix = |sum: u64, id: &u64| (sum ^ id).rotate_left(29).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        Self(ids.iter().fold(0, mix).max(1))
    }
}

impl std::fmt::Display for FoundingId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl std::str::FromStr for FoundingId {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let is_id = text.len() == 16 && text.bytes().all(|digit| digit.is_ascii_hexdigit());
        let number = u64::from_str_radix(text, 16).ok().filter(|_| is_id);
        number.map(Self).ok_or("a founding id has 16 hex digits")
    }
}

/// A founding or a restore. The older one sorts first; the default is that of [`FoundingId::FIRST`], the oldest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct Founding {
    /// When it happened, ms since 1970: the earliest time that a founder has noted.
    pub time_ms: u64,
    /// Its id.
    pub id: FoundingId,
}

/// What decides between clusters of different foundings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Rank {
    /// When an operator last chose to keep the cluster, or the time of the backup that it was restored from, so that it outranks
    /// the cluster of that backup; ms since 1970, or 0.
    pub kept_ms: u64,
    /// Its founding.
    pub founding: Founding,
}

impl Rank {
    /// Whether it goes before the other: an operator's later choice, then the older founding.
    #[must_use]
    pub fn precedes(self, other: Self) -> bool {
        (Reverse(self.kept_ms), self.founding) < (Reverse(other.kept_ms), other.founding)
    }
}

/// The cluster that another one has stopped for.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Winner {
    /// Its rank.
    pub rank: Rank,
    /// The last of its [recoveries](Map::recoveries); 0 if it has none.
    pub recovery: u64,
    /// Where clients reach one of its nodes; empty if that is not known.
    pub client_addr: String,
}

/// A cluster, as one of its nodes knows it.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Side {
    /// That node.
    pub node: NodeId,
    /// The cluster's rank.
    pub rank: Rank,
    /// The nodes of its map.
    pub members: Vec<NodeId>,
    /// The [recoveries](Map::recoveries) of its map.
    pub recoveries: Vec<u64>,
    /// When the last of them was made, ms since 1970; 0 if there is none.
    pub recovered_ms: u64,
    /// Whether a shard of that node has a quorum.
    pub has_quorum: bool,
    /// The best cluster that it has stopped for. An operator may have overruled that: see [`Side::stopped_for`].
    pub yielded_to: Option<Winner>,
}

impl Side {
    /// The cluster of a node with this map, before anything else is known.
    #[must_use]
    pub fn new(node: NodeId, map: &Map) -> Self {
        let seed = map.row(META_SHARD).and_then(|row| row.lineage.seed);
        Self {
            node,
            rank: Rank::default(),
            members: map.nodes.iter().map(|node| node.id).collect(),
            recoveries: map.recoveries.clone(),
            recovered_ms: seed.map_or(0, |seed| seed.at.0),
            has_quorum: false,
            yielded_to: None,
        }
    }

    /// The id of its founding.
    #[must_use]
    pub fn id(&self) -> FoundingId {
        self.rank.founding.id
    }

    /// The last of its recoveries; 0 if it has none.
    #[must_use]
    pub fn recovery(&self) -> u64 {
        self.recoveries.last().copied().unwrap_or(0)
    }

    /// Whether both come from one founding.
    #[must_use]
    pub fn shares_founding(&self, other: &Self) -> bool {
        // A node that joined its cluster under an earlier version does not know the id. One shared node proves
        // nothing the other way round: a node may be in the map of a cluster whose reply it never got.
        let belongs = |without_id: &Self, with_id: &Self| {
            without_id.id() == FoundingId::FIRST
                && (with_id.members.contains(&without_id.node) || self.shared_members(other) > 1)
        };
        self.id() == other.id() || belongs(self, other) || belongs(other, self)
    }

    /// Whether the two come from different restores or recoveries, of which neither continues the other.
    #[must_use]
    pub fn has_diverged_from(&self, other: &Self) -> bool {
        self.recoveries.iter().zip(&other.recoveries).any(|(own, other)| own != other)
    }

    /// Whether the two clusters could both grant the same key.
    #[must_use]
    pub fn is_rival_of(&self, other: &Self) -> bool {
        let are_unrelated = self.id() == FoundingId::FIRST && self.shared_members(other) == 0;
        !self.shares_founding(other)
            || self.has_diverged_from(other)
            || self.has_left_behind(other)
            || other.has_left_behind(self)
            || are_unrelated
    }

    /// Whether this cluster continues, and its rival stops. Of two without founding ids neither may.
    #[must_use]
    pub fn outranks(&self, rival: &Self) -> bool {
        if !self.shares_founding(rival) {
            return self.rank.precedes(rival.rank);
        }
        match self.rank.kept_ms.cmp(&rival.rank.kept_ms) {
            Ordering::Equal if self.has_diverged_from(rival) => {
                (self.recovered_ms, self.recovery()) < (rival.recovered_ms, rival.recovery())
            }
            Ordering::Equal => self.has_left_behind(rival),
            kept => kept.is_gt(),
        }
    }

    /// The cluster that this one is stopped for, if it is.
    #[must_use]
    pub fn stopped_for(&self) -> Option<&Winner> {
        self.yielded_to.as_ref().filter(|winner| self.must_stop_for(winner))
    }

    /// Whether a decision for `winner` holds for this cluster: no operator has overruled it, and the winner is not this
    /// cluster itself, as for a node that has learnt of a recovery since.
    #[must_use]
    pub fn must_stop_for(&self, winner: &Winner) -> bool {
        let is_own = winner.rank.founding.id == self.id()
            && (winner.recovery == 0 || self.recoveries.contains(&winner.recovery));
        winner.rank.kept_ms > self.rank.kept_ms || (winner.rank.kept_ms == self.rank.kept_ms && !is_own)
    }

    /// Whether this cluster was recovered from the other one's map, and without that node.
    fn has_left_behind(&self, other: &Self) -> bool {
        self.recoveries.len() > other.recoveries.len() && !self.members.contains(&other.node)
    }

    fn shared_members(&self, other: &Self) -> usize {
        self.members.iter().filter(|node| other.members.contains(node)).count()
    }
}

/// How far a node has come. The tags are frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// It has no map.
    Empty,
    /// It was restored from a backup, and waits for `hapax init`.
    Restored,
    /// It has a map, and has yet to start its replicas.
    Starting,
    /// It runs its replicas.
    Running,
}
tagged!(Stage { 1 => Empty, 2 => Restored, 3 => Starting, 4 => Running });

/// A node that may found the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Founder {
    /// Its id. A node whose disk is wiped gets another one, so a permit founds one cluster at most.
    pub node: NodeId,
    /// Where peers reach it.
    pub peer_addr: String,
}

/// What a node reports about itself and its cluster.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct NodeState {
    /// Its id.
    pub node: NodeId,
    /// Its name.
    pub name: String,
    /// Where peers reach it.
    pub peer_addr: String,
    /// Where clients reach it; empty if that is not known.
    pub client_addr: String,
    /// How far it has come.
    pub stage: Stage,
    /// The names in its `cluster.nodes`, sorted.
    pub listed: Vec<String>,
    /// Whether it has `cluster.join`.
    pub joins: bool,
    /// The nodes that `hapax init` has permitted to found the cluster, or the restored one that may serve.
    pub permit: Vec<Founder>,
    /// Its cluster, if it has a map.
    pub side: Option<Side>,
}

impl NodeState {
    /// Its cluster, if that serves or is about to.
    #[must_use]
    pub fn serving(&self) -> Option<&Side> {
        self.side.as_ref().filter(|side| self.stage != Stage::Restored && side.stopped_for().is_none())
    }

    /// Its cluster as one that others stop for.
    #[must_use]
    pub fn as_winner(&self) -> Option<Winner> {
        let side = self.side.as_ref()?;
        Some(Winner { rank: side.rank, recovery: side.recovery(), client_addr: self.client_addr.clone() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(number: u64) -> NodeId {
        NodeId::from_u64(number << 16)
    }

    /// The cluster of the first of `members`, founded at a time that is also its id.
    fn side(founded: u64, members: &[u64], recoveries: &[u64]) -> Side {
        Side {
            node: node(members[0]),
            rank: Rank { kept_ms: 0, founding: Founding { time_ms: founded, id: FoundingId(founded) } },
            members: members.iter().copied().map(node).collect(),
            recoveries: recoveries.to_vec(),
            recovered_ms: recoveries.last().copied().unwrap_or(0),
            has_quorum: true,
            yielded_to: None,
        }
    }

    fn kept(mut side: Side, kept_ms: u64) -> Side {
        side.rank.kept_ms = kept_ms;
        side
    }

    fn winner(side: &Side) -> Winner {
        Winner { rank: side.rank, recovery: side.recovery(), client_addr: String::new() }
    }

    #[test]
    fn of_two_rivals_exactly_one_stops() {
        let pairs = [
            ("the older founding", side(5, &[1, 2, 3], &[]), side(9, &[4], &[])),
            ("a cluster from before ids", side(0, &[1, 2, 3], &[]), side(9, &[4], &[])),
            ("one that the other began to join", side(0, &[1, 2, 4], &[]), side(9, &[4], &[])),
            ("the older restore", side(5, &[1], &[70]), side(9, &[2], &[60])),
            ("the older recovery", side(5, &[1, 2], &[60]), side(5, &[2, 1], &[70])),
            ("a recovery", side(5, &[1], &[60]), side(5, &[2, 1, 3], &[])),
            ("the kept one", kept(side(9, &[4], &[]), 1), side(5, &[1], &[])),
            ("the one kept last", kept(side(9, &[4], &[]), 2), kept(side(5, &[1], &[]), 1)),
            ("a kept majority", kept(side(5, &[2, 1, 3], &[]), 1), side(5, &[1], &[60])),
        ];
        for (name, first, second) in pairs {
            assert!(first.is_rival_of(&second) && second.is_rival_of(&first), "{name}");
            assert!(first.outranks(&second) && !second.outranks(&first), "{name}");
            assert!(second.must_stop_for(&winner(&first)) && !first.must_stop_for(&winner(&first)), "{name}");
        }
    }

    #[test]
    fn nodes_of_one_cluster_are_no_rivals_however_old_their_maps() {
        let pairs = [
            ("removed long ago", side(5, &[1], &[]), side(5, &[7, 8, 9], &[])),
            ("not told the id", side(0, &[4, 1], &[]), side(5, &[2, 4], &[])),
            ("not told, and not in an old map", side(0, &[4, 1, 2], &[]), side(5, &[1, 2], &[])),
            ("before ids", side(0, &[1, 2], &[]), side(0, &[2, 3], &[])),
            ("a survivor", side(5, &[1, 2], &[60]), side(5, &[2, 1, 3], &[])),
        ];
        for (name, first, second) in pairs {
            assert!(!first.is_rival_of(&second) && !second.is_rival_of(&first), "{name}");
        }
    }

    #[test]
    fn only_an_operator_decides_between_two_clusters_from_before_ids() {
        let (first, second) = (side(0, &[1], &[]), side(0, &[2], &[]));
        assert!(first.is_rival_of(&second) && !first.outranks(&second) && !second.outranks(&first));
        assert!(kept(first, 1).outranks(&second));
    }

    #[test]
    fn an_id_depends_on_all_founders_but_not_on_their_order_and_reads_as_shown() {
        let id = FoundingId::of([1, 2, 3].map(node));
        assert_eq!(id, FoundingId::of([3, 1, 2].map(node)));
        assert_ne!(id, FoundingId::of([1, 2, 4].map(node)));
        assert_eq!(id.to_string().parse(), Ok(id));
        assert!("+000000000000001".parse::<FoundingId>().is_err() && "1".parse::<FoundingId>().is_err());
    }
}
