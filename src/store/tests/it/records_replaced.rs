//! Records that cannot be used stay until their replacement is durable.

use crate::log_support::{IdleWrite, Node, entries, small};
use crate::records_support::{Home, ID, Replica, at, batch, claim, complete, disk_bytes, token};
use hapax_core::{Address, Record};
use hapax_store::disk::SimDisk;
use hapax_store::records::engine::RecordEngine;
use hapax_store::records::{EngineKind, MemoryEngine, RecordStore, SetAside, ShardRecords};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// Row keys of a shard: the applied position.
const META: &[u8] = &[0xFD];

fn fill(replica: &mut Replica, entries: u64) {
    for n in 0..entries {
        replica.apply(&batch(n, (n * 10..n * 10 + 10).map(|key| claim(key, key + 1, 1_000_000)).collect()));
        replica.sync();
    }
}

/// The snapshot of a replica that applied so many entries, and what is in it.
fn snapshot(entries: u64) -> (Vec<bytes::Bytes>, BTreeMap<Address, Record>) {
    let mut other = Home::memory(MemoryEngine::new(), SimDisk::new()).replica();
    fill(&mut other, entries);
    let chunks = other.shard.view().expect("a view").chunks().map(|chunk| chunk.expect("a chunk"));
    (chunks.collect(), other.contents())
}

fn install(shard: &Arc<ShardRecords>, chunks: &[bytes::Bytes]) {
    let mut sink = shard.install().expect("a sink");
    chunks.iter().for_each(|chunk| sink.write(chunk).expect("taken"));
    sink.finish().expect("installed");
}

/// The names of the spaces that hold records.
fn spaces(engine: &MemoryEngine) -> Vec<String> {
    let names = engine.space_names().expect("names");
    names.into_iter().filter(|name| name != "catalog").collect()
}

#[test]
fn damaged_records_stay_until_a_whole_snapshot_has_taken_their_place() {
    let (engine, disk) = (MemoryEngine::new(), SimDisk::new());
    let home = Home::memory(engine.clone(), disk);
    let mut replica = home.replica();
    fill(&mut replica, 5);
    let truth = replica.contents();
    drop(replica);
    let space = spaces(&engine).remove(0);
    let flip = || assert!(engine.flip_bit(&space, META, 77));

    // The transfer breaks off, and the process ends: nothing is lost, and the bit is all that was wrong.
    flip();
    let (chunks, other) = snapshot(9);
    {
        let (store, _writer) = home.open().expect("the rest is fine");
        assert!(store.shard(ID).expect_err("damaged").is_damage());
        let shard = store.replaceable(ID).expect("a handle");
        let mut sink = shard.install().expect("a sink");
        sink.write(&chunks[0]).expect("taken");
        assert!(store.shard_from(ID, None).expect_err("what stands in for it does not count").is_damage());
        std::mem::forget(sink);
    }
    flip();
    assert_eq!(home.replica().contents(), truth);
    assert_eq!(spaces(&engine), std::slice::from_ref(&space), "what was begun is gone");

    flip();
    let (store, writer) = home.open().expect("the rest is fine");
    install(&store.replaceable(ID).expect("a handle"), &chunks);
    let mut replica = Replica::new(store, writer, ID).expect("opens");
    assert_eq!((replica.contents(), replica.shard.durable()), (other, at(9)));
    assert_eq!(spaces(&engine).len(), 1, "only now the damaged ones are gone: {:?}", spaces(&engine));
    fill(&mut replica, 1);
}

/// The rows say nothing that the spaces do not show. A start once removed every space that no row named.
#[test]
fn a_lost_catalog_is_restored_from_the_records() {
    for home in [Home::memory(MemoryEngine::new(), SimDisk::new()), Home::real(EngineKind::Fjall)] {
        let mut replica = home.replica();
        fill(&mut replica, 5);
        let truth = replica.contents();
        drop(replica);
        {
            let engine = hapax_store::records::engine::open_engine(
                &home.config.kind,
                &home.dir.join("fjall"),
                &home.config.engine,
                &std::sync::Arc::default(),
                &[],
            );
            let engine = engine.expect("opens");
            let catalog = engine.space("catalog").expect("opens");
            let rows =
                catalog.view().expect("a view").rows(std::ops::Bound::Unbounded, std::ops::Bound::Unbounded);
            let lost: Vec<_> = rows.map(|row| (row.expect("a row").0, None)).collect();
            assert_eq!(lost.len(), 1);
            catalog.write(&lost).expect("written");
            engine.sync().expect("synced");
        }
        for _ in 0..2 {
            assert_eq!(home.replica().contents(), truth);
        }
    }
}

/// The log of the one replica: entries 1 to 20, purged up to `purged`.
fn log(disk: &SimDisk, purged: u64) -> Node {
    use hapax_store::disk::Disk;
    disk.create_dir(std::path::Path::new("/node")).expect("made");
    let node = Node::open(disk, small(), IdleWrite::Never).expect("opens");
    let group = node.log.create_group(ID);
    node.append(&group, entries(ID, 1, 1..21, 100)).expect("appended");
    if purged > 0 {
        node.run(group.purge_to(at(purged).expect("a position"))).expect("purged");
    }
    node
}

#[test]
fn records_begin_again_only_from_a_log_that_has_all_of_them() {
    let disk = SimDisk::new();
    let mut replica = Home::memory(MemoryEngine::new(), disk.clone()).replica();
    fill(&mut replica, 5);
    let purged = log(&SimDisk::new(), 3);
    let group = purged.group(ID);
    assert!(replica.store.whole_log(&group).expect("a log").is_none());
    assert_eq!(replica.store.needed(&group).expect("a log"), at(3));
    let short = Node::open(&SimDisk::new(), small(), IdleWrite::Never).expect("opens");
    let group = short.log.create_group(ID);
    assert_eq!(replica.store.needed(&group).expect("a log"), at(5), "it ends before the records did");

    let whole = log(&SimDisk::new(), 0);
    let proof = replica.store.whole_log(&whole.group(ID)).expect("a log").expect("it has all");
    replica.store.begin_again(&proof).expect("begun");
    let shard = replica.store.shard_from(ID, None).expect("opens");
    assert_eq!((shard.applied().position, shard.durable()), (None, None));
    for node in [purged, short, whole] {
        node.stop().expect("stopped");
    }
}

#[test]
fn an_engine_that_was_set_aside_goes_once_its_replicas_are_durable_again() {
    for home in [Home::memory(MemoryEngine::new(), SimDisk::new()), Home::real(EngineKind::Fjall)] {
        let kind = home.config.kind.clone();
        let has = || RecordStore::has_set_aside(home.disk.as_ref(), &home.dir, &kind).expect("a list");
        let mut replica = home.replica();
        fill(&mut replica, 5);
        drop(replica);
        assert!(!has());
        RecordStore::set_aside(home.disk.as_ref(), &home.dir, &kind).expect("set aside");
        let node = log(&SimDisk::new(), 3);
        for _ in 0..2 {
            let (store, _writer) = home.open().expect("a new engine");
            assert!(store.shard_from(ID, at(3)).expect_err("it is empty").is_damage());
            assert_eq!(store.remove_set_aside(&node.log).expect("looked"), SetAside::Kept(vec![ID]));
        }
        let (store, _writer) = home.open().expect("opens");
        install(&store.replaceable(ID).expect("a handle"), &snapshot(4).0);
        assert!(has());
        assert_eq!(store.remove_set_aside(&node.log).expect("looked"), SetAside::Removed);
        assert_eq!(store.remove_set_aside(&node.log).expect("looked"), SetAside::Nothing);
        assert!(!has());
        node.stop().expect("stopped");
    }
}

#[test]
fn no_more_than_three_engines_are_set_aside() {
    let home = Home::real(EngineKind::Fjall);
    let mut names = Vec::new();
    for _ in 0..3 {
        drop(home.open().expect("opens"));
        let path =
            RecordStore::set_aside(home.disk.as_ref(), &home.dir, &EngineKind::Fjall).expect("set aside");
        names.push(path.file_name().expect("a name").to_string_lossy().into_owned());
    }
    assert_eq!(names, ["fjall.damaged-1", "fjall.damaged-2", "fjall.damaged-3"]);
    drop(home.open().expect("opens"));
    let refused =
        RecordStore::set_aside(home.disk.as_ref(), &home.dir, &EngineKind::Fjall).expect_err("too many");
    assert!(refused.to_string().contains("fjall.damaged-1, fjall.damaged-2"), "{refused}");
    assert!(home.dir.join("fjall").exists());
}

/// The last batch in the engine's journal is cut in its middle, as a loss of power leaves it.
#[test]
fn a_torn_journal_is_cut_where_the_log_has_the_rest_and_only_there() {
    let home = Home::real(EngineKind::Fjall);
    let mut replica = home.replica();
    fill(&mut replica, 5);
    let truth = replica.contents();
    replica.apply(&batch(5, vec![claim(1_000, 1, 1_000_000)]));
    replica.sync();
    drop(replica);
    let journal = home.dir.join("fjall/0.jnl");
    let whole = std::fs::read(&journal).expect("a journal");
    let used = whole.iter().rposition(|byte| *byte != 0).expect("it is used") + 1;
    let mut torn = whole.clone();
    torn[used - 300..used - 250].fill(0);
    std::fs::write(&journal, &torn).expect("written");

    let salvage = |purged| {
        let node = log(&SimDisk::new(), purged);
        let salvaged = RecordStore::salvage(&home.disk, &home.dir, &home.config, &node.log).expect("tried");
        node.stop().expect("stopped");
        salvaged
    };
    let refused = home.open().expect_err("it is not whole");
    assert!(
        refused.is_damage() && refused.to_string().contains("0.jnl is intact only up to byte"),
        "{refused}"
    );
    assert!(!salvage(6), "entry 6 is nowhere else");
    assert_eq!(std::fs::read(&journal).expect("a journal"), torn, "and nothing was changed");
    assert!(salvage(5));
    let (store, writer) = home.open().expect("opens");
    let mut replica = Replica::of(store, writer, ID, at(5)).expect("opens");
    assert_eq!((replica.shard.applied().position, replica.contents()), (at(5), truth));
    replica.apply(&batch(5, vec![claim(1_000, 1, 1_000_000)]));
    replica.sync();
    drop(replica);
    home.replica();
    let names = home.disk.list(&home.dir).expect("a list");
    assert_eq!(names, ["fjall", "marks"], "no copy is left");
}

/// The marker has no checksum, and is the same for every database.
#[test]
fn a_damaged_marker_is_written_again() {
    let home = Home::real(EngineKind::Fjall);
    let mut replica = home.replica();
    fill(&mut replica, 5);
    let truth = replica.contents();
    drop(replica);
    let marker = home.dir.join("fjall/version");
    for is_lost in [false, true] {
        if is_lost { std::fs::remove_file(&marker) } else { std::fs::write(&marker, b"FjL\x03") }
            .expect("changed");
        assert!(home.open().expect_err("it is not a marker").is_damage());
        let node = log(&SimDisk::new(), 5);
        assert!(RecordStore::salvage(&home.disk, &home.dir, &home.config, &node.log).expect("tried"));
        node.stop().expect("stopped");
        let (store, writer) = home.open().expect("opens");
        let replica = Replica::of(store, writer, ID, at(5)).expect("opens");
        assert_eq!((replica.shard.applied().position, replica.contents()), (at(5), truth.clone()));
    }
}

/// A kill on a full disk tears the journal, too, and the node must come up again there.
#[test]
fn a_torn_journal_is_cut_without_room_for_another_one() {
    let mut home = Home::real(EngineKind::Fjall);
    (home.config.engine.table_bytes_min, home.config.engine.memtable_bytes) = (8 << 20, 16 << 20);
    let mut replica = home.replica();
    for round in 0..20u64 {
        let index = replica.state.index + 1;
        let keys = || (0..100).map(|n| n * 1_000 + round);
        replica.apply(&batch(1, keys().map(|key| claim(key, 1, 1_000_000)).collect()));
        let done =
            keys().zip(0u32..).map(|(key, at)| complete(key, token(index, at), &[7; 10_400], 1_000_000));
        replica.apply(&batch(1, done.collect()));
        replica.sync();
    }
    let truth = replica.contents();
    let last = replica.state.index;
    replica.apply(&batch(5, vec![claim(999_999, 1, 1_000_000)]));
    replica.sync();
    drop(replica);
    let journal = home.dir.join("fjall/0.jnl");
    let mut torn = std::fs::read(&journal).expect("a journal");
    let used = torn.iter().rposition(|byte| *byte != 0).expect("it is used") + 1;
    assert!(used > 20 << 20, "{used} bytes are in the journal");
    torn.truncate(used - 100);
    std::fs::write(&journal, &torn).expect("written");

    let (before, most) = (disk_bytes(&home.dir), AtomicU64::new(0));
    let node = log(&SimDisk::new(), last);
    let is_over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_over.load(Ordering::Relaxed) {
                most.fetch_max(disk_bytes(&home.dir), Ordering::Relaxed);
            }
        });
        let salvaged = RecordStore::salvage(&home.disk, &home.dir, &home.config, &node.log);
        is_over.store(true, Ordering::Relaxed);
        assert!(salvaged.expect("tried"));
    });
    node.stop().expect("stopped");
    let more = most.load(Ordering::Relaxed).saturating_sub(before);
    assert!(more < 2 << 20, "it took {more} bytes");
    let (store, writer) = home.open().expect("opens");
    let replica = Replica::of(store, writer, ID, at(last)).expect("opens");
    assert_eq!((replica.shard.applied().position, replica.contents()), (at(last), truth));
}

#[test]
fn a_copy_that_a_crash_has_left_goes_when_the_store_is_opened() {
    let home = Home::real(EngineKind::Fjall);
    drop(home.replica());
    std::fs::create_dir_all(home.dir.join("probe/fjall")).expect("made");
    drop(home.replica());
    assert_eq!(home.disk.list(&home.dir).expect("a list"), ["fjall"]);
}
