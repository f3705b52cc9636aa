//! The single writer: takes everything queued, does one vectored write and one sync, then runs the callbacks in order.
//!
//! Contract: a callback gets `Ok` only after the sync of its record and, for a new segment, of the directory. A failed
//! write or sync ends the log: nothing is retried, every callback gets the error, and the fatal hook is called before
//! any of them. A disk without room for a segment is not a failure: the write and everything queued after it wait for
//! room, and while there is room, a segment is always allocated in advance (see `room`). [`LogWriter::run_blocking`]
//! and [`LogWriter::run_inline`] perform the same steps; they differ only in how they wait.

use std::future::{Future, poll_fn};
use std::io::{self, IoSlice};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Poll;
use std::time::Duration;

use crate::disk::{self, DiskFile};

use super::batch::{Encoded, Outline, Record, Records};
use super::error::LogError;
use super::format::{FLAG_NONE, Judged, Kind, Previous, Seeds, SegmentHeader, SegmentPosition};
use super::group::{self, Written};
use super::queue::{Batch, Op, Queued};
use super::recover::End;
use super::rewrite::Rewriter;
use super::room::SPACE_CHECK_INTERVAL;
use super::segment::{Begun, Located, Pool, is_no_room};
use super::shared::Shared;
use super::stats::add;
use super::types::LogPosition;

/// The segment being filled.
#[derive(Debug)]
pub(super) struct Current {
    pub(super) id: u64,
    file: Arc<dyn DiskFile>,
    /// Its length.
    bytes: u64,
    seeds: Seeds,
    offset: u64,
    /// How far the file has ever been written, by this segment or an earlier one.
    written_to: u64,
}

/// How far a new file is filled with zeros in advance: for this many writes like the current one, up to a size. Appends wait
/// meanwhile, so small writes must not cause a long fill.
const ZEROED_WRITES: u64 = 64;
const ZEROED_BYTES_MAX: u64 = 4 << 20;
/// The size of one write of zeros.
static ZEROS: [u8; 256 << 10] = [0; 256 << 10];

impl Current {
    /// Fills the file with zeros ahead of a write of `len` bytes, if that part is new. The first write to a block
    /// changes the file system's metadata, and the sync then waits for its journal: it takes twice as long, and
    /// occasionally a hundred times. This pays for it once for many writes.
    fn zero_ahead(&mut self, len: u64) -> io::Result<()> {
        if self.offset + len <= self.written_to {
            return Ok(());
        }
        let mut at = self.offset;
        let end = (at + len + (len * ZEROED_WRITES).min(ZEROED_BYTES_MAX)).min(self.bytes);
        self.written_to = end;
        while at < end {
            let part = usize::try_from(end - at).map_or(ZEROS.len(), |left| left.min(ZEROS.len()));
            match disk::write_all_at(self.file.as_ref(), &mut [IoSlice::new(&ZEROS[..part])], at) {
                Ok(()) => at += part as u64,
                // The file system could not reserve the file's space: what is left is for records, starting with this
                // write.
                Err(error) if is_no_room(&error) => {
                    self.written_to = self.bytes;
                    return Ok(());
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

/// The contents of one write, and the work due after its sync.
struct Work {
    batch: Batch,
    records: Records,
    /// Whether it is written even without a record.
    needed: bool,
    /// Whether its write header frees segments.
    gives_up: bool,
    stops: bool,
}

impl std::fmt::Debug for Work {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Work").field("ops", &self.batch.ops.len()).finish_non_exhaustive()
    }
}

/// The result of a step.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    /// Work was done, or the log has ended.
    Done,
    /// The queue is empty.
    Idle,
    /// Nothing can be written until the disk has room for a segment.
    NoRoom,
}

/// The writer. If it is dropped before or while running, queued operations fail.
#[derive(Debug)]
pub struct LogWriter {
    pub(super) shared: Arc<Shared>,
    pub(super) pool: Pool,
    pub(super) current: Option<Current>,
    /// The end of the last synced write.
    synced_end: SegmentPosition,
    /// The last synced write, to be described in the next write header.
    previous: Option<Previous>,
    pub(super) first_segment: u64,
    /// Whether [`Op::Advance`] is already queued.
    pub(super) advancing: bool,
    /// Whether [`Op::Tidy`] is already queued.
    pub(super) tidying: bool,
    /// Whether the last write has records, and no later write records its end.
    unnamed: bool,
    pub(super) judged: Option<Written<Judged>>,
    pub(super) rewriter: Rewriter,
    /// Work that waits for disk space.
    waiting_work: Option<Work>,
    /// Whether to allocate a segment in advance.
    pub(super) spare_due: bool,
    finished: bool,
}

impl LogWriter {
    pub(super) fn new(shared: Arc<Shared>, pool: Pool, end: End, first_segment: u64) -> Self {
        let End { position: synced_end, previous, unnamed } = end;
        Self {
            shared,
            pool,
            current: None,
            synced_end,
            previous,
            first_segment,
            advancing: false,
            tidying: false,
            unnamed,
            judged: None,
            rewriter: Rewriter::default(),
            waiting_work: None,
            spare_due: false,
            finished: false,
        }
    }

    /// Runs on the caller's thread until the log is stopped or has failed.
    pub fn run_blocking(mut self) {
        while !self.finished {
            match self.step() {
                Step::Done => {}
                Step::Idle => {
                    if !self.shared.queue.wait_blocking(self.idle_wait()) {
                        self.queue_empty_write();
                    }
                }
                Step::NoRoom => {
                    if self.shared.queue.wait_stop_blocking(SPACE_CHECK_INTERVAL) {
                        self.stop_without_room();
                    }
                }
            }
        }
    }

    /// A task that wakes the thread of [`LogWriter::run_blocking`] for appends; it ends with the log. Without it, each append
    /// wakes the thread at once, and the appends that other tasks are about to queue miss the sync. It may be dropped at
    /// any time, and only one may run. Not for [`LogWriter::run_inline`], which is a task itself.
    pub fn relay(&self) -> impl Future<Output = ()> + use<> {
        let shared = Arc::clone(&self.shared);
        async move { shared.queue.relay().await }
    }

    /// Runs as a task until the log is stopped or has failed. Disk calls happen inside `poll`, which suits a
    /// simulation. `sleep` is the host's timer.
    pub async fn run_inline<S, F>(mut self, sleep: S)
    where
        S: Fn(Duration) -> F,
        F: Future<Output = ()>,
    {
        while !self.finished {
            match self.step() {
                Step::Done => yield_now().await,
                Step::Idle => {
                    let arrived = match self.idle_wait() {
                        Some(wait) => finishes_before(self.shared.queue.wait(), sleep(wait)).await,
                        None => {
                            self.shared.queue.wait().await;
                            true
                        }
                    };
                    if !arrived {
                        self.queue_empty_write();
                    }
                }
                Step::NoRoom => {
                    if finishes_before(self.shared.queue.wait_stop(), sleep(SPACE_CHECK_INTERVAL)).await {
                        self.stop_without_room();
                    }
                }
            }
        }
    }

    fn idle_wait(&self) -> Option<Duration> {
        self.unnamed.then_some(self.shared.config.empty_write_after)
    }

    fn queue_empty_write(&self) {
        // A closed queue needs no empty write; the next step notices that it is closed.
        let _closed = self.shared.queue.push(Op::EmptyWrite, None, 0, None);
    }

    /// Writes what is queued, or the work that was waiting.
    fn step(&mut self) -> Step {
        let work = match self.waiting_work.take() {
            Some(work) => work,
            None => {
                let batch = self.shared.queue.take(self.shared.config.write_bytes_max);
                if batch.ops.is_empty() {
                    return Step::Idle;
                }
                self.gather(batch)
            }
        };
        match self.carry_out(&work) {
            Ok(true) => self.room_is_there(),
            Ok(false) => {
                self.waiting_work = Some(work);
                self.room_is_missing();
                return Step::NoRoom;
            }
            Err(error) => {
                self.fail(&error, work.batch.ops);
                return Step::Done;
            }
        }
        for queued in work.batch.ops {
            self.finish(queued, Ok(()));
        }
        if work.stops {
            self.stop();
        } else if let Err(error) = self.set_aside() {
            self.fail(&error, Vec::new());
        } else {
            self.plan_advance();
            self.plan_tidy();
        }
        Step::Done
    }

    fn finish(&self, queued: Queued, result: Result<(), LogError>) {
        if let Some(done) = queued.done {
            done(result);
        }
        self.shared.queue.give_back(queued.room);
    }

    fn stop(&mut self) {
        self.end(&LogError::Stopped);
    }

    pub(super) fn end(&mut self, error: &LogError) {
        self.finished = true;
        let rest = self.shared.queue.close(error);
        let waiting_work = self.waiting_work.take().map(|work| work.batch.ops).unwrap_or_default();
        for queued in waiting_work.into_iter().chain(rest) {
            self.finish(queued, Err(error.clone()));
        }
    }

    fn fail(&mut self, error: &LogError, ops: Vec<Queued>) {
        self.finished = true;
        self.shared.counters.failed.store(true, Ordering::Relaxed);
        let rest = self.shared.queue.close(error);
        tracing::error!(%error, "the log has failed");
        (self.shared.config.fatal)(error);
        for queued in ops.into_iter().chain(rest) {
            self.finish(queued, Err(error.clone()));
        }
    }

    /// Collects the records of a batch.
    fn gather(&mut self, batch: Batch) -> Work {
        debug_assert!(self.waiting_work.is_none(), "nothing overtakes a write that waits for room");
        let mut records = Records::default();
        // Copies of older records come first, so that queued records take precedence.
        let queued_bytes = batch.ops.iter().map(|queued| queued.record_bytes).sum();
        let current = self.current.as_ref().map(|current| current.id);
        self.rewriter.gather(&self.shared, self.judged.as_ref(), current, queued_bytes, &mut records);
        records.flag_rewritten();
        add(&self.shared.counters.rewritten_bytes, records.record_bytes() as u64);
        let mut needed = false;
        let mut advance = None;
        for queued in &batch.ops {
            match queued.op {
                Op::Advance(first) => advance = Some(first),
                Op::EmptyWrite => needed |= self.unnamed,
                Op::Tidy => self.tidying = false,
                _ => {}
            }
            records.push_op(&queued.op);
        }
        for group in &batch.committed {
            let mut mem = group.mem.lock();
            if std::mem::take(&mut mem.committed_dirty) && mem.check(group.id).is_ok() {
                records.push_committed(group, mem.committed);
            }
        }
        self.first_segment = self.first_segment.max(advance.unwrap_or(0));
        needed |= advance.is_some() || !records.list.is_empty();
        let stops = batch.ops.iter().any(|queued| matches!(queued.op, Op::Stop));
        Work { batch, records, needed, gives_up: advance.is_some(), stops }
    }

    /// Writes the collected records; returns whether there was room.
    fn carry_out(&mut self, work: &Work) -> Result<bool, LogError> {
        debug_assert!(!self.finished, "nothing is written after a failure");
        let failed = work.batch.ops.iter().find_map(|queued| match &queued.op {
            Op::Fail(error) => Some(error.clone()),
            _ => None,
        });
        if let Some(error) = failed {
            return Err(error);
        }
        let renews = work.batch.ops.iter().any(|queued| matches!(queued.op, Op::Renew));
        let is_renewed = renews && self.renew()?;
        if (work.needed || is_renewed) && !self.write(&work.records)? {
            return Ok(false);
        }
        if work.gives_up {
            self.give_up()?;
        }
        if work.stops && self.unnamed {
            // An empty write only records the end of synced data: without room it can be omitted.
            let _room = self.write(&Records::default())?;
        }
        Ok(true)
    }

    /// Does one write and one sync, and publishes the locations of the records; returns whether there was room.
    fn write(&mut self, records: &Records) -> Result<bool, LogError> {
        let block_bytes = self.shared.config.block_bytes;
        let bytes = records.write_bytes(block_bytes, self.previous.as_ref());
        let len = bytes as u64;
        let fits = |current: &Current| current.offset + len <= current.bytes;
        let rolled = !self.current.as_ref().is_some_and(fits);
        if rolled && !self.start_segment(len)? {
            return Ok(false);
        }
        let Some(current) = &mut self.current else { return Err(LogError::Stopped) };
        debug_assert!(fits(current), "a write lies in one segment");
        debug_assert!(
            current.offset.is_multiple_of(u64::from(block_bytes)),
            "no synced block is written again"
        );
        debug_assert!(self.first_segment <= current.id, "the current segment is never given up");
        debug_assert!(
            (current.id, current.offset) >= (self.synced_end.segment, self.synced_end.offset),
            "a write comes after all that is synced"
        );

        let (synced_end, first_segment) = (self.synced_end, self.first_segment);
        let previous = self.previous.take();
        let outline = Outline { bytes, synced_end, first_segment, previous };
        let encoded = records.encode(current.seeds, current.offset, outline, block_bytes);
        current.zero_ahead(len).map_err(LogError::io("write a segment"))?;
        disk::write_all_at(current.file.as_ref(), &mut encoded.slices(), current.offset)
            .map_err(LogError::io("write a segment"))?;
        let before = (self.shared.config.clock)();
        current.file.sync_data().map_err(LogError::io("sync a segment"))?;
        self.shared.counters.synced((self.shared.config.clock)().saturating_sub(before));
        // A write is acknowledged only if the next process can find it.
        if current.file.is_deleted() {
            return Err(LogError::io("sync a segment")(std::io::Error::other("its file was deleted")));
        }
        current.offset += len;
        let segment_left = current.bytes.saturating_sub(current.offset);
        self.shared.counters.segment_left.store(segment_left, Ordering::Relaxed);
        if rolled {
            self.pool.sync_dir()?;
        }
        let segment = current.id;
        self.synced_end = SegmentPosition { segment, offset: current.offset };
        self.unnamed = !records.list.is_empty();
        self.previous = Previous::new(u32::try_from(len).unwrap_or(u32::MAX), records.groups());
        self.publish(segment, records, &encoded);
        // A failed measurement does not mean that the disk is full; in that case a write will fail.
        let has_reserve = self.shared.sample_space().is_ok() && self.shared.config.reserve_bytes > 0;
        self.spare_due = rolled || has_reserve;
        Ok(true)
    }

    /// Starts a segment for a write of `len` bytes; returns whether the disk had room.
    fn start_segment(&mut self, len: u64) -> Result<bool, LogError> {
        let (block_bytes, previous_end) = (self.shared.config.block_bytes, self.synced_end);
        let nonce = Some((self.shared.config.nonce)());
        let header = |segment, segment_bytes| SegmentHeader {
            segment,
            block_bytes,
            segment_bytes,
            previous_end,
            nonce,
        };
        let Some(begun) = self.pool.take(len, header)? else { return Ok(false) };
        let Begun { header, file, is_recycled } = begun;
        let SegmentHeader { segment: id, segment_bytes: bytes, .. } = header;
        debug_assert!(self.current.as_ref().is_none_or(|last| last.id < id), "the ids of segments rise");
        if self.first_segment == 0 {
            self.first_segment = id;
        }
        let (seeds, offset) = (header.seeds(), header.first_write());
        self.shared.segments.add(id, Arc::clone(&file), bytes, seeds);
        let is_slow = !is_recycled && file.has_slow_first_writes();
        let written_to = if is_slow { 0 } else { bytes };
        self.current = Some(Current { id, file, bytes, seeds, offset, written_to });
        self.note_free();
        Ok(true)
    }

    /// Updates the groups with the locations of their records.
    fn publish(&mut self, segment: u64, records: &Records, encoded: &Encoded) {
        debug_assert!(self.synced_end.segment == segment, "a record is published after its sync");
        debug_assert!(encoded.offsets.len() == records.list.len(), "each record has its place");
        let counters = &self.shared.counters;
        add(&counters.writes, 1);
        add(&counters.empty_writes, u64::from(records.list.is_empty()));
        add(&counters.bytes, encoded.len as u64);
        add(&counters.records, records.list.len() as u64);
        let first = |record: &&Record| record.kind == Kind::Entry && !record.is_rewritten();
        add(&counters.entries, records.list.iter().filter(first).count() as u64);
        for (record, offset) in records.list.iter().zip(&encoded.offsets) {
            // Both are limited by the length of a segment, at most 1 GiB.
            let (Ok(offset), Ok(len)) = (u32::try_from(*offset), u32::try_from(record.bytes())) else {
                continue;
            };
            self.publish_record(record, Located { segment, offset, len });
        }
    }

    fn publish_record(&mut self, record: &Record, at: Located) {
        let segments = &self.shared.segments;
        let Some(group) = &record.group else {
            let up_to = SegmentPosition { segment: record.term, offset: record.index };
            group::replace(&mut self.judged, Judged { up_to }, at, segments);
            return;
        };
        let mut mem = group.mem.lock();
        // A removed group has no data on disk; a quarantined one only its quarantine record.
        if mem.removed || (mem.quarantined.is_some() && record.kind != Kind::Quarantine) {
            return;
        }
        let position = LogPosition { term: record.term, index: record.index };
        match record.kind {
            Kind::Entry => {
                mem.locate(record.index, record.seq, at, segments);
                mem.shrink_cache(self.shared.config.cache_bytes_per_group);
            }
            Kind::Vote => group::replace(&mut mem.written_vote, record.body.clone(), at, segments),
            Kind::Purge => group::replace(&mut mem.written_purge, position, at, segments),
            Kind::Committed => {
                let committed = (record.flags & FLAG_NONE == 0).then_some(position);
                group::replace(&mut mem.written_committed, committed, at, segments);
            }
            Kind::Quarantine => {
                let reason = mem.quarantined.clone().unwrap_or_else(|| Arc::from("quarantined"));
                group::replace(&mut mem.written_quarantine, reason, at, segments);
            }
            Kind::WriteHeader | Kind::Truncate | Kind::Remove | Kind::Judged => {}
        }
    }
}

impl Drop for LogWriter {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Lets other tasks run once.
async fn yield_now() {
    let mut yielded = false;
    poll_fn(|context| {
        if std::mem::replace(&mut yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

/// Waits for either future, and returns whether the first one was ready.
async fn finishes_before(first: impl Future<Output = ()>, second: impl Future<Output = ()>) -> bool {
    let (mut first, mut second) = (pin!(first), pin!(second));
    poll_fn(|context| {
        if first.as_mut().poll(context).is_ready() {
            return Poll::Ready(true);
        }
        second.as_mut().poll(context).map(|()| false)
    })
    .await
}
