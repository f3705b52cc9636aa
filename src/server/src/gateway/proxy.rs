//! The connection to the backend: forwards one request and returns its answer.
//!
//! Contract: it never fails. If the backend does not answer, it answers itself: 503 if nothing was sent, which releases
//! the key of a protected request, and 502 if something was, which leaves the key in doubt. Nothing is sent twice.

use super::body_timeout::TimedBody;
use super::forwarded_headers::{self, OUTCOME, TOKEN, Wishes};
use super::serve::ConnectionSlot;
use axum::http::header::{CONNECTION, EXPECT, UPGRADE};
use axum::http::uri::{Authority, PathAndQuery, Scheme};
use axum::http::{HeaderValue, Request, Response, StatusCode, Uri, Version};
use hapax_client::Execution;
use hapax_client::layer::{Body, Problem};
use hyper::upgrade::OnUpgrade;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::{Client, Error};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use std::convert::Infallible;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tower_service::Service;

/// The most headers of a request or an answer. An answer that cannot be read leaves its key in doubt.
pub(super) const HEADERS_MAX: usize = 1_000;
/// The time limit for connecting to the backend.
const BACKEND_CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Connections are reused only within this time. Backends close idle connections after some seconds; a request sent at
/// that moment would leave its key in doubt although nothing happened.
const POOL_IDLE_TIMEOUT: Duration = Duration::from_secs(1);
/// The keep-alive interval: a backend that misses several probes is considered gone.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(15);

/// A backend; cheap to clone.
#[derive(Clone, Debug)]
pub(super) struct Proxy {
    client: Client<HttpConnector, Body>,
    backend: Authority,
}

impl Proxy {
    pub(super) fn new(backend: Authority) -> Self {
        let mut connector = HttpConnector::new();
        connector.set_connect_timeout(Some(BACKEND_CONNECT_TIMEOUT));
        connector.set_nodelay(true);
        connector.set_keepalive(Some(KEEPALIVE_INTERVAL));
        connector.set_keepalive_interval(Some(KEEPALIVE_INTERVAL));
        let mut builder = Client::builder(TokioExecutor::new());
        builder
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(POOL_IDLE_TIMEOUT)
            .http1_max_headers(HEADERS_MAX);
        Self { client: builder.build(connector), backend }
    }

    /// Forwards an unprotected request. An upgrade creates a tunnel, which keeps its `slot`.
    pub(super) async fn pass(
        &self,
        mut request: Request<Body>,
        wishes: &Wishes,
        client_side: OnUpgrade,
        slot: Arc<ConnectionSlot>,
    ) -> Response<Body> {
        wishes.put(request.headers_mut());
        let request = request.map(|body| Body::new(TimedBody::new(body)));
        let mut answer = self.send(request, wishes.upgrade.is_some()).await;
        answer.headers_mut().remove(OUTCOME);
        if answer.status() == StatusCode::SWITCHING_PROTOCOLS {
            hapax_host::task::spawn(tunnel(client_side, hyper::upgrade::on(&mut answer), slot));
        }
        answer
    }

    async fn send(&self, mut request: Request<Body>, may_switch: bool) -> Response<Body> {
        let Some(target) = self.target(request.uri()) else {
            return Problem::new(StatusCode::BAD_REQUEST, "invalid", "the target is malformed")
                .into_response();
        };
        *request.uri_mut() = target;
        // The client was already asked to continue when its body was first read.
        request.headers_mut().remove(EXPECT);
        *request.version_mut() = Version::HTTP_11;
        let mut answer = match self.client.request(request).await {
            Ok(answer) => answer,
            Err(error) => return failed(&error),
        };
        *answer.version_mut() = Version::HTTP_11;
        let protocol = answer.headers().get(UPGRADE).cloned();
        forwarded_headers::strip_answer(answer.headers_mut());
        if answer.status() == StatusCode::SWITCHING_PROTOCOLS {
            let Some(protocol) = protocol.filter(|_| may_switch) else {
                let title = "the backend switched to another protocol without being asked";
                return in_doubt(title);
            };
            answer.headers_mut().insert(UPGRADE, protocol);
            answer.headers_mut().insert(CONNECTION, HeaderValue::from_static("upgrade"));
        }
        answer.map(Body::new)
    }

    fn target(&self, uri: &Uri) -> Option<Uri> {
        let path = uri.path_and_query().cloned().unwrap_or_else(|| PathAndQuery::from_static("/"));
        let builder = Uri::builder().scheme(Scheme::HTTP).authority(self.backend.clone());
        builder.path_and_query(path).build().ok()
    }
}

/// Forwards a protected request.
impl Service<Request<Body>> for Proxy {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Pin<Box<dyn Future<Output = Result<Response<Body>, Infallible>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let run = request.extensions_mut().remove::<Execution>();
        if let Some(token) = run.map(|run| run.token()).filter(|token| !token.is_none()) {
            request.headers_mut().insert(TOKEN, HeaderValue::from(token.as_u64()));
        }
        let proxy = self.clone();
        Box::pin(async move { Ok(proxy.send(request, false).await) })
    }
}

/// The answer if the backend gave none.
fn failed(error: &Error) -> Response<Body> {
    if error.is_connect() {
        tracing::warn!(error = error as &dyn std::error::Error, "the backend cannot be reached");
        let title = "the backend cannot be reached";
        let problem =
            Problem::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", title).retry_after_ms(1000);
        return stating("release", problem);
    }
    tracing::warn!(error = error as &dyn std::error::Error, "the backend did not answer");
    in_doubt("the backend did not answer")
}

fn in_doubt(title: &str) -> Response<Body> {
    stating("in_doubt", Problem::new(StatusCode::BAD_GATEWAY, "unavailable", title).indefinite())
}

/// An answer of the proxy itself states its outcome: what a route says about a status applies only to the backend's.
fn stating(outcome: &'static str, problem: Problem) -> Response<Body> {
    let mut answer = problem.into_response();
    answer.headers_mut().insert(OUTCOME, HeaderValue::from_static(outcome));
    answer
}

/// Copies data in both directions until both sides have ended.
async fn tunnel(client_side: OnUpgrade, backend_side: OnUpgrade, slot: Arc<ConnectionSlot>) {
    let ended = match tokio::try_join!(client_side, backend_side) {
        Ok((client, backend)) => {
            tokio::io::copy_bidirectional(&mut TokioIo::new(client), &mut TokioIo::new(backend))
                .await
                .map(drop)
        }
        Err(error) => Err(std::io::Error::other(error)),
    };
    if let Err(error) = ended {
        tracing::debug!(%error, "an upgraded connection broke off");
    }
    drop(slot);
}
