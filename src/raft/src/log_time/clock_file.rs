//! The log times that a node knows, kept across restarts of replicas and of the process.
//!
//! The boot clock keeps running while a process is down, so what was known at one reading of it still holds at a later
//! one, until the machine reboots. The file `clocks` in the data directory has what was known, and the boot that the
//! readings belong to. If it belongs to another boot, is damaged or is missing, nothing is known. The file is small and
//! rarely written: at most once a second, and only if leaders, slewing or a minute have made it inexact. The node does
//! not fail if it cannot be written. A write that does not end shows that the disk is stalled, even without calls
//! ([`ClockFile::writes_for`]).

use crate::base::atomic_file::Kind;
use crate::log_time::stamp::{Anchor, ShardClock};
use bincode::{Decode, Encode};
use hapax_core::LogTime;
use hapax_host::env::{BootId, Clock, Env, blocking};
use hapax_host::stop::Stopping;
use hapax_store::disk::Disk;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const FILE_NAME: &str = "clocks";
const KIND: Kind = Kind { magic: b"HAPAXCK\n", version: 1 };
/// How often the file is checked for accuracy.
const FILE_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How far a clock may differ from what follows from the file, ms.
const DRIFT_MAX_MS: u64 = 50;
/// Maximum age of the file, ms: a twentieth of the age is lost.
const FILE_AGE_MAX_MS: u64 = 60_000;

#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
struct Saved {
    boot: BootId,
    clocks: Vec<SavedClock>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
struct SavedClock {
    shard: u32,
    term: u64,
    time: u64,
    boot_ms: u64,
}

/// The clocks of a node's shards, and the file that stores them.
pub struct ClockFile {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    boot: Option<BootId>,
    clocks: Mutex<BTreeMap<u32, Arc<Mutex<ShardClock>>>>,
    /// The boot clock when this process began, ms.
    began_ms: u64,
    state: Mutex<State>,
    /// The start of the write in progress.
    writes_since: Mutex<Option<Instant>>,
}

#[derive(Default)]
struct State {
    saved: Saved,
    /// Whether the last attempt failed: only the first failure is logged.
    fails: bool,
}

impl ClockFile {
    /// Restores the clocks from the file in `dir`.
    #[must_use]
    pub fn open(disk: Arc<dyn Disk>, dir: &Path, env: &Env) -> Self {
        let path = dir.join(FILE_NAME);
        let found = KIND.load::<Saved>(disk.as_ref(), &path).unwrap_or_else(|error| {
            tracing::warn!(file = %path.display(), %error, "cannot read the saved log time");
            None
        });
        let (boot, boot_ms) = (env.clock.boot_id(), env.clock.boot_ms());
        if boot.is_none() {
            tracing::warn!(
                "cannot read the kernel's boot id (/proc/sys/kernel/random/boot_id), so log time is not kept \
                 across restarts: each outage extends the leases"
            );
        }
        let found = found.filter(|found| Some(found.boot) == boot).unwrap_or_default();
        let restored = found.clocks.iter().map(|saved| {
            let mut clock = ShardClock::default();
            clock.restore(saved.term, Anchor { time: LogTime(saved.time), boot_ms: saved.boot_ms }, boot_ms);
            (saved.shard, Arc::new(Mutex::new(clock)))
        });
        let clocks = Mutex::new(restored.collect());
        if !found.clocks.is_empty() {
            tracing::info!(shards = found.clocks.len(), "restored the log time of the last process");
        }
        Self {
            disk,
            path,
            boot,
            clocks,
            began_ms: boot_ms,
            state: Mutex::default(),
            writes_since: Mutex::default(),
        }
    }

    /// The clock of a shard of this node.
    #[must_use]
    pub fn clock(&self, shard: u32) -> Arc<Mutex<ShardClock>> {
        Arc::clone(self.clocks.lock().entry(shard).or_default())
    }

    /// Forgets what is known of a shard's log time.
    pub fn forget(&self, shard: u32) {
        self.clocks.lock().remove(&shard);
    }

    /// How long this process has been running at `boot_ms`, ms.
    #[must_use]
    pub fn up_ms(&self, boot_ms: u64) -> u64 {
        boot_ms.saturating_sub(self.began_ms)
    }

    /// Writes the file if it is inexact. Without a boot id there is none.
    pub fn save(&self, clock: &dyn Clock) {
        let Some(boot) = self.boot else { return };
        let now = Saved { boot, clocks: self.known(clock) };
        let mut state = self.state.lock();
        if !is_inexact(&state.saved, &now) {
            return;
        }
        *self.writes_since.lock() = Some(Instant::now());
        let written = blocking(|| KIND.save(self.disk.as_ref(), &self.path, &now));
        *self.writes_since.lock() = None;
        match written {
            Ok(()) => *state = State { saved: now, fails: false },
            Err(error) => {
                if !state.fails {
                    tracing::warn!(file = %self.path.display(), %error, "cannot save the log time");
                }
                state.fails = true;
            }
        }
    }

    /// How long the write in progress has taken at `now`; zero if there is none.
    #[must_use]
    pub fn writes_for(&self, now: Instant) -> Duration {
        self.writes_since.lock().map_or(Duration::ZERO, |since| now.saturating_duration_since(since))
    }

    fn known(&self, machine: &dyn Clock) -> Vec<SavedClock> {
        let of_one = |(shard, clock): (&u32, &Arc<Mutex<ShardClock>>)| {
            let clock = clock.lock();
            // Read under the lock: with an earlier reading, the saved time would be ahead by the wait for the lock.
            let boot_ms = machine.boot_ms();
            let time = clock.at_rate_one(boot_ms)?;
            Some(SavedClock { shard: *shard, term: clock.term(), time: time.0, boot_ms })
        };
        self.clocks.lock().iter().filter_map(of_one).collect()
    }
}

/// Whether continuing from `saved` gives another time than `now`, or would soon lose too much.
fn is_inexact(saved: &Saved, now: &Saved) -> bool {
    saved.boot != now.boot
        || saved.clocks.len() != now.clocks.len()
        || saved.clocks.iter().zip(&now.clocks).any(|(saved, now)| {
            let passed = now.boot_ms.saturating_sub(saved.boot_ms);
            (saved.shard, saved.term) != (now.shard, now.term)
                || passed >= FILE_AGE_MAX_MS
                || now.time.abs_diff(saved.time.saturating_add(passed)) > DRIFT_MAX_MS
        })
}

/// Keeps the file accurate until `stop`.
pub async fn run(file: Arc<ClockFile>, clock: Arc<dyn Clock>, mut stop: Stopping) {
    loop {
        file.save(clock.as_ref());
        tokio::select! {
            () = sleep(FILE_CHECK_INTERVAL) => {}
            () = stop.wait() => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_host::env::Entropy;
    use hapax_store::disk::SimDisk;
    use std::sync::atomic::{AtomicU64, Ordering};

    #[derive(Default)]
    struct Machine {
        boots: AtomicU64,
        boot_ms: AtomicU64,
    }

    impl Clock for Machine {
        fn wall_ms(&self) -> u64 {
            0
        }
        fn boot_ms(&self) -> u64 {
            self.boot_ms.load(Ordering::Relaxed)
        }
        fn boot_id(&self) -> Option<BootId> {
            Some(u128::from(self.boots.load(Ordering::Relaxed)).to_le_bytes())
        }
    }

    struct NoEntropy;

    impl Entropy for NoEntropy {
        fn fill(&self, _: &mut [u8]) {}
    }

    struct World {
        disk: SimDisk,
        machine: Arc<Machine>,
    }

    impl World {
        fn new() -> Self {
            let disk = SimDisk::new();
            disk.create_dir(Path::new("/node")).unwrap();
            disk.sync_dir(Path::new("/")).unwrap();
            Self { disk, machine: Arc::default() }
        }

        fn at(&self, boot_ms: u64) {
            self.machine.boot_ms.store(boot_ms, Ordering::Relaxed);
        }

        fn open(&self) -> ClockFile {
            let clock: Arc<dyn Clock> = Arc::<Machine>::clone(&self.machine);
            let env = Env { clock, entropy: Arc::new(NoEntropy) };
            ClockFile::open(Arc::new(self.disk.clone()), Path::new("/node"), &env)
        }

        /// A process that learns the time of shard 7 in term 3 and then saves it.
        fn live(&self, time: u64, boot_ms: u64) -> ClockFile {
            let file = self.open();
            self.at(boot_ms);
            file.clock(7).lock().note_entry_time(3, LogTime(time), boot_ms);
            file.save(self.machine.as_ref());
            file
        }
    }

    #[test]
    fn the_next_process_continues_at_the_slowest_rate_and_in_the_same_term() {
        let world = World::new();
        drop(world.live(5_000, 100));
        world.at(20_100);
        let next = world.open();
        assert_eq!(next.clock(7).lock().at_rate_one(20_100), Some(LogTime(24_000)));
        assert_eq!(next.clock(7).lock().term(), 3);
        assert_eq!(next.clock(4).lock().anchor(), None, "nothing was known of it");
    }

    #[test]
    fn after_a_reboot_nothing_is_known() {
        let world = World::new();
        drop(world.live(5_000, 100));
        world.machine.boots.store(1, Ordering::Relaxed);
        world.at(8_000);
        let next = world.open();
        assert_eq!(next.clock(7).lock().anchor(), None);
        assert_eq!(next.up_ms(8_500), 500);
    }

    #[test]
    fn a_damaged_file_is_ignored() {
        let world = World::new();
        drop(world.live(5_000, 100));
        assert!(world.disk.tamper(Path::new("/node/clocks"), |bytes| bytes[20] ^= 1));
        let next = world.open();
        assert_eq!(next.clock(7).lock().anchor(), None);
    }

    #[test]
    fn a_failed_write_keeps_the_old_file_and_is_retried() {
        let world = World::new();
        let file = world.live(5_000, 100);
        world.disk.limit_capacity(Some(world.disk.used()));
        file.clock(7).lock().note_entry_time(4, LogTime(9_000), 4_100);
        world.at(4_100);
        file.save(world.machine.as_ref());
        assert_eq!(world.open().clock(7).lock().term(), 3);
        world.disk.limit_capacity(None);
        file.save(world.machine.as_ref());
        assert_eq!(world.open().clock(7).lock().term(), 4);
    }

    #[test]
    fn it_is_written_only_when_it_has_become_inexact() {
        let world = World::new();
        let file = world.live(5_000, 100);
        let written = |world: &World| world.disk.contents(Path::new("/node/clocks")).unwrap();
        let first = written(&world);
        let save_at = |boot_ms| {
            world.at(boot_ms);
            file.save(world.machine.as_ref());
            written(&world)
        };
        assert_eq!(save_at(FILE_AGE_MAX_MS + 99), first);
        let second = save_at(FILE_AGE_MAX_MS + 100);
        assert_ne!(second, first, "a minute has passed");
        file.clock(7).lock().note_entry_time(4, LogTime(65_000), FILE_AGE_MAX_MS + 100);
        let third = save_at(FILE_AGE_MAX_MS + 101);
        assert_ne!(third, second, "another leader");
        file.clock(7).lock().note_entry_time(4, LogTime(65_001 + DRIFT_MAX_MS), FILE_AGE_MAX_MS + 101);
        assert_eq!(save_at(FILE_AGE_MAX_MS + 101), third);
        file.clock(7).lock().note_entry_time(4, LogTime(65_003 + DRIFT_MAX_MS), FILE_AGE_MAX_MS + 101);
        assert_ne!(save_at(FILE_AGE_MAX_MS + 101), third, "it slewed");
    }
}
