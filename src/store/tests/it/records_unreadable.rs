//! Tables that only a merge reads: damage in one ends the engine, and once only.

use crate::records_support::{Home, ID, Replica, at, batch, claim, complete, token};
use hapax_store::log::GroupId;
use hapax_store::records::{EngineKind, RecordStore, StoreError};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

const OTHER: GroupId = GroupId { shard: 4, replica: 7 };

/// Keeps results under keys that lie all over the shard, as one table.
fn keep(replica: &mut Replica, round: u64) {
    let keys = || (0..60).map(|n| n * 1_000 + round);
    let index = replica.state.index + 1;
    replica.apply(&batch(1, keys().map(|key| claim(key, key + 1, 1_000_000)).collect()));
    let done = keys().zip(0u32..).map(|(key, at)| complete(key, token(index, at), &[3; 800], 1_000_000));
    replica.apply(&batch(1, done.collect()));
}

fn folder_bytes(dir: &Path) -> u64 {
    std::fs::read_dir(dir)
        .map_or(0, |files| files.flatten().map(|it| it.metadata().map_or(0, |it| it.len())).sum())
}

/// The tables of the space that has the most, newest first.
fn tables(home: &Home) -> Vec<PathBuf> {
    let keyspaces = std::fs::read_dir(home.dir.join("fjall/keyspaces")).expect("a directory").flatten();
    let folder = keyspaces.map(|it| it.path().join("tables")).max_by_key(|dir| folder_bytes(dir));
    let mut tables: Vec<PathBuf> =
        std::fs::read_dir(folder.expect("one")).expect("a directory").flatten().map(|it| it.path()).collect();
    let number = |path: &PathBuf| path.file_name()?.to_str()?.parse::<u64>().ok();
    tables.sort_by_key(|path| std::cmp::Reverse(number(path)));
    tables
}

/// Two replicas on a disk that has damaged a byte of a table of the first, which is `at` so many hundredths of it.
fn damaged(place: u64) -> Home {
    // With these keys, no filter of fjall sends a read to the damaged block first.
    let home = crate::windows_support::held();
    let (store, writer) = home.open().expect("opens");
    let mut replica = Replica::new(store, writer, ID).expect("opens");
    for round in 0..8 {
        keep(&mut replica, round);
        replica.sync();
    }
    let other = replica.store.shard(OTHER).expect("opens");
    let mut state = crate::records_support::state_of(OTHER, &other.applied());
    crate::records_support::apply_entry(&other, &mut state, &batch(1, vec![claim(1, 1, 1_000_000)]), 1);
    replica.sync();
    drop((other, replica));
    let table = tables(&home).remove(0);
    let mut bytes = std::fs::read(&table).expect("read");
    let byte = usize::try_from(bytes.len() as u64 * place / 100).expect("small");
    bytes[byte + 60] ^= 1;
    std::fs::write(&table, bytes).expect("written");
    home
}

/// Goes on until the merge that reads the damaged table has ended the engine.
fn run_until_it_fails(home: &Home) -> StoreError {
    let mut replica = home.replica();
    let began = Instant::now();
    for round in 100.. {
        keep(&mut replica, round);
        for _ in 0..3 {
            replica.now_ms += 20_000;
            if let Err(error) = replica.writer.step(replica.now_ms) {
                return error;
            }
        }
        assert!(began.elapsed() < Duration::from_secs(60), "no merge has failed");
    }
    unreachable!("it goes on for ever")
}

#[test]
fn records_that_a_merge_cannot_read_are_set_aside_and_the_others_stay() {
    // In the first block of a table, which a merge reads before its first row, and in a later one.
    for place in [0, 40] {
        let home = damaged(place);
        let (disk, dir, config) = (home.disk.as_ref(), &home.dir, &home.config);
        assert!(!RecordStore::has_failed(disk, dir).expect("no error"));
        for _ in 0..2 {
            let error = run_until_it_fails(&home);
            assert!(matches!(error, StoreError::Io { .. }), "{error}");
            assert!(RecordStore::has_failed(disk, dir).expect("no error"));
        }
        let found = RecordStore::find_unreadable(disk, dir, config).expect("no error");
        assert_eq!(found.iter().map(|it| it.replica).collect::<Vec<_>>(), [Some(ID)], "{found:?}");
        let table = tables(&home).len();
        let aside = RecordStore::set_aside_unreadable(disk, dir, config, &found).expect("set aside");
        let kept = std::fs::read_dir(&aside).expect("there").flatten().map(|it| it.path().join("tables"));
        assert_eq!(kept.map(|dir| std::fs::read_dir(dir).map_or(0, Iterator::count)).sum::<usize>(), table);
        assert!(!RecordStore::has_failed(disk, dir).expect("no error"));

        // Twice, since a journal is replayed when an engine is opened: nothing of the old records may come back.
        for _ in 0..2 {
            let (store, _writer) = home.open().expect("opens");
            assert!(store.shard_from(ID, at(1)).expect_err("its log was purged").is_damage());
            assert_eq!(store.shard(OTHER).expect("whole").applied().position, at(1));
        }
        let (store, writer) = home.open().expect("opens");
        let mut replica = Replica::of(store, writer, ID, None).expect("its log has everything");
        assert_eq!(replica.state.index, 0);
        for round in 0..40 {
            keep(&mut replica, round);
            replica.sync();
        }
    }
}

/// A full disk, say.
#[test]
fn an_engine_that_failed_for_another_reason_is_opened_as_it_is() {
    let home = Home::real(EngineKind::Fjall);
    let mut replica = home.replica();
    keep(&mut replica, 1);
    replica.sync();
    let contents = replica.contents();
    drop(replica);
    std::fs::write(home.dir.join("engine-failed"), "00000003-0000000000000007-1\nno such space")
        .expect("written");
    let found = RecordStore::find_unreadable(home.disk.as_ref(), &home.dir, &home.config).expect("no error");
    assert!(found.is_empty(), "{found:?}");
    assert!(!RecordStore::has_failed(home.disk.as_ref(), &home.dir).expect("no error"));
    assert_eq!(home.replica().contents(), contents);
}

/// Earlier versions kept sled's own files, in which damage may show only when something is written.
#[test]
fn a_store_of_sled_in_which_an_earlier_version_met_with_damage_is_not_opened_again() {
    let home = Home::real(EngineKind::Sled);
    let mut replica = home.replica();
    keep(&mut replica, 1);
    replica.sync();
    drop(replica);
    let (disk, dir) = (home.disk.as_ref(), &home.dir);
    std::fs::write(dir.join("engine-failed"), "").expect("written");
    for _ in 0..2 {
        let found = RecordStore::find_unreadable(disk, dir, &home.config);
        assert!(found.expect_err("all of it is suspect").is_damage());
        assert!(home.open().expect_err("it is refused").is_damage());
    }
    RecordStore::set_aside(disk, dir, &EngineKind::Sled).expect("set aside");
    assert!(!RecordStore::has_failed(disk, dir).expect("no error"));
    home.open().expect("a new one opens");
}
