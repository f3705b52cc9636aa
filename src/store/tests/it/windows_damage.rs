//! Windows whose files are damaged, missing or left over, and a journal that is lost.

use crate::records_support::{Home, ID, Replica, address};
use crate::windows_support::{BY_AGE, LASTING_MS, files, forget, parts, pass, reclaim, run, until, with};
use hapax_core::command::ForgetMode;
use hapax_core::{Address, Record};
use hapax_store::log::GroupId;
use hapax_store::records::{Expired, PageSize, StoreError};
use std::collections::BTreeMap;
use std::path::Path;

/// A closed store with two windows of one part each, and its records.
fn sealed() -> (Home, BTreeMap<Address, Record>) {
    let home = with(Some(BY_AGE));
    let mut replica = home.replica();
    run(&mut replica, 0..40, LASTING_MS);
    run(&mut replica, 40..45, 10_000);
    reclaim(&mut replica);
    run(&mut replica, 100..110, LASTING_MS);
    reclaim(&mut replica);
    let contents = replica.contents();
    drop(replica);
    assert_eq!(parts(&home, "table").len(), 2);
    (home, contents)
}

fn flip(path: &Path, byte: usize) {
    let mut bytes = std::fs::read(path).expect("read");
    bytes[byte] ^= 1 << (byte % 8);
    std::fs::write(path, bytes).expect("written");
}

/// Reads every record by its address and in a listing. Each read is right, or an error.
fn read_all(home: &Home, expected: &BTreeMap<Address, Record>) -> Result<(), StoreError> {
    let (store, _writer) = home.open().expect("the damage is that of one replica");
    let shard = store.shard(ID)?;
    for (address, record) in expected {
        assert_eq!(shard.get(address)?.as_deref(), Some(record));
    }
    let (page, _) = shard.scan_page(&[Vec::new()], None, PageSize { rows: 1_000, bytes: usize::MAX })?;
    assert!(page.rows.iter().map(|(address, record)| (address, &**record)).eq(expected));
    Ok(())
}

#[test]
fn a_flipped_bit_in_a_window_is_damage_or_changes_nothing() {
    let (home, contents) = sealed();
    let table = parts(&home, "table").remove(1);
    let len = usize::try_from(table.metadata().expect("there").len()).expect("small");
    let mut found = 0;
    // Its data, its index and its description; and more densely its last bytes, which say where those are.
    for byte in (0..len).step_by(173).chain((len - 120..len).step_by(7)) {
        flip(&table, byte);
        if let Err(error) = read_all(&home, &contents) {
            assert!(error.is_damage(), "byte {byte} of {len}: {error}");
            found += 1;
        }
        flip(&table, byte);
    }
    assert!(found > 20, "{found}");
    read_all(&home, &contents).expect("nothing was given up");
}

#[test]
fn a_missing_or_truncated_window_stops_its_replica_alone_and_no_file_is_removed() {
    let (home, contents) = sealed();
    let table = parts(&home, "table").remove(0);
    let bytes = std::fs::read(&table).expect("read");
    for left in [None, Some(0), Some(bytes.len() - 1)] {
        match left {
            None => std::fs::remove_file(&table).expect("removed"),
            Some(len) => std::fs::write(&table, &bytes[..len]).expect("written"),
        }
        assert!(read_all(&home, &contents).expect_err("it is noticed").is_damage());
        let (store, _writer) = home.open().expect("opens");
        store.shard(GroupId { shard: 4, replica: 7 }).expect("another replica opens");
    }
    std::fs::write(&table, &bytes).expect("written");
    read_all(&home, &contents).expect("the other files are there");
}

#[test]
fn a_missing_damaged_or_foreign_filter_calls_nothing_absent_and_is_rebuilt() {
    let (home, contents) = sealed();
    let [first, second] = parts(&home, "filter").try_into().expect("two");
    let intact = std::fs::read(&first).expect("read");
    let harms: [&dyn Fn(); 3] =
        [&|| std::fs::remove_file(&first).expect("removed"), &|| flip(&first, 40), &|| {
            std::fs::copy(&second, &first).expect("copied");
        }];
    for harm in harms {
        harm();
        let mut replica = home.replica();
        replica.sync();
        assert!(contents.keys().all(|address| replica.shard.get(address).expect("a read").is_some()));
        until(&mut replica, "it is rebuilt", |it| it.shard.is_filter_complete());
        assert_eq!(std::fs::read(&first).expect("read"), intact);
    }
}

#[test]
fn damage_that_only_a_rewrite_reads_stops_the_replica_and_keeps_the_files() {
    let (home, _) = sealed();
    let before = parts(&home, "table");
    flip(&before[0], 300);
    let mut replica = home.replica();
    pass(&mut replica, 10_000);
    assert!(replica.shard.compact(&Expired::default()).expect_err("it is read").is_damage());
    assert!(replica.shard.get(&address(7_777)).expect_err("no new key is granted").is_damage());
    pass(&mut replica, 1);
    assert_eq!(parts(&home, "table"), before);
}

/// As after a crash before the list is written, and after one before the replaced files are removed.
#[test]
fn files_that_no_list_names_are_never_read_and_are_removed() {
    let (home, _) = sealed();
    let old = parts(&home, "table").remove(0);
    let bytes = std::fs::read(&old).expect("read");
    let mut replica = home.replica();
    forget(&mut replica, 3, ForgetMode::Reset);
    reclaim(&mut replica);
    let contents = replica.contents();
    until(&mut replica, "the old part is gone", |_| !old.exists());
    drop(replica);

    let listed = parts(&home, "table");
    std::fs::write(&old, &bytes).expect("written");
    std::fs::write(old.with_file_name("99.table"), &bytes[..100]).expect("written");
    read_all(&home, &contents).expect("intact");
    assert!(!contents.contains_key(&address(3)));
    assert_eq!(parts(&home, "table"), listed);
}

#[test]
fn a_lost_journal_brings_back_no_list_whose_files_are_gone() {
    let (home, _) = sealed();
    let mut replica = home.replica();
    pass(&mut replica, 20_000);
    reclaim(&mut replica);
    let (state, contents) = (replica.state, replica.contents());
    assert_eq!(contents.len(), 50);
    drop(replica);

    for journal in files(&home.dir).iter().filter(|path| path.extension().is_some_and(|it| it == "jnl")) {
        std::fs::write(journal, []).expect("emptied");
    }
    let (store, writer) = home.open().expect("opens");
    let replica = Replica::of(store, writer, ID, None).expect("opens");
    assert_eq!(replica.state, state, "the position by which rows were reclaimed");
    assert_eq!(replica.contents(), contents);
}
