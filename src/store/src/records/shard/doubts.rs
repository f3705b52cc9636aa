//! The records in doubt and the unfinished flows, from their index.
//!
//! Contract: a page reads only the records that it returns, and a count reads none.

use super::ShardRecords;
use crate::codec::meta::AppliedMeta;
use crate::codec::record::decode_record;
use crate::records::error::StoreError;
use crate::records::flow_index::FlowCounts;
use crate::records::scan::{Ranges, ScanPage};
use hapax_core::regions::{Duty, Prefix};
use hapax_core::{Address, LogTime, limits};
use std::sync::Arc;

/// The number of addresses in doubt that one page considers: apply waits meanwhile.
const CONSIDERED_MAX: usize = 4 * limits::LIST_ROWS as usize;

/// What a page takes from the index, and as of when; by default that is the applied log time.
#[derive(Clone, Copy)]
enum Wanted {
    Doubts(Option<LogTime>),
    Flows(LogTime),
    DueFlows(LogTime),
}

impl ShardRecords {
    /// Like [`ShardRecords::scan_page`], but only the records that are in doubt at the log time of that position, and whose
    /// address `is_wanted`.
    ///
    /// # Errors
    /// As for [`ShardRecords::scan`].
    pub fn scan_doubts_at(
        &self,
        prefixes: &[Vec<u8>],
        after: Option<&[u8]>,
        limit: usize,
        is_wanted: impl Fn(&Address) -> bool,
    ) -> Result<(ScanPage, AppliedMeta), StoreError> {
        self.scan_index(prefixes, after, (limit, Wanted::Doubts(None)), is_wanted)
    }

    /// The same with the records whose doubt begins later: those of another region may be ahead of this shard's log time.
    ///
    /// # Errors
    /// As for [`ShardRecords::scan`].
    pub fn scan_all_doubts(
        &self,
        prefixes: &[Vec<u8>],
        after: Option<&[u8]>,
        limit: usize,
    ) -> Result<(ScanPage, AppliedMeta), StoreError> {
        self.scan_index(prefixes, after, (limit, Wanted::Doubts(Some(LogTime(u64::MAX)))), |_| true)
    }

    /// Like [`ShardRecords::scan_doubts_at`], for the unfinished flows that have no holder at `now`, or only those that are due.
    ///
    /// # Errors
    /// As for [`ShardRecords::scan`].
    pub fn scan_flows_at(
        &self,
        (prefixes, after): (&[Vec<u8>], Option<&[u8]>),
        limit: usize,
        (now, only_due): (LogTime, bool),
        is_wanted: impl Fn(&Address) -> bool,
    ) -> Result<(ScanPage, AppliedMeta), StoreError> {
        let wanted = if only_due { Wanted::DueFlows(now) } else { Wanted::Flows(now) };
        self.scan_index(prefixes, after, (limit, wanted), is_wanted)
    }

    /// Counts the unfinished flows at a log time, except those of a route whose home is elsewhere.
    #[must_use]
    pub fn flow_counts(&self, now: LogTime) -> FlowCounts {
        let state = self.state.lock();
        let route_of = |address: &Address| state.applied.routes.table.as_ref()?.find(address);
        state
            .doubt
            .flows
            .counts(now, |address| route_of(address).is_none_or(|it| matches!(it.duty, Duty::Home(_))))
    }

    fn scan_index(
        &self,
        prefixes: &[Vec<u8>],
        after: Option<&[u8]>,
        (limit, wanted): (usize, Wanted),
        is_wanted: impl Fn(&Address) -> bool,
    ) -> Result<(ScanPage, AppliedMeta), StoreError> {
        let ranges = Ranges::new(prefixes, after);
        let (view, (chosen, next, applied)) = self.view_with(|state| {
            let mut chosen = Vec::new();
            let addresses: Box<dyn Iterator<Item = &Address>> = match wanted {
                Wanted::Doubts(at) => Box::new(state.doubt.within(&ranges, at.unwrap_or(state.applied.time))),
                Wanted::Flows(now) => Box::new(state.doubt.flows.stopped(&ranges, now).into_iter()),
                Wanted::DueFlows(now) => Box::new(state.doubt.flows.due(&ranges, now).into_iter()),
            };
            let last = (1..).zip(addresses).find(|(considered, address)| {
                if is_wanted(address) {
                    chosen.push(((*address).clone(), state.overlay.change(address)));
                }
                chosen.len() >= limit.max(1) || *considered >= CONSIDERED_MAX
            });
            (chosen, last.map(|(_, address)| address.canonical().to_vec()), state.applied.clone())
        })?;
        let mut rows = Vec::with_capacity(chosen.len());
        for (address, change) in chosen {
            let record = match change {
                Some(record) => record,
                None => {
                    let value = view.get(address.canonical())?;
                    value.map(|value| decode_record(address.canonical(), &value)).transpose()?.map(Arc::new)
                }
            };
            rows.extend(record.map(|record| (address, record)));
        }
        Ok((ScanPage { rows, next }, applied))
    }

    /// The first addresses under a prefix, after `after`, whose records have a conflict.
    #[must_use]
    pub fn conflicts(&self, prefix: &Prefix, after: Option<&Address>, limit: usize) -> Vec<Address> {
        let ranges = Ranges::new(&prefix.ranges(), after.map(Address::canonical));
        self.state.lock().doubt.conflicts_within(&ranges).take(limit).cloned().collect()
    }

    /// The numbers of records under a prefix that are in doubt at a log time, and that have a conflict.
    #[must_use]
    pub fn doubts_and_conflicts(&self, prefix: &Prefix, now: LogTime) -> (usize, usize) {
        let (ranges, doubt) = (Ranges::new(&prefix.ranges(), None), &mut self.state.lock().doubt);
        let doubts =
            doubt.pairs(now).filter(|(pair, ..)| ranges.contains(pair)).map(|(_, count, _)| count).sum();
        (doubts, doubt.conflicts_within(&ranges).count())
    }

    /// The number of addresses in doubt at a log time, and since when the oldest has been. Those of a route whose home is
    /// elsewhere do not count: here every running claim seems to lapse while the feed lags.
    #[must_use]
    pub fn in_doubt(&self, now: LogTime) -> (usize, Option<LogTime>) {
        if self.state.lock().applied.routes.table.is_none() {
            return self.state.lock().doubt.summary(now);
        }
        let (mut all, mut oldest) = (0, None);
        self.doubts_by_pair(now, |_, count, since| {
            all += count;
            oldest = Some(oldest.map_or(since, |oldest: LogTime| oldest.min(since)));
        });
        (all, oldest)
    }

    /// Visits the same for each [pair](Address::pair_bytes) of tenant and operation that has any. Apply waits meanwhile, so
    /// `visit` must be quick and must not use the shard.
    pub fn doubts_by_pair(&self, now: LogTime, mut visit: impl FnMut(&[u8], usize, LogTime)) {
        let state = &mut *self.state.lock();
        let route_of = |pair| state.applied.routes.table.as_ref()?.of_tenant(Address::pair_of(pair)?.0);
        for (pair, count, since) in state.doubt.pairs(now) {
            if route_of(pair).is_none_or(|route| matches!(route.duty, Duty::Home(_))) {
                visit(pair, count, since);
            }
        }
    }
}
