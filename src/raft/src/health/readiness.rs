//! Decides whether a node is ready: its peers accept it, its disk accepts everything, it can serve each shard in which it has
//! a vote ([`super::serving`]), and no shard lacks a voter because this node has lost a disk or a replica.

use super::disk::Disk;
use super::watch::of_group;
use crate::context::Context;
use crate::map::Map;
use crate::replicas::Replicas;
use hapax_core::META_SHARD;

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
pub(crate) fn of(replicas: &Replicas) -> Readiness {
    let context = replicas.context();
    if let Some(why) = context.lives.refusal() {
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
    for supervisor in replicas.supervisors() {
        let name = match supervisor.placement.shard {
            // During an upgrade from a version without it, it has no quorum yet.
            META_SHARD if context.links.has_old_node() => continue,
            META_SHARD => "the meta shard".to_owned(),
            shard => format!("shard {shard}"),
        };
        let running = supervisor.running.read().clone();
        let trouble = match running {
            None => Some(supervisor.trouble.lock().clone().unwrap_or_else(|| "it is starting".to_owned())),
            Some(replica) if replica.has_no_vote() => None,
            Some(replica) => of_group(context, &replica).trouble.map(|trouble| trouble.to_string()),
        };
        reasons.extend(trouble.map(|trouble| format!("{name}: {trouble}")));
    }
    // If everything is served, a peer has merely not noticed yet that an earlier process has ended.
    if let (Some(why), false) = (context.lives.displacement(), reasons.is_empty()) {
        reasons.insert(0, why.to_owned());
    }
    if !reasons.is_empty() && context.links.all().iter().any(|link| link.refuses_version()) {
        reasons.insert(0, OTHER_VERSION.to_owned());
    }
    if reasons.is_empty() { Readiness::Ready } else { Readiness::NotReady { reasons } }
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
