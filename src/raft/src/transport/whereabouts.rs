//! What a link knows about a peer to which it has no connection: since when, and where else it may be.

use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// Shared by a link and its task.
#[derive(Debug)]
pub struct Whereabouts {
    last_seen: Mutex<Instant>,
    suggested: Mutex<Option<String>>,
}

impl Default for Whereabouts {
    /// Nothing is known about the time before the link.
    fn default() -> Self {
        Self { last_seen: Mutex::new(Instant::now()), suggested: Mutex::default() }
    }
}

impl Whereabouts {
    /// Notes that the peer ran a moment ago.
    pub fn note_seen(&self) {
        *self.last_seen.lock() = Instant::now();
    }

    /// The time since the peer was last seen; meaningful only while there is no connection.
    #[must_use]
    pub fn unseen_for(&self) -> Duration {
        self.last_seen.lock().elapsed()
    }

    /// Adds an address to those that the link tries, instead of the last suggestion.
    pub fn suggest(&self, addr: String) {
        *self.suggested.lock() = Some(addr);
    }

    /// The address that was suggested last.
    #[must_use]
    pub fn suggested(&self) -> Option<String> {
        self.suggested.lock().clone()
    }
}
