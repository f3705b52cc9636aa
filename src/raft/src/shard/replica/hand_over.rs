//! Hands leadership to the replica that should have it.
//!
//! A leader hands over to the one that [`crate::shard::consensus::choose_leader`] names, once that has the whole log. A leader whose disk is in
//! trouble hands over to any replica that can write, and gets leadership back only when its disk has recovered.

use crate::shard::consensus::choose_leader::{choose, gathering_node};
use crate::shard::consensus::election::Election;
use crate::shard::context::Context;
use crate::shard::replica::Replica;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesOrdered;
use hapax_wire::ids::ReplicaId;
use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// How long a leader leads before it hands over to a better one, so that elections come to an end first.
const LEADERSHIP_AGE_MIN: Duration = Duration::from_secs(3);
/// Interval between two attempts to hand over.
const HAND_OVER_INTERVAL: Duration = Duration::from_secs(5);
/// How long a replica may take to show that it answers, before it is passed over.
const PROBE_TIMEOUT: Duration = Duration::from_millis(200);

/// When leadership was taken, and when it was last handed over.
#[derive(Debug, Default)]
pub struct HandOver {
    leads_since: Option<Instant>,
    handed_over_at: Option<Instant>,
}

impl HandOver {
    /// Hands over leadership: if this node cannot lead, to a replica whose node can; otherwise to the one
    /// that should lead.
    pub async fn run(&mut self, context: &Context, replica: &Replica) {
        if replica.state().lead().is_none() {
            self.leads_since = None;
            return;
        }
        let now = Instant::now();
        let since = *self.leads_since.get_or_insert(now);
        if self.handed_over_at.is_some_and(|at| now - at < HAND_OVER_INTERVAL) {
            return;
        }
        let (placement, health) = (replica.placement(), &context.health);
        let to: Vec<ReplicaId> = if health.can_lead() {
            let is_due = now - since >= LEADERSHIP_AGE_MIN && !health.load.lock().is_slowing(now);
            let is_ready =
                |to: &ReplicaId| is_caught_up(replica, *to) && has_just_answered(context, replica, *to);
            better_leader(context, replica).filter(|to| is_due && is_ready(to)).into_iter().collect()
        } else {
            let is_fit =
                |to: &ReplicaId| health.peer_can_lead(to.node()) && has_just_answered(context, replica, *to);
            candidates(context, replica).into_iter().filter(is_fit).collect()
        };
        let Some(to) = first_to_answer(replica, &to).await else { return };
        self.handed_over_at = Some(now);
        tracing::info!(shard = placement.shard, %to, can_lead = health.can_lead(), "handing over leadership");
        if let Err(error) = replica.raft().trigger().transfer_leader(to.as_u64()).await {
            tracing::debug!(shard = placement.shard, %error, "could not hand over leadership");
        }
    }
}

/// The replica that should lead, if it is not this one. While a group moves, only the preferred replica of its row is better.
fn better_leader(context: &Context, replica: &Replica) -> Option<ReplicaId> {
    let (map, me) = (context.map.now(), replica.placement().replica);
    let row = map.row(replica.placement().shard)?;
    let (voters, mut staying) = (replica.voters(), row.by_preference());
    staying.truncate(if row.is_moving() { 1 } else { staying.len() });
    staying.retain(|it| voters.contains(*it));
    // A slow leader does not wait for its first choice to catch up.
    if context.health.load().has_slow_syncs {
        staying.retain(|it| *it == me || is_caught_up(replica, *it));
    }
    let gathering = gathering_node(&map);
    let loads = context.health.loads(context.config.node, gathering, &context.links);
    Some(choose(&staying, me, gathering, &loads)).filter(|chosen| *chosen != me)
}

/// Hands over leadership of a replica whose node is stopping: to a voter that answers now, preferably on a node that can lead.
///
/// A silent replica remains a last resort, because a stopping node must be able to repeat a hand-over that failed, and its
/// links may be slow.
pub async fn before_stop(context: &Context, replica: &Replica) {
    let candidates = candidates(context, replica);
    if let Some(to) = first_to_answer(replica, &candidates).await.or(candidates.first().copied()) {
        let _tried_again = replica.raft().trigger().transfer_leader(to.as_u64()).await;
    }
}

/// The replicas that could lead instead of this one, because they have nearly the whole log: those whose node can lead
/// first, then those that answered the last heartbeats, then as they are preferred.
fn candidates(context: &Context, replica: &Replica) -> Vec<ReplicaId> {
    let placement = replica.placement();
    let Some(row) = context.map.row(placement.shard) else { return Vec::new() };
    let mut ready = replica.voters().by_preference(&row);
    ready.retain(|voter| *voter != placement.replica && is_caught_up(replica, *voter));
    ready.sort_by_cached_key(|voter| {
        (!context.health.peer_can_lead(voter.node()), !has_just_answered(context, replica, *voter))
    });
    ready
}

/// The first of these replicas that answers now. Heartbeats do not show one that froze a moment ago.
async fn first_to_answer(replica: &Replica, candidates: &[ReplicaId]) -> Option<ReplicaId> {
    let within = PROBE_TIMEOUT + replica.state().elections.pace().slack();
    let ask = |voter: &ReplicaId| timeout(within, replica.leadership().is_followed_by(*voter));
    let mut answers: FuturesOrdered<_> = candidates.iter().map(ask).collect();
    for voter in candidates {
        if answers.next().await == Some(Ok(true)) {
            return Some(*voter);
        }
    }
    None
}

/// Whether a replica answered one of the last rounds of heartbeats, which are less than half a lease apart. A hand-over to one
/// that has just frozen stops the shard until the next election.
#[must_use]
pub fn has_just_answered(context: &Context, replica: &Replica, follower: ReplicaId) -> bool {
    let timing = &context.config.timing;
    let lately = Duration::from_millis(Election::of(timing).timeout_max / 2 + timing.heartbeat_ms);
    silence_of(replica, follower).is_some_and(|silence| silence < lately)
}

/// The time since the last heartbeat that a replica answered was sent, without what this node's own slowness explains.
fn silence_of(replica: &Replica, follower: ReplicaId) -> Option<Duration> {
    let metrics = replica.raft().metrics();
    let metrics = metrics.borrow_watched();
    let silence = metrics.heartbeat.as_ref()?.get(&follower.as_u64())?.as_ref()?.elapsed();
    Some(silence.saturating_sub(replica.state().elections.pace().slack()))
}

/// Whether a replica answers heartbeats and has nearly the whole log.
#[must_use]
pub fn is_caught_up(replica: &Replica, follower: ReplicaId) -> bool {
    let alive = silence_of(replica, follower).is_some_and(|silence| silence < Duration::from_secs(1));
    let metrics = replica.raft().metrics();
    let metrics = metrics.borrow_watched();
    let last = metrics.last_log_index.unwrap_or(0);
    let matched = metrics
        .replication
        .as_ref()
        .and_then(|replication| replication.get(&follower.as_u64()))
        .and_then(|id| id.as_ref().map(|id| id.index));
    alive && matched.is_some_and(|matched| matched + 64 >= last)
}
