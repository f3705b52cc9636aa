//! The records of one shard replica.
//!
//! Contract:
//! - [`ShardRecords::apply`] makes the changes of an entry and the position after it visible together, and never waits
//!   for the engine. Readers see all of an entry's changes or none.
//! - Applied changes reach the engine in batches, each a prefix of what was applied. After a crash the shard opens at
//!   the position of one of them ([`ShardRecords::applied`]), and the log is replayed from there.
//! - [`ShardRecords::durable`] is stored outside the engine; the log may be purged up to it.
//! - Damaged data is never served: see [`StoreError::Damaged`].

mod changes;
mod content;
mod doubts;
mod expired;
mod flow;
mod memory;
mod quotas;
mod snapshot_sink;

pub use changes::{Change, Changes};
pub use content::{AddressRange, Content};
pub use expired::Expired;
pub(super) use flow::{Pending, Written};
pub use quotas::Counting;
pub use snapshot_sink::SnapshotSink;

use super::doubt::{DoubtIndex, Indexed};
use super::engine::{EngineSpace, EngineView};
use super::error::StoreError;
use super::filter::{Filter, Wait};
use super::keys;
use super::ledger::Ledger;
use super::overlay::{Found, Overlay};
use super::quota_rows::StoredQuotas;
use super::removal::{Fresh, Replacement};
use super::room::batch_needs;
use super::scan::{self, PageSize, Ranges, ScanPage};
use super::snapshot::SnapshotSource;
use super::store::Shared;
use super::tally::{Counts, Tally};
use crate::codec::meta::{AppliedMeta, decode_meta};
use crate::codec::record::decode_record;
use crate::log::{GroupId, LogPosition, Purpose};
use bytes::Bytes;
use content::Watch;
use flow::WriterSide;
use hapax_core::{Address, LogTime, Record};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use tokio::sync::watch;

/// How many pending rows a page may scan for each row that it returns.
const SCAN_PENDING_FACTOR: usize = 4;

/// The records of one shard replica. All methods may be called concurrently; `apply` is called by one task only.
pub struct ShardRecords {
    id: GroupId,
    shared: Arc<Shared>,
    state: Mutex<State>,
    /// Locked before `state`, and for as long as a batch takes: used only by the writer and by a replacement.
    side: Mutex<WriterSide>,
    /// Whether a replacement waits for the batch that is being written.
    replacing: AtomicBool,
    /// Held while the catalog already names the next generation and `state` does not. Locked after `side`.
    switching: Mutex<()>,
    durable: watch::Sender<Durable>,
    /// Where sampling for expired rows resumes.
    looked_up_to: Mutex<Option<Bytes>>,
    /// The size of the changes that the engine does not have yet, bytes.
    lag_bytes: AtomicUsize,
}

/// The state that changes atomically.
struct State {
    space: Arc<dyn EngineSpace>,
    generation: u64,
    overlay: Overlay,
    filter: Filter,
    /// Whether the shard was opened with records, and the filter has not read them yet.
    is_cold: bool,
    applied: AppliedMeta,
    /// Rises with each change that needs a batch.
    sequence: u64,
    /// How far batches have been written, and their contents.
    written: Written,
    flush_wanted: u64,
    tally: Tally,
    counts: StoredQuotas,
    doubt: DoubtIndex,
    batch: u64,
    watch: Option<Watch>,
}

/// How far the shard is known to be on disk.
#[derive(Clone, Debug, Default)]
struct Durable {
    sequence: u64,
    position: Option<LogPosition>,
    /// The log time at that position: what had ended by then may be reclaimed.
    time: LogTime,
    failed: Option<StoreError>,
}

/// What is known about an address without reading the engine.
#[derive(Clone, Debug)]
pub enum Look {
    /// Its record, without expiry applied, or that there is none.
    Known(Option<Arc<Record>>),
    /// The engine may have a record.
    OnDisk,
}

/// Statistics of one shard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ShardStats {
    /// Records by state; approximate.
    pub counts: Counts,
    /// The size of the changes that the engine does not have yet, bytes.
    pub pending_bytes: usize,
    /// The size of the cache, bytes.
    pub cache_bytes: usize,
    /// The size of the Bloom filter and of the filters of the windows, bytes.
    pub filter_bytes: usize,
    /// Whether the filter has read the engine's keys, and so answers for absent records.
    pub is_filter_complete: bool,
    /// Whether the filter needs more memory than the node has for it.
    pub is_filter_full: bool,
    /// The number of batches written since the shard's space was created.
    pub batches: u64,
    /// The number of windows.
    pub windows: usize,
    /// The size of the tables that are not sealed into windows, bytes; 0 if the engine makes none.
    pub head_bytes: u64,
    /// Whether the records are held in the format of 0.2.0, or are still being converted from it.
    pub is_unconverted: bool,
}

impl std::fmt::Debug for ShardRecords {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ShardRecords").field("id", &self.id).finish_non_exhaustive()
    }
}

impl ShardRecords {
    /// Opens the records in `space`.
    pub(super) fn open(
        shared: Arc<Shared>,
        id: GroupId,
        space: Arc<dyn EngineSpace>,
        generation: u64,
        durable: Option<LogPosition>,
    ) -> Result<Self, StoreError> {
        let mut state = State::load(&shared, space, generation)?;
        state.is_cold = state.counted() > 0;
        // The engine's initial contents may only be in the page cache: they count as written, but not as durable.
        if state.applied.position.is_some() {
            (state.sequence, state.written.sequence) = (1, 1);
        }
        // If the engine has lost durable data, nothing counts as durable until the next sync.
        let reached = state.applied.position.map(|position| position.index);
        let durable = durable.filter(|durable| Some(durable.index) <= reached);
        let durable = Durable { position: durable, ..Durable::default() };
        let side = WriterSide { job: None, doubtful: state.doubt.addresses() };
        shared.lags.shards.fetch_add(1, Ordering::Relaxed);
        Ok(Self {
            id,
            shared,
            state: Mutex::new(state),
            side: Mutex::new(side),
            durable: watch::Sender::new(durable),
            looked_up_to: Mutex::default(),
            replacing: AtomicBool::new(false),
            switching: Mutex::default(),
            lag_bytes: AtomicUsize::new(0),
        })
    }

    /// The replica's id.
    #[must_use]
    pub fn id(&self) -> GroupId {
        self.id
    }

    /// The applied position: after opening, that of the engine.
    #[must_use]
    pub fn applied(&self) -> AppliedMeta {
        self.state.lock().applied.clone()
    }

    /// The stored record of an address, without expiry applied.
    ///
    /// # Errors
    /// [`StoreError::Damaged`] if the engine's row is unreadable.
    pub fn get(&self, address: &Address) -> Result<Option<Arc<Record>>, StoreError> {
        let (space, ticket) = {
            let mut state = self.state.lock();
            match state.look(address) {
                Found::Known(record) => return Ok(record),
                Found::Unknown(ticket) => (Arc::clone(&state.space), ticket),
            }
        };
        let Some(value) = space.get(address.canonical())? else { return Ok(None) };
        let record = Arc::new(decode_record(address.canonical(), &value)?);
        self.state.lock().overlay.fill(address, &record, ticket);
        Ok(Some(record))
    }

    /// Like [`ShardRecords::get`], with the position at which the record was current.
    ///
    /// # Errors
    /// As for [`ShardRecords::get`].
    pub fn get_at(&self, address: &Address) -> Result<(Option<Arc<Record>>, AppliedMeta), StoreError> {
        loop {
            let (space, ticket) = {
                let mut state = self.state.lock();
                match state.look(address) {
                    Found::Known(record) => return Ok((record, state.applied.clone())),
                    Found::Unknown(ticket) => (Arc::clone(&state.space), ticket),
                }
            };
            let value = space.get(address.canonical())?;
            let record = value.map(|value| decode_record(address.canonical(), &value)).transpose()?;
            let record = record.map(Arc::new);
            let mut state = self.state.lock();
            // Neither changed nor written since the look-up: the engine's value is still current.
            if state.overlay.is_current(address, ticket) {
                if let Some(record) = &record {
                    state.overlay.fill(address, record, ticket);
                }
                return Ok((record, state.applied.clone()));
            }
        }
    }

    /// What is known without the engine, with the position at which it applies.
    #[must_use]
    pub fn look_at(&self, address: &Address) -> (Look, AppliedMeta) {
        let mut state = self.state.lock();
        let look = match state.look(address) {
            Found::Known(record) => Look::Known(record),
            Found::Unknown(_) => Look::OnDisk,
        };
        (look, state.applied.clone())
    }

    /// What is known about an address without reading the engine.
    #[must_use]
    pub fn look(&self, address: &Address) -> Look {
        match self.state.lock().look(address) {
            Found::Known(record) => Look::Known(record),
            Found::Unknown(_) => Look::OnDisk,
        }
    }

    /// Starts collecting the changes of one or more entries; nothing is visible until they are committed.
    #[must_use]
    pub fn begin(&self) -> Changes<'_> {
        Changes::new(self)
    }

    /// Makes changes and the position after them visible together. Never waits for the engine;
    /// [`ShardRecords::has_room`] shows whether more may be proposed.
    pub fn apply(&self, changes: impl IntoIterator<Item = (Address, Change)>, meta: AppliedMeta) {
        let mut guard = self.state.lock();
        let state = &mut *guard;
        let was_pending = state.sequence > state.written.sequence;
        state.tally.advance(meta.time);
        state.counts.quotas.iter_mut().for_each(|quotas| quotas.advance(meta.time));
        for (address, Change { before, after: record }) in changes {
            if let Some(watch) = &mut state.watch {
                watch.note_change(&address);
            }
            state.doubt.update(&address, record.as_deref().and_then(Indexed::of));
            if let Some(record) = &record {
                state.tally.add(record);
                state.filter.add(address.canonical());
            }
            if let Some(quotas) = &mut state.counts.quotas {
                quotas.replace(&address, before.as_deref(), record.as_deref());
            }
            if let Some(before) = state.overlay.put(address, record).unwrap_or(before) {
                state.tally.remove(&before);
            }
        }
        state.filter.grow(|| memory::counted(&state.tally, &state.overlay, state.space.as_ref()));
        state.applied = meta;
        state.sequence += 1;
        let bytes = state.overlay.pending_bytes();
        let due = state.overlay.changed_bytes() >= self.shared.config.batch().0;
        // Done under the lock, so that it cannot overwrite a later update by the writer.
        self.note_lag(bytes);
        drop(guard);
        if due || !was_pending {
            self.shared.signal.ring();
        }
    }

    /// Whether the engine's lag allows proposing commands with this purpose: those that end something may exceed the
    /// limit by half.
    #[must_use]
    pub fn has_room(&self, purpose: Purpose) -> bool {
        !self.lags_by_halves(match purpose {
            Purpose::Begin => 2,
            Purpose::End | Purpose::Free => 3,
        })
    }

    /// Whether the engine lags so far behind that apply should wait for it, because memory would run out: on a
    /// follower, whose leader does not know its disk, or while a long log is replayed.
    #[must_use]
    pub fn is_backlogged(&self) -> bool {
        self.lags_by_halves(4)
    }

    /// Whether this shard lags by more than `halves` halves of its limit; or all shards together by more than that of
    /// theirs, and this one at least by the average.
    fn lags_by_halves(&self, halves: usize) -> bool {
        let (config, lags) = (&self.shared.config, &self.shared.lags);
        let (lag, all) = (self.lag_bytes.load(Ordering::Relaxed), lags.bytes.load(Ordering::Relaxed));
        let is_average = lag.saturating_mul(lags.shards.load(Ordering::Relaxed)) >= all;
        lag > config.pending_bytes_max / 2 * halves
            || is_average && all > config.node_pending_bytes_max / 2 * halves
    }

    /// Updates the engine's lag in bytes. Must be called under the lock of the state, so that updates stay in order.
    fn note_lag(&self, bytes: usize) {
        let before = self.lag_bytes.swap(bytes, Ordering::Relaxed);
        self.shared.lags.bytes.fetch_add(bytes, Ordering::Relaxed);
        self.shared.lags.bytes.fetch_sub(before, Ordering::Relaxed);
        self.shared.config.space_needed.replace_batch(batch_needs(before), batch_needs(bytes));
    }

    /// The position up to which the records are known to be on disk: the log may be purged up to here.
    #[must_use]
    pub fn durable(&self) -> Option<LogPosition> {
        self.durable.borrow().position
    }

    /// Waits until everything applied so far is on disk, and returns that position.
    ///
    /// # Errors
    /// The writer's error; [`StoreError::Closed`] if it has stopped.
    pub async fn flush(&self) -> Result<Option<LogPosition>, StoreError> {
        let mut durable = self.durable.subscribe();
        let target = {
            let mut state = self.state.lock();
            state.flush_wanted = state.sequence;
            state.sequence
        };
        self.shared.signal.ring();
        loop {
            {
                let durable = durable.borrow_and_update();
                if durable.sequence >= target {
                    return Ok(durable.position);
                }
                if let Some(error) = &durable.failed {
                    return Err(error.clone());
                }
            }
            durable.changed().await.map_err(|_| StoreError::Closed)?;
        }
    }

    /// A page of the records whose canonical address starts with `prefix` and comes after `after`: at most `limit`, as
    /// stored, in canonical order, consistent at one position.
    ///
    /// # Errors
    /// [`StoreError::Damaged`] if a row is unreadable.
    pub fn scan(&self, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Result<ScanPage, StoreError> {
        self.scan_page(&[prefix.to_vec()], after, PageSize { rows: limit, bytes: usize::MAX })
            .map(|(page, _)| page)
    }

    /// Like [`ShardRecords::scan`] for several prefixes, which ascend and do not overlap; with the one position at which
    /// the page is consistent for all of them.
    ///
    /// # Errors
    /// As for [`ShardRecords::scan`].
    pub fn scan_page(
        &self,
        prefixes: &[Vec<u8>],
        after: Option<&[u8]>,
        size: PageSize,
    ) -> Result<(ScanPage, AppliedMeta), StoreError> {
        self.page(Ranges::new(prefixes, after), size)
    }

    fn page(&self, ranges: Ranges, size: PageSize) -> Result<(ScanPage, AppliedMeta), StoreError> {
        let rows_max = size.rows.max(1).saturating_mul(SCAN_PENDING_FACTOR);
        let (view, (pending, applied)) =
            self.view_with(|state| (state.overlay.range(&ranges, rows_max), state.applied.clone()))?;
        Ok((scan::page(pending, ranges.rows(view), size)?, applied))
    }

    /// A view of the engine, and what `read` returns for a state whose pending changes have all that the view lacks.
    fn view_with<T>(
        &self,
        read: impl FnOnce(&mut State) -> T,
    ) -> Result<(Arc<dyn EngineView>, T), StoreError> {
        loop {
            let (space, ticket) = {
                let state = self.state.lock();
                (Arc::clone(&state.space), state.overlay.ticket())
            };
            let view = space.view()?;
            let mut state = self.state.lock();
            // No job ended meanwhile: whatever the view lacks is still pending.
            if state.overlay.ticket() == ticket {
                return Ok((view, read(&mut state)));
            }
        }
    }

    /// A consistent view of the engine's contents, with its position. Returns immediately; the records are read when
    /// the chunks are requested. The position is empty if nothing has been written yet.
    ///
    /// # Errors
    /// Any error of the engine.
    pub fn view(&self) -> Result<SnapshotSource, StoreError> {
        let space = Arc::clone(&self.state.lock().space);
        let view = space.view()?;
        let meta = load_meta(view.get(keys::META)?)?;
        Ok(SnapshotSource::new(self.id.shard, meta, view))
    }

    /// Starts receiving a snapshot that will replace all records of the shard. Nothing changes before
    /// [`SnapshotSink::finish`].
    ///
    /// # Errors
    /// Any error of the engine; [`StoreError::NoRoom`] if disk space is low.
    pub fn install(self: &Arc<Self>) -> Result<SnapshotSink, StoreError> {
        self.check_room(0)?;
        Ok(SnapshotSink::new(Arc::clone(self), self.shared.fresh(self.id)?, self.shared.config.clone()))
    }

    /// Refuses a snapshot that would use space reserved for writes that cannot be refused, or needed by merges,
    /// including those of the received records (`merge_bytes`).
    pub(super) fn check_room(&self, merge_bytes: u64) -> Result<(), StoreError> {
        if self.shared.has_room_for_merges(merge_bytes) { Ok(()) } else { Err(StoreError::NoRoom) }
    }

    /// Whether these are the active records, not a placeholder until a snapshot replaces them.
    pub(super) fn counts(&self) -> bool {
        let _settled = self.switching.lock();
        self.shared.catalog.counts((self.id, self.state.lock().generation))
    }

    /// Statistics for metrics, as of the last entry.
    #[must_use]
    pub fn stats(&self) -> ShardStats {
        self.stats_at(LogTime::ZERO)
    }

    /// The same at a log time: records also end if there are no entries.
    #[must_use]
    pub fn stats_at(&self, now: LogTime) -> ShardStats {
        let state = self.state.lock();
        let windows = state.space.window_stats();
        ShardStats {
            counts: state.tally.at(now),
            pending_bytes: state.overlay.pending_bytes(),
            cache_bytes: state.overlay.cache_bytes(),
            filter_bytes: state.filter.bytes() + windows.filter_bytes,
            is_filter_complete: state.filter.is_complete() && !windows.lacks_filter,
            is_filter_full: state.filter_wait() == Some(Wait::Memory) || windows.lacks_memory,
            batches: state.batch,
            windows: windows.windows,
            head_bytes: windows.head_bytes,
            is_unconverted: windows.is_unconverted,
        }
    }

    /// Syncs the engine now, independently of the writer's schedule.
    pub(super) fn sync_engine(&self) -> Result<(), StoreError> {
        self.shared.check_fatal(self.shared.engine.sync())
    }

    /// Removes a space that will not be used.
    pub(super) fn give_up(&self, fresh: Fresh) {
        self.shared.give_up(self.id, fresh);
    }

    /// Switches to another space, durably. Its contents must have been synced.
    pub(super) fn replace(&self, fresh: Fresh, by: &Replacement<'_>) -> Result<(), StoreError> {
        let Fresh { space, generation } = fresh;
        let loaded = State::load(&self.shared, space, generation)?;
        self.replacing.store(true, Ordering::Relaxed);
        let mut side = self.side.lock();
        self.replacing.store(false, Ordering::Relaxed);
        let switching = self.switching.lock();
        let open = self.state.lock().generation;
        let counted = self.shared.let_count((self.id, generation), by, Some(open));
        let replaced = self.shared.check_fatal(counted)?;
        loaded.space.reclaim_before(loaded.applied.time);
        *side = WriterSide { job: None, doubtful: loaded.doubt.addresses() };
        let old = {
            let mut state = self.state.lock();
            let sequence = state.sequence + 1;
            let old = std::mem::replace(&mut *state, loaded);
            // The counters continue, so that waiting callers and cached tickets cannot confuse the old state with the
            // new one.
            (state.sequence, state.flush_wanted, state.written.sequence) =
                (sequence, old.flush_wanted, sequence);
            state.overlay.follow(&old.overlay);
            state.follow_quotas(&old);
            let AppliedMeta { position, time, .. } = state.applied;
            self.durable.send_modify(|durable| {
                (durable.sequence, durable.position, durable.time) = (sequence, position, time);
            });
            old
        };
        drop(switching);
        self.note_lag(0);
        drop(old);
        // The new filter waits for the writer.
        self.shared.signal.ring();
        self.shared.drop_replaced(replaced);
        Ok(())
    }
}

impl Drop for ShardRecords {
    fn drop(&mut self) {
        self.note_lag(0);
        self.shared.lags.shards.fetch_sub(1, Ordering::Relaxed);
    }
}

impl State {
    /// Looks an address up in memory.
    fn look(&mut self, address: &Address) -> Found {
        let found = self.overlay.get(address);
        // The windows are asked last: a key that the Bloom filter has lost is in those that count by then.
        let is_absent =
            || self.filter.is_absent(address.canonical()) && !self.space.may_have_sealed(address.canonical());
        if matches!(found, Found::Unknown(_)) && is_absent() {
            self.assert_absent(address);
            return Found::Known(None);
        }
        found
    }

    /// Checks in debug builds that an address reported absent by the filter is absent or has ended.
    fn assert_absent(&self, address: &Address) {
        let has_ended = |value: &Bytes| {
            decode_record(address.canonical(), value).is_ok_and(|it| it.retained(self.applied.time).is_none())
        };
        debug_assert!(
            !matches!(self.space.get(address.canonical()), Ok(Some(value)) if !has_ended(&value)),
            "{address:?} is in the engine, and the filter says that it is not"
        );
    }

    /// Loads a space's metadata.
    fn load(shared: &Shared, space: Arc<dyn EngineSpace>, generation: u64) -> Result<Self, StoreError> {
        let view = space.view()?;
        let applied = load_meta(view.get(keys::META)?)?;
        let ledger = Ledger::load(view.as_ref())?;
        let tally = Tally::load(view.as_ref(), ledger.counts, applied.time)?;
        let doubt = DoubtIndex::load(view.as_ref())?;
        let counts = StoredQuotas::load(view.as_ref(), ledger.batch)?;
        drop(view);
        let written = Written { sequence: 0, position: applied.position, time: applied.time, generation };
        Ok(Self {
            space,
            generation,
            overlay: Overlay::new(shared.share().cache_bytes),
            filter: Filter::new(Arc::clone(&shared.budget)),
            is_cold: false,
            applied,
            sequence: 0,
            written,
            flush_wanted: 0,
            tally,
            counts,
            doubt,
            batch: ledger.batch,
            watch: None,
        })
    }
}

fn load_meta(value: Option<Bytes>) -> Result<AppliedMeta, StoreError> {
    value.map_or_else(|| Ok(AppliedMeta::default()), |value| Ok(decode_meta(&value, keys::META)?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::SimDisk;
    use crate::records::{EngineKind, MemoryEngine, RecordConfig, RecordStore};
    use std::path::Path;

    /// A batch pauses between its rows only while no caller waits for it to finish.
    #[test]
    fn a_replacement_that_waits_for_a_batch_is_seen_by_the_writer() {
        let config =
            RecordConfig { kind: EngineKind::Memory(MemoryEngine::new()), ..RecordConfig::default() };
        let (store, _writer) =
            RecordStore::open(Arc::new(SimDisk::new()), Path::new("/records"), config).expect("opens");
        let shard = store.shard(GroupId { shard: 1, replica: 1 }).expect("opens");
        assert!(!shard.pending().replacement_waits);
        std::thread::scope(|scope| {
            let batch = shard.side.lock();
            let replaced = scope.spawn(|| shard.replace(shard.shared.fresh(shard.id)?, &Replacement::New));
            while !shard.pending().replacement_waits {
                std::thread::yield_now();
            }
            drop(batch);
            replaced.join().expect("no panic").expect("is replaced");
        });
        assert!(!shard.pending().replacement_waits);
    }

    /// The writer serves only one handle of a replica: the holder of another would wait for its next flush for ever.
    #[test]
    fn a_shard_that_is_looked_up_while_it_is_replaced_keeps_its_handle() {
        let config =
            RecordConfig { kind: EngineKind::Memory(MemoryEngine::new()), ..RecordConfig::default() };
        let (store, _writer) =
            RecordStore::open(Arc::new(SimDisk::new()), Path::new("/records"), config).expect("opens");
        let shard = store.shard(GroupId { shard: 1, replica: 1 }).expect("opens");
        let fresh = shard.shared.fresh(shard.id).expect("is created");
        let next = (shard.id, fresh.generation);

        let found = std::thread::scope(|scope| {
            // Stops the replacement after it has changed the catalog.
            let positions = shard.shared.durable_positions.lock();
            let replaced = scope.spawn(|| shard.replace(fresh, &Replacement::New));
            while !shard.shared.catalog.counts(next) {
                std::thread::yield_now();
            }
            let found = scope.spawn(|| store.shard_from(shard.id, None));
            while !store.shards.is_locked() && !found.is_finished() {
                std::thread::yield_now();
            }
            drop(positions);
            replaced.join().expect("no panic").expect("is replaced");
            found.join().expect("no panic").expect("is found")
        });

        assert!(Arc::ptr_eq(&found, &shard));
    }
}
