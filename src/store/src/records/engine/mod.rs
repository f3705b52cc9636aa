//! The interface to the storage engines.
//!
//! Contract, the same for all engines and verified by one conformance suite:
//! - A **space** is a named, ordered map of bytes; a shard's records and everything that must be consistent with them
//!   are in one space.
//! - [`EngineSpace::write_rows`] is atomic: after a crash, either all rows of a batch exist or none, and the surviving
//!   batches of a space are a prefix of those written.
//! - [`RecordEngine::sync`] makes every write that returned before it was called survive a power failure.
//! - A space exists until it is dropped, whatever was dropped or reopened before.
//! - [`EngineSpace::view`] includes every batch that returned before it and none that starts after it.
//! - Only records that had ended by the time given to [`EngineSpace::reclaim_before`] may be dropped or shrunk, so that
//!   a read by address, as of that time or later, returns the same as without reclaiming.
//! - Damage is an error ([`StoreError::Damaged`]), never a wrong row. A panic inside an engine counts as damage.
//!
//! Keys are either addresses in canonical form (first byte 0 or 1) or reserved keys (first byte [`RESERVED_FROM`] or
//! above), which are never reclaimed.

mod backlog;
mod config;
mod fjall;
mod floor;
mod guard;
pub(super) mod inspect;
mod journal;
mod memory;
mod merger;
mod merges;
mod meta;
pub(super) mod migrate;
pub(super) mod sled;
pub(super) mod unreadable;
pub(super) mod windows;

pub use self::config::EngineConfig;
pub use self::fjall::FjallEngine;
pub use self::guard::is_guarded;
pub use self::memory::MemoryEngine;
pub use self::merges::Merges;
pub use self::sled::SledEngine;
pub use self::windows::{WindowConfig, WindowStats};

use super::budget::Budget;
use super::error::StoreError;
use crate::codec::record::RowForm;
use bytes::Bytes;
use hapax_core::{Address, LogTime, Record};
use std::fmt::Debug;
use std::ops::Bound;
use std::path::Path;
use std::sync::Arc;

/// Keys that start with this byte or a higher one are not addresses.
pub const RESERVED_FROM: u8 = 0xF0;

/// One row of a batch: a key, and its new value or its removal.
pub type BatchRow = (Bytes, Option<Bytes>);

/// The size of a key and its value.
#[must_use]
pub fn row_bytes((key, value): &BatchRow) -> usize {
    key.len() + value.as_ref().map_or(0, Bytes::len)
}

/// Rows of a view, in key order; ends after the first error.
pub type Rows = Box<dyn Iterator<Item = Result<(Bytes, Bytes), StoreError>> + Send>;

/// A storage engine: several spaces with a common sync.
pub trait RecordEngine: Send + Sync + Debug {
    /// Opens a space, creating it if needed. A created space is durable after the next [`RecordEngine::sync`].
    ///
    /// # Errors
    /// Any error of the engine.
    fn space(&self, name: &str) -> Result<Arc<dyn EngineSpace>, StoreError>;

    /// The names of all spaces.
    ///
    /// # Errors
    /// Any error of the engine.
    fn space_names(&self) -> Result<Vec<String>, StoreError>;

    /// Drops a space and everything in it. Views of it stay readable until they are dropped.
    ///
    /// # Errors
    /// Any error of the engine; succeeds if the space does not exist.
    fn drop_space(&self, name: &str) -> Result<(), StoreError>;

    /// Makes every write that has returned durable.
    ///
    /// # Errors
    /// The state of the disk is unknown after an error: never retry.
    fn sync(&self) -> Result<(), StoreError>;

    /// Checks whether one of the engine's own threads has failed, which is not reported otherwise. Cheap.
    ///
    /// # Errors
    /// Any error of the engine; it then accepts no more writes.
    fn check(&self) -> Result<(), StoreError> {
        Ok(())
    }

    /// For engines with a journal that keeps old rows until it is full: replaces it, in the background, if the disk has room.
    ///
    /// # Errors
    /// As for [`EngineSpace::write_rows`].
    fn renew_journal(&self) -> Result<(), StoreError> {
        Ok(())
    }

    /// Bytes on disk (or in memory, if there is no disk), for metrics.
    fn size_bytes(&self) -> u64;
}

/// One ordered map of an engine. A handle may be used from many threads, but only one may write at a time.
pub trait EngineSpace: Send + Sync + Debug {
    /// The value of a key.
    ///
    /// # Errors
    /// [`StoreError::Damaged`] if the stored value is unreadable.
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError>;

    /// Writes one atomic batch of about `bytes`; the size determines how it is written. Keys must be strictly
    /// ascending.
    ///
    /// # Errors
    /// [`StoreError::Pinned`] if an engine without versions has an open view: nothing was written. After any other
    /// error it is unknown what was written.
    fn write_rows(&self, rows: &mut dyn Iterator<Item = BatchRow>, bytes: usize) -> Result<(), StoreError>;

    /// How its records are to be encoded.
    fn row_form(&self) -> RowForm {
        RowForm::Plain
    }

    /// Whether a batch would now wait for merges.
    fn is_backlogged(&self) -> bool {
        false
    }

    /// Writes one atomic batch from a slice.
    ///
    /// # Errors
    /// As for [`EngineSpace::write_rows`].
    fn write(&self, rows: &[BatchRow]) -> Result<(), StoreError> {
        let bytes = rows.iter().map(row_bytes).sum();
        if rows.is_empty() { Ok(()) } else { self.write_rows(&mut rows.iter().cloned(), bytes) }
    }

    /// A consistent view. Cheap if the engine keeps versions; otherwise it blocks the writes of this space until it is
    /// dropped.
    ///
    /// # Errors
    /// Any error of the engine.
    fn view(&self) -> Result<Arc<dyn EngineView>, StoreError>;

    /// Allows reclaiming records that have ended by `time`. Never goes backwards.
    fn reclaim_before(&self, time: LogTime);

    /// For engines that do not reclaim by themselves: examines up to `rows_max` rows after `after`, reclaims what is
    /// allowed, and returns where to resume; `None` at the end (and always for an engine that reclaims by itself).
    ///
    /// # Errors
    /// As for [`EngineSpace::write_rows`].
    fn sweep(&self, after: Option<Bytes>, rows_max: usize) -> Result<Option<Bytes>, StoreError>;

    /// For engines that reclaim only while merging: rewrites all rows, without those that may be reclaimed, so that
    /// their space is freed even if there are no writes. Takes correspondingly long, concurrently with reads and
    /// batches; other engines do nothing.
    ///
    /// # Errors
    /// Any error of the engine; no row is lost.
    fn compact(&self) -> Result<(), StoreError> {
        Ok(())
    }

    /// Bytes on disk, if [`EngineSpace::compact`] does anything.
    fn size_bytes(&self) -> u64 {
        0
    }

    /// The bytes that [`EngineSpace::compact`] rewrites at once, and of which the live ones exist twice meanwhile.
    fn rewritten_bytes(&self) -> u64 {
        self.size_bytes()
    }

    /// For engines that merge: the maximum number of bytes that the next merge of this space may write. Fast, but may
    /// wait for the disk.
    fn merge_bytes(&self) -> u64 {
        0
    }

    /// Frees the disk space of the files that merges of any space have replaced since. It adds a table to this space, so
    /// call it on a small one.
    ///
    /// # Errors
    /// As for [`EngineSpace::write_rows`].
    fn release_replaced(&self) -> Result<(), StoreError> {
        Ok(())
    }

    /// For engines with a memtable: turns it into a table if it is larger than `bytes_max`.
    ///
    /// # Errors
    /// As for [`EngineSpace::write_rows`].
    fn limit_memtable(&self, _bytes_max: usize) -> Result<(), StoreError> {
        Ok(())
    }

    /// Up to `keys_max` keys that split the space into parts of about the same size; none if they are unknown.
    fn parts(&self, _keys_max: usize) -> Vec<Bytes> {
        Vec::new()
    }

    /// Whether a window may have a row for an address. Never waits for the disk. A row that leaves the
    /// [unsealed rows](EngineView::unsealed_rows) is covered by every later call.
    fn may_have_sealed(&self, _address: &[u8]) -> bool {
        false
    }

    /// For a space with windows: about how many rows are not in those. Never waits for the disk.
    fn unsealed_rows(&self) -> Option<u64> {
        None
    }

    /// The state of its windows. Never waits for the disk.
    fn window_stats(&self) -> WindowStats {
        WindowStats::default()
    }

    /// A way to fill the space, while it is empty, that is faster than batches; `None` if there is none.
    fn loader(&self) -> Option<Box<dyn Loader>> {
        None
    }
}

/// Fills an empty space with records. They exist only after [`Loader::finish`].
pub trait Loader: Send {
    /// Adds a record; addresses must ascend.
    ///
    /// # Errors
    /// Any error of the engine.
    fn add(&mut self, address: &Address, record: &Record) -> Result<(), StoreError>;

    /// Makes the records visible and durable. They are those of this log time.
    ///
    /// # Errors
    /// Any error of the engine.
    fn finish(self: Box<Self>, time: LogTime) -> Result<(), StoreError>;
}

/// A consistent view of one space.
pub trait EngineView: Send + Sync {
    /// The value of a key in this view.
    ///
    /// # Errors
    /// As for [`EngineSpace::get`].
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError>;

    /// The rows between two bounds. The iterator keeps the view alive.
    fn rows(&self, from: Bound<&[u8]>, to: Bound<&[u8]>) -> Rows;

    /// The records from a bound on that are in no window.
    fn unsealed_rows(&self, from: Bound<&[u8]>) -> Rows {
        self.rows(from, Bound::Excluded(ADDRESSES_END))
    }
}

/// The storage engine for the records.
#[derive(Clone, Debug)]
pub enum EngineKind {
    /// The default.
    Fjall,
    /// See the decision record for its costs, and why it is not the default.
    Sled,
    /// In memory, for tests and the simulator. The instance outlives the store opened on it, as a disk outlives a
    /// process.
    Memory(MemoryEngine),
}

/// Opens an engine in a directory that no other code uses. Its merges wait for space according to `merges`. The
/// `needed` spaces hold records that no log may have any more; an engine that has confused its spaces looks for these.
///
/// # Errors
/// [`StoreError::Damaged`] if the files cannot be opened; [`StoreError::Version`] if a later version wrote them.
pub fn open_engine(
    kind: &EngineKind,
    dir: &Path,
    config: &EngineConfig,
    merges: &Arc<Merges>,
    needed: &[String],
) -> Result<Arc<dyn RecordEngine>, StoreError> {
    open_engine_within(kind, dir, config, merges, needed, Budget::new(usize::MAX))
}

/// Like [`open_engine`]; the filters of windows take their memory from `budget`.
pub(super) fn open_engine_within(
    kind: &EngineKind,
    dir: &Path,
    config: &EngineConfig,
    merges: &Arc<Merges>,
    needed: &[String],
    budget: Arc<Budget>,
) -> Result<Arc<dyn RecordEngine>, StoreError> {
    Ok(match kind {
        EngineKind::Fjall => Arc::new(FjallEngine::open(dir, config, Arc::clone(merges), needed, budget)?),
        EngineKind::Sled => Arc::new(SledEngine::open(dir, config)?),
        EngineKind::Memory(engine) => Arc::new(engine.clone()),
    })
}

/// The first key that is not an address: the end of a scan of records.
pub(crate) const ADDRESSES_END: &[u8] = &[RESERVED_FROM];
