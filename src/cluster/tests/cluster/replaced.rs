//! Leaders that were replaced and do not know it: what they still hear must not make them answer.

use crate::asks::{Connection, answer, claim, complete, get, refusal_of, token_of};
use crate::harness::{Cluster, Setup};
use hapax_core::Reply;
use hapax_raft::base::config::Timing;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// One shard; elections are held soon, and no request is given up before the test has ended.
fn wired() -> Setup {
    let base = Setup::of(3);
    let timing = Timing { election_min_ms: 400, election_max_ms: 600, rpc_ms: 30_000, ..base.timing };
    Setup { shards: 1, wired: true, timing, ..base }
}

/// A leader proposes an entry, and both followers take it, but their answers are slow. Meanwhile the leader is cut off
/// and replaced, and a key is completed under the new one. Then somebody reads that key from the old one, which hears
/// the first follower, takes the entry for committed, tells the second one so, and hears that one's answer to the
/// entry itself. That is an answer of long ago, and says nothing about the present.
async fn read_while_old_answers_arrive(cluster: &Cluster) {
    let old = cluster.leader_of(0).unwrap();
    let (first, second) = ((old + 1) % 3, (old + 2) % 3);
    let token = token_of(&cluster.ask(old, claim("k", 1, 0)).await);

    for follower in [first, second] {
        cluster.hold(old, follower, false, true);
    }
    let last = |i: usize| cluster.replica(i, 0).unwrap().last_index;
    // From the token, not from the leader's status: that may not show the entry yet whose answer has just come.
    let before = token.index();
    let entry = Connection::new().send(cluster.node(old), vec![claim("entry", 2, 0)], 30_000).remove(0).1;
    cluster.wait("both followers have the entry", |_| last(first) > before && last(second) > before).await;

    for follower in [first, second] {
        cluster.hold(old, follower, true, true);
        cluster.hold(follower, old, true, true);
    }
    let leads = |i: usize| cluster.node(i).node.leads(0);
    cluster.wait("another leads", |_| leads(first) || leads(second)).await;
    let new = if leads(first) { first } else { second };
    let completed = cluster.ask(new, complete("k", token, "result")).await;
    assert!(matches!(completed.reply, Reply::Completed(_)), "{completed:?}");

    let read = Connection::new().send(cluster.node(old), vec![get("k", 0)], 1_500).remove(0).1;
    sleep(Duration::from_millis(50)).await;
    cluster.hold(old, first, true, false);
    let entry = answer(entry).await;
    assert!(matches!(entry.reply, Reply::Granted(_)), "the entry is committed: {entry:?}");
    cluster.hold(old, second, true, false);
    let read = answer(read).await;
    assert!(refusal_of(&read).definite, "{read:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn old_answers_of_followers_confirm_no_leader_that_was_replaced() {
    let cluster = Cluster::form_with(wired()).await;
    read_while_old_answers_arrive(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_idle_leader_knows_when_it_last_had_a_quorum() {
    let cluster = Cluster::form_with(wired()).await;
    let leader = cluster.leader_of(0).unwrap();
    let last_confirmed =
        |i: usize| cluster.node(i).node.replicas().running()[0].leadership().last_confirmed();
    let began = Instant::now();
    cluster.wait("it is confirmed again and again", |_| last_confirmed(leader) > Some(began)).await;
    assert_eq!(last_confirmed((leader + 1) % 3), None, "a follower never is");
    cluster.isolate(leader, true);
    cluster.wait("another is", |_| (0..3).any(|i| i != leader && last_confirmed(i).is_some())).await;
    let cut = Instant::now();
    sleep(Duration::from_millis(700)).await;
    assert!(last_confirmed(leader) < Some(cut), "not without a quorum");
    cluster.isolate(leader, false);
    cluster.wait("the old leader follows", |_| last_confirmed(leader).is_none()).await;
}
