//! Log purging.
//!
//! openraft purges only what a snapshot covers, and a snapshot here is a flush of the record store. The replica
//! triggers one regularly and purges well below what is durable, so that a follower that was briefly away still finds
//! its entries. While the disk is short of space it keeps no log for followers, which can get a snapshot, except what a
//! follower needs after the snapshot that it is being sent (`purgeable`).

use crate::shard::consensus::log_store::newest_stamped;
use crate::shard::context::Context;
use crate::shard::replica::Replica;
use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver;
use std::time::Duration;
use tokio::time::Instant;

/// Minimum interval between such flushes while the disk is short of space: many small batches are more work than a few
/// large ones.
const FLUSH_INTERVAL: Duration = Duration::from_secs(5);

/// How long a follower may leave heartbeats unanswered.
const FOLLOWER_SILENCE_TIMEOUT: Duration = Duration::from_secs(5);

/// When the record store was last flushed in order to purge the log.
#[derive(Debug, Default)]
pub struct Purge {
    flushed_at: Option<Instant>,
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
        let kept = if is_short { 0 } else { context.config.limits.log_kept_entries };
        let has_rested = !is_short || self.flushed_at.is_none_or(|at| at.elapsed() >= FLUSH_INTERVAL);
        if applied.saturating_sub(snapshot) > kept / 2 && has_rested {
            self.flushed_at = Some(Instant::now());
            if let Err(error) = replica.raft().trigger().snapshot().await {
                tracing::debug!(shard = replica.placement().shard, %error, "no snapshot was made");
            }
        }
        let durable = replica.state().records.durable().map_or(0, |position| position.index);
        let purgeable_upto =
            purgeable(replica, if is_short { context.config.limits.log_kept_entries / 20 } else { kept });
        let mut upto = snapshot.min(durable).saturating_sub(kept).min(purgeable_upto);
        upto = upto.min(replica.state().retained_log.purgeable_for_feeds(applied, kept));
        if is_short {
            upto = upto.min(applied).min(before_newest_stamp(context, replica));
        }
        if upto > purged + kept / 4
            && let Err(error) = replica.raft().trigger().purge_log(upto).await
        {
            tracing::debug!(shard = replica.placement().shard, %error, "the log was not purged");
        }
    }
}

/// The index up to which a group's log may be purged for its followers' sake, if `kept` entries are kept in any case.
fn purgeable(replica: &Replica, kept: u64) -> u64 {
    let metrics = replica.raft().metrics();
    let metrics = metrics.borrow_watched();
    let matched = |follower: u64| {
        let answered = metrics.heartbeat.as_ref()?.get(&follower)?.as_ref()?.elapsed();
        let matched = metrics.replication.as_ref()?.get(&follower)?.as_ref().map_or(0, |id| id.index);
        (answered < FOLLOWER_SILENCE_TIMEOUT).then_some(matched)
    };
    replica.state().retained_log.purgeable(metrics.last_log_index.unwrap_or(0), kept, matched)
}

/// The index before the last stamped entry. That entry is kept: from it, a cold start finds out whether a quorum can
/// have been running since.
fn before_newest_stamp(context: &Context, replica: &Replica) -> u64 {
    let log = context.log.group(replica.placement().log_group());
    newest_stamped(&log).ok().flatten().map_or(0, |newest| newest.index.saturating_sub(1))
}
