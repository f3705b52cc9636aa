//! The power goes at every point, and nothing that was acknowledged is lost, nothing unasked appears.

use crate::log_support::model::{History, Raw, World, observe};
use crate::log_support::{IdleWrite, Node, dir, segments, small};
use hapax_store::disk::{DiskOp, SimDisk};
use hapax_store::log::LogConfig;
use proptest::prelude::*;

/// A workload that rolls, purges, truncates, recycles and leaves one group lagging, so that it is rewritten.
fn script() -> Vec<Vec<Raw>> {
    let raw = |group, kind, amount, len| Raw { group, kind, amount, len };
    let mut batches = vec![
        vec![raw(3, 0, 2, 600), raw(3, 9, 0, 0)],
        vec![raw(0, 0, 2, 100), raw(1, 9, 0, 0), raw(1, 0, 0, 10), raw(0, 14, 0, 0)],
        vec![raw(0, 11, 1, 0), raw(0, 0, 1, 5000)],
    ];
    for round in 0..11 {
        batches.push(vec![raw(0, 0, 2, 7000), raw(1, 0, 2, 7000), raw(2, 0, 1, 7000)]);
        batches.push(vec![raw(0, 12, 7, 0), raw(1, 12, 7, 0), raw(2, 12, 7, 0), raw(round, 9, 0, 0)]);
        if round == 5 {
            batches.push(vec![raw(2, 15, 0, 0), raw(2, 0, 0, 300), raw(0, 14, 0, 0), raw(1, 11, 2, 0)]);
        }
    }
    batches
}

/// Runs the script until it is through or something fails.
fn run(disk: &SimDisk, config: &LogConfig, idle: IdleWrite) -> (History, bool) {
    let mut history = History::starting_with(World::new());
    let Ok(node) = Node::open(disk, config.clone(), idle) else { return (history, false) };
    let finished = script().iter().all(|batch| history.run_batch(&node, batch));
    let finished = finished && node.stop().is_ok();
    (history, finished)
}

#[test]
fn the_script_does_what_it_is_for() {
    let disk = SimDisk::new();
    let mut history = History::starting_with(World::new());
    let node = Node::open(&disk, small(), IdleWrite::Never).expect("it opens");
    let mut recycled = 0;
    for batch in script() {
        assert!(history.run_batch(&node, &batch));
        recycled = recycled.max(node.log.stats().segments_free);
    }
    let stats = node.log.stats();
    assert!(recycled > 0, "segments were set aside: {stats:?}");
    assert!(stats.rewritten_bytes > 0, "the laggard was rewritten: {stats:?}");
    assert!(stats.segments_live <= 4, "old segments went: {stats:?}");
    drop(node);
    let newest = segments(&disk).pop().expect("a segment");
    assert!(newest > dir().join("0000000000000005.log"), "many segments were begun: {newest:?}");
}

#[test]
fn a_crash_at_every_call_of_the_recovery_itself_loses_nothing() {
    // Two histories: one whose last write was torn in the middle of a roll, one that just stopped.
    for call in [40, 41, 42, 57, 58, 59, 60, 61] {
        let disk = SimDisk::new();
        disk.power_off_at(call);
        let (history, _) = run(&disk, &small(), IdleWrite::Never);
        disk.crash(call);
        let crashed = disk.fork();
        let found = history.check(&crashed, &small(), "the first crash");
        for call in 0..12 {
            let disk = disk.fork();
            disk.power_off_at(call);
            if let Ok(node) = Node::open(&disk, small(), IdleWrite::AtOnce) {
                node.settle();
            }
            disk.crash(call);
            let again = History::starting_with(found.clone());
            again.check(&disk, &small(), &format!("power off at call {call} of the recovery"));
        }
    }
}

#[test]
fn a_killed_process_loses_nothing_that_reached_the_kernel() {
    // SIGKILL keeps the page cache: whatever was written is there, acknowledged or not.
    let disk = SimDisk::new();
    let (history, finished) = run(&disk, &small(), IdleWrite::Never);
    assert!(finished);
    let found = history.check(&disk.fork(), &small(), "killed");
    let last = History::starting_with(history.worlds.last().cloned().expect("worlds"));
    assert_eq!(last.check(&disk, &small(), "all of it"), found);
}

#[test]
fn short_writes_are_carried_on_with() {
    let disk = SimDisk::new();
    disk.limit_writes(Some(700));
    let (history, finished) = run(&disk, &small(), IdleWrite::Never);
    assert!(finished);
    let last = History::starting_with(history.worlds.last().cloned().expect("worlds"));
    disk.crash(1);
    last.check(&disk, &small(), "short writes");
}

#[test]
fn a_write_whose_sync_failed_is_written_again_before_it_counts() {
    // The process ends by the failed sync, the machine does not: the next one reads pages that the kernel calls
    // clean and that never reached the disk. What builds on them must survive the power cut that comes later.
    // With idle writes, the write that failed is as often one without a record.
    let cases = (0..9).flat_map(|passes| (0..8).map(move |seed| (passes, seed)));
    for (idle, (passes, seed)) in
        cases.flat_map(|case| [IdleWrite::Never, IdleWrite::AtOnce].map(|idle| (idle, case)))
    {
        let disk = SimDisk::new();
        let mut history = History::starting_with(World::new());
        let node = Node::open(&disk, small(), idle).expect("it opens");
        disk.fail_after(DiskOp::Sync, passes, std::io::ErrorKind::Other);
        let settled = |batch: &Vec<Raw>| {
            let acked = history.run_batch(&node, batch);
            node.settle();
            acked
        };
        assert!(!script().iter().all(settled), "the sync failed");
        drop(node);
        let node = Node::open(&disk, small(), idle).expect("it opens");
        let mut history = History::starting_with(observe(&node));
        assert!(script().iter().take(3).all(|batch| history.run_batch(&node, batch)));
        drop(node);
        disk.crash(seed);
        history.check(&disk, &small(), &format!("{idle:?}, after {passes} good syncs, seed {seed}"));
    }
}

fn raw() -> impl Strategy<Value = Raw> {
    let len = prop_oneof![4 => 0..200_usize, 2 => 2000..4000_usize, 1 => 7000..8000_usize];
    (0..4_u32, 0..16_u8, 0..8_u64, len).prop_map(|(group, kind, amount, len)| Raw {
        group,
        kind,
        amount,
        len,
    })
}

/// Batches, and after how many calls to the disk the power goes.
fn run_until_crash() -> impl Strategy<Value = (Vec<Vec<Raw>>, u64, u64)> {
    (prop::collection::vec(prop::collection::vec(raw(), 1..6), 1..40), 0..160_u64, any::<u64>())
}

/// Only the last call of a part can wait for room. A later one would overtake it, and the model's order would be wrong.
fn split_where_the_queue_fills(batch: &[Raw]) -> Vec<&[Raw]> {
    let mut bytes = 0;
    let is_last = |raw: &Raw| {
        bytes += (1 + usize::try_from(raw.amount % 3).expect("small")) * (raw.len + 512);
        let may_wait = bytes > small().queue_bytes_max;
        if may_wait {
            bytes = 0;
        }
        may_wait
    };
    batch.split_inclusive(is_last).collect()
}

/// Runs one after another on one disk, each ended by a loss of power and checked against the model.
fn check_runs(runs: Vec<(Vec<Vec<Raw>>, u64, u64)>, idle: IdleWrite) {
    let disk = SimDisk::new();
    let mut world = World::new();
    for (batches, power_off_after, seed) in runs {
        let mut history = History::starting_with(world);
        disk.power_off_at(disk.ops() + power_off_after);
        if let Ok(node) = Node::open(&disk, small(), idle) {
            let mut parts = batches.iter().flat_map(|batch| split_where_the_queue_fills(batch));
            let _through = parts.all(|part| history.run_batch(&node, part));
        }
        disk.crash(seed);
        world = history.check(&disk, &small(), "a run");
    }
}

#[test]
fn a_segment_whose_first_write_was_torn_is_not_missed_later() {
    // The random runs found this: the header of the very first write survived, its record did not. The write
    // was cut, but its segment was still counted, and the next one did not name it as its predecessor.
    let one = || vec![vec![Raw { group: 0, kind: 0, amount: 0, len: 600 }]];
    for seed in 0..256 {
        check_runs(vec![(one(), 4, seed), (one(), 9, 0), (one(), 40, 0)], IdleWrite::Never);
    }
}

#[test]
fn a_batch_of_large_appends_is_made_in_its_order() {
    let append = |(group, amount, len)| Raw { group, kind: 0, amount, len };
    let large = [(0, 2, 7000), (0, 2, 7000), (1, 2, 7681), (1, 0, 0), (0, 0, 0)].map(append);
    check_runs(vec![(vec![vec![append((1, 0, 0))], large.to_vec()], 20, 0)], IdleWrite::Never);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 96, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_calls_and_any_crashes_agree_with_the_model(runs in prop::collection::vec(run_until_crash(), 1..5), idle: bool) {
        check_runs(runs, if idle { IdleWrite::AtOnce } else { IdleWrite::Never });
    }
}

mod slow {
    use super::*;

    #[test]
    #[ignore = "run by .ci/run full"]
    fn a_crash_at_every_call_to_the_disk_keeps_what_was_acknowledged() {
        for idle in [IdleWrite::Never, IdleWrite::AtOnce] {
            let disk = SimDisk::new();
            let (_, finished) = run(&disk, &small(), idle);
            assert!(finished, "without faults it runs through");
            let calls = disk.ops();
            assert!(calls > 70, "{calls} calls are few");
            for call in 0..calls {
                for seed in [call * 3, call * 3 + 1, call * 3 + 2] {
                    let disk = SimDisk::new();
                    disk.power_off_at(call);
                    let (history, finished) = run(&disk, &small(), idle);
                    assert!(!finished, "the power was off at {call}");
                    disk.crash(seed);
                    let context = format!("{idle:?}, power off at call {call}, seed {seed}");
                    history.check(&disk, &small(), &context);
                }
            }
        }
    }
}
