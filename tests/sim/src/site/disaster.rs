//! The loss of a majority: two nodes of one row die for good at the same moment.
//!
//! Contract: it happens at a moment when, of each data shard, a survivor has all committed entries on its disk. So the recovery
//! must lose nothing that was acknowledged. Versions of the map may be lost.

use super::Site;
use hapax_core::META_SHARD;
use hapax_wire::ids::{NodeId, ReplicaId};
use hapax_wire::map::{Change, Map, Row};
use hapax_wire::status::{ShardRole, ShardStatus};

impl Site<'_> {
    /// Destroys two nodes; none if that could lose committed entries now.
    pub(super) fn lose_majority(&mut self, map: &Map) -> Option<()> {
        let members = self.pick(&map.rows)?.by_preference();
        let lost = [self.pick(&members)?.node(), self.pick(&members)?.node()];
        let mut machines = self.members();
        machines.retain(|(i, id)| lost.contains(id) && self.is_up(*i));
        let is_weak = |id: &NodeId| !lost.contains(id) && map.replicas_on(*id).next().is_some();
        if machines.len() < 2 || self.operator.copy.is_some() || self.operator.affected.iter().any(is_weak) {
            return None;
        }
        let replicas: Vec<ShardStatus> = self.replicas().into_iter().map(|(_, status)| status).collect();
        if !map.rows.iter().all(|row| row.shard == META_SHARD || survives(row, &replicas, &lost)) {
            return None;
        }
        // Such moments are short, and the hardest for a recovery.
        if !map.rows.iter().any(|row| is_only_logged(row, &replicas, &lost)) && !self.random.permille(5) {
            return None;
        }
        self.happened("majority lost", format!("{machines:?}"));
        self.disaster_ms = self.disaster_ms.or(Some(self.now_ms()));
        for (i, id) in machines {
            self.operator.affected.insert(id);
            self.operator.dead.insert(id, self.now_ms());
            self.switch_off(i);
        }
        self.tend_recovery(map);
        Some(())
    }

    /// Names the lost nodes to the host that runs the recovery, and drops the old replicas of shards that are whole again.
    pub(super) fn tend_recovery(&mut self, map: &Map) {
        if self.disaster_ms.is_none() {
            return;
        }
        // The operator cannot know of a map that only lost nodes had.
        let running = self.members().into_iter().filter_map(|(i, _)| self.machines[i].node());
        if let Some(known) = running.map(|node| node.map()).max_by_key(|map| map.version) {
            let lost = self.operator.dead.keys().filter(|id| known.node(**id).is_some());
            self.load.lost.replace(lost.map(NodeId::to_string).collect());
        }
        for row in map.rows.iter().filter(|row| !is_regrowing(row)) {
            if let Some(seed) = row.lineage.seed {
                self.order("drop old", Change::DropOld { shard: row.shard, seed: seed.replica }, map);
            }
        }
    }
}

/// Whether a recovered shard may still have fewer than three voters.
pub(super) fn is_regrowing(row: &Row) -> bool {
    // The child of such a shard needs no more voters than its parent has.
    let is_heir = row.lineage.seed.is_some_and(|seed| seed.from.is_none() && seed.epoch > 0);
    (is_heir || !row.lineage.old.is_empty()) && (row.staying().len() < 3 || row.is_moving())
}

/// Whether the shard's newest leader knows of a replica on another node that has synced all committed entries.
fn survives(row: &Row, replicas: &[ShardStatus], lost: &[NodeId]) -> bool {
    let group =
        replicas.iter().filter(|it| it.shard == row.shard && !row.is_old(ReplicaId::from_u64(it.replica)));
    let newest = group.max_by_key(|it| (it.term, it.role == ShardRole::Leader));
    newest.filter(|it| it.role == ShardRole::Leader).is_some_and(|leader| {
        let mut whole = leader.matches.iter().filter(|it| it.index >= leader.committed_index);
        whole.any(|it| !lost.contains(&ReplicaId::from_u64(it.replica).node()))
    })
}

/// Whether a lost node has applied an entry of a data shard that no survivor has applied.
fn is_only_logged(row: &Row, replicas: &[ShardStatus], lost: &[NodeId]) -> bool {
    let applied = |is_lost: bool| {
        let side = |it: &&ShardStatus| lost.contains(&ReplicaId::from_u64(it.replica).node()) == is_lost;
        replicas.iter().filter(|it| it.shard == row.shard).filter(side).map(|it| it.applied_index).max()
    };
    row.shard != META_SHARD && applied(true) > applied(false)
}
