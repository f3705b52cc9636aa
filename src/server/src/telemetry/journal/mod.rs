//! The journal of answers that leave nothing in their record, which `hapax explain` reads.
//!
//! Contract:
//! - [`Journal::take`] never waits for the disk, and ordinary answers cost it no lock.
//! - No error of the disk leaves this module. Lines that were dropped, not written or damaged are reported as gaps with
//!   every result.
//! - The files hold no key, payload or fingerprint. An address is a SipHash-128 under a random key of the node.
//! - The lines are never synced: a kill loses the last second, and less than half of the count of a repeated answer.
//!
//! | module | contains |
//! |---|---|
//! | `line` | which answers are notable, and how an answer is put into words |
//! | `priority` | which answers are kept, and which give way: imports have only a small share, and leave no gap beyond it |
//! | `recent` | the lines of the last minute, in which repeated answers are counted |
//! | `loss` | counts of the answers that were left out |
//! | `block`, `ring`, `writer` | the format, the files, and what is written to them when |
//! | `scan`, `order` | one node's lines for an address, and the order of those of all nodes |

mod block;
mod line;
mod loss;
mod order;
mod priority;
mod recent;
mod ring;
mod scan;
#[cfg(test)]
pub(super) mod tests;
mod writer;

pub(super) use line::{Line, is_shown};
pub use order::merge;

use super::metrics::{Families, Kind};
use super::moment::Moment;
use super::report::{Lines, Reach};
use crate::config::ExplainSection;
use hapax_core::Address;
use hapax_host::env::Env;
use hapax_raft::base::served::Served;
use hapax_store::disk::Disk;
use loss::Cause;
use parking_lot::Mutex;
use priority::Priority;
use recent::Recent;
use ring::Folder;
use scan::Scan;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use writer::{Figures, Writer};

/// After this time, a scan reads no further file and reports how far it got.
const SCAN_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a scan waits for an earlier one, and for a write.
const TURN_TIMEOUT: Duration = Duration::from_secs(1);

/// One node's journal.
pub struct Journal {
    node: String,
    /// `None` if the node keeps none.
    kept: Option<Kept>,
}

/// The locks are taken in the order of the fields.
struct Kept {
    folder: Folder,
    env: Env,
    scanning: Mutex<()>,
    writer: Mutex<Writer>,
    recent: Mutex<Recent>,
    /// A copy of the writer's, so that a scrape never waits for the disk.
    figures: Mutex<Figures>,
}

impl Journal {
    /// Opens the journal in `<data_dir>/explain`, and removes the files that exceed its size. It creates nothing before the
    /// first [`Journal::write`]. May block.
    #[must_use]
    pub fn open(
        section: &ExplainSection,
        disk: Arc<dyn Disk>,
        data_dir: &Path,
        reserve_bytes: u64,
        node: &str,
        env: &Env,
    ) -> Self {
        let (folder, node) = (Folder::new(disk, data_dir), node.to_owned());
        if section.bytes == 0 {
            if let Err(error) = folder.clear() {
                tracing::warn!(%error, "explain.bytes is 0, but the files of the journal could not be removed");
            }
            return Self { node, kept: None };
        }
        let writer = Writer::open(folder.clone(), section.bytes, reserve_bytes.saturating_mul(2), env);
        let kept = Kept {
            folder,
            env: env.clone(),
            scanning: Mutex::new(()),
            recent: Mutex::new(Recent::new(env.random_u64(), env.random_u64())),
            figures: Mutex::new(writer.figures()),
            writer: Mutex::new(writer),
        };
        Self { node, kept: Some(kept) }
    }

    /// Notes those of the answers that the journal keeps.
    pub fn take(&self, served: &[Served<'_>], now: Moment) {
        let Some(kept) = &self.kept else { return };
        let mut recent = None;
        for served in served {
            if let Some(priority) = Priority::of(served).filter(|_| is_shown(served)) {
                recent.get_or_insert_with(|| kept.recent.lock()).add(served, priority, now);
            }
        }
    }

    /// Writes the new lines; to be called each second. Blocks.
    pub fn write(&self, now: Moment) {
        self.flush(false, now);
    }

    /// Writes all that is left, and notes that the node stopped cleanly. Blocks.
    pub fn close(&self, now: Moment) {
        self.flush(true, now);
    }

    fn flush(&self, is_last: bool, now: Moment) {
        let Some(kept) = &self.kept else { return };
        let mut writer = kept.writer.lock();
        writer.is_closed |= is_last;
        let due = kept.recent.lock().take_due(writer.is_closed, now);
        writer.write(&due, now);
        *kept.figures.lock() = writer.figures();
    }

    /// The newest lines for an address, including those that are not written yet. Blocks; one scan runs at a time.
    #[must_use]
    pub fn lines(&self, address: &Address, now: Moment) -> Lines {
        let without = |since_ms, gaps| Lines {
            lines: Vec::new(),
            reach: Reach { node: self.node.clone(), since_ms, gaps },
        };
        let Some(kept) = &self.kept else { return without(None, Vec::new()) };
        match kept.scan(address) {
            Ok(scan) => scan.into_lines(&self.node),
            Err(why) => {
                without(Some(now.wall_ms), vec![format!("{why}, so its lines are missing: ask again")])
            }
        }
    }

    /// Adds the journal's metrics; they are all 0 if the node keeps none.
    pub fn scrape(&self, families: &mut Families) {
        let figures = self.kept.as_ref().map(|kept| *kept.figures.lock()).unwrap_or_default();
        let help = "Shows the size of the journal of answers that `hapax explain` reads.";
        families.single(Kind::Gauge, "hapax_explain_bytes", help, figures.bytes as f64);
        let help =
            "Is 1 while the journal of answers is paused, because free space is below twice the reserve.";
        families.single(Kind::Gauge, "hapax_explain_paused", help, f64::from(u8::from(figures.is_paused)));
        let help = "Counts the answers that the journal left out, by cause: flood (too many a second), no_room \
                    (it was paused) or disk (it failed or was too slow).";
        let sample =
            |cause: Cause| (vec![("cause", cause.name().to_owned())], figures.lost.of(cause).answers as f64);
        families.labelled(
            Kind::Counter,
            "hapax_explain_dropped_total",
            help,
            Cause::ALL.map(sample).into_iter(),
        );
    }
}

impl Kept {
    /// The error is the rest of a sentence that begins with the node's name.
    fn scan(&self, address: &Address) -> Result<Scan, &'static str> {
        let _turn = self.scanning.try_lock_for(TURN_TIMEOUT).ok_or("is busy explaining another key")?;
        // Under the writer's lock, each line and each loss is in memory or in these files.
        let writer = self.writer.try_lock_for(TURN_TIMEOUT).ok_or("is waiting for its disk")?;
        let (mut scan, files) = writer.begin_scan();
        let (lines, dropped) = self.recent.lock().of(address);
        drop(writer);
        scan.add_unwritten(lines, &dropped);
        let Some(files) = files else { return Ok(scan) };
        let started_ms = self.env.clock.boot_ms();
        let is_late =
            || Duration::from_millis(self.env.clock.boot_ms().saturating_sub(started_ms)) > SCAN_TIMEOUT;
        scan.read(&self.folder, &files, address, is_late);
        Ok(scan)
    }
}
