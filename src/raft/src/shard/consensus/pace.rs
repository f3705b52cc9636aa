//! How slow this node is, as measured. Timeouts grow by it, so that a slow node takes no peer for dead.
//!
//! Contract: no safety rule depends on it. On a sound machine it adds a few milliseconds.

use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// How many readings of the scheduling delay count.
const READINGS: usize = 8;
/// A longer scheduling delay, or a longer sync, is a failure.
const DELAY_MAX: Duration = Duration::from_millis(1_500);
const SYNC_MAX: Duration = Duration::from_secs(2);
/// With this delay a node is overloaded. A limit on processor time alone stops it for up to 100 ms.
const OVERLOADED_DELAY_MIN: Duration = Duration::from_millis(200);
/// An exchange with a peer waits this often for a processor, or for a disk: on both sides, and behind what is in progress.
pub const WAITS_PER_EXCHANGE: u32 = 4;
/// What an exchange may take beyond its timeout if the disk of the peer is slow, which this node does not measure.
pub const PEER_SLACK_MAX: Duration = SYNC_MAX.saturating_mul(WAITS_PER_EXCHANGE);

/// The pace of one node.
#[derive(Debug, Default)]
pub struct Pace(Mutex<Measured>);

#[derive(Debug, Default)]
struct Measured {
    /// The oldest first.
    lateness: [Duration; READINGS],
    delay: Duration,
    sync: Duration,
    sync_noted_at: Option<Instant>,
}

impl Pace {
    /// Notes how late a task has run after its timer.
    pub fn note_lateness(&self, late: Duration) {
        let mut measured = self.0.lock();
        measured.lateness.rotate_left(1);
        measured.lateness[READINGS - 1] = late;

        // One pause says nothing about the next moment.
        let mut sorted = measured.lateness;
        sorted.sort_unstable();
        measured.delay = sorted[READINGS - 2].min(DELAY_MAX);
    }

    /// Notes the mean duration of the last syncs.
    pub fn note_sync(&self, mean: Duration, now: Instant) {
        let mut measured = self.0.lock();
        (measured.sync, measured.sync_noted_at) = (mean.min(SYNC_MAX), Some(now));
    }

    /// How long a task waits for a processor.
    #[must_use]
    pub fn delay(&self) -> Duration {
        self.0.lock().delay
    }

    /// Whether the node has more work than processor time just now.
    #[must_use]
    pub fn is_overloaded(&self) -> bool {
        let measured = self.0.lock();
        measured.delay.min(measured.lateness[READINGS - 1]) >= OVERLOADED_DELAY_MIN
    }

    /// How long a sync takes.
    #[must_use]
    pub fn sync(&self) -> Duration {
        self.0.lock().sync
    }

    /// The same, if that was measured after `then`.
    #[must_use]
    pub fn sync_since(&self, then: Instant) -> Option<Duration> {
        let measured = self.0.lock();
        measured.sync_noted_at.filter(|at| *at > then).map(|_| measured.sync)
    }

    /// What to add to the timeout of an exchange that needs no disk.
    #[must_use]
    pub fn slack(&self) -> Duration {
        self.delay() * WAITS_PER_EXCHANGE
    }

    /// What to add to the timeout of one that does.
    #[must_use]
    pub fn slack_with_sync(&self) -> Duration {
        self.slack() + self.sync() * WAITS_PER_EXCHANGE
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_pause_is_no_delay_and_a_repeated_one_counts_until_it_is_over() {
        let (pace, ms) = (Pace::default(), Duration::from_millis);
        pace.note_lateness(ms(60_000));
        assert_eq!(pace.slack(), ms(0));
        pace.note_lateness(ms(300));
        assert_eq!(pace.slack(), ms(1_200));
        pace.note_lateness(ms(60_000));
        assert_eq!(pace.delay(), DELAY_MAX);

        (0..READINGS - 1).for_each(|_| pace.note_lateness(ms(1)));
        pace.note_sync(ms(300), Instant::now());
        assert_eq!((pace.slack(), pace.slack_with_sync()), (ms(4), ms(1_204)));
    }
}
