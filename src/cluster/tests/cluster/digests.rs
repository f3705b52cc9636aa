//! Replicas that differ at one log position are found, and the wrong ones stop.

use crate::asks::{ask_node, claim, refusal_of};
use crate::harness::{Cluster, Setup};
use hapax_cluster::node::Readiness;
use hapax_core::Reply;
use hapax_raft::base::observe::Anomaly;
use hapax_raft::shard::consensus::digests::ENTRIES_PER_DIGEST;
use hapax_raft::shard::consensus::halts::Halted;
use hapax_wire::status::{ShardRole, ShardStatus};

/// As if a bit of shard 0's applied state had flipped. A difference in the meta shard could be found first, and pass for this one.
pub(crate) fn corrupt(cluster: &Cluster, i: usize, by: u128) {
    let replica = cluster.node(i).node.replicas().of(0).expect("it has a replica");
    replica.state().applied.lock().state.digest ^= by;
}

async fn fill(cluster: &Cluster, i: usize, name: &str) {
    for n in 0..2 * ENTRIES_PER_DIGEST {
        // A replica may stop in the middle: the same nonce finds its grant again.
        let reply = cluster.insist(i, claim(&format!("{name}-{n}"), 1, 0)).await;
        assert!(matches!(reply, Reply::Granted(_)), "{reply:?}");
    }
}

/// Writes entries until a node has found a difference. A number of claims would not do: between two leaders each is refused at
/// once, without an entry, and so is each after the shard has stopped.
pub(crate) async fn claim_until_replicas_differ(cluster: &Cluster) {
    let claims = async {
        for n in 0..u64::MAX {
            ask_node(cluster.node(0), claim(&format!("k-{n}"), 1, 0), 1_000).await;
            tokio::task::yield_now().await;
        }
    };
    let is_found = |it: &Cluster| it.homes.iter().any(|home| home.observer.has(Anomaly::DigestDiffers));
    tokio::select! {
        () = cluster.wait("a node finds the difference", is_found) => {}
        () = claims => {}
    }
}

/// Whether a node's replica of shard 0 is out of service, and says why.
fn waits(cluster: &Cluster, i: usize, why: &str) -> bool {
    match cluster.node(i).node.readiness() {
        Readiness::Ready => false,
        Readiness::NotReady { reasons } => reasons.iter().any(|reason| reason.contains(why)),
    }
}

pub(crate) async fn is_stopped(cluster: &Cluster, i: usize) {
    let is_stopped = |replica: ShardStatus| replica.role == ShardRole::Stopped;
    cluster.wait("the wrong one is stopped", |cluster| cluster.replica(i, 0).is_some_and(is_stopped)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_replica_that_differs_from_the_majority_stops_and_the_others_serve_on() {
    let cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    fill(&cluster, 0, "same").await;
    assert!(cluster.homes.iter().all(|home| !home.observer.has(Anomaly::DigestDiffers)));
    let leader = cluster.leader_of(0).unwrap();
    // A wrong leader is the harder case: it must stop, and another must lead.
    corrupt(&cluster, leader, 1);
    let other = (leader + 1) % 3;
    fill(&cluster, other, "after").await;
    is_stopped(&cluster, leader).await;
    assert!(cluster.homes[leader].observer.has(Anomaly::DigestDiffers));
    assert!(matches!(cluster.node(leader).node.readiness(), Readiness::NotReady { .. }));
    cluster.wait("another leads", |cluster| cluster.leader_of(0).is_some_and(|now| now != leader)).await;
    fill(&cluster, leader, "on").await;
    assert_eq!(cluster.replica(leader, 0).unwrap().role, ShardRole::Stopped, "it is not started again");
    cluster.check_agreement().await;
}

/// With what it has it would grant completed keys again: killed and started again, it takes part only with the others' records.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stopped_replica_stays_out_after_a_restart_until_it_has_the_records_of_the_majority() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    let wrong = cluster.leader_of(0).unwrap();
    let (second, third) = ((wrong + 1) % 3, (wrong + 2) % 3);
    corrupt(&cluster, wrong, 1);
    fill(&cluster, second, "after").await;
    is_stopped(&cluster, wrong).await;
    fill(&cluster, second, "on").await;
    cluster.stop(second).await;
    cluster.stop(third).await;
    cluster.cut_power(wrong, 5);
    cluster.start(wrong).await;
    cluster.wait("it looks for records", |cluster| waits(cluster, wrong, "their digest differed")).await;
    // Together with one that is right it would be a quorum: it must have that one's records first.
    cluster.start(second).await;
    cluster.wait("the two serve", |cluster| cluster.leader_of(0).is_some()).await;
    fill(&cluster, second, "two").await;
    cluster.check_agreement().await;
    cluster.start(third).await;
    cluster.wait_ready().await;
    fill(&cluster, wrong, "three").await;
    cluster.check_agreement().await;
    assert!((0..3).all(|i| cluster.replica(i, 0).is_some_and(|replica| replica.role != ShardRole::Stopped)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn where_no_majority_agrees_the_whole_shard_stops_and_stays_stopped() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    // A ready follower may have applied nothing yet. It would differ alone at index 0, and be outvoted there.
    cluster.check_agreement().await;
    corrupt(&cluster, 0, 1);
    corrupt(&cluster, 1, 2);
    claim_until_replicas_differ(&cluster).await;
    cluster
        .wait("every replica is stopped", |cluster| {
            (0..3).all(|i| cluster.replica(i, 0).is_some_and(|replica| replica.role == ShardRole::Stopped))
        })
        .await;
    assert!(refusal_of(&ask_node(cluster.node(2), claim("late", 1, 0), 1_000).await).definite);
    for i in 0..3 {
        cluster.stop(i).await;
    }
    for i in 0..3 {
        cluster.start(i).await;
    }
    cluster
        .wait("every replica waits", |cluster| (0..3).all(|i| waits(cluster, i, "no majority agrees")))
        .await;
    assert!(refusal_of(&ask_node(cluster.node(2), claim("later", 1, 0), 1_000).await).definite);
}

/// A source's snapshot is old if it cannot flush, or has just restarted. The stopped replica would apply the rest from its own
/// log, which may be what differs.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stopped_replica_takes_no_snapshot_from_before_it_differed() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    fill(&cluster, 0, "before").await;
    let index = cluster.replica(0, 0).unwrap().applied_index + 2 * ENTRIES_PER_DIGEST;
    let majority = [1, 2].map(|i| cluster.homes[i].id.replica(0).as_u64()).into();
    cluster.node(0).node.context().halts.halt(Halted { shard: 0, index, majority });
    cluster.cut_power(0, 7);
    cluster.start(0).await;
    cluster.wait("it refuses old snapshots", |cluster| waits(cluster, 0, "does not reach far enough")).await;
    fill(&cluster, 1, "after").await;
    cluster.wait_ready().await;
    cluster.check_agreement().await;
    assert!(cluster.replica(0, 0).unwrap().purged_index >= index, "it kept its suspect entries");
    let begun = cluster.node(0).node.context().clocks.clock(0).lock().begun(0);
    assert!(begun.index > 0, "it cannot show that it was started after its entries: {begun:?}");
}

/// It was one of two that differed while the third was away, say. Nobody else has to decide once the others agree.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_that_nobody_outvoted_waits_until_the_others_agree_on_what_was_open() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    fill(&cluster, 0, "before").await;
    let index = (cluster.replica(0, 0).unwrap().applied_index / ENTRIES_PER_DIGEST + 1) * ENTRIES_PER_DIGEST;
    cluster.node(0).node.context().halts.halt(Halted { shard: 0, index, majority: Vec::new() });
    cluster.cut_power(0, 7);
    cluster.start(0).await;
    cluster.wait("it waits", |cluster| waits(cluster, 0, "no majority agrees")).await;
    fill(&cluster, 1, "after").await;
    cluster.wait_ready().await;
    assert!(cluster.homes[0].observer.has(Anomaly::RecordsDamaged), "its records were replaced");
    assert_eq!(cluster.node(0).node.context().halts.get(0), None);
    cluster.check_agreement().await;
}
