//! A log that the previous version wrote: its segments have no nonce, and their header came with their first write.

use crate::log_support::bytes::{SegmentPosition, vote};
use crate::log_support::{IdleWrite, Node, at, dir, entries, entry, gid, read_all, segments, small};
use bytes::Bytes;
use hapax_store::disk::{Disk, OpenMode, SimDisk};
use hapax_store::log::{GroupId, LogConfig, LogEntry};
use std::path::Path;

/// Three groups in four lives of a node. In each, each group appends five entries and votes; the second replaces the last
/// of its entries, the third purges up to the second of them.
fn old() -> SimDisk {
    let disk = SimDisk::new();
    disk.create_dir(&dir()).expect("created");
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/log_v1");
    for file in std::fs::read_dir(golden).expect("a directory") {
        let file = file.expect("a file");
        let path = dir().join(file.file_name());
        disk.open(&path, OpenMode::CreateNew).expect("created");
        let bytes = std::fs::read(file.path()).expect("read");
        assert!(disk.tamper(&path, |contents| *contents = bytes));
    }
    disk.sync_dir(&dir()).expect("synced");
    disk
}

fn appended(id: GroupId) -> Vec<LogEntry> {
    (0..4).flat_map(|run| entries(id, run + 1, run * 5 + 1..run * 5 + 6, 300)).collect()
}

fn check(node: &Node) {
    let [one, two, three] = [1, 2, 3].map(|shard| node.group(gid(shard)));
    assert_eq!(read_all(&one).expect("whole"), appended(gid(1)));
    assert_eq!(one.state().expect("whole").vote, Some(Bytes::from_static(b"last 3")));
    let mut expected = appended(gid(2));
    expected.iter_mut().skip(4).step_by(5).for_each(|last| *last = entry(gid(2), last.term, last.index, 40));
    assert_eq!(read_all(&two).expect("whole"), expected);
    assert_eq!(two.state().expect("whole").vote, Some(Bytes::from_static(b"vote 3")));
    assert_eq!(three.state().expect("whole").purged, Some(at(4, 17)));
    assert_eq!(read_all(&three).expect("whole"), appended(gid(3))[17..]);
}

#[test]
fn a_log_of_the_previous_version_is_read_and_gone_on_with() {
    let disk = old();
    let before = segments(&disk);
    let patient = LogConfig { live_segments_max: 100, ..small() };
    for run in 1..4 {
        let node = Node::open(&disk, patient.clone(), IdleWrite::AtOnce).expect("it opens");
        assert_eq!(node.log.stats().damages, 0);
        check(&node);
        node.append(&node.group(gid(4)), entries(gid(4), 1, run..run + 1, 100)).expect("appended");
        assert_eq!(read_all(&node.group(gid(4))).expect("whole").len() as u64, run);
        drop(node);
        disk.crash(run);
    }
    assert_eq!(segments(&disk)[..before.len()], before, "the old segments are as they were");
    // Once they have gone, their files are used again, as the present version does it.
    let node = Node::open(&disk, small(), IdleWrite::AtOnce).expect("it opens");
    let busy = node.group(gid(4));
    for index in 4..200 {
        node.append(&busy, vec![entry(gid(4), 1, index, 8000)]).expect("appended");
        node.run(busy.purge_to(at(1, index - 1))).expect("purged");
    }
    assert!(before.iter().all(|path| disk.contents(path).is_none()));
    drop((busy, node));
    disk.crash(1);
    check(&Node::open(&disk, small(), IdleWrite::AtOnce).expect("it opens"));
}

/// The previous version was cut off while it began a segment: it came with its old bytes, or none, or without its header.
#[test]
fn what_a_crash_tore_off_the_previous_version_is_no_damage() {
    let (golden, path) = (old(), dir().join("000000000000000a.log"));
    let [first, _, last] = segments(&golden).try_into().expect("three segments");
    let synced_end = (8, golden.contents(&last).expect("it exists").len() as u64);
    let place = SegmentPosition { segment: 10, offset: 512, synced_end, first_segment: 4 };
    let mut headless = vec![0; 512];
    headless.extend(vote(&[], &place, gid(5), b"whole"));
    headless.resize(4096, 0);
    let stale = golden.contents(&first).expect("it exists");
    for (bytes, found) in [(vec![0; 4096], None), (stale, None), (headless, Some("whole"))] {
        let disk = golden.fork();
        disk.open(&path, OpenMode::CreateNew).expect("created");
        assert!(disk.tamper(&path, |contents| *contents = bytes));
        for _ in 0..2 {
            let node = Node::open(&disk, small(), IdleWrite::AtOnce).expect("it opens");
            check(&node);
            assert_eq!(node.group(gid(5)).state().expect("whole").vote.as_deref(), found.map(str::as_bytes));
            assert_eq!(node.log.stats().damages, 0);
            drop(node);
            disk.crash(3);
        }
    }
}
