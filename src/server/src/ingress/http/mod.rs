//! The HTTP API: the protocol's verbs as JSON, for callers in any language.
//!
//! Contract: each verb has its own path, with the same guarantees as on the client port; the calls are processed by the
//! node in the same way. A 2xx status means continue, every other status means stop; `definite` shows whether a refused
//! call certainly had no effect. Input is parsed strictly, and refusals repeat nothing of it except member names
//! and the options of a route. Requests from web pages are refused. Everything is limited: connections, requests on each, their size and time, and
//! the total size of all of them. The API is available from the start of the process; calls are refused until the node
//! is serving.

mod answers;
mod batch;
mod body;
mod calls;
mod cluster_status;
mod connection_slots;
mod encoding;
#[cfg(test)]
mod flat_schemas;
mod flow_bodies;
mod intake;
mod listing;
mod middleware;
#[cfg(test)]
mod openapi;
mod rank;
mod requests;
mod revision_number;
mod serve;
mod shared_fields;
mod slow_work;
mod status_codes;
mod strict_json;
#[cfg(test)]
mod tests;
mod timeouts;
mod trace_context;
mod unread_calls;
mod waiters;

pub use answers::{Body as ReplyBody, Page, Witnessed};
pub use rank::Rank;
pub use serve::Port;

use crate::ingress::monitor::{self, Health};
use crate::security::{Identified, identify};
use crate::service::Service;
use crate::telemetry::meaning::Notable;
use crate::telemetry::metrics::Metrics;
use answers::WithStepKey;
use axum::Router;
use axum::extract::{Extension, Path, Request, State};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Version, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use body::Room;
use connection_slots::Connection;
use hapax_client::http_rules::{KeyPresence, SeenPlaces};
use hapax_core::{ErrorCode, Operation, Refusal, Tenant};
use hapax_host::env::Env;
use hapax_raft::base::call::Origin;
use hapax_raft::base::security::{Denied, Security};
use hapax_raft::base::served::Served;
use hyper::service::Service as _;
use hyper_util::service::TowerToHyperService;
use intake::Intake;
use requests::Verb;
use std::convert::Infallible;
use std::sync::Arc;
use trace_context::TraceContext;
use unread_calls::Sender;
use waiters::Waiters;

/// The node that the API serves.
pub trait Backend: Health {
    /// The service that processes calls; `None` while the node is not serving.
    fn service(&self) -> Option<Arc<dyn Service>>;
    /// Whether the node has more work than processor time.
    fn is_overloaded(&self) -> bool {
        false
    }
    /// The HTTP address of the other node that leads most shards, if there is one.
    fn http_leader(&self) -> Option<Arc<str>> {
        None
    }
    /// The rank of the cluster; `None` while the node is not serving.
    fn rank(&self) -> Option<Rank> {
        None
    }
    /// Counts a request that a middleware has brought, by its key.
    fn count_key(&self, _: &Tenant, _: &Operation, _: KeyPresence) {}
    /// Counts what was notable of such a request, for its [pair](hapax_core::Address::pair_bytes).
    fn count_notable(&self, _pair: &[u8], _: Notable) {}
    /// Counts such a request that passes without a key.
    fn count_without_key(&self, _pair: &[u8]) {}
    /// Counts a call that the API has refused itself. Its shard is not set.
    fn count_refused(&self, _: Served<'_>) {}
}

/// The state shared by all requests.
struct Api {
    backend: Arc<dyn Backend>,
    metrics: Arc<Metrics>,
    env: Env,
    room: Room,
    waiters: Waiters,
    intake: Intake,
    places: SeenPlaces,
    security: Arc<Security>,
    /// Whether only this machine can reach the port.
    is_local: bool,
}

impl Api {
    fn service(&self) -> Result<Arc<dyn Service>, Refusal> {
        let starting = || Refusal::definite(ErrorCode::Unavailable, "the node is not serving yet");
        self.backend.service().ok_or_else(starting)
    }

    /// The node as accessed by one caller.
    fn as_caller<'a>(
        &'a self,
        service: &'a dyn Service,
        caller: Identified,
        trace: TraceContext,
        version: Version,
    ) -> calls::Line<'a> {
        let waiters = (version < Version::HTTP_2).then_some(&self.waiters);
        calls::Line { service, caller, security: &self.security, trace, waiters }
    }

    /// Reads a request's body, and parses it where that holds up nothing else.
    async fn parse<T: Send + 'static>(
        self: &Arc<Self>,
        request: Request,
        (caller, trace): (&Identified, &TraceContext),
        parse: impl FnOnce(Sender<'_>, &str) -> Result<T, Refusal> + Send + 'static,
    ) -> Result<T, Refusal> {
        let is_of_holder = is_of_holder(&request);
        let body = self.room.read(request).await?;
        let text = body.text()?;
        if text.len() <= slow_work::INLINE_BYTES_MAX {
            return parse(Sender { api: self, caller, trace }, text);
        }

        let (api, caller, trace) = (Arc::clone(self), caller.clone(), trace.clone());
        let parse = move || parse(Sender { api: &api, caller: &caller, trace: &trace }, body.text()?);
        Box::pin(slow_work::run(true, is_of_holder, parse)).await?
    }

    /// Refuses an unauthenticated connection.
    fn deny(&self, connection: &Connection, refusal: &Refusal) -> Response {
        let peer = connection.peer.as_deref();
        let origin = Origin { from: connection.from, certificate: peer.map(|peer| peer.digest) };
        self.note_denied(peer.map_or("", |peer| &peer.identity.name), origin, refusal)
    }

    /// Refuses a request that an authenticated caller is not allowed to make.
    fn deny_caller(&self, caller: &Identified, refusal: &Refusal) -> Response {
        self.note_denied(caller.principal.as_str(), caller.origin(), refusal)
    }

    fn note_denied(&self, client: &str, origin: Origin, refusal: &Refusal) -> Response {
        let (Origin { from, certificate }, port) = (origin, Some(hapax_tls::Port::Http));
        self.security.denied(&Denied { client, certificate, from, port, ask: None, refusal });
        self.refuse(refusal)
    }

    /// Refuses a request that did not reach the node.
    fn refuse(&self, refusal: &Refusal) -> Response {
        self.metrics.operations.refused(refusal);
        self.room.respond(status_codes::refuse(refusal))
    }
}

/// Answers a request. Calls of verbs, the vast majority, bypass the router.
async fn answer(
    api: Arc<Api>,
    router: TowerToHyperService<Router>,
    connection: Arc<Connection>,
    mut request: Request,
) -> Result<Response, Infallible> {
    let shown = (connection.from, connection.peer.as_ref());
    let identified = identify(&api.security, shown, monitor::token(&request));
    if let Ok(caller) = &identified {
        request.extensions_mut().insert(caller.clone());
    }
    let uri = request.uri().clone();
    let Some(name) = uri.path().strip_prefix("/v1/") else { return router.call(request).await };
    let caller = match identified {
        Ok(caller) => caller,
        Err(refusal) => {
            body::skip(request).await;
            return Ok(api.deny(&connection, &refusal));
        }
    };
    let (version, over_limit) =
        (request.version(), connection.belongs_to(&caller.principal, &api.security).err());
    if name == "batch" && request.method() == Method::POST {
        // Only its body shows whether it has a holder's call.
        request.extensions_mut().insert(batch::OverLimit(over_limit.clone()));
    } else if let Some(refusal) = over_limit.as_ref().filter(|_| !is_of_holder(&request)) {
        let mut back_off = std::pin::pin!(api.intake.back_off());
        tokio::select! {
            () = body::skip(request) => back_off.await,
            () = &mut back_off => {}
        }
        return Ok(closing(api.refuse(refusal), version));
    }
    if is_of_web_page(request.headers()) || (api.is_local && monitor::is_rebound(request.headers())) {
        body::skip(request).await;
        return Ok(api.refuse(&Refusal::definite(ErrorCode::Forbidden, WEB_PAGE)));
    }
    let rank = api.backend.rank();
    if let Some(Err(refusal)) = rank.map(|rank| rank.check(request.headers())) {
        body::skip(request).await;
        return Ok(api.refuse(&refusal));
    }
    let verb = Verb::ALL.into_iter().find(|verb| verb.name() == name);
    let leader = api.backend.http_leader();
    let turn = match matches!(name, "claim" | "http/claim") {
        true => Some(api.intake.turn(api.backend.is_overloaded()).await),
        false => None,
    };
    if let Some(None) = turn {
        body::skip(request).await;
        return Ok(api.refuse(&hapax_client::throttle::refusal()));
    }

    let served = async {
        match verb.filter(|_| request.method() == Method::POST) {
            Some(verb) => Ok(one(Arc::clone(&api), verb, caller, request).await),
            None => router.call(request).await,
        }
    };
    let mut response = match turn.flatten() {
        Some(turn) => turn.run(served).await?,
        None => served.await?,
    };
    if let Some(leader) = leader.and_then(|addr| HeaderValue::from_str(&addr).ok()) {
        response.headers_mut().insert(LEADER, leader);
    }
    rank.inspect(|rank| rank.add_to(response.headers_mut()));
    let is_surplus =
        over_limit.is_some() || (response.status() == StatusCode::CONFLICT && api.waiters.is_crowded());
    Ok(if is_surplus { closing(response, version) } else { response })
}

/// Whether a request extends or ends a claim. Overload refuses these last.
fn is_of_holder(request: &Request) -> bool {
    matches!(
        request.uri().path(),
        "/v1/renew" | "/v1/step" | "/v1/complete" | "/v1/release" | "/v1/http/end" | "/v1/http/release"
    )
}

/// Frees an HTTP/1 connection after this response.
fn closing(mut response: Response, version: Version) -> Response {
    if version < Version::HTTP_2 {
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

/// The header that names the node whose answers need less forwarding.
const LEADER: HeaderName = HeaderName::from_static("hapax-leader");

/// The error for both kinds of request that a web page could send.
const WEB_PAGE: &str =
    "requests from web pages are refused, and so are requests with a public Host name on a loopback address";

/// Whether a browser sent the request for a web page. Without authentication, any page that a user opens could call a
/// local port.
fn is_of_web_page(headers: &HeaderMap) -> bool {
    headers.contains_key(header::ORIGIN) || headers.contains_key("sec-fetch-site")
}

/// The paths.
fn router(api: Arc<Api>) -> Router {
    let verb = |router: Router<Arc<Api>>, verb: Verb| {
        let serve = move |State(api): State<Arc<Api>>,
                          Extension(caller): Extension<Identified>,
                          request: Request| { one(api, verb, caller, request) };
        router.route(&format!("/v1/{}", verb.name()), post(serve))
    };
    let of_middleware = |router: Router<Arc<Api>>, (call, path)| {
        let serve =
            move |State(api), Extension(caller), request| middleware::serve(api, call, caller, request);
        router.route(path, post(serve))
    };
    let router = Verb::ALL.into_iter().fold(Router::new(), verb);
    middleware::Call::ALL
        .into_iter()
        .fold(router, of_middleware)
        .route("/v1/batch", post(batch::serve))
        .route("/v1/records", get(listing::serve))
        .route("/v1/flows", get(listing::serve))
        .route("/v1/status", get(cluster_status::serve))
        .route("/openapi.json", get(show_openapi))
        .route("/hapax/problems/{name}", get(explain))
        .route("/healthz", get(|| async { "ok\n" }))
        .route("/readyz", get(show_ready))
        .fallback(|State(api): State<Arc<Api>>, request: Request| async move {
            body::skip(request).await;
            refuse_path(&api, "not_found", 404)
        })
        .method_not_allowed_fallback(|State(api): State<Arc<Api>>, request: Request| async move {
            body::skip(request).await;
            refuse_path(&api, "method_not_allowed", 405)
        })
        .with_state(api)
}

/// Handles one call.
async fn one(api: Arc<Api>, verb: Verb, caller: Identified, request: Request) -> Response {
    let (trace, version) = (TraceContext::of(request.headers()), request.version());
    let read = move |sender: Sender<'_>, text: &str| {
        let env = &sender.api.env;
        sender.read(verb.name(), text, |members| verb.read(members, &|| env.nonce(), env.clock.wall_ms()))
    };
    let asked = async {
        let asked = api.parse(request, (&caller, &trace), read).await?;
        Ok((api.service()?, asked))
    };
    match asked.await {
        Ok((service, asked)) => {
            let subject = WithStepKey::subject(&asked.request.ask);
            let answer = calls::answer(
                &api.as_caller(&*service, caller, trace, version),
                asked.request,
                asked.wait_ms,
            )
            .await;
            api.room.respond(
                status_codes::render(&answer, false).with(&WithStepKey::of(subject.as_ref(), &answer.reply)),
            )
        }
        Err(refusal) => api.refuse(&refusal),
    }
}

fn refuse_path(api: &Api, name: &'static str, status: u16) -> Response {
    api.room.respond(status_codes::refuse_path(name, status))
}

/// Serves the document from the documentation. A test compares it with the body types, so the program does not need the
/// code that generates it.
async fn show_openapi() -> Response {
    let document = include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/openapi.json"));
    ([(header::CONTENT_TYPE, "application/json")], document).into_response()
}

/// Shows whether the node is ready; the reasons are shown only to clients with the monitor role.
async fn show_ready(State(api): State<Arc<Api>>, caller: Option<Extension<Identified>>) -> Response {
    let access = api.security.access();
    let shows_reasons = caller.is_some_and(|caller| access.check_monitor(&caller.principal).is_ok());
    monitor::ready(&*api.backend, shows_reasons)
}

/// Explains a problem to people.
async fn explain(State(api): State<Arc<Api>>, Path(name): Path<String>) -> Response {
    match status_codes::find(&name) {
        Some(kind) => {
            let text = format!("{}: {}\n\n{}\n", kind.name, kind.title, kind.advice);
            (StatusCode::OK, text).into_response()
        }
        None => refuse_path(&api, "not_found", 404),
    }
}
