//! Windows on a full disk.

use crate::records_support::{address, batch, claim, complete, token};
use crate::windows_support::{BY_AGE, with};
use bytes::Bytes;
use hapax_core::LogTime;
use hapax_store::codec::record::encode_record;
use hapax_store::disk::SpaceNeeded;
use hapax_store::records::StoreError;
use hapax_store::records::engine::{BatchRow, Merges, open_engine};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The rows of 600 keys while they are claimed, and when they are completed.
fn rows() -> [Vec<BatchRow>; 2] {
    let home = with(None);
    let mut replica = home.replica();
    let claims = (0..600).map(|key| claim(key, key + 1, 1_000)).collect();
    let completes = (0..600).zip(0..).map(|(key, at)| complete(key, token(1, at), b"paid", 1_000)).collect();
    [claims, completes].map(|commands| {
        replica.apply(&batch(1, commands));
        let row = |key| {
            let record = replica.shard.get(&address(key)).expect("a read").expect("a record");
            (
                Bytes::copy_from_slice(address(key).canonical()),
                Some(encode_record(&address(key), &record).into()),
            )
        };
        (0..600).map(row).collect()
    })
}

#[test]
fn ended_windows_go_below_the_floor_of_merges_but_nothing_is_written_without_any_room() {
    let home = with(Some(BY_AGE));
    let free_bytes = Arc::new(AtomicU64::new(1 << 40));
    let free = Arc::clone(&free_bytes);
    let merges =
        Merges::new(Box::new(move || free.load(Ordering::Relaxed)), 64 << 20, SpaceNeeded::default());
    let engine = open_engine(&home.config.kind, &home.dir, &home.config.engine, &Arc::new(merges), &[])
        .expect("opens");
    let space = engine.space("records").expect("opens");
    let [claimed, completed] = rows();
    space.write(&claimed).expect("written");
    space.compact().expect("sealed");
    space.write(&completed).expect("written");
    space.compact().expect("sealed");
    let before = space.window_stats().windows;
    assert!(before > 0);

    free_bytes.store(0, Ordering::Relaxed);
    space.reclaim_before(LogTime(1 << 30));
    assert!(matches!(space.compact(), Err(StoreError::NoRoom)));
    engine.check().expect("the engine goes on");
    assert_eq!(space.window_stats().windows, before);

    free_bytes.store(8 << 20, Ordering::Relaxed);
    space.compact().expect("there is room for the list");
    assert_eq!(space.window_stats().windows, 0);
}
