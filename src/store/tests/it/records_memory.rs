//! The node's memory budget: filters follow their records, replicas take and return their part, and no filter ever calls a
//! record absent.

use crate::records_support::{Home, ID, Replica, address, at, batch, claim};
use hapax_core::Record;
use hapax_store::disk::SimDisk;
use hapax_store::log::GroupId;
use hapax_store::records::{AppliedMeta, Change, Look, MemoryEngine, ShardRecords};
use std::ops::Range;
use std::sync::{Arc, LazyLock};

const FIRST_BYTES: usize = 64 << 10;

static RECORD: LazyLock<Arc<Record>> = LazyLock::new(|| {
    let mut replica = home(1 << 30).replica();
    replica.apply(&batch(0, vec![claim(1, 1, 1_000)]));
    replica.shard.get(&address(1)).expect("a read").expect("granted")
});

/// Without a cache, so that only the filter answers for what is written.
fn home(memory_bytes: usize) -> Home {
    let mut home = Home::memory(MemoryEngine::new(), SimDisk::new());
    (home.config.memory_bytes, home.config.cache_bytes_max) = (memory_bytes, 0);
    home
}

fn apply(shard: &ShardRecords, keys: Range<u64>, change: &Change) {
    for first in keys.clone().step_by(500) {
        let index = shard.applied().position.map_or(1, |position| position.index + 1);
        let changes = (first..keys.end.min(first + 500)).map(|key| (address(key), change.clone()));
        shard.apply(changes, AppliedMeta { position: at(index), ..AppliedMeta::default() });
    }
}

fn put(shard: &ShardRecords, keys: Range<u64>) {
    apply(shard, keys, &Change { before: None, after: Some(Arc::clone(&RECORD)) });
}

fn remove(shard: &ShardRecords, keys: Range<u64>) {
    apply(shard, keys, &Change { before: Some(Arc::clone(&RECORD)), after: None });
}

fn absent(shard: &ShardRecords, keys: Range<u64>) -> usize {
    keys.filter(|key| matches!(shard.look(&address(*key)), Look::Known(None))).count()
}

/// Whether at least 19 of 20 new keys need no read.
fn helps(shard: &ShardRecords) -> bool {
    absent(shard, 900_000..901_000) >= 950
}

fn settle(replica: &mut Replica) {
    (0..40).for_each(|_| replica.write());
}

#[test]
fn a_filter_grows_with_its_records_and_shrinks_with_them() {
    let mut home = home(1 << 30);
    home.config.batch_ms = 0;
    let mut replica = home.replica();
    replica.write();
    assert_eq!(replica.shard.stats().filter_bytes, FIRST_BYTES);
    put(&replica.shard, 0..80_000);
    replica.write();
    let stats = replica.shard.stats();
    assert!((3 * 80_000..4 * 80_000).contains(&stats.filter_bytes), "{stats:?}");
    assert!(helps(&replica.shard) && !stats.is_filter_full);
    assert_eq!(absent(&replica.shard, 0..80_000), 0);
    remove(&replica.shard, 1_000..80_000);
    settle(&mut replica);
    assert_eq!(absent(&replica.shard, 0..1_000), 0);
    assert_eq!(replica.shard.stats().filter_bytes, FIRST_BYTES);
}

/// Keys before and after the place where it reads are written, and stay pending, in every step.
#[test]
fn a_rebuild_misses_nothing_that_is_written_meanwhile_and_the_filter_helps_throughout() {
    let mut home = home(1 << 30);
    (home.config.learn_rows, home.config.batch_ms) = (1_000, 1_000);
    let mut replica = home.replica();
    replica.write();
    put(&replica.shard, 100_000..130_000);
    remove(&replica.shard, 105_000..130_000);
    replica.sync();
    put(&replica.shard, 200_000..208_000);
    let mut sizes = Vec::new();
    for step in 0..20 {
        put(&replica.shard, step * 50..step * 50 + 50);
        put(&replica.shard, 300_000 + step * 50..300_050 + step * 50);
        replica.write();
        assert!(helps(&replica.shard), "step {step}");
        sizes.push(replica.shard.stats().filter_bytes / FIRST_BYTES);
    }
    sizes.dedup();
    assert_eq!(sizes, [2, 1], "two filters, then the new one alone");
    replica.sync();
    for keys in [0..1_000, 100_000..105_000, 200_000..208_000, 300_000..301_000] {
        assert_eq!(absent(&replica.shard, keys), 0);
    }
    assert!(absent(&replica.shard, 105_000..106_000) >= 950, "what was removed has left it");
}

#[test]
fn a_snapshot_or_a_restart_in_the_middle_of_a_build_begins_it_again() {
    let mut source = home(1 << 30).replica();
    put(&source.shard, 0..1_000);
    source.sync();
    for (engine, mut home) in Home::all() {
        (home.config.learn_rows, home.config.cache_bytes_max) = (100, 0);
        let mut replica = home.replica();
        put(&replica.shard, 500..1_500);
        replica.sync();
        drop(replica);
        let mut replica = home.replica();
        (0..3).for_each(|_| replica.write());
        let mut sink = replica.shard.install().expect("a sink");
        for chunk in source.shard.view().expect("a view").chunks() {
            sink.write(&chunk.expect("a chunk")).expect("written");
        }
        sink.finish().expect("installed");
        assert!(!replica.shard.is_filter_complete() && !replica.shard.is_warming_up(), "{engine}");
        for step in 0..20 {
            if step == 5 {
                replica.sync();
                drop(replica);
                replica = home.replica();
            }
            put(&replica.shard, 2_000 + step..2_001 + step);
            replica.write();
            let missed = absent(&replica.shard, 0..1_000) + absent(&replica.shard, 2_000..2_001 + step);
            assert_eq!(missed, 0, "{engine}, step {step}");
        }
        assert!(replica.shard.stats().is_filter_complete && helps(&replica.shard), "{engine}");
    }
}

#[test]
fn a_shard_warms_up_from_its_start_until_its_filter_is_complete() {
    let mut home = home(1 << 30);
    home.config.learn_rows = 100;
    let mut replica = home.replica();
    assert!(!replica.shard.is_warming_up(), "it has no records");
    put(&replica.shard, 0..250);
    replica.sync();
    drop(replica);
    let mut replica = home.replica();
    for is_complete in [false, false, false, true] {
        assert_eq!(replica.shard.stats().is_filter_complete, is_complete);
        assert_eq!(replica.shard.is_warming_up(), !is_complete);
        replica.write();
    }
}

#[test]
fn a_full_filter_gets_the_memory_of_a_replica_that_leaves() {
    // The first filters of both take all of it.
    let mut replica = home(2 * FIRST_BYTES / 7 * 8 + 8).replica();
    let other_id = GroupId { shard: 4, ..ID };
    let other = replica.store.shard(other_id).expect("opens");
    settle(&mut replica);
    put(&replica.shard, 0..60_000);
    settle(&mut replica);
    let (stats, others) = (replica.shard.stats(), other.stats());
    assert_eq!((stats.is_filter_full, others.is_filter_full), (true, false));
    assert_eq!((stats.filter_bytes, others.filter_bytes), (FIRST_BYTES, FIRST_BYTES));
    assert_eq!(absent(&replica.shard, 0..60_000), 0);
    drop(other);
    replica.store.remove(other_id).expect("removed");
    settle(&mut replica);
    assert!(!replica.shard.stats().is_filter_full && helps(&replica.shard));
    assert_eq!(absent(&replica.shard, 0..60_000), 0);
}

#[test]
fn caches_share_what_the_filters_leave_among_the_replicas_of_this_node() {
    let mut home = home(6 * FIRST_BYTES);
    home.config.cache_bytes_max = 8 << 20;
    let mut replica = home.replica();
    put(&replica.shard, 0..1_000);
    let mut cached_bytes = |replicas: u32| {
        let store = replica.store.clone();
        store.replicas().into_iter().filter(|id| *id != ID).for_each(|id| store.remove(id).expect("removed"));
        (1..replicas).for_each(|n| drop(store.shard(GroupId { shard: 10 + n, ..ID }).expect("opens")));
        settle(&mut replica);
        (0..1_000).for_each(|key| drop(replica.shard.get(&address(key))));
        replica.shard.stats().cache_bytes
    };
    for (replicas, share) in [(1, 5 * FIRST_BYTES / 3), (3, FIRST_BYTES / 3), (1, 5 * FIRST_BYTES / 3)] {
        let bytes = cached_bytes(replicas);
        assert!((share - 1_000..=share).contains(&bytes), "{bytes} of {share} with {replicas}");
    }
}
