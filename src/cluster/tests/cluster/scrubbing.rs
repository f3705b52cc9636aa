//! Stored records that differ are found although no command touches them, and equal ones never raise an alarm.

use crate::asks::{address, claim, claim_for, complete, get, release, token_of};
use crate::digests::is_stopped;
use crate::harness::{Cluster, Setup};
use hapax_core::{Records as _, Reply, StateKind};
use hapax_raft::base::config::Timing;
use hapax_raft::base::observe::Anomaly;
use hapax_wire::status::ShardRole;
use std::sync::Arc;
use tokio::time::Instant;

/// Three nodes that compare all their records again and again.
async fn cluster() -> Cluster {
    let timing = Timing { maintain_ms: 20, scrub_rest_ms: 0, ..Setup::of(3).timing };
    Cluster::form_with(Setup { shards: 1, timing, ..Setup::of(3) }).await
}

async fn completed(cluster: &Cluster, key: &str, result: &str) {
    let token = token_of(&cluster.ask(0, claim(key, 1, 0)).await);
    cluster.insist(0, complete(key, token, result)).await;
}

/// Removes a record from one store. Position and rolling digest stay as they are.
fn lose(cluster: &Cluster, i: usize, key: &str) {
    let replica = cluster.node(i).node.replicas().of(0).unwrap();
    let (_no_apply, records) = (replica.state().applied.lock(), &replica.state().records);
    let mut changes = records.begin();
    assert!(changes.get(&address(key)).unwrap().is_some());
    changes.put(&address(key), None).unwrap();
    changes.commit(records.applied());
}

fn runs(cluster: &Cluster, i: usize) -> bool {
    cluster.replica(i, 0).is_some_and(|replica| replica.role != ShardRole::Stopped)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_that_has_lost_a_record_stops_and_gets_it_back() {
    let mut cluster = cluster().await;
    // More than one page.
    for n in 0..12 {
        completed(&cluster, &format!("key-{n:02}"), &"x".repeat(200_000)).await;
    }
    for (after_leader, key) in [(1, "key-11"), (0, "key-00")] {
        cluster.check_agreement().await;
        let wrong = (cluster.leader_of(0).unwrap() + after_leader) % 3;
        lose(&cluster, wrong, key);
        is_stopped(&cluster, wrong).await;
        assert!(cluster.homes[wrong].observer.has(Anomaly::DigestDiffers));
        assert_eq!(cluster.node(wrong).node.context().halts.get(0).unwrap().majority.len(), 2);
        let reply = cluster.insist(wrong, get(key, 0)).await;
        assert!(matches!(&reply, Reply::State(view) if view.state == StateKind::Completed), "{reply:?}");
        assert!((0..3).all(|i| runs(&cluster, i) == (i != wrong)));
        cluster.stop(wrong).await;
        cluster.start(wrong).await;
        cluster.wait_ready().await;
        let replica = cluster.node(wrong).node.replicas().of(0).unwrap();
        assert!(replica.state().record(&address(key)).unwrap().is_some());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_difference_between_two_replicas_waits_for_the_third() {
    let mut cluster = cluster().await;
    completed(&cluster, "key", "x").await;
    cluster.check_agreement().await;
    let leader = cluster.leader_of(0).unwrap();
    let (wrong, away) = ((leader + 1) % 3, (leader + 2) % 3);
    cluster.stop(away).await;
    lose(&cluster, wrong, "key");
    for i in [leader, wrong] {
        cluster
            .wait("it reports the difference", |it| it.homes[i].observer.has(Anomaly::DigestDiffers))
            .await;
        let state = Arc::clone(cluster.node(i).node.replicas().of(0).unwrap().state());
        assert!(state.dispute.is_open(Instant::now()) && !state.differs.is_up());
    }
    cluster.start(away).await;
    is_stopped(&cluster, wrong).await;
    assert!(runs(&cluster, leader) && runs(&cluster, away));
}

/// The replicas are at different positions all the time, and leases end between their reads.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_that_change_all_the_time_raise_no_alarm_and_hide_no_difference() {
    let cluster = cluster().await;
    completed(&cluster, "m-cold", "x").await;
    cluster.check_agreement().await;
    let churn = async |rounds: std::ops::Range<u64>| {
        for n in rounds {
            for key in ["a-hot", "z-hot"] {
                let token = token_of(&cluster.ask(0, claim(key, n, 0)).await);
                cluster.insist(0, release(key, token)).await;
            }
            cluster.insist(0, claim_for(&format!("x-{n}"), n, 0, Some(1_000))).await;
        }
    };
    churn(1..40).await;
    assert!(cluster.homes.iter().all(|home| !home.observer.has(Anomaly::DigestDiffers)));
    let wrong = (cluster.leader_of(0).unwrap() + 1) % 3;
    lose(&cluster, wrong, "m-cold");
    tokio::select! {
        () = churn(40..u64::MAX) => {}
        () = is_stopped(&cluster, wrong) => {}
    }
    assert!((0..3).all(|i| runs(&cluster, i) == (i != wrong)));
}
