//! What a node keeps about the founding of its cluster, and what it learns from a peer.
//!
//! Contract: the file is written before the first map, so a map without it comes from a version without foundings. It is not
//! a part of the map, whose bytes those versions must still read. Learning is pure and only ever moves one way, so the nodes
//! of a cluster come to the same record in whatever order they meet.

use crate::base::atomic_file::{AtomicFileError, Kind};
use crate::migrate::lacks_id;
use bincode::{Decode, Encode};
use hapax_store::disk::Disk;
use hapax_wire::founding::{Founding, FoundingId, NodeState, Rank, Side, Winner};
use hapax_wire::ids::NodeId;
use std::io;
use std::path::Path;

const FILE_NAME: &str = "founding";
const KIND: Kind = Kind { magic: b"HAPAXFO\n", version: 1 };

/// What a node keeps about the founding of its cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Record {
    /// The cluster's rank.
    pub rank: Rank,
    /// The best cluster that it has stopped for.
    pub yielded_to: Option<Winner>,
    /// Whether the node was restored from a backup, and has not served since.
    pub is_fresh_restore: bool,
}

impl Record {
    /// For a cluster that these nodes found now.
    #[must_use]
    pub fn founded(founders: impl IntoIterator<Item = NodeId>, now_ms: u64) -> Self {
        let founding = Founding { time_ms: now_ms, id: FoundingId::of(founders) };
        Self { rank: Rank { kept_ms: 0, founding }, ..Self::default() }
    }

    /// For a node that is restored from a backup now, with this [rank](Rank::kept_ms).
    #[must_use]
    pub fn restored(node: NodeId, now_ms: u64, kept_ms: u64) -> Self {
        let rank = Rank { kept_ms, ..Self::founded([node], now_ms).rank };
        Self { rank, yielded_to: None, is_fresh_restore: true }
    }

    /// Reads the record of a data directory that has a map.
    ///
    /// # Errors
    /// [`AtomicFileError`].
    pub fn load(disk: &dyn Disk, dir: &Path) -> Result<Self, AtomicFileError> {
        Ok(KIND.load(disk, &dir.join(FILE_NAME))?.unwrap_or_default())
    }

    /// Writes the record, durably and atomically.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn save(&self, disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        KIND.save(disk, &dir.join(FILE_NAME), self)
    }
}

/// Takes what a peer says into account.
pub(super) fn learn(own: &mut Side, peer: &NodeState) {
    let Some(theirs) = &peer.side else { return };
    if !own.is_rival_of(theirs) {
        let known = [own.rank.founding, theirs.rank.founding].into_iter();
        own.rank.founding = known.filter(|it| !lacks_id(it.id)).min().unwrap_or_default();
        own.rank.kept_ms = own.rank.kept_ms.max(theirs.rank.kept_ms);
        if let Some(winner) = theirs.stopped_for() {
            yield_to(own, winner);
        }
    } else if let Some(winner) = theirs.stopped_for() {
        // Two clusters may know of each other only through a third, which has stopped.
        let is_third = winner.rank.founding.id != own.id() && !lacks_id(own.id());
        if is_third && !lacks_id(winner.rank.founding.id) && winner.rank.precedes(own.rank) {
            yield_to(own, winner);
        }
    } else if let Some(winner) = peer.as_winner().filter(|_| theirs.has_quorum && theirs.outranks(own)) {
        yield_to(own, &winner);
    }
}

/// Stops the cluster for `winner`, unless it is stopped for a better one already.
pub(super) fn yield_to(own: &mut Side, winner: &Winner) {
    if own.must_stop_for(winner) && own.stopped_for().is_none_or(|known| winner.rank.precedes(known.rank)) {
        own.yielded_to = Some(winner.clone());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_wire::founding::Stage;
    use hapax_wire::map::Map;

    /// The first of `members`, in a cluster whose time of founding is also its id.
    fn node(founded: u64, members: &[u64]) -> NodeState {
        let nodes: Vec<_> = members.iter().map(|it| (NodeId::from_u64(it << 16), it.to_string())).collect();
        let map = Map::founded(hapax_wire::ClusterId([1; 16]), 1, &nodes, &[vec![nodes[0].0.replica(0)]]);
        let rank = Rank { kept_ms: 0, founding: Founding { time_ms: founded, id: FoundingId(founded) } };
        NodeState {
            node: nodes[0].0,
            name: nodes[0].1.clone(),
            peer_addr: String::new(),
            client_addr: String::new(),
            stage: Stage::Running,
            listed: Vec::new(),
            joins: false,
            permit: Vec::new(),
            side: Some(Side { rank, has_quorum: true, ..Side::new(nodes[0].0, &map) }),
        }
    }

    fn side(node: &mut NodeState) -> &mut Side {
        node.side.as_mut().unwrap()
    }

    fn meet(first: &mut NodeState, second: &mut NodeState) {
        learn(side(second), first);
        learn(side(first), second);
    }

    #[test]
    fn the_younger_cluster_stops_on_all_nodes_once_the_older_has_a_quorum() {
        let (mut old, mut young, mut its_peer) = (node(5, &[1]), node(9, &[2, 3]), node(9, &[3, 2]));
        side(&mut old).has_quorum = false;
        meet(&mut old, &mut young);
        assert!(young.serving().is_some() && old.serving().is_some());
        side(&mut old).has_quorum = true;
        meet(&mut old, &mut young);
        meet(&mut its_peer, &mut young);
        assert!(young.serving().is_none() && its_peer.serving().is_none() && old.serving().is_some());
    }

    #[test]
    fn an_operators_choice_spreads_and_is_not_undone_by_a_node_that_missed_it() {
        let (mut old, mut young, mut its_peer) = (node(5, &[1]), node(9, &[2, 3]), node(9, &[3, 2]));
        meet(&mut old, &mut young);
        meet(&mut old, &mut its_peer);
        side(&mut young).rank.kept_ms = 20;
        meet(&mut young, &mut its_peer);
        meet(&mut old, &mut its_peer);
        assert!(young.serving().is_some() && its_peer.serving().is_some() && old.serving().is_none());
    }

    #[test]
    fn clusters_that_meet_only_through_a_stopped_one_leave_the_oldest() {
        let (mut oldest, mut middle, mut seed) = (node(5, &[1]), node(7, &[2]), node(9, &[3]));
        for _ in 0..2 {
            meet(&mut middle, &mut seed);
            meet(&mut oldest, &mut seed);
        }
        assert!(oldest.serving().is_some() && middle.serving().is_none() && seed.serving().is_none());
    }

    #[test]
    fn a_node_that_joined_under_an_earlier_version_learns_the_id_and_stops_nobody() {
        let (mut uninformed, mut informed) = (node(0, &[4, 1]), node(5, &[1, 4]));
        meet(&mut uninformed, &mut informed);
        assert_eq!(uninformed.serving().map(Side::id), Some(FoundingId(5)));
        assert_eq!(informed.serving().map(Side::id), Some(FoundingId(5)));
    }
}
