//! The share of the HTTP API's connections that waiting calls may take.
//!
//! Contract: over HTTP/1 a call that waits holds a connection. At most half of them are held so, and a quarter by one client. The rest
//! is for the holders that they wait for.

use hapax_raft::base::client_usage::{Usage, Used};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::Instant;

/// For how long after a wait was denied the port counts as crowded.
const CROWDED_TIME_MIN: Duration = Duration::from_secs(1);

/// The waiting calls of a port.
pub(super) struct Waiters {
    count: usize,
    free: Semaphore,
    denied_at: Mutex<Option<Instant>>,
}

impl Waiters {
    /// For a port with so many connections.
    pub(super) fn new(connections: usize) -> Self {
        let count = connections.div_ceil(2);
        Self { count, free: Semaphore::new(count), denied_at: Mutex::default() }
    }

    /// The right of a client to wait, until it is dropped.
    pub(super) fn admit(&self, client: Option<Arc<Usage>>) -> Option<(SemaphorePermit<'_>, Option<Used>)> {
        let share = client.map_or(Some(None), |client| client.wait_over_http(self.count).map(Some));
        let admitted = self.free.try_acquire().ok().zip(share);
        if admitted.is_none() {
            *self.denied_at.lock() = Some(Instant::now());
        }
        admitted
    }

    /// Whether waits are being denied. A duplicate must then give up its connection too.
    pub(super) fn is_crowded(&self) -> bool {
        self.denied_at.lock().is_some_and(|at| at.elapsed() < CROWDED_TIME_MIN)
    }
}
