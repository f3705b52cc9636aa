//! What windows need of the keyspace that is their head.

use super::{FjallSpace, failed, failed_to_read};
use crate::records::engine::floor::Floor;
use crate::records::engine::guard::guarded;
use crate::records::engine::merges::{Merges, without_waiting};
use crate::records::engine::{BatchRow, backlog};
use crate::records::error::StoreError;
use bytes::Bytes;
use fjall::{AbstractTree as _, Keyspace};
use std::ops::Bound;

/// A job of the windows may write this much below what merges leave free, such as a few tombstones: it may free far more.
pub(in crate::records::engine) const SMALL_JOB_BYTES: u64 = 1 << 20;

impl FjallSpace {
    pub(in crate::records::engine) fn keyspace(&self) -> &Keyspace {
        &self.keyspace
    }

    pub(in crate::records::engine) fn floor(&self) -> &Floor {
        &self.floor
    }

    pub(in crate::records::engine) fn merges(&self) -> &Merges {
        &self.merges
    }

    pub(in crate::records::engine) fn waiting_tables(&self) -> usize {
        self.keyspace.tree.l0_run_count()
    }

    /// Like [`Merges::job_room`]; `None` if no job could end, because that turns the memtable and the list into tables. A
    /// failed write of those stops the engine.
    pub(in crate::records::engine) fn room_for_job(&self) -> Option<(u64, u64)> {
        let memtable_bytes = self.keyspace.tree.active_memtable().size();
        let can_end = self.merges.free_bytes() >= memtable_bytes + 2 * SMALL_JOB_BYTES
            && self.waiting_tables() < backlog::LIST_TABLES_MAX;
        let (room_bytes, spare_bytes) = self.merges.job_room();
        can_end.then(|| (room_bytes.saturating_sub(memtable_bytes).max(SMALL_JOB_BYTES), spare_bytes))
    }

    /// The highest key between two bounds.
    pub(in crate::records::engine) fn last_key(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
    ) -> Result<Option<Bytes>, StoreError> {
        guarded("read a row", || {
            let last =
                self.keyspace.range::<&[u8], _>((from, to)).next_back().map(fjall::Guard::key).transpose();
            Ok(last.map_err(|error| failed_to_read("read a row", error))?.map(Bytes::from))
        })
    }

    /// At least about the size of the rows from one key up to another.
    pub(in crate::records::engine) fn bytes_between(&self, from: &[u8], to: &[u8]) -> u64 {
        let version = self.keyspace.tree.current_version();
        let tables = version.iter_tables().map(|table| &table.metadata);
        let meeting =
            tables.filter(|table| **table.key_range.min() < *to && **table.key_range.max() >= *from);
        meeting.map(|table| table.file_size).sum::<u64>() + self.keyspace.tree.active_memtable().size()
    }

    /// Writes a row as a table of its own. It is durable then, with every earlier batch, whatever happens to the journal.
    /// It waits for no merge: the caller has checked [`FjallSpace::room_for_job`].
    pub(in crate::records::engine) fn write_as_table(&self, row: BatchRow) -> Result<(), StoreError> {
        guarded("write a table", || {
            let _one_at_a_time = self.commit.lock();
            if self.before_batch.lock().is_some() {
                return Err(StoreError::io("write a table", "an earlier write failed"));
            }
            self.write_table(&mut std::iter::once(row)).map_err(|error| failed("write a table", error))
        })?;
        self.look_at_tables();
        Ok(())
    }

    /// Drops the tables that lie within ranges of moved rows. If it `merges`, it then rewrites the others without such rows.
    /// It does not wait for disk space, which only other jobs of this thread might free.
    pub(in crate::records::engine) fn drop_ranges(
        &self,
        ranges: impl IntoIterator<Item = (Bound<Vec<u8>>, Bound<Vec<u8>>)>,
        merges: bool,
    ) -> Result<(), StoreError> {
        let _no_steps = self.merged.hold();
        let drop_all = || {
            ranges.into_iter().try_for_each(|range| self.keyspace.tree.drop_range(range))?;
            if merges {
                without_waiting(|| self.keyspace.major_compact())?;
            }
            // Replaced files are deleted when the next memtable is flushed.
            if self.waiting_tables() < backlog::THROTTLED_TABLES_MIN { self.flush() } else { Ok(()) }
        };
        guarded("drop sealed rows", || drop_all().map_err(|error| failed("drop sealed rows", error)))
    }
}
