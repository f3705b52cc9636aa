//! What must hold while the membership of a cluster changes.
//!
//! Contract: it only reads the running nodes, between two steps of the simulation, and checks that
//! 1. a version of the map has one content everywhere, and a replica id is made once;
//! 2. nothing is destroyed, or dropped from the map, that the committed membership names;
//! 3. a new voter has the log up to the previous committed membership, which made it a learner.
//!
//! What comes and goes between two looks is not seen.

use hapax_cluster::node::Node;
use hapax_core::{META_SHARD, limits};
use hapax_raft::shard::consensus::voters::Voters;
use hapax_store::log::GroupId;
use hapax_wire::ids::ReplicaId;
use hapax_wire::map::Map;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Everything that was seen of maps, memberships and replicas.
#[derive(Default)]
pub struct Invariants {
    maps: BTreeMap<u64, Arc<Map>>,
    /// The newest committed membership of each shard.
    committed: BTreeMap<u32, Voters>,
    /// Replicas that a map named and a later one did not.
    dropped: BTreeSet<GroupId>,
    /// Replicas that have a log.
    stored: BTreeSet<GroupId>,
    destroyed: BTreeSet<GroupId>,
    /// Replicas that got a vote after their group was founded.
    promoted: BTreeSet<GroupId>,
    /// What must not be.
    pub violations: BTreeSet<String>,
}

impl Invariants {
    /// The newest map that any node has had.
    #[must_use]
    pub fn map(&self) -> Option<Arc<Map>> {
        self.maps.values().next_back().cloned()
    }

    /// How much there was to check.
    #[must_use]
    pub fn counts(&self) -> [(&'static str, usize); 5] {
        let repaired = |map: Arc<Map>| map.rows.iter().filter(|row| row.repaired_ms.is_some()).count();
        let recovered = |map: Arc<Map>| map.rows.iter().map(|row| usize::from(row.epoch())).sum();
        [
            ("shards recovered", self.map().map_or(0, recovered)),
            ("shards repaired", self.map().map_or(0, repaired)),
            ("new maps", self.maps.len().saturating_sub(1)),
            ("new voters", self.promoted.len()),
            ("replicas destroyed", self.destroyed.len()),
        ]
    }

    /// Checks the nodes that run now.
    pub fn look(&mut self, nodes: &[Arc<Node>]) {
        for node in nodes {
            self.note_map(&node.map());
            self.note_logs(node);
            for replica in node.replicas().running() {
                let shard = replica.placement().shard;
                if self.map().is_some_and(|map| is_old(&map, shard, replica.placement().replica)) {
                    continue;
                }
                self.check_new_voters(shard, &replica.voters(), nodes);
                let applied = Voters::from(replica.state().applied.lock().membership.clone());
                if self.committed.get(&shard).and_then(Voters::set_at) < applied.set_at() {
                    self.committed.insert(shard, applied);
                }
            }
        }
        for (shard, voters) in &self.committed {
            for id in voters.iter().chain(voters.learners()).map(|replica| group(*shard, replica)) {
                if self.destroyed.contains(&id) || self.dropped.contains(&id) {
                    self.violations
                        .insert(format!("{} is a member, but destroyed or not in the map", name(id)));
                }
            }
        }
    }

    fn note_map(&mut self, map: &Arc<Map>) {
        if let Some(before) = self.map().filter(|before| before.version < map.version) {
            self.committed.retain(|shard, voters| !voters.iter().any(|voter| is_old(map, *shard, voter)));
            let is_kept = |id: &GroupId| {
                map.row(id.shard).is_some_and(|row| row.keeps(ReplicaId::from_u64(id.replica)))
            };
            // The version that dropped them may be lost.
            if map.recoveries != before.recoveries {
                self.dropped.retain(|id| !is_kept(id));
            }
            let now = named(map);
            for id in now.intersection(&self.dropped) {
                self.violations.insert(format!("the id of {} was given out twice", name(*id)));
            }
            self.dropped.extend(named(&before).into_iter().filter(|id| !is_kept(id)));
        }
        if self.maps.entry(map.version).or_insert_with(|| Arc::clone(map)) != map {
            self.violations.insert(format!("version {} of the map has two contents", map.version));
        }
    }

    fn note_logs(&mut self, node: &Node) {
        let (me, logs) = (node.context().config.node, logs(node));
        let is_gone = |id: &GroupId| ReplicaId::from_u64(id.replica).node() == me && !logs.contains(id);
        self.destroyed.extend(self.stored.extract_if(.., is_gone));
        for id in node.replicas().running().iter().map(|replica| replica.placement().log_group()) {
            if self.destroyed.contains(&id) {
                self.violations.insert(format!("{} was made again", name(id)));
            }
        }
        self.stored.extend(logs);
    }

    fn check_new_voters(&mut self, shard: u32, voters: &Voters, nodes: &[Arc<Node>]) {
        let Some(before) = self.committed.get(&shard).filter(|it| it.set_at() < voters.set_at()) else {
            return;
        };
        let needed = before.set_at().map(|at| at.index);
        for voter in voters.iter().filter(|voter| !before.contains(*voter)) {
            let id = group(shard, voter);
            // The log of a node that is down cannot be read; it is checked when the node is back.
            let Some(replica) = nodes.iter().find_map(|node| {
                let replica = node.replicas().by_id(shard, id.replica)?;
                Some(hapax_raft::status::group_stats(node.context(), &replica).status)
            }) else {
                continue;
            };
            if self.promoted.insert(id) && Some(replica.last_index.max(replica.applied_index)) < needed {
                self.violations.insert(format!(
                    "{} got its vote at index {} of {needed:?}",
                    name(id),
                    replica.last_index
                ));
            }
        }
    }
}

/// Why a node's replicas are not as the map says, if they are not.
#[must_use]
pub fn differs_from(map: &Map, node: &Node) -> Option<String> {
    if node.map().version != map.version {
        return Some(format!("it has map {} of {}", node.map().version, map.version));
    }
    let wanted = map.replicas_on(node.context().config.node).map(|(row, it)| group(row.shard, it.replica));
    if let Some(id) = logs(node).symmetric_difference(&wanted.collect()).next() {
        return Some(format!("{} is missing or left over", name(*id)));
    }
    node.replicas().running().iter().find_map(|replica| {
        let (row, voters) = (map.row(replica.placement().shard)?, replica.voters());
        let is_as_row = !row.is_moving() && voters.sets() == [row.staying()] && voters.learners().is_empty();
        (!is_as_row).then(|| format!("{:?} and learners {:?} for {row:?}", voters.sets(), voters.learners()))
    })
}

/// The replicas of which a node has a log.
fn logs(node: &Node) -> BTreeSet<GroupId> {
    node.context()
        .log
        .groups()
        .into_iter()
        .filter(|id| id.shard < limits::SHARDS || id.shard == META_SHARD)
        .collect()
}

/// Whether it is of a group that was recovered, or of a child that was given up.
fn is_old(map: &Map, shard: u32, replica: ReplicaId) -> bool {
    map.row(shard).is_none_or(|row| row.is_old(replica))
}

fn named(map: &Map) -> BTreeSet<GroupId> {
    map.rows.iter().flat_map(|row| row.members.iter().map(|it| group(row.shard, it.replica))).collect()
}

fn group(shard: u32, replica: ReplicaId) -> GroupId {
    GroupId { shard, replica: replica.as_u64() }
}

fn name(id: GroupId) -> String {
    format!("replica {} of shard {}", ReplicaId::from_u64(id.replica), id.shard)
}
