//! Holds back a new election while the last one may still succeed, or a slow node may just not have heard its leader yet.
//!
//! openraft's election timeout is fixed. But each election begins with a pre-vote, which changes nothing if it fails. So a replica
//! neither asks for one nor grants one while its gate is closed, and its timeout follows what it has measured.
//!
//! Contract: no safety rule depends on it. A hand-over needs no pre-vote. A gate opens after [`CLOSED_MAX`] without a new vote.

use crate::shard::consensus::pace::{Pace, WAITS_PER_EXCHANGE};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The longest time for which a saved vote keeps the gate closed.
pub const CLOSED_MAX: Duration = Duration::from_secs(6);
/// A vote that has taken longer to save counts as this long, until an election has failed.
const VOTE_TIME_MAX: Duration = Duration::from_secs(1);

/// The gate of one replica.
#[derive(Debug, Default)]
pub struct ElectionGate {
    pace: Arc<Pace>,
    seen: Mutex<Seen>,
}

#[derive(Debug, Default)]
struct Seen {
    /// When this follower last received something from its leader.
    leader_contact: Option<Instant>,
    /// When the last vote was saved, and how long that took.
    saved: Option<(Instant, Duration)>,
    is_saving: bool,
    /// The term of that vote, until it has a leader.
    open_term: Option<u64>,
    /// How many terms in a row have ended without one.
    failed_terms: u32,
}

impl ElectionGate {
    /// For a replica of the node with this pace.
    #[must_use]
    pub fn new(pace: Arc<Pace>) -> Self {
        Self { pace, seen: Mutex::default() }
    }

    /// The pace of its node.
    #[must_use]
    pub fn pace(&self) -> &Pace {
        &self.pace
    }

    /// Notes that this follower has received something from its leader.
    pub fn note_leader_contact(&self, now: Instant) {
        self.seen.lock().leader_contact = Some(now);
    }

    /// When it last did.
    #[must_use]
    pub fn leader_contact(&self) -> Option<Instant> {
        self.seen.lock().leader_contact
    }

    /// Notes that a vote in `term` is being saved. The replica does nothing else meanwhile.
    pub fn begin_vote(&self, term: u64, has_leader: bool) {
        let mut seen = self.seen.lock();
        let has_failed = seen.open_term.is_some_and(|open| open < term);
        seen.failed_terms = if has_leader { 0 } else { seen.failed_terms.saturating_add(has_failed.into()) };
        (seen.open_term, seen.is_saving) = ((!has_leader).then_some(term), true);
    }

    /// Notes that it is saved.
    pub fn end_vote(&self, began: Instant, now: Instant) {
        let mut seen = self.seen.lock();
        (seen.saved, seen.is_saving) = (Some((now, now - began)), false);
    }

    /// Whether the replica takes part in a pre-vote.
    #[must_use]
    pub fn is_open(&self, now: Instant) -> bool {
        let (slack, seen) = (self.pace.slack(), self.seen.lock());
        let is_decided = seen.saved.is_none_or(|(at, took)| {
            // A disk that has stalled once may be fast again. A vote waits for two syncs at most.
            let took = took.min(VOTE_TIME_MAX).min(self.pace.sync_since(at).map_or(took, |sync| 2 * sync));
            let election = (took * WAITS_PER_EXCHANGE + slack).saturating_mul(1 << seen.failed_terms.min(16));
            now - at >= election.min(CLOSED_MAX)
        });
        !seen.is_saving && is_decided && seen.leader_contact.is_none_or(|at| now - at >= slack)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// For how long the gate stays closed after a vote that took so long to save, ms.
    fn closed_ms(gate: &ElectionGate, term: u64, has_leader: bool, took_ms: u64) -> Option<u64> {
        let (began, ms) = (Instant::now(), Duration::from_millis);
        gate.begin_vote(term, has_leader);
        assert!(!gate.is_open(began + ms(60_000)));
        gate.end_vote(began, began + ms(took_ms));
        (0..10_000).find(|after| gate.is_open(began + ms(took_ms + after)))
    }

    #[test]
    fn the_wait_follows_the_disk_and_doubles_while_elections_fail() {
        let gate = ElectionGate::default();
        let waits = [1, 1, 2, 3, 4, 5].map(|term| closed_ms(&gate, term, false, 300));
        assert_eq!(waits, [1_200, 1_200, 2_400, 4_800, 6_000, 6_000].map(Some));
        assert_eq!(closed_ms(&gate, 5, true, 300), Some(1_200));
        assert_eq!(closed_ms(&gate, 6, false, 2), Some(8));
    }

    #[test]
    fn one_stalled_vote_is_forgotten_once_syncs_are_fast() {
        let gate = ElectionGate::default();
        assert_eq!(closed_ms(&gate, 1, false, 5_000), Some(4_000));
        gate.pace().note_sync(Duration::from_millis(2), Instant::now() + Duration::from_secs(60));
        assert_eq!(closed_ms(&gate, 1, false, 5_000), Some(16));
    }

    #[test]
    fn a_starved_follower_waits_longer_for_its_leader() {
        let (gate, now, ms) = (ElectionGate::default(), Instant::now(), Duration::from_millis);
        gate.note_leader_contact(now);
        assert!(gate.is_open(now));

        (0..2).for_each(|_| gate.pace().note_lateness(ms(400)));
        assert_eq!([1_599, 1_600].map(|after| gate.is_open(now + ms(after))), [false, true]);
    }
}
