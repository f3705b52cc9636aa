//! Election timeouts: when a follower that no longer hears from its leader stands for election.
//!
//! `election_min_ms` and `election_max_ms` configure the whole silence before an election. In openraft a follower first
//! waits out the leader's lease, which is the longest timeout, and then a random timeout; both are set here so that
//! their sum is what was configured. During the lease no replica votes for another. A short lease can therefore cost a
//! stalled leader its leadership, but nothing more: no read relies on it.
//!
//! A slow node waits longer: see [`super::election_gate`].

use crate::base::config::Timing;
use openraft::Config;
use std::time::Duration;

/// The part of openraft's settings that decides when elections are held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Election {
    /// The shortest timeout after the lease, ms.
    pub timeout_min: u64,
    /// The longest timeout, and the lease, ms.
    pub timeout_max: u64,
    /// How long a leader without a quorum stays silent so that another can be elected, ms.
    pub quiet: u64,
}

impl Election {
    /// Derives the timeouts from the configured silence.
    #[must_use]
    pub fn of(timing: &Timing) -> Self {
        let lease = (timing.election_max_ms / 2).max(2);
        let least = timing.election_min_ms.saturating_sub(lease);
        // The leader's next heartbeat must have a chance to arrive, even after the lease has expired.
        let timeout_min = least.max(timing.heartbeat_ms + 1).min(lease - 1);
        Self { timeout_min, timeout_max: lease, quiet: 2 * lease }
    }

    /// Whether a leader sends no heartbeats after its quorum has been silent for this long. Followers that still hear it would
    /// elect no other; so after its lease, it is quiet and tries again in turns.
    ///
    /// openraft's `quorum_loss_probe_interval` would also abort a snapshot, which may be what restores the quorum.
    #[must_use]
    pub fn is_quiet_after(self, silence: Duration) -> bool {
        let since_lease = silence.as_millis().checked_sub(self.timeout_max.into());
        since_lease.is_some_and(|ms| (ms / u128::from(self.quiet)).is_multiple_of(2))
    }

    /// Applies the timeouts to openraft's configuration.
    #[must_use]
    pub fn set(self, config: Config) -> Config {
        Config { election_timeout_min: self.timeout_min, election_timeout_max: self.timeout_max, ..config }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_without_a_quorum_is_quiet_and_tries_again_in_turns() {
        let is_quiet = |ms| Election::of(&Timing::default()).is_quiet_after(Duration::from_millis(ms));
        assert_eq!([0, 499, 1500, 2499].map(is_quiet), [false; 4]);
        assert_eq!([500, 1499, 2500].map(is_quiet), [true; 3]);
    }

    #[test]
    fn a_follower_stands_for_election_within_the_configured_silence() {
        let of = |heartbeat_ms, election_min_ms, election_max_ms| {
            Election::of(&Timing { heartbeat_ms, election_min_ms, election_max_ms, ..Timing::default() })
        };
        assert_eq!(of(100, 500, 1000), Election { timeout_min: 101, timeout_max: 500, quiet: 1000 });
        assert_eq!(of(50, 900, 1000), Election { timeout_min: 400, timeout_max: 500, quiet: 1000 });
        for heartbeat in (10..400).step_by(13) {
            for min in (3 * heartbeat..4000).step_by(97) {
                for max in [min + 1, min + 100, 3 * min] {
                    let election = of(heartbeat, min, max);
                    let set = election.set(Config { heartbeat_interval: heartbeat, ..Config::default() });
                    assert!(set.validate().is_ok(), "{heartbeat} {min} {max}: {election:?}");
                    assert!(election.timeout_max * 2 <= max);
                    let shortest = election.timeout_max + election.timeout_min;
                    assert!(shortest + 1 >= min.min(max - 1), "{heartbeat} {min} {max}: {election:?}");
                }
            }
        }
    }
}
