//! The background writer: writes applied changes to the engine, and syncs the engine.
//!
//! Contract: there is one writer for each store, so batches of a shard reach the engine in order. Each batch is a
//! complete prefix of the applied changes; each sync covers the batches of all shards; a position is reported durable
//! only after the sync and the update of the durable positions. While disk space is low, the writer writes only what is
//! small and helps to free space (see `room`), and delays the rest: the log has everything, and refuses more. After any
//! error of the engine the writer ends, waiting callers get the error, and the process must end. If a full disk is the cause,
//! it first waits for room, without writing: the node still serves from memory and from the log. A shard whose merges are
//! behind is passed over, so that it delays no other.
//!
//! It creates no threads or timers: the caller supplies a thread and a clock.

use super::durable_positions::DurablePosition;
use super::error::StoreError;
use super::memory_care;
use super::pace::Pace;
use super::room::Room;
use super::shard::{Pending, ShardRecords, Written};
use super::store::{OpenShards, Shared};
use crate::log::GroupId;
use bytes::Bytes;
use std::collections::HashMap;
use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Poll;
use std::time::Duration;

/// The writer of a store.
#[derive(Debug)]
pub struct RecordWriter {
    shared: Arc<Shared>,
    shards: OpenShards,
    /// Since when each shard has had something to write, ms of the caller's clock.
    waiting_since_ms: HashMap<GroupId, u64>,
    unsynced_since_ms: Option<u64>,
    unsynced_bytes: usize,
    /// Whether the disk was full at the last step.
    full: bool,
    /// Whether it has been since the last sync with room. A merge may have failed then, which only the next write shows.
    was_full: bool,
    /// When the engine has stopped at a full disk.
    halted_at_ms: Option<u64>,
    /// When the size of the engine is measured again.
    size_next_ms: u64,
    /// Whether it has a thread of its own, on which it may pause.
    rests: bool,
    sweep: Sweep,
    /// When to check the engine's merges again.
    merges_next_ms: u64,
    /// The last step in which ended records were left out of batches without room.
    reclaimed_at_ms: Option<u64>,
}

/// The position of the sweep.
#[derive(Debug, Default)]
struct Sweep {
    next_ms: u64,
    shard: Option<GroupId>,
    after: Option<Bytes>,
}

/// How long the writer waits if a shard is pinned by a reader, or if there is nothing to do, ms.
const PINNED_BACKOFF_MS: u64 = 10;
const IDLE_INTERVAL_MS: u64 = 1_000;
/// How long a shard's batch waits before the writer looks at its merges again, ms.
const BACKLOG_BACKOFF_MS: u64 = 50;
/// The length of a pause between rows of a batch, unless the writer must hurry.
const BATCH_PAUSE_MAX: Duration = Duration::from_millis(1);
/// The approximate number of bytes that a sweep writes for each reclaimed row.
const SWEPT_ROW_BYTES: usize = 256;
/// How often the writer checks the engine's merges, ms.
const MERGE_CHECK_INTERVAL_MS: u64 = 250;
/// How long an engine that has stopped at a full disk waits for the whole reserve, ms.
const RESERVE_WAIT_MS: u64 = 60_000;
/// How often the size of the engine is measured, ms.
const SIZE_INTERVAL_MS: u64 = 1_000;
/// The pause after a step that filled a Bloom filter, ms.
const BLOOM_FILL_INTERVAL_MS: u64 = 1;

impl RecordWriter {
    pub(super) fn new(shared: Arc<Shared>, shards: OpenShards) -> Self {
        Self {
            shared,
            shards,
            waiting_since_ms: HashMap::new(),
            unsynced_since_ms: None,
            unsynced_bytes: 0,
            full: false,
            was_full: false,
            halted_at_ms: None,
            size_next_ms: 0,
            rests: false,
            sweep: Sweep::default(),
            merges_next_ms: 0,
            reclaimed_at_ms: None,
        }
    }

    /// Runs on this thread until the store is closed. `clock` returns a monotonic time in ms.
    ///
    /// # Errors
    /// The error that ended it: the process must end too.
    pub fn run_blocking(mut self, clock: impl Fn() -> u64) -> Result<(), StoreError> {
        self.rests = true;
        while let Some(wait) = self.step(clock())? {
            self.shared.signal.wait_blocking(wait);
        }
        Ok(())
    }

    /// Runs as a task until the store is closed. Each batch and sync blocks the task: this is meant for the simulator
    /// and for tests. `sleep` returns a future that completes after the given time.
    ///
    /// # Errors
    /// The error that ended it: the process must end too.
    pub async fn run_inline<S: Future<Output = ()>>(
        mut self,
        clock: impl Fn() -> u64,
        sleep: impl Fn(Duration) -> S,
    ) -> Result<(), StoreError> {
        while let Some(wait) = self.step(clock())? {
            let mut rung = pin!(self.shared.signal.wait());
            let mut slept = pin!(sleep(wait));
            std::future::poll_fn(|context| {
                let rung = rung.as_mut().poll(context).is_ready();
                let slept = slept.as_mut().poll(context).is_ready();
                if rung || slept { Poll::Ready(()) } else { Poll::Pending }
            })
            .await;
        }
        Ok(())
    }

    /// Writes and syncs what is due at `now_ms`, and returns how long there will be nothing to do unless changes are
    /// applied or a flush is requested; `None` if the store is closed and everything is on disk, or stays in the log
    /// for lack of disk space.
    ///
    /// # Errors
    /// The error that ended it. Waiting callers have been notified.
    pub fn step(&mut self, now_ms: u64) -> Result<Option<Duration>, StoreError> {
        let stepped = match self.halted_at_ms {
            Some(at_ms) => self.wait_for_room(now_ms.saturating_sub(at_ms)),
            None => self.step_all(now_ms),
        };
        let Err(error) = &stepped else { return stepped };

        if self.halted_at_ms.is_none() {
            // fjall reports only the first failed write with its cause.
            if error.is_of_full_disk()
                || (matches!(error, StoreError::Io { .. })
                    && (self.was_full || !self.shared.room().is_there()))
            {
                tracing::error!(%error, "the disk is full: the record store writes nothing until there is room");
                self.halted_at_ms = Some(now_ms);
                return Ok(Some(Duration::from_millis(IDLE_INTERVAL_MS)));
            }
            self.shared.note_failure();
        }
        self.open_shards().iter().for_each(|shard| shard.fail(error));
        stepped
    }

    /// A step after the engine has stopped at a full disk. Only a running engine frees the space that the node itself takes.
    fn wait_for_room(&self, waited_ms: u64) -> Result<Option<Duration>, StoreError> {
        let room = self.shared.room();
        if self.shared.closing.load(Ordering::Acquire) {
            Ok(None)
        } else if room.takes_start(waited_ms >= RESERVE_WAIT_MS) {
            Err(StoreError::MustReopen)
        } else {
            Ok(Some(Duration::from_millis(IDLE_INTERVAL_MS)))
        }
    }

    fn open_shards(&self) -> Vec<Arc<ShardRecords>> {
        self.shards.lock().values().cloned().collect()
    }

    fn step_all(&mut self, now_ms: u64) -> Result<Option<Duration>, StoreError> {
        let closing = self.shared.closing.load(Ordering::Acquire);
        let room = self.look_for_room();
        let shards = self.open_shards();
        self.look_at_merges(&shards, room, now_ms)?;
        if now_ms >= self.size_next_ms {
            self.size_next_ms = now_ms + SIZE_INTERVAL_MS;
            self.shared.size_bytes.store(self.shared.engine.size_bytes(), Ordering::Relaxed);
        }
        if !room.is_there() {
            return Ok((!closing).then_some(Duration::from_millis(IDLE_INTERVAL_MS)));
        }
        let mut wait_ms = IDLE_INTERVAL_MS;
        let (mut sync_wanted, mut unsynced, mut unwritten) = (closing, false, false);
        for shard in &shards {
            match self.write_if_due(shard, now_ms, closing)? {
                Due::No => {}
                Due::In(ms) => (wait_ms, unwritten) = (wait_ms.min(ms), true),
            }
            let pending = shard.pending();
            sync_wanted |= pending.flush_wanted;
            unsynced |= pending.unsynced;
        }
        if unsynced {
            let since = *self.unsynced_since_ms.get_or_insert(now_ms);
            let left = (since + self.shared.config.sync_ms).saturating_sub(now_ms);
            if sync_wanted || left == 0 || self.unsynced_bytes >= self.shared.config.sync_bytes {
                self.sync(&shards)?;
                self.was_full = self.full;
            } else {
                wait_ms = wait_ms.min(left);
            }
        }
        if closing && !unwritten {
            return Ok(None);
        }
        // A sweep writes less than it frees, but it writes first.
        if room.takes(self.shared.config.sweep_rows * SWEPT_ROW_BYTES) {
            self.sweep_if_due(&shards, now_ms)?;
        }
        if !closing && memory_care::step(&self.shared, &shards, room)? {
            wait_ms = wait_ms.min(BLOOM_FILL_INTERVAL_MS);
        }
        Ok(Some(Duration::from_millis(wait_ms.max(1))))
    }

    /// Returns the space available for writes, and logs when the reserve is touched and when it is available again.
    fn look_for_room(&mut self) -> Room {
        let room = self.shared.room();
        let full = !room.is_enough();
        if full && !self.full {
            tracing::warn!("the disk is full: the record store writes only what helps to free space");
        } else if self.full && !full {
            tracing::info!("disk space is available again: the record store resumes writing");
        }
        (self.full, self.was_full) = (full, self.was_full || full);
        room
    }

    /// Reports how much space the engine's next merge may need, and frees the files replaced by the last ones.
    fn look_at_merges(
        &mut self,
        shards: &[Arc<ShardRecords>],
        room: Room,
        now_ms: u64,
    ) -> Result<(), StoreError> {
        if now_ms < self.merges_next_ms {
            return Ok(());
        }
        self.merges_next_ms = now_ms + MERGE_CHECK_INTERVAL_MS;
        self.shared.engine.check()?;
        // The engine merges one space after another.
        let largest = shards.iter().map(|shard| shard.space().merge_bytes()).max();
        self.shared.merges.expect(largest.unwrap_or(0));
        if room.is_there() { self.shared.catalog.release_replaced() } else { Ok(()) }
    }

    /// Writes a shard's batch if it is due, and returns when the next one will be.
    fn write_if_due(&mut self, shard: &ShardRecords, now_ms: u64, closing: bool) -> Result<Due, StoreError> {
        let pending = shard.pending();
        if !pending.has_moved {
            self.waiting_since_ms.remove(&shard.id());
            return Ok(Due::No);
        }
        let since = *self.waiting_since_ms.entry(shard.id()).or_insert(now_ms);
        let left_ms = self.due_in(&pending, now_ms.saturating_sub(since));
        if left_ms > 0 && !closing {
            return Ok(Due::In(left_ms));
        }
        // The other shards must not wait with this one. A shutdown waits for merges, but not for disk space.
        if shard.space().is_backlogged() {
            let gives_up = closing && self.shared.merges.is_short();
            return Ok(if gives_up { Due::No } else { Due::In(BACKLOG_BACKOFF_MS) });
        }
        // Checked before each batch: the previous one may have used up the space.
        if !self.has_room_for(shard, &pending, now_ms) {
            // A full disk must not delay a shutdown.
            return Ok(if closing { Due::No } else { Due::In(IDLE_INTERVAL_MS) });
        }
        let rest = || {
            if !self.is_urgent() {
                self.shared.signal.rest(BATCH_PAUSE_MAX);
            }
        };
        let mut pace = if self.rests { Pace::resting(&rest) } else { Pace::steady() };
        match shard.write_batch(&mut pace) {
            Ok(bytes) => self.unsynced_bytes += bytes,
            Err(StoreError::Pinned) => return Ok(Due::In(PINNED_BACKOFF_MS)),
            Err(error) => return Err(error),
        }
        self.waiting_since_ms.remove(&shard.id());
        // If the batch had been delayed, newer changes are still pending; write them too before closing.
        if closing && shard.pending().has_moved { Ok(Due::In(0)) } else { Ok(Due::No) }
    }

    /// Whether the disk has room for a shard's batch, if need be without the records that have ended.
    fn has_room_for(&mut self, shard: &ShardRecords, pending: &Pending, now_ms: u64) -> bool {
        let room = self.shared.room();
        if room.takes(pending.pending_bytes) {
            return true;
        }
        // It reads all changes under the shard's lock: not in every step.
        if self.reclaimed_at_ms.is_some_and(|at| at < now_ms && now_ms < at + IDLE_INTERVAL_MS) {
            return false;
        }
        self.reclaimed_at_ms = Some(now_ms);
        room.takes_batch(shard.reclaim_pending())
    }

    /// Whether a caller waits for a batch, its end or a sync, or a shard has collected half of its next batch: if the
    /// writer paused until the batch is complete, the shard would be overfull shortly after.
    fn is_urgent(&self) -> bool {
        let half = self.shared.config.batch().0 / 2;
        let is_due = |pending: Pending| {
            pending.flush_wanted || pending.replacement_waits || pending.changed_bytes >= half
        };
        self.shared.closing.load(Ordering::Acquire)
            || self.open_shards().iter().any(|shard| is_due(shard.pending()))
    }

    fn due_in(&self, pending: &Pending, waited_ms: u64) -> u64 {
        let config = &self.shared.config;
        let (batch_bytes, batch_ms) = config.batch();
        if pending.flush_wanted || pending.changed_bytes >= batch_bytes {
            return 0;
        }
        let pace_ms = if pending.pending_bytes > 0 { batch_ms } else { config.idle_ms };
        pace_ms.saturating_sub(waited_ms)
    }

    /// Syncs the engine, then records and reports the durable positions of what had been written before.
    fn sync(&mut self, shards: &[Arc<ShardRecords>]) -> Result<(), StoreError> {
        let written: Vec<(&Arc<ShardRecords>, Written)> =
            shards.iter().map(|shard| (shard, shard.written())).collect();
        self.shared.engine.sync()?;
        self.unsynced_bytes = 0;
        self.unsynced_since_ms = None;
        let positions: Vec<_> = written
            .iter()
            .filter_map(|(shard, written)| {
                let durable = DurablePosition { generation: written.generation, position: written.position? };
                Some((shard.id(), durable))
            })
            .collect();
        self.shared.update_durable_positions(&positions)?;
        for (shard, written) in written {
            shard.set_durable(written);
        }
        Ok(())
    }

    /// Reclaims a few rows for an engine that does not do so by itself, one shard after another.
    fn sweep_if_due(&mut self, shards: &[Arc<ShardRecords>], now_ms: u64) -> Result<(), StoreError> {
        if now_ms < self.sweep.next_ms {
            return Ok(());
        }
        self.sweep.next_ms = now_ms + self.shared.config.sweep_ms;
        let current = self.sweep.shard.and_then(|id| shards.iter().find(|shard| shard.id() == id));
        let Some(shard) = current.or(shards.first()) else { return Ok(()) };
        let after = self.sweep.after.take().filter(|_| self.sweep.shard == Some(shard.id()));
        match shard.space().sweep(after, self.shared.config.sweep_rows) {
            Ok(Some(last)) => (self.sweep.shard, self.sweep.after) = (Some(shard.id()), Some(last)),
            // A snapshot may have just replaced that space.
            Ok(None) | Err(StoreError::Pinned | StoreError::Closed) => {
                let next = shards.iter().find(|other| other.id() > shard.id()).or(shards.first());
                self.sweep.shard = next.map(|next| next.id());
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

impl Drop for RecordWriter {
    /// Waiting callers must not wait for ever.
    fn drop(&mut self) {
        self.shared.closing.store(true, Ordering::Release);
        self.open_shards().iter().for_each(|shard| shard.fail(&StoreError::Closed));
    }
}

/// Whether a shard has something to write that is not yet due.
enum Due {
    /// Nothing is left to write.
    No,
    /// In this many ms.
    In(u64),
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::meta::AppliedMeta;
    use crate::disk::SimDisk;
    use crate::log::Purpose;
    use crate::records::Change;
    use crate::records::{EngineKind, MemoryEngine, RecordConfig, RecordStore};
    use hapax_core::{Address, Key, Operation, Tenant};
    use std::path::Path;

    /// At a load of one batch a second, the writer's pauses once caused refusals: it went on at full speed only when as
    /// much was pending as a shard may have.
    #[test]
    fn a_writer_that_falls_behind_hurries_long_before_its_shard_is_overfull() {
        let config = RecordConfig {
            kind: EngineKind::Memory(MemoryEngine::new()),
            batch_bytes: 100_000,
            pending_bytes_max: 300_000,
            ..RecordConfig::default()
        };
        let (store, writer) =
            RecordStore::open(Arc::new(SimDisk::new()), Path::new("/records"), config).expect("opens");
        let shard = store.shard(GroupId { shard: 1, replica: 1 }).expect("opens");
        let (tenant, operation) = (Tenant::new("t").expect("valid"), Operation::new("o").expect("valid"));
        let address = |n| Address::new(&tenant, &operation, &Key::new(format!("k{n}")).expect("valid"));
        let mut changes =
            (0..).map(|n| shard.apply([(address(n), Change::default())], AppliedMeta::default()));
        let at = changes.by_ref().map(|()| shard.pending().changed_bytes).find(|_| writer.is_urgent());
        assert!(at.is_some_and(|bytes| (50_000..60_000).contains(&bytes)), "{at:?}");
        assert!(shard.has_room(Purpose::Begin));
        let defaults = RecordConfig::default();
        assert!(defaults.batch().0 * 5 / 2 <= defaults.pending_bytes_max, "there is room for it to catch up");
    }
}
