//! Plans changes of the map ([`super::plan`]) on the node that leads the meta shard.
//!
//! Contract: a plan changes the map that it was made from, or none. The planner sends no questions of its own: it uses what
//! every node knows about its peers.

use super::plan::splits::{self, Obstacle, Sample};
use super::plan::{Seen, plan};
use hapax_core::META_SHARD;
use hapax_host::stop::Stopping;
use hapax_raft::base::config::FJALL_REPLICAS_MAX;
use hapax_raft::map_edit::publish_next;
use hapax_raft::router::Router;
use hapax_raft::shard::context::Context;
use hapax_wire::ids::NodeId;
use hapax_wire::map::{Map, ShardsUpdate, SplitChange};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How often the map and the nodes are checked for changes, such as a finished move that makes way for the next.
const PLAN_INTERVAL: Duration = Duration::from_millis(250);
/// The backoff after an edit that failed.
const EDIT_BACKOFF: Duration = Duration::from_secs(2);

/// Plans until `stop`.
pub async fn run(router: Arc<Router>, mut stop: Stopping) {
    tokio::select! {
        () = keep_planning(&router) => {}
        () = stop.wait() => {}
    }
}

async fn keep_planning(router: &Arc<Router>) {
    let mut silent_since = BTreeMap::new();
    let mut outgrown_since = None;
    // The inputs of the last empty plan.
    let mut nothing_to_do: Option<(u64, Seen)> = None;
    loop {
        sleep(PLAN_INTERVAL).await;
        let (context, leads) = (router.context(), router.leads(META_SHARD));
        // Every node listens, so that a new planner continues the repairs of the last one. While a node is cut off
        // itself, the silence of others means nothing.
        if !leads && !context.links.reach_a_majority() {
            silent_since.clear();
        }
        let map = context.map.now();
        let mut seen = look(context, &map);
        find_lost(context, &map, &mut seen, &mut silent_since);
        let doubling = find_outgrown(router, &map, &mut outgrown_since);
        if !leads {
            continue;
        }
        let is_known = |(version, before): &(u64, Seen)| *version == map.version && *before == seen;
        if doubling.is_none() && nothing_to_do.as_ref().is_some_and(is_known) {
            continue;
        }
        let changes = plan(&map, &seen);
        let split =
            changes.is_empty().then(|| doubling.or_else(|| splits::next(&map, &seen)?.ok())).flatten();
        if changes.is_empty() && split.is_none() {
            nothing_to_do = Some((map.version, seen));
            continue;
        }
        let next = split.map_or_else(|| map.with(&changes), |split| map.with_split(split));
        match publish_next(router, next).await {
            Ok(true) => {
                split.iter().for_each(|split| tracing::info!(?split, "the planner began a split"));
                changes.iter().for_each(|change| tracing::info!(%change, "the planner changed the map"))
            }
            Ok(false) => {}
            Err(error) => {
                tracing::warn!(%error, "the planner could not change the map");
                sleep(EDIT_BACKOFF).await;
            }
        }
    }
}

/// The order to double, once an automatic cluster has had a cause for long enough.
fn find_outgrown(router: &Router, map: &Map, since: &mut Option<Instant>) -> Option<SplitChange> {
    let is_automatic = map.splits_automatically() && !map.settings.paused;
    if !is_automatic || splits::cause_to_double(map, sample(router)).is_none() {
        *since = None;
        return None;
    }

    let lasted = since.get_or_insert_with(Instant::now).elapsed();
    let is_due = lasted >= Duration::from_millis(router.context().config.timing.outgrown_ms);
    is_due.then(|| SplitChange::Set(ShardsUpdate::to(2 * map.shards())))
}

/// The size of this node's replicas.
fn sample(router: &Router) -> Sample {
    let mut replicas = router.replicas().running();
    replicas.retain(|replica| replica.placement().shard != META_SHARD);
    Sample {
        replicas: replicas.len() as u64,
        records: replicas.iter().map(|it| super::splits::records(it)).sum(),
        bytes: router.context().records.last_size_bytes(),
    }
}

/// The next shard to split and what it waits for, as this node sees the others.
#[must_use]
pub fn split_obstacle(context: &Context, map: &Map) -> Option<(u32, Obstacle)> {
    map.next_parent()?;
    splits::next(map, &look(context, map))?.err()
}

/// The state of the nodes at this moment; none counts as lost.
pub(super) fn look(context: &Context, map: &Map) -> Seen {
    let (me, health) = (context.config.node, &context.health);
    let nodes = || map.nodes.iter().map(|node| node.id);
    let can_write = |node: NodeId| if node == me { health.can_lead() } else { health.peer_can_lead(node) };
    // Peers are taken to have this node's engine.
    let is_limited = context.engine == "fjall" && u64::from(map.target_shards()) > FJALL_REPLICAS_MAX;
    let is_at_limit = |node| is_limited && map.replicas_on(node).count() as u64 >= FJALL_REPLICAS_MAX;
    Seen {
        silent: nodes().filter(|node| *node != me && !context.links.is_up(*node)).collect(),
        full: nodes().filter(|node| !can_write(*node) || is_at_limit(*node)).collect(),
        zones: nodes().filter_map(|node| Some((node, context.links.config_of(node)?.zone))).collect(),
        ..Seen::default()
    }
}

/// Adds the nodes that have been silent for too long to `seen`.
fn find_lost(context: &Context, map: &Map, seen: &mut Seen, since: &mut BTreeMap<NodeId, Instant>) {
    since.retain(|node, _| seen.silent.contains(node));
    for node in map.nodes.iter().filter(|node| seen.silent.contains(&node.id)) {
        let mut limit_ms = map.settings.lost_after_ms;
        if map.nodes.iter().any(|other| other.name == node.name && !seen.silent.contains(&other.id)) {
            limit_ms = limit_ms.min(context.config.timing.replaced_ms);
        }
        if since.entry(node.id).or_insert_with(Instant::now).elapsed() >= Duration::from_millis(limit_ms) {
            seen.lost.insert(node.id);
        }
    }
}
