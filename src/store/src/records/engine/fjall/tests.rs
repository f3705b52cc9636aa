use super::*;
use crate::codec::record::encode_record;
use crate::disk::SpaceNeeded;
use crate::records::overlay::tests::{address, record};
use hapax_core::{Address, Key, Operation, Tenant};
use std::time::Duration;

const MIB: u64 = 1 << 20;

/// Without windows: these tests are about the keyspace.
fn open_in(dir: &tempfile::TempDir, merges: Arc<Merges>) -> Result<FjallEngine, StoreError> {
    let config = EngineConfig { windows: None, ..EngineConfig::default() };
    FjallEngine::open(dir.path(), &config, merges, &[], Budget::new(0))
}

/// Which other views were forgotten depended on their numbers.
#[test]
fn a_view_from_before_the_first_change_does_no_harm_to_others() {
    for skipped in 1..16 {
        let dir = tempfile::tempdir().expect("a directory");
        let open = || open_in(&dir, Arc::default());
        // Creating a space is also a change, which is not counted after a start.
        drop(open().and_then(|engine| engine.space("records")).expect("opens"));
        let engine = open().expect("opens");
        let space = engine.space("records").expect("opens");
        let row = |key: Vec<u8>| (Bytes::from(key), Some(Bytes::from_static(b"value")));
        let write = |n| space.write(&[row(vec![0, n]), row(keys::META.to_vec())]).expect("written");
        let first = space.view().expect("a view");
        (0..skipped).for_each(write);
        let view = space.view().expect("a view");
        for n in skipped..skipped + 4 {
            write(n);
            let _later = space.view().expect("a view");
            space.compact().expect("merged");
        }
        let rows = |view: &Arc<dyn EngineView>| {
            let rows = view.rows(Bound::Unbounded, Bound::Excluded(&[1])).collect::<Result<Vec<_>, _>>();
            rows.expect("rows").len()
        };
        assert_eq!((rows(&first), rows(&view)), (0, usize::from(skipped)));
    }
}

/// The writer's data allows the log to be purged and records to end, which may be what frees the space.
#[test]
fn a_merge_without_room_does_not_hold_up_the_writer() {
    let dir = tempfile::tempdir().expect("a directory");
    let merges = Arc::new(Merges::new(Box::new(|| 0), 1, SpaceNeeded::default()));
    let engine = open_in(&dir, merges).expect("opens");
    let space = engine.space("records").expect("opens");
    let keyspace = engine.database.keyspace("records", KeyspaceCreateOptions::default).expect("open");
    let (done, ended) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        for n in 0..60 {
            let row = (Bytes::from(vec![0, n]), Some(Bytes::from(vec![0; 200 << 10])));
            let position = (Bytes::from_static(keys::META), Some(Bytes::from_static(b"1")));
            space.write_rows(&mut [row, position].into_iter(), 200 << 10).expect("written");
            keyspace.rotate_memtable_and_wait().expect("a table");
        }
        done.send(()).expect("somebody waits");
    });
    ended.recv_timeout(Duration::from_secs(60)).expect("the writer goes on");
}

/// The merge would wait for the removal of the sealed rows, which waits for the merge.
#[test]
fn a_seal_does_not_keep_the_room_of_a_running_merge() {
    let dir = tempfile::tempdir().expect("a directory");
    let merges = Arc::new(Merges::new(Box::new(|| 20 * MIB), MIB, SpaceNeeded::default()));
    let config = EngineConfig { windows: Some(WindowConfig::default()), ..EngineConfig::default() };
    let engine =
        FjallEngine::open(dir.path(), &config, Arc::clone(&merges), &[], Budget::new(0)).expect("opens");
    let space = engine.space("records").expect("opens");
    let tenant = Tenant::new("acme").expect("valid");
    let operation = Operation::new("pay").expect("valid");
    let row = |n: u32| {
        let address = Address::new(&tenant, &operation, &Key::new(format!("{n:0200}")).expect("valid"));
        (Bytes::copy_from_slice(address.canonical()), Some(Bytes::from(encode_record(&address, &record(1)))))
    };
    space.write(&(0..8_000).map(row).collect::<Vec<_>>()).expect("written");

    let _running = merges.begin("records");
    merges.expect(20 * MIB);
    assert!(matches!(space.compact(), Err(StoreError::NoRoom)));
    assert_eq!(space.window_stats().windows, 0);

    merges.expect(19 * MIB);
    space.compact().expect("both fit");
    assert_eq!(space.window_stats().windows, 1);
}

/// If the journal is damaged, its changes are replayed, on records that must be unchanged.
#[test]
fn what_has_ended_since_the_newest_table_is_not_reclaimed() {
    let dir = tempfile::tempdir().expect("a directory");
    let engine = open_in(&dir, Arc::default()).expect("opens");
    let space = engine.space("records").expect("opens");
    let address = address();
    let position = |to| (Bytes::from_static(keys::META), Some(Bytes::from_static(to)));
    let released = encode_record(&address, &record(1));
    let row = (Bytes::copy_from_slice(address.canonical()), Some(Bytes::from(released)));
    space.write(&[row, position(b"1")]).expect("written");
    space.compact().expect("a table");
    space.write(&[position(b"2")]).expect("written");
    engine.sync().expect("synced");
    space.reclaim_before(LogTime(u64::MAX));

    let keyspace = engine.database.keyspace("records", KeyspaceCreateOptions::default).expect("open");
    keyspace.major_compact().expect("merged");
    assert!(space.get(address.canonical()).expect("read").is_some());
    space.compact().expect("merged");
    assert_eq!(space.get(address.canonical()).expect("read"), None);
}

#[test]
fn a_memtable_becomes_a_table_once_it_exceeds_its_share() {
    let dir = tempfile::tempdir().expect("a directory");
    let engine = open_in(&dir, Arc::default()).expect("opens");
    let space = engine.space("records").expect("opens");
    let keyspace = engine.database.keyspace("records", KeyspaceCreateOptions::default).expect("open");
    let value = Bytes::from(vec![7; 10_000]);
    space.write(&[(Bytes::from_static(&[0, 1]), Some(value.clone()))]).expect("written");
    for (bytes_max, is_empty) in [(20_000, false), (5_000, true)] {
        space.limit_memtable(bytes_max).expect("limited");
        assert_eq!(keyspace.tree.active_memtable().size() == 0, is_empty);
    }
    assert_eq!(space.get(&[0, 1]).expect("read"), Some(value));
}

#[test]
fn the_next_merge_writes_the_new_tables_and_the_level_that_they_meet() {
    let largest = |levels: [u64; 7]| largest_merge(&levels.map(|mib| mib * MIB), 32 * MIB) / MIB;
    assert_eq!(largest([0; 7]), 0);
    assert_eq!(largest([90, 0, 0, 0, 0, 0, 0]), 90);
    assert_eq!(largest([90, 0, 0, 0, 0, 0, 400]), 490, "never more than there is");
    assert_eq!(largest([90, 0, 0, 0, 0, 500, 700]), 1290);
    assert_eq!(largest([400, 0, 0, 0, 0, 500, 70_000]), 1760, "a part of a deep level");
    assert_eq!(largest([1500, 0, 0, 0, 0, 500, 70_000]), 2000);
    assert_eq!(largest([1500, 0, 0, 0, 0, 0, 70_000]), 1760, "the new tables begin a level of their own");
    assert_eq!(largest_merge(&[], MIB), 0);
}
