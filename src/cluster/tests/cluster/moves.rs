//! The rules that make a move safe, one at a time. The shard and the meta shard begin on nodes 0 to 2 of four.

use crate::asks::{claim, token_of};
use crate::harness::{Cluster, Setup};
use hapax_cluster::join;
use hapax_raft::membership::moves::Decision;
use hapax_raft::membership::voter_changes::{Step, Waiting};
use hapax_raft::shard::replica::Replica;
use hapax_wire::ids::ReplicaId;
use hapax_wire::map::{Change, Map, Row};
use hapax_wire::peer::{JoinAsk, PeerBody};
use std::sync::Arc;
use std::time::Duration;

const SHARD: u32 = 0;
const EDIT: Duration = Duration::from_secs(20);

/// A cluster whose node 0 leads the shard, and has applied all that it proposed.
async fn four_nodes() -> Cluster {
    let cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(4) }).await;
    cluster.wait("the preferred leader leads", |it| it.leader_of(SHARD) == Some(0)).await;
    token_of(&cluster.ask(0, claim("first", 1, 0)).await);
    cluster
}

fn replica(cluster: &Cluster, i: usize) -> Arc<Replica> {
    cluster.node(i).node.replicas().of(SHARD).unwrap()
}

fn row(cluster: &Cluster, i: usize) -> Row {
    cluster.node(i).node.map().row(SHARD).unwrap().clone()
}

/// The next step of node 0, by this map.
fn decide(cluster: &Cluster, map: &Map, committed: Option<u64>) -> Decision {
    Decision::new(cluster.node(0).node.context(), &replica(cluster, 0), map, committed).unwrap()
}

fn exchange(cluster: &Cluster, from: usize, to: usize) -> Change {
    let from = row(cluster, 0).staying().into_iter().find(|it| it.node() == cluster.homes[from].id);
    Change::Move { shard: SHARD, from, to: Some(cluster.homes[to].id) }
}

/// Orders a move; returns the replica that is to come.
async fn order(cluster: &Cluster, from: usize, to: usize) -> ReplicaId {
    let map = cluster.node(0).node.edit(&[exchange(cluster, from, to)], EDIT).await.unwrap();
    map.row(SHARD).unwrap().staying().into_iter().find(|it| it.node() == cluster.homes[to].id).unwrap()
}

async fn moved(cluster: &Cluster) {
    cluster.wait("the move is over", |it| !row(it, 0).is_moving()).await;
}

/// Orders a move from node 2 to node 3, which is down, and waits until it cannot go on.
async fn stalled_move(cluster: &mut Cluster) -> ReplicaId {
    cluster.stop(3).await;
    let new = order(cluster, 2, 3).await;
    let is_added = |it: &Cluster| {
        it.replica(0, SHARD).is_some_and(|it| it.matches.iter().any(|it| it.replica == new.as_u64()))
    };
    cluster.wait("the new replica is added", |it| is_added(it) && row(it, 2).is_moving()).await;
    // The membership is committed before this entry is.
    token_of(&cluster.ask(0, claim("second", 2, 0)).await);
    new
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_changes_nothing_by_an_old_map() {
    let cluster = four_nodes().await;
    let old_map = cluster.node(0).node.map();
    order(&cluster, 2, 3).await;
    moved(&cluster).await;
    let decision = decide(&cluster, &old_map, None);
    assert_eq!(decision.step, Step::Add([cluster.homes[2].id.replica(0)].into()));
    assert!(decision.take(cluster.node(0).node.router()).await.is_err(), "a destroyed replica was added");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_move_is_reported_only_after_a_tick_of_the_same_term() {
    let cluster = four_nodes().await;
    let (node, leader) = (&cluster.node(0).node, replica(&cluster, 0));
    let decision = decide(&cluster, &node.map(), None);
    assert_eq!(decision.step, Step::Done);
    let before = cluster.replica(0, SHARD).unwrap();
    decision.take(node.router()).await.unwrap();
    assert!(cluster.replica(0, SHARD).unwrap().applied_index > before.applied_index, "there was no tick");

    leader.raft().trigger().transfer_leader(cluster.homes[1].id.replica(0).as_u64()).await.unwrap();
    cluster.wait("the term is over", |it| it.replica(0, SHARD).unwrap().term > before.term).await;
    assert!(decision.take(node.router()).await.is_err(), "a replaced leader reported");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_that_returns_to_a_node_has_a_new_id() {
    let cluster = four_nodes().await;
    let first = replica(&cluster, 2).placement().replica;
    order(&cluster, 2, 3).await;
    moved(&cluster).await;
    assert_ne!(order(&cluster, 3, 2).await, first);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_without_the_log_gets_no_vote() {
    let mut cluster = four_nodes().await;
    let new = stalled_move(&mut cluster).await;
    let decision = decide(&cluster, &cluster.node(0).node.map(), Some(0));
    assert_eq!(decision.step, Step::Wait(Waiting::Learners([new].into())));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_replica_is_stopped_before_its_successor_votes() {
    let mut cluster = four_nodes().await;
    let before = [0, 2].map(|i| (i, replica(&cluster, i)));
    stalled_move(&mut cluster).await;
    // Node 2 is needed for the quorum now.
    cluster.stop(1).await;
    token_of(&cluster.ask(0, claim("third", 3, 0)).await);
    for (i, before) in before {
        assert!(Arc::ptr_eq(&before, &replica(&cluster, i)), "the replica on node {i} was stopped");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_map_does_not_change_without_a_quorum_of_the_meta_shard() {
    let mut cluster = four_nodes().await;
    cluster.stop(1).await;
    cluster.stop(2).await;
    cluster
        .wait("the loss of the quorum is noticed", |it| it.leader_of(hapax_core::META_SHARD).is_none())
        .await;
    let (node, before) = (&cluster.node(0).node, row(&cluster, 0));
    assert!(node.edit(&[exchange(&cluster, 2, 3)], Duration::ZERO).await.is_err());
    assert_eq!(row(&cluster, 0), before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_at_another_address_corrects_the_map() {
    let mut cluster = four_nodes().await;
    // The map has addresses from the first join on.
    cluster.stop(3).await;
    cluster.replace_disk(3);
    cluster.start(3).await;
    cluster.stop(1).await;
    cluster.start_elsewhere(1).await;
    let site = |it: &Cluster| it.node(0).node.map().node(it.homes[1].id)?.site.clone();
    cluster
        .wait("the map has the address", |it| site(it).is_some_and(|site| site.peer_addr == it.peer_addr(1)))
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_missed_the_reply_to_its_join_gets_the_map_without_a_quorum() {
    let mut cluster = four_nodes().await;
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let addr = silent.local_addr().unwrap().to_string();
    let ask = JoinAsk {
        node: 77 << 16,
        name: "late".into(),
        zone: String::new(),
        peer_addr: addr.clone(),
        client_addr: addr,
    };
    let router = Arc::clone(cluster.node(0).node.router());
    assert!(matches!(join::answer(&router, ask.clone()).await, PeerBody::MapReply(_)));
    cluster.stop(1).await;
    cluster.stop(2).await;
    assert!(matches!(join::answer(&router, ask).await, PeerBody::MapReply(_)));
}
