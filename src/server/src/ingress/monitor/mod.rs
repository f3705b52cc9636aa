//! Metrics and health over HTTP: `/metrics`, `/healthz`, `/readyz`; on a node also its page, and nothing else.
//!
//! Contract: it is served from the start of the process, so that a node that waits for others can report that.
//! Connections are limited in number and duration, whatever the client does. On a node with security, every client can
//! see whether it is ready, but only monitors see the reasons and the metrics.

mod page;
mod serve;
#[cfg(test)]
mod tests;

pub(crate) use serve::{is_rebound, token};

use crate::telemetry::metrics::{Families, Metrics};
use axum::Router;
use axum::extract::{Extension, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use futures_util::future::BoxFuture;
use hapax_core::{Blob, ErrorCode, Refusal};
use hapax_host::net::TcpListener;
use hapax_raft::base::security::Security;
use prometheus::IntGauge;
use serve::Sender;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

/// The health of a process.
pub trait Health: Send + Sync + 'static {
    /// The reasons why the node is not ready to serve; empty if it is.
    fn not_ready(&self) -> Vec<String>;
    /// Conditions that an operator should check although the node is serving.
    fn notes(&self) -> Vec<String>;
    /// Gauges that are read on request.
    fn levels(&self) -> Families;
    /// Whether the process has a page.
    fn has_page(&self) -> bool {
        false
    }
    /// The state of the cluster as JSON without keys, or why there is none.
    fn state(&self) -> BoxFuture<'_, Result<Blob, String>> {
        Box::pin(std::future::ready(Err("this process has no page".to_owned())))
    }
}

/// The counters of a process.
pub trait Figures: Send + Sync + 'static {
    /// The gauge of open connections of a kind.
    fn connections(&self, kind: &'static str) -> IntGauge;
    /// Renders everything as text, including `levels`.
    ///
    /// # Errors
    /// If a family is inconsistent.
    fn render(&self, levels: Families) -> Result<String, prometheus::Error>;
}

impl Figures for Metrics {
    fn connections(&self, kind: &'static str) -> IntGauge {
        Self::connections(self, kind)
    }

    fn render(&self, levels: Families) -> Result<String, prometheus::Error> {
        Self::render(self, levels)
    }
}

/// The limits of the port.
#[derive(Clone, Copy, Debug)]
pub struct HttpLimits {
    /// The maximum number of connections; more wait to be accepted.
    pub connections: usize,
    /// The maximum duration of a connection.
    pub connection: Duration,
}

/// The text format's media type.
const METRICS_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Serves until `stop` completes.
pub async fn serve<H: Health, F: Figures>(
    listener: TcpListener,
    limits: HttpLimits,
    security: Arc<Security>,
    metrics: Arc<F>,
    health: Arc<H>,
    stop: impl Future<Output = ()> + Send + 'static,
) {
    let open = metrics.connections("http");
    let mut router = Router::new()
        .route("/metrics", get(show_metrics::<H>))
        .route("/healthz", get(|| async { "ok\n" }))
        .route("/readyz", get(show_ready::<H>));
    let mut guarded: &[&str] = &["/metrics"];
    if health.has_page() {
        router = router.route("/", get(page::show_page)).route(page::STATE_PATH, get(page::show_state::<H>));
        guarded = &["/metrics", page::STATE_PATH];
    }
    let is_local = listener.local_addr().is_ok_and(|address| address.ip().is_loopback());
    let checks_host = is_local && security.tls().is_none();
    let routes =
        serve::Routes { router: router.with_state(Shared { metrics, health }), guarded, checks_host };
    serve::serve(listener, limits, security, (routes, open), stop).await;
}

struct Shared<H> {
    metrics: Arc<dyn Figures>,
    health: Arc<H>,
}

impl<H> Clone for Shared<H> {
    fn clone(&self) -> Self {
        Self { metrics: Arc::clone(&self.metrics), health: Arc::clone(&self.health) }
    }
}

async fn show_metrics<H: Health>(
    State(shared): State<Shared<H>>,
    Extension(sender): Extension<Sender>,
) -> Response {
    if let Err(refusal) = sender.0 {
        return refuse(&refusal);
    }
    match shared.metrics.render(shared.health.levels()) {
        Ok(text) => ([(header::CONTENT_TYPE, METRICS_TYPE)], text).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n")).into_response(),
    }
}

async fn show_ready<H: Health>(
    State(shared): State<Shared<H>>,
    Extension(sender): Extension<Sender>,
) -> Response {
    ready(&*shared.health, sender.0.is_ok())
}

/// A refusal as one line of text.
fn refuse(refusal: &Refusal) -> Response {
    let status = match refusal.code {
        ErrorCode::Forbidden => StatusCode::FORBIDDEN,
        _ => StatusCode::UNAUTHORIZED,
    };
    (status, format!("{}\n", refusal.text)).into_response()
}

/// Whether the node is ready: 200 or 503, with details if `shows_reasons`.
pub(crate) fn ready<H: Health + ?Sized>(health: &H, shows_reasons: bool) -> Response {
    let reasons = health.not_ready();
    if !shows_reasons {
        let is_ready = reasons.is_empty();
        let status = if is_ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
        return (status, if is_ready { "ready\n" } else { "not ready\n" }).into_response();
    }
    if reasons.is_empty() {
        let notes = health.notes().into_iter().map(|note| format!("note: {note}\n"));
        return format!("ready\n{}", notes.collect::<String>()).into_response();
    }
    (StatusCode::SERVICE_UNAVAILABLE, format!("not ready\n{}\n", reasons.join("\n"))).into_response()
}
