//! The default engine: one log-structured merge tree for each shard, with a shared journal.
//!
//! Its characteristics:
//! - A space is one keyspace; if it has `windows`, the keyspace is their head. A small batch is one journal record with a checksum; recovery drops a torn one. It stays
//!   in a memtable until that is large enough to become a table.
//! - A large batch becomes a table directly, bypassing journal and memtable: its rows are written once instead of twice
//!   and need no skip list. To keep batches in order, the memtable is turned into a table first. Such a batch is
//!   durable as soon as it is written. If too many tables pile up, it waits (see `backlog`). A thread of the store keeps
//!   the merges going (see `merger`).
//! - Compactions reclaim space with a filter, up to the log time of the tables (see `floor`). The filter returns
//!   `Remove` (a tombstone), never `Destroy`, which would make an older version of the row reappear.
//! - After damage to a journal block, fjall would open silently and cut everything after it; it would also delete
//!   whatever a damaged manifest does not name. Its files are therefore inspected first (see `inspect`).
//! - When it opens, fjall would use the ids of dropped keyspaces and old sequence numbers again, and later delete a
//!   keyspace because of that. Both are continued explicitly (see `meta`).
//! - `clear()` is not used; to empty a space, it is dropped and created under a new name.
//! - A commit may stall for a long time behind compactions, so only the background writer commits.
//! - Rows are passed and returned as views of shared buffers, not copied; keeping one for long keeps its whole buffer
//!   or block in memory.
//! - If a flush or a compaction finishes while a batch is being applied to the memtable, the rows applied so far become
//!   visible, and a snapshot taken then would contain part of the batch. While a space is being written, its views
//!   therefore show the state before the batch.
//! - Merges rewrite what they read, and replaced files stay on disk until a memtable is flushed through the database's
//!   housekeeping, which large batches never do. See `merges`.
//! - Ingestion flushes the memtable by itself, without notifying the database's housekeeping, so the journal would grow
//!   without limit. The memtable is therefore handed to the flush threads first.

mod head;
mod reclaim;

pub(super) use head::SMALL_JOB_BYTES;

use super::backlog::{self, Way};
use super::floor::Floor;
use super::guard::guarded;
use super::inspect::inspect;
use super::journal;
use super::merger::{Merged, Merger};
use super::merges::Merges;
use super::meta;
use super::windows::{Rewriter, WindowConfig, WindowStats, WindowedSpace};
use super::{ADDRESSES_END, BatchRow, EngineConfig, EngineSpace, EngineView, RecordEngine, Rows};
use crate::disk::is_unreadable;
use crate::records::budget::Budget;
use crate::records::catalog::CATALOG;
use crate::records::error::StoreError;
use crate::records::keys;
use bytes::Bytes;
use fjall::compaction::Leveled;
use fjall::config::PartitioningPolicy;
use fjall::{
    AbstractTree, Database, DatabaseBuilder, Keyspace, KeyspaceCreateOptions, PersistMode, Readable, Snapshot,
};
use hapax_core::LogTime;
use parking_lot::Mutex;
use reclaim::ReclaimFactory;
use std::collections::HashMap;
use std::ops::Bound;
use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The number of a space's tables that are merged into the next level together. Each merge rewrites the overlapping
/// part of that level, so few large merges write less than many small ones; but a read must check the filter of each
/// table.
const MERGED_TABLES: u8 = 16;

/// The maximum number of tables in one merge of deeper levels: fjall limits the part from the target level to 50, and the
/// part from the level above is about a tenth of that.
const DEEP_TABLES_MAX: u64 = 55;

/// The fjall engine.
pub struct FjallEngine {
    /// Dropped first: the database waits for its merges when it is closed, so waiting merges must end before.
    merger: Merger,
    rewriter: Rewriter,
    /// Held while a space is opened or dropped. One with windows is open only once, and a dropped one is not created again.
    opening: Mutex<()>,
    windows: Option<WindowConfig>,
    budget: Arc<Budget>,
    database: Database,
    memtable_bytes: u64,
    table_bytes_min: usize,
    merged_table_bytes: u64,
    floors: Floors,
    merges: Arc<Merges>,
}

/// For each space, the log time by which a row must have ended for compaction to reclaim it.
type Floors = Arc<Mutex<HashMap<String, Arc<Floor>>>>;

fn floor(floors: &Floors, name: &str) -> Arc<Floor> {
    Arc::clone(floors.lock().entry(name.to_owned()).or_default())
}

impl std::fmt::Debug for FjallEngine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("FjallEngine").finish_non_exhaustive()
    }
}

impl FjallEngine {
    /// Opens or creates the database in `dir`; for `needed`, see [`super::open_engine`].
    ///
    /// # Errors
    /// [`StoreError::Damaged`] if it cannot be recovered; [`StoreError::Version`] if it has another format;
    /// [`StoreError::Io`] on a disk error.
    pub(super) fn open(
        dir: &Path,
        config: &EngineConfig,
        merges: Arc<Merges>,
        needed: &[String],
        budget: Arc<Budget>,
    ) -> Result<Self, StoreError> {
        let floors = Floors::default();
        let for_filters = (Arc::clone(&floors), Arc::clone(&merges));
        let builder = Database::builder(dir)
            .cache_size(config.block_cache_bytes)
            .max_cached_files(Some(config.open_files))
            .max_journaling_size(config.journal_bytes.max(64 << 20))
            .worker_threads_unchecked(config.worker_threads)
            .with_compaction_filter_factories(Arc::new(move |name| {
                let (floors, merges) = &for_filters;
                let merges = AssertUnwindSafe(Arc::clone(merges));
                let (name, floor) = (name.to_owned(), AssertUnwindSafe(floor(floors, name)));
                Some(Arc::new(ReclaimFactory { name, floor, merges }))
            }));
        let database = open_database(dir, builder, needed)?;
        let merger = match config.worker_threads {
            0 => Merger::idle(Arc::clone(&merges)),
            _ => Merger::start(database.clone(), Arc::clone(&merges))?,
        };
        let windows = config.windows.filter(|_| config.worker_threads > 0);
        let rewriter = match windows {
            None => Rewriter::idle(Arc::clone(&merges)),
            Some(_) => Rewriter::start(Arc::clone(&merges))?,
        };
        let EngineConfig { memtable_bytes, table_bytes_min, merged_table_bytes, .. } = *config;
        let opening = Mutex::default();
        Ok(Self {
            merger,
            rewriter,
            opening,
            windows,
            budget,
            database,
            memtable_bytes,
            table_bytes_min,
            merged_table_bytes,
            floors,
            merges,
        })
    }
}

/// Opens the database in `dir`; the only way to do so without losing data.
pub(super) fn open_database(
    dir: &Path,
    builder: DatabaseBuilder<Database>,
    needed: &[String],
) -> Result<Database, StoreError> {
    inspect(dir)?;
    meta::prepare(dir, needed)?;
    guarded("open the database", || {
        let failed = |error| failed_to_read("open the database", error);
        let database = builder.open().map_err(failed)?;
        // A snapshot taken before the first change makes fjall forget other open snapshots, and then drop their tables
        // (`snapshot_tracker.rs`, `gc`: 0 means none). Changes are therefore numbered from 1.
        let mut next = database.seqno().max(1);
        // Without a journal, fjall does not look at the sequence numbers of the tables.
        for name in database.list_keyspace_names() {
            let keyspace = database.keyspace(&name, KeyspaceCreateOptions::default).map_err(failed)?;
            next = next.max(keyspace.tree.get_highest_seqno().map_or(0, |highest| highest + 1));
        }
        database.supervisor.seqno.fetch_max(next);
        database.supervisor.snapshot_tracker.set(next);
        Ok(database)
    })
}

/// The maximum number of bytes that the next merge may write in a space with these level sizes.
///
/// All new tables are merged into the first non-empty level below, unless that is the only one and is full: then they
/// start a new level. Deeper levels are merged in parts.
fn largest_merge(levels: &[u64], table_bytes: u64) -> u64 {
    let full_bytes = u64::from(MERGED_TABLES) * table_bytes;
    let Some((new, merged)) = levels.split_first() else { return 0 };
    let mut merged = merged.iter().copied().filter(|bytes| *bytes > 0);
    let first = merged.next().unwrap_or(0);
    let has_deeper = merged.next().is_some();
    let met = if has_deeper || first <= full_bytes { first } else { 0 };
    let part = if has_deeper || first > full_bytes { DEEP_TABLES_MAX * table_bytes } else { 0 };
    (new + met).max(part).min(levels.iter().sum())
}

/// Like [`failed`], for reads: data that the disk cannot read counts as damaged.
pub(super) fn failed_to_read(doing: &'static str, error: fjall::Error) -> StoreError {
    match error {
        fjall::Error::Io(error) | fjall::Error::Storage(fjall::LsmError::Io(error))
            if is_unreadable(&error) =>
        {
            StoreError::damaged(doing, error)
        }
        other => failed(doing, other),
    }
}

/// Distinguishes disk errors from damaged files.
fn failed(doing: &'static str, error: fjall::Error) -> StoreError {
    match error {
        fjall::Error::Io(error) if !reads_garbage(&error) => StoreError::io(doing, error),
        fjall::Error::Storage(fjall::LsmError::Io(error)) if !reads_garbage(&error) => {
            StoreError::io(doing, error)
        }
        fjall::Error::Poisoned => StoreError::io(doing, "an earlier write or sync failed"),
        fjall::Error::Locked => StoreError::io(doing, "another process holds the database"),
        fjall::Error::KeyspaceDeleted => StoreError::Closed,
        other => StoreError::damaged(doing, other),
    }
}

/// I/O errors by which a decoder reports a malformed file.
fn reads_garbage(error: &std::io::Error) -> bool {
    use std::io::ErrorKind::{InvalidData, InvalidInput, NotFound, UnexpectedEof};
    matches!(error.kind(), InvalidData | InvalidInput | NotFound | UnexpectedEof)
}

impl RecordEngine for FjallEngine {
    fn space(&self, name: &str) -> Result<Arc<dyn EngineSpace>, StoreError> {
        let _only_once = self.opening.lock();
        if let Some(space) = self.rewriter.get(name) {
            return Ok(space);
        }
        let options = || {
            KeyspaceCreateOptions::default()
                .max_memtable_size(self.memtable_bytes)
                .index_block_partitioning_policy(PartitioningPolicy::new([false, true]))
                .filter_block_partitioning_policy(PartitioningPolicy::new([false, true]))
                .compaction_strategy(Arc::new(
                    Leveled::default()
                        .with_l0_threshold(MERGED_TABLES)
                        .with_table_target_size(self.merged_table_bytes),
                ))
        };
        let is_new = !self.database.keyspace_exists(name);
        let keyspace = guarded("open a keyspace", || {
            self.database.keyspace(name, options).map_err(|error| failed_to_read("open a keyspace", error))
        })?;
        if is_new {
            meta::sync_entry(keyspace.path()).map_err(|error| StoreError::io("create a keyspace", error))?;
        }
        let head = FjallSpace {
            merged: self.merger.add(name, &keyspace),
            database: self.database.clone(),
            keyspace,
            floor: floor(&self.floors, name),
            table_bytes_min: self.table_bytes_min,
            merged_table_bytes: self.merged_table_bytes,
            merges: Arc::clone(&self.merges),
            is_in_memtable: AtomicBool::new(true),
            commit: Mutex::default(),
            before_batch: Mutex::default(),
        };
        if self.windows.is_none() && !WindowedSpace::is_head(&head) {
            return Ok(Arc::new(head));
        }

        let space = WindowedSpace::open(name, head, self.windows, Arc::clone(&self.budget))?;
        self.rewriter.add(&space);
        Ok(space)
    }

    fn space_names(&self) -> Result<Vec<String>, StoreError> {
        Ok(self.database.list_keyspace_names().iter().map(|name| name.to_string()).collect())
    }

    fn drop_space(&self, name: &str) -> Result<(), StoreError> {
        let _not_opened_meanwhile = self.opening.lock();
        if !self.database.keyspace_exists(name) {
            return Ok(());
        }
        self.rewriter.remove(name);
        guarded("drop a keyspace", || {
            let keyspace = self
                .database
                .keyspace(name, KeyspaceCreateOptions::default)
                .map_err(|error| failed("open a keyspace", error))?;
            self.database.delete_keyspace(keyspace).map_err(|error| failed("drop a keyspace", error))
        })?;
        self.floors.lock().remove(name);
        self.merger.remove(name);
        Ok(())
    }

    fn sync(&self) -> Result<(), StoreError> {
        guarded("sync the journal", || {
            self.database.persist(PersistMode::SyncAll).map_err(|error| failed("sync the journal", error))
        })
    }

    fn check(&self) -> Result<(), StoreError> {
        self.merges.check()?;
        guarded("look at the database", || {
            self.database.persist(PersistMode::Buffer).map_err(|error| failed("look at the database", error))
        })
    }

    fn renew_journal(&self) -> Result<(), StoreError> {
        let _none_dropped_meanwhile = self.opening.lock();
        let has_room = self.merges.job_room().1 >= journal::RENEWAL_BYTES && !self.merges.is_short();
        if self.windows.is_none() || !has_room || !self.database.keyspace_exists(CATALOG) {
            return Ok(());
        }
        guarded("renew the journal", || {
            let catalog = self.database.keyspace(CATALOG, KeyspaceCreateOptions::default);
            let renewed = catalog.and_then(|catalog| journal::renew(&self.database, &catalog));
            renewed.map_err(|error| failed("renew the journal", error))
        })
    }

    fn size_bytes(&self) -> u64 {
        guarded("measure the database", || {
            self.database.disk_space().map_err(|error| failed("measure the database", error))
        })
        .map_or(0, |bytes| bytes + self.rewriter.size_bytes())
    }
}

/// One keyspace, with a single writer.
pub(super) struct FjallSpace {
    merged: Arc<Merged>,
    database: Database,
    keyspace: Keyspace,
    floor: Arc<Floor>,
    merges: Arc<Merges>,
    /// The minimum size of a batch that becomes a table, bytes.
    table_bytes_min: usize,
    merged_table_bytes: u64,
    /// Whether the memtable may contain rows, as it may after a start.
    is_in_memtable: AtomicBool,
    /// Held while a batch is written.
    commit: Mutex<()>,
    /// The state before the batch that is being written. Never held for long.
    before_batch: Mutex<Option<Snapshot>>,
}

impl std::fmt::Debug for FjallSpace {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("FjallSpace").finish_non_exhaustive()
    }
}

impl EngineSpace for FjallSpace {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        guarded("read a row", || {
            let value = self.keyspace.get(key).map_err(|error| failed_to_read("read a row", error))?;
            Ok(value.map(Bytes::from))
        })
    }

    fn write_rows(&self, rows: &mut dyn Iterator<Item = BatchRow>, bytes: usize) -> Result<(), StoreError> {
        guarded("write a batch", || {
            let _one_at_a_time = self.commit.lock();
            let is_table = self.becomes_table(bytes)?;
            *self.before_batch.lock() = Some(self.database.snapshot());
            let written = if is_table { self.write_table(rows) } else { self.write_journaled(rows) };
            // After a failed write, it is unknown which rows are visible: views keep showing the state before it.
            if written.is_ok() {
                *self.before_batch.lock() = None;
            }
            written.map_err(|error| failed("write a batch", error))
        })
    }

    fn is_backlogged(&self) -> bool {
        self.way(0) == Way::Wait
    }

    fn view(&self) -> Result<Arc<dyn EngineView>, StoreError> {
        let snapshot = guarded("open a view", || {
            let before_batch = self.before_batch.lock();
            Ok(before_batch.clone().unwrap_or_else(|| self.database.snapshot()))
        })?;
        Ok(Arc::new(FjallView { snapshot, keyspace: self.keyspace.clone() }))
    }

    fn reclaim_before(&self, time: LogTime) {
        if let Some(last) = self.keyspace.tree.get_highest_seqno() {
            self.floor.reach(last, time);
        }
        self.look_at_tables();
    }

    fn sweep(&self, _after: Option<Bytes>, _rows_max: usize) -> Result<Option<Bytes>, StoreError> {
        Ok(None)
    }

    fn compact(&self) -> Result<(), StoreError> {
        let _no_steps = self.merged.hold();
        guarded("compact a keyspace", || {
            let compacted = self
                .write_tables()
                .and_then(|()| self.keyspace.major_compact())
                // Replaced files are deleted when the next memtable is flushed.
                .and_then(|()| self.flush());
            compacted.map_err(|error| failed("compact a keyspace", error))
        })
    }

    fn size_bytes(&self) -> u64 {
        self.keyspace.disk_space()
    }

    fn merge_bytes(&self) -> u64 {
        let levels: Vec<u64> =
            self.keyspace.tree.current_version().iter_levels().map(|level| level.size()).collect();
        largest_merge(&levels, self.merged_table_bytes)
    }

    fn release_replaced(&self) -> Result<(), StoreError> {
        // The last rows of a merge pass before its tables take effect, and an open view keeps all old files alive.
        let is_in_use = self.database.active_compactions() > 0
            || self.database.supervisor.snapshot_tracker.open_snapshots() > 0;
        if is_in_use || !self.merges.take_replaced() {
            return Ok(());
        }

        let snapshots = &self.database.supervisor.snapshot_tracker;
        let after_merges = snapshots.get();
        guarded("release replaced tables", || {
            self.flush().map_err(|error| failed("release replaced tables", error))
        })?;

        // A view that was opened meanwhile has kept them.
        if snapshots.get_seqno_safe_to_gc() < after_merges {
            self.merges.keep_replaced();
        }
        Ok(())
    }

    fn limit_memtable(&self, bytes_max: usize) -> Result<(), StoreError> {
        if self.keyspace.tree.active_memtable().size() <= bytes_max as u64 {
            return Ok(());
        }
        guarded("flush a memtable", || {
            let _one_at_a_time = self.commit.lock();
            self.keyspace.rotate_memtable().map(drop).map_err(|error| failed("flush a memtable", error))
        })
    }

    fn window_stats(&self) -> WindowStats {
        WindowStats { is_unconverted: true, ..WindowStats::default() }
    }

    fn parts(&self, keys_max: usize) -> Vec<Bytes> {
        let version = self.keyspace.tree.current_version();
        let step = version.table_count().div_ceil(keys_max.max(1)).max(1);
        let first_keys = version.iter_tables().step_by(step).map(|table| table.metadata.key_range.min());
        first_keys.map(|key| Bytes::copy_from_slice(key)).collect()
    }
}

impl FjallSpace {
    /// Hands the memtable to the flush threads, which also delete journals and files that no view needs any more. They
    /// only do this if there is something to flush, so one reserved row is rewritten unchanged.
    fn flush(&self) -> fjall::Result<()> {
        let _one_at_a_time = self.commit.lock();
        // The iterator is a view, which would keep the files.
        let row = self.keyspace.range(ADDRESSES_END..).next().map(fjall::Guard::into_inner).transpose()?;
        if let Some((key, value)) = row {
            self.keyspace.insert(key, value)?;
            self.keyspace.rotate_memtable()?;
            self.is_in_memtable.store(false, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Turns everything in memory into tables, so that ended records can be reclaimed. The applied position is
    /// rewritten as a table of its own, which flushes all changes before it.
    fn write_tables(&self) -> fjall::Result<()> {
        let _one_at_a_time = self.commit.lock();
        if let Some(position) = self.keyspace.get(keys::META)?.filter(|_| !self.is_backlogged()) {
            let row = (Bytes::from_static(keys::META), Some(Bytes::from(position)));
            self.write_table(&mut std::iter::once(row))?;
            self.look_at_tables();
        }
        Ok(())
    }

    fn look_at_tables(&self) {
        if let Some(last) = self.keyspace.tree.get_highest_persisted_seqno() {
            self.floor.tables_have(last);
        }
    }

    fn way(&self, bytes: usize) -> Way {
        backlog::way(self.keyspace.tree.l0_run_count(), bytes >= self.table_bytes_min, self.merges.is_short())
    }

    /// Whether a batch bypasses the journal. Waits while merges are far behind.
    fn becomes_table(&self, bytes: usize) -> Result<bool, StoreError> {
        loop {
            match self.way(bytes) {
                Way::Table => return Ok(true),
                Way::Journal => return Ok(false),
                Way::Wait => self.merges.pause(),
            }

            // Returns an error if the engine has failed.
            self.merges.check()?;
            self.database.persist(PersistMode::Buffer).map_err(|error| failed("write a batch", error))?;
        }
    }

    /// Writes a batch to the journal and the memtable.
    fn write_journaled(&self, rows: &mut dyn Iterator<Item = BatchRow>) -> fjall::Result<()> {
        self.is_in_memtable.store(true, Ordering::Relaxed);
        let mut batch = fjall::OwnedWriteBatch::with_capacity(self.database.clone(), rows.size_hint().0);
        for (key, value) in rows {
            match value {
                Some(value) => batch.insert(&self.keyspace, key, value),
                None => batch.remove(&self.keyspace, key),
            }
        }
        batch.commit()
    }

    /// Writes a batch as one or a few tables, which take effect together.
    fn write_table(&self, rows: &mut dyn Iterator<Item = BatchRow>) -> fjall::Result<()> {
        if self.is_in_memtable.load(Ordering::Relaxed) {
            self.keyspace.rotate_memtable()?;
            self.is_in_memtable.store(false, Ordering::Relaxed);
        }
        let mut ingestion = self.keyspace.start_ingestion()?;
        for (key, value) in rows {
            match value {
                Some(value) => ingestion.write(key, value)?,
                None => ingestion.write_tombstone(key)?,
            }
        }
        ingestion.finish()
    }
}

/// A snapshot of the database, limited to one keyspace.
struct FjallView {
    snapshot: Snapshot,
    keyspace: Keyspace,
}

impl EngineView for FjallView {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        guarded("read a row", || {
            let value = self
                .snapshot
                .get(&self.keyspace, key)
                .map_err(|error| failed_to_read("read a row", error))?;
            Ok(value.map(Bytes::from))
        })
    }

    fn rows(&self, from: Bound<&[u8]>, to: Bound<&[u8]>) -> Rows {
        let mut inner = None;
        let (snapshot, keyspace) = (self.snapshot.clone(), self.keyspace.clone());
        let own = |bound: Bound<&[u8]>| bound.map(<[u8]>::to_vec);
        let range = (own(from), own(to));
        let mut over = false;
        Box::new(std::iter::from_fn(move || {
            if over {
                return None;
            }
            let row = guarded("scan rows", || {
                let rows =
                    inner.get_or_insert_with(|| snapshot.range::<Vec<u8>, _>(&keyspace, range.clone()));
                let Some(row) = rows.next() else { return Ok(None) };
                let (key, value) = row.into_inner().map_err(|error| failed_to_read("scan rows", error))?;
                Ok(Some((Bytes::from(key), Bytes::from(value))))
            });
            over = !matches!(row, Ok(Some(_)));
            row.transpose()
        }))
    }
}

#[cfg(test)]
mod tests;
