//! A filter for addresses that the engine certainly does not hold.
//!
//! Most claims are for new keys, and without the filter each replica would search the engine only to find nothing.
//!
//! Contract:
//! - An address for which [`Filter::is_absent`] returns true has no row in the engine, or one that has ended. Rows in
//!   windows do not count: those have filters of their own.
//! - Only a complete Bloom filter answers. One is built in three parts, which together miss no address: the changes that
//!   are pending when it [begins](Filter::begin), those [applied](Filter::add) from then on, and the engine's rows, which
//!   are [read](Filter::add_stored) after it began.
//! - Its memory comes from the node's budget, and follows its records: see `plan`. A lack of memory only makes it call
//!   fewer addresses absent.

mod bloom;
mod plan;

use super::budget::Budget;
use bloom::{BLOCK_BYTES, Bloom};
use bytes::Bytes;
use plan::{Facts, Need};
use std::sync::Arc;

/// The filter of one replica.
pub(crate) struct Filter {
    budget: Arc<Budget>,
    complete: Option<Bloom>,
    next: Option<Build>,
    /// The number of builds that have begun.
    builds: u64,
    /// The addresses that the last build found beyond the count of records, which is approximate.
    uncounted: u64,
    /// Whether the engine's rows are unreadable. Reading the damaged row by its address reports the error.
    has_given_up: bool,
}

/// A Bloom filter that does not have all of the engine's rows yet.
struct Build {
    bloom: Bloom,
    /// The rows after this key are still to be read; `None` for all rows.
    after: Option<Bytes>,
}

/// What a filter waits for; the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Wait {
    /// The rest of the engine's rows. It does not answer meanwhile.
    FirstRows,
    /// A build. It does not answer meanwhile.
    FirstBuild,
    /// The rest of the engine's rows, for the Bloom filter that replaces the one that answers.
    Rows,
    /// A rebuild.
    Build,
    /// More memory than the budget has for it.
    Memory,
}

/// How far the engine's rows have been read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Reading {
    /// Up to and including this key.
    Through(Bytes),
    /// To the end.
    Done,
    /// They are unreadable.
    GivenUp,
}

impl Filter {
    /// The filter for an engine whose rows have not been read yet. It takes no memory before its first build.
    pub(crate) fn new(budget: Arc<Budget>) -> Self {
        Self { budget, complete: None, next: None, builds: 0, uncounted: 0, has_given_up: false }
    }

    /// Whether the filter covers everything that the engine may hold.
    pub(crate) fn is_complete(&self) -> bool {
        self.complete.is_some()
    }

    /// Whether the engine certainly has no row for this canonical address.
    pub(crate) fn is_absent(&self, canonical: &[u8]) -> bool {
        self.complete.as_ref().is_some_and(|bloom| !bloom.holds(canonical))
    }

    /// Adds a canonical address that the engine may get.
    pub(crate) fn add(&mut self, canonical: &[u8]) {
        let next = self.next.as_mut().map(|next| &mut next.bloom);
        self.complete.iter_mut().chain(next).for_each(|bloom| bloom.add(canonical));
    }

    /// Adds a layer where one is needed. `counted` gives the replica's count of records.
    pub(crate) fn grow(&mut self, counted: impl Fn() -> u64) {
        let budget = &self.budget;
        let grow = |bloom: &mut Bloom, records: u64| {
            if let Need::Layer(blocks) = facts(budget, records).need_of(bloom.size()) {
                bloom.grow(blocks, budget);
            }
        };
        if let Some(bloom) = self.complete.as_mut().filter(|bloom| bloom.size().is_filled()) {
            grow(bloom, counted().saturating_add(self.uncounted));
        }
        if let Some(Build { bloom, .. }) = self.next.as_mut().filter(|next| next.bloom.size().is_filled()) {
            grow(bloom, counted().max(bloom.size().keys));
        }
    }

    /// The number of records that the filter is sized for, given the replica's count.
    pub(crate) fn records(&self, counted: u64) -> u64 {
        counted.saturating_add(self.uncounted)
    }

    fn need(&self, counted: u64) -> Need {
        let facts = facts(&self.budget, self.records(counted));
        self.complete.as_ref().map_or_else(|| facts.need_of_none(), |bloom| facts.need_of(bloom.size()))
    }

    /// What the filter waits for, if anything.
    pub(crate) fn wait(&self, counted: u64) -> Option<Wait> {
        if self.next.is_some() {
            return Some(if self.is_complete() { Wait::Rows } else { Wait::FirstRows });
        }
        match self.need(counted) {
            Need::Memory => Some(Wait::Memory),
            Need::Nothing | Need::Layer(_) => None,
            _ if self.has_given_up => None,
            _ => Some(if self.is_complete() { Wait::Build } else { Wait::FirstBuild }),
        }
    }

    /// Begins a build, if the filter waits for one. `pending` are the addresses that the engine may not have yet.
    pub(crate) fn begin<'a>(&mut self, counted: u64, pending: impl Iterator<Item = &'a [u8]>) {
        if self.next.is_some() || self.has_given_up {
            return;
        }
        let blocks = match self.need(counted) {
            Need::Rebuild(blocks) => blocks,
            Need::Replace(blocks) => {
                self.complete = None;
                blocks
            }
            Need::Nothing | Need::Layer(_) | Need::Memory => return,
        };
        self.next = Bloom::new(blocks, &self.budget).map(|bloom| Build { bloom, after: None });
        self.builds += 1;
        pending.for_each(|canonical| self.add_stored(canonical, counted));
    }

    /// The number of the running build, and the key after which it continues to read.
    pub(crate) fn build(&self) -> Option<(u64, Option<Bytes>)> {
        self.next.as_ref().map(|next| (self.builds, next.after.clone()))
    }

    /// Adds a canonical address to the running build only.
    pub(crate) fn add_stored(&mut self, canonical: &[u8], counted: u64) {
        if let Some(next) = &mut self.next {
            next.bloom.add(canonical);
            if next.bloom.size().is_filled() {
                self.grow(|| counted);
            }
        }
    }

    /// Notes how far the running build has read. When it is done, its Bloom filter answers.
    pub(crate) fn read(&mut self, reading: Reading, counted: u64) {
        let Some(Build { bloom, .. }) = self.next.take() else { return };
        match reading {
            Reading::Through(key) => self.next = Some(Build { bloom, after: Some(key) }),
            Reading::Done => {
                self.uncounted = bloom.size().keys.saturating_sub(counted);
                self.complete = Some(bloom);
            }
            Reading::GivenUp => self.has_given_up = true,
        }
    }

    /// The memory used, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        let blooms = self.complete.iter().chain(self.next.as_ref().map(|next| &next.bloom));
        let blocks = blooms.map(|bloom| bloom.size().blocks).sum::<u64>();
        usize::try_from(blocks).unwrap_or(usize::MAX).saturating_mul(BLOCK_BYTES)
    }
}

fn facts(budget: &Budget, records: u64) -> Facts {
    let blocks = |bytes: usize| (bytes / BLOCK_BYTES) as u64;
    Facts {
        records,
        part_blocks: blocks(budget.filter_part_bytes(records)),
        free_blocks: blocks(budget.free_bytes()),
        is_node_short: budget.is_short(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::ops::Range;

    fn key(number: u64) -> [u8; 24] {
        let mut key = *b"a-tenant's order________";
        key[16..].copy_from_slice(&number.to_be_bytes());
        key
    }

    fn complete(budget: &Arc<Budget>) -> Filter {
        let mut filter = Filter::new(Arc::clone(budget));
        filter.begin(0, std::iter::empty());
        filter.read(Reading::Done, 0);
        filter
    }

    /// Adds addresses as apply does; none has ended.
    fn apply(filter: &mut Filter, numbers: Range<u64>) {
        for number in numbers {
            filter.add(&key(number));
            filter.grow(|| number + 1);
        }
    }

    fn absent(filter: &Filter, numbers: Range<u64>) -> usize {
        numbers.filter(|number| filter.is_absent(&key(*number))).count()
    }

    #[test]
    fn nothing_is_absent_before_the_engine_was_read() {
        for (last, is_absent) in [(Reading::Done, true), (Reading::GivenUp, false)] {
            let mut filter = Filter::new(Budget::new(1 << 20));
            assert!(!filter.is_absent(&key(1)));
            filter.begin(0, std::iter::empty());
            filter.read(Reading::Through(Bytes::from_static(b"x")), 0);
            assert!(!filter.is_absent(&key(1)));
            filter.read(last, 0);
            assert_eq!((filter.is_absent(&key(1)), filter.wait(0)), (is_absent, None));
        }
    }

    /// Across all its layers, and long after it is full.
    #[test]
    fn what_was_added_is_never_absent() {
        for bytes in [0, 80, 64 << 10, 400 << 10] {
            let mut filter = complete(&Budget::new(bytes));
            apply(&mut filter, 0..200_000);
            assert!(filter.bytes() <= bytes, "{} bytes of {bytes}", filter.bytes());
            assert_eq!(absent(&filter, 0..200_000), 0, "{bytes}");
            assert_eq!(filter.wait(200_000), Some(Wait::Memory), "{bytes}");
        }
    }

    #[test]
    fn few_looks_are_in_vain_and_an_address_takes_little() {
        let mut filter = complete(&Budget::new(1 << 30));
        apply(&mut filter, 0..280_000);
        let vain = 100_000 - absent(&filter, 300_000..400_000);
        assert!(vain < 1_500, "{vain} of 100,000 looks in vain");
        assert!((2 * 280_000 * 7 / 8..2 * 280_000).contains(&filter.bytes()), "{}", filter.bytes());
    }

    #[test]
    fn the_old_filter_answers_until_the_new_one_has_what_is_pending_applied_and_stored() {
        let budget = Budget::new(1 << 20);
        let (free_bytes, mut filter) = (budget.free_bytes(), complete(&budget));
        (0..40_000).for_each(|number| filter.add(&key(number)));
        assert_eq!(filter.wait(3), Some(Wait::Build));
        filter.begin(3, [key(1).as_slice()].into_iter());
        filter.add(&key(50_000));
        filter.add_stored(&key(2), 3);
        assert_eq!((absent(&filter, 0..40_000), absent(&filter, 50_000..50_001)), (0, 0));
        assert!(absent(&filter, 60_000..61_000) > 950);
        filter.read(Reading::Done, 3);
        assert_eq!(
            [1, 2, 50_000, 3].map(|number| filter.is_absent(&key(number))),
            [false, false, false, true]
        );
        assert_eq!(budget.free_bytes(), free_bytes - (64 << 10));
        drop(filter);
        assert_eq!(budget.free_bytes(), free_bytes);
    }

    #[test]
    fn records_that_are_not_counted_cause_no_further_rebuild() {
        let mut filter = Filter::new(Budget::new(1 << 30));
        filter.begin(0, std::iter::empty());
        (0..150_000).for_each(|number| filter.add_stored(&key(number), 0));
        filter.read(Reading::Done, 0);
        assert_eq!(filter.wait(0), None);
        assert!(absent(&filter, 200_000..201_000) > 950);
    }
}
