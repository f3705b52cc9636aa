//! A replica's counts for quotas. They follow each applied change, and are stored with each batch (see `quota_rows`).

use super::{ShardRecords, State};
use crate::records::error::StoreError;
use hapax_core::Quotas;

/// Records per page of a count: a page is added under the replica's lock, which takes some ten microseconds.
const PAGE_ROWS_MAX: usize = 256;

/// Whether a replica keeps counts for quotas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Counting {
    /// No policy has a quota.
    Off,
    /// It starts under a quota. Without stored counts, it is not ready until it has counted its records.
    FromStart,
    /// It runs, and is ready while it counts: see [`Quotas::switched_on`].
    FromNow,
}

impl ShardRecords {
    /// Begins or ends counting. Counts that exist are continued.
    pub fn count_quotas(&self, counting: Counting) {
        let mut state = self.state.lock();
        match counting {
            Counting::Off => state.counts.discard(),
            _ if state.counts.quotas.is_some() => {}
            Counting::FromStart => state.begin_count(),
            Counting::FromNow => state.counts.quotas = Some(Quotas::switched_on(state.applied.time)),
        }
    }

    /// Uses the counts, under the replica's lock; `None` if it keeps none.
    pub fn with_quotas<T>(&self, use_them: impl FnOnce(&mut Quotas) -> T) -> Option<T> {
        self.state.lock().counts.quotas.as_mut().map(use_them)
    }

    /// Counts the next page of records; returns whether there was one. Blocks on the engine.
    ///
    /// # Errors
    /// As for [`ShardRecords::scan`].
    pub fn count_page(&self) -> Result<bool, StoreError> {
        let Some(page) = self.with_quotas(Quotas::next_page).flatten() else { return Ok(false) };
        let read = self.scan(&[], page.after.as_deref(), PAGE_ROWS_MAX)?;

        let mut state = self.state.lock();
        let Some(quotas) = &mut state.counts.quotas else { return Ok(false) };
        quotas.add_page(&page, read.rows.iter().map(|(address, record)| (address, &**record)), read.next);
        // An idle shard would write no batch that stores how far the count has come.
        if state.applied.position.is_some() {
            state.sequence += 1;
            self.shared.signal.ring();
        }
        Ok(true)
    }
}

impl State {
    fn begin_count(&mut self) {
        self.counts.quotas = Some(match self.applied.position {
            Some(_) => Quotas::uncounted(self.applied.time),
            None => Quotas::empty(),
        });
    }

    /// Keeps counts if the state that this one replaces did.
    pub(super) fn follow_quotas(&mut self, old: &Self) {
        let Some(old) = &old.counts.quotas else { return self.counts.discard() };
        if self.counts.quotas.is_none() {
            self.begin_count();
        }
        self.counts.quotas.iter_mut().for_each(|quotas| quotas.follow(old));
    }
}
