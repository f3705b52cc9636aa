//! Whether a replica's digest is in dispute: it differs from another's, and no majority has confirmed it.
//!
//! Such a replica gives no snapshot. A copy of it would vote for its digest, and two wrong replicas would outvote the right one.
//! A dispute outlasts its last sighting, so that one lost answer of the other side does not end it.

use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// How long a dispute lasts after the difference was last seen.
const LASTS: Duration = Duration::from_secs(10);

/// The reason given for a refused snapshot.
pub const DISPUTED: &str = "its digest differs from another replica's, and no majority has decided";

/// When an undecided difference was last seen.
#[derive(Debug, Default)]
pub struct Dispute(Mutex<Option<Instant>>);

impl Dispute {
    /// Notes a difference that no majority has decided for this replica.
    pub fn note(&self, now: Instant) {
        *self.0.lock() = Some(now);
    }

    /// Ends the dispute: a majority has this replica's digest.
    pub fn settle(&self) {
        *self.0.lock() = None;
    }

    /// Whether the replica must not be copied.
    #[must_use]
    pub fn is_open(&self, now: Instant) -> bool {
        self.0.lock().is_some_and(|seen| now - seen < LASTS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dispute_ends_by_a_majority_or_when_the_difference_is_long_gone() {
        let (dispute, now) = (Dispute::default(), Instant::now());
        assert!(!dispute.is_open(now));
        dispute.note(now);
        assert!(dispute.is_open(now + LASTS / 2) && !dispute.is_open(now + LASTS));
        dispute.settle();
        assert!(!dispute.is_open(now));
    }
}
