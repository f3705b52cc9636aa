//! Lets a follower acknowledge new entries before it applies old ones.
//!
//! A follower learns that entries are committed from the append that brings the next ones. Callers wait for its reply to that
//! append, but none waits for its apply. Done first, the apply takes the processor from the sync and the reply. Done afterwards, it
//! runs while the leader answers its callers.
//!
//! Contract: no safety rule depends on this module. An entry waits only while the entry after it is appended but not synced, and
//! at most until [`DELAY_MAX`] after the last append. So a follower applies what it has synced without delay, but for the last entry.

use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

/// How long after an append its sync is waited for.
pub const DELAY_MAX: Duration = Duration::from_millis(5);

/// How far a replica's log is appended and synced; cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Appends(Arc<watch::Sender<Progress>>);

#[derive(Clone, Copy, Debug, Default)]
struct Progress {
    /// The last index of the last append, and when it was queued.
    appended: Option<(u64, Instant)>,
    /// The last index of the last append that was synced.
    synced: u64,
    /// How many appends were queued. Indexes cannot show what is pending: they repeat after a truncation.
    queued_count: u64,
    /// How many of their writes have ended.
    ended_count: u64,
}

impl Appends {
    /// Notes that entries up to this index are queued for the disk.
    pub fn note_appended(&self, last: u64, now: Instant) {
        self.0.send_modify(|progress| {
            progress.appended = Some((last, now));
            progress.queued_count += 1;
        });
    }

    /// Notes that the write of entries up to this index has ended.
    pub fn note_synced(&self, last: u64) {
        self.0.send_modify(|progress| {
            progress.synced = last;
            progress.ended_count += 1;
        });
    }

    /// Waits, without a limit, until the writes of the appends that are queued now have ended.
    pub async fn wait_for_queued(&self) {
        let mut progress = self.0.subscribe();
        let queued_count = progress.borrow().queued_count;
        let _never_closed = progress.wait_for(|it| it.ended_count >= queued_count).await;
    }

    /// Waits until the entry after `index` is acknowledged, if that is about to happen.
    pub async fn wait_for_next(&self, index: u64) {
        let Progress { appended, synced, .. } = *self.0.borrow();
        let Some((last, at)) = appended else { return };
        if last <= index || synced > index || Instant::now() >= at + DELAY_MAX {
            return;
        }
        let mut progress = self.0.subscribe();
        if timeout_at(at + DELAY_MAX, progress.wait_for(|it| it.synced > index)).await.is_err() {
            return;
        }
        // The task that writes the reply yields once, to gather others. Yielding twice lets it go first.
        tokio::task::yield_now().await;
        tokio::task::yield_now().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;

    async fn wait_of(appends: &Appends, index: u64) -> Duration {
        let start = Instant::now();
        appends.wait_for_next(index).await;
        start.elapsed()
    }

    #[tokio::test(start_paused = true)]
    async fn an_entry_waits_only_for_the_sync_of_the_next() {
        let appends = Appends::default();
        assert_eq!(wait_of(&appends, 3).await, Duration::ZERO, "nothing was appended since the start");
        appends.note_synced(7);
        appends.note_appended(9, Instant::now());
        assert_eq!(wait_of(&appends, 6).await, Duration::ZERO, "the next entry is synced");
        assert_eq!(wait_of(&appends, 9).await, Duration::ZERO, "no entry follows");
        let sync = async {
            tokio::time::sleep(Duration::from_millis(2)).await;
            appends.note_synced(9);
        };
        assert_eq!(tokio::join!(wait_of(&appends, 7), sync).0, Duration::from_millis(2));
    }

    #[test]
    fn a_wait_for_the_queued_appends_covers_a_repeated_index_and_no_later_append() {
        let appends = Appends::default();
        appends.note_appended(9, Instant::now());
        appends.note_synced(9);
        assert!(appends.wait_for_queued().now_or_never().is_some());

        appends.note_appended(5, Instant::now());
        let mut wait = std::pin::pin!(appends.wait_for_queued());
        assert!(wait.as_mut().now_or_never().is_none());
        appends.note_appended(6, Instant::now());
        appends.note_synced(5);
        assert!(wait.now_or_never().is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn the_entries_of_one_append_that_hangs_share_one_delay() {
        let (appends, start) = (Appends::default(), Instant::now());
        appends.note_appended(1_000, start);
        for index in 0..1_000 {
            appends.wait_for_next(index).await;
        }
        assert_eq!(start.elapsed(), DELAY_MAX);
    }
}
