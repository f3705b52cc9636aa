//! The writer's part of a shard: turns applied changes into batches for the engine.

use super::ShardRecords;
use crate::codec::meta::encode_meta;
use crate::codec::record::RowForm;
use crate::log::LogPosition;
use crate::records::doubt::Indexed;
use crate::records::engine::{BatchRow, EngineSpace, row_bytes};
use crate::records::error::StoreError;
use crate::records::keys;
use crate::records::ledger::Ledger;
use crate::records::overlay::Changed;
use crate::records::pace::Pace;
use crate::records::quota_rows::{self, QuotaChanges};
use crate::records::room::BatchSize;
use bytes::{Bytes, BytesMut};
use hapax_core::{Address, LogTime, Record};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// The number of entries moved into the cache at a time, so that the lock is never held for long.
const RETIRE_ROWS: usize = 256;

/// The writer's state between batches.
#[derive(Debug, Default)]
pub(super) struct WriterSide {
    /// A batch that the engine could not accept yet.
    pub(super) job: Option<Job>,
    /// The addresses that have a row in the engine's in-doubt index.
    pub(super) doubtful: BTreeSet<Address>,
}

/// The changes of a batch, in canonical order.
type Sorted<'a> = Vec<(&'a Address, &'a Option<Arc<Record>>)>;

/// One batch: the records, and the rows that follow them. Records are encoded one after another while the batch is
/// written, because encoding all of them at once would take tens of MiB.
#[derive(Debug)]
pub(super) struct Job {
    changed: Arc<Changed>,
    /// Its memory use, slightly more than the size of its rows.
    bytes: usize,
    quotas: QuotaChanges,
    /// The rows of the ledger, the position and the in-doubt index.
    rest: Vec<BatchRow>,
    written: Written,
}

/// How far batches have been written to the engine.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::records) struct Written {
    pub(in crate::records) sequence: u64,
    pub(in crate::records) position: Option<LogPosition>,
    pub(in crate::records) time: LogTime,
    pub(in crate::records) generation: u64,
}

/// What the writer needs to know to decide whether a shard is due.
#[derive(Clone, Copy, Debug)]
pub(in crate::records) struct Pending {
    pub(in crate::records) changed_bytes: usize,
    /// Including the batch being written.
    pub(in crate::records) pending_bytes: usize,
    pub(in crate::records) has_moved: bool,
    pub(in crate::records) flush_wanted: bool,
    pub(in crate::records) replacement_waits: bool,
    pub(in crate::records) unsynced: bool,
}

impl ShardRecords {
    pub(in crate::records) fn pending(&self) -> Pending {
        let durable = self.durable.borrow().sequence;
        let state = self.state.lock();
        Pending {
            changed_bytes: state.overlay.changed_bytes(),
            pending_bytes: state.overlay.pending_bytes(),
            has_moved: state.sequence > state.written.sequence,
            flush_wanted: state.flush_wanted > durable,
            replacement_waits: self.replacing.load(Ordering::Relaxed),
            unsynced: state.written.sequence > durable,
        }
    }

    /// Leaves the records that have ended out of the next batch, and returns its size then. The batch has the position at
    /// which they had ended, or a later one, so no entry is ever replayed without them.
    pub(in crate::records) fn reclaim_pending(&self) -> BatchSize {
        let mut guard = self.state.lock();
        let state = &mut *guard;
        let size = state.overlay.reclaim(state.applied.time);
        self.note_lag(state.overlay.pending_bytes());
        size
    }

    /// Writes everything applied so far as one batch and returns its size in bytes; a batch that the engine could not
    /// accept before goes first.
    pub(in crate::records) fn write_batch(&self, pace: &mut Pace<'_>) -> Result<usize, StoreError> {
        let mut guard = self.side.lock();
        let side = &mut *guard;
        if side.job.is_none() {
            side.job = self.take_job(&mut side.doubtful);
        }
        let Some(job) = &side.job else { return Ok(0) };
        let records = sorted(&job.changed);
        let mut bytes = 0;
        let space = self.space();
        let stale = if job.quotas.replaces_all {
            quota_rows::stored_keys(space.view()?.as_ref())?
        } else {
            Vec::new()
        };
        let rest = job.quotas.rows(stale).into_iter().chain(job.rest.iter().cloned());
        let mut counted = rows(&records, space.row_form()).chain(rest).inspect(|row| {
            bytes += row_bytes(row);
            pace.rows(1);
        });
        space.write_rows(&mut counted, job.bytes)?;
        drop(counted);
        self.retire(&records, job.written, pace);
        let changed = side.job.take().and_then(|job| Arc::into_inner(job.changed));
        changed.into_iter().flatten().for_each(|_freed| pace.rows(1));
        Ok(bytes)
    }

    /// Takes everything applied so far out of the overlay and builds a batch.
    fn take_job(&self, doubtful: &mut BTreeSet<Address>) -> Option<Job> {
        let (changed, bytes, written, meta, due, ledger, quotas) = {
            let mut guard = self.state.lock();
            let state = &mut *guard;
            if state.sequence == state.written.sequence {
                return None;
            }
            state.batch += 1;
            let counts = state.tally.at(LogTime::ZERO);
            let meta = state.applied.clone();
            let written = Written {
                sequence: state.sequence,
                position: meta.position,
                time: meta.time,
                generation: state.generation,
            };
            let bytes = state.overlay.changed_bytes();
            let ledger = Ledger { batch: state.batch, counts };
            let quotas = state.counts.take_changes(state.batch);
            (state.overlay.take(), bytes, written, meta, state.tally.row(), ledger, quotas)
        };
        let mut rest = vec![due];
        rest.extend(ledger.rows());
        rest.push((Bytes::from_static(keys::META), Some(encode_meta(&meta, keys::META).into())));
        rest.extend(doubt_rows(&changed, doubtful));
        Some(Job { changed, bytes, quotas, rest, written })
    }

    /// Moves a written job from the overlay into the cache, never holding the lock for long.
    fn retire(&self, records: &Sorted<'_>, written: Written, pace: &mut Pace<'_>) {
        for part in records.chunks(RETIRE_ROWS) {
            self.state.lock().overlay.keep_written(part.iter().copied());
            pace.rows(part.len());
        }
        let mut state = self.state.lock();
        let retired = state.overlay.retire();
        state.written = written;
        let bytes = state.overlay.pending_bytes();
        self.note_lag(bytes);
        drop(state);
        drop(retired);
    }

    /// How far batches have been written.
    pub(in crate::records) fn written(&self) -> Written {
        self.state.lock().written
    }

    /// Reports that everything up to `written` is on disk, and recorded in the durable positions.
    pub(in crate::records) fn set_durable(&self, written: Written) {
        let is_current = |state: &super::State| state.generation == written.generation;
        let space =
            Some(self.state.lock()).filter(|state| is_current(state)).map(|state| Arc::clone(&state.space));
        // It takes a lock that the engine holds while it syncs, and readers of the state must not wait for the disk.
        space.inspect(|space| space.reclaim_before(written.time));

        let state = self.state.lock();
        if !is_current(&state) {
            return;
        }
        self.durable.send_modify(|durable| {
            (durable.sequence, durable.position, durable.time) =
                (written.sequence, written.position, written.time);
        });
    }

    pub(in crate::records) fn space(&self) -> Arc<dyn EngineSpace> {
        Arc::clone(&self.state.lock().space)
    }

    /// Reports the error to all callers that wait for a flush.
    pub(in crate::records) fn fail(&self, error: &StoreError) {
        self.durable.send_modify(|durable| {
            durable.failed.get_or_insert_with(|| error.clone());
        });
    }
}

fn sorted(changed: &Changed) -> Sorted<'_> {
    let mut sorted: Sorted<'_> = changed.iter().collect();
    sorted.sort_unstable_by_key(|(address, _)| *address);
    sorted
}

/// The size of the buffers shared by the rows of a batch (a larger row gets a buffer of its size): large enough that
/// few are allocated, small enough to stay in the processor's cache, and so that a row that outlives the others keeps
/// little memory.
const SHARED_BYTES: usize = 16 << 10;

/// Copies `bytes` into the buffer, or into a new one if it is full.
fn share(buffer: &mut BytesMut, bytes: &[u8]) -> Bytes {
    if buffer.capacity() < bytes.len() {
        *buffer = BytesMut::with_capacity(SHARED_BYTES.max(bytes.len()));
    }
    buffer.extend_from_slice(bytes);
    buffer.split().freeze()
}

/// Encodes the rows of records, one at a time. Keys and values are in separate buffers, because an engine keeps some of
/// the keys for its index long after the values are written.
fn rows<'a>(records: &'a Sorted<'a>, form: RowForm) -> impl Iterator<Item = BatchRow> + 'a {
    let (mut keys, mut values, mut encoded) = (BytesMut::new(), BytesMut::new(), Vec::new());
    records.iter().map(move |(address, record)| {
        let key = share(&mut keys, address.canonical());
        let value = record.as_ref().map(|record| {
            form.encode_into(address.canonical(), record, &mut encoded);
            share(&mut values, &encoded)
        });
        (key, value)
    })
}

/// The changes to the in-doubt index, ascending.
fn doubt_rows(changed: &Changed, doubtful: &mut BTreeSet<Address>) -> Vec<BatchRow> {
    let mut rows = Vec::new();
    for (address, record) in changed {
        match record.as_deref().and_then(Indexed::of) {
            Some(indexed) => {
                let key = keys::doubt(address);
                let value = indexed.encode(&key).into();
                rows.push((key, Some(value)));
                doubtful.insert(address.clone());
            }
            None if doubtful.remove(address) => rows.push((keys::doubt(address), None)),
            None => {}
        }
    }
    rows.sort_unstable_by(|(a, _), (b, _)| a.cmp(b));
    rows
}
