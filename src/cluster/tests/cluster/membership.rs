//! Replicas that move to other nodes while the group serves.

use crate::asks::{claim, complete, get, token_of};
use crate::harness::{Cluster, Setup};
use hapax_cluster::node::Readiness;
use hapax_core::{META_SHARD, Reply, StateKind};
use hapax_store::log::GroupId;
use hapax_wire::ids::{NodeId, ReplicaId};
use hapax_wire::map::{Change, SettingsUpdate};
use std::collections::BTreeSet;
use std::time::Duration;

const SHARD: u32 = 0;
const EDIT: Duration = Duration::from_secs(20);

/// The nodes whose replica of a shard votes, as its leader has it.
fn voters(cluster: &Cluster, shard: u32) -> BTreeSet<NodeId> {
    let leader = cluster.leader_of(shard).and_then(|leader| cluster.node(leader).node.replicas().of(shard));
    leader.iter().flat_map(|leader| leader.voters().iter().map(ReplicaId::node).collect::<Vec<_>>()).collect()
}

/// The nodes that have a replica of the shard, and one that has none.
fn members_and_other(cluster: &Cluster) -> (Vec<usize>, usize) {
    let (members, others): (Vec<usize>, Vec<usize>) =
        (0..4).partition(|i| cluster.node(*i).node.replicas().of(SHARD).is_some());
    (members, others[0])
}

async fn read(cluster: &Cluster, i: usize, key: &str) -> StateKind {
    match cluster.insist(i, get(key, 0)).await {
        Reply::State(view) => view.state,
        other => panic!("{other:?}"),
    }
}

/// Three of four nodes have the shard. The leader's replica moves to the fourth, and then another node is stopped: what is
/// left is a quorum only because the new replica votes and the old one does not.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_leaders_replica_moves_to_another_node() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(4) }).await;
    let (members, new) = members_and_other(&cluster);
    let old = cluster.leader_of(SHARD).unwrap();
    let token = token_of(&cluster.ask(old, claim("before", 1, 0)).await);
    cluster.insist(old, complete("before", token, "x")).await;

    // The planner would even out what is moved by hand.
    crate::planning::set(&cluster, old, SettingsUpdate { paused: Some(true), ..Default::default() }).await;
    let records =
        std::sync::Arc::downgrade(&cluster.node(old).node.replicas().of(SHARD).unwrap().state().records);
    let (from, to) = (cluster.homes[old].id, cluster.homes[new].id);
    for shard in [SHARD, META_SHARD] {
        let change = Change::Move { shard, from: Some(from.replica(0)), to: Some(to) };
        // From any node, also one without a replica of the meta shard.
        cluster.node(new).node.edit(&[change], EDIT).await.unwrap();
    }
    let stay: Vec<usize> = members.into_iter().filter(|i| *i != old).collect();
    let wanted: BTreeSet<NodeId> = stay.iter().chain([&new]).map(|i| cluster.homes[*i].id).collect();
    for shard in [SHARD, META_SHARD] {
        cluster.wait("the new replica votes", |it| voters(it, shard) == wanted).await;
        cluster
            .wait("the map is done with the old one", |it| {
                !it.node(old).node.map().row(shard).unwrap().is_moving()
            })
            .await;
    }
    let is_replica = |id: &GroupId| [SHARD, META_SHARD].contains(&id.shard);
    let has_nothing = |it: &Cluster| !it.node(old).log.groups().iter().any(is_replica);
    cluster.wait("the old replicas are removed", has_nothing).await;
    cluster.wait("nothing keeps their files on the disk", |_| records.strong_count() == 0).await;
    assert_eq!(cluster.node(old).node.readiness(), Readiness::Ready);

    cluster.stop(stay[0]).await;
    cluster.wait("one of the two that are left leads", |it| it.leader_of(SHARD).is_some()).await;
    assert!(matches!(cluster.insist(old, claim("after", 2, 0)).await, Reply::Granted(_)));
    for i in [stay[1], new, old] {
        assert_eq!(read(&cluster, i, "before").await, StateKind::Completed);
        assert_eq!(read(&cluster, i, "after").await, StateKind::Claimed);
    }
    // Where the replicas are survives the process.
    cluster.stop(new).await;
    cluster.start(new).await;
    cluster.wait("its replicas serve", |it| it.node(new).node.readiness() == Readiness::Ready).await;
    assert_eq!(read(&cluster, new, "after").await, StateKind::Claimed);
}

/// A disk is lost for good. The node comes back with an empty one and gets all its replicas again; then each of the others can
/// be lost in its turn.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_lost_its_disk_gets_its_replicas_again() {
    let mut cluster = Cluster::form_with(Setup { shards: 2, ..Setup::of(3) }).await;
    // After two of three no replica is left of those that founded the groups, but one.
    for lost in [0, 1] {
        let key = format!("before {lost}");
        let token = token_of(&cluster.ask(0, claim(&key, 1, 0)).await);
        cluster.insist(0, complete(&key, token, "x")).await;
        let old = cluster.homes[lost].id;
        cluster.stop(lost).await;
        cluster.replace_disk(lost);
        cluster.start(lost).await;
        cluster.wait("it is ready", |it| it.node(lost).node.readiness() == Readiness::Ready).await;
        let left = cluster.node(lost).node.map().replicas_on(old).count();
        assert_eq!(left, 0, "a rolling update would stop the next node now");
        let wanted: BTreeSet<NodeId> = cluster.homes.iter().map(|home| home.id).collect();
        cluster
            .wait("the new disk has all replicas", |it| {
                [0, 1, META_SHARD].iter().all(|shard| voters(it, *shard) == wanted)
                    && it.nodes.iter().flatten().all(|node| node.node.map().node(old).is_none())
            })
            .await;
    }
    for lost in [0, 1] {
        assert_eq!(read(&cluster, lost, &format!("before {lost}")).await, StateKind::Completed);
    }
    cluster.check_agreement().await;
}
