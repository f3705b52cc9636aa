//! What a cluster repairs by itself, and the settings for that.

use crate::asks::{claim, complete, key_in, token_of};
use crate::harness::{Cluster, Setup};
use hapax_cluster::node::Readiness;
use hapax_raft::base::config::{NodeLimits, Timing};
use hapax_raft::shard::consensus::digests::ENTRIES_PER_DIGEST;
use hapax_raft::status::{SNAPSHOT_RECEIVED, missing_replicas};
use hapax_wire::map::{Change, Row, SettingsUpdate};
use std::time::Duration;
use tokio::time::Instant;

pub(crate) async fn set(cluster: &Cluster, i: usize, update: SettingsUpdate) {
    cluster.node(i).node.edit(&[Change::Set(update)], Duration::from_secs(20)).await.unwrap();
}

/// The replicas that the leader of shard 0 misses.
pub(crate) fn missing(cluster: &Cluster) -> Option<usize> {
    let node = &cluster.node(cluster.leader_of(0)?).node;
    missing_replicas(&node.map(), &*node.replicas().of(0)?)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_damaged_replica_is_replaced_in_a_cluster_that_never_changed() {
    let timing = Timing { damaged_ms: 0, ..Setup::of(3).timing };
    let cluster = Cluster::form_with(Setup { shards: 2, timing, ..Setup::of(3) }).await;
    let wrong = (cluster.leader_of(0).unwrap() + 1) % 3;
    let node = &cluster.node(wrong).node;
    node.replicas().of(0).unwrap().state().applied.lock().state.digest ^= 1;
    for n in 0..2 * ENTRIES_PER_DIGEST {
        cluster.insist(0, claim(&key_in(0, 2, &format!("key-{n}")), 1, 0)).await;
    }
    let is_replaced = |row: &Row| row.next == 2 && !row.is_moving();
    cluster.wait("the repair has begun", |_| node.map().rows[0].next == 2).await;
    cluster.wait("it is ready", |_| node.readiness() == Readiness::Ready).await;
    assert!(is_replaced(&node.map().rows[0]), "a rolling update would stop the next node now");
    cluster.wait("the leader misses no replica", |it| missing(it) == Some(0)).await;
    let map = node.map();
    let own = map.replicas_on(cluster.homes[wrong].id).map(|(_, it)| it.replica.incarnation());
    assert_eq!(own.collect::<Vec<_>>(), [1, 0, 0]);
    cluster.wait_ready().await;
    cluster.check_agreement().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lost_nodes_replica_is_rebuilt_at_the_rate_that_is_set() {
    let limits = NodeLimits { log_kept_entries: 2, ..NodeLimits::default() };
    let mut cluster = Cluster::form_with(Setup { shards: 1, limits, ..Setup::of(4) }).await;
    let leader = cluster.leader_of(0).unwrap();
    let spare = (0..4).find(|i| cluster.replica(*i, 0).is_none()).unwrap();
    cluster.stop((0..4).find(|i| ![leader, spare].contains(i)).unwrap()).await;
    // 2.5 MiB in all.
    for key in (0..20).map(|n| format!("key-{n}")) {
        let token = token_of(&cluster.ask(leader, claim(&key, 1, 0)).await);
        cluster.insist(leader, complete(&key, token, &"x".repeat(128 << 10))).await;
    }
    cluster.node(leader).node.replicas().of(0).unwrap().state().records.flush().await.unwrap();
    cluster.wait("the log is purged", |it| it.replica(leader, 0).unwrap().purged_index > 0).await;
    cluster.wait("a replica is missing", |it| missing(it) == Some(1)).await;
    let (lost_after_ms, snapshot_bytes_per_s, began) = (Some(1_000), Some(1 << 20), Instant::now());
    set(&cluster, leader, SettingsUpdate { lost_after_ms, snapshot_bytes_per_s, ..Default::default() }).await;
    let name = format!("{SNAPSHOT_RECEIVED}0");
    let shows_progress = |it: &Cluster| it.node(spare).node.status().log.iter().any(|it| it.name == name);
    cluster.wait("the snapshot is on its way", shows_progress).await;
    cluster.wait("the snapshot has arrived", |it| !shows_progress(it)).await;
    assert!(began.elapsed() >= Duration::from_millis(2_500), "{:?}", began.elapsed());
    cluster.wait("no replica is missing", |it| missing(it) == Some(0)).await;
    cluster.check_agreement().await;
}
