//! How many pages a shard must compare to get through its records in a day. Pure.

use super::walk::PAGE_ROWS_MAX;
use tokio::time::Instant;

/// The time that a cycle should take at most, ms.
const CYCLE_MS: u128 = 24 * 3_600_000;

/// One page, in rows times ms.
const PAGE: u128 = PAGE_ROWS_MAX as u128 * CYCLE_MS;

/// A shard that was held up makes up for at most this many pages.
const OWED_PAGES_MAX: u128 = 32;

/// What a shard owes.
#[derive(Debug)]
pub(super) struct Pace {
    at: Instant,
    /// In rows times ms.
    owed: u128,
}

impl Pace {
    pub(super) fn new(now: Instant) -> Self {
        Self { at: now, owed: 0 }
    }

    /// Adds what has become due for a shard with this many records.
    pub(super) fn advance(&mut self, now: Instant, records: u64) {
        let passed_ms = (now - std::mem::replace(&mut self.at, now)).as_millis();
        self.owed = (self.owed + passed_ms * u128::from(records)).min(OWED_PAGES_MAX * PAGE);
    }

    pub(super) fn is_behind(&self) -> bool {
        self.owed >= PAGE
    }

    /// Counts a page, also one that could not be compared.
    pub(super) fn note_page(&mut self) {
        self.owed = self.owed.saturating_sub(PAGE);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn a_day_of_rounds_covers_a_shard_of_any_size() {
        for records in [0, 5_000_000, 250_000_000, 2_000_000_000] {
            let began = Instant::now();
            let mut pace = Pace::new(began);
            let mut pages = 0;
            for second in 1..=86_400 {
                pace.advance(began + Duration::from_secs(second), records);
                while pace.is_behind() {
                    pace.note_page();
                    pages += 1;
                }
            }
            assert_eq!(pages, records / PAGE_ROWS_MAX as u64);
        }
    }
}
