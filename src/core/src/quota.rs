//! Quotas: counts that let a leader refuse a claim before proposing it.
//!
//! A quota applies to a tenant's operation across the whole cluster; each shard enforces its share. The counts are a
//! pure function of the stored records and the log time: a record counts until it is absent, and a claim counts as
//! running until its deadline, without the record being read again at that time. End times are kept in coarse slots,
//! rounded up, so a count may drop up to one slot late, never early. Every replica updates its ledger with each change,
//! so a new leader has it at once, and stores it in [`Section`]s. Without those, the records are counted first
//! ([`Quotas`]). Memory is bounded by the records themselves: a sweep removes empty entries, a few at a time.

mod count;
mod ends;

pub use count::{Covered, NextPage, Quotas};
pub use ends::{Counted, SECTION_SLOTS, Section};

use crate::address::{Address, Operation, Tenant};
use crate::command::Claim;
use crate::error::{ErrorCode, Refusal};
use crate::policy::{Mode, Policy};
use crate::record::{Record, State};
use crate::reply::Reply;
use crate::time::LogTime;
use crate::verbs::claim::shadow;
use crate::view::StateKind;
use ends::{Ends, RUNNING_SLOT_MS, Touched};
use std::collections::BTreeMap;
use std::ops::Bound;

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
    /// What has changed since it was last stored.
    touched: BTreeMap<Box<[u8]>, Touched>,
}

#[derive(Clone, Debug)]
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
        due.iter().for_each(|prefix| self.change(prefix, None, None));
        self.swept = if due.len() < SWEEP_SCOPES_MAX {
            Box::default()
        } else {
            due.into_iter().last().unwrap_or_default()
        };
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
        self.change(&address.canonical()[..address.canonical().len() - address.key().len()], before, after);
    }

    /// Drops what has ended in a scope, and replaces one record.
    fn change(&mut self, prefix: &[u8], before: Option<Span>, after: Option<Span>) {
        let now = self.now;
        if !self.scopes.contains_key(prefix) {
            self.scopes.insert(prefix.into(), Scope::default());
        }
        let Some(scope) = self.scopes.get_mut(prefix) else { return };
        let mut first = Touched::new();
        let touched = self.touched.get_mut(prefix).unwrap_or(&mut first);
        scope.drop_ended(now, touched);
        if let Some(span) = before {
            scope.count(span, |ends, end| ends.remove(end, now, touched));
        }
        if let Some(span) = after {
            scope.count(span, |ends, end| ends.add(end, now, touched));
        }
        if scope.is_empty() {
            self.scopes.remove(prefix);
        }
        if !first.is_empty() {
            self.touched.insert(prefix.into(), first);
        }
    }

    /// The sections that have changed since the last call. One without counts has ended.
    fn take_changed(&mut self) -> Vec<Section> {
        let mut sections = Vec::new();
        for (prefix, touched) in std::mem::take(&mut self.touched) {
            let mut scope = self.scopes.get_mut(&prefix);
            for ((counted, number), had_counts) in touched {
                let counts = scope.as_mut().map_or([0; SECTION_SLOTS], |it| it.of(counted).section(number));
                if had_counts || counts != [0; SECTION_SLOTS] {
                    sections.push(Section { scope: prefix.clone(), counted, number, counts });
                }
            }
        }
        sections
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

    /// Checks whether a claim that would be granted on the stored record `found` is within the quotas, after the `pending`
    /// claims of its tenant's operation that are not applied yet.
    ///
    /// # Errors
    /// A definite [`Refusal`] with code `quota`.
    pub fn check(
        &self,
        address: &Address,
        found: Option<&Record>,
        limits: QuotaLimits,
        shards: u32,
        pending: u64,
    ) -> Result<(), Refusal> {
        if limits.is_none() {
            return Ok(());
        }
        let prefix = &address.canonical()[..address.canonical().len() - address.key().len()];
        let usage = self.usage_of_prefix(prefix);
        let limits = self.limits_on(found, limits);
        let is_full =
            |used: u64, max: Option<u64>| max.is_some_and(|max| used + pending >= share(max, shards));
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
            inflight: scope.running.left_at(self.now),
            records: scope.records.left_at(self.now),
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

impl Default for Scope {
    fn default() -> Self {
        Self { running: Ends::new(Counted::Running), records: Ends::new(Counted::Records) }
    }
}

impl Scope {
    fn count(&mut self, span: Span, mut count: impl FnMut(&mut Ends, Option<LogTime>)) {
        count(&mut self.records, span.absent_at);
        if span.running_until.is_some() {
            count(&mut self.running, span.running_until);
        }
    }

    fn of(&mut self, counted: Counted) -> &mut Ends {
        match counted {
            Counted::Running => &mut self.running,
            Counted::Records => &mut self.records,
        }
    }

    fn drop_ended(&mut self, now: LogTime, touched: &mut Touched) {
        self.running.drop_ended(now, touched);
        self.records.drop_ended(now, touched);
    }

    fn is_empty(&self) -> bool {
        self.running.is_empty() && self.records.is_empty()
    }
}
