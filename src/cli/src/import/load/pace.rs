//! How many rows may be under way, and when the next one may start.
//!
//! Contract: pure. Without a rate, the window grows while answers come quickly and shrinks when they queue, because
//! live calls wait in the same queues. On an idle cluster it only grows.

use super::live_calls::LiveCalls;
use hapax_core::Witness;
use std::time::Duration;
use tokio::time::Instant;

const WINDOW_MIN: u32 = 16;
/// Well below what a connection allows.
const WINDOW_MAX: u32 = 2048;
/// Answers may take half as long again as at best, or this much longer. A live call waits about as long as a row, so
/// its caller keeps more than half of its rate.
const QUEUEING_MAX: Duration = Duration::from_micros(1500);
/// How much of a rate's unused time is made up for.
const BURST_MAX: Duration = Duration::from_millis(20);

/// The pace of an import.
#[derive(Debug)]
pub(super) enum Pace {
    Rate { interval: Duration, next: Instant },
    Yielding(Window),
}

/// A window that follows the latency. It changes once for each window of answers.
#[derive(Debug)]
pub(super) struct Window {
    rows: u32,
    /// The latency without a queue.
    best: Duration,
    answers: u32,
    total: Duration,
    live_calls: LiveCalls,
}

impl Pace {
    pub(super) fn new(rows_per_second: Option<u32>, now: Instant) -> Self {
        match rows_per_second {
            Some(rate) => Self::Rate { interval: Duration::from_secs(1) / rate.max(1), next: now },
            None => Self::Yielding(Window {
                rows: WINDOW_MIN,
                best: Duration::MAX,
                answers: 0,
                total: Duration::ZERO,
                live_calls: LiveCalls::new(now),
            }),
        }
    }

    pub(super) fn window(&self) -> usize {
        match self {
            Self::Rate { .. } => WINDOW_MAX as usize,
            Self::Yielding(window) => window.rows as usize,
        }
    }

    /// When the next row may start, if not at once.
    pub(super) fn pause(&self, now: Instant) -> Option<Instant> {
        match self {
            Self::Rate { next, .. } if *next > now => Some(*next),
            _ => None,
        }
    }

    pub(super) fn started(&mut self, now: Instant) {
        if let Self::Rate { interval, next } = self {
            *next = now.checked_sub(BURST_MAX).map_or(*next, |earliest| earliest.max(*next)) + *interval;
        }
    }

    pub(super) fn answered(&mut self, latency: Duration, witness: Option<Witness>, now: Instant) {
        let Self::Yielding(window) = self else { return };
        if let Some(witness) = witness {
            window.live_calls.answered(witness, now);
        }
        (window.answers, window.total) = (window.answers + 1, window.total + latency);
        if window.answers < window.rows {
            return;
        }
        let mean = std::mem::take(&mut window.total) / std::mem::take(&mut window.answers);
        window.best = window.best.min(mean);
        if window.live_calls.is_idle(now) || mean <= window.best + QUEUEING_MAX.max(window.best / 2) {
            window.rows = (window.rows + window.rows / 4).min(WINDOW_MAX);
        } else if window.rows > WINDOW_MIN {
            window.rows = (window.rows * 2 / 3).max(WINDOW_MIN);
        } else {
            // So few rows make no queue: the cluster has become slower, or the first answers needed no write.
            window.best += (mean - window.best) / 16;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_core::{Basis, LogTime};

    /// The window after this many rounds with a cluster that takes `ms`, and `us` more for each row under way.
    fn window_after(pace: &mut Pace, rounds: usize, ms: u64, us: u64) -> usize {
        for _ in 0..rounds {
            let rows = pace.window();
            (0..rows).for_each(|_| {
                pace.answered(Duration::from_micros(ms * 1000 + us * rows as u64), None, Instant::now())
            });
        }
        pace.window()
    }

    #[test]
    fn the_window_shrinks_while_answers_queue_and_grows_afterwards() {
        let mut pace = Pace::new(None, Instant::now());
        assert_eq!(window_after(&mut pace, 30, 2, 0), 2048);
        assert!((25..=50).contains(&window_after(&mut pace, 30, 2, 40)));
        assert_eq!(window_after(&mut pace, 5, 500, 0), 16);
        assert_eq!(window_after(&mut pace, 30, 2, 0), 2048);
    }

    #[test]
    fn only_a_cluster_that_shows_no_live_call_gets_a_queue() {
        let (mut now, mut index) = (Instant::now(), 0);
        let mut pace = Pace::new(None, now);
        // Each round takes a tenth of a second. Its two entries have so many live calls before the rows, and their answers mix.
        let mut window_after = |rounds: usize, basis: Basis, live: u32| {
            for _ in 0..rounds {
                let rows = u32::try_from(pace.window()).unwrap();
                (now, index) = (now + Duration::from_millis(100), index + 2);
                for row in 0..rows {
                    let (index, position) = (index + u64::from(row % 2), live + row / 2);
                    let witness = Witness { shard: 0, index, position, time: LogTime::ZERO, basis };
                    pace.answered(Duration::from_micros(2000 + 40 * u64::from(rows)), Some(witness), now);
                }
            }
            pace.window()
        };
        assert!(window_after(9, Basis::Applied, 0) < 100);
        assert_eq!(window_after(25, Basis::Applied, 0), 2048);
        assert!(window_after(25, Basis::Read, 0) < 100);
        assert_eq!(window_after(25, Basis::Applied, 0), 2048);

        window_after(1, Basis::Applied, 1);
        assert!(window_after(90, Basis::Applied, 0) < 100);
        assert_eq!(window_after(40, Basis::Applied, 0), 2048);
    }

    #[test]
    fn a_slow_disk_is_not_taken_for_a_queue_for_ever() {
        let mut pace = Pace::new(None, Instant::now());
        window_after(&mut pace, 1, 0, 0);
        assert_eq!(window_after(&mut pace, 60, 80, 0), 2048);
    }

    #[test]
    fn a_rate_does_not_make_up_for_a_long_pause() {
        let start = Instant::now();
        let (mut pace, later) = (Pace::new(Some(1000), start), start + Duration::from_secs(9));
        let mut started = 0;
        while pace.pause(later).is_none() {
            pace.started(later);
            started += 1;
        }
        assert_eq!(started, 21);
    }
}
