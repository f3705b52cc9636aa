//! Shards that begin again from one replica.

use crate::asks::{ask_node, claim, claim_sent_at, complete, get, token_of};
use crate::harness::{Cluster, Setup};
use hapax_cluster::backup::recovery::{inventory, recover_meta};
use hapax_core::{LogTime, META_SHARD, Reply, StateKind, WallTime};
use hapax_raft::map_edit::prove;
use hapax_raft::membership::moves::Decision;
use hapax_wire::map::{Change, Map};
use std::time::Duration;

/// The order to recover shard 0 from the replica of node `i`.
pub(crate) fn order(cluster: &Cluster, i: usize) -> Change {
    let node = &cluster.node(i).node;
    let (map, now) = (node.map(), LogTime(node.context().env.clock.wall_ms()));
    let from = node.replicas().placement(0).unwrap().replica;
    Change::Recover { shard: 0, seed: map.rows[0].next_seed(from.node(), Some(from), now.as_wall_time()) }
}

/// The map with which node `i` recovers the meta shard.
pub(crate) fn meta_order(cluster: &Cluster, i: usize) -> Map {
    let node = &cluster.node(i).node;
    node.map().recovered(cluster.homes[i].id, WallTime(node.context().env.clock.wall_ms()), 1).unwrap()
}

async fn state(cluster: &Cluster, i: usize, key: &str) -> StateKind {
    match cluster.insist(i, get(key, 0)).await {
        Reply::State(view) => view.state,
        other => panic!("{other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_seed_has_what_its_source_had_logged_and_not_applied() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, wired: true, ..Setup::of(3) }).await;
    let last = cluster.leader_of(0).unwrap();
    let token = token_of(&cluster.ask(last, claim("logged", 1, 0)).await);
    cluster.isolate(last, true);
    let unknown = ask_node(cluster.node(last), complete("logged", token, "x"), 300).await;
    assert!(matches!(&unknown.reply, Reply::Error(error) if !error.definite), "{unknown:?}");
    for lost in (0..3).filter(|i| *i != last) {
        cluster.cut_power(lost, 1);
    }

    let node = &cluster.node(last).node;
    recover_meta(node.router(), 1).await.unwrap();
    node.edit(&[order(&cluster, last)], Duration::from_secs(20)).await.unwrap();
    assert_eq!(state(&cluster, last, "logged").await, StateKind::Completed);
    let next = claim_sent_at("next", 2, node.context().env.clock.wall_ms());
    assert_eq!(token_of(&cluster.ask(last, next).await).epoch(), token.epoch() + 1);
    assert!(
        prove(node.router(), 1).await.is_err(),
        "the new meta shard has no version 2, yet 1 is not the newest"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_seed_is_finished_after_the_node_has_stopped_while_writing_it() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(1) }).await;
    let token = token_of(&cluster.ask(0, claim("kept", 1, 0)).await);
    cluster.insist(0, complete("kept", token, "x")).await;
    assert!(recover_meta(cluster.node(0).node.router(), 1).await.is_err(), "it has a quorum");

    // What an attempt leaves that ends just before the vote: its first entry, after a purged log.
    let node = cluster.node(0);
    let map: Map = node.node.map().with(&[order(&cluster, 0)]).unwrap().unwrap();
    let seed = map.rows[0].lineage.seed.unwrap();
    node.node.shutdown().await;
    let log = node.log.group(hapax_store::log::GroupId { shard: 0, replica: seed.replica.as_u64() });
    let (term, index) = (1, 4 * seed.at.0);
    log.purge_to(hapax_store::log::LogPosition { term, index }).await.unwrap();
    let first = hapax_store::log::LogEntry { term, index: index + 1, payload: vec![0].into() };
    log.append(vec![first], Box::new(drop)).await.unwrap();
    node.node.context().map.take(map).await.unwrap();

    // The second start must not write it again.
    for (nonce, key) in [(2, "first"), (3, "second")] {
        cluster.stop(0).await;
        cluster.start(0).await;
        assert_eq!(token_of(&cluster.ask(0, claim(key, nonce, 0)).await).epoch(), 1);
        assert_eq!(state(&cluster, 0, "kept").await, StateKind::Completed);
        assert_eq!(state(&cluster, 0, "first").await, StateKind::Claimed);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_meta_shard_is_recovered_after_a_power_cut_between_the_order_and_its_seed() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(1) }).await;
    let node = &cluster.node(0).node;
    node.shutdown().await;
    assert!(node.context().map.take_recovered(meta_order(&cluster, 0), node.map().version).await.unwrap());
    cluster.cut_power(0, 1);

    cluster.start(0).await;
    let map = || cluster.node(0).node.map();
    cluster.wait("the seed has reported", |_| map().due_seed(META_SHARD).is_none()).await;
    assert_eq!(map().row(META_SHARD).unwrap().epoch(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_old_leader_and_the_map_of_another_recovery_change_nothing() {
    let cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(1) }).await;
    let (node, id) = (&cluster.node(0).node, cluster.homes[0].id);
    let (founded, leader) = (node.map(), node.replicas().of(0).unwrap());
    let recovered = founded.with(&[order(&cluster, 0)]).unwrap().unwrap();
    assert!(
        Decision::new(node.context(), &leader, &founded, None).is_some()
            && Decision::new(node.context(), &leader, &recovered, None).is_none()
    );

    let [own, other] = [1, 2].map(|random| founded.recovered(id, WallTime(1), random).unwrap());
    node.context().map.take(own).await.unwrap();
    assert!(node.context().map.take(other).await.is_err());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_leader_itself_reports_that_a_shard_is_led() {
    let cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    let leads = |i: &usize| {
        inventory(cluster.node(*i).node.replicas())
            .unwrap()
            .replicas
            .iter()
            .any(|it| it.shard == 0 && it.leads)
    };
    cluster.wait("one replica reports it", |_| (0..3).filter(leads).count() == 1).await;
}
