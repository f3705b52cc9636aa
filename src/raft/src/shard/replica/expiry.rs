//! Expiry in shards without traffic.
//!
//! A record expires by log time, and its space is reclaimed once the durable log time has passed its end. Both advance
//! with log entries, so an idle shard would keep everything for ever. The leader of an idle shard therefore advances
//! log time when something has expired, with at most one entry a minute and only if something is due, and every replica
//! compacts its records once enough of them have expired. While the disk is short of space, compaction runs earlier,
//! for smaller gains, and under traffic too.
//!
//! The leader also advances log time once an hour. Each replica removes deleted results from its files by that time, and the
//! leader does not know when that is due for the others.

use crate::base::types::Proposal;
use crate::shard::consensus::state::ReplicaState;
use crate::shard::context::Context;
use crate::shard::replica::Replica;
use hapax_core::LogTime;
use hapax_host::env;
use hapax_store::records::{Expired, ShardRecords, StoreError};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Records are compacted if one byte in this many can be reclaimed: normally, and while the disk is short of space. The
/// first always pays off: it writes less than it reclaims.
const COMPACT_ONE_IN: u64 = 2;
const COMPACT_ONE_IN_IF_SHORT: u64 = 16;

/// The state kept for a replica between two runs.
#[derive(Debug)]
pub struct Expiry {
    applied: u64,
    moved_at: Instant,
    looked_at: Option<Instant>,
    ticked_at: Option<Instant>,
}

impl Expiry {
    /// For a replica that has just started.
    #[must_use]
    pub fn new() -> Self {
        Self { applied: 0, moved_at: Instant::now(), looked_at: None, ticked_at: None }
    }

    /// Does what is due now. May be cancelled at any point; a running compaction then finishes by itself.
    pub async fn run(&mut self, context: &Context, replica: &Replica, is_short: bool) {
        let (shard, now) = (replica.state(), Instant::now());
        let state = shard.applied.lock().state;
        if state.index != self.applied {
            (self.applied, self.moved_at) = (state.index, now);
        }
        let timing = &context.config.timing;
        let (rest, tick_every) =
            (Duration::from_millis(timing.rest_ms), Duration::from_millis(timing.tick_ms));
        let has_passed = |since: Option<Instant>, time| since.is_none_or(|at| now - at >= time);
        let is_at_rest = has_passed(Some(self.moved_at), rest);
        let look_every = if is_short { rest / 2 } else { tick_every };
        if !(is_at_rest || is_short) || !has_passed(self.looked_at, look_every) {
            return;
        }
        self.looked_at = Some(now);
        let stamp = shard.lead().and_then(|_| shard.stamp());
        let time = stamp.unwrap_or(state.time);
        let Some(expired) = aside(shard, move |records| records.look_for_expired(time)).await else { return };
        let is_stale = state.time > LogTime::ZERO && state.time.after(timing.erasure_hour_ms) <= time;
        let is_due =
            (expired.due_bytes > 0 || is_stale) && is_at_rest && has_passed(self.ticked_at, tick_every);
        // A full log accepts the entry later: one waiting entry is enough.
        if is_due && stamp.is_some() && !context.log.waits_for_room() {
            self.ticked_at = Some(now);
            tick(context, replica, time).await;
        }
        if expired.is_one_in(if is_short { COMPACT_ONE_IN_IF_SHORT } else { COMPACT_ONE_IN }) {
            compact(shard, expired).await;
        }
    }
}

impl Default for Expiry {
    fn default() -> Self {
        Self::new()
    }
}

/// Advances log time. The entry may use the disk reserve, like everything that frees space.
async fn tick(context: &Context, replica: &Replica, time: LogTime) {
    let within = Duration::from_millis(context.config.timing.rpc_ms);
    let ticked = timeout(within, replica.raft().write(Proposal::tick(time))).await;
    if !matches!(ticked, Ok(Ok(_))) {
        // The entry may still be applied later, or another leader advances log time.
        tracing::debug!(shard = replica.placement().shard, "log time was not advanced");
    }
}

async fn compact(shard: &Arc<ReplicaState>, expired: Expired) {
    let began = Instant::now();
    if aside(shard, move |records| records.compact(&expired)).await == Some(true) {
        let took_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        tracing::info!(shard = shard.shard, took_ms, "compacted expired records");
    }
}

/// Runs a slow call on a blocking thread. Damage stops the replica; any other error is logged, and the call is retried
/// later.
async fn aside<T: Send + 'static>(
    shard: &Arc<ReplicaState>,
    call: impl FnOnce(&ShardRecords) -> Result<T, StoreError> + Send + 'static,
) -> Option<T> {
    let called = Arc::clone(shard);
    let result = env::aside(move || {
        let result = call(&called.records).inspect_err(|error| {
            tracing::warn!(shard = called.shard, %error, "could not compact expired records");
            called.note(error);
        });
        result.ok()
    });
    result.await.flatten()
}
