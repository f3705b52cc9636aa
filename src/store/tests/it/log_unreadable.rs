//! Sectors that the disk cannot read: what stood there is damaged, and nothing else. What can be read a moment later is
//! not.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::log_support::{IdleWrite, Node, at, entries, entry, gid, read_all, segments, small};
use bytes::Bytes;
use hapax_store::disk::SimDisk;
use hapax_store::log::{LogConfig, LogError};

const BLOCK: usize = 4096;
const FIRST: usize = 2 * BLOCK;

/// Writes that begin on sectors of 4 KiB, as on a real disk.
fn config() -> LogConfig {
    LogConfig { block_bytes: 4096, segment_bytes: 256 << 10, ..small() }
}

fn open(disk: &SimDisk) -> Node {
    Node::open(disk, config(), IdleWrite::AtOnce).expect("a bad sector is no reason not to open")
}

fn quarantined(node: &Node) -> Vec<u32> {
    let is_quarantined =
        |shard: &u32| matches!(node.group(gid(*shard)).state(), Err(LogError::Quarantined { .. }));
    (1..=4).filter(is_quarantined).collect()
}

/// Three groups that wrote one after another, each write in a block of its own, with empty writes in between. Group 4 is not
/// there.
fn three_groups() -> (SimDisk, PathBuf) {
    let disk = SimDisk::new();
    let node = open(&disk);
    for shard in 1..4 {
        node.append(&node.group(gid(shard)), entries(gid(shard), 1, 1..4, 100)).expect("appended");
        node.settle();
    }
    drop(node);
    let path = segments(&disk).pop().expect("a segment");
    (disk, path)
}

#[test]
fn a_bad_sector_harms_the_groups_that_wrote_there_and_no_others() {
    let (disk, path) = three_groups();
    // Header, its copy, and then a write and an empty write for each group.
    let harmed: [&[u32]; 9] = [&[], &[], &[1], &[], &[2], &[], &[3], &[], &[]];
    for (block, harmed) in harmed.iter().enumerate() {
        for len in [1, BLOCK] {
            let copy = disk.fork();
            assert!(copy.fail_reads(&path, block * BLOCK..block * BLOCK + len, u64::MAX));
            let node = open(&copy);
            assert_eq!(quarantined(&node), *harmed, "block {block}");
            for shard in (1..4).filter(|shard| !harmed.contains(shard)) {
                assert_eq!(read_all(&node.group(gid(shard))).expect("whole").len(), 3, "block {block}");
            }
        }
    }
}

#[test]
fn what_can_be_read_a_moment_later_is_not_lost() {
    let (disk, path) = three_groups();
    for times in 1..5 {
        let copy = disk.fork();
        assert!(copy.fail_reads(&path, FIRST..FIRST + 1, times));
        let open = || Node::open(&copy, LogConfig { refuse_unreadable: true, ..config() }, IdleWrite::Never);
        for _ in 0..times {
            let refused = open().map(drop).expect_err("a block cannot be read");
            assert!(matches!(refused, LogError::Unreadable { .. }), "{refused}");
        }
        let node = open().expect("it opens");
        assert_eq!((quarantined(&node), node.log.stats().damages), (vec![], 0), "{times} reads fail");
    }
}

/// A disk that reads nothing is not a disk of bad sectors: a quarantine would be for good.
#[test]
fn a_disk_that_fails_altogether_quarantines_nobody() {
    let disk = SimDisk::new();
    let node = open(&disk);
    for index in 1..40 {
        node.append(&node.group(gid(1)), vec![entry(gid(1), 1, index, 8000)]).expect("appended");
    }
    drop(node);
    let first = segments(&disk).remove(0);
    let copy = disk.fork();
    assert!(copy.fail_reads(&first, 0..usize::MAX, u64::MAX));
    let error = Node::open(&copy, config(), IdleWrite::Never).map(drop).expect_err("it does not open");
    assert!(matches!(error, LogError::Io { .. }), "{error}");
    assert_eq!(quarantined(&open(&disk)), vec![], "nothing was written about it");
}

/// A group that wrote long ago, and another whose traffic pushes the first segment out.
fn push_out(node: &Node) -> Result<(), LogError> {
    let busy = node.group(gid(2));
    let first = busy.state()?.last.map_or(1, |last| last.index + 1);
    for index in first..first + 200 {
        node.append(&busy, vec![entry(gid(2), 1, index, 8000)])?;
        node.run(busy.purge_to(at(1, index - 1)))?;
    }
    Ok(())
}

/// The log with an entry that must be copied out of the first segment, and how often the fatal hook was called.
fn lagging() -> (SimDisk, PathBuf, Node, Arc<AtomicUsize>) {
    let disk = SimDisk::new();
    let fatal = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&fatal);
    let hook = Arc::new(move |_: &LogError| {
        count.fetch_add(1, Ordering::Relaxed);
    });
    // Nothing is cached, so that copying reads.
    let config = LogConfig { fatal: hook, cache_bytes_per_group: 0, ..config() };
    let node = Node::open(&disk, config, IdleWrite::AtOnce).expect("it opens");
    node.append(&node.group(gid(1)), entries(gid(1), 1, 1..4, 1000)).expect("appended");
    node.run(node.group(gid(3)).save_vote(Bytes::from_static(b"v"))).expect("saved");
    let path = segments(&disk).pop().expect("a segment");
    (disk, path, node, fatal)
}

#[test]
fn a_read_that_fails_while_a_segment_is_copied_quarantines_nobody() {
    let (disk, path, node, fatal) = lagging();
    assert!(disk.fail_reads(&path, FIRST..FIRST + BLOCK, 3));
    push_out(&node).expect("traffic goes on");
    assert!(disk.contents(&path).is_none(), "the old segment went all the same");
    assert_eq!(quarantined(&node), vec![]);
    assert_eq!(read_all(&node.group(gid(1))).expect("whole"), entries(gid(1), 1, 1..4, 1000));
    assert_eq!(fatal.load(Ordering::Relaxed), 0);
}

#[test]
fn a_sector_that_stays_bad_ends_the_process_once_and_then_harms_one_group() {
    let (disk, path, node, fatal) = lagging();
    assert!(disk.fail_reads(&path, FIRST..FIRST + BLOCK, u64::MAX));
    push_out(&node).expect_err("the log ends");
    assert_eq!(fatal.load(Ordering::Relaxed), 1);
    drop(node);
    let node = open(&disk);
    assert_eq!(quarantined(&node), vec![1]);
    push_out(&node).expect("and the others go on");
    assert!(disk.contents(&path).is_none(), "without the bad sector");
    assert_eq!(quarantined(&node), vec![1]);
}

#[test]
fn a_read_of_a_caller_that_fails_is_no_damage() {
    let (disk, path, node, fatal) = lagging();
    assert!(disk.fail_reads(&path, FIRST..FIRST + BLOCK, 1));
    let error = node.group(gid(1)).read(1, 4, usize::MAX).expect_err("the disk failed");
    assert!(matches!(error, LogError::Io { .. }), "{error}");
    assert_eq!(node.group(gid(1)).read(1, 4, usize::MAX).expect("a moment later").len(), 3);
    assert_eq!((quarantined(&node), fatal.load(Ordering::Relaxed)), (vec![], 0));
}
