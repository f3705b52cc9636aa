//! Log entries kept for followers that are being sent a snapshot, and for the feeds of routes and of the archive.
//!
//! A follower continues from where its snapshot ends. If the log were purged past that index while a large snapshot is
//! on its way, the follower would need another snapshot as soon as it has this one, and so on for ever. So the log is
//! kept from there: while the snapshot is being sent, and then until the follower has caught up, as long as it answers
//! and makes progress. At most `RETAINED_FACTOR_MAX` times the usual number of entries is kept: a follower that is slower
//! than the writers never catches up.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Limit of the entries kept, as a multiple of those that are kept in any case.
pub const RETAINED_FACTOR_MAX: u64 = 20;
/// Stands for the archive where a feed is named by its route. The ids of routes are random.
pub const ARCHIVE_FEED: u64 = u64::MAX;
/// How long a follower that has its snapshot may make no progress.
const FOLLOWER_PROGRESS_TIMEOUT: Duration = Duration::from_secs(30);
/// How long the log is kept for a feed that is not pulled. Without it, the feed needs a scan.
const FEED_TIMEOUT: Duration = Duration::from_secs(600);

/// The log kept for one follower.
#[derive(Clone, Copy, Debug)]
struct Retention {
    /// The last index that it has, or will have with its snapshot.
    has: u64,
    /// Whether its snapshot is still being sent.
    is_sending: bool,
    since: Instant,
}

/// The log kept: by follower; and by route, the cursor of its feed and when that was last pulled.
#[derive(Debug, Default)]
pub struct RetainedLog(Mutex<BTreeMap<u64, Retention>>, Mutex<BTreeMap<u64, (u64, Instant)>>);

/// A snapshot being sent. If this is dropped before the follower has installed it, no log is kept for the follower any
/// more: its next snapshot will end at a later index.
#[derive(Debug)]
pub struct Sending {
    retained: Arc<RetainedLog>,
    follower: u64,
}

impl Sending {
    /// The follower has installed the snapshot.
    pub fn installed(self) {
        if let Some(retention) = self.retained.0.lock().get_mut(&self.follower) {
            (retention.is_sending, retention.since) = (false, Instant::now());
        }
    }
}

impl Drop for Sending {
    fn drop(&mut self) {
        let mut retentions = self.retained.0.lock();
        if retentions.get(&self.follower).is_some_and(|retention| retention.is_sending) {
            retentions.remove(&self.follower);
        }
    }
}

impl RetainedLog {
    /// Registers that a snapshot which ends at `index` is being sent to a follower.
    #[must_use]
    pub fn sending(self: &Arc<Self>, follower: u64, index: u64) -> Sending {
        self.0.lock().insert(follower, Retention { has: index, is_sending: true, since: Instant::now() });
        Sending { retained: Arc::clone(self), follower }
    }

    /// Registers that the feed of a route continues after `index`.
    pub fn feed(&self, route: u64, index: u64) {
        self.1.lock().insert(route, (index, Instant::now()));
    }

    /// That index, if the feed was pulled recently.
    pub fn of_feed(&self, route: u64) -> Option<u64> {
        let (index, pulled_at) = *self.1.lock().get(&route)?;
        (pulled_at.elapsed() < FEED_TIMEOUT).then_some(index)
    }

    /// The index up to which a log that ends at `last` may be purged for the feeds' sake, if `kept` entries are kept in any case.
    pub fn purgeable_for_feeds(&self, last: u64, kept: u64) -> u64 {
        let mut feeds = self.1.lock();
        feeds.retain(|_, (_, pulled_at)| pulled_at.elapsed() < FEED_TIMEOUT);
        let retained = feeds.values().map(|(index, _)| *index).min().unwrap_or(u64::MAX);
        retained.max(last.saturating_sub(kept.saturating_mul(RETAINED_FACTOR_MAX)))
    }

    /// The index up to which a log that ends at `last` may be purged for the followers' sake, if `kept` entries are
    /// kept in any case. `matched` returns the last index that a follower has, or none if the follower does not answer
    /// or this replica does not lead.
    pub fn purgeable(&self, last: u64, kept: u64, matched: impl Fn(u64) -> Option<u64>) -> u64 {
        let mut retentions = self.0.lock();
        retentions.retain(|follower, retention| {
            if retention.is_sending {
                return true;
            }
            let Some(has) = matched(*follower) else { return false };
            if has > retention.has {
                (retention.has, retention.since) = (has, Instant::now());
            }
            retention.has.saturating_add(kept / 2) < last
                && retention.since.elapsed() < FOLLOWER_PROGRESS_TIMEOUT
        });
        let retained = retentions.values().map(|retention| retention.has).min().unwrap_or(u64::MAX);
        retained.max(last.saturating_sub(kept.saturating_mul(RETAINED_FACTOR_MAX)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn log_is_kept_while_a_snapshot_is_sent_and_its_follower_makes_progress() {
        let retained = Arc::new(RetainedLog::default());
        assert_eq!(retained.purgeable(1_000, 100, |_| None), u64::MAX);
        let sending = retained.sending(7, 500);
        tokio::time::advance(Duration::from_secs(3_600)).await;
        assert_eq!(retained.purgeable(1_000, 100, |_| None), 500, "however long it takes");
        sending.installed();
        assert_eq!(retained.purgeable(1_100, 100, |_| Some(500)), 500);
        tokio::time::advance(Duration::from_secs(29)).await;
        assert_eq!(retained.purgeable(1_200, 100, |_| Some(700)), 700, "it makes progress");
        tokio::time::advance(Duration::from_secs(29)).await;
        assert_eq!(retained.purgeable(1_200, 100, |_| Some(700)), 700);
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(retained.purgeable(1_200, 100, |_| Some(700)), u64::MAX, "it does not");
    }

    #[tokio::test]
    async fn log_is_kept_no_longer_than_needed_and_never_without_bound() {
        let retained = Arc::new(RetainedLog::default());
        let (broken, other) = (retained.sending(7, 500), retained.sending(8, 600));
        drop(broken);
        assert_eq!(retained.purgeable(1_000, 100, |_| Some(0)), 600);
        assert_eq!(retained.purgeable(10_000, 100, |_| Some(0)), 8_000, "twenty times what is kept");
        other.installed();
        assert_eq!(retained.purgeable(1_000, 100, |_| Some(960)), u64::MAX, "it has caught up");
        retained.sending(8, 600).installed();
        assert_eq!(retained.purgeable(1_000, 100, |_| None), u64::MAX, "another replica leads");
    }
}
