//! Which changes the map needs: replicas of lost nodes get a new node, drained nodes are emptied, and the others share the
//! work evenly.
//!
//! Contract: [`plan`] and [`repairs`] are pure. They return the changes of one edit, the most urgent first, and none once there
//! is nothing to do; each plan that is carried out brings that nearer. A plan only says where replicas should be. A node that
//! is wrong about the others causes needless work, never a loss.

mod draft;
mod even;
pub mod splits;
#[cfg(test)]
mod tests;

pub use draft::Seen;

use draft::{Draft, stays};
use hapax_core::META_SHARD;
use hapax_wire::ids::{NodeId, ReplicaId};
use hapax_wire::map::{Change, Map, MapNode, Row, SplitStage, Standing};
use std::collections::BTreeMap;

/// The minimum interval between two repairs of a shard, ms. Damage that returns sooner needs an operator.
const REPAIR_INTERVAL_MS: u64 = 3_600_000;

/// The changes that the map needs now.
#[must_use]
pub fn plan(map: &Map, seen: &Seen) -> Vec<Change> {
    if map.settings.paused {
        return Vec::new();
    }
    let mut draft = Draft::new(map, seen);
    replace_lost(&mut draft);
    // A cluster that never changed keeps the placement of its founding.
    if map.version == 1 {
        return draft.changes;
    }
    drain(&mut draft);
    replicate(&mut draft);
    if may_even_out(&draft) && map.splits().all(|split| split.stage != SplitStage::Filling) {
        spread_zones(&mut draft);
        even::replicas(&mut draft);
    }
    if draft.is_idle() {
        even::leaders(&mut draft);
    }
    let leaving = map.nodes.iter().filter(|node| is_gone_for_good(map, seen, node));
    let empty = leaving.filter(|node| map.replicas_on(node.id).next().is_none());
    draft.changes.extend(empty.map(|node| Change::Leave { id: node.id }));
    draft.changes
}

/// The changes that replace `damaged` replicas, given by shard, on their own nodes. `now_ms` is the wall clock.
#[must_use]
pub fn repairs(map: &Map, seen: &Seen, damaged: &BTreeMap<u32, ReplicaId>, now_ms: u64) -> Vec<Change> {
    let mut draft = Draft::new(map, seen);
    for (&shard, &replica) in damaged {
        let Some(row) = map.row(shard).filter(|row| may_repair(map, row, replica, now_ms)) else { continue };
        // A replica that is still arriving passes its slot on: it would never free it.
        if draft.can_receive(replica.node()) || row.arriving().any(|it| it == replica) {
            draft.add(
                row,
                Some(replica),
                Some(replica.node()),
                Change::Repair { shard, replica, at_ms: now_ms },
            );
        }
    }
    draft.changes
}

/// Whether the map allows a replica to be replaced on its own node now.
#[must_use]
pub fn may_repair(map: &Map, row: &Row, replica: ReplicaId, now_ms: u64) -> bool {
    let staying = row.staying();
    !map.settings.paused
        && staying.len() >= 3
        && staying.contains(&replica)
        && row.members_on(replica.node()) == 1
        && map.node(replica.node()).is_some_and(|node| node.standing == Standing::Serves)
        && row.repaired_ms.is_none_or(|at| now_ms.abs_diff(at) >= REPAIR_INTERVAL_MS)
}

/// Whether a node is being removed, or is lost and has come back with a new disk.
fn is_gone_for_good(map: &Map, seen: &Seen, node: &MapNode) -> bool {
    let is_successor = |it: &MapNode| it.name == node.name && !seen.is_away(it.id);
    node.standing == Standing::Leaves || (seen.lost.contains(&node.id) && map.nodes.iter().any(is_successor))
}

/// Replaces the replicas of lost nodes, also in shards that are being moved: the move may be waiting for one of them.
fn replace_lost(draft: &mut Draft<'_>) {
    let (map, seen) = (draft.map, draft.seen);
    let away = map.nodes.iter().filter(|node| seen.is_away(node.id) && draft.load(node.id) > 0);
    let (mut gone, missing): (Vec<_>, Vec<_>) = away.partition(|node| is_gone_for_good(map, seen, node));
    // One lost node may always be replaced. More than a quarter at once means that the network is cut, or this node is.
    if missing.len() <= 1.max(map.nodes.len() / 4) {
        gone.extend(missing.into_iter().filter(|node| seen.lost.contains(&node.id)));
    }
    // The meta shard first: no other repair is possible without it.
    for row in map.rows.iter().rev() {
        let lost = stays(row).filter(|replica| gone.iter().any(|node| node.id == replica.node()));
        let Some(from) = lost.max_by_key(|replica| replica.incarnation()) else { continue };
        let targets = draft.targets(row, Some(from), &[]);
        if targets.is_empty() {
            take_back(draft, row, from);
        } else if let Some(to) = targets.into_iter().find(|node| draft.can_receive(*node)) {
            draft.exchange(row, Some(from), Some(to));
            keep_planner(draft, row, from);
        }
    }
}

/// Keeps the new replica from inheriting leadership of the meta shard. Its node may have just started, and as the planner it
/// would wait for `lost_after_ms` again, in the middle of the repair.
fn keep_planner(draft: &mut Draft<'_>, row: &Row, lost: ReplicaId) {
    if row.shard == META_SHARD
        && stays(row).next() == Some(lost)
        && let Some(survivor) = stays(row).find(|it| !draft.seen.is_away(it.node()))
    {
        draft.changes.push(Change::Prefer { shard: META_SHARD, leader: survivor.node() });
    }
}

/// Keeps a replica that was leaving, instead of a lost one for which there is no other node.
fn take_back(draft: &mut Draft<'_>, row: &Row, lost: ReplicaId) {
    let mut leaving = row.members.iter().filter(|member| !member.stays).map(|member| member.replica);
    if let Some(replica) = leaving.find(|it| draft.is_usable(it.node()) && row.members_on(it.node()) == 1) {
        let change = Change::Keep { shard: row.shard, replica, instead_of: lost };
        draft.add(row, Some(lost), Some(replica.node()), change);
    }
}

/// Moves replicas off the nodes that are drained or removed.
fn drain(draft: &mut Draft<'_>) {
    let map = draft.map;
    let drains = |node: NodeId| map.node(node).is_some_and(|node| node.standing != Standing::Serves);
    for row in draft.rows_without_move() {
        let Some(from) = stays(row).find(|it| drains(it.node()) && draft.can_give(it.node())) else {
            continue;
        };
        if let Some(to) = draft.best_target(row, Some(from), &[]) {
            draft.exchange(row, Some(from), Some(to));
        }
    }
}

/// Brings shards to the number of replicas that is wanted and that the nodes allow.
fn replicate(draft: &mut Draft<'_>) {
    let settings = draft.map.settings;
    let possible = settings.replicas_with(draft.usable().len());
    for row in draft.rows_without_move().into_iter().rev() {
        let count = stays(row).count();
        if count > usize::from(settings.replication) {
            let worst = stays(row).max_by_key(|it| {
                let node = it.node();
                (
                    draft.seen.is_away(node),
                    !draft.is_usable(node),
                    draft.in_zone(row, Some(*it), node),
                    draft.load(node),
                )
            });
            if let Some(from) = worst.filter(|it| draft.can_give(it.node())) {
                draft.exchange(row, Some(from), None);
            }
        }
        // All new replicas at once: a shard with two stops when either is lost.
        let mut new = Vec::new();
        while count + new.len() < possible
            && let Some(to) = draft.best_target(row, None, &new)
        {
            new.push(to);
        }
        if count + new.len() == possible {
            new.into_iter().for_each(|to| draft.exchange(row, None, Some(to)));
        }
    }
}

/// Whether no more urgent work is left. Single replicas that should have copies are not spread: over two nodes, losing
/// either would lose data.
fn may_even_out(draft: &Draft<'_>) -> bool {
    let (map, wanted) = (draft.map, usize::from(draft.map.settings.replication));
    let enough = map.settings.replicas_with(draft.usable().len()).max(wanted.min(2));
    let is_in_order = |node: &MapNode| node.standing == Standing::Serves && !draft.seen.is_away(node.id);
    map.nodes.iter().all(|node| is_in_order(node) || draft.load(node.id) == 0)
        && map.rows.iter().all(|row| (enough..=wanted).contains(&stays(row).count()))
}

/// Moves a replica that shares its zone to a zone with fewer replicas of the shard.
fn spread_zones(draft: &mut Draft<'_>) {
    for row in draft.rows_without_move() {
        let shares = |it: ReplicaId| draft.in_zone(row, Some(it), it.node());
        let crowded = stays(row).filter(|it| shares(*it) > 0 && draft.can_give(it.node()));
        let Some(from) = crowded.max_by_key(|it| (shares(*it), draft.load(it.node()))) else { continue };
        let to = draft.best_target(row, Some(from), &[]);
        if let Some(to) = to.filter(|to| draft.in_zone(row, Some(from), *to) < shares(from)) {
            draft.exchange(row, Some(from), Some(to));
        }
    }
}
