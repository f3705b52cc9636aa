//! How far each shard's log time was behind the wall clocks when it was last known here, kept across reboots.
//!
//! The newest deadlines of such a shard are dated in the past, so a cold start must stay as far behind. The file `clocks.held`
//! exists only once a shard has been held or split. It may overstate a lag, so that it is seldom written. While it understates one
//! because it cannot be written, the shard's log must not grow: see [`ClockLagFile::ensure_saved`].

use crate::base::atomic_file::Kind;
use bincode::{Decode, Encode};
use hapax_core::ClockLag;
use hapax_host::env::blocking;
use hapax_store::disk::Disk;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

const FILE_NAME: &str = "clocks.held";
const KIND: Kind = Kind { magic: b"HAPAXCH\n", version: 1 };
/// Added to a lag, so that the jitter of clocks causes no write.
const MARGIN_MS: u64 = 1_000;

#[derive(Clone, Debug, Default, Encode, Decode)]
struct ClockLags {
    by_shard_ms: BTreeMap<u32, u64>,
    /// The lag of all other shards: 0, or any once a file was unreadable.
    others_ms: u64,
}

/// The file, and what it has.
pub struct ClockLagFile {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    saved: Mutex<ClockLags>,
    /// The lags that are greater than those in the file, since their write failed.
    unsaved_ms: Mutex<BTreeMap<u32, u64>>,
    /// Locked during a write. Whether the last one failed: only the first failure is logged.
    fails: Mutex<bool>,
}

impl ClockLagFile {
    /// Reads the file in `dir`.
    #[must_use]
    pub fn open(disk: Arc<dyn Disk>, dir: &Path) -> Self {
        let path = dir.join(FILE_NAME);
        let saved = KIND.load(disk.as_ref(), &path).unwrap_or_else(|error| {
            tracing::warn!(file = %path.display(), %error, "cannot read how far log time was held");
            Some(ClockLags { others_ms: u64::MAX, ..ClockLags::default() })
        });
        let saved = Mutex::new(saved.unwrap_or_default());
        Self { disk, path, saved, unsaved_ms: Mutex::default(), fails: Mutex::new(false) }
    }

    /// How far a shard may have been behind, ms.
    #[must_use]
    pub fn lag_ms(&self, shard: u32) -> u64 {
        let saved = self.saved.lock();
        saved.by_shard_ms.get(&shard).copied().unwrap_or(saved.others_ms)
    }

    /// Notes the lag of a shard; may wait for the disk.
    pub fn note(&self, shard: u32, lag_ms: u64) {
        let (fitting, noted_ms) = if lag_ms < ClockLag::HELD_MIN_MS {
            (0..=0, 0)
        } else {
            (
                lag_ms..=lag_ms.saturating_add(lag_ms / 16 + ClockLag::HELD_MIN_MS),
                lag_ms.saturating_add(MARGIN_MS),
            )
        };
        if !fitting.contains(&self.lag_ms(shard)) {
            let _reported_by_ensure_saved = blocking(|| self.write(shard, noted_ms));
        }
    }

    /// Writes a lag that could not be written when it was noted; may wait for the disk.
    ///
    /// # Errors
    /// The file still understates the shard's lag.
    pub fn ensure_saved(&self, shard: u32) -> io::Result<()> {
        let Some(lag_ms) = self.unsaved_ms.lock().get(&shard).copied() else { return Ok(()) };
        blocking(|| self.write(shard, lag_ms)).map_err(|error| {
            io::Error::new(error.kind(), format!("cannot write {}: {error}", self.path.display()))
        })
    }

    fn write(&self, shard: u32, lag_ms: u64) -> io::Result<()> {
        let mut fails = self.fails.lock();
        let mut lags = self.saved.lock().clone();
        lags.by_shard_ms.insert(shard, lag_ms);

        let written = KIND.save(self.disk.as_ref(), &self.path, &lags).map(|()| *self.saved.lock() = lags);
        if let (Err(error), false) = (&written, *fails) {
            tracing::warn!(file = %self.path.display(), %error, "cannot save how far log time is held");
        }
        *fails = written.is_err();

        if lag_ms > self.lag_ms(shard) {
            self.unsaved_ms.lock().insert(shard, lag_ms);
        } else {
            self.unsaved_ms.lock().remove(&shard);
        }
        written
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_store::disk::SimDisk;

    fn disk() -> (SimDisk, impl Fn() -> ClockLagFile) {
        let disk = SimDisk::new();
        disk.create_dir(Path::new("/node")).unwrap();
        (disk.clone(), move || ClockLagFile::open(Arc::new(disk.clone()), Path::new("/node")))
    }

    #[test]
    fn a_lag_is_never_understated_and_ends_with_the_hold() {
        let (disk, open) = disk();
        open().note(1, 4_999);
        assert_eq!(disk.used(), 0, "nothing is held");

        let after = |lag_ms| {
            open().note(1, lag_ms);
            open().lag_ms(1)
        };
        open().note(2, 60_000);
        let lags = [160_000, 160_900, 150_000, 170_000, 100_000, 4_999].map(after);
        assert_eq!(lags, [161_000, 161_000, 161_000, 171_000, 101_000, 0]);
        assert_eq!(open().lag_ms(2), 61_000);
    }

    #[test]
    fn only_a_lag_that_the_file_understates_is_an_error() {
        let (disk, open) = disk();
        let file = open();
        file.note(1, 60_000);
        disk.limit_capacity(Some(disk.used()));
        file.note(1, 0);
        file.note(2, 60_000);
        assert_eq!([1, 2, 3].map(|shard| file.ensure_saved(shard).is_ok()), [true, false, true]);

        disk.limit_capacity(None);
        file.ensure_saved(2).unwrap();
        assert_eq!(open().lag_ms(2), 61_000);
    }

    #[test]
    fn after_damage_a_shard_may_have_any_lag_until_it_is_noted() {
        let (disk, open) = disk();
        open().note(1, 60_000);
        assert!(disk.tamper(Path::new("/node/clocks.held"), |bytes| bytes[14] ^= 1));

        open().note(2, 0);
        assert_eq!([1, 2].map(|shard| open().lag_ms(shard)), [u64::MAX, 0]);
    }
}
