//! Durations in fixed buckets, which can be added across nodes.

/// The upper bounds of the buckets, µs.
const BOUNDS_US: [u64; LONG_BOUNDS] = [
    500,
    1000,
    2000,
    3000,
    5000,
    7500,
    10_000,
    15_000,
    25_000,
    50_000,
    100_000,
    250_000,
    500_000,
    1_000_000,
    2_500_000,
    10_000_000,
    30_000_000,
    120_000_000,
    600_000_000,
    3_600_000_000,
];

/// The number of bounds for a node's own work: up to 10 s.
pub(super) const SHORT_BOUNDS: usize = 16;
/// The number of bounds for a caller's run: up to an hour.
pub(super) const LONG_BOUNDS: usize = 20;

/// The bucket of a duration; [`LONG_BOUNDS`] if it is above all bounds.
pub(super) fn bucket_of(us: u64) -> usize {
    BOUNDS_US.iter().position(|bound| us <= *bound).unwrap_or(LONG_BOUNDS)
}

/// Counts of durations, and their sum.
#[derive(Clone, Debug, Default)]
pub(super) struct Histogram {
    sum_us: u128,
    counts: [u64; LONG_BOUNDS + 1],
}

impl Histogram {
    pub(super) fn observe(&mut self, us: u64) {
        self.observe_in(bucket_of(us), us);
    }

    /// The same, for a duration whose bucket is known.
    pub(super) fn observe_in(&mut self, bucket: usize, us: u64) {
        self.counts[bucket] += 1;
        self.sum_us += u128::from(us);
    }

    /// The first `bounds` bounds in seconds with their counts, the count above them, and the sum in seconds.
    pub(super) fn in_seconds(&self, bounds: usize) -> (Vec<(f64, u64)>, u64, f64) {
        let seconds = BOUNDS_US[..bounds].iter().map(|us| *us as f64 / 1e6);
        (seconds.zip(self.counts).collect(), self.counts[bounds..].iter().sum(), self.sum_us as f64 / 1e6)
    }
}

/// The 99th percentile in ms, interpolated within its bucket as Prometheus does; 10 s at most. `None` without counts.
pub(super) fn p99_ms(counts: &[u64; SHORT_BOUNDS + 1]) -> Option<f64> {
    let total: f64 = counts.iter().map(|count| *count as f64).sum();
    if total == 0.0 {
        return None;
    }
    let (mut rank, mut lower_ms) = (0.99 * total, 0.0);
    for (count, upper_us) in counts[..SHORT_BOUNDS].iter().zip(BOUNDS_US) {
        let (count, upper_ms) = (*count as f64, upper_us as f64 / 1000.0);
        if rank <= count {
            return Some(lower_ms + (upper_ms - lower_ms) * rank / count);
        }
        (rank, lower_ms) = (rank - count, upper_ms);
    }
    Some(lower_ms)
}
