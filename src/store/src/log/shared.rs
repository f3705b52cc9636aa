//! The state shared by the log's handles and its writer.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bytes::Bytes;
use parking_lot::RwLock;

use crate::disk::{self, Disk, SpaceNeeded};

use super::config::LogConfig;
use super::error::LogError;
use super::format::{Kind, RECORD_HEADER_BYTES, RecordHeader, record_bytes};
use super::group::Group;
use super::queue::{Op, Queue};
use super::segment::{Located, Segments};
use super::stats::{self, Counters};
use super::types::{GroupId, Purpose};

#[derive(Debug)]
pub(super) struct Shared {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) dir: PathBuf,
    pub(super) config: LogConfig,
    pub(super) queue: Queue,
    pub(super) groups: RwLock<BTreeMap<GroupId, Arc<Group>>>,
    pub(super) segments: Segments,
    pub(super) counters: Counters,
    /// Whether damage may have hit records of groups that nothing names, so that an unknown group cannot be trusted.
    pub(super) doubt: AtomicBool,
    /// The space that other components are about to use on this disk.
    pub(super) space_needed: SpaceNeeded,
    /// Whether the last measurement of free space was below the reserve.
    pub(super) disk_full: AtomicBool,
    /// Whether disk space was low at the last check.
    pub(super) short: AtomicBool,
    /// Segments before this one are emptied, and their files are not used again.
    pub(super) stale_before: AtomicU64,
}

/// The reason why a record could not be read back.
#[derive(Debug)]
pub(super) enum ReadBack {
    /// The segment was freed meanwhile: the record was moved or deleted.
    Moved,
    /// The record is damaged.
    Damaged,
    /// The disk failed, possibly only temporarily.
    Failed(LogError),
}

/// After this many failed reads, the log ends, and the process with it. The next opening determines what is really
/// lost, and quarantines only that.
const FAILED_READS_MAX: u64 = 8;

impl Shared {
    /// Whether a renewal has left a segment behind.
    pub(super) fn is_stale(&self, segment: u64) -> bool {
        segment < self.stale_before.load(Ordering::Relaxed)
    }

    /// Reads an entry's payload from disk.
    pub(super) fn read_entry(&self, group: GroupId, index: u64, at: Located) -> Result<Bytes, ReadBack> {
        let Some(segment) = self.segments.get(at.segment) else { return Err(ReadBack::Moved) };
        let mut bytes = vec![0; at.len as usize];
        let read = disk::read_up_to(segment.file.as_ref(), &mut bytes, u64::from(at.offset));
        let read = read.map_err(|error| self.read_failed(LogError::io("read an entry back")(error)))?;
        let Ok(header) = RecordHeader::decode(&bytes[..read], segment.seeds, u64::from(at.offset)) else {
            return Err(ReadBack::Damaged);
        };
        let body_len = header.body_len as usize;
        if header.kind != Kind::Entry || header.group != group || header.index != index {
            return Err(ReadBack::Damaged);
        }
        if record_bytes(body_len) != bytes.len() {
            return Err(ReadBack::Damaged);
        }
        let body = Bytes::from(bytes).slice(RECORD_HEADER_BYTES..RECORD_HEADER_BYTES + body_len);
        if header.body_matches(segment.seeds, &body) { Ok(body) } else { Err(ReadBack::Damaged) }
    }

    /// Counts a failed read. This is not treated as damage yet: the data may become readable again, and a quarantine is
    /// permanent.
    fn read_failed(&self, error: LogError) -> ReadBack {
        tracing::warn!(%error, "failed to read from the log");
        if self.counters.failed_reads.fetch_add(1, Ordering::Relaxed) + 1 == FAILED_READS_MAX {
            let _closed = self.queue.push(Op::Fail(error.clone()), None, 0, None);
        }
        ReadBack::Failed(error)
    }

    /// Counts damage found while the log is running, and quarantines the group.
    pub(super) fn found_damage(&self, group: &Arc<Group>, reason: &Arc<str>) {
        stats::add(&self.counters.damages, 1);
        self.quarantine(group, reason);
    }

    /// Quarantines a group whose record is damaged, permanently.
    pub(super) fn quarantine(&self, group: &Arc<Group>, reason: &Arc<str>) {
        let mut mem = group.mem.lock();
        if mem.removed || mem.quarantined.is_some() {
            return;
        }
        let GroupId { shard, replica } = group.id;
        tracing::error!(shard, replica, %reason, "a group's log is quarantined");
        let op = Op::Quarantine { group: Arc::clone(group), reason: Arc::clone(reason) };
        // A closed queue accepts nothing; the next opening finds the damage again.
        let _closed = self.queue.push(op, None, record_bytes(reason.len()), None);
        mem.quarantined = Some(Arc::clone(reason));
        mem.clear(&self.segments);
    }

    /// Updates whether there is room for more.
    pub(super) fn sample_space(&self) -> Result<(), LogError> {
        let room = self.check_room(Purpose::Begin);
        self.disk_full.store(matches!(room, Err(LogError::DiskFull { .. })), Ordering::Relaxed);
        room
    }

    /// The space that must stay free when something begins: the reserve, plus what other components are about to use.
    fn left_by_claims(&self) -> u64 {
        match self.config.reserve_bytes {
            0 => 0,
            reserve_bytes => reserve_bytes.saturating_add(self.space_needed.bytes()),
        }
    }

    /// Checks whether there is room for an entry with this purpose, including free segments. While the writer waits for
    /// room, there is none.
    pub(super) fn check_room(&self, purpose: Purpose) -> Result<(), LogError> {
        let segment_bytes = self.config.segment_bytes;
        let waits = self.counters.waits_for_room.load(Ordering::Relaxed);
        let kept_bytes = match purpose {
            _ if waits => self.config.reserve_bytes.max(segment_bytes),
            Purpose::Begin => self.left_by_claims(),
            Purpose::End => self.config.reserve_bytes.min(segment_bytes / 4),
            Purpose::Free => 0,
        };
        if kept_bytes == 0 {
            return Ok(());
        }
        let free = self.disk.free_bytes(&self.dir).map_err(LogError::io("measure the free space"))?;
        let reusable = self.counters.segments_free.load(Ordering::Relaxed) * segment_bytes;
        let free_bytes = match purpose {
            // Beyond whole segments, only the rest of the current one is usable.
            Purpose::End if !waits => {
                let whole = free - free % segment_bytes;
                whole.saturating_add(reusable + self.counters.segment_left.load(Ordering::Relaxed))
            }
            _ => free.saturating_add(reusable),
        };
        if free_bytes < kept_bytes {
            return Err(LogError::DiskFull { free_bytes, reserve_bytes: kept_bytes });
        }
        Ok(())
    }

    /// Checks whether disk space is low: less is free, including free segments, than what claims must leave plus the
    /// reserve. Making room thus starts before anything is refused.
    pub(super) fn look_for_shortage(&self) -> bool {
        let reserve_bytes = self.config.reserve_bytes;
        let reusable = self.counters.segments_free.load(Ordering::Relaxed) * self.config.segment_bytes;
        // Hysteresis: the state ends at a higher threshold than it starts, so that it does not flap.
        let was_short = self.is_short();
        let margin_bytes = reserve_bytes.saturating_add(if was_short { reserve_bytes / 2 } else { 0 });
        let wanted_bytes = self.left_by_claims().saturating_add(margin_bytes);
        let is_short = match self.disk.free_bytes(&self.dir) {
            _ if self.counters.waits_for_room.load(Ordering::Relaxed) => true,
            Ok(free) => free.saturating_add(reusable) < wanted_bytes,
            Err(_) => was_short,
        };
        if self.short.swap(is_short, Ordering::Relaxed) != is_short {
            if is_short {
                tracing::warn!(wanted_bytes, "disk space is low: the log keeps only what it must");
            } else {
                tracing::info!("disk space is no longer low");
            }
            // The writer starts to make room, or may keep free segments again.
            let _closed = self.queue.push(Op::Tidy, None, 0, None);
        }
        is_short
    }

    /// Whether there is room for a segment and half of the reserve.
    pub(super) fn can_spare_a_segment(&self) -> bool {
        let wanted_bytes = self.config.segment_bytes.saturating_add(self.config.reserve_bytes / 2);
        self.config.reserve_bytes == 0
            || self.disk.free_bytes(&self.dir).is_ok_and(|free| free >= wanted_bytes)
    }

    /// Whether disk space was low at the last check.
    pub(super) fn is_short(&self) -> bool {
        self.short.load(Ordering::Relaxed)
    }

    /// Refuses appends while the reserve is not available; measures again each time, so that the refusals end by
    /// themselves.
    pub(super) fn check_space(&self) -> Result<(), LogError> {
        if self.disk_full.load(Ordering::Relaxed) { self.sample_space() } else { Ok(()) }
    }
}
