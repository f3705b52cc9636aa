//! How far each shard's log time was behind this node's wall clock when it was last known, kept across reboots.
//!
//! The newest deadlines of such a shard are dated in the past, so a cold start must stay as far behind. The file `clocks.held`
//! exists only once a shard has been held. It may overstate a lag, so that it is seldom written.

use crate::base::atomic_file::Kind;
use hapax_core::Lag;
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

/// The file, and what it has.
pub struct HeldFile {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    /// Then any shard may have any lag, for as long as this process runs.
    was_unreadable: bool,
    /// The lags by shard, ms; `None` until an unreadable file is replaced.
    saved: Mutex<Option<BTreeMap<u32, u64>>>,
}

impl HeldFile {
    /// Reads the file in `dir`.
    #[must_use]
    pub fn open(disk: Arc<dyn Disk>, dir: &Path) -> Self {
        let path = dir.join(FILE_NAME);
        let saved = KIND.load(disk.as_ref(), &path).map(Option::unwrap_or_default).inspect_err(|error| {
            tracing::warn!(file = %path.display(), %error, "cannot read how far log time was held");
        });
        Self { disk, path, was_unreadable: saved.is_err(), saved: Mutex::new(saved.ok()) }
    }

    /// How far a shard may have been behind, ms.
    #[must_use]
    pub fn lag_ms(&self, shard: u32) -> u64 {
        let saved = self.saved.lock().as_ref().and_then(|it| it.get(&shard).copied());
        if self.was_unreadable { u64::MAX } else { saved.unwrap_or(0) }
    }

    /// Notes the lags of these shards, ms. The others stay as they are.
    ///
    /// # Errors
    /// When the disk fails; nothing is noted then.
    pub fn note(&self, lags: impl IntoIterator<Item = (u32, u64)>) -> io::Result<()> {
        let before = self.saved.lock().clone();
        let mut held = before.clone().unwrap_or_default();
        for (shard, lag_ms) in lags {
            let most = lag_ms.saturating_add(lag_ms / 16 + Lag::HELD_MIN_MS);
            if lag_ms < Lag::HELD_MIN_MS {
                held.remove(&shard);
            } else if held.get(&shard).is_none_or(|saved| !(lag_ms..=most).contains(saved)) {
                held.insert(shard, lag_ms.saturating_add(MARGIN_MS));
            }
        }

        if before.as_ref() != Some(&held) {
            blocking(|| KIND.save(self.disk.as_ref(), &self.path, &held))?;
            *self.saved.lock() = Some(held);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_store::disk::SimDisk;

    fn disk() -> (SimDisk, impl Fn() -> HeldFile) {
        let disk = SimDisk::new();
        disk.create_dir(Path::new("/node")).unwrap();
        (disk.clone(), move || HeldFile::open(Arc::new(disk.clone()), Path::new("/node")))
    }

    #[test]
    fn a_lag_is_never_understated_and_ends_with_the_hold() {
        let (disk, open) = disk();
        open().note([(1, 4_999)]).unwrap();
        assert_eq!(disk.used(), 0, "nothing is held");

        let after = |lag_ms| {
            open().note([(1, lag_ms)]).unwrap();
            open().lag_ms(1)
        };
        open().note([(2, 60_000)]).unwrap();
        let lags = [160_000, 160_900, 150_000, 170_000, 100_000, 4_999].map(after);
        assert_eq!(lags, [161_000, 161_000, 161_000, 171_000, 101_000, 0]);
        assert_eq!(open().lag_ms(2), 61_000);
    }

    #[test]
    fn with_a_damaged_file_no_cold_start_jumps() {
        let (disk, open) = disk();
        open().note([(1, 60_000)]).unwrap();
        assert!(disk.tamper(Path::new("/node/clocks.held"), |bytes| bytes[14] ^= 1));

        let file = open();
        file.note([]).unwrap();
        assert_eq!(file.lag_ms(2), u64::MAX);
        assert_eq!(open().lag_ms(2), 0, "it is replaced");
    }
}
