//! The log shared by all Raft groups of a node.
//!
//! Contract:
//! - When a callback or future reports success, the records are on disk, in order, and survive SIGKILL and power
//!   failure. Records of all groups go through one queue, one write and one sync at a time.
//! - After a crash, an incomplete last write is discarded. Damage to synced data is never discarded: groups that may
//!   have lost a record are quarantined, and must not vote again under their id.
//! - A failed write or sync ends the log permanently; [`LogConfig::fatal`] is called first. A disk without room for
//!   another segment is not a failure: the log waits for room and then continues by itself.
//! - Everything is bounded: the queue by [`LogConfig::queue_bytes_max`], the cache by
//!   [`LogConfig::cache_bytes_per_group`], an entry by [`LogConfig::entry_bytes_max`], and disk space by purging: if
//!   there are more than [`LogConfig::live_segments_max`] segments, the live records of the oldest are copied forward.
//!
//! By design, the log has no threads or timers (the caller runs [`LogWriter`]) and does not interpret entries or votes.

mod batch;
mod config;
mod error;
mod format;
mod group;
mod group_log;
mod opened;
mod queue;
mod recover;
mod replay;
mod rewrite;
mod room;
mod scan;
mod segment;
mod shared;
mod stats;
mod types;
mod writer;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::RwLock;

use crate::disk::{Disk, SpaceNeeded};

pub use config::{FatalHook, LogConfig, MonotonicClock, NonceSource};
pub use error::LogError;
pub use group_log::GroupLog;
pub use queue::Done;
pub use stats::{LogStats, SYNC_BUCKETS};
pub use types::{GroupId, GroupState, LogEntry, LogPosition, Purpose};
pub use writer::LogWriter;

use format::{Judged, record_bytes};
use group::Group;
use opened::Opened;
use queue::{Op, Queue};
use recover::Recovered;
use segment::{Pool, Segments};
use shared::Shared;
use stats::Counters;

/// A handle to the log. Clones share it. When the last handle to the log or to a group is dropped, the writer writes
/// what is queued and ends.
#[derive(Clone, Debug)]
pub struct Log {
    alive: Arc<Alive>,
    is_new: bool,
}

/// Stops the writer when the last handle is dropped.
#[derive(Debug)]
pub(crate) struct Alive(Arc<Shared>);

impl Drop for Alive {
    fn drop(&mut self) {
        let _closed = self.0.queue.push(Op::Stop, None, 0, None);
    }
}

impl Log {
    /// Opens the log in `dir`, creating the directory if needed, and recovers it. Queued operations are written once
    /// the writer runs. Only one log may be open in a directory: the caller must hold the lock of the data directory.
    ///
    /// # Errors
    /// [`LogError::Config`], [`LogError::Io`], [`LogError::Version`], or, if configured, [`LogError::Unreadable`].
    /// Damage is not an error: it quarantines groups.
    pub fn open(disk: Arc<dyn Disk>, dir: &Path, config: LogConfig) -> Result<(Self, LogWriter), LogError> {
        config.check()?;
        disk.create_dir(dir).map_err(LogError::io("create the log's directory"))?;
        if let Some(parent) = dir.parent() {
            disk.sync_dir(parent).map_err(LogError::io("sync the data directory"))?;
        }
        let recovered = recover::recover(disk.as_ref(), dir, config.refuse_unreadable)?;
        let kept = config.recycled_segments_max;
        let (empty, last_id) = (recovered.empty.clone(), recovered.last_id);
        let mut pool =
            Pool::new(Arc::clone(&disk), dir.to_owned(), config.segment_bytes, kept, empty, last_id);
        for id in &recovered.free {
            pool.adopt(*id)?;
        }
        // The configuration limits the queue to 4 GiB.
        let room_max = u32::try_from(config.queue_bytes_max).unwrap_or(u32::MAX);
        let shared = Arc::new(Shared {
            disk,
            dir: dir.to_owned(),
            config,
            queue: Queue::new(room_max),
            groups: RwLock::new(BTreeMap::new()),
            segments: Segments::default(),
            counters: Counters::default(),
            doubt: AtomicBool::new(false),
            space_needed: SpaceNeeded::default(),
            disk_full: AtomicBool::new(false),
            short: AtomicBool::new(false),
            stale_before: AtomicU64::new(0),
        });
        let is_new = recovered.segments.is_empty();
        let writer = restore(&shared, pool, recovered)?;
        let _full = shared.sample_space();
        Ok((Self { alive: Arc::new(Alive(shared)), is_new }, writer))
    }

    /// Whether the directory contained no write at all: it is new, or was wiped.
    #[must_use]
    pub fn is_new(&self) -> bool {
        self.is_new
    }

    /// Returns a handle to a group, which is empty if the log has no record of it. If damage may have hit records of
    /// groups that the log no longer names, an unknown group cannot be assumed to be new and is quarantined.
    #[must_use]
    pub fn group(&self, id: GroupId) -> GroupLog {
        self.get_or_create(id, self.alive.0.doubt.load(Ordering::Relaxed))
    }

    /// Returns a handle to a group that, as the caller knows, never existed on this node.
    #[must_use]
    pub fn create_group(&self, id: GroupId) -> GroupLog {
        self.get_or_create(id, false)
    }

    fn get_or_create(&self, id: GroupId, doubt: bool) -> GroupLog {
        let shared = &self.alive.0;
        let mut created = false;
        let group = Arc::clone(shared.groups.write().entry(id).or_insert_with(|| {
            created = true;
            Group::new(id)
        }));
        if created && doubt {
            shared.quarantine(&group, &"the log is damaged and may have lost records of this group".into());
        }
        GroupLog::new(Arc::clone(&self.alive), group)
    }

    /// The groups known to the log, including quarantined but not removed ones.
    #[must_use]
    pub fn groups(&self) -> Vec<GroupId> {
        self.alive.0.groups.read().keys().copied().collect()
    }

    /// Removes a group and all its data from the log; durable on return. Its id must never be reused.
    ///
    /// # Errors
    /// [`LogError::Removed`] if there is no such group; [`LogError::Io`] or [`LogError::Stopped`].
    pub async fn remove_group(&self, id: GroupId) -> Result<(), LogError> {
        let group = self.alive.0.groups.read().get(&id).cloned();
        match group {
            Some(group) => GroupLog::new(Arc::clone(&self.alive), group).remove().await,
            None => Err(LogError::Removed(id)),
        }
    }

    /// The space that other components are about to use on this disk; it is kept free in addition to the reserve.
    #[must_use]
    pub fn space_needed(&self) -> SpaceNeeded {
        self.alive.0.space_needed.clone()
    }

    /// Checks whether an entry with this purpose may be proposed now. An entry that begins something must leave the
    /// configured reserve and the space needed by other components free; one that ends something, the last quarter of a
    /// segment; one that frees space, nothing. If the free space cannot be measured, it counts as sufficient: a write
    /// that does not fit reports that itself.
    ///
    /// # Errors
    /// [`LogError::DiskFull`].
    pub fn check_room(&self, purpose: Purpose) -> Result<(), LogError> {
        match self.alive.0.check_room(purpose) {
            Err(full @ LogError::DiskFull { .. }) => Err(full),
            Ok(()) | Err(_) => Ok(()),
        }
    }

    /// Whether disk space is low: the free space is less than twice the reserve plus what other components are about to
    /// use. In that case the log keeps only what it must, and callers should purge as much as they can. Callers must
    /// poll this, because the log has no timer.
    #[must_use]
    pub fn is_short_of_room(&self) -> bool {
        self.alive.0.look_for_shortage()
    }

    /// Whether all writes are waiting because the disk has no room for another segment.
    #[must_use]
    pub fn waits_for_room(&self) -> bool {
        self.alive.0.counters.waits_for_room.load(Ordering::Relaxed)
    }

    /// Removes the bytes of purged entries from the disk, in the background: the live records move into new files, and all
    /// present files are deleted. Does nothing while disk space is low.
    pub fn renew(&self) {
        let _closed = self.alive.0.queue.push(Op::Renew, None, 0, None);
    }

    /// The log's statistics.
    #[must_use]
    pub fn stats(&self) -> LogStats {
        let shared = &self.alive.0;
        let groups: Vec<_> = shared.groups.read().values().cloned().collect();
        let quarantined = groups.iter().filter(|group| group.mem.lock().quarantined.is_some()).count();
        LogStats {
            queued_bytes: shared.queue.queued_bytes(),
            segments_live: shared.segments.count() as u64,
            live_bytes: shared.segments.live_bytes(),
            quarantined_groups: quarantined as u64,
            ..shared.counters.read()
        }
    }

    /// Writes what is queued, then an empty write, and ends the writer. Later calls are refused.
    ///
    /// # Errors
    /// [`LogError::Io`] if the log has failed, [`LogError::Stopped`] if it was already stopped.
    pub async fn flush_and_stop(&self) -> Result<(), LogError> {
        let (done, stopped) = group_log::signal();
        self.alive.0.queue.push(Op::Stop, Some(done), 0, None)?;
        stopped.await.unwrap_or(Err(LogError::Stopped))
    }
}

/// Initialises the shared state from the recovered log, and queues the writes that recovery requires.
fn restore(shared: &Arc<Shared>, mut pool: Pool, recovered: Recovered) -> Result<LogWriter, LogError> {
    let Recovered { segments, given_up, end, mut replay, damages, .. } = recovered;
    for (id, file) in given_up {
        pool.retire(id, Some(file))?;
    }
    shared.counters.segments_free.store(pool.free_count() as u64, Ordering::Relaxed);
    let first_segment = segments.first().map_or(0, |segment| segment.id);
    for Opened { id, file, seeds } in segments {
        let bytes = file.len().map_err(LogError::io("measure a segment"))?;
        shared.segments.add(id, file, bytes, seeds);
    }
    stats::add(&shared.counters.damages, damages.len() as u64);
    for damage in &damages {
        tracing::error!(what = damage.what, at = ?damage.at, affected = ?damage.affected, "the log is damaged");
    }
    let (position, unnamed) = (end.position, end.unnamed);
    let mut writer = LogWriter::new(Arc::clone(shared), pool, end, first_segment);
    judge(shared, &damages, position, &mut replay)?;
    if let Some(judged) = replay.judged {
        group::replace(&mut writer.judged, judged.value, judged.at, &shared.segments);
    }
    if unnamed {
        shared.queue.push(Op::EmptyWrite, None, 0, None)?;
    }
    Ok(writer)
}

/// Creates the groups, and quarantines those affected by damage, in memory and on disk.
fn judge(
    shared: &Arc<Shared>,
    damages: &[scan::Damage],
    end: format::SegmentPosition,
    replay: &mut replay::Replay,
) -> Result<(), LogError> {
    let before = replay.judged.as_ref().map(|judged| judged.value);
    let judged_up_to = before.unwrap_or_default().up_to;
    let (mut affected, doubt) = recover::quarantine_reasons(damages, &replay.known(), judged_up_to);
    for (group, trouble) in replay.take_groups(&shared.segments) {
        shared.groups.write().insert(group.id, Arc::clone(&group));
        if let Some(reason) = affected.remove(&group.id).or(trouble) {
            shared.quarantine(&group, &reason);
        }
    }
    // Groups named only by damaged records, except those known to be removed.
    for (id, reason) in affected.into_iter().filter(|(id, _)| !replay.removed.contains(id)) {
        let group = Group::new(id);
        shared.groups.write().insert(id, Arc::clone(&group));
        shared.quarantine(&group, &reason);
    }
    if doubt {
        // Queued after the quarantines, so that it is never on disk without them.
        shared.queue.push(Op::Judged(Judged { up_to: end }), None, record_bytes(0), None)?;
    }
    shared.doubt.store(doubt || before.is_some(), Ordering::Relaxed);
    Ok(())
}
