//! The heartbeats of all leaders of a node, driven by one timer.
//!
//! openraft's own timer would send each group's at a moment of its own. Sent in one round, they share a frame to each peer.
//!
//! Contract: a leader keeps its lease if one round gets no answer. Only availability depends on that
//! ([`crate::shard::consensus::leadership`]).

use crate::base::config::Timing;
use crate::shard::consensus::election::Election;
use crate::shard::replica::Replica;
use crate::shard::replica::replicas::Replicas;
use hapax_host::stop::Stopping;
use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// A node that leads many groups sends no more heartbeats than this to a peer, as far as the lease allows.
const HEARTBEATS_PER_S: u64 = 1_000;

/// The interval between two rounds of a node that leads `led` groups.
fn interval(timing: &Timing, led: u64) -> Duration {
    let lease_ms = Election::of(timing).timeout_max;
    // Two rounds, and the time for an answer.
    let longest_ms = lease_ms.saturating_sub(timing.heartbeat_ms) / 2;
    Duration::from_millis((led * 1_000 / HEARTBEATS_PER_S).min(longest_ms).max(timing.heartbeat_ms))
}

/// When each present leadership was first seen, by shard and term.
type FirstSeen = BTreeMap<(u32, u64), Instant>;

/// Runs until `stop`.
pub async fn run(replicas: Arc<Replicas>, mut stop: Stopping) {
    let mut first_seen = FirstSeen::new();
    loop {
        let next = round(&replicas, &mut first_seen).await;
        tokio::select! {
            () = sleep_until(next) => {}
            () = stop.wait() => return,
        }
        replicas.context().health.pace.note_lateness(next.elapsed());
    }
}

/// Sends the heartbeats; returns the time of the next round.
async fn round(replicas: &Replicas, first_seen: &mut FirstSeen) -> Instant {
    let now = Instant::now();
    let timing = &replicas.context().config.timing;
    let slack = replicas.context().health.pace.slack_with_sync();
    let earlier = std::mem::take(first_seen);

    for replica in replicas.running() {
        let Some(term) = led_term(&replica) else { continue };
        let leadership = (replica.placement().shard, term);
        let since = earlier.get(&leadership).copied().unwrap_or(now);
        first_seen.insert(leadership, since);

        // A follower's first answer waits until it has saved its vote.
        let silence = quorum_silence(&replica).unwrap_or(now - since).saturating_sub(slack);
        if !Election::of(timing).is_quiet_after(silence) {
            // This only queues it. A group that has ended is restarted by its supervisor.
            let _ended = replica.raft().trigger().heartbeat().await;
        }
    }
    now + interval(timing, first_seen.len() as u64)
}

fn led_term(replica: &Replica) -> Option<u64> {
    let metrics = replica.raft().server_metrics();
    let metrics = metrics.borrow_watched();
    metrics.state.is_leader().then_some(metrics.vote.leader_id.term)
}

/// The age of the last message that a quorum has answered; `None` if there is none in this term.
fn quorum_silence(leader: &Replica) -> Option<Duration> {
    if leader.voters().is_quorum(|voter| voter == leader.placement().replica) {
        return Some(Duration::ZERO);
    }
    leader.raft().metrics().borrow_watched().last_quorum_acked.map(|sent| sent.elapsed())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_leaders_send_fewer_heartbeats_but_keep_their_leases() {
        let interval = |led| interval(&Timing::default(), led).as_millis();
        assert_eq!([0, 1, 100, 170, 200, 1024].map(interval), [100, 100, 100, 170, 200, 200]);
    }

    #[test]
    fn no_election_is_due_after_one_lost_round() {
        for (heartbeat_ms, election_min_ms, election_max_ms) in
            [(100, 500, 1_000), (50, 900, 1_200), (100, 300, 400), (1_000, 5_000, 10_000)]
        {
            let timing = Timing { heartbeat_ms, election_min_ms, election_max_ms, ..Timing::default() };
            let election = Election::of(&timing);
            let earliest = Duration::from_millis(election.timeout_max + election.timeout_min);
            for led in [0, 200, 1024] {
                assert!(2 * interval(&timing, led) < earliest, "{timing:?} {led}");
            }
        }
    }
}
