//! A plan while it is made: its changes so far, and what they leave to each node.

use hapax_wire::ids::{NodeId, ReplicaId};
use hapax_wire::map::{Change, Map, Row, Standing};
use std::collections::{BTreeMap, BTreeSet};

/// What is known about the nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Seen {
    /// Nodes that are silent, if only for a moment. They get nothing, and while one of them has replicas, only necessary
    /// moves start.
    pub silent: BTreeSet<NodeId>,
    /// Nodes that have been silent for too long, or whose disk was replaced.
    pub lost: BTreeSet<NodeId>,
    /// Nodes whose disk is full or stalled.
    pub full: BTreeSet<NodeId>,
    /// The configured zones, for founders whose site is not in the map yet.
    pub zones: BTreeMap<NodeId, String>,
}

impl Seen {
    pub(super) fn is_away(&self, node: NodeId) -> bool {
        self.silent.contains(&node) || self.lost.contains(&node)
    }
}

/// One node, with the moves under way and those planned.
#[derive(Clone, Copy, Default)]
struct Tally {
    /// The number of its zone, if it has one.
    zone: Option<usize>,
    is_usable: bool,
    /// Its replicas once all moves are done.
    load: usize,
    gives: usize,
    receives: usize,
}

pub(super) struct Draft<'a> {
    pub(super) map: &'a Map,
    pub(super) seen: &'a Seen,
    pub(super) changes: Vec<Change>,
    nodes: BTreeMap<NodeId, Tally>,
    /// The shards that `changes` move.
    moved: BTreeSet<u32>,
}

/// The replicas that should vote, the preferred leader first.
pub(super) fn stays(row: &Row) -> impl Iterator<Item = ReplicaId> {
    row.members.iter().filter(|member| member.stays).map(|member| member.replica)
}

impl<'a> Draft<'a> {
    pub(super) fn new(map: &'a Map, seen: &'a Seen) -> Self {
        let (mut nodes, mut zones) = (BTreeMap::new(), BTreeMap::new());
        for (number, node) in map.nodes.iter().enumerate() {
            let zone = node.site.as_ref().map(|site| &site.zone).or(seen.zones.get(&node.id));
            let zone = zone.filter(|zone| !zone.is_empty()).map(|zone| *zones.entry(zone).or_insert(number));
            let is_usable =
                node.standing == Standing::Serves && !seen.is_away(node.id) && !seen.full.contains(&node.id);
            nodes.insert(node.id, Tally { zone, is_usable, ..Tally::default() });
        }
        for row in &map.rows {
            // A move that waits for silent nodes copies nothing, and must not block the repair of other shards.
            let is_active = row.is_moving() && !is_stalled(row, seen);
            for member in &row.members {
                let tally = nodes.entry(member.replica.node()).or_default();
                tally.load += usize::from(member.stays);
                tally.gives += usize::from(is_active && !member.stays);
                tally.receives += usize::from(is_active && row.arriving().any(|it| it == member.replica));
            }
        }
        Self { map, seen, changes: Vec::new(), nodes, moved: BTreeSet::new() }
    }

    fn tally(&self, node: NodeId) -> Tally {
        self.nodes.get(&node).copied().unwrap_or_default()
    }

    pub(super) fn load(&self, node: NodeId) -> usize {
        self.tally(node).load
    }

    /// Whether a node may get replicas at all.
    pub(super) fn is_usable(&self, node: NodeId) -> bool {
        self.tally(node).is_usable
    }

    pub(super) fn usable(&self) -> Vec<NodeId> {
        self.nodes.iter().filter(|(_, tally)| tally.is_usable).map(|(node, _)| *node).collect()
    }

    pub(super) fn can_give(&self, node: NodeId) -> bool {
        self.tally(node).gives < usize::from(self.map.settings.moves)
    }

    pub(super) fn can_receive(&self, node: NodeId) -> bool {
        self.tally(node).receives < usize::from(self.map.settings.moves)
    }

    /// Whether no move is active or planned.
    pub(super) fn is_idle(&self) -> bool {
        self.nodes.values().all(|tally| tally.gives + tally.receives == 0)
    }

    /// The rows without a move, whether under way or planned.
    pub(super) fn rows_without_move(&self) -> Vec<&'a Row> {
        self.map.rows.iter().filter(|row| !row.is_moving() && !self.moved.contains(&row.shard)).collect()
    }

    /// How many replicas of a shard, other than `without`, are in the zone of `node`.
    pub(super) fn in_zone(&self, row: &Row, without: Option<ReplicaId>, node: NodeId) -> usize {
        self.share_zone(stays(row).filter(|it| Some(*it) != without).map(ReplicaId::node), node)
    }

    fn share_zone(&self, others: impl Iterator<Item = NodeId>, node: NodeId) -> usize {
        let Some(zone) = self.tally(node).zone else { return 0 };
        others.filter(|other| self.tally(*other).zone == Some(zone)).count()
    }

    /// The nodes for a replica that replaces `from`, beside `new` ones: those in the zones with the fewest replicas of the
    /// shard, the least loaded first.
    pub(super) fn targets(&self, row: &Row, from: Option<ReplicaId>, new: &[NodeId]) -> Vec<NodeId> {
        let has_space = row.members.len() + new.len() < hapax_wire::limits::REPLICAS;
        let mut targets = self.usable();
        targets.retain(|node| has_space && row.members_on(*node) == 0 && !new.contains(node));
        let crowd =
            |node: &NodeId| self.in_zone(row, from, *node) + self.share_zone(new.iter().copied(), *node);
        let least = targets.iter().map(crowd).min();
        targets.retain(|node| Some(crowd(node)) == least);
        // Each shard breaks ties differently, so that the same nodes do not always share their shards.
        let tie = |node: &NodeId| crc32c::crc32c_append(row.shard, &node.as_u64().to_le_bytes());
        targets.sort_by_cached_key(|node| (self.load(*node), tie(node)));
        targets
    }

    /// One of the least loaded targets, if it can receive now. On any other the replica would have to move again.
    pub(super) fn best_target(&self, row: &Row, from: Option<ReplicaId>, new: &[NodeId]) -> Option<NodeId> {
        let targets = self.targets(row, from, new);
        let least = self.load(*targets.first()?);
        targets.into_iter().find(|node| self.load(*node) == least && self.can_receive(*node))
    }

    pub(super) fn exchange(&mut self, row: &Row, from: Option<ReplicaId>, to: Option<NodeId>) {
        self.add(row, from, to, Change::Move { shard: row.shard, from, to });
    }

    /// Adds a change by which `from` leaves its group and `to` gets a replica.
    pub(super) fn add(&mut self, row: &Row, from: Option<ReplicaId>, to: Option<NodeId>, change: Change) {
        if let Some(tally) = from.and_then(|from| self.nodes.get_mut(&from.node())) {
            tally.gives += 1;
            tally.load -= 1;
        }
        if let Some(tally) = to.and_then(|to| self.nodes.get_mut(&to)) {
            tally.receives += 1;
            tally.load += 1;
        }
        self.moved.insert(row.shard);
        self.changes.push(change);
    }
}

/// Whether a new replica is on a silent node, or the earlier ones have no majority.
fn is_stalled(row: &Row, seen: &Seen) -> bool {
    let earlier = || row.members.iter().map(|it| it.replica).filter(|it| it.incarnation() < row.arrived);
    let is_away = |replica: &ReplicaId| seen.is_away(replica.node());
    row.arriving().any(|it| is_away(&it)) || 2 * earlier().filter(is_away).count() >= earlier().count()
}
