//! What callers may do with the handles: move them, share them, and rely on the empty write that follows work.

use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::log_support::{append, dir, entries, gid, small};
use bytes::Bytes;
use hapax_store::disk::{Disk, RealDisk, SimDisk};
use hapax_store::log::{GroupLog, Log, LogConfig, LogWriter};

fn is_send<T: Send>(value: T) -> T {
    value
}

#[test]
fn handles_and_their_futures_go_from_thread_to_thread() {
    fn is_shared<T: Send + Sync>() {}
    is_shared::<Log>();
    is_shared::<GroupLog>();
    is_shared::<Arc<dyn Disk>>();
    is_send::<Option<LogWriter>>(None);
    let (log, writer) = Log::open(Arc::new(SimDisk::new()), &dir(), small()).expect("it opens");
    let group = log.group(gid(1));
    drop(is_send(group.append(Vec::new(), Box::new(|_| {}))));
    drop(is_send(group.save_vote(Bytes::new())));
    drop(is_send(group.truncate_after(None)));
    drop(is_send(group.purge_to(crate::log_support::at(1, 1))));
    drop(is_send(log.remove_group(gid(1))));
    drop(is_send(log.flush_and_stop()));
    drop(is_send(writer.run_inline(|_| std::future::ready(()))));
}

#[test]
fn a_mark_names_the_end_of_the_last_write_once_the_log_idles() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let config = LogConfig { reserve_bytes: 0, empty_write_after: Duration::from_millis(1), ..small() };
    let (log, writer) = Log::open(Arc::new(RealDisk), temp.path(), config).expect("it opens");
    let writer = std::thread::spawn(move || writer.run_blocking());
    let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
    runtime.block_on(append(&log.group(gid(1)), entries(gid(1), 1, 1..2, 10))).expect("appended");
    let deadline = Instant::now() + Duration::from_secs(30);
    while log.stats().empty_writes == 0 {
        assert!(Instant::now() < deadline, "no empty write came");
        std::thread::yield_now();
    }
    // Idle again: one empty write is enough, and stopping has nothing left to name.
    runtime.block_on(log.flush_and_stop()).expect("stopped");
    assert_eq!((log.stats().empty_writes, log.stats().writes), (1, 2));
    writer.join().expect("the writer ends");
}

#[tokio::test]
async fn appends_are_written_with_a_relay_and_when_it_is_dropped() {
    let config = LogConfig { empty_write_after: Duration::from_secs(3600), ..small() };
    let (log, writer) = Log::open(Arc::new(SimDisk::new()), &dir(), config).expect("it opens");
    let relays: Vec<_> = (0..100).map(|_| writer.relay()).collect();
    let last_relay = writer.relay();
    let writer = std::thread::spawn(move || writer.run_blocking());
    let group = log.group(gid(1));
    let written = async {
        for (index, relay) in (1..).step_by(2).zip(relays) {
            let mut relay = Box::pin(relay);
            tokio::select! {
                biased;
                () = &mut relay => panic!("the relay ended before the log"),
                done = append(&group, entries(gid(1), 1, index..index + 1, 10)) => done.expect("appended"),
            }
            // The relay is not polled again, so only its drop can wake the writer.
            let (done, ()) = tokio::join!(biased; append(&group, entries(gid(1), 1, index + 1..index + 2, 10)), async { drop(relay) });
            done.expect("appended");
        }
        let ((), stopped) = tokio::join!(last_relay, log.flush_and_stop());
        stopped.expect("stopped");
    };
    tokio::time::timeout(Duration::from_secs(60), written).await.expect("no wake is lost");
    writer.join().expect("the writer ends");
}

#[tokio::test]
async fn a_relay_ends_with_a_writer_that_never_ran() {
    let (_log, writer) = Log::open(Arc::new(SimDisk::new()), &dir(), small()).expect("it opens");
    let relay = tokio::time::timeout(Duration::from_secs(60), writer.relay());
    let (ended, ()) = tokio::join!(biased; relay, async { drop(writer) });
    ended.expect("it was woken");
}

#[test]
fn latency_figures_come_from_the_clock_that_was_given() {
    let ticks = Arc::new(std::sync::atomic::AtomicU64::new(0));
    let clock =
        Arc::new(move || Duration::from_micros(ticks.fetch_add(100, std::sync::atomic::Ordering::Relaxed)));
    let config = LogConfig { clock, ..small() };
    let node = crate::log_support::Node::open(&SimDisk::new(), config, crate::log_support::IdleWrite::Never)
        .expect("it opens");
    for index in 1..4 {
        node.append(&node.group(gid(1)), entries(gid(1), 1, index..index + 1, 10)).expect("appended");
    }
    let stats = node.log.stats();
    assert_eq!((stats.sync_total_ns, stats.sync_max_ns), (300_000, 100_000));
    // 100 µs is less than 2^7 and no less than 2^6.
    assert_eq!(stats.sync_buckets.iter().position(|count| *count > 0), Some(7));
    assert_eq!(stats.sync_buckets.iter().sum::<u64>(), 3);
}
