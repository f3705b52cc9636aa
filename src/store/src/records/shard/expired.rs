//! Reclaiming space of a shard without writes.
//!
//! An engine that reclaims only while merging does nothing for an idle shard. The shard's maintenance task therefore
//! samples its rows from time to time, and compacts it if that is worthwhile.

use super::ShardRecords;
use crate::records::compaction::{self, Decision};
use crate::records::engine::ADDRESSES_END;
use crate::records::error::StoreError;
use crate::records::room::left_by_merges;
use hapax_core::LogTime;
use std::ops::Bound;

/// The number of rows sampled in sequence, resuming after the last sample, so that eventually all rows are covered.
const ROWS_IN_TURN: usize = 256;
/// The number of rows sampled at each of several positions spread over the shard, so that every sample is representative.
const SAMPLE_ROWS_PER_PART: usize = 8;
const SAMPLE_PARTS: usize = 32;

/// The result of sampling a shard's rows, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Expired {
    /// The total size of the sampled rows.
    pub seen_bytes: u64,
    /// The part that can be reclaimed: it had ended by the log time of the durable data.
    pub reclaimable_bytes: u64,
    /// The further part that could be reclaimed if log time had reached the requested time.
    pub due_bytes: u64,
}

impl Expired {
    fn add(&mut self, key: &[u8], value: &[u8], durable: LogTime, now: LogTime) {
        let freed_at = |time| match compaction::decide(key, value, time) {
            Decision::Keep => 0,
            Decision::Drop => key.len() + value.len(),
            Decision::Shrink(smaller) => value.len().saturating_sub(smaller.len()),
        };
        let (reclaimable, later) = (freed_at(durable), freed_at(now));
        self.seen_bytes += (key.len() + value.len()) as u64;
        self.reclaimable_bytes += reclaimable as u64;
        self.due_bytes += later.saturating_sub(reclaimable) as u64;
    }

    /// Whether at least one byte in `parts` can be reclaimed.
    #[must_use]
    pub fn is_one_in(&self, parts: u64) -> bool {
        self.reclaimable_bytes > 0 && self.reclaimable_bytes.saturating_mul(parts) >= self.seen_bytes
    }
}

impl ShardRecords {
    /// Samples up to a few hundred stored rows, and measures which of them have ended, or will have at `now`. Reads the
    /// disk.
    ///
    /// # Errors
    /// [`StoreError::Damaged`] if a row is unreadable.
    pub fn look_for_expired(&self, now: LogTime) -> Result<Expired, StoreError> {
        let (space, durable) = (self.space(), self.durable.borrow().time);
        let view = space.view()?;
        let mut expired = Expired::default();
        let mut look = |from: Bound<&[u8]>, rows_max: usize| {
            let (mut rows, mut last) = (0, None);
            for row in view.rows(from, Bound::Excluded(ADDRESSES_END)).take(rows_max) {
                let (key, value) = row?;
                expired.add(&key, &value, durable, now);
                (rows, last) = (rows + 1, Some(key));
            }
            // Start over at the end.
            Ok::<_, StoreError>(last.filter(|_| rows == rows_max))
        };
        let after = self.looked_up_to.lock().take();
        let next = look(after.as_deref().map_or(Bound::Unbounded, Bound::Excluded), ROWS_IN_TURN)?;
        *self.looked_up_to.lock() = next;
        for key in space.parts(SAMPLE_PARTS) {
            look(Bound::Included(&key), SAMPLE_ROWS_PER_PART)?;
        }
        drop(view);
        if !self.shared.room().takes(self.pending().pending_bytes) {
            // They wait for disk space, and may fit only when they have ended.
            expired.due_bytes += self.state.lock().overlay.reclaimable_bytes(now) as u64;
        }
        Ok(expired)
    }

    /// Reclaims ended records, if the disk has room for the remaining ones, which temporarily exist twice. Returns
    /// whether it was done: only one replica of a store is compacted at a time. Takes as long as writing the shard
    /// once.
    ///
    /// # Errors
    /// Any error of the engine. No data is lost.
    pub fn compact(&self, expired: &Expired) -> Result<bool, StoreError> {
        let Some(_one_at_a_time) = self.shared.compacting.try_lock() else { return Ok(false) };
        let space = self.space();
        let kept_bytes = expired.seen_bytes.saturating_sub(expired.reclaimable_bytes);
        let size_bytes = u128::from(space.rewritten_bytes());
        // Add a half: this is an estimate from a few rows.
        let needed = size_bytes * u128::from(kept_bytes) * 3 / (u128::from(expired.seen_bytes).max(1) * 2);
        let left_bytes = left_by_merges(self.shared.config.reserve_bytes);
        if !self.shared.has_free(u64::try_from(needed).unwrap_or(u64::MAX).saturating_add(left_bytes)) {
            return Ok(false);
        }
        space.compact()?;
        Ok(true)
    }
}
