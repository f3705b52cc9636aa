//! Whether this node is busy, and whether it is slow: its syncs are, or it waits for a processor. Both decide who leads ([`crate::shard::consensus::choose_leader`]).
//!
//! Contract: pure. A state changes only once all readings have contradicted it for a while, since each change moves
//! leaderships.

use std::time::Duration;
use tokio::time::Instant;

/// With this many unanswered calls a node is busy: its log entries are large, so leading all shards saves it little, and its
/// processors may be the limit.
const BUSY_CALLS: usize = 256;
/// A busy node stays so until it has fewer calls than this. It then leads only its share of the shards, and a seventh of
/// [`BUSY_CALLS`] must still count.
const CALM_CALLS: usize = 32;
/// How long the readings must agree before a node counts as busy, and as calm again.
const BUSY_TIME_MIN: Duration = Duration::from_secs(2);
const CALM_TIME_MIN: Duration = Duration::from_secs(60);

/// The mean duration from which syncs are slow. Spinning disks and network volumes take a tenth of it.
const SLOW_SYNC_MIN: Duration = Duration::from_millis(100);
/// The scheduling delay from which a node is starved.
const STARVED_DELAY_MIN: Duration = Duration::from_millis(100);
/// How long after this node the peers may still report that they have become slow too.
const PEER_REPORT_DELAY_MAX: Duration = Duration::from_secs(3);
/// How long the readings must agree before a node counts as slow, and as fast again.
const SLOW_TIME_MIN: Duration = Duration::from_secs(5);
const FAST_TIME_MIN: Duration = Duration::from_secs(30);

/// No state changes on fewer readings, however far apart they are.
const READINGS_MIN: u32 = 3;

/// One reading of the node.
#[derive(Clone, Copy, Debug, Default)]
pub struct Reading {
    /// Calls that have yet to be proposed or answered, without those that wait for a holder.
    pub calls: usize,
    /// The number of syncs of the log since the start.
    pub syncs: u64,
    /// The sum of their durations, ns.
    pub sync_total_ns: u64,
    /// How long a task waits for a processor.
    pub delay: Duration,
}

/// Derives the load from the readings.
#[derive(Debug, Default)]
pub struct LoadWatch {
    last: Reading,
    busy: Debounced,
    slow: Debounced,
    starved: Debounced,
    /// The last reading that showed the node slow, before it counted as such.
    slowing_at: Option<Instant>,
}

impl LoadWatch {
    /// Adds a reading; returns the mean duration of the syncs since the last one, if there were any.
    pub fn read(&mut self, reading: Reading, now: Instant) -> Option<Duration> {
        let before = std::mem::replace(&mut self.last, reading);
        let limit = if self.busy.value { CALM_CALLS } else { BUSY_CALLS };
        self.busy.read(reading.calls >= limit, now, BUSY_TIME_MIN, CALM_TIME_MIN);
        // An idle disk proves nothing either way.
        let spent_ns = reading.sync_total_ns.saturating_sub(before.sync_total_ns);
        let sync = spent_ns.checked_div(reading.syncs.saturating_sub(before.syncs)).map(Duration::from_nanos);

        let (is_slow, is_starved) =
            (sync.map(|sync| sync >= SLOW_SYNC_MIN), reading.delay >= STARVED_DELAY_MIN);
        if !self.is_slow() && (is_starved || is_slow == Some(true)) {
            self.slowing_at = Some(now);
        }
        if let Some(is_slow) = is_slow {
            self.slow.read(is_slow, now, SLOW_TIME_MIN, FAST_TIME_MIN);
        }
        self.starved.read(is_starved, now, SLOW_TIME_MIN, FAST_TIME_MIN);
        sync
    }

    /// Whether it is becoming slow, or has just become so. Its peers may be in the same state, so it cannot tell who should lead.
    /// A busy node shares its work all the same.
    #[must_use]
    pub fn is_slowing(&self, now: Instant) -> bool {
        !self.is_busy() && self.slowing_at.is_some_and(|at| now - at < PEER_REPORT_DELAY_MAX)
    }

    /// Whether the node has many calls, or too little processor time for those that it lets in.
    #[must_use]
    pub fn is_busy(&self) -> bool {
        self.busy.value || self.starved.value
    }

    /// Whether it is slow for lack of a processor.
    #[must_use]
    pub fn is_starved(&self) -> bool {
        self.starved.value
    }

    /// Whether it is slow.
    #[must_use]
    pub fn is_slow(&self) -> bool {
        self.slow.value || self.starved.value
    }
}

/// A flag that follows its readings with a delay.
#[derive(Debug, Default)]
struct Debounced {
    value: bool,
    /// Since when all readings have had the other value, and how many they are.
    contradicted: Option<(Instant, u32)>,
}

impl Debounced {
    fn read(&mut self, found: bool, now: Instant, set_after: Duration, clear_after: Duration) {
        let delay = if found { set_after } else { clear_after };
        let (since, readings) = self.contradicted.get_or_insert((now, 0));
        *readings += 1;
        if found == self.value || (now - *since >= delay && *readings >= READINGS_MIN) {
            *self = Self { value: found, contradicted: None };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A watch that gets one reading a second.
    struct Fed {
        watch: LoadWatch,
        now: Instant,
    }

    impl Fed {
        fn new() -> Self {
            Self { watch: LoadWatch::default(), now: Instant::now() }
        }

        /// Adds `seconds` readings with these calls, each after one sync of `sync_ms`, if any.
        fn feed(&mut self, seconds: u32, calls: usize, sync_ms: Option<u64>) -> &LoadWatch {
            for _ in 0..seconds {
                let last = self.watch.last;
                let syncs = last.syncs + u64::from(sync_ms.is_some());
                let sync_total_ns = last.sync_total_ns + sync_ms.unwrap_or(0) * 1_000_000;
                self.now += Duration::from_secs(1);
                self.watch.read(Reading { calls, syncs, sync_total_ns, delay: Duration::ZERO }, self.now);
            }
            &self.watch
        }
    }

    #[test]
    fn a_node_is_busy_after_seconds_and_calm_after_a_minute() {
        let mut fed = Fed::new();
        assert!(!fed.feed(100, 255, None).is_busy());
        assert!(!fed.feed(2, 5_000, None).is_busy(), "a burst");
        assert!(!fed.feed(1, 0, None).is_busy());
        assert!(fed.feed(3, 256, None).is_busy());
        assert!(fed.feed(100, 256 / 7, None).is_busy(), "the same load, spread over seven nodes");
        assert!(fed.feed(60, 31, None).is_busy());
        assert!(!fed.feed(1, 31, None).is_busy());
    }

    #[test]
    fn syncs_are_slow_only_if_they_stay_so_and_an_idle_disk_proves_nothing() {
        let mut fed = Fed::new();
        assert!(!fed.feed(100, 0, Some(99)).is_slow());
        assert!(!fed.feed(1, 0, Some(900)).is_slow());
        assert!(!fed.feed(100, 0, None).is_slow(), "one slow sync, and then none");
        assert!(!fed.feed(1, 0, Some(900)).is_slow(), "a second one, much later");
        assert!(!fed.feed(1, 0, Some(1)).is_slow());
        assert!(fed.feed(6, 0, Some(100)).is_slow());
        assert!(fed.feed(100, 0, None).is_slow());
        assert!(fed.feed(30, 0, Some(1)).is_slow());
        assert!(!fed.feed(1, 0, Some(1)).is_slow());
    }
}
