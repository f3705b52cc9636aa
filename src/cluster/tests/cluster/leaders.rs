//! Where leaders are: gathered, spread, and away from slow disks.

use crate::asks::{ask_node, claim, key_in};
use crate::gate::Gate;
use crate::harness::{Cluster, Setup};
use crate::node::Storage;
use hapax_raft::shard::health::TIMING_SETTING;
use hapax_store::disk::{DiskOp, SimDisk};
use std::sync::Arc;
use std::sync::atomic::Ordering;

fn disk(cluster: &Cluster, i: usize) -> &SimDisk {
    let Storage::Simulated(disk, _) = &cluster.homes[i].storage else { unreachable!("a simulated disk") };
    disk
}

async fn gathered() -> Cluster {
    let cluster = Cluster::form_with(Setup { shards: 3, spread_leaders: false, ..Setup::of(3) }).await;
    cluster.wait("leaders have gathered", |cluster| cluster.leads() == [3, 0, 0]).await;
    cluster
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leaders_gather_again_when_their_node_is_back() {
    let mut cluster = gathered().await;
    cluster.cut_power(0, 7);
    cluster.wait("the others lead", |cluster| cluster.leads().iter().sum::<usize>() == 3).await;
    cluster.start(0).await;
    cluster.wait("leaders have gathered again", |cluster| cluster.leads() == [3, 0, 0]).await;
    cluster.check_agreement().await;
}

/// Its heartbeats may be too rare for the others, which once took leadership back and handed it over again without end.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_peer_with_other_timing_is_no_better_leader() {
    let setup = Setup { policy_digests: vec![1, 0, 0], digested: TIMING_SETTING, ..Setup::of(3) };
    let cluster = Cluster::form_with(setup).await;
    let context = cluster.node(1).node.context();
    let candidates = || context.health.loads(cluster.homes[1].id, None, &context.links);
    let has_compared = |_: &Cluster| {
        context.health.differing()[0].1 == [cluster.homes[0].id]
            && candidates().contains_key(&cluster.homes[2].id)
    };
    cluster.wait("the settings are compared", has_compared).await;
    assert!(context.links.is_up(cluster.homes[0].id) && !candidates().contains_key(&cluster.homes[0].id));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_with_slow_syncs_leads_nothing() {
    let cluster = gathered().await;
    let clock = Arc::clone(&cluster.homes[0].clock);
    disk(&cluster, 0).stall_with(move |op| {
        if op == DiskOp::Sync {
            clock.sync_clock_ms.fetch_add(120, Ordering::Relaxed);
        }
    });
    let traffic = async {
        for n in 1..u64::MAX {
            cluster.insist(1, claim(&key_in(0, 3, &format!("key-{n}")), n, 0)).await;
        }
    };
    let has_left = |cluster: &Cluster| {
        let is_slow = cluster.node(0).node.context().health.load().has_slow_syncs;
        is_slow && matches!(cluster.leads()[..], [0, a, b] if a + b == 3)
    };
    tokio::select! {
        () = cluster.wait("the faster nodes lead", has_left) => {}
        () = traffic => {}
    }
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "run by .ci/run full"]
    async fn leaders_spread_when_calls_pile_up() {
        let cluster = gathered().await;
        // No entry is committed while the followers cannot write, so the calls stay at the leader.
        let gate = Arc::new(Gate::default());
        for (i, gate) in [1, 2].map(|i| (i, Arc::clone(&gate))) {
            disk(&cluster, i).stall_with(move |_| gate.pass());
        }
        gate.set(true);
        let node = cluster.node(0);
        let callers = (0..1_000).map(|n| async move {
            loop {
                ask_node(node, claim(&format!("key-{n}"), n + 1, 0), 10_000).await;
                tokio::task::yield_now().await;
            }
        });
        tokio::select! {
            () = cluster.wait("the node is busy", |_| node.node.context().health.load().wants_spread) => {}
            _ = futures_util::future::join_all(callers) => {}
        }
        gate.set(false);
        cluster.wait("leaders have spread", |cluster| cluster.leads() == [1, 1, 1]).await;
    }
}
