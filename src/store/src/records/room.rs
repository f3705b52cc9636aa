//! Which writes are allowed while disk space is low.
//!
//! A failed write stops the engine, so little is written below the reserve. But some writes are needed: the log is
//! purged, and ended records are reclaimed, only up to what the engine has on disk. If the store wrote nothing until
//! there was space, it would wait for something that waits for it.
//!
//! A shard's pending changes can only be written together. Claims therefore leave room for them ([`batch_needs`]). If
//! something else has taken that room, the writer leaves out the records that end meanwhile, so the batch finally fits.
//! Records end only as entries are applied: a replica that has too much pending to apply any needs space from outside.

/// Below this, not even a position is written: it takes one or two blocks in several files.
const FREE_BYTES_MIN: u64 = 1 << 20;

/// How many copies of a batch must fit once the reserve is in use: in the journal, in a table, and in a merged table.
const BATCH_COPIES: u64 = 4;

/// The space that claims leave for pending changes of this size: for a table, and for its merge.
pub(super) fn batch_needs(bytes: usize) -> u64 {
    2 * bytes as u64
}

/// The size of a batch, bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct BatchSize {
    /// Of its rows.
    pub(super) bytes: usize,
    /// Of what it leaves out because it has ended. The log still has that, until the batch is written.
    pub(super) ended_bytes: usize,
}

/// The space that merges must leave to the writer; 0 if there is no reserve.
pub(super) fn left_by_merges(reserve_bytes: u64) -> u64 {
    const MARGIN_BYTES: u64 = 4 << 20;
    if reserve_bytes == 0 { 0 } else { MARGIN_BYTES + reserve_bytes / 4 }
}

/// The free disk space at one moment.
#[derive(Clone, Copy, Debug)]
pub(super) struct Room {
    pub(super) reserve_bytes: u64,
    pub(super) free_bytes: u64,
}

impl Room {
    /// Whether the whole reserve is available.
    pub(super) fn is_enough(self) -> bool {
        self.free_bytes >= self.reserve_bytes
    }

    /// Whether anything may be written at all.
    pub(super) fn is_there(self) -> bool {
        self.is_enough() || self.free_bytes >= FREE_BYTES_MIN
    }

    /// Whether an engine may be opened again: with the whole reserve, or with less once it `has_waited` for that.
    pub(super) fn takes_start(self, has_waited: bool) -> bool {
        self.free_bytes >= FREE_BYTES_MIN && (has_waited || self.is_enough())
    }

    /// Whether a batch with this many bytes of records may be written; 0 means only a position.
    pub(super) fn takes(self, record_bytes: usize) -> bool {
        self.takes_batch(BatchSize { bytes: record_bytes, ended_bytes: 0 })
    }

    /// Whether a batch may be written. It leaves a quarter of the reserve, unless it frees more than it writes.
    pub(super) fn takes_batch(self, size: BatchSize) -> bool {
        let written = (size.bytes as u64).saturating_mul(if self.is_enough() { 1 } else { BATCH_COPIES });
        let left = if size.ended_bytes > size.bytes { FREE_BYTES_MIN } else { self.reserve_bytes / 4 };
        self.is_there() && (size.bytes == 0 || self.free_bytes >= written.saturating_add(left))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn room(free_mib: u64) -> Room {
        Room { reserve_bytes: 128 << 20, free_bytes: free_mib << 20 }
    }

    #[test]
    fn a_position_is_written_almost_always_and_records_leave_a_quarter_of_the_reserve() {
        assert!(room(128).takes(96 << 20) && !room(128).takes(97 << 20), "also if the reserve is free");
        assert!(room(127).takes(23 << 20) && !room(127).takes(24 << 20));
        assert!(room(33).takes(1 << 18) && !room(32).takes(1));
        assert!(room(1).takes(0) && !room(0).takes(0) && !room(0).is_there());
        let unbounded = Room { reserve_bytes: 0, free_bytes: u64::MAX };
        assert!(unbounded.takes(1 << 30) && unbounded.is_there());
    }

    #[test]
    fn a_batch_that_frees_more_than_it_writes_may_use_the_last_quarter() {
        let size = BatchSize { bytes: 2 << 20, ended_bytes: 3 << 20 };
        assert!(room(9).takes_batch(size) && !room(8).takes_batch(size));
        assert!(!room(9).takes_batch(BatchSize { ended_bytes: 2 << 20, ..size }));
    }
}
