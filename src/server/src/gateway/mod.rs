//! `hapax gateway`: an idempotency proxy for an HTTP service that needs no changes.
//!
//! Contract: the gateway is the client crate's layer ([`hapax_client::layer`]) around a proxy. Requests that match a
//! route or bring a key run once for each key; all others pass through. It is a separate process and an ordinary client: it stores
//! nothing, so a restart loses nothing, and requests that it aborts are in doubt in the cluster. A panic ends one
//! request, not the process, because that would leave all running requests in doubt.

mod body_timeout;
mod caller;
mod config;
mod dispatch;
mod forwarded_headers;
pub mod imported;
mod metrics;
mod path_spellings;
mod proxy;
mod refusal_format;
mod route_config;
mod route_match;
mod routes;
mod serve;
#[cfg(test)]
mod tests;

pub use caller::CallerConfig;
pub use config::{GatewayConfig, GatewayLimits, load};
pub use route_config::{KeyRule, RouteConfig, SecretConfig, Unavailable};

use crate::ingress::monitor::{self, HttpLimits};
use crate::process::file_budget::affordable;
use crate::process::logging;
use crate::process::signals::on_signals;
use anyhow::Context as _;
use dispatch::Front;
use hapax_client::{Client, ClientConfig, fingerprint};
use hapax_host::net::TcpListener;
use metrics::{GatewayHealth, GatewayMetrics};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout_at};

/// How soon an unresponsive node is skipped: three can be tried within the time of one call.
const NODE_ANSWER_TIMEOUT: Duration = Duration::from_millis(700);
/// How often the cluster's availability is checked.
const CLUSTER_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The time limit for one check.
const CLUSTER_CHECK_TIMEOUT: Duration = Duration::from_secs(2);
/// The limits for the metrics and health port.
const METRICS_LIMITS: HttpLimits = HttpLimits { connections: 64, connection: Duration::from_secs(5) };
/// The maximum number of aborted requests whose keys are logged; more are only counted.
const LOGGED_KEYS_MAX: usize = 1000;

/// Runs a gateway until it is stopped by SIGTERM, SIGINT or, with `end_with_stdin`, the end of standard input. Blocks.
///
/// # Errors
/// The reason why it could not start, with the invalid field.
pub fn run(config: &GatewayConfig, end_with_stdin: bool) -> anyhow::Result<()> {
    let _flushed_at_the_end = logging::start(&config.log)?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().thread_name("hapax").build();
    let runtime = runtime.context("cannot start the runtime")?;
    let ended = runtime.block_on(async {
        let stop = on_signals(end_with_stdin)?;
        let gateway = Gateway::start(config).await?;
        stop.raised().await;
        gateway.leave(config.leave()).await;
        gateway.stop(config.drain()).await;
        Ok(())
    });
    runtime.shutdown_background();
    ended
}

/// A running gateway.
struct Gateway {
    client: Client,
    health: Arc<GatewayHealth>,
    stop: watch::Sender<bool>,
    /// All permits are available when no connection is open.
    slots: Arc<Semaphore>,
    connections: u32,
    tasks: [JoinHandle<()>; 3],
}

impl Gateway {
    async fn start(config: &GatewayConfig) -> anyhow::Result<Self> {
        let taken = |field: &str, address: &str| format!("{field}: cannot listen on {address}");
        // The connections use options that only real sockets have.
        let port = tokio::net::TcpListener::bind(&config.listen).await;
        let port = port.with_context(|| taken("listen", &config.listen))?;
        let figures = TcpListener::bind(&config.metrics).await;
        let figures = figures.with_context(|| taken("metrics", &config.metrics))?;
        // Each connection needs a file descriptor for its backend, and so does each request whose client has gone.
        let connections = affordable(config.limits.connections, 3);
        let client = Client::connect_later(client_config(config, connections)).context("cluster")?;
        let metrics = Arc::new(GatewayMetrics::new().context("metrics")?);
        let health = Arc::new(GatewayHealth {
            client: client.clone(),
            is_stopping: AtomicBool::new(false),
            is_cluster_away: AtomicBool::new(false),
        });
        let slots = Arc::new(Semaphore::new(usize::try_from(connections).unwrap_or(Semaphore::MAX_PERMITS)));
        let (stop, stopped) = watch::channel(false);
        let front = Arc::new(Front::new(config, &client, &metrics)?);
        let serving = monitor::serve(
            figures,
            METRICS_LIMITS,
            hapax_raft::base::security::Security::open(),
            Arc::clone(&metrics),
            Arc::clone(&health),
            std::future::pending(),
        );
        let tasks = [
            hapax_host::task::spawn(serve::accept(port, front, Arc::clone(&slots), stopped)),
            hapax_host::task::spawn(serving),
            hapax_host::task::spawn(watch_cluster(Arc::clone(&health))),
        ];
        tracing::info!(listen = config.listen, backend = config.backend, "serving");
        Ok(Self { client, health, stop, slots, connections, tasks })
    }

    /// Reports that the gateway is not ready, and continues to serve for `span`.
    async fn leave(&self, span: Duration) {
        self.health.is_stopping.store(true, Ordering::Relaxed);
        if !span.is_zero() {
            tracing::info!(?span, "no longer ready; stopping after this time");
            sleep(span).await;
        }
    }

    /// Stops gracefully: accepts no further requests, and lets running ones continue for `patience`.
    async fn stop(self, patience: Duration) {
        let until = Instant::now() + patience;
        tracing::info!("stopping");
        self.stop.send_replace(true);
        // The port closes first; then every connection returns its permit.
        let all_closed = self.slots.acquire_many(self.connections);
        if timeout_at(until, all_closed).await.is_err() {
            tracing::warn!("some connections did not close in time");
        }
        // Requests whose client has gone still run.
        let cut_off = self.client.drain(until.saturating_duration_since(Instant::now())).await;
        if cut_off > 0 {
            tracing::warn!(requests = cut_off, "aborted these requests: their keys will be in doubt");
            for address in self.client.executions().iter().take(LOGGED_KEYS_MAX) {
                let (tenant, operation) = (address.tenant(), address.operation());
                tracing::warn!(tenant, operation, key_sha256 = hash(address.key()), "aborted request");
            }
        }
        self.tasks.iter().for_each(JoinHandle::abort);
        tracing::info!("stopped");
    }
}

fn client_config(config: &GatewayConfig, connections: u32) -> ClientConfig {
    ClientConfig {
        name: "hapax gateway".to_owned(),
        security: config.security.clone(),
        open: config.open,
        attempt_timeout: NODE_ANSWER_TIMEOUT,
        connect_timeout: NODE_ANSWER_TIMEOUT,
        max_executions: usize::try_from(connections).unwrap_or(usize::MAX),
        ..ClientConfig::from_list(&config.cluster)
    }
}

/// Periodically checks whether the cluster answers, and logs changes.
async fn watch_cluster(health: Arc<GatewayHealth>) {
    let client = health.client.within(CLUSTER_CHECK_TIMEOUT);
    loop {
        let looked = client.refresh_table().await;
        let was_away = health.is_cluster_away.swap(looked.is_err(), Ordering::Relaxed);
        match looked {
            Err(error) if !was_away => tracing::warn!(%error, "the cluster does not answer"),
            Ok(_) if was_away => tracing::info!("the cluster answers again"),
            _ => {}
        }
        sleep(CLUSTER_CHECK_INTERVAL).await;
    }
}

/// The first 16 digits of a key's SHA-256: enough to identify it without revealing it.
fn hash(key: &[u8]) -> String {
    hex::encode(&fingerprint::bytes(key).digest[..8])
}
