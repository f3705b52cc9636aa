//! Heartbeats from a peer's leaders: each is passed to its group, which answers independently.
//!
//! Contract: no group waits for another, and none for a disk that is merely slow. One that saves a vote answers late.
//! So the answers that are ready soon share a frame, and later ones are sent as they come.

use crate::base::types::Types;
use crate::rpc::replies::Replies;
use crate::shard::consensus::convert::{outcome, to_log_id, vote};
use crate::shard::health::disk::Disk;
use crate::shard::replica::Replica;
use crate::shard::replica::replicas::Replicas;
use futures_util::stream::FuturesUnordered;
use futures_util::{Stream, StreamExt};
use hapax_wire::limits::GROUPS;
use hapax_wire::peer::{AppendOutcome, Beat, BeatReplies, BeatReply, Beats};
use openraft::raft::AppendEntriesRequest;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout, timeout_at};

/// Answers the heartbeats of one frame.
pub async fn answer(replicas: Arc<Replicas>, rpc: u64, beats: Beats, replies: Replies) {
    let context = replicas.context();
    let soon = Duration::from_millis(context.config.timing.heartbeat_ms / 5);
    let within = Duration::from_millis(context.config.timing.rpc_ms);
    let can_write = !matches!(context.health.disk(), Disk::Stalled | Disk::Full);
    let answers = beats.beats.into_iter().map(|beat| {
        let replica = replicas.by_id(beat.shard, beat.to);
        async move {
            let outcome = match replica {
                None => Some(AppendOutcome::Gone),
                Some(replica) => {
                    timeout(within, answer_one(&replica, &beat, can_write)).await.unwrap_or_default()
                }
            };
            outcome.map(|outcome| BeatReply { shard: beat.shard, to: beat.to, outcome })
        }
    });
    let answers: FuturesUnordered<_> = answers.collect();
    in_parts(answers, soon, |part| replies.send(rpc, BeatReplies { replies: part })).await;
}

async fn answer_one(replica: &Replica, beat: &Beat, can_write: bool) -> Option<AppendOutcome> {
    let request = AppendEntriesRequest::<Types> {
        vote: vote(beat.ballot),
        prev_log_id: beat.prev.map(to_log_id),
        entries: Vec::new(),
        leader_commit: beat.committed.map(to_log_id),
    };
    let result = replica.raft().append_entries(request).await.ok()?;
    // The leader knows the position that it has sent.
    let outcome = outcome(&result.map(|_| None));
    if !matches!(outcome, AppendOutcome::HigherBallot(_)) {
        replica.state().note_leader_contact();
    }

    // A leader takes an answer to mean that the replica can write: it hands over to it, and counts it as a sound voter.
    // openraft does not wait for entries after `prev`.
    if !can_write {
        replica.state().appends.wait_for_queued().await;
    }
    Some(outcome)
}

/// Sends the answers that arrive within `soon` together, and the later ones as soon as they are ready.
async fn in_parts<T>(
    mut answers: impl Stream<Item = Option<T>> + Unpin,
    soon: Duration,
    send: impl Fn(Vec<T>),
) {
    let until = Instant::now() + soon;
    let mut part = Vec::new();
    while let Ok(Some(answer)) = timeout_at(until, answers.next()).await {
        part.extend(answer);
    }
    if !part.is_empty() {
        send(part);
    }
    let mut later = answers.filter_map(std::future::ready).ready_chunks(GROUPS);
    while let Some(part) = later.next().await {
        send(part);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use parking_lot::Mutex;
    use tokio::time::sleep;

    #[tokio::test(start_paused = true)]
    async fn a_group_that_answers_late_delays_no_other() {
        let replicas = [(0, 0), (1, 400), (2, 10), (3, 70), (4, 0)];
        let answers: FuturesUnordered<_> = replicas
            .into_iter()
            .map(|(replica, after_ms)| async move {
                sleep(Duration::from_millis(after_ms)).await;
                (replica != 4).then_some(replica)
            })
            .collect();
        let (began, sent) = (Instant::now(), Mutex::new(Vec::new()));
        let send = |mut part: Vec<i32>| {
            part.sort_unstable();
            sent.lock().push((began.elapsed().as_millis(), part));
        };
        in_parts(answers, Duration::from_millis(50), send).await;
        assert_eq!(sent.into_inner(), [(50, vec![0, 2]), (70, vec![3]), (400, vec![1])]);
    }
}
