//! The writer's management of disk space: segments allocated in advance, released segments, and waiting on a full disk.
//!
//! Contract: old segments are freed as soon as they contain nothing live. While disk space is low
//! ([`Shared::is_short`]), the writer also keeps at most one segment for reuse, and moves live records out of old
//! segments without waiting for traffic, until moving more would free too little.

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::error::LogError;
use super::queue::Op;
use super::writer::LogWriter;

/// How often the writer checks a full disk for space.
pub(super) const SPACE_CHECK_INTERVAL: Duration = Duration::from_millis(100);

impl LogWriter {
    pub(super) fn room_is_missing(&self) {
        if !self.shared.counters.waits_for_room.swap(true, Ordering::Relaxed) {
            let segment_bytes = self.shared.config.segment_bytes;
            tracing::error!(segment_bytes, "no disk space for another log segment: all writes are waiting");
        }
        // Appends must be refused rather than queued.
        let _full = self.shared.sample_space();
    }

    pub(super) fn room_is_there(&self) {
        if self.shared.counters.waits_for_room.swap(false, Ordering::Relaxed) {
            tracing::info!("disk space for another log segment is available again");
        }
    }

    /// Stops the log while it cannot write.
    pub(super) fn stop_without_room(&mut self) {
        self.end(&LogError::NoRoom { segment_bytes: self.shared.config.segment_bytes });
    }

    /// Allocates a segment in advance, so that a disk that is full when the current segment ends does not stop the log;
    /// releases all but one spare segment while other components need the space. The record store does: nothing can be
    /// purged until it has synced what the log contains.
    pub(super) fn set_aside(&mut self) -> Result<(), LogError> {
        let kept_max = self.shared.config.recycled_segments_max;
        self.pool.keep(if self.shared.is_short() { kept_max.min(1) } else { kept_max })?;
        let is_due = std::mem::take(&mut self.spare_due) && self.pool.free_count() == 0;
        if is_due && self.shared.can_spare_a_segment() {
            let _room = self.pool.prepare()?;
        }
        self.note_free();
        Ok(())
    }

    pub(super) fn note_free(&self) {
        self.shared.counters.segments_free.store(self.pool.free_count() as u64, Ordering::Relaxed);
    }

    /// Queues freeing the oldest segments if they contain nothing live. The records that made them dead were queued
    /// before this was observed, so they are written before, or together with, the write header that frees the
    /// segments.
    pub(super) fn plan_advance(&mut self) {
        let Some(current) = &self.current else { return };
        let first = self.shared.segments.first_needed(current.id);
        if !self.advancing && first > self.first_segment {
            self.advancing = self.shared.queue.push(Op::Advance(first), None, 0, None).is_ok();
        }
    }

    /// Leaves the current segment, and drops the free files: the next write begins a file that never held an entry. Returns
    /// whether it did; it needs room for that file.
    pub(super) fn renew(&mut self) -> Result<bool, LogError> {
        if self.shared.segments.count() == 0 || self.shared.look_for_shortage() || !self.pool.renew()? {
            return Ok(false);
        }
        self.current = None;
        self.shared.stale_before.store(self.pool.next_id(), Ordering::Relaxed);
        Ok(true)
    }

    /// Queues another round of moving if old segments must go, and still have movable records.
    pub(super) fn plan_tidy(&mut self) {
        let current = self.current.as_ref().map(|current| current.id);
        let is_stale = self.shared.segments.oldest().is_some_and(|(oldest, _)| self.shared.is_stale(oldest));
        if !self.tidying
            && (is_stale || self.shared.is_short())
            && self.rewriter.has_more(&self.shared, current)
        {
            self.tidying = self.shared.queue.push(Op::Tidy, None, 0, None).is_ok();
        }
    }

    /// Retires the files below the first segment named by the last write header.
    pub(super) fn give_up(&mut self) -> Result<(), LogError> {
        self.advancing = false;
        for (id, file) in self.shared.segments.take_below(self.first_segment) {
            self.pool.retire(id, file.filter(|_| !self.shared.is_stale(id)))?;
        }
        self.note_free();
        Ok(())
    }
}
