//! To whom a stopping leader hands over.

use crate::harness::{Cluster, Setup};
use hapax_raft::base::config::Timing;
use hapax_raft::shard::replica::hand_over::{before_stop, is_caught_up};
use std::time::Duration;

/// A group's first request for votes is lost if a peer has not opened its replica yet. This repeats it, in place of the
/// election timeout.
async fn elect_first_leaders(cluster: &Cluster) {
    let repeat = async {
        loop {
            tokio::time::sleep(Duration::from_secs(1)).await;
            for replica in (0..3).flat_map(|i| cluster.node(i).node.replicas().running()) {
                if replica.raft().current_leader().await.is_none() {
                    replica.raft().trigger().elect(true).await.unwrap();
                }
            }
        }
    };
    tokio::select! {
        () = cluster.wait_ready() => {}
        () = repeat => {}
    }
}

/// Its last heartbeats were answered, so only a new question shows that it is frozen.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_that_has_just_frozen_is_passed_over() {
    // No election comes in time to hide a hand-over that went nowhere.
    let timing = Timing { election_min_ms: 60_000, election_max_ms: 90_000, ..Setup::of(3).timing };
    let cluster = Cluster::start_with(Setup { shards: 1, wired: true, timing, ..Setup::of(3) }).await;
    elect_first_leaders(&cluster).await;
    let leader = cluster.leader_of(0).unwrap();
    let node = &cluster.node(leader).node;
    let replica = node.replicas().of(0).unwrap();
    let mut followers = node.map().rows[0].by_preference();
    followers.retain(|it| *it != replica.placement().replica);
    let [preferred, other] =
        [0, 1].map(|n| cluster.homes.iter().position(|home| home.id == followers[n].node()).unwrap());
    let is_fit = |it| is_caught_up(&replica, it) && node.context().health.peer_can_lead(it.node());
    cluster.wait("both followers could lead", |_| followers.iter().copied().all(is_fit)).await;
    cluster.isolate(preferred, true);
    before_stop(node.context(), &replica).await;
    cluster.wait("the one that answers leads", |it| it.leader_of(0) == Some(other)).await;
}
