//! Groups that lose their majority during a split, or after it.

use crate::asks::{address, claim, claim_sent_at, complete, token_of};
use crate::growing::{EDIT_TIMEOUT, check_records, grown, hold_child, listed, order, with_held_child};
use crate::harness::{Cluster, Setup};
use crate::storing::fill;
use hapax_cluster::backup::recovery::{inventory, recover_meta};
use hapax_core::split::Phase;
use hapax_core::{Address, LogTime, META_SHARD, Reply, WallTime};
use hapax_wire::map::{Change, Row};

/// Loses all nodes but one, and recovers every shard from what that one has.
async fn recover_on(cluster: &mut Cluster, survivor: usize) {
    recover_apart(cluster, survivor, 0, true).await;
}

/// The same, with shard 0 recovered so much earlier than the others, and perhaps from nothing. Returns the time of those.
async fn recover_apart(cluster: &mut Cluster, survivor: usize, apart_ms: u64, has_parent: bool) -> LogTime {
    let lost: Vec<usize> = (0..cluster.nodes.len()).filter(|i| *i != survivor).collect();
    lost.iter().for_each(|i| cluster.cut_power(*i, 1));

    let node = &cluster.node(survivor).node;
    while recover_meta(node.router(), node.map().version).await.is_err() {}
    let stored = inventory(node.replicas()).unwrap().replicas;
    let now = LogTime(node.context().env.clock.wall_ms());
    let recover = |row: &Row| {
        let from = stored.iter().find(|it| it.shard == row.shard && it.last.is_some()).map(|it| it.replica);
        let from = from.filter(|_| has_parent || row.shard != 0);
        let at = if row.shard == 0 { LogTime(now.0 - apart_ms) } else { now };
        Change::Recover {
            shard: row.shard,
            seed: row.next_seed(cluster.homes[survivor].id, from, at.as_wall_time()),
        }
    };

    let mut changes: Vec<Change> = lost.iter().map(|i| Change::Lost { id: cluster.homes[*i].id }).collect();
    changes.extend(node.map().rows.iter().filter(|row| row.shard != META_SHARD).map(recover));
    node.edit(&changes, EDIT_TIMEOUT).await.unwrap();
    now
}

/// How far node 0's replica of the parent is: 1 from `Begin`, 2 from the seal, 3 once it drops.
fn progress(cluster: &Cluster) -> u8 {
    let replica = cluster.node(0).node.replicas().of(0);
    let split = replica.map(|it| it.state().applied.lock().split.clone()).unwrap_or_default();
    split.get().map_or(0, |it| match it.phase {
        Phase::Giving(_) => 1,
        Phase::Sealed => 2,
        _ => 3,
    })
}

/// A cluster of one shard with records, all of which node 0 has, and a child that waits for its voters.
async fn about_to_split(records: usize) -> (Cluster, Vec<Address>) {
    let cluster = with_held_child().await;
    fill(&cluster, 0, 0, "key", records).await;
    let keys = listed(&cluster, false).await;
    cluster
        .wait("node 0 has all", |it| it.replica(0, 0).is_some_and(|it| it.records == keys.len() as u64))
        .await;
    (cluster, keys)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_last_node_finishes_a_split_that_had_not_sealed() {
    let (mut cluster, keys) = about_to_split(100).await;
    recover_on(&mut cluster, 0).await;
    grown(&cluster, 2).await;
    check_records(&cluster, &keys, 2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_child_that_is_lost_after_its_parent_leaves_its_loss_to_the_next_owners() {
    let (mut cluster, _) = about_to_split(10).await;
    let lost = recover_apart(&mut cluster, 0, 10_000, true).await;
    grown(&cluster, 2).await;

    let key = (0..).map(|n| format!("ran-{n}")).find(|key| address(key).shard(2) == 1).unwrap();
    let reply = cluster.insist(0, claim_sent_at(&key, 1, lost.0 - 1)).await;
    assert!(matches!(reply, Reply::InDoubt(_)), "{reply:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_recovery_in_any_later_phase_leaves_one_owner_for_each_key() {
    for phase in 1..=3 {
        let (mut cluster, keys) = about_to_split(1_200).await;
        hold_child(&cluster, false);
        cluster.wait("the split goes on", |it| progress(it) >= phase).await;
        recover_on(&mut cluster, 0).await;
        grown(&cluster, 2).await;

        // Node 0 may have lagged behind a child that had opened, and then lacks records of that half.
        let left = listed(&cluster, false).await;
        assert!(keys.iter().filter(|it| it.shard(2) == 0).all(|it| left.contains(it)));
        assert!(left.windows(2).all(|two| two[0] < two[1]));
        check_records(&cluster, &left, 2).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_parent_of_which_nothing_is_left_keeps_what_its_child_had_copied() {
    let (mut cluster, _) = about_to_split(2_400).await;
    let copied = |it: &Cluster| it.replica(0, 1).map_or(0, |child| child.records);
    hold_child(&cluster, false);
    cluster.wait("the child has records", |it| copied(it) > 0).await;
    let copied = copied(&cluster);

    recover_apart(&mut cluster, 0, 0, false).await;
    grown(&cluster, 2).await;
    let left = listed(&cluster, false).await;
    assert!(left.len() as u64 >= copied, "{} of {copied} records are left", left.len());
    check_records(&cluster, &left, 2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_copy_begins_while_a_node_of_the_parent_may_lack_the_map() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, wired: true, ..Setup::of(4) }).await;
    (0..4).for_each(|i| cluster.hold_snapshots(i, true));
    order(&cluster, 0, 2).await;
    let without_child = |it: &Cluster| Vec::from_iter((0..4).filter(|i| it.replica(*i, 1).is_none()));
    cluster.wait("the child has three replicas", |it| without_child(it).len() == 1).await;
    let away = without_child(&cluster)[0];
    assert!(cluster.replica(away, 0).is_some());

    cluster.cut_power(away, 1);
    let others = || (0..4).filter(|i| *i != away);
    others().for_each(|i| cluster.hold_snapshots(i, false));
    let has_begun = |it: &Cluster| {
        let mut parents = others().filter_map(|i| it.node(i).node.replicas().of(0));
        parents.any(|parent| parent.state().applied.lock().split.get().is_some())
    };
    let waits = |it: &Cluster| {
        let reason = |i| it.node(i).node.context().splits.lock().running.get(&0)?.waits_for.clone();
        others().filter_map(reason).any(|reason| reason.starts_with("an answer of"))
    };
    cluster.wait("the child has its voters", |it| waits(it) || has_begun(it)).await;
    assert!(!has_begun(&cluster));

    cluster.start(away).await;
    cluster.hold_snapshots(away, false);
    grown(&cluster, 2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_survivor_from_before_a_split_keeps_only_its_half() {
    let (mut cluster, keys) = about_to_split(100).await;
    let before = cluster.node(0).node.replicas().placement(0).unwrap().replica;

    // The first recovery leaves a replica that no split changes.
    recover_on(&mut cluster, 0).await;
    grown(&cluster, 2).await;
    let node = &cluster.node(0).node;
    let now = LogTime(node.context().env.clock.wall_ms());
    let seed = node.map().rows[0].next_seed(before.node(), Some(before), now.as_wall_time());
    node.edit(&[Change::Recover { shard: 0, seed }], EDIT_TIMEOUT).await.unwrap();

    cluster
        .wait("the seed is the replica", |_| {
            node.replicas().placement(0).is_some_and(|it| it.replica == seed.replica)
        })
        .await;
    check_records(&cluster, &keys, 2).await;
    assert_eq!(listed(&cluster, false).await, keys);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_child_that_is_recovered_from_nothing_grants_above_its_earlier_tokens() {
    let cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(1) }).await;
    order(&cluster, 0, 2).await;
    grown(&cluster, 2).await;
    let key = (0..).map(|n| format!("key-{n}")).find(|key| address(key).shard(2) == 1).unwrap();
    let token = token_of(&cluster.ask(0, claim(&key, 1, 0)).await);
    assert!(matches!(cluster.insist(0, complete(&key, token, "paid")).await, Reply::Completed(_)));

    let node = &cluster.node(0).node;
    let seed =
        node.map().rows[1].next_seed(cluster.homes[0].id, None, WallTime(node.context().env.clock.wall_ms()));
    node.edit(&[Change::Recover { shard: 1, seed }], EDIT_TIMEOUT).await.unwrap();
    cluster
        .wait("the seed is the replica", |_| {
            node.replicas().placement(1).is_some_and(|it| it.replica == seed.replica)
        })
        .await;
    let again = cluster.ask(0, claim_sent_at(&key, 2, seed.at.0)).await;
    assert!(token_of(&again) > token && again.witness.unwrap().shard == 1);
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "run by .ci/run full"]
    async fn a_child_that_stays_silent_before_the_copy_makes_way_for_another() {
        let (cluster, keys) = about_to_split(20).await;
        let first = cluster.node(0).node.map().split_of(0).unwrap().order.attempt;

        // Its replicas run, but none takes itself for the leader.
        let is_replaced = |it: &Cluster| {
            let is_first =
                |i: &usize| it.node(*i).node.map().split_of(0).is_some_and(|it| it.order.attempt == first);
            for child in (0..3).filter(is_first).filter_map(|i| it.node(i).node.replicas().of(1)) {
                child.state().lead.send_replace(None);
            }
            !is_first(&0)
        };
        cluster.wait("another attempt begins", is_replaced).await;
        hold_child(&cluster, false);
        grown(&cluster, 2).await;
        check_records(&cluster, &keys, 2).await;
    }
}
