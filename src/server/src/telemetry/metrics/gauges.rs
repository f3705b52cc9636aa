//! A node's gauges: its replicas, its log, its record store.

use super::runtime::of_runtime;
use super::{Families, Kind};
use hapax_cluster::node::{self, Node};
use hapax_core::shard_name;
use hapax_raft::founding_record::keeper::Keeper;
use hapax_raft::shard::health::Health;
use hapax_raft::status::{GroupStats, group_stats, missing_replicas};
use hapax_store::log::LogStats;
use hapax_store::records::ShardStats;
use hapax_wire::status::ShardRole;
use std::time::Duration;

/// All metrics that are read on request.
#[must_use]
pub fn of_node(node: &Node) -> Families {
    let mut families = Families::new();
    let context = node.context();
    let mut groups: Vec<GroupStats> =
        node.replicas().running().iter().map(|group| group_stats(context, group)).collect();
    let mut stopped: Vec<u32> = node.troubles().into_iter().map(|(placement, _)| placement.shard).collect();

    // No caller needs a child that is not open, and its records are also its parent's.
    let map = node.map();
    groups.retain(|it| map.unopened(it.status.shard).is_none());
    stopped.retain(|shard| map.unopened(*shard).is_none());

    of_leaders(&mut families, &groups, &stopped);
    of_shards(&mut families, &groups);
    of_filters(&mut families, &groups);
    of_health(&mut families, &context.health);
    of_map(&mut families, node);
    super::splits::of_node(&mut families, node);
    of_founding(&mut families, &context.founding);
    of_protocol(&mut families, &groups);
    of_log(&mut families, &node.context().log.stats());
    of_runtime(&mut families);
    let troubles = float(stopped.len() as u64);
    families.single(
        Kind::Gauge,
        "hapax_shards_stopped",
        "Shows how many replicas of this node are not running.",
        troubles,
    );
    let waiters = float(node::waiters(node) as u64);
    families.single(
        Kind::Gauge,
        "hapax_waiters",
        "Shows how many callers on this node are waiting for another caller's run to end.",
        waiters,
    );
    let format = float(node.context().links.format().into());
    let help = "Shows the newest command format that all nodes are known to support; see \
             docs/operating/upgrade.md.";
    families.single(Kind::Gauge, "hapax_command_format", help, format);
    let help = "Shows how many nodes the cluster has, by this node's map.";
    families.single(Kind::Gauge, "hapax_members", help, node.map().nodes.len() as f64);
    let changes = float(*node.table_changes().borrow());
    let help = "Counts the leader changes that this node's replicas have seen.";
    families.single(Kind::Counter, "hapax_leader_changes_total", help, changes);
    let bytes = float(node.context().records.last_size_bytes());
    let engine = vec![("engine", node.context().engine.to_owned())];
    let help = "Shows the size of the record store on disk, in bytes.";
    families.labelled(Kind::Gauge, "hapax_engine_size_bytes", help, std::iter::once((engine, bytes)));
    families
}

/// The free space of the data directory's file system, and the reserved parts.
pub fn of_disk(families: &mut Families, free_bytes: u64, reserve_bytes: u64, merge_bytes: u64) {
    let help = "Shows the free space on the file system of the data directory, in bytes.";
    families.single(Kind::Gauge, "hapax_disk_free_bytes", help, float(free_bytes));
    let help = "Shows storage.reserve_bytes. New claims are refused while less than this plus \
             hapax_disk_merge_bytes is free.";
    families.single(Kind::Gauge, "hapax_disk_reserve_bytes", help, float(reserve_bytes));
    let help = "Shows what the record store is about to write, in bytes: its pending changes and its next \
             merge.";
    families.single(Kind::Gauge, "hapax_disk_merge_bytes", help, float(merge_bytes));
}

fn of_founding(families: &mut Families, founding: &Keeper) {
    let help = "Is 1 if this node's cluster has stopped because another cluster has the same cluster.id.";
    families.single(Kind::Gauge, "hapax_founding_stopped", help, f64::from(u8::from(founding.is_stopped())));
    let help = "Shows how many nodes were recently found serving another cluster with this cluster.id.";
    families.single(Kind::Gauge, "hapax_founding_rivals", help, float(founding.rivals().len() as u64));
}

/// A metric of each replica.
type Figure = (&'static str, &'static str, fn(&GroupStats) -> f64);

const LEADER_FIGURES: [Figure; 2] = [
    (
        "hapax_shard_leader",
        "Is 1 if this node's replica is the leader, as recently confirmed by a quorum.",
        |it| bool_of(it.status.role == ShardRole::Leader),
    ),
    ("hapax_shard_has_leader", "Is 1 if this node's replica has recently heard from a leader.", |it| {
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
    let help = "Shows the version of the cluster's map on this node.";
    families.single(Kind::Gauge, "hapax_map_version", help, float(map.version));
    let help = "Shows the version of the policies on this node; 0 while those of its configuration apply.";
    families.single(Kind::Gauge, "hapax_policies_version", help, float(map.policies_version()));
    let help = "Is 1 while the cluster is paused, and starts no moves or repairs by itself.";
    families.single(Kind::Gauge, "hapax_planner_paused", help, bool_of(map.settings.paused));
    let label = |shard| vec![("shard", shard_name(shard))];
    let own = map.rows.iter().filter(|row| row.members_on(node.context().config.node) > 0);
    let moving = own.map(|row| (label(row.shard), bool_of(row.is_moving())));
    families.labelled(
        Kind::Gauge,
        "hapax_shard_moving",
        "Is 1 while a replica joins or leaves the shard's group.",
        moving,
    );
    let open =
        node.replicas().running().into_iter().filter(|it| map.unopened(it.placement().shard).is_none());
    let missing = open.filter_map(|replica| {
        Some((label(replica.placement().shard), float(missing_replicas(&map, &replica)? as u64)))
    });
    let help = "Shows, on the leader, how many voters the shard should have beyond those that answer and \
             have caught up.";
    families.labelled(Kind::Gauge, "hapax_shard_replicas_missing", help, missing);
}

fn of_health(families: &mut Families, health: &Health) {
    let help = "Is 1 while this node's disk can accept new claims; otherwise the node transfers leadership \
             to other nodes.";
    families.single(Kind::Gauge, "hapax_can_lead", help, bool_of(health.can_lead()));
    let differing = health.differing().into_iter();
    let differing = differing.map(|(name, peers)| (vec![("setting", name)], float(peers.len() as u64)));
    let help = "Shows how many other nodes differ from this one in a setting that must be the same on all \
             nodes.";
    families.labelled(Kind::Gauge, "hapax_settings_differ", help, differing);
}

const SHARD_FIGURES: [Figure; 15] = [
    ("hapax_shard_term", "Shows the replica's current Raft term.", |it| float(it.status.term)),
    ("hapax_shard_last_index", "Shows the index of the last entry in the replica's log.", |it| {
        float(it.status.last_index)
    }),
    (
        "hapax_shard_committed_index",
        "Shows the index of the last entry that the replica knows to be committed.",
        |it| float(it.status.committed_index),
    ),
    ("hapax_shard_applied_index", "Shows the index of the last entry that the replica has applied.", |it| {
        float(it.status.applied_index)
    }),
    (
        "hapax_shard_purged_index",
        "Shows the index of the last entry that was purged from the replica's log.",
        |it| float(it.status.purged_index),
    ),
    (
        "hapax_shard_replication_lag_entries",
        "Shows, on the leader, how many log entries the slowest replica lacks.",
        lag,
    ),
    (
        "hapax_shard_time_behind_seconds",
        "Shows how far the shard's applied log time trails the clock that stamps new entries, in \
             seconds.",
        |it| seconds(it.behind_ms.unwrap_or_default()),
    ),
    (
        "hapax_shard_queue_calls",
        "Shows how many calls are queued in the shard to be read or proposed.",
        |it| float(it.queued as u64),
    ),
    (
        "hapax_shard_waiters",
        "Shows how many callers are waiting in the shard for another caller's run to end.",
        |it| float(it.waiters as u64),
    ),
    (
        "hapax_records_pending_bytes",
        "Shows the size of the replica's changes that are not yet written to the engine, in bytes.",
        |it| float(it.records.pending_bytes as u64),
    ),
    ("hapax_records_cache_bytes", "Shows the size of the replica's record cache, in bytes.", |it| {
        float(it.records.cache_bytes as u64)
    }),
    ("hapax_records_filter_bytes", "Shows the size of the replica's filters in memory, in bytes.", |it| {
        float(it.records.filter_bytes as u64)
    }),
    ("hapax_records_windows", "Shows into how many windows the replica's records are sealed.", |it| {
        float(it.records.windows as u64)
    }),
    (
        "hapax_records_head_bytes",
        "Shows the size on disk of the replica's records that are still to be sealed or converted into windows, in bytes.",
        |it| float(it.records.head_bytes),
    ),
    (
        "hapax_records_unconverted",
        "Shows 1 while the node is held or still converts the replica's records into windows; always 0 with sled.",
        |it| float(u64::from(it.records.is_unconverted)),
    ),
];

/// Whether a family has series for each replica, and is not about leadership, lag, missing replicas or claims in doubt.
pub(super) fn is_shard_detail(name: &str) -> bool {
    let is_figure = SHARD_FIGURES.iter().any(|figure| figure.0 == name);
    (is_figure && name != "hapax_shard_replication_lag_entries") || name == "hapax_records_batches_total"
}

fn of_shards(families: &mut Families, groups: &[GroupStats]) {
    for (name, help, figure) in SHARD_FIGURES {
        families.labelled(Kind::Gauge, name, help, groups.iter().map(|group| (shard(group), figure(group))));
    }
    let batches = groups.iter().map(|group| (shard(group), float(group.records.batches)));
    let help = "Counts the batches that the record store has written for the replica.";
    families.labelled(Kind::Counter, "hapax_records_batches_total", help, batches);
}

fn of_filters(families: &mut Families, groups: &[GroupStats]) {
    let count =
        |is_so: fn(&ShardStats) -> bool| float(groups.iter().filter(|it| is_so(&it.records)).count() as u64);
    let help = "Shows how many replicas of this node need more memory for their filters than \
             storage.memory_bytes leaves them.";
    families.single(Kind::Gauge, "hapax_records_filters_full", help, count(|it| it.is_filter_full));
    let help = "Shows how many replicas of this node have not read all their keys into their filters yet; \
             they look every new key up on the disk.";
    families.single(
        Kind::Gauge,
        "hapax_records_filters_incomplete",
        help,
        count(|it| !it.is_filter_complete),
    );
}

/// Metrics known only to the leader of a shard: exported only there, so that a sum over nodes is correct.
fn of_protocol(families: &mut Families, groups: &[GroupStats]) {
    let led: Vec<&GroupStats> = groups.iter().filter(|it| it.status.role == ShardRole::Leader).collect();
    let in_doubt = led.iter().map(|it| (shard(it), float(it.status.in_doubt)));
    let help = "Shows, on the leader, how many claims of the shard are in doubt.";
    families.labelled(Kind::Gauge, "hapax_claims_in_doubt", help, in_doubt);
    let oldest = led.iter().map(|it| (shard(it), seconds(it.oldest_doubt_ms)));
    let help = "Shows, on the leader, the age of the shard's oldest claim in doubt, in seconds; 0 if there \
             is none.";
    families.labelled(Kind::Gauge, "hapax_claims_in_doubt_oldest_age_seconds", help, oldest);
    let flows = led.iter().flat_map(|it| {
        let states = [
            ("unfinished", it.flows.unfinished),
            ("blocked", it.flows.blocked),
            ("overdue", it.flows.overdue),
        ];
        states.map(|(state, count)| ([shard(it), vec![("state", state.to_owned())]].concat(), float(count)))
    });
    let help = "Shows, on the leader, the shard's flows that have begun and have no holder: all of them as unfinished; and of \
             those, the ones that are blocked, and the ones that are overdue, since no worker has taken them for a minute.";
    families.labelled(Kind::Gauge, "hapax_flows", help, flows);
    let oldest = led.iter().map(|it| (shard(it), seconds(it.flows.oldest_ms)));
    let help = "Shows, on the leader, the age of the shard's oldest unfinished flow, in seconds; 0 if there is none.";
    families.labelled(Kind::Gauge, "hapax_flows_oldest_age_seconds", help, oldest);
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
    let help = "Shows, on the leader, the approximate number of the shard's records by stored state: \
             claimed, open, in_doubt, completed or spent.";
    families.labelled(Kind::Gauge, "hapax_records", help, records);
}

fn of_log(families: &mut Families, stats: &LogStats) {
    let counters = [
        (
            "hapax_log_writes_total",
            "Counts the writes to the log; each is one batch of group commit.",
            stats.writes,
        ),
        ("hapax_log_syncs_total", "Counts the syncs of the log.", stats.syncs),
        (
            "hapax_log_marks_total",
            "Counts the syncs without a record, which the log makes when it is idle. They are unrelated \
             to the no-return mark.",
            stats.empty_writes,
        ),
        (
            "hapax_log_entries_total",
            "Counts the entries written to the log. Divided by the syncs with records, this is the \
             average batch size.",
            stats.entries,
        ),
        ("hapax_log_bytes_total", "Counts the bytes written to the log.", stats.bytes),
        (
            "hapax_log_rewritten_bytes_total",
            "Counts the bytes that the log rewrote to free old segments.",
            stats.rewritten_bytes,
        ),
        (
            "hapax_log_damages_total",
            "Counts the damaged parts found in the log, at startup and since.",
            stats.damages,
        ),
    ];
    for (name, help, value) in counters {
        families.single(Kind::Counter, name, help, float(value));
    }
    let gauges = [
        ("hapax_log_segments_live", "Shows how many segments of the log are in use.", stats.segments_live),
        ("hapax_log_segments_free", "Shows how many segments of the log are free.", stats.segments_free),
        (
            "hapax_log_waits_for_room",
            "Is 1 while all writes wait, because the disk has no room for another segment.",
            u64::from(stats.waits_for_room),
        ),
        (
            "hapax_log_live_bytes",
            "Shows how much of the log is still needed after a restart, in bytes.",
            stats.live_bytes,
        ),
        (
            "hapax_log_quarantined_groups",
            "Shows how many replicas of this node are quarantined because their log is damaged.",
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
    let help = "Measures the duration of the log's syncs, in seconds.";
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
