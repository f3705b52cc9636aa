//! Decides whether a node is ready: its peers accept it, its disk accepts everything, it can serve each shard in which it has
//! a vote ([`crate::shard::health::serving`]), no shard lacks a voter because this node has lost a disk or a replica, and each
//! shard has as many voters as the nodes of the cluster allow.

use super::health_watch::of_group;
use crate::base::config::FJALL_REPLICAS_MAX;
use crate::shard::context::Context;
use crate::shard::health::disk::Disk;
use crate::shard::health::serving::{Serving, Trouble};
use crate::shard::replica::replicas::Replicas;
use hapax_core::META_SHARD;
use hapax_wire::map::{Map, Row, Standing};
use std::collections::BTreeSet;

/// Reported by a node that was away when the cluster's level rose.
const OTHER_VERSION: &str = "peers refuse this node's protocol version: if the cluster has moved on, upgrade this node \
    and remove cluster.protocol_version";

/// Whether a node serves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Readiness {
    /// Every replica runs and knows a leader.
    Ready,
    /// Not yet, or no longer.
    NotReady {
        /// The reasons, for operators.
        reasons: Vec<String>,
    },
}

/// The readiness of the node with these replicas.
pub fn of(replicas: &Replicas) -> Readiness {
    let context = replicas.context();
    if let Some(why) = context.boot_records.refusal() {
        return Readiness::NotReady { reasons: vec![why] };
    }
    let map = context.map.now();
    if map.node(context.config.node).is_none() {
        return Readiness::NotReady { reasons: vec!["this node was removed from the cluster".to_owned()] };
    }
    let mut reasons = Vec::new();
    let disk = context.health.disk();
    if disk != Disk::Writes {
        reasons.push(disk.to_string());
    }
    let lost = lost_replicas(context, &map);
    if lost > 0 {
        reasons.push(format!(
            "replicas that this node has lost are not rebuilt yet: {lost}; see `hapax shard list`"
        ));
    }
    reasons.extend(lacking_voters(&map, (context.engine == "fjall").then_some(FJALL_REPLICAS_MAX)));
    for supervisor in replicas.supervisors() {
        let name = match supervisor.placement.shard {
            META_SHARD => "the meta shard".to_owned(),
            shard if map.unopened(shard).is_some() => continue,
            shard => format!("shard {shard}"),
        };
        let running = supervisor.running.read().clone();
        let trouble = match running {
            None => Some(supervisor.trouble.lock().clone().unwrap_or_else(|| "it is starting".to_owned())),
            Some(replica) if replica.has_no_vote() => None,
            Some(replica) => describe(of_group(context, &replica), &map),
        };
        reasons.extend(trouble.map(|trouble| format!("{name}: {trouble}")));
    }
    let is_reached = |row: &Row| {
        row.members
            .iter()
            .map(|it| it.replica.node())
            .any(|it| it == context.config.node || context.links.is_up(it))
    };
    let unreached =
        map.rows.iter().filter(|row| map.unopened(row.shard).is_none() && !is_reached(row)).count();
    if unreached > 0 {
        reasons.push(format!("shards to none of whose replicas this node can connect: {unreached}"));
    }
    // If everything is served, a peer has merely not noticed yet that an earlier process has ended.
    if let (Some(why), false) = (context.boot_records.displacement(), reasons.is_empty()) {
        reasons.insert(0, why.to_owned());
    }
    if !reasons.is_empty() && context.links.all().iter().any(|link| link.refuses_version()) {
        reasons.insert(0, OTHER_VERSION.to_owned());
    }
    if reasons.is_empty() { Readiness::Ready } else { Readiness::NotReady { reasons } }
}

/// The trouble of a shard, with the other end of a broken link.
fn describe(serving: Serving, map: &Map) -> Option<String> {
    let trouble = serving.trouble?;
    Some(match serving.leader.and_then(|leader| map.node(leader.node())) {
        Some(leader) if trouble == Trouble::LeaderUnreachable => format!("{trouble}, {}", leader.name),
        _ => trouble.to_string(),
    })
}

/// How many replicas this node has lost, with an earlier disk or to damage, and no voter has replaced yet. Their shards
/// are a voter short, so stopping the next node would take their majority.
fn lost_replicas(context: &Context, map: &Map) -> usize {
    let (me, name) = (context.config.node, &context.config.name);
    let earlier =
        map.nodes.iter().filter(|it| it.name == *name && it.id != me && !context.links.is_up(it.id));
    let on_lost_disks = earlier.flat_map(|node| map.replicas_on(node.id));
    let damaged = map.rows.iter().filter(|row| row.members_on(me) > 1);
    on_lost_disks.count() + damaged.count()
}

/// Reports the shards that have fewer voters than the nodes allow, as after the cluster has grown. Stopping a node could stop
/// them, whichever nodes have their replicas. A node has at most `node_replicas_max` replicas.
fn lacking_voters(map: &Map, node_replicas_max: Option<u64>) -> Option<String> {
    // Of several nodes with one name, all but one have lost their disks.
    let serving = map.nodes.iter().filter(|node| node.standing == Standing::Serves);
    let nodes = serving.map(|node| &node.name).collect::<BTreeSet<_>>().len();
    let room = node_replicas_max.map(|max| nodes as u64 * max / u64::from(map.shards().max(1)));
    let room = room.and_then(|room| usize::try_from(room).ok());
    let wanted = map.settings.replicas_with(nodes.min(room.unwrap_or(nodes)));
    // The seed of a recovery votes before the map says so.
    let voters =
        |row: &Row| row.members.iter().filter(|it| it.replica.incarnation() < row.arrived).count().max(1);
    let lacking =
        map.rows.iter().filter(|row| voters(row) < wanted && map.unopened(row.shard).is_none()).count();
    let paused = if map.settings.paused { "moves are paused; " } else { "" };
    (lacking > 0).then(|| {
        format!(
            "shards that do not have their {wanted} voters yet: {lacking}; {paused}see `hapax shard list` and \
             `hapax node list`"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_wire::ids::NodeId;
    use hapax_wire::map::{Change, Site};

    fn node(n: u64) -> NodeId {
        NodeId::from_u64(n << 20)
    }

    fn changed(map: &Map, changes: impl IntoIterator<Item = Change>) -> Map {
        map.with(&changes.into_iter().collect::<Vec<_>>()).unwrap().unwrap()
    }

    fn joined(map: &Map, n: u64, name: &str) -> Map {
        let site = Site { zone: String::new(), peer_addr: String::new(), client_addr: String::new() };
        changed(map, [Change::Join { id: node(n), name: name.to_owned(), site }])
    }

    #[test]
    fn a_cluster_that_has_grown_is_ready_once_every_shard_has_its_voters() {
        let table = vec![vec![node(1).replica(0)]; 2];
        let one = Map::founded(hapax_wire::ClusterId([7; 16]), 1, &[(node(1), "a".to_owned())], &table);
        let two = joined(&one, 2, "b");
        for allows_one_voter in [&one, &two, &joined(&two, 3, "b")] {
            assert_eq!(lacking_voters(allows_one_voter, None), None);
        }
        let mut map = joined(&two, 3, "c");
        assert_eq!(lacking_voters(&map, Some(1)), None, "three nodes have no room for six replicas");
        for (shard, lacking) in [(0, 3), (1, 2), (META_SHARD, 1)] {
            map = changed(&map, [2, 3].map(|to| Change::Move { shard, from: None, to: Some(node(to)) }));
            let reason = lacking_voters(&map, Some(480)).expect("replicas that are arriving have no vote");
            assert!(reason.contains(&format!("their 3 voters yet: {lacking};")), "{reason}");
            map = changed(&map, [Change::Moved { shard, changed: map.version }]);
        }
        assert_eq!(lacking_voters(&map, None), None);
        let from = Some(node(1).replica(0));
        let moving = changed(&joined(&map, 4, "d"), [Change::Move { shard: 0, from, to: Some(node(4)) }]);
        assert_eq!(
            lacking_voters(&moving, None),
            None,
            "the replica that leaves votes until the move is done"
        );
    }
}
