//! What a node does for an operator who recovers shards that have lost their quorum.
//!
//! A data shard is recovered by a change of the map, which its node then carries out ([`hapax_raft::shard::replica::restore`]).
//! The meta shard cannot publish its own recovery: one node takes the new map directly, and the others get it from there.

use hapax_core::WallTime;
use hapax_host::env::blocking;
use hapax_raft::map_edit::{EditError, prove};
use hapax_raft::router::Router;
use hapax_raft::shard::replica::replicas::Replicas;
use hapax_raft::shard::replica::restore;
use hapax_raft::shard::tasks::health_watch::of_group;
use hapax_store::log::GroupId;
use hapax_wire::client::admin::{Inventory, StoredReplica};
use hapax_wire::ids::ReplicaId;
use hapax_wire::map::MapError;
use hapax_wire::peer::Position;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// How long the meta shard gets to show that it has a quorum.
const META_QUORUM_TIMEOUT: Duration = Duration::from_secs(2);

/// What this node has.
///
/// # Errors
/// If its map does not encode.
pub fn inventory(replicas: &Replicas) -> Result<Inventory, MapError> {
    let context = replicas.context();
    let map = context.map.now();
    let is_kept =
        |id: &GroupId| map.row(id.shard).is_some_and(|row| row.keeps(ReplicaId::from_u64(id.replica)));
    let stored = context.log.groups().into_iter().filter(is_kept);
    Ok(Inventory {
        node: context.config.node,
        now: WallTime(context.env.clock.wall_ms()),
        map: map.to_bytes()?.into(),
        connected: map.nodes.iter().map(|node| node.id).filter(|node| context.links.is_up(*node)).collect(),
        replicas: blocking(|| stored.map(|id| describe(replicas, id)).collect()),
    })
}

fn describe(replicas: &Replicas, id: GroupId) -> StoredReplica {
    let context = replicas.context();
    let last = restore::source(&context.log, &context.records, id).ok().and_then(|(records, log)| {
        match log.and_then(|log| log.state().ok()) {
            // A seed that is still being written has only a part of its source.
            Some(log) if log.vote.is_none() => None,
            log => records.applied().position.max(log.and_then(|log| log.last)),
        }
    });
    let running = replicas.by_id(id.shard, id.replica);
    let voters = running.iter().flat_map(|replica| replica.voters().sets());
    StoredReplica {
        shard: id.shard,
        replica: ReplicaId::from_u64(id.replica),
        last: last.map(|last| Position { term: last.term, index: last.index }),
        runs: running.is_some(),
        // A follower cannot know: a leader without a quorum still sends heartbeats.
        leads: running
            .as_ref()
            .is_some_and(|replica| of_group(context, replica).leader == Some(replica.placement().replica)),
        voters: voters.map(|set| set.into_iter().collect()).collect(),
    }
}

/// Begins the meta shard again on this node, from its map, which must have this version.
///
/// # Errors
/// [`EditError::Rule`] if the meta shard has a quorum, or the map has changed.
pub async fn recover_meta(router: &Arc<Router>, version: u64) -> Result<(), EditError> {
    let context = router.context();
    if matches!(timeout(META_QUORUM_TIMEOUT, prove(router, version)).await, Ok(Ok(()))) {
        return Err(MapError::Rule("the meta shard has a quorum: it needs no recovery".to_owned()).into());
    }
    let now = WallTime(context.env.clock.wall_ms());
    let recovered = context.map.now().recovered(context.config.node, now, context.env.random_u64())?;
    if !context.map.take_recovered(recovered, version).await? {
        return Err(
            MapError::Rule("the map has changed in the meantime: run the command again".to_owned()).into()
        );
    }
    context.map.spread();
    Ok(())
}
