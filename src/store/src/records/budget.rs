//! The node's memory for filters, record caches and memtables.
//!
//! Contract:
//! - Filters come first: they [take](Budget::take) what their records need, up to seven eighths of the budget. What a
//!   filter took returns when it is dropped.
//! - The caches and memtables of the open replicas share the rest equally.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

/// The budget of one record store.
#[derive(Debug)]
pub(crate) struct Budget {
    bytes: usize,
    filter_bytes: AtomicUsize,
    /// The records of all open replicas.
    records: AtomicU64,
    is_short: AtomicBool,
}

/// Memory that a filter has taken.
#[derive(Debug)]
pub(crate) struct Taken {
    budget: Arc<Budget>,
    bytes: usize,
}

impl Drop for Taken {
    fn drop(&mut self) {
        self.budget.filter_bytes.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

/// What one replica may use beside its filter, bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Share {
    pub(crate) cache_bytes: usize,
    pub(crate) memtable_bytes: usize,
}

impl Budget {
    pub(crate) fn new(bytes: usize) -> Arc<Self> {
        let (filter_bytes, records, is_short) = Default::default();
        Arc::new(Self { bytes, filter_bytes, records, is_short })
    }

    fn filter_bytes_max(&self) -> usize {
        self.bytes / 8 * 7
    }

    /// What filters may still take, bytes.
    pub(crate) fn free_bytes(&self) -> usize {
        self.filter_bytes_max().saturating_sub(self.filter_bytes.load(Ordering::Relaxed))
    }

    /// What the filters of windows may still take, bytes. They leave room for the Bloom filters of the heads.
    pub(crate) fn free_for_windows_bytes(&self) -> usize {
        self.free_bytes().saturating_sub(self.bytes / 32)
    }

    /// Like [`Budget::take`], for the filter of a window.
    pub(crate) fn take_for_window(self: &Arc<Self>, bytes: usize) -> Option<Taken> {
        (bytes <= self.free_for_windows_bytes()).then(|| self.take(bytes)).flatten()
    }

    /// Takes memory for a filter; `None` if that much is not free.
    pub(crate) fn take(self: &Arc<Self>, bytes: usize) -> Option<Taken> {
        let add = |used: usize| used.checked_add(bytes).filter(|used| *used <= self.filter_bytes_max());
        self.filter_bytes.try_update(Ordering::Relaxed, Ordering::Relaxed, add).ok()?;
        Some(Taken { budget: Arc::clone(self), bytes })
    }

    /// The most that the filter of a replica with this many records may have, bytes. The parts follow the records, and
    /// leave an eighth of the budget for replicas that arrive and for filters that are rebuilt.
    pub(crate) fn filter_part_bytes(&self, records: u64) -> usize {
        let all = self.records.load(Ordering::Relaxed).max(records).max(1);
        let part = (self.bytes / 8 * 6) as u128 * u128::from(records) / u128::from(all);
        usize::try_from(part).unwrap_or(usize::MAX)
    }

    /// The share of each of this many replicas.
    pub(crate) fn share(&self, replicas: usize) -> Share {
        let each = (self.bytes - self.filter_bytes.load(Ordering::Relaxed)) / replicas.max(1);
        Share { cache_bytes: each / 3, memtable_bytes: each - each / 3 }
    }

    /// Sets the number of records in all open replicas.
    pub(crate) fn set_records(&self, records: u64) {
        self.records.store(records, Ordering::Relaxed);
    }

    /// Whether a filter is full for lack of memory.
    pub(crate) fn is_short(&self) -> bool {
        self.is_short.load(Ordering::Relaxed)
    }

    pub(crate) fn set_short(&self, is_short: bool) {
        self.is_short.store(is_short, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filters_come_first_and_return_what_they_took() {
        let budget = Budget::new(2_400);
        assert_eq!(budget.share(2), Share { cache_bytes: 400, memtable_bytes: 800 });
        let taken = budget.take(2_100).expect("seven eighths");
        assert!(budget.take(1).is_none());
        assert_eq!(budget.share(2), Share { cache_bytes: 50, memtable_bytes: 100 });
        drop(taken);
        assert_eq!(budget.free_bytes(), 2_100);
    }

    #[test]
    fn the_parts_of_filters_follow_their_records() {
        let budget = Budget::new(2_400);
        budget.set_records(90);
        assert_eq!([0, 30, 60, 500].map(|records| budget.filter_part_bytes(records)), [0, 600, 1_200, 1_800]);
    }
}
