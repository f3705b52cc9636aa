//! A renewal takes the bytes of purged entries off the disk, and loses nothing.

use crate::log_support::model::{History, Raw, World};
use crate::log_support::{IdleWrite, Node, at, dir, entries, entry, gid, read_all, small};
use hapax_store::disk::{Disk as _, SimDisk};

#[test]
fn after_a_renewal_no_file_has_a_purged_entry() {
    let disk = SimDisk::new();
    let node = Node::open(&disk, small(), IdleWrite::AtOnce).expect("it opens");
    let group = node.group(gid(0));
    for index in 1..=100 {
        node.append(&group, vec![entry(gid(0), 1, index, 5_000)]).expect("appended");
    }
    node.run(group.purge_to(at(1, 95))).expect("purged");
    node.settle();
    let on_disk = |index: &u64| {
        let name = entry(gid(0), 1, *index, 0).payload;
        let mut files =
            disk.list(&dir()).expect("listed").into_iter().filter_map(|it| disk.contents(&dir().join(it)));
        files.any(|bytes| bytes.windows(name.len()).any(|part| part == name))
    };
    assert!((1..=95).filter(on_disk).count() > 30, "in free files, and in the current segment");

    node.log.renew();
    node.settle();
    assert_eq!((1..=100).filter(on_disk).collect::<Vec<_>>(), [96, 97, 98, 99, 100]);
    assert_eq!(read_all(&group).expect("read"), entries(gid(0), 1, 96..101, 5_000));
}

#[test]
fn a_crash_at_every_call_of_a_renewal_loses_nothing() {
    let raw = |group, kind, amount, len| Raw { group, kind, amount, len };
    let before = [raw(0, 0, 2, 7_000), raw(1, 9, 0, 0), raw(1, 0, 1, 3_000), raw(0, 12, 0, 0)];
    for (call, seed) in (0..60).flat_map(|call| (0..3).map(move |seed| (call, seed))) {
        let disk = SimDisk::new();
        let mut history = History::starting_with(World::new());
        let node = Node::open(&disk, small(), IdleWrite::AtOnce).expect("it opens");
        assert!(history.run_batch(&node, &before));

        disk.power_off_at(disk.ops() + call);
        node.log.renew();
        history.run_batch(&node, &[raw(1, 0, 0, 500), raw(0, 9, 0, 0)]);
        node.settle();
        assert!(call < 59 || !disk.is_off(), "the renewal has more calls than are tried");
        drop(node);
        disk.crash(seed);
        history.check(&disk, &small(), &format!("call {call}, seed {seed}"));
    }
}
