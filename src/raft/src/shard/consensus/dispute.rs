//! Whether a replica's digest is in dispute: it differs from another's, and no majority has confirmed it.
//!
//! Such a replica gives no snapshot. A copy of it would vote for its digest, and two wrong replicas would outvote the right one.
//! A dispute outlasts its last sighting, so that one lost answer of the other side does not end it.

use hapax_store::records::AddressRange;
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// How long a dispute lasts after the difference was last seen.
const DISPUTE_TIMEOUT: Duration = Duration::from_secs(10);

/// The reason given for a refused snapshot.
pub const DISPUTED: &str = "its digest differs from another replica's, and no majority has decided";

/// The differences of a replica that are not decided.
#[derive(Debug, Default)]
pub struct Dispute {
    /// When this replica last saw one.
    seen: Mutex<Option<Instant>>,
    /// The records in which another replica has found one, until this replica checks them.
    suspected: Mutex<Option<AddressRange>>,
}

impl Dispute {
    /// Notes a difference that no majority has decided for this replica.
    pub fn note(&self, now: Instant) {
        *self.seen.lock() = Some(now);
    }

    /// Ends the dispute: a majority has this replica's digest.
    pub fn end(&self) {
        *self.seen.lock() = None;
    }

    /// Notes that another replica has other records in a range. That alone opens no dispute.
    pub fn suspect(&self, range: AddressRange) {
        *self.suspected.lock() = Some(range);
    }

    /// The range that this replica should check next.
    pub fn take_suspected(&self) -> Option<AddressRange> {
        self.suspected.lock().take()
    }

    /// Whether the replica must not be copied.
    #[must_use]
    pub fn is_open(&self, now: Instant) -> bool {
        self.seen.lock().is_some_and(|seen| now - seen < DISPUTE_TIMEOUT)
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
        assert!(dispute.is_open(now + DISPUTE_TIMEOUT / 2) && !dispute.is_open(now + DISPUTE_TIMEOUT));
        dispute.end();
        assert!(!dispute.is_open(now));
    }
}
