//! A power cut at each step of the windows' jobs.
//!
//! One record store is converted, sealed, reclaimed and joined, while its disk keeps a copy of itself from before each flush.
//! Each copy is then cut and opened. It must have the records of a plain map at one position, which is not before the last
//! that was reported as durable; and the same after its jobs have run again.

mod history;

use super::disk::{LazyDisk, Loss};
use super::shelf::Shelf;
use super::volume::Volume;
use crate::rng::Rng;
use anyhow::{Context as _, Result, ensure};
use hapax_store::disk::{Disk, RealDisk, SimDisk};
use hapax_store::log::{GroupId, Log, LogConfig};
use hapax_store::records::{
    Counting, EngineConfig, Expired, RecordConfig, RecordStore, RecordWriter, ShardRecords, WindowConfig,
};
use history::History;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

const DISK_MIB: u64 = 256;
const ID: GroupId = GroupId { shard: 0, replica: 1 };
/// With more, windows are joined.
const WINDOWS_MAX: usize = 32;
const JOINED_WITHIN: Duration = Duration::from_secs(60);

/// Only the run seals. A window of twenty records has several parts.
const WINDOWS: WindowConfig =
    WindowConfig { head_bytes: 1 << 20, head_age_ms: 1 << 40, part_bytes: 1_000, linger_ms: 1 << 40 };
const BRIEF_MS: u64 = 10_000;
const LASTING_MS: u64 = 1 << 36;

/// The disk before a flush, and the log index that had been reported as durable by then.
type Moment = (LazyDisk, u64);

/// Cuts at every `stride`th flush, and returns the number of cuts.
///
/// # Errors
/// When a store does not open after a cut, or has other records than it should.
pub fn run(seed: u64, stride: usize, disks_lie: bool) -> Result<usize> {
    let scratch = tempfile::tempdir()?;
    let mut shelf = Shelf::mount(&scratch.path().join("shelf"))?;
    let fresh = LazyDisk::new(&Volume::format(DISK_MIB, scratch.path())?);
    let disk = shelf.put(fresh.obeying_every(if disks_lie { 50 } else { 1 }));
    let at = scratch.path().join("disk");

    let volume = Volume::mount(&shelf.file(disk), &at)?;
    let mut play = Play { shelf: &shelf, disk, history: History::new(), durable: 0, moments: Vec::new() };
    play.all_jobs(volume.at())?;
    let Play { history, moments, .. } = play;
    drop(volume);

    let (mut dice, mut cuts) = (Rng::new(seed), 0);
    for (number, (moment, durable)) in
        moments.into_iter().enumerate().skip(dice.index(stride)).step_by(stride)
    {
        for loss in [Loss::All, Loss::Some(128)] {
            let disk = shelf.put(moment.clone().cut(loss, &mut dice).0);
            let volume = Volume::mount(&shelf.file(disk), &at)?;
            check(volume.at(), &history, durable).with_context(|| format!("flush {number} ({loss:?})"))?;
            drop(volume);
            shelf.remove(disk);
            cuts += 1;
        }
    }
    ensure!(cuts > 0, "no cut was made: nothing was shown");
    Ok(cuts)
}

fn check(dir: &Path, history: &History, durable: u64) -> Result<()> {
    let mut store = Store::open(dir, Some(WINDOWS))?;
    let index = history.check(&store.shard)?;
    ensure!(index >= durable, "the records end at entry {index}, but {durable} was durable");
    store.sync()?;
    store.rewrite()?;
    history.check(&store.shard).context("after further jobs").map(drop)
}

/// The run whose flushes are kept.
struct Play<'a> {
    shelf: &'a Shelf,
    disk: u64,
    history: History,
    durable: u64,
    moments: Vec<Moment>,
}

impl Play<'_> {
    fn all_jobs(&mut self, dir: &Path) -> Result<()> {
        let mut held = Store::open(dir, None)?;
        self.write(&mut held, |history, shard| history.execute(shard, 0..20, LASTING_MS))?;
        drop(held);

        // A conversion, and a seal whose tombstones hide converted rows.
        self.shelf.keep_flushes(self.disk, true);
        let mut store = Store::open(dir, Some(WINDOWS))?;
        self.write(&mut store, |history, shard| {
            history.reset(shard, 0..3)?;
            history.execute(shard, 20..40, BRIEF_MS)
        })?;
        store.rewrite()?;
        // Rows of older windows are replaced, and then others end.
        self.write(&mut store, |history, shard| {
            history.reset(shard, 18..23)?;
            history.execute(shard, 19..21, BRIEF_MS)
        })?;
        store.rewrite()?;
        self.write(&mut store, |history, shard| history.pass(shard, 3 * BRIEF_MS))?;
        store.rewrite()?;

        self.keep_moments();
        self.shelf.keep_flushes(self.disk, false);
        let mut keys = (40..).map(|key| key..key + 1);
        let mut seal_one = |play: &mut Self, store: &mut Store| {
            let keys = keys.next().context("no keys")?;
            play.write(store, |history, shard| history.execute(shard, keys, LASTING_MS))?;
            store.rewrite()
        };
        while store.shard.stats().windows < WINDOWS_MAX {
            seal_one(self, &mut store)?;
        }

        self.shelf.keep_flushes(self.disk, true);
        seal_one(self, &mut store)?;
        let began = Instant::now();
        while store.shard.stats().windows > WINDOWS_MAX {
            ensure!(began.elapsed() < JOINED_WITHIN, "no windows were joined");
            std::thread::yield_now();
        }
        // The replaced files go, and further flushes make that durable.
        seal_one(self, &mut store)?;
        self.keep_moments();
        Ok(())
    }

    /// Applies entries, and makes them durable.
    fn write(
        &mut self,
        store: &mut Store,
        apply: impl FnOnce(&mut History, &ShardRecords) -> Result<()>,
    ) -> Result<()> {
        apply(&mut self.history, &store.shard)?;
        store.sync()?;
        self.keep_moments();
        self.durable = store.shard.durable().context("nothing is durable")?.index;
        Ok(())
    }

    fn keep_moments(&mut self) {
        self.moments.extend(self.shelf.take_flushes(self.disk).into_iter().map(|disk| (disk, self.durable)));
    }
}

/// A store with one replica, whose writer runs only when it is asked to.
struct Store {
    shard: Arc<ShardRecords>,
    writer: RecordWriter,
    _store: RecordStore,
    now_ms: u64,
}

impl Store {
    fn open(dir: &Path, windows: Option<WindowConfig>) -> Result<Self> {
        let (disk, dir): (Arc<dyn Disk>, _) = (Arc::new(RealDisk), dir.join("records"));
        let engine = EngineConfig { windows, ..EngineConfig::default() };
        let config = RecordConfig { engine, cache_bytes_max: 0, ..RecordConfig::default() };
        let open = || RecordStore::open(Arc::clone(&disk), &dir, config.clone());
        let (store, writer) = match open() {
            // A node cuts a torn journal in the same way.
            Err(error) if error.is_damage() => {
                let (log, _writer) =
                    Log::open(Arc::new(SimDisk::new()), Path::new("/log"), LogConfig::default())?;
                ensure!(RecordStore::salvage(&disk, &dir, &config, &log)?, "{error}");
                open()?
            }
            opened => opened?,
        };
        let shard = store.shard(ID)?;
        shard.count_quotas(Counting::FromStart);
        Ok(Self { shard, writer, _store: store, now_ms: 0 })
    }

    fn sync(&mut self) -> Result<()> {
        for _ in 0..3 {
            self.now_ms += 20_000;
            self.writer.step(self.now_ms)?;
        }
        ensure!(self.shard.durable() == self.shard.applied().position, "not all is durable");
        Ok(())
    }

    /// Seals the head, converts, and reclaims.
    fn rewrite(&self) -> Result<()> {
        ensure!(self.shard.compact(&Expired::default())?, "no room to rewrite");
        Ok(())
    }
}
