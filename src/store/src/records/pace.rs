//! The writer's pace within a batch.
//!
//! A batch covering a few seconds takes tens of milliseconds of processor time, and all replicas of a shard process it
//! at about the same time. Without pauses it would double the latency of callers, so the writer pauses repeatedly while
//! it processes rows.

/// The number of rows between two pauses: a quarter of a millisecond of work if they are small.
const ROWS_BETWEEN_PAUSES: usize = 64;

/// Counts rows, and pauses.
pub(crate) struct Pace<'a> {
    rest: Option<&'a dyn Fn()>,
    rows: usize,
}

impl<'a> Pace<'a> {
    /// Never pauses, because the caller must not be delayed.
    pub(crate) const fn steady() -> Self {
        Self { rest: None, rows: 0 }
    }

    /// Calls `rest` at intervals.
    pub(crate) fn resting(rest: &'a dyn Fn()) -> Self {
        Self { rest: Some(rest), rows: 0 }
    }

    /// Counts processed rows.
    pub(crate) fn rows(&mut self, rows: usize) {
        let Some(rest) = self.rest else { return };
        self.rows += rows;
        if self.rows >= ROWS_BETWEEN_PAUSES {
            rest();
            self.rows = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rest_comes_once_in_some_rows() {
        let rests = std::cell::Cell::new(0);
        let rest = || rests.set(rests.get() + 1);
        let mut pace = Pace::resting(&rest);
        (0..ROWS_BETWEEN_PAUSES * 10).for_each(|_| pace.rows(1));
        assert_eq!(rests.get(), 10);
        pace.rows(ROWS_BETWEEN_PAUSES * 3);
        assert_eq!(rests.get(), 11, "a part that passes at once is followed by one rest");
        (0..ROWS_BETWEEN_PAUSES * 10).for_each(|_| Pace::steady().rows(1));
    }
}
