//! What ends without anybody calling is given back.

use crate::asks::{claim, complete, key_in, token_of};
use crate::harness::{Cluster, Setup};
use crate::node::Storage;
use hapax_core::{Policy, PolicyTable, Reply};
use hapax_raft::base::config::Timing;
use hapax_store::disk::Disk as _;
use hapax_store::records::engine::RecordEngine;
use hapax_wire::status::ShardStatus;
use std::path::Path;
use std::time::Duration;
use tokio::time::sleep;

/// Records live for two seconds, a shard rests after a third of one, and may tick each second.
fn short_lived(nodes: usize) -> Setup {
    let setup = Setup::of(nodes);
    let timing = Timing { rest_ms: 300, tick_ms: 1_000, ..setup.timing };
    let default =
        Policy { retention_success_ms: 1_000, abandoned_ms: 1_000, memory_ms: 1_000, ..Policy::default() };
    Setup { shards: 2, timing, policies: PolicyTable { default, rules: vec![] }, ..setup }
}

/// The terms and the applied indexes of both shards.
fn progress(cluster: &Cluster) -> ([u64; 2], [u64; 2]) {
    let furthest =
        |shard| (0..3).map(|i| cluster.replica(i, shard).unwrap()).max_by_key(|it| it.applied_index);
    let both = [0, 1].map(|shard| furthest(shard).unwrap());
    (both.each_ref().map(|it| it.term), both.each_ref().map(|it| it.applied_index))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_shard_that_nobody_calls_gives_back_what_has_ended_and_one_without_records_writes_nothing() {
    const RESULT: usize = 200_000;
    let cluster = Cluster::form_with(short_lived(3)).await;
    let key = key_in(0, 2, "idle");
    let token = token_of(&cluster.ask(0, claim(&key, 1, 0)).await);
    let reply = cluster.ask(0, complete(&key, token, &"x".repeat(RESULT))).await.reply;
    let Reply::Completed(completed) = reply else { panic!("{reply:?}") };
    let holds = |cluster: &Cluster, i: usize| {
        let Storage::Simulated(_, engine) = &cluster.homes[i].storage else { panic!("a simulated disk") };
        engine.size_bytes() > RESULT as u64
    };
    cluster.wait("every replica has stored the result", |it| (0..3).all(|i| holds(it, i))).await;
    cluster.wait("the result is given back", |it| (0..3).all(|i| !holds(it, i))).await;
    let is_over = |replica: ShardStatus| replica.time >= completed.expires_at.after(1_000);
    cluster.wait("the record is forgotten", |it| (0..3).all(|i| it.replica(i, 0).is_some_and(is_over))).await;
    // The first period may still see an entry that was on its way: the last tick, or that of a new leader.
    let mut periods_with_entries = 0;
    loop {
        let (terms, indexes) = progress(&cluster);
        // Thrice what lies between two entries that move log time alone.
        sleep(Duration::from_secs(3)).await;
        let now = progress(&cluster);
        if now == (terms, indexes) {
            break;
        }
        periods_with_entries = if now.0 == terms { periods_with_entries + 1 } else { 0 };
        assert!(periods_with_entries < 2, "nothing is due, and yet {indexes:?} became {:?}", now.1);
    }
    let granted = cluster.ask(0, claim(&key, 2, 0)).await.reply;
    assert!(matches!(granted, Reply::Granted(_)), "{granted:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_result_leaves_the_log_of_every_node_in_time_although_nobody_calls() {
    const RESULT: &str = "<what a caller may ask to erase>";
    let setup = Setup::of(3);
    let timing = Timing { rest_ms: 100, tick_ms: 200, erasure_hour_ms: 300, ..setup.timing };
    // A simulated disk fills each new file with zeros. With long ones, these renewals would leave a busy writer no time for votes.
    let cluster = Cluster::form_with(Setup { shards: 1, timing, segment_bytes: 512 << 10, ..setup }).await;
    let in_log = |cluster: &Cluster, i: usize| {
        let Storage::Simulated(disk, _) = &cluster.homes[i].storage else { panic!("a simulated disk") };
        let dir = Path::new("/node/log");
        let mut files = disk.list(dir).unwrap().into_iter().filter_map(|name| disk.contents(&dir.join(name)));
        files.any(|bytes| String::from_utf8_lossy(&bytes).contains(RESULT))
    };

    let token = token_of(&cluster.ask(0, claim("key", 1, 0)).await);
    cluster.ask(0, complete("key", token, RESULT)).await;
    assert!((0..3).any(|i| in_log(&cluster, i)));
    cluster.wait("no log has the result", |it| (0..3).all(|i| !in_log(it, i))).await;
    let replayed = cluster.ask(1, claim("key", 2, 0)).await.reply;
    assert!(matches!(replayed, Reply::Replayed(_)), "only the records have it: {replayed:?}");
}
