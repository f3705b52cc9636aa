//! Keeps this node's health up to date, and asks the peers for theirs.

use crate::shard::context::Context;
use crate::shard::health::disk::{Disk, Reading};
use crate::shard::health::serving::{Facts, Serving, serving};
use crate::shard::health::{load, patience};
use crate::shard::replica::Replica;
use crate::shard::replica::replicas::Replicas;
use crate::transport::link::PeerLink;
use crate::transport::link_error::LinkError;
use futures_util::future::{join, join_all};
use hapax_host::stop::Stopping;
use hapax_store::log::Purpose;
use hapax_wire::ids::ReplicaId;
use hapax_wire::peer::{HealthAsk, LoadAsk, PeerBody};
use openraft::async_runtime::WatchReceiver;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How often this node checks itself.
const SELF_CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How often each peer is asked.
const PEER_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// After this time without a leader, any replica stands for election, whatever the state of its disk.
const LEADERLESS_TIMEOUT: Duration = Duration::from_secs(2);

/// Checks this node until `stop`.
pub async fn run(replicas: Arc<Replicas>, mut stop: Stopping) {
    let mut leaderless: HashMap<u32, Instant> = HashMap::new();
    look_at_filters(replicas.context(), &replicas.running());
    loop {
        tokio::select! {
            () = sleep(SELF_CHECK_INTERVAL) => {}
            () = stop.wait() => return,
        }
        let (context, now) = (replicas.context(), Instant::now());
        look_at_disk(context, now);
        let running = replicas.running();
        look_at_load(context, running.iter().map(|replica| replica.queue().queued()).sum(), now);
        look_at_filters(context, &running);
        for replica in &running {
            look_at_shard(context, replica, &mut leaderless, now);
        }
    }
}

/// Takes a reading of the disk.
pub fn look_at_disk(context: &Context, now: Instant) {
    let stats = context.log.stats();
    let reading = Reading {
        is_short: context.log.check_room(Purpose::Begin).is_err(),
        waits_for_room: stats.waits_for_room,
        has_queued: stats.queued_bytes > 0,
        writes: stats.writes,
        writes_file_for: context.clocks.writes_for(now),
        sync: context.health.pace.sync(),
    };
    let (before, disk) = {
        let mut watch = context.health.disk.lock();
        let before = watch.disk();
        watch.read(reading, now);
        (before, watch.disk())
    };
    if disk == before {
    } else if disk == Disk::Writes {
        tracing::info!("the disk has recovered: this node may lead again");
    } else {
        tracing::error!("{disk}; leadership goes to replicas that can write, if there are any");
    }
}

/// Notes whether the node is still reading its keys after its start. It has yet to begin while no replica is open.
fn look_at_filters(context: &Context, running: &[Arc<Replica>]) {
    let is_reading = running.iter().any(|replica| replica.state().records.is_warming_up());
    context.health.set_warming_up(is_reading || running.is_empty());
}

/// Takes a reading of the load.
fn look_at_load(context: &Context, calls: usize, now: Instant) {
    let (stats, before) = (context.log.stats(), context.health.load());
    let pace = &context.health.pace;
    let reading =
        load::Reading { calls, syncs: stats.syncs, sync_total_ns: stats.sync_total_ns, delay: pace.delay() };
    if let Some(sync) = context.health.load.lock().read(reading, now) {
        pace.note_sync(sync, now);
    }
    let load = context.health.load();
    match (before.has_slow_syncs, load.has_slow_syncs) {
        (false, true) => tracing::warn!(
            sync = ?pace.sync(),
            scheduling_delay = ?pace.delay(),
            "this node is slow: leadership goes to faster nodes, if there are any"
        ),
        (true, false) => tracing::info!("this node is fast again"),
        _ => {}
    }
    match (before.wants_spread, load.wants_spread) {
        (false, true) => tracing::info!(calls, "this node is busy: leaders are spread over all nodes"),
        (true, false) => tracing::info!("this node is no longer busy"),
        _ => {}
    }
}

/// Updates for the router whether the shard has a leader, and for the consensus whether to stand for election.
fn look_at_shard(context: &Context, replica: &Replica, leaderless: &mut HashMap<u32, Instant>, now: Instant) {
    let shard = replica.placement().shard;
    let serving = of_group(context, replica);
    let since = match serving.leader {
        Some(_) => {
            leaderless.remove(&shard);
            now
        }
        None => *leaderless.entry(shard).or_insert(now),
    };
    replica.state().is_orphaned.store(serving.is_orphaned(), Ordering::Relaxed);
    let has_counted = replica.state().has_counted();
    let yields = context.health.yields(&replica.voters(), &context.links, None, has_counted);
    let stands = now - since >= LEADERLESS_TIMEOUT || !yields;

    // Each call of `elect` wakes the group, also without a change.
    let switches = replica.raft().runtime_config();
    if switches.is_elect_enabled() != stands {
        switches.elect(stands);
    }
}

/// How a shard is served through its replica on this node.
pub fn of_group(context: &Context, replica: &Replica) -> Serving {
    let me = replica.placement().replica;
    let leader = {
        let metrics = replica.raft().server_metrics();
        let metrics = metrics.borrow_watched();
        let leader = metrics.current_leader.map(ReplicaId::from_u64);
        // A leader that was restarted still has its own vote.
        leader.filter(|leader| *leader != me || metrics.state.is_leader())
    };
    let last_sign = match leader {
        // This replica's own vote is a quorum.
        _ if replica.voters().is_quorum(|voter| voter == me) => Some(Duration::ZERO),
        Some(leader) if leader == me => replica.leadership().last_confirmed().map(|at| at.elapsed()),
        _ => replica.state().elections.leader_contact().map(|at| at.elapsed()),
    };
    let may_propose = replica.state().lead().is_some();
    let reaches_leader =
        leader.is_some_and(|leader| leader.node() == me.node() || context.links.is_up(leader.node()));
    let facts = Facts { me, leader, last_sign, may_propose, reaches_leader, disk: context.health.disk() };
    serving(&facts, patience(&context.config.timing) + context.health.pace.slack())
}

/// Asks the peers until `stop`.
pub async fn ask_peers(context: Arc<Context>, mut stop: Stopping) {
    let asking = async {
        loop {
            context.health.follow(&context.map.now());
            let links = context.links.all();
            let both =
                |link| join(ask(&context, link, HealthAsk.into()), ask(&context, link, LoadAsk.into()));
            join_all(links.iter().map(Arc::as_ref).map(both)).await;
            sleep(PEER_POLL_INTERVAL).await;
        }
    };
    tokio::select! {
        () = asking => {}
        () = stop.wait() => {}
    }
}

async fn ask(context: &Context, link: &PeerLink, request: PeerBody) {
    match link.ask(request, 16, PEER_POLL_INTERVAL).await {
        Ok(PeerBody::Health(report)) => {
            let name = context.links.config_of(link.peer()).map(|peer| peer.name).unwrap_or_default();
            context.health.update(link.peer(), &name, &report);
        }
        Ok(PeerBody::Load(load)) => {
            context.health.peer_loads.lock().insert(link.peer(), load);
        }
        Err(error) if !link.is_up() || matches!(error, LinkError::Refused(_)) => {
            context.health.expect_start(link.peer());
        }
        // Its last report still counts.
        _ => {}
    }
}
