//! What a node does when its map changes, and how it hears of changes.
//!
//! Contract: a node runs the replicas that its map gives it. It destroys one, log and records, only when a newer map no
//! longer names it: the group's leader has reported by then that the replica has no vote, and that no older row can give it
//! one back ([`hapax_raft::membership::moves`]).

use crate::peer_state::PeerState;
use futures_util::future::join_all;
use hapax_host::stop::Stopping;
use hapax_raft::base::own_replicas::Placement;
use hapax_raft::shard::context::Context;
use hapax_raft::shard::replica::replicas::Replicas;
use hapax_raft::transport::link::PeerLink;
use hapax_store::log::{GroupId, Log, LogError};
use hapax_wire::founding::Stage;
use hapax_wire::ids::{NodeId, ReplicaId};
use hapax_wire::map::Map;
use hapax_wire::peer::{MapAsk, PeerBody};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// How often peers are asked for a newer map.
const MAP_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How many are asked each time.
const POLLED_PEERS_MAX: usize = 4;
/// The pause after a replica could not be destroyed.
const DESTROY_BACKOFF: Duration = Duration::from_secs(5);

/// Follows the map until `stop`. The replicas that run were started by the map `before`.
pub async fn run(
    replicas: Arc<Replicas>,
    peer_state: Arc<PeerState>,
    mut before: Arc<Map>,
    mut stop: Stopping,
) {
    let mut changes = replicas.context().map.subscribe();
    // The map may have changed before this task began, and an earlier process may have left replicas behind.
    changes.mark_changed();
    let mut stops = replicas.context().founding.stops();
    let mut is_clean = false;
    loop {
        tokio::select! {
            changed = changes.changed() => if changed.is_err() { return },
            Ok(()) = stops.changed() => {
                // Calls that were let in before, such as claims that wait for a lease to end, must not be granted now.
                if replicas.context().founding.is_stopped() {
                    replicas.stop_all().await;
                }
            }
            () = sleep(DESTROY_BACKOFF), if !is_clean => {}
            () = stop.wait() => return,
        }
        let map = changes.borrow_and_update().clone();
        let context = replicas.context();
        context.links.follow(&map);
        peer_state.set_roster(map.to_roster());
        context.founding.follow(&map, Stage::Running);
        context.disk_reads.set_shards(map.shards());
        context.group_commit.lock().set_shards(map.slices().map(|_| 1).sum());
        stop_old(&replicas, &map).await;
        is_clean = destroy_unnamed(&replicas, &map).await;
        // One that is replaced on this node makes room for the new one.
        for placement in Placement::all(&map, context.config.node) {
            if let Some(old) =
                replicas.placement(placement.shard).filter(|old| old.replica != placement.replica)
            {
                replicas.stop(old.log_group()).await;
            }
        }
        // Shutdown has stopped all replicas meanwhile.
        if stop.is_up() {
            return;
        }
        create_logs(&context.log, context.config.node, &map, &before);
        start(&replicas, &map);
        context.leader_changes.send_modify(|changes| *changes += 1);
        before = map;
    }
}

/// Stops the replicas of groups that a recovery has replaced.
async fn stop_old(replicas: &Replicas, map: &Map) {
    for row in &map.rows {
        if let Some(old) = replicas.placement(row.shard).filter(|own| row.is_old(own.replica)) {
            replicas.stop(old.log_group()).await;
        }
    }

    // A child that only a lost version of the map had.
    for lost in (map.shards()..hapax_core::limits::SHARDS).filter_map(|shard| replicas.placement(shard)) {
        replicas.stop(lost.log_group()).await;
    }
}

/// Starts the replicas that the map gives this node and that do not run yet.
pub fn start(replicas: &Replicas, map: &Map) {
    Placement::all(map, replicas.context().config.node).for_each(|placement| replicas.start(placement));
}

/// Creates the logs of the replicas that a node has got since the map `before`. A log that was once damaged would take them for
/// lost.
pub fn create_logs(log: &Log, node: NodeId, map: &Map, before: &Map) {
    for id in
        Placement::all(map, node).map(|placement| placement.log_group()).filter(|id| is_later(before, *id))
    {
        let _empty = log.create_group(id);
    }
}

/// Whether a replica's id was given out after this map, which therefore says nothing about it.
fn is_later(map: &Map, id: GroupId) -> bool {
    map.row(id.shard).is_none_or(|row| ReplicaId::from_u64(id.replica).incarnation() >= row.next)
}

/// Destroys what this node has of replicas that the map does not name; returns whether nothing is left of them.
async fn destroy_unnamed(replicas: &Replicas, map: &Map) -> bool {
    let context = replicas.context();
    // The log also holds what is no replica of a shard.
    let has_left = |id: &GroupId| {
        let replica = ReplicaId::from_u64(id.replica);
        let is_unnamed = map.row(id.shard).is_some_and(|row| !row.keeps(replica)) && !is_later(map, *id);
        is_unnamed || map.was_cancelled(id.shard, replica)
    };
    // Nothing has moved since the cluster was founded.
    if map.version == 1 {
        return true;
    }
    let mut is_clean = true;
    for id in context.log.groups().into_iter().filter(has_left) {
        replicas.stop(id).await;
        if let Err(error) = destroy(replicas, id).await {
            tracing::warn!(shard = id.shard, %error, "a replica that left its group could not be removed yet");
            is_clean = false;
        }
    }
    is_clean
}

/// The records first: while the log knows the replica, it is found again after a crash.
async fn destroy(replicas: &Replicas, id: GroupId) -> Result<(), String> {
    let context = replicas.context();
    context.records.remove(id).map_err(|error| error.to_string())?;
    // Whatever was wrong with it says nothing about a later replica of the shard. One that runs already has its own halt.
    if replicas.placement(id.shard).is_none() {
        context.halts.clear(id.shard);
    }
    match context.log.remove_group(id).await {
        Ok(()) | Err(LogError::Removed(_)) => {
            tracing::info!(shard = id.shard, "removed a replica that left its group");
            Ok(())
        }
        Err(error) => Err(error.to_string()),
    }
}

/// Asks the peers for newer maps until `stop`.
pub async fn ask_peers(context: Arc<Context>, peer_state: Arc<PeerState>, mut stop: Stopping) {
    tokio::select! {
        () = poll(&context, &peer_state) => {}
        () = fetch_announced(&context) => {}
        () = stop.wait() => {}
    }
}

/// Asks a few peers each second, in turn, and all of them at the start and after an edit. The question names this node's
/// version, so it also announces a newer one.
async fn poll(context: &Context, peer_state: &PeerState) {
    let (mut turn, mut count) = (0, usize::MAX);
    loop {
        // A node that was away may know none of today's nodes, and so cannot ask them.
        if let Some(map) = peer_state.heard().filter(|map| map.node(context.config.node).is_some()) {
            take(context, map).await;
        }
        let mut links = context.links.all();
        links.retain(|link| link.is_up());
        turn = (turn + POLLED_PEERS_MAX) % links.len().max(1);
        links.rotate_left(turn);
        join_all(links.iter().take(count).map(|link| ask(context, link))).await;
        count = tokio::select! {
            () = sleep(MAP_POLL_INTERVAL) => POLLED_PEERS_MAX,
            () = context.map.spreading() => usize::MAX,
        };
    }
}

/// Fetches each newer map from the peer that announced it. If all were asked, all would send it.
async fn fetch_announced(context: &Context) {
    let mut ahead = context.map.peers_ahead();
    while ahead.changed().await.is_ok() {
        let link = ahead.borrow_and_update().and_then(|peer| context.links.get(peer));
        match link {
            Some(link) if ask(context, &link).await => {}
            // Others may have fetched it before that peer went away.
            _ => context.map.spread(),
        }
    }
}

async fn take(context: &Context, map: Map) {
    if let Err(error) = context.map.take(map).await {
        tracing::error!(%error, "the new map of the cluster could not be saved");
    }
}

/// Takes a peer's map if it is newer; returns whether the peer answered.
async fn ask(context: &Context, link: &PeerLink) -> bool {
    let ask = MapAsk { version: context.map.now().version };
    let Ok(PeerBody::MapReply(reply)) = link.ask(ask, 16, MAP_POLL_INTERVAL).await else { return false };
    let Some(bytes) = reply.map else { return true };
    match Map::from_bytes(bytes.as_slice()) {
        Ok(map) if map.cluster == context.config.cluster => take(context, map).await,
        Ok(_) => tracing::error!(peer = %link.peer(), "a peer sent the map of another cluster"),
        Err(error) => tracing::error!(peer = %link.peer(), %error, "a peer sent a map that cannot be used"),
    }
    true
}
