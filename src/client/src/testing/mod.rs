//! An in-process cluster for the unit tests of a service.
//!
//! It uses the state machine of the real nodes, so leases, replays, mismatches and doubt behave as in production, and
//! tests can advance its clock. It starts no process and opens no port.
//!
//! ```
//! use hapax_client::testing::Cluster;
//! use hapax_client::{ClaimRequest, Ending, address, fingerprint};
//! use std::time::Duration;
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let cluster = Cluster::new();
//! let client = cluster.client().await;
//! let order = address("acme", "payments.charge", "order-991")?;
//! let request = fingerprint::bytes(b"12.34 EUR");
//!
//! // A worker claims the key and dies. Its lease of 30 s ends, and the key is in doubt.
//! client.claim(ClaimRequest::new(order.clone()).fingerprint(request)).await?;
//! cluster.advance(Duration::from_secs(31));
//! let work = |_| async { Ok::<_, std::io::Error>(Ending::Success("paid".to_owned())) };
//! assert_eq!(client.execute(order, request).run(work).await?.name(), "in_doubt");
//! # Ok(())
//! # }
//! ```
//!
//! Differences from a real cluster: quotas are not enforced, nothing survives the process, and no node fails unless
//! [`Cluster::set_reachable`] is called. For tests across processes or languages, run `hapax dev --nodes 1`.

mod crashes;
mod model;
mod node;

pub use crashes::{Crash, crash_everywhere};
pub use hapax_core::policy::{Policy, PolicyTable};
pub use hapax_core::{Mode, OnLapse, PolicyError};

use crate::client::Client;
use crate::config::ClientConfig;
use crate::env::{Clock, Connecting, Env, Instant, Network, Stream, SystemEntropy};
use hapax_core::{Answer, LogTime, Policies, Request};
use model::Model;
use parking_lot::Mutex;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// The address of the only node.
const ADDR: &str = "in-process:1";
/// The size of the buffer in each direction.
const PIPE_BYTES: usize = 256 * 1024;

/// An in-process cluster; clones are the same cluster.
#[derive(Clone)]
pub struct Cluster {
    shared: Arc<Shared>,
}

struct Shared {
    model: Mutex<Model>,
    clock: MovableClock,
    /// Incremented when a record or the clock has changed: waiting calls check again.
    changes: watch::Sender<u64>,
    is_reachable: watch::Sender<bool>,
}

/// Tokio's clock, which stands still while a test pauses it, plus the time added by hand.
struct MovableClock {
    began: Instant,
    began_ms: u64,
    added: Mutex<Duration>,
}

impl Default for Cluster {
    fn default() -> Self {
        Self::new()
    }
}

impl Cluster {
    /// An empty cluster with the default policies.
    #[must_use]
    pub fn new() -> Self {
        Self::of(Policies::default())
    }

    /// An empty cluster with these policies; docs/reference/config.md lists their fields.
    ///
    /// # Errors
    /// Names the invalid rule and field.
    pub fn with_policies(policies: &PolicyTable) -> Result<Self, PolicyError> {
        Ok(Self::of(Policies::new(policies)?))
    }

    fn of(policies: Policies) -> Self {
        let shared = Shared {
            model: Mutex::new(Model::new(policies)),
            clock: MovableClock {
                began: Instant::now(),
                began_ms: Env::real().wall_ms(),
                added: Mutex::default(),
            },
            changes: watch::Sender::new(0),
            is_reachable: watch::Sender::new(true),
        };
        Self { shared: Arc::new(shared) }
    }

    /// A new client of this cluster, with the default configuration.
    ///
    /// # Panics
    /// If the cluster is not reachable; [`connect`](Self::connect) returns that as an error.
    pub async fn client(&self) -> Client {
        self.connect(ClientConfig::new([ADDR])).await.expect("the cluster is reachable")
    }

    /// A new client with `config`; its seeds are ignored.
    ///
    /// # Errors
    /// As for [`Client::connect`].
    pub async fn connect(&self, config: ClientConfig) -> Result<Client, crate::Error> {
        let env =
            Env::new(Clocks(Arc::clone(&self.shared)), SystemEntropy, InProcess(Arc::clone(&self.shared)));
        Client::connect_in(ClientConfig { seeds: vec![ADDR.to_owned()], ..config }, env).await
    }

    /// Advances the clock of the cluster and of its clients, as if their machines had been suspended: leases and
    /// results expire, and waiting calls are answered.
    pub fn advance(&self, span: Duration) {
        *self.shared.clock.added.lock() += span;
        self.shared.changed();
    }

    /// Closes all connections and refuses new ones, or allows them again. The outcome of a call in flight is unknown to
    /// its caller, as in any outage.
    pub fn set_reachable(&self, is_reachable: bool) {
        self.shared.is_reachable.send_replace(is_reachable);
    }
}

impl std::fmt::Debug for Cluster {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Cluster")
    }
}

impl Shared {
    /// Applies a request at the current time.
    fn apply(&self, request: &Request) -> Answer {
        let mut model = self.model.lock();
        // Read under the lock, so that log time follows the order of calls.
        let (answer, has_changed) = model.apply(request, LogTime(self.clock.now_ms()));
        drop(model);
        if has_changed {
            self.changed();
        }
        answer
    }

    fn changed(&self) {
        self.changes.send_modify(|count| *count += 1);
    }
}

impl MovableClock {
    fn elapsed_ms(&self) -> u64 {
        let elapsed = self.began.elapsed() + *self.added.lock();
        u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX)
    }

    fn now_ms(&self) -> u64 {
        self.began_ms.saturating_add(self.elapsed_ms())
    }
}

/// The clocks of the clients' machine.
struct Clocks(Arc<Shared>);

impl Clock for Clocks {
    fn wall_ms(&self) -> u64 {
        self.0.clock.now_ms()
    }

    fn boot_ms(&self) -> u64 {
        self.0.clock.elapsed_ms()
    }
}

/// The connection to the node.
struct InProcess(Arc<Shared>);

impl Network for InProcess {
    fn connect<'a>(&'a self, _addr: &'a str) -> Connecting<'a> {
        Box::pin(async move {
            if !*self.0.is_reachable.borrow() {
                return Err(io::ErrorKind::ConnectionRefused.into());
            }
            let (near, far) = tokio::io::duplex(PIPE_BYTES);
            tokio::spawn(node::serve(Arc::clone(&self.0), far));
            Ok(Box::new(near) as Box<dyn Stream>)
        })
    }
}
