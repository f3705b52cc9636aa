//! How long a pair's runs usually take.

/// Bucket `n` has the runs that took less than 2^n ms, and the last one all longer ones.
const BUCKETS: usize = 32;
/// Beyond this many runs, older ones count half from the next hour on.
const RUNS_KEPT: u64 = 1000;

/// The saved form.
pub(crate) type Buckets = [u32; BUCKETS];

/// The times of the runs that ended with a result.
#[derive(Clone, Debug, Default)]
pub(super) struct RunTimes {
    pub(super) buckets: Buckets,
    /// The runs of this hour that took far longer than usual, and the time that each counts with.
    outliers: (u32, u64),
}

impl RunTimes {
    /// A run far longer than usual counts only from the end of its hour, and as twice the usual time. So workers that hung do
    /// not hide the next ones, and a lasting change becomes usual within hours.
    pub(super) fn add(&mut self, ran_ms: u64, minute_ms: u64) {
        match (ran_ms >= minute_ms).then(|| self.long_ms()).flatten() {
            Some(long_ms) if ran_ms > 4 * long_ms => {
                self.outliers = (self.outliers.0.saturating_add(1), long_ms.max(minute_ms / 8))
            }
            _ => self.count(1, ran_ms),
        }
    }

    fn count(&mut self, runs: u32, ran_ms: u64) {
        let bucket = &mut self.buckets[((u64::BITS - ran_ms.leading_zeros()) as usize).min(BUCKETS - 1)];
        *bucket = bucket.saturating_add(runs);
    }

    /// A time that 999 of 1,000 runs stay below; `None` before the first.
    pub(super) fn long_ms(&self) -> Option<u64> {
        let left_out = self.runs() / 1000;
        let mut longer = 0;
        let bucket = self.buckets.iter().rposition(|runs| {
            longer += u64::from(*runs);
            longer > left_out
        })?;
        Some(1 << bucket)
    }

    /// Ends an hour. A rare job keeps all that is known of it.
    pub(super) fn age(&mut self) {
        let (runs, as_ms) = std::mem::take(&mut self.outliers);
        self.count(runs, as_ms);
        if self.runs() > RUNS_KEPT {
            self.buckets.iter_mut().for_each(|runs| *runs /= 2);
        }
    }

    fn runs(&self) -> u64 {
        self.buckets.iter().copied().map(u64::from).sum()
    }
}
