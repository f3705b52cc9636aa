//! A disk that is short of room: the log keeps only what it must, and gives the rest back without waiting for traffic.

use crate::log_support::{IdleWrite, Node, at, entry, gid, read_all, segments, small};
use bytes::Bytes;
use hapax_store::disk::{Disk, SimDisk};
use hapax_store::log::LogConfig;

const SEGMENT: u64 = 128 << 10;

/// Room for twelve segments, of which two are the reserve.
fn disk() -> SimDisk {
    let disk = SimDisk::new();
    disk.limit_capacity(Some(12 * SEGMENT));
    disk
}

fn config() -> LogConfig {
    LogConfig { reserve_bytes: 2 * SEGMENT, live_segments_max: 100, recycled_segments_max: 4, ..small() }
}

fn open(disk: &SimDisk) -> Node {
    Node::open(disk, config(), IdleWrite::Never).expect("it opens")
}

/// One group votes, and another fills what room there is. Gives the last entry.
fn fill(node: &Node) -> u64 {
    node.run(node.group(gid(1)).save_vote(Bytes::from_static(b"v"))).expect("saved");
    let group = node.group(gid(2));
    let mut index = 0;
    while node.append(&group, vec![entry(gid(2), 1, index + 1, 8000)]).is_ok() {
        index += 1;
    }
    assert!(index > 100, "only {index} entries until the disk was full");
    index
}

#[test]
fn a_vote_keeps_no_segments_while_the_disk_is_short_of_room() {
    let disk = disk();
    let node = open(&disk);
    let last = fill(&node);
    assert!(node.log.is_short_of_room());
    node.run(node.group(gid(2)).purge_to(at(1, last - 1))).expect("purged");
    node.settle();
    let stats = node.log.stats();
    assert!(stats.segments_live <= 2 && stats.segments_free <= 1, "{stats:?}");
    assert!(disk.used() <= 3 * SEGMENT, "{} bytes are used", disk.used());
    assert!(!node.log.is_short_of_room());
    assert_eq!(read_all(&node.group(gid(2))).expect("read").len(), 1);
    drop(node);
    disk.crash(1);
    let node = open(&disk);
    assert_eq!(node.group(gid(1)).state().expect("whole").vote, Some(Bytes::from_static(b"v")));
    assert_eq!(read_all(&node.group(gid(2))).expect("read").len(), 1);
}

#[test]
fn segments_that_are_mostly_live_are_left_alone() {
    let disk = disk();
    let node = open(&disk);
    let last = fill(&node);
    assert!(node.log.is_short_of_room());
    node.settle();
    assert_eq!(node.log.stats().rewritten_bytes, 0, "copying would take as much as it gives");
    assert_eq!(read_all(&node.group(gid(2))).expect("read").len() as u64, last);
}

/// The disk is full of log that nobody needs any more, and has no room for a segment: a few blocks are enough to say so.
#[test]
fn a_start_on_a_full_disk_frees_it() {
    let disk = disk();
    let node = open(&disk);
    let last = fill(&node);
    drop(node);
    for name in disk.list(&crate::log_support::dir()).expect("listed") {
        if name.ends_with(".free") {
            disk.remove(&crate::log_support::dir().join(name)).expect("removed");
        }
    }
    let node = open(&disk);
    disk.limit_capacity(Some(disk.used() + SEGMENT / 8));
    node.run(node.group(gid(2)).purge_to(at(1, last))).expect("purged without room for a segment");
    assert!(node.log.is_short_of_room());
    node.settle();
    assert!(disk.used() <= 2 * SEGMENT, "{} bytes are used by {:?}", disk.used(), segments(&disk));
    node.append(&node.group(gid(2)), vec![entry(gid(2), 1, last + 1, 8000)]).expect("there is room again");
    drop(node);
    disk.crash(1);
    let node = open(&disk);
    assert_eq!(read_all(&node.group(gid(2))).expect("read").len(), 1);
    assert_eq!(node.group(gid(1)).state().expect("whole").vote, Some(Bytes::from_static(b"v")));
}
