//! No order of creating, dropping and reopening loses a space, also if an earlier version has left its names confused.

use crate::records_support::{Home, ID, Replica, batch, claim, complete, token, unlocked};
use bytes::Bytes;
use fjall::{AbstractTree, Database, KeyspaceCreateOptions};
use hapax_store::disk::SimDisk;
use hapax_store::records::engine::{RecordEngine, open_engine};
use hapax_store::records::{EngineKind, MemoryEngine, StoreError};
use proptest::prelude::*;
use proptest::test_runner::{RngSeed, TestRunner};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The one row of a space.
const KEY: &[u8] = &[0xFD];

#[derive(Clone, Copy, Debug)]
enum Step {
    Create(u8),
    /// As a table, so that no journal mentions the space.
    Fill(u8),
    Drop(u8),
    Reopen,
}

/// The row of each space.
type Contents = BTreeMap<String, Option<Vec<u8>>>;

fn name(space: u8) -> String {
    format!("space-{space}")
}

fn open(home: &Home, dir: &Path, needed: &[String]) -> Result<Arc<dyn RecordEngine>, StoreError> {
    unlocked(|| open_engine(&home.config.kind, dir, &home.config.engine, &Arc::default(), needed))
}

fn contents(engine: &dyn RecordEngine) -> Contents {
    let row = |name: &str| engine.space(name).expect("opens").get(KEY).expect("a read").map(Vec::from);
    engine.space_names().expect("names").into_iter().map(|name| (name.clone(), row(&name))).collect()
}

/// Takes steps, and checks after each reopening that exactly the `expected` spaces are there.
fn take_steps(home: &Home, dir: &Path, steps: &[Step], mut expected: Contents) {
    let mut engine = open(home, dir, &[]).expect("opens");
    for (n, step) in (0u8..).zip(steps.iter().chain([&Step::Reopen])) {
        match *step {
            Step::Create(space) => {
                engine.space(&name(space)).expect("opens");
                expected.entry(name(space)).or_default();
            }
            Step::Fill(space) => {
                let mut row = std::iter::once((Bytes::from_static(KEY), Some(Bytes::from(vec![n]))));
                let bytes = home.config.engine.table_bytes_min;
                engine.space(&name(space)).and_then(|it| it.write_rows(&mut row, bytes)).expect("written");
                expected.insert(name(space), Some(vec![n]));
            }
            Step::Drop(space) => {
                engine.drop_space(&name(space)).expect("dropped");
                expected.remove(&name(space));
            }
            Step::Reopen => {
                engine.sync().expect("synced");
                drop(engine);
                engine = open(home, dir, &[]).expect("opens");
                assert_eq!(contents(engine.as_ref()), expected, "after step {n} of {steps:?}");
            }
        }
    }
}

/// Takes steps as earlier versions did, and returns what they should have kept.
fn take_steps_unprotected(dir: &Path, steps: &[Step]) -> Contents {
    let mut expected = Contents::new();
    let mut database = open_unprotected(dir);
    for (n, step) in (0u8..).zip(steps) {
        let keyspace =
            |space| database.keyspace(&name(space), KeyspaceCreateOptions::default).expect("opens");
        match *step {
            Step::Create(space) => {
                keyspace(space);
                expected.entry(name(space)).or_default();
            }
            Step::Fill(space) => {
                let keyspace = keyspace(space);
                let mut table = keyspace.start_ingestion().expect("begins");
                table.write(KEY, vec![n]).and_then(|()| table.finish()).expect("written");
                expected.insert(name(space), Some(vec![n]));
            }
            Step::Drop(space) => {
                database.delete_keyspace(keyspace(space)).expect("dropped");
                expected.remove(&name(space));
            }
            Step::Reopen => {
                drop(database);
                database = open_unprotected(dir);
            }
        }
    }
    expected
}

/// Before 3.1.14, fjall continued the sequence numbers of all keyspaces but the meta keyspace.
fn open_unprotected(dir: &Path) -> Database {
    let database = Database::builder(dir).worker_threads_unchecked(0).open().expect("opens");
    let highest = database.list_keyspace_names().into_iter().filter_map(|name| {
        database.keyspace(&name, KeyspaceCreateOptions::default).expect("opens").tree.get_highest_seqno()
    });
    database.supervisor.seqno.set(highest.max().map_or(1, |highest| highest + 1));
    database
}

/// Whether fjall by itself finds what it should.
fn is_whole_unprotected(dir: &Path, expected: &Contents) -> bool {
    let database = open_unprotected(dir);
    let row = |name: &str| {
        let keyspace = database.keyspace(name, KeyspaceCreateOptions::default).expect("opens");
        (name.to_owned(), keyspace.get(KEY).expect("a read").map(|row| row.to_vec()))
    };
    database.list_keyspace_names().iter().map(|name| row(name)).collect::<Contents>() == *expected
}

/// A directory for fjall. Its journal is cut to its entries, which saves each check from reading 64 MiB of zeros.
fn new_database(home: &Home, name: &str) -> PathBuf {
    let dir = home.dir.join(name);
    take_steps_unprotected(&dir, &[Step::Reopen]);
    dir
}

/// Histories after which an earlier fjall by itself deletes a space or gives it another's name. Space 0 stays throughout, and
/// space 1 holds the records.
fn fatal_histories() -> Vec<Vec<Step>> {
    use Step::{Create, Drop, Fill, Reopen};
    let merge = [Create(8), Create(9)];
    vec![
        // A transfer breaks, and is repeated after a restart.
        [&[Fill(0), Fill(1), Drop(1), Reopen, Fill(1)][..], &merge].concat(),
        // A replica leaves, and another arrives after a restart.
        [&[Fill(0), Fill(2), Drop(2), Reopen, Fill(1)][..], &merge].concat(),
        // The remains of a transfer are dropped after one restart, and their id is used again after the next.
        [&[Fill(0), Create(2), Create(3), Reopen, Drop(3), Drop(2), Reopen, Fill(1)][..], &merge].concat(),
    ]
}

#[test]
fn a_space_survives_whatever_was_dropped_before_it() {
    let home = Home::real(EngineKind::Fjall);
    for (n, steps) in fatal_histories().iter().enumerate() {
        take_steps(&home, &new_database(&home, &n.to_string()), steps, Contents::new());
    }
}

#[test]
fn spaces_that_an_earlier_version_would_lose_at_its_next_start_are_rescued() {
    let home = Home::real(EngineKind::Fjall);
    for (n, steps) in fatal_histories().iter().enumerate() {
        let dir = new_database(&home, &format!("lost-{n}"));
        let expected = take_steps_unprotected(&dir, steps);
        assert!(!is_whole_unprotected(&dir, &expected), "fjall no longer loses anything by {steps:?}");

        let dir = new_database(&home, &format!("rescued-{n}"));
        take_steps_unprotected(&dir, steps);
        let found = contents(open(&home, &dir, &[name(0), name(1)]).expect("opens").as_ref());
        // Empty spaces are created again when they are needed.
        let filled = |contents: &Contents| contents.clone().into_iter().filter(|(_, row)| row.is_some());
        assert!(filled(&found).eq(filled(&expected)), "{found:?} after {steps:?}");
        assert!(is_whole_unprotected(&dir, &found), "the rescue lasts, also for the earlier version");
        take_steps(&home, &dir, &[Step::Create(5), Step::Drop(5), Step::Reopen, Step::Fill(6)], found);
    }
}

#[test]
fn random_creations_drops_and_reopenings_lose_nothing() {
    let step = prop_oneof![
        (0..3u8).prop_map(Step::Create),
        (0..3u8).prop_map(Step::Fill),
        (0..3u8).prop_map(Step::Drop),
        Just(Step::Reopen),
    ];
    let config = ProptestConfig {
        cases: 8,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    };
    let run = TestRunner::new(config).run(&prop::collection::vec(step, 24), |steps| {
        for kind in [EngineKind::Fjall, EngineKind::Sled] {
            let home = Home::real(kind);
            let is_fjall = matches!(home.config.kind, EngineKind::Fjall);
            let dir = if is_fjall { new_database(&home, "fjall") } else { home.dir.clone() };
            take_steps(&home, &dir, &steps, Contents::new());
        }
        Ok(())
    });
    run.expect("nothing is lost");
}

/// A replica whose results fill more than one table.
fn filled(home: &Home) -> Replica {
    let mut replica = home.replica();
    replica.apply(&batch(1_000, (0..20).map(|key| claim(key, key + 1, 1_000)).collect()));
    let done = (0..20).map(|key| complete(key.into(), token(1, key), &[5; 100_000], 1_000_000));
    replica.apply(&batch(1_100, done.collect()));
    replica.sync();
    replica
}

#[test]
fn a_snapshot_that_is_repeated_after_a_restart_survives_the_next_ones() {
    let source = filled(&Home::memory(MemoryEngine::new(), SimDisk::new()));
    let chunks: Vec<Bytes> =
        source.shard.view().expect("a view").chunks().map(|it| it.expect("read")).collect();
    let home = Home::real(EngineKind::Fjall);
    for sent in [2, chunks.len()] {
        let target = home.replica();
        let mut sink = target.shard.install().expect("a sink");
        chunks[..sent].iter().for_each(|chunk| sink.write(chunk).expect("taken"));
        assert_eq!(sink.finish().is_ok(), sent == chunks.len());
    }
    for _ in 0..2 {
        assert_eq!(home.replica().contents(), source.contents());
    }
}

fn tables(dir: &Path) -> usize {
    let keyspaces = fs::read_dir(dir.join("keyspaces")).expect("a directory").flatten();
    keyspaces.flat_map(|keyspace| fs::read_dir(keyspace.path().join("tables"))).flatten().count()
}

/// fjall would take each of these for an interrupted creation, and delete the tables.
#[test]
fn a_missing_file_is_damage_and_costs_no_table() {
    let home = Home::real(EngineKind::Fjall);
    let (truth, dir) = (filled(&home).contents(), home.dir.join("fjall"));
    drop(home.replica());
    let before = tables(&dir);
    for file in ["version", "keyspaces/0/current", "keyspaces/0", "keyspaces/2/current"] {
        let away = home.dir.join("away");
        fs::rename(dir.join(file), &away).expect("moved");
        let opened = home.open().map(|(store, _)| store.replicas());
        assert!(opened.as_ref().is_err_and(StoreError::is_damage), "{file}: {opened:?}");
        fs::rename(&away, dir.join(file)).expect("moved back");
        assert_eq!(tables(&dir), before, "{file}");
    }
    let replica = home.replica();
    assert_eq!((replica.store.replicas(), replica.contents()), (vec![ID], truth));
}

/// fjall would number new rows from 0, and a merge would prefer the old ones.
#[test]
fn rows_that_are_written_after_the_journal_was_lost_are_the_newest() {
    let home = Home::real(EngineKind::Fjall);
    let dir = new_database(&home, "fjall");
    take_steps(&home, &dir, &[Step::Fill(0); 8], Contents::new());
    fs::remove_file(dir.join("0.jnl")).expect("removed");
    let engine = open(&home, &dir, &[]).expect("opens");
    let space = engine.space(&name(0)).expect("opens");
    space.write(&[(Bytes::from_static(KEY), Some(Bytes::from_static(b"new")))]).expect("written");
    space.compact().expect("merged");
    assert_eq!(space.get(KEY).expect("a read"), Some(Bytes::from_static(b"new")));
}
