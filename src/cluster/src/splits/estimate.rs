//! How far a split has come, judged by the records of both shards. Pure.

use hapax_core::split::Phase;
use hapax_raft::base::split_progress::{Activity, Progress};
use std::time::Duration;
use tokio::time::Instant;

/// A rate is reported only after it was measured for this long.
const WATCHED_MIN: Duration = Duration::from_secs(2);

/// The present activity, with the time and the records done at which this driver first saw it.
#[derive(Default)]
pub(super) struct Estimate(Option<(Activity, Instant, u64)>);

impl Estimate {
    /// The progress of a parent in this phase; `None` stands for one that has not begun.
    pub(super) fn next(&mut self, phase: Option<&Phase>, parent: u64, child: u64, now: Instant) -> Progress {
        let (activity, done, all) = match phase {
            Some(Phase::Giving(_)) => (Activity::Copying, child, parent / 2),
            Some(Phase::Sealed | Phase::Unsure) => (Activity::Switching, 0, 0),
            // The parent ends with about as many records as its child.
            Some(Phase::Dropping(_)) => (Activity::Dropping, (2 * child).saturating_sub(parent), child),
            _ => (Activity::Preparing, 0, 0),
        };

        let (_, since, first) =
            *self.0.insert(self.0.filter(|it| it.0 == activity).unwrap_or((activity, now, done)));
        let watched = now.duration_since(since);
        let left_ms = (watched.as_millis() * u128::from(all.saturating_sub(done)))
            .checked_div(done.saturating_sub(first).into())
            .filter(|_| watched >= WATCHED_MIN);
        Progress {
            activity,
            percent: (100 * done).checked_div(all).and_then(|percent| u8::try_from(percent.min(99)).ok()),
            left: left_ms.and_then(|ms| u64::try_from(ms).ok()).map(Duration::from_millis),
            waits_for: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_core::split::{DropCursor, Giving};

    #[test]
    fn the_time_left_follows_the_rate_of_the_present_activity() {
        let giving = Phase::Giving(Giving { changed: 1, copied: 1, copied_at: hapax_core::LogTime::ZERO });
        let dropping = Phase::Dropping(DropCursor::default());
        let began = Instant::now();
        let mut estimate = Estimate::default();
        let mut at = |seconds, phase, parent, child| {
            let it = estimate.next(Some(phase), parent, child, began + Duration::from_secs(seconds));
            (it.percent, it.left.map(|left| left.as_secs()))
        };

        assert_eq!(at(0, &giving, 2_000, 100), (Some(10), None));
        assert_eq!(at(10, &giving, 2_000, 400), (Some(40), Some(20)));
        assert_eq!(at(30, &giving, 2_000, 1_050), (Some(99), Some(0)));
        assert_eq!(at(31, &dropping, 2_000, 1_000), (Some(0), None));
        assert_eq!(at(36, &dropping, 1_750, 1_000), (Some(25), Some(15)));
        assert_eq!(at(37, &dropping, 0, 0), (None, None));
    }
}
