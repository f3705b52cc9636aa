//! The writer's care for a shard's memory: it builds the filter from the engine's keys, a few at a time, and keeps cache
//! and memtable within their share.

use super::{ShardRecords, State};
use crate::records::budget::Share;
use crate::records::compaction::{self, Decision};
use crate::records::engine::EngineSpace;
use crate::records::error::StoreError;
use crate::records::filter::{Reading, Wait};
use crate::records::overlay::Overlay;
use crate::records::tally::Tally;
use bytes::Bytes;
use hapax_core::{Address, LogTime};
use std::ops::Bound;
use std::sync::Arc;

/// The number of keys added at a time, so that the lock is never held for long.
const LEARN_ROWS: usize = 256;

pub(super) fn counted(tally: &Tally, overlay: &Overlay, space: &dyn EngineSpace) -> u64 {
    let unsealed = space.unsealed_rows().map_or(u64::MAX, |rows| rows + overlay.pending_rows() as u64);
    tally.at(LogTime::ZERO).total().min(unsealed)
}

impl State {
    /// The approximate number of records that the Bloom filter covers: those that are in no window.
    pub(super) fn counted(&self) -> u64 {
        counted(&self.tally, &self.overlay, self.space.as_ref())
    }

    pub(super) fn filter_wait(&self) -> Option<Wait> {
        self.filter.wait(self.counted())
    }

    /// The generation and the number of the filter's running build.
    fn build(&self) -> Option<(u64, u64)> {
        self.filter.build().map(|(number, _)| (self.generation, number))
    }
}

impl ShardRecords {
    /// Whether the filter covers everything that the engine may hold, so that it can answer for absent records.
    #[must_use]
    pub fn is_filter_complete(&self) -> bool {
        let state = self.state.lock();
        state.filter.is_complete() && !state.space.window_stats().lacks_filter
    }

    /// Whether the filter is still to read the records that the shard was opened with. Not after a snapshot, and not if it
    /// never will, for lack of memory.
    #[must_use]
    pub fn is_warming_up(&self) -> bool {
        let state = self.state.lock();
        state.is_cold && state.filter_wait() != Some(Wait::Memory)
    }

    /// The number of records that the filter is sized for.
    pub(in crate::records) fn filter_records(&self) -> u64 {
        let state = self.state.lock();
        state.filter.records(state.counted())
    }

    /// What the filter waits for, after it has grown as far as it needs to and can.
    pub(in crate::records) fn filter_wait(&self) -> Option<Wait> {
        let mut state = self.state.lock();
        let counted = state.counted();
        state.filter.grow(|| counted);
        state.filter.wait(counted)
    }

    /// Keeps the cache and the engine's memtable within a share.
    pub(in crate::records) fn fit(&self, share: Share) -> Result<(), StoreError> {
        self.state.lock().overlay.limit_cache(share.cache_bytes);
        match self.space().limit_memtable(share.memtable_bytes) {
            // A snapshot has just replaced that space.
            Err(StoreError::Closed) => Ok(()),
            limited => limited,
        }
    }

    /// Adds the engine's next `rows_max` records to the filter's build, and begins that if need be. Records written
    /// meanwhile are added when they are applied, wherever they are in the order. Damage is not an error here: the build
    /// ends, and reading the damaged row by its address reports it.
    pub(in crate::records) fn learn(&self, rows_max: usize) {
        let (space, of, after, time, counted) = {
            let mut guard = self.state.lock();
            let state = &mut *guard;
            let counted = state.counted();
            // Under the lock: what is not pending now is in every later view of the engine.
            state.filter.begin(counted, state.overlay.pending_addresses().map(Address::canonical));
            let Some((_, after)) = state.filter.build() else { return };
            (Arc::clone(&state.space), state.build(), after, state.applied.time, counted)
        };
        let (keys, next) = match keys_behind(space.as_ref(), after.as_deref(), rows_max.max(1), time) {
            Ok(read) => read,
            Err(error) => {
                tracing::warn!(%error, "failed to complete the Bloom filter");
                (Vec::new(), Reading::GivenUp)
            }
        };
        for some in keys.chunks(LEARN_ROWS) {
            let mut state = self.state.lock();
            if of == state.build() {
                some.iter().for_each(|key| state.filter.add_stored(key, counted));
            }
        }
        let mut state = self.state.lock();
        // Rows of a space that a snapshot has replaced do not count for the new one.
        if of == state.build() {
            let counted = state.counted();
            state.is_cold &= matches!(next, Reading::Through(_));
            state.filter.read(next, counted);
        }
    }
}

/// The keys of the engine's next records that are in no window, and where to resume. Records that have ended by `time` count as absent,
/// whether or not the engine has reclaimed them.
fn keys_behind(
    space: &dyn EngineSpace,
    after: Option<&[u8]>,
    rows_max: usize,
    time: LogTime,
) -> Result<(Vec<Bytes>, Reading), StoreError> {
    let from = after.map_or(Bound::Unbounded, Bound::Excluded);
    let rows = space.view()?.unsealed_rows(from);
    let (mut keys, mut read, mut last) = (Vec::new(), 0, None);
    for row in rows.take(rows_max) {
        let (key, value) = row?;
        if compaction::decide(&key, &value, time) != Decision::Drop {
            keys.push(key.clone());
        }
        (read, last) = (read + 1, Some(key));
    }
    Ok((keys, last.filter(|_| read == rows_max).map_or(Reading::Done, Reading::Through)))
}
