//! The index of unfinished flows, by the time at which a worker should try them.
//!
//! Like a doubt, a flow loses its holder without any write. So the index also has the running ones, as their lapse would leave them.
//! Its rows are those of the index of doubts.
//!
//! Contract: finding the due flows costs by their number.

use super::scan::Ranges;
use hapax_core::record::Standstill;
use hapax_core::{Address, LogTime};
use std::collections::{BTreeMap, BTreeSet};

/// A flow that has been due for so long has no live worker, ms.
const OVERDUE_MS: u64 = 60_000;

/// The index of one shard.
#[derive(Debug, Default)]
pub(crate) struct FlowIndex {
    flows: BTreeMap<Address, Standstill>,
    by_due: BTreeSet<(LogTime, Address)>,
}

/// The flows of a shard that have begun, and have neither an outcome, a holder nor a doubt.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FlowCounts {
    /// All of them.
    pub unfinished: u64,
    /// Those that the same code cannot finish, or that workers leave to an operator.
    pub blocked: u64,
    /// Those that no worker has taken within a minute of their time.
    pub overdue: u64,
    /// The age of the oldest, ms.
    pub oldest_ms: u64,
}

impl FlowIndex {
    /// Sets the row of an address, or removes it.
    pub(crate) fn update(&mut self, address: &Address, row: Option<Standstill>) {
        if let Some(due_at) = self.flows.remove(address).and_then(|old| old.due_at) {
            self.by_due.remove(&(due_at, address.clone()));
        }
        if let Some(row) = row {
            self.by_due.extend(row.due_at.map(|due_at| (due_at, address.clone())));
            self.flows.insert(address.clone(), row);
        }
    }

    /// All addresses of the index.
    pub(crate) fn addresses(&self) -> impl Iterator<Item = &Address> {
        self.flows.keys()
    }

    /// The addresses in `ranges` whose flows have no holder at a log time, in canonical order.
    pub(crate) fn stopped<'a>(&'a self, ranges: &'a Ranges, now: LogTime) -> Vec<&'a Address> {
        let rows = ranges.bounds().flat_map(|bounds| self.flows.range::<[u8], _>(bounds));
        rows.filter(|(_, row)| row.since.has_passed_at(now)).map(|(address, _)| address).collect()
    }

    /// The same for those that are due.
    pub(crate) fn due<'a>(&'a self, ranges: &Ranges, now: LogTime) -> Vec<&'a Address> {
        let due = self.by_due.iter().take_while(|(due_at, _)| due_at.has_passed_at(now));
        let mut addresses: Vec<_> =
            due.map(|(_, it)| it).filter(|it| ranges.contains(it.canonical())).collect();
        addresses.sort();
        addresses
    }

    /// Counts those without a holder at a log time, whose address `is_counted`.
    pub(crate) fn counts(&self, now: LogTime, is_counted: impl Fn(&Address) -> bool) -> FlowCounts {
        let mut counts = FlowCounts::default();
        for (_, row) in
            self.flows.iter().filter(|(address, row)| row.since.has_passed_at(now) && is_counted(address))
        {
            counts.unfinished += 1;
            counts.blocked += u64::from(row.is_blocked || row.due_at.is_none());
            counts.overdue +=
                u64::from(row.due_at.is_some_and(|due_at| due_at.after(OVERDUE_MS).has_passed_at(now)));
            counts.oldest_ms = counts.oldest_ms.max(now.left_at(row.started));
        }
        counts
    }
}
