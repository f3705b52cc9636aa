//! Dispatches one request: it is refused, protected by its route, answered with the page of a problem, or forwarded
//! unprotected.

use super::config::GatewayConfig;
use super::forwarded_headers;
use super::metrics::GatewayMetrics;
use super::proxy::Proxy;
use super::refusal_format::RefusalFormat;
use super::route_config::RouteConfig;
use super::routes::{Choice, Routes};
use super::serve::ConnectionSlot;
use anyhow::{Context as _, anyhow};
use axum::body::Bytes;
use axum::http::header::{CONTENT_TYPE, EXPECT, ORIGIN};
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue, Method, Request, Response, StatusCode};
use hapax_client::Client;
use hapax_client::layer::{Body, Handled, Origins, PROBLEMS_PATH, Problem, explain, reformat};
use http_body_util::{BodyExt as _, Limited};
use hyper::body::Incoming;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::timeout;
use tower_service::Service as _;

/// The time limit for reading the body of a refused request.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(5);
/// How much of that body is read, bytes.
const DISCARD_BYTES_MAX: usize = 16 << 20;

/// Dispatches requests to the routes.
pub(super) struct Front {
    routes: Routes,
    key_headers: Vec<HeaderName>,
    proxy: Proxy,
    origins: Origins,
    refusal: Option<RefusalFormat>,
    pub(super) metrics: Arc<GatewayMetrics>,
    /// Asks the longest-waiting connection to yield.
    pub(super) crowded: Notify,
    /// The time limit for an idle client, and for the head of a request.
    pub(super) idle: std::time::Duration,
}

impl Front {
    /// The front of a valid configuration.
    pub(super) fn new(
        config: &GatewayConfig,
        client: &Client,
        metrics: &Arc<GatewayMetrics>,
    ) -> anyhow::Result<Self> {
        let proxy = Proxy::new(config.authority().context("backend: is not http://HOST:PORT")?);
        let refusal = config.refusal.as_deref().map(RefusalFormat::parse).transpose();
        Ok(Self {
            routes: Routes::new(config, client, &proxy, metrics)?,
            key_headers: config
                .routes
                .iter()
                .flat_map(RouteConfig::rules)
                .flat_map(|it| it.key_headers())
                .collect(),
            proxy,
            origins: Origins::new(&config.origins)?,
            refusal: refusal.map_err(|why| anyhow!("refusal: {why}"))?,
            metrics: Arc::clone(metrics),
            crowded: Notify::new(),
            idle: std::time::Duration::from_millis(config.limits.idle_ms),
        })
    }

    pub(super) async fn answer(
        &self,
        request: Request<Incoming>,
        slot: Arc<ConnectionSlot>,
    ) -> Response<Body> {
        let origin = request.headers().get(ORIGIN).cloned();
        let mut answer = self.dispatch(request, slot).await;
        if let Some(format) = &self.refusal {
            reformat(&mut answer, |problem| format.render(problem));
        }
        self.origins.allow(origin.as_ref(), &mut answer);
        answer
    }

    async fn dispatch(&self, mut request: Request<Incoming>, slot: Arc<ConnectionSlot>) -> Response<Body> {
        let client_side = hyper::upgrade::on(&mut request);
        let (mut parts, body) = request.into_parts();
        let wishes = match forwarded_headers::take(&mut parts, &self.key_headers) {
            Ok(wishes) => wishes,
            Err(problem) => {
                self.metrics.request("malformed");
                return problem.into_response();
            }
        };
        if let Some(page) = page_of(&parts) {
            return page;
        }
        match self.routes.choose(&parts).await {
            // The request's body is read completely, so it cannot switch to another protocol.
            Ok(Choice::Protect(service)) => {
                let answering = service.clone().call(Request::from_parts(parts, body));
                answering.await.unwrap_or_else(|never| match never {})
            }
            Ok(Choice::Pass) => {
                self.metrics.request("passed");
                self.proxy.pass(Request::from_parts(parts, Body::new(body)), &wishes, client_side, slot).await
            }
            Ok(Choice::Unmatched) => {
                tracing::warn!(method = %parts.method, path = parts.uri.path(), "a request with a key matches no route");
                self.metrics.request(Handled::Refused.name());
                let title = "the request has a key, but its method and path are not protected";
                refuse(Problem::new(StatusCode::BAD_REQUEST, "unmatched", title), &parts, body).await
            }
            Err(problem) => {
                self.metrics.request(Handled::Unavailable.name());
                refuse(problem, &parts, body).await
            }
        }
    }
}

/// Reads the body before it refuses: closing a connection with unread bytes resets it, which may lose the refusal.
async fn refuse(problem: Problem, request: &Parts, body: Incoming) -> Response<Body> {
    // A client that sent `Expect` has not sent its body.
    if !request.headers.contains_key(EXPECT) {
        let mut body = Limited::new(body, DISCARD_BYTES_MAX);
        let discarding = async { while let Some(Ok(_)) = body.frame().await {} };
        let _refused_either_way = timeout(DISCARD_TIMEOUT, discarding).await;
    }
    problem.into_response()
}

/// The page that the `type` of a problem links to, if the request asks for one.
fn page_of(request: &Parts) -> Option<Response<Body>> {
    let is_read = [Method::GET, Method::HEAD].contains(&request.method);
    let name = request.uri.path().strip_prefix(PROBLEMS_PATH).filter(|_| is_read)?;
    let Some(text) = explain(name) else {
        return Some(
            Problem::new(StatusCode::NOT_FOUND, "not_found", "no problem has this name").into_response(),
        );
    };
    let mut page = Response::new(Bytes::from(format!("{name}\n\n{text}\n")).into());
    page.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    Some(page)
}
