//! Merges of the engine on a small disk: their room is kept free, and they give back what they replaced.

use crate::records_support::{Home, Replica, at, batch, claim, complete, disk_bytes, release, token};
use hapax_core::LogTime;
use hapax_store::disk::{Disk, DiskFile, DiskLock, OpenMode, RealDisk, SimDisk, SpaceNeeded};
use hapax_store::records::{EngineKind, MemoryEngine};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

const MIB: u64 = 1 << 20;
const CAPACITY: u64 = 96 * MIB;
const RESERVE: u64 = 8 * MIB;

/// The real disk, as if it had room only for `CAPACITY` in one directory.
#[derive(Debug)]
struct Small {
    dir: PathBuf,
    least_free: AtomicU64,
}

impl Small {
    fn free(&self) -> u64 {
        let free = CAPACITY.saturating_sub(disk_bytes(&self.dir));
        self.least_free.fetch_min(free, Ordering::Relaxed);
        free
    }
}

impl Disk for Small {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        RealDisk.open(path, mode)
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        RealDisk.rename(from, to)
    }
    fn remove(&self, path: &Path) -> io::Result<()> {
        RealDisk.remove(path)
    }
    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        RealDisk.list(dir)
    }
    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        RealDisk.create_dir(dir)
    }
    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        RealDisk.sync_dir(dir)
    }
    fn free_bytes(&self, _dir: &Path) -> io::Result<u64> {
        Ok(self.free())
    }
    fn lock(&self, path: &Path) -> io::Result<Box<dyn DiskLock>> {
        RealDisk.lock(path)
    }
}

/// A store on the small disk, with a reserve.
fn small_home() -> (Home, Arc<Small>, SpaceNeeded) {
    let mut home = Home::real(EngineKind::Fjall);
    let disk = Arc::new(Small { dir: home.dir.clone(), least_free: AtomicU64::new(u64::MAX) });
    home.disk = Arc::<Small>::clone(&disk);
    home.config.reserve_bytes = RESERVE / 2;
    let needed = home.config.space_needed.clone();
    (home, disk, needed)
}

/// Keeps a MiB of results under keys of its own, which lie all over the shard.
fn keep_a_mib(replica: &mut Replica, round: u64) {
    let keys = || (0..100).map(|n| n * 1_000 + round);
    let index = replica.state.index + 1;
    replica.apply(&batch(1, keys().map(|key| claim(key, key + 1, 1_000_000)).collect()));
    let done = keys().zip(0u32..).map(|(key, at)| complete(key, token(index, at), &[7; 10_400], 1_000_000));
    replica.apply(&batch(1, done.collect()));
    replica.sync();
}

pub(crate) fn tables(dir: &Path) -> usize {
    let keyspaces = std::fs::read_dir(dir.join("fjall/keyspaces")).expect("a directory").flatten();
    let tables = keyspaces.map(|it| std::fs::read_dir(it.path().join("tables")).map_or(0, Iterator::count));
    tables.max().unwrap_or(0)
}

/// Ends a thread that looks, also when the test fails.
struct Over<'a>(&'a AtomicBool);

impl Drop for Over<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Fills the small disk until claims would be refused, and returns the least that was ever free.
fn least_free_while_filling(has_windows: bool) -> u64 {
    let (mut home, disk, needed) = small_home();
    home.config.engine.windows.take_if(|_| !has_windows);
    let mut replica = home.replica();
    let is_over = AtomicBool::new(false);
    let stored = std::thread::scope(|scope| {
        // A merge is short: somebody has to look all the time.
        scope.spawn(|| {
            while !is_over.load(Ordering::Relaxed) {
                disk.free();
            }
        });
        let _over = Over(&is_over);
        let mut round = 0;
        // As the log refuses them.
        while disk.free() >= RESERVE + needed.bytes() {
            keep_a_mib(&mut replica, round);
            round += 1;
        }
        let began = Instant::now();
        // Until no merge is left to come.
        while tables(&home.dir) > 18 {
            replica.write();
            assert!(began.elapsed() < Duration::from_secs(60), "{} tables are left", tables(&home.dir));
        }
        round
    });
    assert!(stored >= 24, "only {stored} MiB were taken: less than half of what a merge leaves room for");
    let least = disk.least_free.load(Ordering::Relaxed);
    keep_a_mib(&mut replica, 999);
    least
}

#[test]
fn a_merge_takes_nothing_of_the_reserve_where_claims_are_refused_in_time() {
    let least = least_free_while_filling(false);
    assert!(least >= RESERVE / 2, "{least} bytes were left");
}

/// Room is kept for only one of them. Both stop 4 MiB above the quarter, but check only now and then.
#[test]
fn a_merge_beside_a_seal_leaves_the_writer_its_quarter_of_the_reserve() {
    let least = least_free_while_filling(true);
    assert!(least >= RESERVE / 2 / 4 + MIB, "{least} bytes were left");
}

/// Completes `keys` keys with 10 kB each, for a second, and writes nothing.
fn keep_pending(replica: &mut Replica, keys: u32) {
    let index = replica.state.index + 1;
    replica.apply(&batch(1, (0..keys).map(|key| claim(key.into(), 1, 1_000)).collect()));
    let done = (0..keys).map(|key| complete(key.into(), token(index, key), &[7; 10_400], 1_000));
    replica.apply(&batch(1, done.collect()));
}

/// Claims once took the room of a large batch, and the writer then waited for the log, which waited for the writer.
#[test]
fn claims_leave_room_for_the_changes_that_wait_to_be_written() {
    let (home, _, needed) = small_home();
    let mut replica = home.replica();
    keep_pending(&mut replica, 200);
    assert!(needed.bytes() >= 4 * MIB, "{} bytes for a table and its merge", needed.bytes());
    replica.sync();
    assert!(needed.bytes() < 3 * MIB, "{} bytes for the merge alone", needed.bytes());
}

/// The rows and the counted records after a restart, if log time has reached `time_ms` while their batch did not fit.
fn left_of_a_batch_without_room(time_ms: u64) -> (usize, u64) {
    let disk = SimDisk::new();
    let mut home = Home::memory(MemoryEngine::new(), disk.clone());
    home.config.reserve_bytes = RESERVE;
    let mut replica = home.replica();
    // An older version of one of the records.
    replica.apply(&batch(1, vec![claim(0, 9, 1_000_000), release(0, token(1, 0))]));
    replica.sync();
    keep_pending(&mut replica, 200);
    replica.apply(&batch(1, vec![claim(999, 1, 1_000_000)]));
    disk.limit_capacity(Some(disk.used() + 5 * MIB / 4));
    (0..10).for_each(|_| replica.write());
    assert_eq!((replica.shard.durable(), replica.contents().len()), (at(1), 201), "they wait in memory");

    let due_bytes = |ms| replica.shard.look_for_expired(LogTime(ms)).expect("no error").due_bytes;
    assert!(due_bytes(900) == 0 && due_bytes(1_100) > MIB, "the leader learns that log time must advance");
    replica.apply(&batch(time_ms, Vec::new()));
    replica.sync();
    drop(replica);
    let replica = home.replica();
    (replica.contents().len(), replica.shard.stats().counts.total())
}

#[test]
fn a_batch_without_room_is_written_once_its_records_have_ended() {
    assert_eq!(left_of_a_batch_without_room(1_100), (201, 201), "their memory is left");
    assert_eq!(left_of_a_batch_without_room(5_000), (1, 1), "only the long claim is left");
}

/// Small records take far more memory than disk space. A follower stops applying when too many wait, so its batch must fit.
#[test]
fn a_batch_is_judged_by_its_size_on_disk() {
    let disk = SimDisk::new();
    let mut home = Home::memory(MemoryEngine::new(), disk.clone());
    home.config.reserve_bytes = 2 * MIB;
    let mut replica = home.replica();
    for keys in [0..1_000, 1_000..2_000, 2_000..3_000, 3_000..4_000] {
        replica.apply(&batch(1, keys.map(|key| claim(key, 1, 1_000_000)).collect()));
    }
    disk.limit_capacity(Some(disk.used() + 2 * MIB));
    assert!(replica.shard.stats().pending_bytes as u64 > 2 * MIB);
    replica.sync();
}

/// What was merged stands on the disk twice until the engine lets go of the old tables. It does when it flushes a memtable,
/// which large batches never fill.
#[test]
fn what_a_merge_has_replaced_is_given_back_without_traffic() {
    let (home, disk, _) = small_home();
    let mut replica = home.replica();
    (0..20).for_each(|round| keep_a_mib(&mut replica, round));
    let began = Instant::now();
    while disk.free() < CAPACITY - 23 * MIB {
        replica.write();
        assert!(began.elapsed() < Duration::from_secs(60), "{} MiB are free", disk.free() / MIB);
    }
}
