//! A node's gauges: its replicas, its log, its record store.

use super::{Families, Kind};
use hapax_core::shard_name;
use hapax_raft::cluster::status::{GroupStats, group_stats, missing_replicas};
use hapax_raft::founding_record::keeper::Keeper;
use hapax_raft::node::{self, Node};
use hapax_raft::shard::health::Health;
use hapax_store::log::LogStats;
use hapax_wire::status::ShardRole;
use std::time::Duration;

/// All metrics that are read on request.
#[must_use]
pub fn of_node(node: &Node) -> Families {
    let mut families = Families::new();
    let context = node.context();
    let groups: Vec<GroupStats> =
        node.replicas().running().iter().map(|group| group_stats(context, group)).collect();
    let stopped: Vec<u32> = node.troubles().into_iter().map(|(placement, _)| placement.shard).collect();
    of_leaders(&mut families, &groups, &stopped);
    of_shards(&mut families, &groups);
    of_health(&mut families, &context.health);
    of_map(&mut families, node);
    of_founding(&mut families, &context.founding);
    of_protocol(&mut families, &groups);
    of_log(&mut families, &node.context().log.stats());
    let troubles = float(stopped.len() as u64);
    families.single(
        Kind::Gauge,
        "hapax_shards_stopped",
        "Replicas of this node that are not running",
        troubles,
    );
    let waiters = float(node::waiters(node) as u64);
    families.single(Kind::Gauge, "hapax_waiters", "Callers waiting for another caller's run to end", waiters);
    let format = float(node.context().links.format().into());
    let help = "The newest command format that all nodes are known to support; see docs/operating/deploy.md on upgrades";
    families.single(Kind::Gauge, "hapax_command_format", help, format);
    let changes = float(*node.table_changes().borrow());
    let help = "Leader changes seen by this node's replicas";
    families.single(Kind::Counter, "hapax_leader_changes_total", help, changes);
    let bytes = float(node.context().records.size_bytes());
    let engine = vec![("engine", node.context().engine.to_owned())];
    let help = "Bytes of the record store's engine on disk";
    families.labelled(Kind::Gauge, "hapax_engine_size_bytes", help, std::iter::once((engine, bytes)));
    families
}

/// The free space of the data directory's file system, and the reserved parts.
pub fn of_disk(families: &mut Families, free_bytes: u64, reserve_bytes: u64, merge_bytes: u64) {
    let help = "Free bytes on the file system of the data directory";
    families.single(Kind::Gauge, "hapax_disk_free_bytes", help, float(free_bytes));
    let help = "storage.reserve_bytes: new claims are refused while less than this plus hapax_disk_merge_bytes is free";
    families.single(Kind::Gauge, "hapax_disk_reserve_bytes", help, float(reserve_bytes));
    let help = "Bytes that the record store is about to write: its pending changes, and its next merge";
    families.single(Kind::Gauge, "hapax_disk_merge_bytes", help, float(merge_bytes));
}

fn of_founding(families: &mut Families, founding: &Keeper) {
    let help = "1 if this node belongs to a second cluster with its cluster.id, which has stopped";
    families.single(Kind::Gauge, "hapax_founding_stopped", help, f64::from(u8::from(founding.is_stopped())));
    let help = "Nodes that were recently found serving another cluster with this cluster.id";
    families.single(Kind::Gauge, "hapax_founding_rivals", help, float(founding.rivals().len() as u64));
}

/// A metric of each replica.
type Figure = (&'static str, &'static str, fn(&GroupStats) -> f64);

const LEADER_FIGURES: [Figure; 2] = [
    (
        "hapax_shard_leader",
        "1 if this node's replica is the leader, as recently confirmed by a quorum",
        |it| bool_of(it.status.role == ShardRole::Leader),
    ),
    ("hapax_shard_has_leader", "1 if this node's replica has recently heard from a leader", |it| {
        bool_of(it.status.leader.is_some())
    }),
];

/// Leadership. A stopped replica neither leads nor knows a leader: without a series for it, alerts would miss a shard
/// whose replicas have all stopped.
fn of_leaders(families: &mut Families, groups: &[GroupStats], stopped: &[u32]) {
    for (name, help, figure) in LEADER_FIGURES {
        let running = groups.iter().map(|group| (shard(group), figure(group)));
        let stopped = stopped.iter().map(|shard| (vec![("shard", shard_name(*shard))], 0.0));
        families.labelled(Kind::Gauge, name, help, running.chain(stopped));
    }
}

fn of_map(families: &mut Families, node: &Node) {
    let map = node.map();
    let help = "The version of the cluster's map on this node";
    families.single(Kind::Gauge, "hapax_map_version", help, float(map.version));
    let help = "The version of the policies on this node; 0 while those of its configuration apply";
    families.single(Kind::Gauge, "hapax_policies_version", help, float(map.policies_version()));
    let help = "1 while the cluster starts no moves or repairs by itself";
    families.single(Kind::Gauge, "hapax_planner_paused", help, bool_of(map.settings.paused));
    let label = |shard| vec![("shard", shard_name(shard))];
    let own = map.rows.iter().filter(|row| row.members_on(node.context().config.node) > 0);
    let moving = own.map(|row| (label(row.shard), bool_of(row.is_moving())));
    families.labelled(
        Kind::Gauge,
        "hapax_shard_moving",
        "1 while a replica joins or leaves the shard",
        moving,
    );
    let missing = node.replicas().running().into_iter().filter_map(|replica| {
        Some((label(replica.placement().shard), float(missing_replicas(&map, &replica)? as u64)))
    });
    let help = "On the leader: voters that the shard should have, less those that answer and have caught up";
    families.labelled(Kind::Gauge, "hapax_shard_replicas_missing", help, missing);
}

fn of_health(families: &mut Families, health: &Health) {
    let help = "1 while this node's disk can accept new claims; otherwise its leadership is transferred to other nodes";
    families.single(Kind::Gauge, "hapax_can_lead", help, bool_of(health.can_lead()));
    let differing = health.differing().into_iter();
    let differing = differing.map(|(name, peers)| (vec![("setting", name)], float(peers.len() as u64)));
    let help = "Other nodes whose configuration differs in settings that must be the same on all nodes";
    families.labelled(Kind::Gauge, "hapax_settings_differ", help, differing);
}

const SHARD_FIGURES: [Figure; 12] = [
    ("hapax_shard_term", "The replica's current term", |it| float(it.status.term)),
    ("hapax_shard_last_index", "The replica's last log index", |it| float(it.status.last_index)),
    ("hapax_shard_committed_index", "The last index known to be committed", |it| {
        float(it.status.committed_index)
    }),
    ("hapax_shard_applied_index", "The last applied index", |it| float(it.status.applied_index)),
    ("hapax_shard_purged_index", "The last purged index", |it| float(it.status.purged_index)),
    ("hapax_shard_replication_lag_entries", "On the leader: entries missing on its slowest replica", lag),
    ("hapax_shard_time_behind_seconds", "The lag of the applied log time behind the stamping clock", |it| {
        seconds(it.behind_ms.unwrap_or_default())
    }),
    ("hapax_shard_queue_calls", "Calls queued to be read or proposed", |it| float(it.queued as u64)),
    ("hapax_shard_waiters", "Callers waiting in the shard", |it| float(it.waiters as u64)),
    ("hapax_records_pending_bytes", "Bytes of changes not yet written to the engine", |it| {
        float(it.records.pending_bytes as u64)
    }),
    ("hapax_records_cache_bytes", "Bytes of the record cache", |it| float(it.records.cache_bytes as u64)),
    ("hapax_records_filter_bytes", "Bytes of the Bloom filter", |it| float(it.records.filter_bytes as u64)),
];

fn of_shards(families: &mut Families, groups: &[GroupStats]) {
    for (name, help, figure) in SHARD_FIGURES {
        families.labelled(Kind::Gauge, name, help, groups.iter().map(|group| (shard(group), figure(group))));
    }
    let batches = groups.iter().map(|group| (shard(group), float(group.records.batches)));
    let help = "Batches written by the record store";
    families.labelled(Kind::Counter, "hapax_records_batches_total", help, batches);
}

/// Metrics known only to the leader of a shard: exported only there, so that a sum over nodes is correct.
fn of_protocol(families: &mut Families, groups: &[GroupStats]) {
    let led: Vec<&GroupStats> = groups.iter().filter(|it| it.status.role == ShardRole::Leader).collect();
    let in_doubt = led.iter().map(|it| (shard(it), float(it.status.in_doubt)));
    let help = "Claims in doubt, on the shard's leader";
    families.labelled(Kind::Gauge, "hapax_claims_in_doubt", help, in_doubt);
    let oldest = led.iter().map(|it| (shard(it), seconds(it.oldest_doubt_ms)));
    let help = "The age of the oldest claim in doubt, on the shard's leader; 0 without one";
    families.labelled(Kind::Gauge, "hapax_claims_in_doubt_oldest_age_seconds", help, oldest);
    let records = led.iter().flat_map(|it| {
        let counts = it.records.counts;
        let states = [
            ("claimed", counts.claimed),
            ("open", counts.open),
            ("in_doubt", counts.in_doubt),
            ("completed", counts.completed),
            ("spent", counts.spent),
        ];
        states.map(|(state, count)| {
            let mut labels = shard(it);
            labels.push(("state", state.to_owned()));
            (labels, float(count))
        })
    });
    let help = "Records by stored state, on the shard's leader; approximate";
    families.labelled(Kind::Gauge, "hapax_records", help, records);
}

fn of_log(families: &mut Families, stats: &LogStats) {
    let counters = [
        ("hapax_log_writes_total", "Log writes: the batches of group commit", stats.writes),
        ("hapax_log_syncs_total", "Log syncs", stats.syncs),
        ("hapax_log_marks_total", "Syncs without a record, made when the log is idle", stats.empty_writes),
        (
            "hapax_log_entries_total",
            "Entries written; divided by the syncs with records, this is the average batch size",
            stats.entries,
        ),
        ("hapax_log_bytes_total", "Bytes written", stats.bytes),
        ("hapax_log_rewritten_bytes_total", "Bytes rewritten to free old segments", stats.rewritten_bytes),
        ("hapax_log_damages_total", "Damaged places found in the log", stats.damages),
    ];
    for (name, help, value) in counters {
        families.single(Kind::Counter, name, help, float(value));
    }
    let gauges = [
        ("hapax_log_segments_live", "Segments in use", stats.segments_live),
        ("hapax_log_segments_free", "Free segments", stats.segments_free),
        (
            "hapax_log_waits_for_room",
            "1 while all writes wait, because the disk has no room for another segment",
            u64::from(stats.waits_for_room),
        ),
        ("hapax_log_live_bytes", "Bytes still needed for recovery", stats.live_bytes),
        (
            "hapax_log_quarantined_groups",
            "Quarantined replicas, whose log is damaged",
            stats.quarantined_groups,
        ),
    ];
    for (name, help, value) in gauges {
        families.single(Kind::Gauge, name, help, float(value));
    }
    let bounded = stats.sync_buckets.len() - 1;
    let bound = |at: usize| Duration::from_micros(1 << at).as_secs_f64();
    let buckets: Vec<(f64, u64)> = (0..bounded).map(|at| (bound(at), stats.sync_buckets[at])).collect();
    let sum = Duration::from_nanos(stats.sync_total_ns).as_secs_f64();
    let help = "The duration of log syncs";
    families.histogram("hapax_log_sync_duration_seconds", help, &buckets, stats.sync_buckets[bounded], sum);
}

fn lag(stats: &GroupStats) -> f64 {
    let slowest = stats.status.matches.iter().map(|it| it.index).min();
    float(slowest.map_or(0, |slowest| stats.status.last_index.saturating_sub(slowest)))
}

fn shard(stats: &GroupStats) -> Vec<(&'static str, String)> {
    vec![("shard", shard_name(stats.status.shard))]
}

fn bool_of(so: bool) -> f64 {
    f64::from(u8::from(so))
}

fn seconds(ms: u64) -> f64 {
    Duration::from_millis(ms).as_secs_f64()
}

/// Prometheus only supports floats: counts above 2^53 lose precision.
fn float(count: u64) -> f64 {
    count as f64
}
