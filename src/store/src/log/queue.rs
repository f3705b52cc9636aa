//! The writer's queue: bounded, ordered, and shared by all groups.
//!
//! Contract: a queued operation is either written, in order, or its callback gets the error that closed the queue.
//! Space is reserved in bytes before an operation enters the queue, and released after its callback has run.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use tokio::sync::{Notify, Semaphore};

use bytes::Bytes;

use super::error::LogError;
use super::format::Judged;
use super::group::Group;
use super::types::{LogEntry, LogPosition};

/// Called when an operation is durable, or when this can no longer be determined.
pub type Done = Box<dyn FnOnce(Result<(), LogError>) + Send>;

pub(super) enum Op {
    Append {
        group: Arc<Group>,
        entries: Vec<LogEntry>,
        first_seq: u64,
    },
    Vote {
        group: Arc<Group>,
        vote: Bytes,
    },
    Truncate {
        group: Arc<Group>,
        from: u64,
    },
    Purge {
        group: Arc<Group>,
        position: LogPosition,
    },
    Remove {
        group: Arc<Group>,
    },
    Quarantine {
        group: Arc<Group>,
        reason: Arc<str>,
    },
    /// Follows the quarantines caused by damage.
    Judged(Judged),
    /// Segments below this one can be freed.
    Advance(u64),
    /// A write without records, which records the end of the last one.
    EmptyWrite,
    /// No record: prompts the writer to move live records out of old segments.
    Tidy,
    /// No record: the writer leaves all present files, see [`super::Log::renew`].
    Renew,
    /// Too many reads have failed: the log ends with this error.
    Fail(LogError),
    /// The last operation.
    Stop,
}

pub(super) struct Queued {
    pub(super) op: Op,
    pub(super) done: Option<Done>,
    /// Its size in the log.
    pub(super) record_bytes: usize,
    /// The reserved space to release.
    pub(super) room: u32,
}

impl std::fmt::Debug for Queue {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Queue").field("room_max", &self.room_max).finish_non_exhaustive()
    }
}

#[derive(Default)]
struct Inner {
    ops: VecDeque<Queued>,
    committed: VecDeque<Arc<Group>>,
    closed: Option<LogError>,
    /// Whether [`Op::Stop`] has been queued.
    stopping: bool,
    /// Whether [`Queue::relay`] wakes the writer's thread for appends.
    is_relayed: bool,
}

pub(super) struct Queue {
    inner: Mutex<Inner>,
    arrived: Condvar,
    arrived_async: Notify,
    room: Semaphore,
    room_max: u32,
}

/// Reserved space in the queue, released on drop unless an operation takes it over.
pub(super) struct Room<'a> {
    queue: &'a Queue,
    bytes: u32,
}

impl Drop for Room<'_> {
    fn drop(&mut self) {
        self.queue.give_back(self.bytes);
    }
}

/// Flags a queue as relayed until this guard is dropped.
struct Relaying<'a>(&'a Queue);

impl<'a> Relaying<'a> {
    fn begin(queue: &'a Queue) -> Self {
        queue.inner.lock().is_relayed = true;
        Self(queue)
    }
}

impl Drop for Relaying<'_> {
    fn drop(&mut self) {
        self.0.inner.lock().is_relayed = false;
        // An append may have been queued since the last wake.
        self.0.arrived.notify_one();
    }
}

/// The operations for one write.
#[derive(Default)]
pub(super) struct Batch {
    pub(super) ops: Vec<Queued>,
    pub(super) committed: Vec<Arc<Group>>,
}

/// The maximum number of commit records in one write: they are only hints, and the rest is included in the next.
const COMMITTED_PER_WRITE_MAX: usize = 256;

impl Queue {
    pub(super) fn new(room_max: u32) -> Self {
        Self {
            inner: Mutex::default(),
            arrived: Condvar::new(),
            arrived_async: Notify::new(),
            room: Semaphore::new(room_max as usize),
            room_max,
        }
    }

    fn cost(&self, record_bytes: usize) -> u32 {
        u32::try_from(record_bytes).unwrap_or(u32::MAX).min(self.room_max)
    }

    /// Waits for space, first come, first served. An operation larger than the queue waits for all of it.
    pub(super) async fn room(&self, record_bytes: usize) -> Result<Room<'_>, LogError> {
        let bytes = self.cost(record_bytes);
        match self.room.acquire_many(bytes).await {
            Ok(permit) => {
                permit.forget();
                Ok(Room { queue: self, bytes })
            }
            Err(_) => Err(self.closed_by()),
        }
    }

    pub(super) fn give_back(&self, bytes: u32) {
        debug_assert!(
            self.room.available_permits() + bytes as usize <= self.room_max as usize,
            "space is given back once"
        );
        self.room.add_permits(bytes as usize);
    }

    /// The bytes of operations queued or being written; an operation larger than the queue counts as the queue's size.
    pub(super) fn queued_bytes(&self) -> u64 {
        u64::from(self.room_max).saturating_sub(self.room.available_permits() as u64)
    }

    pub(super) fn closed_by(&self) -> LogError {
        self.inner.lock().closed.clone().unwrap_or(LogError::Stopped)
    }

    pub(super) fn is_closed(&self) -> bool {
        self.inner.lock().closed.is_some()
    }

    /// Queues an operation together with its reserved space; the writer's own operations need none.
    pub(super) fn push(
        &self,
        op: Op,
        done: Option<Done>,
        record_bytes: usize,
        room: Option<Room<'_>>,
    ) -> Result<(), LogError> {
        let mut inner = self.inner.lock();
        if let Some(error) = &inner.closed {
            return Err(error.clone());
        }
        let room = room.map_or(0, |room| {
            let bytes = room.bytes;
            std::mem::forget(room);
            bytes
        });
        let is_relayed = inner.is_relayed && matches!(op, Op::Append { .. });
        inner.stopping |= matches!(op, Op::Stop);
        inner.ops.push_back(Queued { op, done, record_bytes, room });
        drop(inner);
        if !is_relayed {
            self.arrived.notify_one();
        }
        self.arrived_async.notify_one();
        Ok(())
    }

    /// Wakes the writer's thread for appends, on behalf of their callers, until the queue is closed.
    pub(super) async fn relay(&self) {
        let _relaying = Relaying::begin(self);
        while !self.is_closed() {
            self.arrived_async.notified().await;
            // Let other tasks that are ready queue their appends first: one sync for all of them. A busy runtime
            // returns here after at most 61 other polls.
            tokio::task::yield_now().await;
            self.arrived.notify_one();
        }
    }

    /// Includes a group's commit position in the next write. Does not wake the writer.
    pub(super) fn push_committed(&self, group: Arc<Group>) {
        self.inner.lock().committed.push_back(group);
    }

    /// Takes operations of about `bytes_max`, at least one if there is any.
    pub(super) fn take(&self, bytes_max: usize) -> Batch {
        let mut batch = Batch::default();
        let mut inner = self.inner.lock();
        let mut bytes = 0;
        while bytes < bytes_max {
            let Some(queued) = inner.ops.pop_front() else { break };
            bytes += queued.record_bytes;
            batch.ops.push(queued);
        }
        if !batch.ops.is_empty() {
            let committed = inner.committed.len().min(COMMITTED_PER_WRITE_MAX);
            batch.committed = inner.committed.drain(..committed).collect();
        }
        batch
    }

    /// Blocks the thread until an operation is queued, or for `wait`; returns whether there is one.
    pub(super) fn wait_blocking(&self, wait: Option<Duration>) -> bool {
        let mut inner = self.inner.lock();
        match wait {
            Some(wait) => {
                let _timed_out = self.arrived.wait_while_for(&mut inner, |inner| inner.ops.is_empty(), wait);
            }
            None => self.arrived.wait_while(&mut inner, |inner| inner.ops.is_empty()),
        }
        !inner.ops.is_empty()
    }

    /// Waits until an operation is queued; may return early.
    pub(super) async fn wait(&self) {
        let arrived = self.arrived_async.notified();
        if self.inner.lock().ops.is_empty() {
            arrived.await;
        }
    }

    /// Blocks the thread until the log is asked to stop, or for `wait`; returns whether it should stop.
    pub(super) fn wait_stop_blocking(&self, wait: Duration) -> bool {
        let mut inner = self.inner.lock();
        let _timed_out = self.arrived.wait_while_for(&mut inner, |inner| !inner.stopping, wait);
        inner.stopping
    }

    /// Waits until the log should stop.
    pub(super) async fn wait_stop(&self) {
        loop {
            let arrived = self.arrived_async.notified();
            if self.inner.lock().stopping {
                return;
            }
            arrived.await;
        }
    }

    /// Rejects all later operations, and those still queued, with `error`.
    pub(super) fn close(&self, error: &LogError) -> Vec<Queued> {
        let mut inner = self.inner.lock();
        inner.closed.get_or_insert_with(|| error.clone());
        inner.committed.clear();
        let ops = std::mem::take(&mut inner.ops);
        drop(inner);
        self.room.close();
        self.arrived_async.notify_one();
        ops.into()
    }
}
