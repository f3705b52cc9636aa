//! Heartbeats and election timers of all replicas of a node, driven by one timer.
//!
//! openraft's own timer wakes each replica five times per heartbeat, each at a moment of its own. So it runs only where an
//! election may be due: in replicas that do not lead and have not heard from a leader recently. All leaders of a node send
//! their heartbeats in one round, in which they share a frame to each peer.
//!
//! Contract: a follower's timer runs by the time its leader's lease and its shortest election timeout have passed, and a leader
//! keeps its lease if one round gets no answer. Only availability depends on either ([`crate::shard::consensus::leadership`]).

use crate::base::config::Timing;
use crate::shard::consensus::election::Election;
use crate::shard::replica::Replica;
use crate::shard::replica::replicas::Replicas;
use hapax_host::stop::Stopping;
use openraft::async_runtime::WatchReceiver;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// A node that leads many groups sends no more heartbeats than this to a peer, as far as the lease allows.
const HEARTBEATS_PER_S: u64 = 1_000;

/// The times that follow from the configuration and the number of groups that a node leads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Schedule {
    /// The interval between two rounds.
    interval: Duration,
    /// The silence of a leader after which its follower's timer must be started in this round: the next one could be late.
    silence: Duration,
}

impl Schedule {
    fn of(timing: &Timing, led: u64) -> Self {
        let election = Election::of(timing);
        let lease_ms = election.timeout_max;
        // Two rounds, and the time for an answer.
        let longest_ms = lease_ms.saturating_sub(timing.heartbeat_ms) / 2;
        let interval_ms = (led * 1_000 / HEARTBEATS_PER_S).min(longest_ms).max(timing.heartbeat_ms);
        let silence_ms = (lease_ms + election.timeout_min).saturating_sub(interval_ms);
        Self { interval: Duration::from_millis(interval_ms), silence: Duration::from_millis(silence_ms) }
    }
}

/// Runs until `stop`.
pub async fn run(replicas: Arc<Replicas>, mut stop: Stopping) {
    loop {
        let next = round(&replicas).await;
        tokio::select! {
            () = sleep_until(next) => {}
            () = stop.wait() => return,
        }
    }
}

/// Sends the heartbeats, and starts or stops the timers; returns the time of the next round.
async fn round(replicas: &Replicas) -> Instant {
    let now = Instant::now();
    let (leaders, others): (Vec<_>, Vec<_>) = replicas.running().into_iter().partition(|it| is_leader(it));
    let schedule = Schedule::of(&replicas.context().config.timing, leaders.len() as u64);
    for leader in &leaders {
        leader.raft().runtime_config().tick(false);
        // This only queues it. A group that has ended is restarted by its supervisor.
        let _ended = leader.raft().trigger().heartbeat().await;
    }
    for replica in &others {
        let contact = *replica.state().leader_contact.lock();
        let may_be_due = contact.is_none_or(|at| now.saturating_duration_since(at) >= schedule.silence);
        replica.raft().runtime_config().tick(may_be_due);
    }
    now + schedule.interval
}

fn is_leader(replica: &Replica) -> bool {
    replica.raft().server_metrics().borrow_watched().state.is_leader()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_leaders_send_fewer_heartbeats_but_keep_their_leases() {
        let interval = |led| Schedule::of(&Timing::default(), led).interval.as_millis();
        assert_eq!([0, 1, 100, 170, 200, 1024].map(interval), [100, 100, 100, 170, 200, 200]);
    }

    #[test]
    fn a_timer_runs_before_its_election_is_due_and_not_between_heartbeats() {
        for (heartbeat_ms, election_min_ms, election_max_ms) in
            [(100, 500, 1_000), (50, 900, 1_200), (100, 300, 400), (1_000, 5_000, 10_000)]
        {
            let timing = Timing { heartbeat_ms, election_min_ms, election_max_ms, ..Timing::default() };
            let election = Election::of(&timing);
            let earliest = Duration::from_millis(election.timeout_max + election.timeout_min);
            for led in [0, 200, 1024] {
                let schedule = Schedule::of(&timing, led);
                assert!(schedule.silence + schedule.interval <= earliest, "{timing:?} {led}");
                assert!(schedule.silence > Schedule::of(&timing, 1024).interval, "{timing:?} {led}");
            }
        }
    }
}
