//! The quota ledger of one replica, usable while its records are still being counted.
//!
//! After a start, or after a snapshot has replaced the records, a background task reads them page by page while apply
//! continues. The ledger then covers all records up to some key. A change up to that key is counted at once. A change
//! after it is noted while a page is being read, because the page may show the record before or after the change; the
//! note takes precedence over the page. The notes are bounded: if too much changes meanwhile, the page is read again.

use super::{QuotaLedger, QuotaLimits, Span, Usage, refuse_claim};
use crate::address::{Address, Operation, Tenant};
use crate::command::{Command, Verb};
use crate::error::{ErrorCode, Refusal};
use crate::policy::Mode;
use crate::record::Record;
use crate::reply::Reply;
use crate::shard_state::Step;
use crate::time::LogTime;
use crate::transition::Change;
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

    /// Restarts the count because the records were replaced; their log time is `now`.
    pub fn begin_again(&mut self, now: LogTime) {
        *self = Self { reading: self.reading + 1, ..Self::uncounted(now) };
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

    /// Counts the effect of a command.
    pub fn apply(&mut self, step: &Step<'_>) {
        match &mut self.count {
            Some(count) if !count.has(&step.command.address) => {
                self.ledger.advance(step.at.time);
                count.note(step);
            }
            _ => self.ledger.apply(step),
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
        now: LogTime,
    ) -> Option<Reply> {
        let Verb::Claim(claim) = &command.verb else { return None };
        // Refused claims create no entries, so the applied log time alone would never release the quota of holders that
        // died.
        self.ledger.advance(now);
        if let Err(refusal) = self.ledger.check(&command.address, found, limits, shards) {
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

    fn note(&mut self, step: &Step<'_>) {
        let span = match step.change {
            Change::Keep => return,
            Change::Put(record) => Some(Span::of(record)),
            Change::Remove => None,
        };
        if self.noted.len() >= NOTED_MAX {
            self.is_overrun = true;
            self.noted.clear();
        }
        if !self.is_overrun {
            self.noted.insert(step.command.address.clone(), span);
        }
    }
}
