//! Applied changes that the engine may not have yet, and a cache of recently used records.
//!
//! Contract:
//! - [`Overlay::put`] makes a change visible immediately and never waits.
//! - [`Overlay::take`] passes all changes so far to the writer as one job; until [`Overlay::retire`] ends it, the job's
//!   records stay visible. The current state of an address is therefore always the first match in: changes, the job
//!   being written, the cache, the engine.
//! - The cache never differs from the engine: see [`Overlay::fill`].
//!
//! The code that proposes entries limits the changes (see `ShardRecords::has_room`); the cache has a size limit.

use super::cache::Cache;
use super::compaction::{Decision, decide_record};
use super::room::BatchSize;
use super::scan::{PendingRows, Ranges};
use crate::address_map::AddressMap;
use hapax_core::{Address, LogTime, Record, State};
use std::collections::BTreeSet;
use std::collections::hash_map::Entry;
use std::sync::Arc;

/// Changed records by address; `None` for a removal.
pub(crate) type Changed = AddressMap<Option<Arc<Record>>>;

/// An overlay.
#[derive(Debug)]
pub(crate) struct Overlay {
    changed: Changed,
    changed_bytes: usize,
    /// What [`Overlay::reclaim`] has taken out of the changes, as rows.
    ended_bytes: usize,
    writing: Option<Arc<Changed>>,
    writing_bytes: usize,
    /// Only pages need an order, so it exists from the first page until a job ends.
    order: Option<Order>,
    cache: Cache,
    /// The number of finished jobs.
    retired: u64,
}

/// The addresses of all pending changes.
#[derive(Debug)]
struct Order {
    sorted: BTreeSet<Address>,
    /// The next page sorts these in, so that apply does not pay for it.
    added: Vec<Address>,
}

/// The result of a look-up in the overlay.
pub(crate) enum Found {
    /// The current record, or that there is none.
    Known(Option<Arc<Record>>),
    /// Unknown: read the engine, then call `fill` with this ticket.
    Unknown(Ticket),
}

/// Shows whether a job has finished since a look-up in the overlay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Ticket(u64);

impl Overlay {
    pub(crate) fn new(cache_bytes_max: usize) -> Self {
        Self {
            changed: Changed::default(),
            changed_bytes: 0,
            ended_bytes: 0,
            writing: None,
            writing_bytes: 0,
            order: None,
            cache: Cache::new(cache_bytes_max),
            retired: 0,
        }
    }

    /// Looks an address up.
    pub(crate) fn get(&mut self, address: &Address) -> Found {
        if let Some(record) = self.pending(address) {
            return Found::Known(record.clone());
        }
        match self.cache.get(address) {
            Some(record) => Found::Known(Some(record)),
            None => Found::Unknown(self.ticket()),
        }
    }

    pub(crate) fn ticket(&self) -> Ticket {
        Ticket(self.retired)
    }

    fn pending(&self, address: &Address) -> Option<&Option<Arc<Record>>> {
        self.changed.get(address).or_else(|| self.writing.as_ref()?.get(address))
    }

    /// The change of an address that the engine may not have yet, if there is one.
    pub(crate) fn change(&self, address: &Address) -> Option<Option<Arc<Record>>> {
        self.pending(address).cloned()
    }

    /// Whether the engine's value, read after the look-up that returned the ticket, is still current.
    pub(crate) fn is_current(&self, address: &Address, ticket: Ticket) -> bool {
        ticket == self.ticket() && self.pending(address).is_none()
    }

    /// Caches the engine's value for an address, unless it may be outdated: a change to the address is pending, or a
    /// job has finished since the look-up that returned the ticket.
    pub(crate) fn fill(&mut self, address: &Address, record: &Arc<Record>, ticket: Ticket) {
        if self.is_current(address, ticket) {
            self.cache.insert(address.clone(), Arc::clone(record));
        }
    }

    /// Changes a record. Returns its previous state, if known.
    pub(crate) fn put(
        &mut self,
        address: Address,
        record: Option<Arc<Record>>,
    ) -> Option<Option<Arc<Record>>> {
        self.changed_bytes += footprint(&address, record.as_deref());
        match self.changed.entry(address) {
            Entry::Occupied(mut entry) => {
                let old = entry.insert(record);
                let freed = footprint(entry.key(), old.as_deref());
                self.changed_bytes = self.changed_bytes.saturating_sub(freed);
                Some(old)
            }
            Entry::Vacant(entry) => {
                let writing = self.writing.as_ref().and_then(|job| job.get(entry.key()).cloned());
                let known = writing.or_else(|| self.cache.get(entry.key()).map(Some));
                if let Some(order) = &mut self.order {
                    order.added.push(entry.key().clone());
                }
                entry.insert(record);
                known
            }
        }
    }

    /// Takes all changes as a job for the writer. There must be no other job.
    pub(crate) fn take(&mut self) -> Arc<Changed> {
        debug_assert!(self.writing.is_none(), "one job at a time");
        // The next job will probably have a similar size.
        let next = Changed::with_capacity_and_hasher(self.changed.len(), self.changed.hasher().clone());
        let job = Arc::new(std::mem::replace(&mut self.changed, next));
        self.writing_bytes = std::mem::take(&mut self.changed_bytes);
        self.ended_bytes = 0;
        self.writing = Some(Arc::clone(&job));
        job
    }

    /// Reduces the changes to what is left of them at the log time `before`, as a compaction would, and returns the size
    /// on disk of everything that is pending then.
    pub(crate) fn reclaim(&mut self, before: LogTime) -> BatchSize {
        let mut bytes = self.writing_bytes;
        self.changed_bytes = 0;
        for (address, record) in &mut self.changed {
            let whole_bytes = stored_bytes(address, record.as_deref());
            match record.as_deref().map(|record| decide_record(record, before)) {
                None | Some(Decision::Keep) => {}
                Some(Decision::Drop) => *record = None,
                Some(Decision::Shrink(spent)) => *record = Some(Arc::new(spent)),
            }
            let left_bytes = stored_bytes(address, record.as_deref());
            bytes += left_bytes;
            self.ended_bytes += whole_bytes.saturating_sub(left_bytes);
            self.changed_bytes += footprint(address, record.as_deref());
        }
        BatchSize { bytes, ended_bytes: self.ended_bytes }
    }

    /// The size of the changes that [`Overlay::reclaim`] would reduce at the log time `before`, bytes.
    pub(crate) fn reclaimable_bytes(&self, before: LogTime) -> usize {
        let records = self.changed.iter().filter_map(|(address, record)| Some((address, record.as_deref()?)));
        let ended = records.filter(|(_, record)| decide_record(record, before) != Decision::Keep);
        ended.map(|(address, record)| footprint(address, Some(record))).sum()
    }

    /// Moves a part of the written job into the cache. Until [`Overlay::retire`], the job itself still takes
    /// precedence.
    ///
    /// If a job would evict most of what readers use, only addresses that are already cached are updated: the job's
    /// rows are the engine's newest, which it still has in memory itself.
    pub(crate) fn keep_written<'a>(
        &mut self,
        part: impl Iterator<Item = (&'a Address, &'a Option<Arc<Record>>)>,
    ) {
        let takes_new = self.writing_bytes <= self.cache.bytes_max() / 2;
        for (address, record) in part {
            match record {
                Some(record) if takes_new || self.cache.holds(address) => {
                    self.cache.insert(address.clone(), Arc::clone(record));
                }
                Some(_) => {}
                None => self.cache.remove(address),
            }
        }
    }

    /// Ends the job: the engine has its changes. Returns it, so that it can be dropped outside any lock.
    pub(crate) fn retire(&mut self) -> Option<Arc<Changed>> {
        self.writing_bytes = 0;
        self.order = None;
        self.retired += 1;
        self.writing.take()
    }

    /// Continues the job count of another overlay, so that none of its tickets is valid here.
    pub(crate) fn follow(&mut self, other: &Self) {
        self.retired = other.retired + 1;
    }

    /// The size of the changes that the engine does not have yet, bytes.
    pub(crate) fn pending_bytes(&self) -> usize {
        self.changed_bytes + self.writing_bytes
    }

    /// The number of those changes.
    pub(crate) fn pending_rows(&self) -> usize {
        self.changed.len() + self.writing.as_ref().map_or(0, |job| job.len())
    }

    /// The size of the changes not yet passed to the writer, bytes.
    pub(crate) fn changed_bytes(&self) -> usize {
        self.changed_bytes
    }

    /// The size of the cache, bytes.
    pub(crate) fn cache_bytes(&self) -> usize {
        self.cache.bytes()
    }

    /// Changes the size limit of the cache.
    pub(crate) fn limit_cache(&mut self, bytes_max: usize) {
        self.cache.limit(bytes_max);
    }

    /// The addresses of all records that the engine may not have yet.
    pub(crate) fn pending_addresses(&self) -> impl Iterator<Item = &Address> {
        let changes = self.changed.iter().chain(self.writing.iter().flat_map(|job| job.iter()));
        changes.filter(|(_, record)| record.is_some()).map(|(address, _)| address)
    }

    /// Up to `rows_max` pending rows in these ranges, in order, the newest for each address, and whether there are more.
    pub(crate) fn range(&mut self, ranges: &Ranges, rows_max: usize) -> PendingRows {
        let mut order = self.order.take().unwrap_or_else(|| {
            let writing = self.writing.iter().flat_map(|job| job.keys());
            Order { sorted: self.changed.keys().chain(writing).cloned().collect(), added: Vec::new() }
        });
        order.sorted.extend(order.added.drain(..));

        let addresses = ranges.bounds().flat_map(|bounds| order.sorted.range::<[u8], _>(bounds));
        let mut rows: Vec<_> = addresses
            .filter_map(|address| Some((address.clone(), self.change(address)?)))
            .take(rows_max.saturating_add(1))
            .collect();
        let has_more = rows.len() > rows_max;
        rows.truncate(rows_max);
        self.order = Some(order);
        (rows, has_more)
    }
}

/// The estimated memory use of an entry, bytes.
pub(crate) fn footprint(address: &Address, record: Option<&Record>) -> usize {
    128 + address.canonical().len() + record.map_or(0, |record| 512 + payload_bytes(record))
}

/// The estimated size of an entry's row, bytes.
fn stored_bytes(address: &Address, record: Option<&Record>) -> usize {
    address.canonical().len() + record.map_or(0, |record| 160 + payload_bytes(record))
}

/// The size of the parts of a record that vary in length, bytes.
fn payload_bytes(record: &Record) -> usize {
    let state_bytes = match &record.state {
        State::Claimed(claimed) => claimed.checkpoint.len(),
        State::Open(open) => open.checkpoint.len(),
        State::InDoubt(doubt) => doubt.checkpoint.len(),
        State::Completed(completed) => completed.outcome.size_bytes(),
        State::Spent(_) => 0,
    };
    let reason_bytes = record.release_reason.as_ref().map_or(0, |reason| reason.as_str().len());
    let routed_bytes =
        record.routed.as_ref().map_or(0, |_| 96 + record.conflicts().map_or(0, |it| it.outcome_bytes()));
    let flow_bytes = record.flow.as_ref().map_or(0, |flow| flow.size_bytes() + 96 * (1 + flow.steps.len()));
    let holder_bytes = record.holder.as_ref().map_or(0, |holder| 32 + holder.name.as_str().len());
    state_bytes + flow_bytes + holder_bytes + routed_bytes + reason_bytes + record.fields.entries().len() * 64
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use hapax_core::record::{Open, OpenCause};
    use hapax_core::{
        Blob, Fields, Fingerprint, Key, LogTime, Nonce, Operation, Policy, Principal, State, Tenant, Terms,
        Token,
    };

    pub(in crate::records) fn address() -> Address {
        let (tenant, operation) = (Tenant::new("t").expect("valid"), Operation::new("o").expect("valid"));
        Address::new(&tenant, &operation, &Key::new("k").expect("valid"))
    }

    /// A record that was released at 1 ms and is forgotten a day later.
    pub(in crate::records) fn record(attempt: u32) -> Arc<Record> {
        let policy = Policy::default();
        let open = Open {
            cause: OpenCause::Released,
            since: LogTime(1),
            checkpoint: Blob::default(),
            marked: false,
        };
        Arc::new(Record {
            fingerprint: Fingerprint::EMPTY,
            fields: Fields::default(),
            incarnation: Token::from(1),
            token: Token::from(1),
            nonce: Nonce::try_from([1; 16]).expect("valid"),
            attempt,
            principal: Principal::default(),
            first_trace: None,
            value: None,
            label: None,
            terms: Terms {
                on_lapse: policy.on_lapse,
                mode: policy.mode,
                max_hold_ms: policy.max_hold_ms,
                abandoned_ms: policy.abandoned_ms,
                retention_success_ms: policy.retention_success_ms,
                memory_ms: policy.memory_ms,
            },
            resolution: None,
            exact: None,
            release_reason: None,
            is_protected: false,
            state: State::Open(open),
            history: None,
            imported: None,
            may_give_up: false,
            too_old_at: None,
            routed: None,
            flow: None,
            holder: None,
        })
    }

    fn known(overlay: &mut Overlay) -> Option<Option<Arc<Record>>> {
        match overlay.get(&address()) {
            Found::Known(record) => Some(record),
            Found::Unknown(_) => None,
        }
    }

    fn write_all(overlay: &mut Overlay) {
        let job = overlay.take();
        overlay.keep_written(job.iter());
        overlay.retire();
    }

    #[test]
    fn what_was_read_from_the_engine_is_cached() {
        let mut overlay = Overlay::new(10_000);
        let ticket = overlay.ticket();
        overlay.fill(&address(), &record(1), ticket);
        assert_eq!(known(&mut overlay), Some(Some(record(1))));
    }

    /// A reader looked an address up, found nothing, and read the engine; meanwhile a change was applied and written.
    /// The reader's value is outdated.
    #[test]
    fn what_was_read_before_a_batch_ended_is_not_cached_after_it() {
        for removal in [false, true] {
            let mut overlay = Overlay::new(10_000);
            let ticket = overlay.ticket();
            overlay.put(address(), (!removal).then(|| record(2)));
            write_all(&mut overlay);
            overlay.fill(&address(), &record(1), ticket);
            let expected = if removal { None } else { Some(Some(record(2))) };
            assert_eq!(known(&mut overlay), expected);
        }
    }

    /// The same while the batch is being written: the old value must not be cached when the batch ends.
    #[test]
    fn what_was_read_while_a_change_is_pending_is_not_cached() {
        let mut overlay = Overlay::new(10_000);
        overlay.put(address(), None);
        let job = overlay.take();
        overlay.keep_written(job.iter());
        let ticket = overlay.ticket();
        overlay.fill(&address(), &record(1), ticket);
        overlay.retire();
        assert_eq!(known(&mut overlay), None, "the engine is asked again");
    }

    fn numbered(n: u32) -> Address {
        let (tenant, operation) = (Tenant::new("t").expect("valid"), Operation::new("o").expect("valid"));
        Address::new(&tenant, &operation, &Key::new(format!("k{n:03}")).expect("valid"))
    }

    #[test]
    fn a_page_is_the_first_of_all_that_is_pending_and_newest() {
        let mut overlay = Overlay::new(10_000);
        let mut expected = std::collections::BTreeMap::new();
        let mut put = |overlay: &mut Overlay, n: u32, record: Option<Arc<Record>>| {
            overlay.put(numbered(n), record.clone());
            expected.insert(numbered(n), record);
        };
        // Odd ones are being written, some of them are changed again, and others are added.
        (0..200).filter(|n| n % 2 == 1).for_each(|n| put(&mut overlay, n, Some(record(1))));
        let _job = overlay.take();
        (0..200).filter(|n| n % 3 == 0).for_each(|n| put(&mut overlay, n, (n % 4 != 0).then(|| record(2))));
        for (from, to) in [(0, 200), (10, 150), (50, 51), (60, 60)] {
            let (from, to) = (numbered(from), numbered(to));
            let ranges = Ranges::between(Some(from.canonical()), Some(to.canonical()));
            let all: Vec<_> = expected
                .iter()
                .filter(|(address, _)| **address > from && **address <= to)
                .map(|(address, record)| (address.clone(), record.clone()))
                .collect();
            for rows_max in
                [0, 1, 2, 3, 10, all.len().saturating_sub(1), all.len(), all.len() + 1, usize::MAX]
            {
                let (rows, has_more) = overlay.range(&ranges, rows_max);
                assert_eq!(rows, all[..rows_max.min(all.len())], "{rows_max} of {}", all.len());
                assert_eq!(has_more, rows_max < all.len());
            }
        }
    }

    #[test]
    fn a_page_has_what_changed_since_the_last_page_and_not_what_was_written() {
        let mut overlay = Overlay::new(10_000);
        let page = |overlay: &mut Overlay| overlay.range(&Ranges::between(None, None), 10).0;
        let row = |n, version| (numbered(n), Some(record(version)));
        overlay.put(numbered(2), Some(record(1)));
        assert_eq!(page(&mut overlay), [row(2, 1)]);

        overlay.put(numbered(3), Some(record(1)));
        let _job = overlay.take();
        overlay.put(numbered(1), Some(record(2)));
        overlay.put(numbered(2), Some(record(2)));
        assert_eq!(page(&mut overlay), [row(1, 2), row(2, 2), row(3, 1)]);

        overlay.put(numbered(4), None);
        overlay.retire();
        assert_eq!(page(&mut overlay), [row(1, 2), row(2, 2), (numbered(4), None)]);
    }

    /// Cached values must be updated, however large the job is; the rest of a large job must not evict what readers
    /// use.
    #[test]
    fn of_a_large_job_only_what_is_cached_enters_the_cache() {
        let other = numbered;
        let mut overlay = Overlay::new(20_000);
        let ticket = overlay.ticket();
        overlay.fill(&address(), &record(1), ticket);
        overlay.put(address(), Some(record(2)));
        (0..100).for_each(|n| drop(overlay.put(other(n), Some(record(1)))));
        write_all(&mut overlay);
        assert_eq!(known(&mut overlay), Some(Some(record(2))));
        assert!(matches!(overlay.get(&other(99)), Found::Unknown(_)), "the engine is asked for it");
        overlay.put(other(7), Some(record(3)));
        write_all(&mut overlay);
        assert!(matches!(overlay.get(&other(7)), Found::Known(Some(_))), "a small job is kept");
    }

    #[test]
    fn a_ticket_of_a_replaced_shard_is_no_good() {
        let mut old = Overlay::new(10_000);
        old.put(address(), None);
        write_all(&mut old);
        let (ticket, mut new) = (old.ticket(), Overlay::new(10_000));
        new.follow(&old);
        write_all(&mut new);
        new.fill(&address(), &record(1), ticket);
        assert_eq!(known(&mut new), None);
    }

    #[test]
    fn bytes_are_counted_once_and_come_down_again() {
        let mut overlay = Overlay::new(10_000);
        overlay.put(address(), Some(record(1)));
        let once = overlay.pending_bytes();
        overlay.put(address(), Some(record(2)));
        assert_eq!(overlay.pending_bytes(), once, "replaced, not added");
        overlay.take();
        overlay.put(address(), None);
        assert!(overlay.pending_bytes() > once, "the batch being written counts");
        overlay.retire();
        assert!((1..once).contains(&overlay.pending_bytes()));
        write_all(&mut overlay);
        assert_eq!(overlay.pending_bytes(), 0);
    }
}
