//! The 99th percentile of the log's recent syncs, from its cumulative buckets. Pure.
//!
//! Contract: the window is as few whole minutes as hold [`COMPARED_MIN`] syncs, and the minute in progress. A minute leaves it
//! after [`WINDOW_MAX_MS`] at the latest, so a quiet node is not judged by an old stall.

use hapax_store::log::SYNC_BUCKETS;
use std::collections::VecDeque;

/// With fewer syncs, the percentile is the slowest one: good to show, but not to compare.
pub(super) const COMPARED_MIN: u64 = 100;
const WINDOW_MAX_MS: u64 = 300_000;

/// The syncs since the start; bucket `i` has those below `2^i` µs that fit no smaller one.
type Buckets = [u64; SYNC_BUCKETS];

/// The recent syncs of a log.
#[derive(Default)]
pub(super) struct Window {
    /// The counts at which the window begins.
    start: Buckets,
    /// The counts at the end of each later minute that had a sync, and its time.
    minutes: VecDeque<(Buckets, u64)>,
}

impl Window {
    /// Ends a minute at these counts.
    pub(super) fn advance(&mut self, counts: Buckets, now_ms: u64) {
        while let Some((ended, at_ms)) = self.minutes.front() {
            let later: u64 = since(ended, &counts).iter().sum();
            if later < COMPARED_MIN && now_ms.saturating_sub(*at_ms) < WINDOW_MAX_MS {
                break;
            }
            self.start = *ended;
            self.minutes.pop_front();
        }
        if counts != *self.minutes.back().map_or(&self.start, |(ended, _)| ended) {
            self.minutes.push_back((counts, now_ms));
        }
    }

    /// The percentile up to these counts, interpolated within its bucket; `None` with fewer than `syncs_min` syncs.
    pub(super) fn p99_ms(&self, counts: &Buckets, syncs_min: u64) -> Option<f64> {
        let recent = since(&self.start, counts);
        let total: u64 = recent.iter().sum();
        if total < syncs_min.max(1) {
            return None;
        }
        let mut rank = total as f64 * 0.99;
        for (at, count) in recent.into_iter().map(|count| count as f64).enumerate() {
            if rank <= count {
                let upper_ms = f64::from(1_u32 << at) / 1000.0;
                return Some(upper_ms / 2.0 * (1.0 + rank / count));
            }
            rank -= count;
        }
        None
    }
}

fn since(start: &Buckets, counts: &Buckets) -> Buckets {
    std::array::from_fn(|at| counts[at].saturating_sub(start[at]))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The buckets of 1 to 2 ms, and of 66 to 131 ms.
    const FAST: usize = 11;
    const SLOW: usize = 17;

    #[test]
    fn a_busy_log_is_judged_by_its_last_minute() {
        let (mut window, mut counts) = (Window::default(), Buckets::default());
        (counts[FAST], counts[SLOW]) = (980, 20);
        window.advance(counts, 60_000);
        assert!((65.0..132.0).contains(&window.p99_ms(&counts, COMPARED_MIN).unwrap()));
        counts[FAST] += 1000;
        window.advance(counts, 120_000);
        assert!((1.0..2.1).contains(&window.p99_ms(&counts, COMPARED_MIN).unwrap()));
    }

    #[test]
    fn a_quiet_log_gathers_minutes_and_forgets_them() {
        let (mut window, mut counts) = (Window::default(), Buckets::default());
        assert_eq!(window.p99_ms(&counts, 1), None);
        for minute in 1..=3 {
            counts[SLOW] += 40;
            window.advance(counts, minute * 60_000);
            assert_eq!(window.p99_ms(&counts, COMPARED_MIN).is_some(), minute == 3);
            assert!(window.p99_ms(&counts, 1).is_some());
        }
        window.advance(counts, 180_000 + WINDOW_MAX_MS);
        assert_eq!(window.p99_ms(&counts, 1), None);
        assert!(window.minutes.is_empty());
    }
}
