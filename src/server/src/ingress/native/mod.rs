//! The client port.
//!
//! Contract: a connection has 2 s and 4 KiB for its hello, and only then counts as a connection. After that, all frames
//! that have arrived are decoded together and their calls submitted together; replies are sent in as few writes as
//! possible. Everything is limited: connections, calls in flight (further ones are answered `overloaded`), reply bytes
//! queued for one slow client and for all of them (beyond that it is disconnected), frames. Whatever the peer sends, it
//! gets the reason before the connection is closed, and the node keeps running.

mod connection;
mod handshake;
mod outbox;
#[cfg(test)]
mod tests;
mod writer;

use crate::service::Service;

use crate::telemetry::metrics::Metrics;

use hapax_host::listener::arrivals::{Arrival, Arrivals};
use hapax_host::listener::next_connection;
use hapax_host::net::{TcpListener, TcpStream};
use hapax_raft::base::security::Security;
use hapax_wire::ClusterId;
use outbox::Waiting;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::{Semaphore, watch};

/// The identity of this node for clients, and its limits.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Authentication and access control.
    pub security: Arc<Security>,
    /// The cluster.
    pub cluster: ClusterId,
    /// This node's id.
    pub node: u64,
    /// This node's name.
    pub node_name: String,
    /// The maximum number of connections.
    pub connections: usize,
    /// The maximum number of sockets that have not completed their handshake.
    pub arrivals: usize,
    /// The maximum number of calls in flight on one connection.
    pub calls_per_connection: usize,
    /// The maximum size of replies queued for one client, bytes.
    pub reply_bytes_per_connection: usize,
    /// The maximum size of replies queued for all clients together, bytes.
    pub reply_bytes: usize,
}

/// The state of the port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// It accepts connections and calls.
    Serving,
    /// It accepts no new connections; existing ones continue.
    Draining,
    /// Every connection is notified and closed.
    Closing,
}

/// The client port of a node. Clones share it.
pub struct Port<S> {
    shared: Arc<Shared<S>>,
    phase: watch::Sender<Phase>,
}

/// The state shared by all connections.
struct Shared<S> {
    settings: Settings,
    service: Arc<S>,
    metrics: Arc<Metrics>,
    in_flight: AtomicUsize,
    open: AtomicUsize,
    waiting: Arc<Waiting>,
    /// The slots for identified connections.
    slots: Arc<Semaphore>,
}

/// The polling interval for calls in flight.
const DRAIN_POLL_INTERVAL: Duration = Duration::from_millis(5);

impl<S: Service> Port<S> {
    /// Starts to serve `listener` on the current runtime.
    #[must_use]
    pub fn start(listener: TcpListener, settings: Settings, service: Arc<S>, metrics: Arc<Metrics>) -> Self {
        let (phase, phases) = watch::channel(Phase::Serving);
        let waiting = Waiting::new(settings.reply_bytes);
        let slots = Arc::new(Semaphore::new(settings.connections));
        let shared = Arc::new(Shared {
            settings,
            service,
            metrics,
            in_flight: AtomicUsize::new(0),
            open: AtomicUsize::new(0),
            waiting,
            slots,
        });
        hapax_host::task::spawn(accept(listener, Arc::clone(&shared), phases));
        Self { shared, phase }
    }

    /// Stops accepting new connections.
    pub fn drain(&self) {
        self.phase.send_replace(Phase::Draining);
    }

    /// Waits until no call is in flight, at most `within`; returns how many still are.
    pub async fn drained(&self, within: Duration) -> usize {
        let in_flight = || self.shared.in_flight.load(Ordering::Acquire);
        let none = async {
            while in_flight() > 0 {
                tokio::time::sleep(DRAIN_POLL_INTERVAL).await;
            }
        };
        // The returned count shows what is still in flight.
        let _late = tokio::time::timeout(within, none).await;
        in_flight()
    }

    /// Closes every connection, and waits for that at most `within`.
    pub async fn close(&self, within: Duration) {
        self.phase.send_replace(Phase::Closing);
        let closed = async {
            while self.shared.open.load(Ordering::Acquire) > 0 {
                tokio::time::sleep(DRAIN_POLL_INTERVAL).await;
            }
        };
        if tokio::time::timeout(within, closed).await.is_err() {
            tracing::warn!("some client connections did not close in time");
        }
    }
}

async fn accept<S: Service>(
    listener: TcpListener,
    shared: Arc<Shared<S>>,
    mut phases: watch::Receiver<Phase>,
) {
    let mut arrivals = Arrivals::new(shared.settings.arrivals);
    let is_over = |phase: &Phase| *phase != Phase::Serving;
    while let Some((stream, from)) = next_connection(&listener, "client", phases.wait_for(is_over)).await {
        let arrival = arrivals.take().await;
        hapax_host::task::spawn(serve((stream, from, arrival), Arc::clone(&shared), phases.clone()));
    }
}

async fn serve<S: Service>(
    stream: (TcpStream, SocketAddr, Arrival),
    shared: Arc<Shared<S>>,
    phases: watch::Receiver<Phase>,
) {
    let gauge = shared.metrics.connections("client");
    gauge.inc();
    shared.open.fetch_add(1, Ordering::AcqRel);
    connection::run(stream, &shared, phases).await;
    shared.open.fetch_sub(1, Ordering::AcqRel);
    gauge.dec();
}
