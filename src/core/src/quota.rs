//! Quotas: counts that let a leader refuse a claim before proposing it.
//!
//! A quota applies to a tenant's operation across the whole cluster; each shard enforces its share. The counts are a
//! pure function of the stored records and the log time: a record counts until it is absent, and a claim counts as
//! running until its deadline, without the record being read again at that time. End times are kept in coarse slots,
//! rounded up, so a count may drop up to one slot late, never early. Every replica updates its ledger with each change,
//! so a new leader has it at once; after a start the records are counted first ([`Quotas`]). Memory is bounded by the
//! records themselves: a sweep removes empty entries, a few at a time.

mod count;

pub use count::{NextPage, Quotas};

use crate::address::{Address, Operation, Tenant};
use crate::command::Claim;
use crate::error::{ErrorCode, Refusal};
use crate::policy::{Mode, Policy};
use crate::record::{Record, State};
use crate::reply::Reply;
use crate::shard_state::Step;
use crate::time::LogTime;
use crate::transition::Change;
use crate::verbs::claim::shadow;
use crate::view::StateKind;
use std::collections::BTreeMap;
use std::ops::Bound;

/// The slot width for running claims, ms.
const RUNNING_SLOT_MS: u64 = 1000;
/// The slot width for records, ms.
const RECORD_SLOT_MS: u64 = 10 * 60 * 1000;
/// How many tenants' operations are swept each time a slot of running claims ends.
const SWEEP_SCOPES_MAX: usize = 256;

/// The quotas of a policy; `None` for no quota.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QuotaLimits {
    /// The maximum number of running claims in the whole cluster.
    pub max_inflight: Option<u64>,
    /// The maximum number of records in the whole cluster.
    pub max_records: Option<u64>,
}

impl QuotaLimits {
    /// The quotas of a policy.
    #[must_use]
    pub fn of(policy: &Policy) -> Self {
        Self { max_inflight: policy.max_inflight, max_records: policy.max_records }
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_none(&self) -> bool {
        *self == Self::default()
    }

    /// The quotas that a grant on a record in this state counts against: a takeover or a further revision starts a
    /// run, but creates no record.
    fn on(&self, found: StateKind, has_revisions: bool) -> Self {
        let grows = found == StateKind::Absent;
        let starts = grows || found == StateKind::Open || has_revisions;
        Self {
            max_inflight: self.max_inflight.filter(|_| starts),
            max_records: self.max_records.filter(|_| grows),
        }
    }
}

/// The usage of a tenant's operation in one shard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// Running claims.
    pub inflight: u64,
    /// Records that are not absent.
    pub records: u64,
}

/// The counts of one shard.
#[derive(Clone, Debug, Default)]
pub struct QuotaLedger {
    now: LogTime,
    /// By the range prefix of a tenant's operation.
    scopes: BTreeMap<Box<[u8]>, Scope>,
    /// Where the next sweep resumes.
    swept: Box<[u8]>,
}

#[derive(Clone, Debug, Default)]
struct Scope {
    running: Ends,
    records: Ends,
}

/// How long a record counts.
#[derive(Clone, Copy, Debug)]
struct Span {
    /// As a record; `None` if it never ends.
    absent_at: Option<LogTime>,
    /// As a running claim; `None` if it is not running.
    running_until: Option<LogTime>,
}

impl Span {
    fn of(record: &Record) -> Self {
        let running_until = match &record.state {
            State::Claimed(claimed) => Some(claimed.deadline),
            _ => None,
        };
        Self { absent_at: record.absent_at(), running_until }
    }
}

/// Counts by end time.
#[derive(Clone, Debug, Default)]
struct Ends {
    total: u64,
    /// By the slot in which they end; those that never end are only in `total`.
    slots: BTreeMap<u64, u64>,
}

impl QuotaLedger {
    /// The ledger of an empty shard.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Advances the log time: whatever has ended by then no longer counts.
    pub fn advance(&mut self, now: LogTime) {
        let moved = now.0 / RUNNING_SLOT_MS > self.now.0 / RUNNING_SLOT_MS;
        self.now = self.now.max(now);
        if moved {
            self.sweep();
        }
    }

    fn sweep(&mut self) {
        let rest = (Bound::Excluded(self.swept.clone()), Bound::Unbounded);
        let due: Vec<_> =
            self.scopes.range(rest).take(SWEEP_SCOPES_MAX).map(|(prefix, _)| prefix.clone()).collect();
        for prefix in &due {
            if let Some(scope) = self.scopes.get_mut(prefix) {
                scope.drop_ended(self.now);
                if scope.is_empty() {
                    self.scopes.remove(prefix);
                }
            }
        }
        self.swept = if due.len() < SWEEP_SCOPES_MAX {
            Box::default()
        } else {
            due.into_iter().last().unwrap_or_default()
        };
    }

    /// Counts the effect of a command.
    pub fn apply(&mut self, step: &Step<'_>) {
        self.advance(step.at.time);
        match step.change {
            Change::Keep => (),
            Change::Put(record) => self.replace(&step.command.address, step.found, Some(record)),
            Change::Remove => self.replace(&step.command.address, step.found, None),
        }
    }

    /// Counts a record found by a scan.
    pub fn add(&mut self, address: &Address, record: &Record) {
        self.replace(address, None, Some(record));
    }

    /// Counts the replacement of one stored record by another.
    pub fn replace(&mut self, address: &Address, before: Option<&Record>, after: Option<&Record>) {
        self.exchange(address, before.map(Span::of), after.map(Span::of));
    }

    fn exchange(&mut self, address: &Address, before: Option<Span>, after: Option<Span>) {
        let now = self.now;
        let prefix = &address.canonical()[..address.canonical().len() - address.key().len()];
        if !self.scopes.contains_key(prefix) {
            self.scopes.insert(prefix.into(), Scope::default());
        }
        let Some(scope) = self.scopes.get_mut(prefix) else { return };
        scope.drop_ended(now);
        if let Some(span) = before {
            scope.count(span, now, Ends::remove);
        }
        if let Some(span) = after {
            scope.count(span, now, Ends::add);
        }
        if scope.is_empty() {
            self.scopes.remove(prefix);
        }
    }

    /// The number of tenants' operations with a count.
    #[must_use]
    pub fn scopes(&self) -> usize {
        self.scopes.len()
    }

    /// The usage of a tenant's operation in this shard.
    #[must_use]
    pub fn usage(&self, tenant: &Tenant, operation: &Operation) -> Usage {
        self.usage_of_prefix(&Address::operation_prefix(tenant, operation))
    }

    /// Checks whether a claim that would be granted on the stored record `found` is within the quotas.
    ///
    /// # Errors
    /// A definite [`Refusal`] with code `quota`.
    pub fn check(
        &self,
        address: &Address,
        found: Option<&Record>,
        limits: QuotaLimits,
        shards: u32,
    ) -> Result<(), Refusal> {
        if limits.is_none() {
            return Ok(());
        }
        let prefix = &address.canonical()[..address.canonical().len() - address.key().len()];
        let usage = self.usage_of_prefix(prefix);
        let limits = self.limits_on(found, limits);
        let is_full = |used: u64, max: Option<u64>| max.is_some_and(|max| used >= share(max, shards));
        if is_full(usage.inflight, limits.max_inflight) {
            return Err(Refusal::definite(ErrorCode::Quota, "max_inflight is reached"));
        }
        if is_full(usage.records, limits.max_records) {
            return Err(Refusal::definite(ErrorCode::Quota, "max_records is reached"));
        }
        Ok(())
    }

    /// The quotas that a grant on a stored record counts against now.
    fn limits_on(&self, found: Option<&Record>, limits: QuotaLimits) -> QuotaLimits {
        let kind = found.map_or(StateKind::Absent, |record| record.kind_at(self.now));
        limits.on(kind, found.is_some_and(|record| record.history.is_some()))
    }

    fn usage_of_prefix(&self, prefix: &[u8]) -> Usage {
        self.scopes.get(prefix).map_or_else(Usage::default, |scope| Usage {
            inflight: scope.running.left_at(self.now, RUNNING_SLOT_MS),
            records: scope.records.left_at(self.now, RECORD_SLOT_MS),
        })
    }
}

/// The reply to a claim that a quota refuses; a shadow grant under observe.
#[must_use]
pub fn refuse_claim(claim: &Claim, refusal: Refusal) -> Reply {
    match claim.terms.mode {
        Mode::Enforce => Reply::Error(refusal),
        Mode::Observe => shadow(claim, Some(Reply::Error(refusal))),
        Mode::Off => shadow(claim, None),
    }
}

/// One shard's share of a cluster-wide quota.
#[must_use]
pub fn share(max: u64, shards: u32) -> u64 {
    max.div_ceil(u64::from(shards.max(1)))
}

impl Scope {
    fn count(&mut self, span: Span, now: LogTime, count: impl Fn(&mut Ends, Option<LogTime>, LogTime, u64)) {
        count(&mut self.records, span.absent_at, now, RECORD_SLOT_MS);
        if span.running_until.is_some() {
            count(&mut self.running, span.running_until, now, RUNNING_SLOT_MS);
        }
    }

    fn drop_ended(&mut self, now: LogTime) {
        self.running.drop_ended(now, RUNNING_SLOT_MS);
        self.records.drop_ended(now, RECORD_SLOT_MS);
    }

    fn is_empty(&self) -> bool {
        self.running.total == 0 && self.records.total == 0
    }
}

impl Ends {
    fn add(&mut self, end: Option<LogTime>, now: LogTime, slot_ms: u64) {
        match slot_of(end, now, slot_ms) {
            Slot::Ended => (),
            Slot::Never => self.total += 1,
            Slot::At(slot) => {
                self.total += 1;
                *self.slots.entry(slot).or_default() += 1;
            }
        }
    }

    fn remove(&mut self, end: Option<LogTime>, now: LogTime, slot_ms: u64) {
        match slot_of(end, now, slot_ms) {
            Slot::Ended => (),
            Slot::Never => self.total = self.total.saturating_sub(1),
            Slot::At(slot) => {
                if let Some(count) = self.slots.get_mut(&slot) {
                    *count -= 1;
                    self.total = self.total.saturating_sub(1);
                    if *count == 0 {
                        self.slots.remove(&slot);
                    }
                }
            }
        }
    }

    /// The number that have not ended.
    fn left_at(&self, now: LogTime, slot_ms: u64) -> u64 {
        let ended: u64 = self.slots.range(..=now.0 / slot_ms).map(|(_, count)| count).sum();
        self.total.saturating_sub(ended)
    }

    fn drop_ended(&mut self, now: LogTime, slot_ms: u64) {
        while let Some(first) = self.slots.first_entry() {
            if *first.key() > now.0 / slot_ms {
                return;
            }
            self.total = self.total.saturating_sub(first.remove());
        }
    }
}

enum Slot {
    Ended,
    At(u64),
    Never,
}

/// The first slot that starts at or after the end time.
fn slot_of(end: Option<LogTime>, now: LogTime, slot_ms: u64) -> Slot {
    match end.map(|end| end.0.div_ceil(slot_ms)) {
        None => Slot::Never,
        Some(slot) if slot <= now.0 / slot_ms => Slot::Ended,
        Some(slot) => Slot::At(slot),
    }
}
