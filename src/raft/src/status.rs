//! The status of a node and its replicas, for clients, peers and metrics.

use crate::base::types::RaftLogId;
use crate::router::Router;
use crate::shard::context::Context;
use crate::shard::replica::Replica;
use crate::shard::replica::hand_over::is_caught_up;
use crate::shard::replica::replicas::Replicas;
use crate::shard::tasks::health_watch::of_group;
use hapax_store::records::ShardStats;
use hapax_wire::client::{ChildTable, NodeEntry, ReplicaRef, ShardEntry, ShardTable};
use hapax_wire::ids::ReplicaId;
use hapax_wire::map::{Map, Row, Standing};
use hapax_wire::status::{EngineStatus, Figure, Match, NodeStatus, ShardRole, ShardStatus};
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;

/// The figure of a status that is 1 while the node's disk accepts new claims.
pub const CAN_LEAD: &str = "can_lead";
/// Suffix of the figures that count the nodes with other settings: `policies_differ`.
pub const DIFFER: &str = "_differ";
/// Prefix of the figures with the bytes so far of a snapshot that is being received; the shard's number follows.
pub const SNAPSHOT_RECEIVED: &str = "snapshot_received_bytes_";

/// The figures of one running replica, for metrics.
#[derive(Clone, Debug)]
pub struct GroupStats {
    /// Its part of the node's status.
    pub status: ShardStatus,
    /// How far log time lags behind the clock that stamps, ms; absent until the clock is set.
    pub behind_ms: Option<u64>,
    /// Calls that have yet to be proposed or answered.
    pub queued: usize,
    /// Calls that wait for a holder.
    pub waiters: usize,
    /// The age of the oldest claim in doubt, ms.
    pub oldest_doubt_ms: u64,
    /// Its unfinished flows.
    pub flows: hapax_store::records::FlowCounts,
    /// The record store's figures.
    pub records: ShardStats,
}

/// The replicas and leaders of the shards.
#[must_use]
pub fn table(router: &Router) -> ShardTable {
    let context = router.context();
    let map = context.map.now();
    // Clients ignore a table with another count of shards.
    let rows = map.rows.iter().filter(|row| row.shard < map.founded_shards());
    let shards = rows.map(|row| entry(router, row));
    let nodes = map.nodes.iter().map(|node| {
        let config = context.links.config_of(node.id);
        NodeEntry {
            id: node.id.as_u64(),
            name: node.name.clone(),
            client_addr: context.links.client_addr(node.id).unwrap_or_default(),
            zone: config.map(|config| config.zone.clone()).unwrap_or_default(),
        }
    });
    ShardTable { version: map.version, shards: shards.collect(), nodes: nodes.collect() }
}

/// The replicas and leaders of the shards that splits have added, if there are any.
#[must_use]
pub fn child_table(router: &Router) -> Option<ChildTable> {
    let map = Some(router.context().map.now()).filter(|map| map.grows())?;
    let rows = map.rows.iter().filter(|row| (map.founded_shards()..map.shards()).contains(&row.shard));
    let shards = rows.filter(|row| map.unopened(row.shard).is_none()).map(|row| entry(router, row));
    Some(ChildTable { version: map.version, modulus: map.modulus(), shards: shards.collect() })
}

fn entry(router: &Router, row: &Row) -> ShardEntry {
    let replica =
        |replica: ReplicaId| ReplicaRef { node: replica.node().as_u64(), replica: replica.as_u64() };
    ShardEntry {
        shard: row.shard,
        leader: router.shown_leader(row.shard).map(|leader| leader.as_u64()),
        replicas: row.by_preference().into_iter().map(replica).collect(),
    }
}

/// The status of a node.
#[must_use]
pub fn node(replicas: &Replicas) -> NodeStatus {
    let context = replicas.context();
    let mut shards: Vec<ShardStatus> =
        replicas.running().iter().map(|replica| group_stats(context, replica).status).collect();
    shards.extend(
        replicas.troubles().into_iter().map(|(placement, _)| stopped(placement.shard, placement.replica)),
    );
    shards.sort_by_key(|shard| shard.shard);
    shards.dedup_by_key(|shard| shard.shard);
    let differing = context.health.differing().into_iter();
    let log = context.log.stats();
    let received = context.links.transfers().received().into_iter();
    let figure = |name: &str, value: u64| Figure { name: name.to_owned(), value };
    NodeStatus {
        node: context.config.node.as_u64(),
        name: context.config.name.clone(),
        software: env!("CARGO_PKG_VERSION").to_owned(),
        uptime_ms: context.clocks.up_ms(context.env.clock.boot_ms()),
        shards,
        engine: EngineStatus {
            name: context.engine.to_owned(),
            figures: vec![figure("size_bytes", context.records.last_size_bytes())],
        },
        log: [
            figure("segments_live", log.segments_live),
            figure("live_bytes", log.live_bytes),
            figure("quarantined_groups", log.quarantined_groups),
            figure(CAN_LEAD, u64::from(context.health.can_lead())),
        ]
        .into_iter()
        .chain(differing.map(|(name, peers)| figure(&format!("{name}{DIFFER}"), peers.len() as u64)))
        .chain(received.map(|(shard, bytes)| figure(&format!("{SNAPSHOT_RECEIVED}{shard}"), bytes)))
        .take(hapax_wire::limits::FIGURES)
        .collect(),
    }
}

/// The figures of one running replica.
#[must_use]
pub fn group_stats(context: &Context, replica: &Replica) -> GroupStats {
    let serving = of_group(context, replica);
    let metrics = replica.raft().metrics().borrow_watched().clone();
    let shard = replica.state();
    let state = shard.applied.lock().state;
    let boot_ms = shard.env.clock.boot_ms();
    let clock = shard.clock.lock().at_rate_one(boot_ms);
    let (in_doubt, oldest) = shard.records.in_doubt(clock.unwrap_or(state.time));
    let now = clock.unwrap_or(state.time);
    let stats = shard.records.stats_at(now);
    let matches = metrics.replication.as_ref().map(|replication| {
        let matched =
            |(id, at): (&u64, &Option<RaftLogId>)| Match { replica: *id, index: index_of(at.as_ref()) };
        replication.iter().map(matched).collect()
    });
    let status = ShardStatus {
        shard: replica.placement().shard,
        replica: replica.placement().replica.as_u64(),
        role: match role(metrics.state) {
            // A leader that no quorum confirms, or that does not stamp entries yet, counts as a candidate.
            ShardRole::Leader if serving.leader != Some(replica.placement().replica) => ShardRole::Candidate,
            role => role,
        },
        leader: serving.leader.map(|leader| leader.node().as_u64()),
        term: metrics.current_term,
        last_index: metrics.last_log_index.unwrap_or(0),
        committed_index: index_of(metrics.local_committed.as_ref()),
        applied_index: state.index,
        purged_index: index_of(metrics.purged.as_ref()),
        time: state.time,
        records: stats.counts.total(),
        in_doubt: u64::try_from(in_doubt).unwrap_or(u64::MAX),
        digest: state.digest.to_le_bytes(),
        matches: matches.unwrap_or_default(),
    };
    GroupStats {
        status,
        behind_ms: clock.map(|clock| clock.0.saturating_sub(state.time.0)),
        queued: replica.queue().queued(),
        waiters: replica.queue().for_holder(),
        oldest_doubt_ms: oldest.map_or(0, |since| now.0.saturating_sub(since.0)),
        flows: shard.records.flow_counts(now),
        records: stats,
    }
}

/// How many more voters that answer and have caught up a shard should have. Only its leader knows.
#[must_use]
pub fn missing_replicas(map: &Map, replica: &Replica) -> Option<usize> {
    replica.state().lead()?;
    let placement = replica.placement();
    let nodes = map.nodes.iter().filter(|node| node.standing == Standing::Serves).count();
    let wanted = map.row(placement.shard)?.staying().len().max(map.settings.replicas_with(nodes));
    let is_sound = |voter: &ReplicaId| *voter == placement.replica || is_caught_up(replica, *voter);
    Some(wanted.saturating_sub(replica.voters().iter().filter(is_sound).count()))
}

/// The status of a replica that does not run.
#[must_use]
pub fn stopped(shard: u32, replica: ReplicaId) -> ShardStatus {
    ShardStatus {
        shard,
        replica: replica.as_u64(),
        role: ShardRole::Stopped,
        leader: None,
        term: 0,
        last_index: 0,
        committed_index: 0,
        applied_index: 0,
        purged_index: 0,
        time: hapax_core::LogTime::ZERO,
        records: 0,
        in_doubt: 0,
        digest: [0; 16],
        matches: Vec::new(),
    }
}

fn role(state: ServerState) -> ShardRole {
    match state {
        ServerState::Leader => ShardRole::Leader,
        ServerState::Follower => ShardRole::Follower,
        ServerState::Learner => ShardRole::Learner,
        ServerState::Candidate => ShardRole::Candidate,
        ServerState::Shutdown => ShardRole::Stopped,
    }
}

/// The index of an optional log id; 0 when there is none.
fn index_of(id: Option<&RaftLogId>) -> u64 {
    id.map_or(0, |id| id.index)
}
