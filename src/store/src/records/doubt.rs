//! The index of records in doubt, with the time since when.
//!
//! A marked claim becomes in doubt when its deadline passes, without any write. The index therefore has every record
//! that is in doubt *or would be* after its lease lapses, with the time from which that applies; the records in doubt
//! at a log time are all those up to it. Its rows are stored with the records, so that opening a shard need not read
//! all records. It also has the records with a conflict between regions.
//!
//! Contract: a count costs by the records whose time has come since the last one, and by the size of its answer.

use super::engine::EngineView;
use super::error::StoreError;
use super::flow_index::FlowIndex;
use super::keys;
use super::scan::Ranges;
use hapax_core::record::Standstill;
use hapax_core::{Address, LogTime, Record};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

/// The index of one shard. Its size is the number of records in doubt plus that of marked claims.
#[derive(Debug, Default)]
pub(crate) struct DoubtIndex {
    since: BTreeMap<Address, LogTime>,
    by_time: BTreeMap<LogTime, BTreeSet<Address>>,
    /// The log time of the last count.
    counted_at: LogTime,
    /// The records in doubt at that time.
    counts: DoubtCounts,
    conflicts: BTreeSet<Address>,
    /// The unfinished flows, which share its rows.
    pub(crate) flows: FlowIndex,
}

/// Records in doubt, in all and by [pair](Address::pair_bytes) of tenant and operation.
#[derive(Debug, Default)]
struct DoubtCounts {
    all: usize,
    pairs: BTreeMap<Box<[u8]>, PairCount>,
}

#[derive(Debug, Default)]
struct PairCount {
    all: usize,
    by_since: BTreeMap<LogTime, usize>,
}

impl DoubtCounts {
    fn add(&mut self, address: &Address, since: LogTime) {
        let pair = self.pairs.entry(address.pair_bytes().into()).or_default();
        *pair.by_since.entry(since).or_default() += 1;
        pair.all += 1;
        self.all += 1;
    }

    fn remove(&mut self, address: &Address, since: LogTime) {
        let Some(pair) = self.pairs.get_mut(address.pair_bytes()) else { return };
        let Some(count) = pair.by_since.get_mut(&since) else { return };
        *count -= 1;
        pair.all -= 1;
        self.all -= 1;
        if pair.all == 0 {
            self.pairs.remove(address.pair_bytes());
        } else if *count == 0 {
            pair.by_since.remove(&since);
        }
    }
}

impl DoubtIndex {
    /// Loads the index from a view.
    pub(crate) fn load(view: &dyn EngineView) -> Result<Self, StoreError> {
        let mut index = Self::default();
        let (from, to) = keys::DOUBT_RANGE;
        for row in view.rows(Bound::Included(from), Bound::Excluded(to)) {
            let (key, value) = row?;
            let address = Address::from_canonical(&key[1..])
                .map_err(|error| StoreError::damaged("a row of the in-doubt index", error))?;
            index.update(&address, Some(Indexed::decode(&key, &value)?));
        }
        Ok(index)
    }

    /// All addresses of the index.
    pub(crate) fn addresses(&self) -> BTreeSet<Address> {
        self.since.keys().chain(&self.conflicts).chain(self.flows.addresses()).cloned().collect()
    }

    /// Sets the row of an address, or removes it.
    pub(crate) fn update(&mut self, address: &Address, row: Option<Indexed>) {
        self.set(address, row.and_then(|row| row.since));
        self.flows.update(address, row.and_then(|row| row.flow));
        if row.is_some_and(|row| row.has_conflict) {
            self.conflicts.insert(address.clone());
        } else {
            self.conflicts.remove(address);
        }
    }

    /// The addresses in `ranges` that have a conflict, in canonical order.
    pub(crate) fn conflicts_within<'a>(&'a self, ranges: &'a Ranges) -> impl Iterator<Item = &'a Address> {
        ranges.bounds().flat_map(|bounds| self.conflicts.range::<[u8], _>(bounds))
    }

    /// Sets the time from which an address is in doubt, or removes it.
    pub(crate) fn set(&mut self, address: &Address, since: Option<LogTime>) {
        if let Some(old) = self.since.remove(address) {
            if let Entry::Occupied(mut addresses) = self.by_time.entry(old) {
                addresses.get_mut().remove(address);
                if addresses.get().is_empty() {
                    addresses.remove();
                }
            }
            if old.has_passed_at(self.counted_at) {
                self.counts.remove(address, old);
            }
        }
        if let Some(since) = since {
            self.since.insert(address.clone(), since);
            self.by_time.entry(since).or_default().insert(address.clone());
            if since.has_passed_at(self.counted_at) {
                self.counts.add(address, since);
            }
        }
    }

    /// Moves the counts to a log time, which may be an earlier one. Returns the number of addresses that it visited.
    fn count_at(&mut self, now: LogTime) -> usize {
        let before = std::mem::replace(&mut self.counted_at, now);
        let between =
            self.by_time.range((Bound::Excluded(before.min(now)), Bound::Included(before.max(now))));
        let count = if now > before { DoubtCounts::add } else { DoubtCounts::remove };
        let addresses =
            between.flat_map(|(since, addresses)| addresses.iter().map(|address| (address, *since)));
        addresses.inspect(|(address, since)| count(&mut self.counts, address, *since)).count()
    }

    /// The number of records in doubt at a log time, and since when the oldest has been.
    pub(crate) fn summary(&mut self, now: LogTime) -> (usize, Option<LogTime>) {
        self.count_at(now);
        (self.counts.all, self.by_time.keys().next().copied().filter(|since| since.has_passed_at(now)))
    }

    /// The same for each pair of tenant and operation that has any.
    pub(crate) fn pairs(&mut self, now: LogTime) -> impl Iterator<Item = (&[u8], usize, LogTime)> {
        self.count_at(now);
        let pairs = self.counts.pairs.iter();
        pairs.filter_map(|(pair, count)| Some((&**pair, count.all, *count.by_since.keys().next()?)))
    }

    /// The addresses in `ranges` that are in doubt at a log time, in canonical order.
    pub(crate) fn within<'a>(
        &'a self,
        ranges: &'a Ranges,
        now: LogTime,
    ) -> impl Iterator<Item = &'a Address> {
        let rows = ranges.bounds().flat_map(|bounds| self.since.range::<[u8], _>(bounds));
        rows.filter(move |(_, since)| since.has_passed_at(now)).map(|(address, _)| address)
    }
}

/// A row of the index: the time alone; or that time (the last there is for none) and whether there is a conflict, which only a
/// flow's four numbers may follow.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Indexed {
    since: Option<LogTime>,
    has_conflict: bool,
    flow: Option<Standstill>,
}

impl Indexed {
    /// The row of a record, if it has one.
    pub(crate) fn of(record: &Record) -> Option<Self> {
        let (since, has_conflict, flow) =
            (record.doubt_begins_at(), record.conflicts().is_some(), record.standstill());
        (since.is_some() || has_conflict || flow.is_some()).then_some(Self { since, has_conflict, flow })
    }

    /// Its value.
    pub(crate) fn encode(self, key: &[u8]) -> Vec<u8> {
        let number = |time: Option<LogTime>| time.map_or(u64::MAX, |time| time.0);
        let (since, conflict) = (number(self.since), u64::from(self.has_conflict));
        match self.flow {
            Some(it) => {
                let numbers =
                    [since, conflict, it.since.0, it.started.0, number(it.due_at), it.is_blocked.into()];
                crate::codec::encode_numbers(&numbers, key)
            }
            None => crate::codec::encode_numbers(&[since, 1][..=usize::from(self.has_conflict)], key),
        }
    }

    fn decode(key: &[u8], value: &[u8]) -> Result<Self, StoreError> {
        const WHAT: &str = "a row of the in-doubt index";
        let time = |number| (number != u64::MAX).then_some(LogTime(number));
        match crate::codec::decode_all_numbers(value, key, WHAT)?[..] {
            [since] => Ok(Self { since: Some(LogTime(since)), has_conflict: false, flow: None }),
            [since, 1] => Ok(Self { since: time(since), has_conflict: true, flow: None }),
            [doubt, conflict @ (0 | 1), since, started, due_at, blocked @ (0 | 1)] => {
                let (since, started) = (LogTime(since), LogTime(started));
                let flow = Standstill { since, started, due_at: time(due_at), is_blocked: blocked == 1 };
                Ok(Self { since: time(doubt), has_conflict: conflict == 1, flow: Some(flow) })
            }
            _ => Err(crate::codec::CodecError::Undecodable(WHAT).into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_core::{Key, Operation, Tenant};

    fn address(n: u64) -> Address {
        let operation = Operation::new(format!("o{}", n % 3)).expect("valid");
        Address::new(
            &Tenant::new("t").expect("valid"),
            &operation,
            &Key::new(format!("k{n}")).expect("valid"),
        )
    }

    #[test]
    fn a_count_visits_only_what_has_lapsed_since_the_last_one() {
        let mut index = DoubtIndex::default();
        (1..=1_000).for_each(|n| index.set(&address(n), Some(LogTime(n))));
        assert_eq!([900, 900, 905, 903].map(|now| index.count_at(LogTime(now))), [900, 0, 5, 2]);
    }

    #[test]
    fn the_counts_are_those_of_the_records_whatever_changes_and_wherever_time_goes() {
        let (mut index, mut model) = (DoubtIndex::default(), BTreeMap::new());
        for step in 0..2_000u64 {
            let (address, now) = (address(step * 7 % 31), LogTime(step * 5 % 13));
            let since = (step % 4 > 0).then_some(LogTime(step * 3 % 11));
            index.set(&address, since);
            model.insert(address, since);
            let mut pairs = BTreeMap::<&[u8], (usize, LogTime)>::new();
            for (address, since) in &model {
                if let Some(since) = since.filter(|since| *since <= now) {
                    let pair = pairs.entry(address.pair_bytes()).or_insert((0, since));
                    *pair = (pair.0 + 1, pair.1.min(since));
                }
            }
            let all = (pairs.values().map(|pair| pair.0).sum(), pairs.values().map(|pair| pair.1).min());
            assert_eq!(index.summary(now), all, "step {step}");
            let found = index.pairs(now).map(|(pair, count, since)| (pair, (count, since)));
            assert_eq!(found.collect::<BTreeMap<_, _>>(), pairs, "step {step}");
        }
    }
}
