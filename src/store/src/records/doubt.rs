//! The index of records in doubt, with the time since when.
//!
//! A marked claim becomes in doubt when its deadline passes, without any write. The index therefore has every record
//! that is in doubt *or would be* after its lease lapses, with the time from which that applies; the records in doubt
//! at a log time are all those up to it. Its rows are stored with the records, so that opening a shard need not read
//! all records.

use super::engine::EngineView;
use super::error::StoreError;
use super::keys;
use super::scan::Ranges;
use hapax_core::{Address, LogTime, Record, State, StateKind};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

/// The index of one shard. Its size is the number of records in doubt plus that of marked claims.
#[derive(Debug, Default)]
pub(crate) struct DoubtIndex {
    since: BTreeMap<Address, LogTime>,
    by_time: BTreeSet<(LogTime, Address)>,
}

/// The time from which the record is in doubt, if it is or will be without further commands.
pub(crate) fn doubtful_since(record: &Record) -> Option<LogTime> {
    match &record.state {
        State::InDoubt(doubt) => Some(doubt.since),
        State::Claimed(claimed) if record.kind_at(claimed.deadline) == StateKind::InDoubt => {
            Some(claimed.deadline)
        }
        _ => None,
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
            index.set(&address, Some(decode(&key, &value)?));
        }
        Ok(index)
    }

    /// All addresses of the index.
    pub(crate) fn addresses(&self) -> BTreeSet<Address> {
        self.since.keys().cloned().collect()
    }

    /// Sets the time from which an address is in doubt, or removes it.
    pub(crate) fn set(&mut self, address: &Address, since: Option<LogTime>) {
        if let Some(old) = self.since.remove(address) {
            self.by_time.remove(&(old, address.clone()));
        }
        if let Some(since) = since {
            self.since.insert(address.clone(), since);
            self.by_time.insert((since, address.clone()));
        }
    }

    /// The number of records in doubt at a log time, and since when the oldest has been.
    pub(crate) fn summary(&self, now: LogTime) -> (usize, Option<LogTime>) {
        let mut doubtful = self.until(now);
        let oldest = doubtful.next().map(|(since, _)| *since);
        (doubtful.count() + usize::from(oldest.is_some()), oldest)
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

    /// The addresses that are in doubt at a log time, each with the time since when; the oldest first.
    pub(crate) fn until(&self, now: LogTime) -> impl Iterator<Item = &(LogTime, Address)> {
        self.by_time.iter().take_while(move |(since, _)| since.has_passed_at(now))
    }
}

/// The value of a row.
pub(crate) fn encode(key: &[u8], since: LogTime) -> Vec<u8> {
    crate::codec::encode_number(since.0, key)
}

fn decode(key: &[u8], value: &[u8]) -> Result<LogTime, StoreError> {
    Ok(LogTime(crate::codec::decode_number(value, key, "a row of the in-doubt index")?))
}
