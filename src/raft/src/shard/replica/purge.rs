//! Log purging.
//!
//! openraft purges only what a snapshot covers, and a snapshot here is a flush of the record store. The replica
//! triggers one regularly and purges well below what is durable, so that a follower that was briefly away still finds
//! its entries. While the disk is short of space it keeps no log for followers, which can get a snapshot, except what a
//! follower needs after the snapshot that it is being sent (`purgeable`).
//!
//! The log is also bounded in bytes, of which each replica of the node has an equal share. That bound takes no entry from a
//! follower that answers: it would need a snapshot only because the entries are large. Nor does the bound on their age, which
//! lets deleted results leave the disk.

use crate::shard::consensus::log_store::{last_stamped_by, newest_stamped};
use crate::shard::consensus::retained_log::RETAINED_FACTOR_MAX;
use crate::shard::context::Context;
use crate::shard::replica::Replica;
use hapax_core::LogTime;
use hapax_host::env;
use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// Minimum interval between such flushes while the disk is short of space: many small batches are more work than a few
/// large ones.
const FLUSH_INTERVAL: Duration = Duration::from_secs(5);

/// How long a follower may leave heartbeats unanswered.
const FOLLOWER_SILENCE_TIMEOUT: Duration = Duration::from_secs(5);

/// The entries that are kept however large they are.
const KEPT_ENTRIES_MIN: u64 = 16;

/// The age of the oldest entry that is kept, in hours of log time.
const KEPT_HOURS: u64 = 12;

/// The state kept for a replica between two runs.
#[derive(Debug, Default)]
pub struct Purge {
    /// When the record store was last flushed in order to purge the log.
    flushed_at: Option<Instant>,
    /// The last index that is too old to keep, or 0, and the log time at which that was found.
    aged: (u64, LogTime),
}

impl Purge {
    /// Triggers a snapshot once enough entries were applied since the last one, and purges the log below it.
    pub async fn run(&mut self, context: &Context, replica: &Replica, is_short: bool) {
        let (applied, snapshot, purged) = {
            let metrics = replica.raft().metrics();
            let metrics = metrics.borrow_watched();
            let index = |id: &Option<crate::base::types::RaftLogId>| id.as_ref().map_or(0, |id| id.index);
            (index(&metrics.last_applied), index(&metrics.snapshot), index(&metrics.purged))
        };
        let by_count = if is_short { 0 } else { context.config.limits.log_kept_entries };
        let kept = by_bytes(context, replica).map_or(by_count, |by_bytes| by_bytes.min(by_count));
        let has_rested = !is_short || self.flushed_at.is_none_or(|at| at.elapsed() >= FLUSH_INTERVAL);
        let aged = self.aged(context, replica).await;
        if (applied.saturating_sub(snapshot) > kept / 2 || snapshot < aged) && has_rested {
            self.flushed_at = Some(Instant::now());
            if let Err(error) = replica.raft().trigger().snapshot().await {
                tracing::debug!(shard = replica.placement().shard, %error, "no snapshot was made");
            }
        }
        let durable = replica.state().records.durable().map_or(0, |position| position.index);
        let reach = Reach { purged, covered: snapshot.min(durable) };
        let mut upto = reach.unneeded(
            kept.min(reach.covered.saturating_sub(aged)),
            by_count,
            followers(replica).into_values(),
        );

        let for_snapshots = if is_short { context.config.limits.log_kept_entries / 20 } else { by_count };
        upto = upto.min(purgeable(replica, for_snapshots));
        upto = upto.min(replica.state().retained_log.purgeable_for_feeds(applied, by_count));
        if is_short {
            upto = upto.min(applied).min(before_newest_stamp(context, replica));
        } else if let Some(copied) = replica.state().applied.lock().split.log_needed_after() {
            // On every replica, since any may lead next. A split that needs too much, or too old a log, starts again.
            let bound = aged.max(applied.saturating_sub(by_count.saturating_mul(RETAINED_FACTOR_MAX)));
            upto = upto.min(copied.max(bound));
        }
        if (upto > purged + kept / 4 || purged < aged.min(upto))
            && let Err(error) = replica.raft().trigger().purge_log(upto).await
        {
            tracing::debug!(shard = replica.placement().shard, %error, "the log was not purged");
        }
    }

    /// The last index that is too old to keep. It is looked for a few times in an hour of log time.
    async fn aged(&mut self, context: &Context, replica: &Replica) -> u64 {
        let hour_ms = context.config.timing.erasure_hour_ms;
        let now = replica.state().applied.lock().state.time;
        if self.aged.1.after(hour_ms / 4) <= now {
            let log = context.log.group(replica.placement().log_group());
            let time = LogTime(now.0.saturating_sub(KEPT_HOURS * hour_ms));
            let found = env::aside(move || last_stamped_by(&log, time).ok().flatten()).await;
            self.aged = (found.flatten().unwrap_or(0), now);
        }
        self.aged.0
    }
}

/// The part of a log that the record store no longer needs.
#[derive(Clone, Copy, Debug)]
struct Reach {
    purged: u64,
    /// The last index whose effects are durable.
    covered: u64,
}

impl Reach {
    /// The index up to which it may be purged if it keeps `kept` entries, and up to `kept_max` for the followers with these
    /// last indexes. One that the log no longer reaches needs a snapshot anyway.
    fn unneeded(self, kept: u64, kept_max: u64, followers: impl IntoIterator<Item = u64>) -> u64 {
        let slowest = followers.into_iter().filter(|last| *last >= self.purged).min().unwrap_or(u64::MAX);
        self.covered.saturating_sub(kept).min(slowest).max(self.covered.saturating_sub(kept_max))
    }
}

/// How many entries the replica's share of the bytes allows it to keep; `None` if it has no more than that.
fn by_bytes(context: &Context, replica: &Replica) -> Option<u64> {
    let limits = &context.config.limits;
    if limits.log_bytes == 0 {
        return None;
    }

    // Between two purges a log grows to 1.75 times what is kept, and its segments also hold dead records.
    let share = limits.log_bytes / 3 / context.records.replicas().len().max(1) as u64;
    let log = context.log.group(replica.placement().log_group());
    log.newest_within(share, limits.log_kept_entries).map(|entries| entries.max(KEPT_ENTRIES_MIN))
}

/// The last index of each follower that answers; none unless this replica leads.
fn followers(replica: &Replica) -> BTreeMap<u64, u64> {
    let metrics = replica.raft().metrics();
    let metrics = metrics.borrow_watched();
    let answers = |follower: &u64| {
        let answered_at = metrics.heartbeat.as_ref().and_then(|all| all.get(follower)?.as_ref());
        answered_at.is_some_and(|at| at.elapsed() < FOLLOWER_SILENCE_TIMEOUT)
    };
    let answering = metrics.replication.iter().flatten().filter(|(follower, _)| answers(follower));
    answering.map(|(follower, matched)| (*follower, matched.as_ref().map_or(0, |id| id.index))).collect()
}

/// The index up to which a group's log may be purged for its followers' sake, if `kept` entries are kept in any case.
fn purgeable(replica: &Replica, kept: u64) -> u64 {
    let followers = followers(replica);
    let last = replica.raft().metrics().borrow_watched().last_log_index.unwrap_or(0);
    replica.state().retained_log.purgeable(last, kept, |follower| followers.get(&follower).copied())
}

/// The index before the last stamped entry. That entry is kept: from it, a cold start finds out whether a quorum can
/// have been running since.
fn before_newest_stamp(context: &Context, replica: &Replica) -> u64 {
    let log = context.log.group(replica.placement().log_group());
    newest_stamped(&log).ok().flatten().map_or(0, |newest| newest.index.saturating_sub(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_follower_that_answers_keeps_its_entries_up_to_the_count() {
        let unneeded =
            |followers: &[u64]| Reach { purged: 100, covered: 1_000 }.unneeded(50, 800, followers.to_vec());
        assert_eq!(unneeded(&[]), 950);
        assert_eq!(unneeded(&[1_000, 600]), 600);
        assert_eq!(unneeded(&[1_000, 150]), 200, "the count still bounds the log");
        assert_eq!(unneeded(&[1_000, 99]), 950, "it needs a snapshot anyway");
    }
}
