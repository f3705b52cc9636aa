//! Replaces this node's damaged replicas in place.
//!
//! Contract: a replica is replaced only if it has been out of service for `damaged_ms`, and its shard has a leader that a quorum
//! confirms without it. Each node watches its own replicas, so a healthy cluster exchanges no messages for this.

use super::plan::{may_repair, repairs};
use super::planner;
use futures_util::future::join_all;
use hapax_host::stop::Stopping;
use hapax_raft::map_edit::edit_version;
use hapax_raft::router::Router;
use hapax_raft::shard::context::Context;
use hapax_wire::ids::{NodeId, ReplicaId};
use hapax_wire::map::Map;
use hapax_wire::peer::{PeerBody, PeerStatusAsk};
use hapax_wire::status::ShardRole;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How often the replicas are checked.
const REPAIR_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Timeout for a peer's status.
const PEER_STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// Repairs until `stop`.
pub async fn run(router: Arc<Router>, mut stop: Stopping) {
    let mut stopped_since = BTreeMap::new();
    loop {
        let round = async {
            sleep(REPAIR_CHECK_INTERVAL).await;
            repair(&router, damaged(&router, &mut stopped_since)).await;
        };
        tokio::select! {
            () = round => {}
            () = stop.wait() => return,
        }
    }
}

/// The replicas that have been out of service for too long, by shard: a replica id is unique only within its shard.
fn damaged(router: &Router, since: &mut BTreeMap<(u32, ReplicaId), Instant>) -> BTreeMap<u32, ReplicaId> {
    let (context, now) = (router.context(), Instant::now());
    // If the node itself is in trouble, a new replica would not run either.
    let is_sound = context.health.can_lead() && !context.boot_records.is_refused();
    let troubles = if is_sound { router.replicas().troubles() } else { Vec::new() };
    let stopped = troubles.iter().map(|(placement, _)| (placement.shard, placement.replica));
    *since = stopped.map(|id| (id, since.get(&id).copied().unwrap_or(now))).collect();
    let limit = Duration::from_millis(context.config.timing.damaged_ms);
    since.iter().filter(|(_, at)| now - **at >= limit).map(|(id, _)| *id).collect()
}

async fn repair(router: &Arc<Router>, mut damaged: BTreeMap<u32, ReplicaId>) {
    let context = router.context();
    let (map, now_ms) = (context.map.now(), context.env.clock.wall_ms());
    damaged
        .retain(|shard, replica| map.row(*shard).is_some_and(|row| may_repair(&map, row, *replica, now_ms)));
    if damaged.is_empty() {
        return;
    }
    let led = led_by_peers(context, &map, &damaged).await;
    damaged.retain(|shard, _| led.contains(shard) && router.replicas().of(*shard).is_none());
    let changes = repairs(&map, &planner::look(context, &map), &damaged, now_ms);
    match edit_version(router, &map, &changes).await {
        Ok(true) => changes.iter().for_each(|change| tracing::warn!(%change, "replacing a damaged replica")),
        Ok(false) => {}
        Err(error) => tracing::warn!(%error, "could not replace a damaged replica yet"),
    }
}

/// Asks the nodes that share these shards which shards they lead.
async fn led_by_peers(context: &Context, map: &Map, damaged: &BTreeMap<u32, ReplicaId>) -> BTreeSet<u32> {
    let members = damaged.keys().filter_map(|shard| map.row(*shard)).flat_map(|row| &row.members);
    let nodes: BTreeSet<NodeId> = members.map(|member| member.replica.node()).collect();
    let asked = nodes.into_iter().map(|node| async move {
        match context.links.get(node)?.ask(PeerStatusAsk, 64, PEER_STATUS_TIMEOUT).await {
            Ok(PeerBody::PeerStatus(reply)) => Some(reply.status.shards),
            _ => None,
        }
    });
    let replicas = join_all(asked).await.into_iter().flatten().flatten();
    replicas.filter(|it| it.role == ShardRole::Leader).map(|it| it.shard).collect()
}
