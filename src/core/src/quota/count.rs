//! The quota ledger of one replica, usable while its records are still being counted.
//!
//! If no ledger was stored with the records, a background task reads them page by page while apply
//! continues. The ledger then covers all records up to some key. A change up to that key is counted at once. A change
//! after it is noted while a page is being read, because the page may show the record before or after the change; the
//! note takes precedence over the page. The notes are bounded: if too much changes meanwhile, the page is read again.

use super::{QuotaLedger, QuotaLimits, Section, Span, Usage, refuse_claim};
use crate::address::{Address, Operation, Tenant};
use crate::command::{Command, Verb};
use crate::error::{ErrorCode, Refusal};
use crate::policy::Mode;
use crate::record::Record;
use crate::reply::Reply;
use crate::time::LogTime;
use std::collections::BTreeMap;

/// The maximum number of changes noted while a page is read.
const NOTED_MAX: usize = 16_384;

/// The quota state of a replica.
#[derive(Clone, Debug)]
pub struct Quotas {
    ledger: QuotaLedger,
    /// The count in progress.
    count: Option<Count>,
    /// The number of the page being read, across all counts: a page requested before the records were replaced is
    /// ignored.
    reading: u64,
}

#[derive(Clone, Debug, Default)]
struct Count {
    /// The ledger covers every record up to this canonical address; `None` before the first page.
    up_to: Option<Vec<u8>>,
    /// Later records that changed since the last page was requested, in their current state.
    noted: BTreeMap<Address, Option<Span>>,
    /// Whether more records changed than could be noted.
    is_overrun: bool,
    /// Whether claims are granted while the count is incomplete.
    is_lenient: bool,
}

/// The records that a ledger has counted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Covered {
    /// All of them.
    All,
    /// Those up to this canonical address; `None` before the first page.
    UpTo(Option<Vec<u8>>),
}

/// The next page of records that a count needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NextPage {
    number: u64,
    /// The page starts after this canonical address; `None` for the first page.
    pub after: Option<Vec<u8>>,
}

impl Quotas {
    /// The state of a replica without records.
    #[must_use]
    pub fn empty() -> Self {
        Self { ledger: QuotaLedger::new(), count: None, reading: 0 }
    }

    /// The state of a replica whose records have yet to be counted, at log time `now`.
    #[must_use]
    pub fn uncounted(now: LogTime) -> Self {
        let mut ledger = QuotaLedger::new();
        ledger.advance(now);
        Self { ledger, count: Some(Count::default()), reading: 0 }
    }

    /// The state of a running replica whose policies have just got their first quota. All replicas count at the same time then,
    /// so refusing claims until they are done would be an outage: only the records counted so far apply.
    #[must_use]
    pub fn switched_on(now: LogTime) -> Self {
        Self { count: Some(Count { is_lenient: true, ..Count::default() }), ..Self::uncounted(now) }
    }

    /// Whether claims under a quota can be decided, instead of being refused until the count is complete.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.count.as_ref().is_none_or(|count| count.is_lenient)
    }

    /// The state that was stored at log time `now`, once each of its sections is [restored](Quotas::restore).
    #[must_use]
    pub fn stored(now: LogTime, covered: Covered) -> Self {
        let count = match covered {
            Covered::All => None,
            Covered::UpTo(up_to) => Some(Count { up_to, ..Count::default() }),
        };
        Self { count, ..Self::uncounted(now) }
    }

    /// Adds a stored section.
    pub fn restore(&mut self, section: &Section) {
        self.ledger.scopes.entry(section.scope.clone()).or_default().of(section.counted).restore(section);
    }

    /// The sections that have changed since the last call. One without counts has ended.
    pub fn take_changed(&mut self) -> Vec<Section> {
        self.ledger.take_changed()
    }

    /// The records that the sections count.
    #[must_use]
    pub fn covered(&self) -> Covered {
        self.count.as_ref().map_or(Covered::All, |count| Covered::UpTo(count.up_to.clone()))
    }

    /// The ledger's log time. On a leader it may be ahead of the last entry.
    #[must_use]
    pub fn now(&self) -> LogTime {
        self.ledger.now
    }

    /// Takes the place of `old`, whose records were replaced: a page that was requested from that is ignored.
    pub fn follow(&mut self, old: &Self) {
        self.reading = old.reading + 1;
    }

    /// Whether the ledger covers all records.
    #[must_use]
    pub fn is_counted(&self) -> bool {
        self.count.is_none()
    }

    /// The usage of a tenant's operation in this shard; `None` until all records are counted.
    #[must_use]
    pub fn usage(&self, tenant: &Tenant, operation: &Operation) -> Option<Usage> {
        self.is_counted().then(|| self.ledger.usage(tenant, operation))
    }

    /// Advances the log time: whatever has ended by then no longer counts.
    pub fn advance(&mut self, now: LogTime) {
        self.ledger.advance(now);
    }

    /// Counts the replacement of one stored record by another.
    pub fn replace(&mut self, address: &Address, before: Option<&Record>, after: Option<&Record>) {
        match &mut self.count {
            Some(count) if !count.has(address) => count.note(address, after.map(Span::of)),
            _ => self.ledger.replace(address, before, after),
        }
    }

    /// The page to read next, from the records as they are now or later; `None` once all are counted.
    pub fn next_page(&mut self) -> Option<NextPage> {
        let count = self.count.as_mut()?;
        self.reading += 1;
        count.noted.clear();
        count.is_overrun = false;
        Some(NextPage { number: self.reading, after: count.up_to.clone() })
    }

    /// Adds a page: all records after [`NextPage::after`] up to the canonical address `end`, or up to the last one if
    /// `end` is `None`.
    pub fn add_page<'a>(
        &mut self,
        page: &NextPage,
        rows: impl IntoIterator<Item = (&'a Address, &'a Record)>,
        end: Option<Vec<u8>>,
    ) {
        let Some(count) = &mut self.count else { return };
        if page.number != self.reading || count.is_overrun {
            return;
        }
        // Each page counts once.
        self.reading += 1;
        let noted = std::mem::take(&mut count.noted);
        for (address, record) in rows {
            if !noted.contains_key(address) {
                self.ledger.exchange(address, None, Some(Span::of(record)));
            }
        }
        let is_read = |address: &Address| end.as_deref().is_none_or(|end| address.canonical() <= end);
        for (address, span) in noted.into_iter().take_while(|(address, _)| is_read(address)) {
            self.ledger.exchange(&address, None, span);
        }
        match end {
            Some(end) => count.up_to = Some(end),
            None => self.count = None,
        }
    }

    /// The reply to a claim that a quota refuses, at the leader's stamp `now`; `None` if it may be proposed. `found` is
    /// the record stored at its address. Until [`Quotas::is_ready`], a claim that would count against a quota is
    /// refused as `unavailable`, definite.
    pub fn refuse(
        &mut self,
        command: &Command,
        found: Option<&Record>,
        limits: QuotaLimits,
        shards: u32,
        pending: u64,
        now: LogTime,
    ) -> Option<Reply> {
        let Verb::Claim(claim) = &command.verb else { return None };
        // Refused claims create no entries, so the applied log time alone would never release the quota of holders that
        // died.
        self.ledger.advance(now);
        if let Err(refusal) = self.ledger.check(&command.address, found, limits, shards, pending) {
            return Some(refuse_claim(claim, refusal));
        }
        let counts = !self.ledger.limits_on(found, limits).is_none();
        // If quotas are only observed, exceeding one is better than leaving a claim unprotected.
        (counts && !self.is_ready() && claim.terms.mode == Mode::Enforce).then(|| {
            let text = "the records are still being counted for the operation's quota; try again";
            Reply::Error(Refusal::definite(ErrorCode::Unavailable, text))
        })
    }
}

impl Count {
    fn has(&self, address: &Address) -> bool {
        self.up_to.as_deref().is_some_and(|up_to| address.canonical() <= up_to)
    }

    fn note(&mut self, address: &Address, span: Option<Span>) {
        if self.noted.len() >= NOTED_MAX {
            self.is_overrun = true;
            self.noted.clear();
        }
        if !self.is_overrun {
            self.noted.insert(address.clone(), span);
        }
    }
}
