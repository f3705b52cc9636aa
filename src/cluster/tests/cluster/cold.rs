//! Calls whose records only the disk has.

use crate::asks::{
    Connection, address, answer, ask_all, ask_node, claim, complete, get, is_definite, key_in, list, release,
    stale, token_of,
};
use crate::gate::Gate;
use crate::harness::{Cluster, Setup};
use crate::node::Storage;
use hapax_core::command::ForgetMode;
use hapax_core::limits::RESULT_BYTES;
use hapax_core::request::ForgetAsk;
use hapax_core::{Ask, Basis, ErrorCode, Payload, Reason, Reply, StateKind};
use hapax_store::records::RecordConfig;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

async fn completed(cluster: &Cluster, key: &str) {
    let token = token_of(&cluster.ask(0, claim(key, 1, 0)).await);
    assert!(matches!(cluster.ask(0, complete(key, token, "done")).await.reply, Reply::Completed(_)));
}

/// One node over a disk that can be held. Only that has "old", which is completed, and "free", which was released; "young"
/// is completed and in memory.
async fn cluster() -> (Cluster, Arc<Gate>) {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(1) }).await;
    completed(&cluster, "old").await;
    let token = token_of(&cluster.ask(0, claim("free", 1, 0)).await);
    cluster.ask(0, release("free", token)).await;
    cluster.stop(0).await;
    cluster.start(0).await;
    cluster.wait_ready().await;
    completed(&cluster, "young").await;
    let Storage::Simulated(_, engine) = &cluster.homes[0].storage else { panic!("it is in memory") };
    let gate = Arc::new(Gate::default());
    let held = Arc::clone(&gate);
    engine.set_on_get(move || held.pass());
    (cluster, gate)
}

/// A follower that has its records on disk alone, and a gate before each of them.
async fn restarted_follower(cluster: &mut Cluster) -> (usize, Arc<Gate>) {
    cluster.check_agreement().await;
    let follower = (cluster.leader_of(0).unwrap() + 1) % 3;
    cluster.stop(follower).await;
    cluster.start(follower).await;
    cluster.wait_ready().await;
    let Storage::Simulated(_, engine) = &cluster.homes[follower].storage else { panic!("it is in memory") };
    let gate = Arc::new(Gate::default());
    let held = Arc::clone(&gate);
    engine.set_on_get(move || held.pass());
    (follower, gate)
}

fn is_replay(reply: &Reply) -> bool {
    matches!(reply, Reply::Replayed(replayed) if replayed.result == Payload::from("done"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_look_that_waits_for_the_disk_holds_up_no_other_call() {
    let (cluster, gate) = cluster().await;
    gate.set(true);
    let connection = Connection::new();
    let asks: Vec<Ask> = (2..40).map(|n| claim("old", n, 0)).chain([get("old", 0)]).collect();
    let mut waiting = connection.send(cluster.node(0), asks, 30_000);
    for n in 2..40 {
        assert!(is_replay(&ask_node(cluster.node(0), claim("young", n, 0), 10_000).await.reply));
    }
    assert!(waiting.iter_mut().all(|(_, receiver)| receiver.try_recv().is_err()), "the disk stands still");
    gate.set(false);
    for (_, receiver) in waiting {
        match answer(receiver).await.reply {
            Reply::State(view) => assert_eq!(view.state, StateKind::Completed),
            reply => assert!(is_replay(&reply), "{reply:?}"),
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reads_that_hang_in_one_shard_leave_the_disk_to_the_others() {
    let mut cluster = Cluster::form_with(Setup { shards: 2, ..Setup::of(1) }).await;
    let stuck: Vec<String> = (0..80).map(|n| key_in(0, 2, &format!("stuck-{n}"))).collect();
    let other = key_in(1, 2, "other");
    for key in stuck.iter().chain([&other]) {
        completed(&cluster, key).await;
    }
    cluster.stop(0).await;
    cluster.start(0).await;
    cluster.wait_ready().await;
    let Storage::Simulated(_, engine) = &cluster.homes[0].storage else { panic!("it is in memory") };
    let (gate, hangs) = (Arc::new(Gate::default()), Arc::new(AtomicBool::new(true)));
    let (held, is_held) = (Arc::clone(&gate), Arc::clone(&hangs));
    engine.set_on_get(move || {
        if is_held.load(Ordering::Relaxed) {
            held.pass();
        }
    });
    gate.set(true);
    let connection = Connection::new();
    let _waiting = connection.send(cluster.node(0), stuck.iter().map(|key| get(key, 0)).collect(), 30_000);
    let state = Arc::clone(cluster.node(0).node.replicas().of(0).unwrap().state());
    let has_all_permits = |_: &Cluster| gate.waiting() >= 8 && state.disk_reads.try_acquire().is_none();
    cluster.wait("the shard has all the reads that it may have", has_all_permits).await;
    hangs.store(false, Ordering::Relaxed);
    let reply = ask_node(cluster.node(0), claim(&other, 2, 0), 10_000).await.reply;
    gate.set(false);
    assert!(is_replay(&reply), "{reply:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deadline_does_not_wait_for_the_disk() {
    let (cluster, gate) = cluster().await;
    gate.set(true);
    let refused = ask_node(cluster.node(0), claim("old", 2, 0), 200).await;
    assert!(is_definite(&refused, ErrorCode::Unavailable), "{refused:?}");
    assert!(is_replay(&ask_node(cluster.node(0), claim("young", 3, 0), 10_000).await.reply));
    gate.set(false);
    assert!(is_replay(&ask_node(cluster.node(0), claim("old", 4, 0), 10_000).await.reply));
}

/// A follower reads what an entry changes before it locks what everything else looks at: heartbeats of all groups stop with it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_entry_whose_record_only_the_disk_has_holds_up_nothing_but_apply() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    let token = token_of(&cluster.ask(0, claim("held", 1, 0)).await);
    let (follower, gate) = restarted_follower(&mut cluster).await;
    gate.set(true);
    let leader = cluster.leader_of(0).unwrap();
    assert!(matches!(cluster.ask(leader, complete("held", token, "x")).await.reply, Reply::Completed(_)));
    cluster.wait("apply waits for the disk", |_| gate.waiting() > 0).await;
    let status = std::thread::scope(|scope| {
        let (sent, sending) = std::sync::mpsc::channel();
        let node = &cluster.node(follower).node;
        scope.spawn(move || sent.send(node.status()).is_ok());
        let status = sending.recv_timeout(Duration::from_secs(5));
        gate.set(false);
        status
    });
    assert!(status.is_ok(), "nobody waits for apply");
    cluster.check_agreement().await;
}

/// The read would come to the leader after the claim if it waited for the disk first.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stale_read_sees_nothing_of_a_claim_after_it_in_its_frame() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    let token = token_of(&cluster.ask(0, claim("free", 1, 0)).await);
    assert!(matches!(cluster.ask(0, release("free", token)).await.reply, Reply::Released));
    let (follower, gate) = restarted_follower(&mut cluster).await;
    gate.set(true);
    let asks = vec![stale("free"), claim("free", 2, 0)];
    let mut calls = Connection::new().send(cluster.node(follower), asks, 30_000);
    let (claimed, read) = (calls.remove(1).1, calls.remove(0).1);
    token_of(&answer(claimed).await);
    gate.set(false);
    match answer(read).await.reply {
        Reply::State(view) => assert_eq!(view.state, StateKind::Open, "it was free when the frame came"),
        other => panic!("{other:?}"),
    }
}

/// What was read aside may turn out to need an entry, and what stands behind it in its frame stays there.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_claim_of_a_released_key_that_only_the_disk_has_is_granted_once() {
    let (cluster, _gate) = cluster().await;
    let connection = Connection::new();
    let mut answers = Vec::new();
    for (_, receiver) in
        connection.send(cluster.node(0), vec![claim("free", 2, 0), claim("free", 3, 0)], 10_000)
    {
        answers.push(answer(receiver).await);
    }
    token_of(&answers[0]);
    assert!(matches!(answers[1].reply, Reply::InFlight(_)), "{answers:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_listing_that_waits_for_the_disk_holds_up_no_other_call() {
    let (cluster, gate) = cluster().await;
    let Storage::Simulated(_, engine) = &cluster.homes[0].storage else { panic!("it is in memory") };
    let held = Arc::clone(&gate);
    engine.set_on_view(move || held.pass());
    gate.set(true);
    let mut waiting = Connection::new().send(cluster.node(0), vec![list()], 30_000).remove(0).1;
    for n in 2..20 {
        assert!(is_replay(&ask_node(cluster.node(0), claim("young", n, 0), 5_000).await.reply));
    }
    assert!(waiting.try_recv().is_err(), "the disk stands still");
    assert!(is_definite(&ask_node(cluster.node(0), list(), 200).await, ErrorCode::Unavailable));
    gate.set(false);
    match answer(waiting).await.reply {
        Reply::Page(page) => assert_eq!(page.rows.len(), 3),
        other => panic!("{other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stale_read_that_waits_for_the_disk_holds_up_nobody() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    completed(&cluster, "old").await;
    let (follower, gate) = restarted_follower(&mut cluster).await;
    gate.set(true);
    let connection = Connection::new();
    let read = std::thread::scope(|scope| {
        let (sent, sending) = std::sync::mpsc::channel();
        let (connection, node) = (&connection, cluster.node(follower));
        scope.spawn(move || sent.send(connection.send(node, vec![stale("old")], 30_000)));
        let read = sending.recv_timeout(Duration::from_secs(5));
        if read.is_err() {
            gate.set(false);
        }
        read.expect("whoever hands calls over does not wait for the disk").remove(0).1
    });
    gate.set(false);
    let answered = answer(read).await;
    assert!(
        matches!(&answered.reply, Reply::State(view) if view.state == StateKind::Completed),
        "{answered:?}"
    );
    assert_eq!(answered.witness.expect("it was read").basis, Basis::Stale);
}

/// The records that one entry reads are larger than the cache, so the first have left it when the entry is applied.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replaced_record_leaves_the_counts_although_the_cache_has_dropped_it() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(1) }).await;
    let (result, mut forgets) = ("r".repeat(RESULT_BYTES), Vec::new());
    let keys = 2 * RecordConfig::default().cache_bytes_max / RESULT_BYTES;
    for key in (0..keys).map(|n| format!("large-{n}")) {
        let token = token_of(&cluster.ask(0, claim(&key, 1, 0)).await);
        assert!(matches!(cluster.ask(0, complete(&key, token, &result)).await.reply, Reply::Completed(_)));
        let (address, reason) = (address(&key), Reason::new("erased").unwrap());
        forgets.push(Ask::Forget(ForgetAsk {
            address,
            token,
            mode: ForgetMode::Reset,
            force: false,
            reason,
        }));
    }
    cluster.stop(0).await;
    cluster.start(0).await;
    cluster.wait_ready().await;
    for answer in ask_all(cluster.node(0), forgets, 30_000).await {
        assert!(matches!(answer.reply, Reply::Forgotten), "{:?}", answer.reply);
    }
    assert_eq!(cluster.replica(0, 0).unwrap().records, 0);
}
