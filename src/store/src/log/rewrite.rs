//! Copies the live records of the oldest segment to the newest, so that the oldest can be reused.
//!
//! Contract: only records that callers can still see and that are already on disk are copied, and copies precede queued
//! records in a write. Copying keeps pace with the foreground: at most as many bytes as are queued (but always some),
//! so it at most doubles a write. If most of the log is live, copying would free too little, and the log grows instead.
//! While disk space is low, all old segments are emptied (a vote of a hundred bytes keeps a whole segment alive), and
//! copying does not wait for traffic. The same holds for the segments that a renewal has left behind.

use std::ops::Bound;
use std::sync::Arc;

use super::batch::Records;
use super::format::{Judged, RECORD_HEADER_BYTES};
use super::group::{Group, Written};
use super::shared::{ReadBack, Shared};
use super::types::{GroupId, LogPosition};

/// The minimum number of bytes copied with each write, if there is anything to copy.
const BYTES_MIN: usize = 64 << 10;

/// A position after all groups.
const END: (GroupId, u64) = (GroupId { shard: u32::MAX, replica: u64::MAX }, u64::MAX);

/// The progress of copying the oldest segment. No new records appear in that segment, so one pass over all groups is
/// enough.
#[derive(Debug, Default)]
pub(super) struct Rewriter {
    segment: u64,
    /// The next group to copy, and the index to resume from.
    next: Option<(GroupId, u64)>,
}

/// The oldest segment, if its live records should be moved. `current` is the segment being filled.
fn to_empty(shared: &Shared, current: Option<u64>) -> Option<u64> {
    let (oldest, live_bytes) = shared.segments.oldest()?;
    if live_bytes == 0 {
        return None;
    }
    let count = shared.segments.count();
    let capacity = (count as u64).saturating_mul(shared.config.segment_bytes);
    let is_crowded = count > shared.config.live_segments_max && shared.segments.live_bytes() < capacity / 2;
    let current = current.unwrap_or(u64::MAX);
    let is_in_the_way = || shared.is_short() && oldest < current && shared.segments.is_sparse_before(current);
    (is_crowded || shared.is_stale(oldest) || is_in_the_way()).then_some(oldest)
}

impl Rewriter {
    /// Whether there is more to copy from the oldest segment, or from the one after it.
    pub(super) fn has_more(&self, shared: &Shared, current: Option<u64>) -> bool {
        to_empty(shared, current).is_some_and(|oldest| self.segment != oldest || self.next != Some(END))
    }

    /// Adds copies to `records` if there are too many segments.
    pub(super) fn gather(
        &mut self,
        shared: &Arc<Shared>,
        judged: Option<&Written<Judged>>,
        current: Option<u64>,
        queued_bytes: usize,
        records: &mut Records,
    ) {
        debug_assert!(records.list.is_empty(), "copies precede the queued records, which take precedence");
        let Some(oldest) = to_empty(shared, current) else { return };
        if self.segment != oldest {
            *self = Self { segment: oldest, next: None };
            if let Some(judged) = judged.filter(|judged| judged.at.segment == oldest) {
                records.push_judged(judged.value);
            }
        }
        let pace = if shared.is_short() { usize::MAX } else { queued_bytes.max(BYTES_MIN) };
        let bytes_max = pace.min(shared.config.rewrite_bytes_max);
        let from = self.next.map_or(Bound::Unbounded, |(group, _)| Bound::Included(group));
        let groups: Vec<Arc<Group>> = shared
            .groups
            .read()
            .range((from, Bound::Unbounded))
            .map(|(_, group)| Arc::clone(group))
            .collect();
        for group in groups {
            let from = self.next.filter(|(id, _)| *id == group.id).map_or(0, |(_, index)| index);
            if let Some(index) = copy_group(shared, &group, oldest, from, bytes_max, records) {
                self.next = Some((group.id, index));
                return;
            }
        }
        // Everything was copied; the copies in this write count as moved when it is synced.
        self.next = Some(END);
    }
}

/// Copies the records of `group` in segment `oldest`, with entries from index `from` on. Returns the index to resume
/// from if `bytes_max` was reached, or if the disk failed.
fn copy_group(
    shared: &Arc<Shared>,
    group: &Arc<Group>,
    oldest: u64,
    from: u64,
    bytes_max: usize,
    records: &mut Records,
) -> Option<u64> {
    if from == 0 {
        copy_facts(group, oldest, records);
    }
    let entries: Vec<_> = {
        let mem = group.mem.lock();
        let slots = (mem.first..).zip(&mem.slots).filter(|(index, _)| *index >= from);
        slots
            .filter(|(_, slot)| slot.located.is_some_and(|at| at.segment == oldest))
            .map(|(index, slot)| (index, slot.clone()))
            .take(bytes_max / RECORD_HEADER_BYTES + 1)
            .collect()
    };
    for (index, slot) in entries {
        if records.record_bytes() >= bytes_max {
            return Some(index);
        }
        let Some(at) = slot.located else { continue };
        let payload = match slot.payload {
            Some(payload) => payload,
            None => match shared.read_entry(group.id, index, at) {
                Ok(payload) => payload,
                Err(ReadBack::Moved) => continue,
                // The next write resumes here.
                Err(ReadBack::Failed(_)) => return Some(index),
                Err(ReadBack::Damaged) => {
                    let reason = format!("entry {index} in segment {oldest} could not be read for copying");
                    shared.found_damage(group, &reason.into());
                    return None;
                }
            },
        };
        records.push_entry_again(group, slot.seq, LogPosition { term: slot.term, index }, payload);
    }
    None
}

fn copy_facts(group: &Arc<Group>, oldest: u64, records: &mut Records) {
    let mem = group.mem.lock();
    if let Some(quarantine) = mem.written_quarantine.as_ref().filter(|written| written.at.segment == oldest) {
        records.push_quarantine(group, &quarantine.value);
    }
    if let Some(purged) = mem.written_purge.as_ref().filter(|written| written.at.segment == oldest) {
        records.push_purge_again(group, purged.value);
    }
    if let Some(vote) = mem.written_vote.as_ref().filter(|written| written.at.segment == oldest) {
        records.push_vote_again(group, vote.value.clone());
    }
    if let Some(committed) = mem.written_committed.as_ref().filter(|written| written.at.segment == oldest) {
        records.push_committed(group, committed.value);
    }
}
