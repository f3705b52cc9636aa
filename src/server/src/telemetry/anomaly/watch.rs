//! The monitored signals, and when an anomaly begins or ends.

use super::detector::{Detector, Settings};

/// A monitored signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Signal {
    /// A key was reused for a different request.
    Mismatch,
    /// A claim took over from one that had ended without an outcome.
    Takeover,
    /// A caller used a fenced token.
    Fenced,
}

impl Signal {
    /// Every signal.
    pub const ALL: [Self; 3] = [Self::Mismatch, Self::Takeover, Self::Fenced];

    /// The stable name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Mismatch => "mismatch",
            Self::Takeover => "takeover",
            Self::Fenced => "fenced",
        }
    }
}

/// Totals since the process started, from the counters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// The number of operations answered.
    pub operations: u64,
    /// The number of events for each of [`Signal::ALL`].
    pub events: [u64; 3],
}

/// The result of a bucket for one signal.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Finding {
    /// The signal.
    pub signal: Signal,
    /// The score, in standard deviations above its history.
    pub score: f64,
    /// Whether it is an anomaly now.
    pub active: bool,
    /// Whether the anomaly began with this bucket, so that it must be reported.
    pub began: bool,
    /// The numbers of events and operations in the bucket.
    pub bucket: (u64, u64),
}

/// Monitors all signals.
#[derive(Debug)]
pub struct Watch {
    last: Counts,
    detectors: [(Detector, bool); 3],
}

impl Watch {
    /// Starts monitoring at these totals.
    #[must_use]
    pub fn new(settings: Settings, totals: Counts) -> Self {
        Self { last: totals, detectors: [(Detector::new(settings), false); 3] }
    }

    /// Completes a bucket at these totals.
    pub fn bucket(&mut self, totals: Counts) -> [Finding; 3] {
        let operations = totals.operations.saturating_sub(self.last.operations);
        let last = std::mem::replace(&mut self.last, totals);
        std::array::from_fn(|i| {
            let (detector, active) = &mut self.detectors[i];
            let events = totals.events[i].saturating_sub(last.events[i]);
            let score = detector.take(events, operations);
            let was_active = std::mem::replace(active, detector.is_anomaly(score));
            Finding {
                signal: Signal::ALL[i],
                score,
                active: *active,
                began: *active && !was_active,
                bucket: (events, operations),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_anomaly_of_one_signal_is_told_once_and_alone() {
        let mut watch = Watch::new(Settings { history_buckets: 60, threshold: 4.0 }, Counts::default());
        let mut totals = Counts::default();
        let mut step = |takeovers: u64| {
            totals.operations += 1000;
            totals.events = [totals.events[0] + 5, totals.events[1] + takeovers, totals.events[2]];
            watch.bucket(totals)
        };
        for _ in 0..30 {
            assert!(step(5).iter().all(|finding| !finding.active));
        }
        let found = step(300);
        assert!(found[1].active && found[1].began && found[1].signal == Signal::Takeover, "{found:?}");
        assert_eq!(found[1].bucket, (300, 1000));
        assert!(!found[0].active && !found[2].active, "{found:?}");
        let found = step(300);
        assert!(found[1].active && !found[1].began, "told once: {found:?}");
        assert!(!step(5)[1].active);
        assert!(step(300)[1].began, "and told again after it ended");
    }
}
