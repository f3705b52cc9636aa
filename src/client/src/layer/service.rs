//! The layer's service: handles a request from its arrival to the first byte of its response.

use super::body::{Body, BoxError, discard, read_request};
use super::claim::{CALL_TIMEOUT, Claim};
use super::memory::Share;
use super::report::{Handled, Reporter};
use super::run::{Pending, Ran, Replies, run};
use super::{CallerOf, Settings, Watch, reformat};
use crate::client::Client;
use crate::env::{self, Instant};
use crate::execute::{Executed, Fresh, OwnClaim, is_outage, stored};
use crate::http_rules::calls::look_up;
use crate::http_rules::decide::Decision;
use crate::http_rules::fingerprint::Target;
use crate::http_rules::problem::{Problem, retry_after};
use crate::http_rules::redirect::Redirect;
use crate::http_rules::{Place, grpc, key, method, outcome, replay};
use bytes::Bytes;
use futures_util::future::{Either, select};
use hapax_core::limits::RESULT_BYTES;
use hapax_core::{Address, Key, StateKind, Tenant, TraceParent};
use http::header::{ACCEPT_ENCODING, EXPECT, ORIGIN, RETRY_AFTER};
use http::request::Parts;
use http::{HeaderMap, Method, Request, Response, StatusCode};
use std::convert::Infallible;
use std::future::Future;
use std::pin::{Pin, pin};
use std::sync::{Arc, Once};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::sync::oneshot;
use tower_service::Service;

/// The time limit for reading the rest of a refused request.
const DISCARD_BODY_TIMEOUT: Duration = Duration::from_secs(5);

/// A service whose keyed requests run once; created by [`IdempotencyLayer`](super::IdempotencyLayer).
///
/// The inner service finds its [`Execution`](crate::Execution) (fencing token, checkpoint) in the request's extensions.
/// It does not see `Accept-Encoding`, because its response is stored for other clients, too.
#[derive(Clone)]
pub struct Idempotency<S> {
    inner: S,
    shared: Arc<Shared>,
    /// The rules for the methods that the layer does not name, if they are not its own.
    other_methods: Option<Arc<Shared>>,
}

/// The state shared by all clones of a service.
pub(super) struct Shared {
    pub(super) settings: Settings,
    caller: CallerOf,
    /// The warning of a policy that forgets a webhook's ids too soon.
    short_retention: Once,
}

/// How a layer protects a request, by its method.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Protection {
    /// As its route says.
    Full,
    /// Only if it brings a key.
    WithKey,
}

/// A protected request whose body was read.
struct Keyed {
    claim: Claim,
    body: Bytes,
    /// Memory reserved for the response.
    share: Share,
}

impl<S> Idempotency<S> {
    pub(super) fn new(inner: S, settings: Settings, caller: CallerOf) -> Self {
        let share = |settings| {
            Arc::new(Shared { settings, caller: Arc::clone(&caller), short_retention: Once::new() })
        };
        Self { inner, other_methods: settings.for_other_methods().map(share), shared: share(settings) }
    }

    /// Whether the key of `request` is in use in this service's operation: running, in doubt or done. For requests that
    /// move to another operation, whose retries must still reach the first.
    ///
    /// # Errors
    /// The refusal for the client if the cluster does not answer.
    pub async fn has_key_of(&self, request: &Parts) -> Result<bool, Problem> {
        let (Some(Ok(Some(key))), Ok(tenant)) =
            (self.shared.key_in_head(Protection::Full, request), self.shared.tenant_of(request))
        else {
            return Ok(false);
        };
        let address = Address::new(&tenant, &self.shared.settings.operation, &key);
        let view = look_up(&self.shared.client_for(trace_of(&request.headers)), &address).await;
        let view = view.map_err(|error| Problem::not_claimed(&error))?;
        Ok(!matches!(view.state, StateKind::Absent | StateKind::Open))
    }
}

impl<S: std::fmt::Debug> std::fmt::Debug for Idempotency<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let settings = &self.shared.settings;
        f.debug_struct("Idempotency").field("inner", &self.inner).field("settings", settings).finish()
    }
}

impl<S, Q, R> Service<Request<Q>> for Idempotency<S>
where
    S: Service<Request<Body>, Response = Response<R>> + Clone + Send + 'static,
    S::Future: Send + 'static,
    S::Error: Send + 'static,
    Q: http_body::Body<Data = Bytes> + Send + 'static,
    Q::Error: Into<BoxError>,
    R: http_body::Body<Data = Bytes> + Send + 'static,
    R::Error: Into<BoxError>,
{
    type Response = Response<Body>;
    type Error = S::Error;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Self::Error>> + Send>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Q>) -> Self::Future {
        // The polled service is ready; its clone may not be.
        let clone = self.inner.clone();
        let mut ready = std::mem::replace(&mut self.inner, clone);
        let inner = move |request| {
            let answer = ready.call(request);
            async move { Ok(answer.await?.map(Body::new)) }
        };
        let (parts, body) = request.into_parts();
        let is_other = |_: &_| self.shared.protection_of(&parts) == Some(Protection::WithKey);
        let shared = Arc::clone(self.other_methods.as_ref().filter(is_other).unwrap_or(&self.shared));
        let request = Request::from_parts(parts, Body::new(body));
        Box::pin(async move {
            let origin = request.headers().get(ORIGIN).cloned();
            let mut answer = Arc::clone(&shared).answer(inner, request).await?;
            if let Some(format) = &shared.settings.refusal {
                reformat(&mut answer, &**format);
            }
            shared.settings.origins.allow(origin.as_ref(), &mut answer);
            Ok(answer)
        })
    }
}

impl Shared {
    pub(super) fn now(&self) -> Instant {
        self.settings.client.env().now()
    }

    pub(super) fn watch(&self) -> Option<&Watch> {
        self.settings.watch.as_ref()
    }

    /// The client for the calls of one request. Without a `traceparent` they belong to the current span, if any.
    fn client_for(&self, header: Option<TraceParent>) -> Client {
        let client = &self.settings.client;
        client.within(CALL_TIMEOUT).with_trace(header.or_else(|| client.trace.parent(None)))
    }

    async fn answer<F, E>(
        self: Arc<Self>,
        inner: impl FnOnce(Request<Body>) -> F + Send + 'static,
        request: Request<Body>,
    ) -> Result<Response<Body>, E>
    where
        F: Future<Output = Result<Response<Body>, E>> + Send + 'static,
        E: Send + 'static,
    {
        let (mut parts, mut body) = request.into_parts();
        let Some(protection) = self.protection_of(&parts) else {
            return pass(inner, Request::from_parts(parts, body)).await;
        };
        let mut report = Reporter::new(&self);
        if self.is_unprotectable(&parts) && !self.has_key_header(&parts) {
            report.handled(Handled::Grpc);
            return pass(inner, Request::from_parts(parts, body)).await;
        }
        match self.prepare(protection, &mut parts, &mut body, &mut report).await {
            Ok(Some(keyed)) => self.run_once(inner, parts, keyed, report).await,
            Ok(None) => {
                report.handled(Handled::WithoutKey);
                self.note_places(self.settings.route.key_place(false).into_iter().collect(), &mut report);
                pass(inner, Request::from_parts(parts, body)).await
            }
            Err(problem) => {
                report.refused(&problem);
                // A client that sent `Expect` has not sent its body.
                if !parts.headers.contains_key(EXPECT) {
                    discard(&mut body, env::after(self.now(), DISCARD_BODY_TIMEOUT)).await;
                }
                Ok(problem.into_response())
            }
        }
    }

    fn protection_of(&self, request: &Parts) -> Option<Protection> {
        // Such a handler relies on the check, whatever the method.
        if self.settings.route.webhook.is_some() && self.settings.checks_signatures() {
            return Some(Protection::Full);
        }

        let overrides = method::overrides(request);
        let mut methods = overrides.iter().chain([&request.method]);
        let chosen = self.settings.methods.as_deref();
        if methods.clone().any(|it| chosen.unwrap_or(&[Method::POST, Method::PATCH]).contains(it)) {
            return Some(Protection::Full);
        }
        methods.any(|it| !it.is_safe()).then_some(Protection::WithKey)
    }

    /// Any sender can call its request gRPC, which must not get it around the check of its signature.
    fn is_unprotectable(&self, request: &Parts) -> bool {
        grpc::is_native(request) && !self.settings.checks_signatures()
    }

    fn has_key_header(&self, request: &Parts) -> bool {
        let names = self.settings.route.key_headers();
        request.headers.contains_key(key::HEADER) || names.iter().any(|it| request.headers.contains_key(it))
    }

    /// The key of a request; `None` if it has none and needs none.
    fn key(&self, protection: Protection, parts: &Parts, body: &[u8]) -> Result<Option<Key>, Problem> {
        let Settings { route, request_bytes, .. } = &self.settings;
        match protection {
            Protection::Full => route.key(parts, body, *request_bytes),
            Protection::WithKey => route.optional_key(parts, body, *request_bytes),
        }
    }

    /// The same before the body is read; `None` if it takes the body.
    fn key_in_head(&self, protection: Protection, parts: &Parts) -> Option<Result<Option<Key>, Problem>> {
        (!self.settings.route.key_from().needs_body()).then(|| self.key(protection, parts, &[]))
    }

    fn note_places(&self, places: Vec<Place>, report: &mut Reporter) {
        report.unseen(&self.settings.places.unseen(self.settings.operation.as_str(), places));
    }

    fn tenant_of(&self, parts: &Parts) -> Result<Tenant, Problem> {
        (self.caller)(parts).map_err(|invalid| Problem::invalid(invalid.field, invalid.why))
    }

    /// Reads the data for the claim; `None` if the request has no key and needs none. The order matters: a request
    /// without key or caller is refused before its body is read, unless the key is there.
    async fn prepare(
        &self,
        protection: Protection,
        parts: &mut Parts,
        unread: &mut Body,
        report: &mut Reporter,
    ) -> Result<Option<Keyed>, Problem> {
        let settings = &self.settings;
        if self.is_unprotectable(parts) {
            return Err(Problem::unprotectable());
        }
        if let Some(recovery) = &settings.recovery {
            recovery.check_route(parts)?;
        }

        let in_head = match self.key_in_head(protection, parts).transpose()? {
            Some(None) if !settings.checks_signatures() => return Ok(None),
            found => found.flatten(),
        };
        let tenant = self.tenant_of(parts)?;
        let until = env::after(self.now(), settings.answer_within);
        let too_slow = || {
            let title = "timed out reading the request body";
            Problem::new(StatusCode::REQUEST_TIMEOUT, "deadline", title).retry_after_ms(0)
        };
        let reading = read_request(unread, settings.request_bytes, &settings.memory);
        let body = env::by(until, reading).await.ok_or_else(too_slow)??;
        settings.route.verify(parts, &body, settings.client.env().wall_ms())?;
        if settings.verify.as_ref().is_some_and(|verify| !verify(parts, &body)) {
            return Err(Problem::unverified());
        }

        let key = match in_head {
            None => self.key(protection, parts, &body)?,
            key => key,
        };
        let Some(key) = key else {
            *unread = body.into();
            return Ok(None);
        };
        let address = Address::new(&tenant, &settings.operation, &key);
        let share = settings.memory.take(RESULT_BYTES).ok_or_else(Problem::overloaded)?;
        let arrived = self.now();
        let identity = settings.route.identify(parts, &body, settings.request_bytes);
        report.begin(arrived, identity.fallback);
        self.note_places(identity.places, report);
        if let Some(why) = identity.fallback {
            let operation = address.operation();
            tracing::warn!(operation, why, "`only` or `ignore` cannot be applied: comparing the whole body");
        }
        parts.headers.remove(ACCEPT_ENCODING);
        let redirect = Redirect::new(&address, &identity.exact, Target::of(parts));
        let is_recoverable = protection == Protection::Full;
        let trace = trace_of(&parts.headers);
        let claim = Claim { address, print: identity.print, trace, redirect, is_recoverable };
        Ok(Some(Keyed { claim, body, share }))
    }

    /// Claims the key and runs the request, or replays the response of an earlier run.
    async fn run_once<F, E>(
        self: Arc<Self>,
        inner: impl FnOnce(Request<Body>) -> F + Send + 'static,
        parts: Parts,
        keyed: Keyed,
        mut report: Reporter,
    ) -> Result<Response<Body>, E>
    where
        F: Future<Output = Result<Response<Body>, E>> + Send + 'static,
        E: Send + 'static,
    {
        let Keyed { claim, body, share } = keyed;
        let (route, now_ms) = (&self.settings.route, self.settings.client.env().wall_ms());
        let first_sent = match route.first_sent(&parts, &body, claim.address.key(), now_ms) {
            Ok(time) => time,
            Err(problem) => {
                report.refused_for_time();
                return Ok(problem.into_response());
            }
        };
        let request = Request::from_parts(parts, body);
        let client = self.client_for(claim.trace);
        let decision = claim.decide(&client, &self.settings, &request, first_sent).await;
        let request = request.map(Body::from);
        match decision {
            Ok(Decision::Run(own)) => {
                let key_for_flows = self.settings.only_flows.then(|| claim.key_for_flows(first_sent));
                let pending = Pending { request, share, redirect: claim.redirect, client, key_for_flows };
                self.run_claimed(own, inner, pending, report).await
            }
            Ok(Decision::Answer(reply, witness)) => {
                report.handled(Handled::by_reply(&reply));
                let due_in = claim.lookup_due_in(&self.settings, &reply, witness);
                let mut answer = replay::answer(reply, &self.settings.route);
                answer.headers_mut().extend(due_in.map(|span| (RETRY_AFTER, retry_after(span))));
                Ok(answer.map(|body| share.bind(body).into()))
            }
            Err(error) if self.settings.pass_when_unavailable && is_outage(&client, &error) => {
                tracing::warn!(%error, "running a request unprotected");
                report.handled(Handled::Unprotected);
                pass(inner, request).await
            }
            Ok(Decision::Undecided(error)) | Err(error) => {
                if let Some(problem) = route.fault_of_request(&error) {
                    report.refused(&problem);
                    return Ok(problem.into_response());
                }
                if error.is_held_back() {
                    tracing::warn!(%error, "a request was refused");
                }
                report.handled(Handled::Unavailable);
                Ok(Problem::not_claimed(&error).into_response())
            }
        }
    }

    /// Runs the request under its claim. The client gets the response only after the claim has ended, unless it is a stream.
    async fn run_claimed<F, E>(
        self: Arc<Self>,
        claim: Box<OwnClaim>,
        inner: impl FnOnce(Request<Body>) -> F + Send + 'static,
        request: Pending,
        report: Reporter,
    ) -> Result<Response<Body>, E>
    where
        F: Future<Output = Result<Response<Body>, E>> + Send + 'static,
        E: Send + 'static,
    {
        let (whole, mut given) = oneshot::channel();
        let (streamed, stream) = oneshot::channel();
        let until = env::after(self.now(), self.settings.answer_within);
        let shared = Arc::clone(&self);
        let work = |execution| async move {
            let replies = Replies { whole, streamed };
            Ok::<_, Infallible>(run(execution, inner, request, &shared.settings, report, replies).await)
        };

        let executing = pin!(claim.run_apart(stored(), work));
        let executed = match env::by(until, select(stream, executing)).await {
            Some(Either::Left((Ok(answer), _))) => return answer,
            Some(Either::Left((Err(_), executing))) => env::by(until, executing).await,
            Some(Either::Right((executed, _))) => Some(executed),
            None => None,
        };
        let Some(executed) = executed else { return Ok(too_slow().into_response()) };

        if let Ok(Executed::Fresh(Fresh { expires_at: Some(expires_at), witness, .. })) = &executed
            && let Some(warning) = self.settings.route.short_retention(*expires_at, *witness)
        {
            let operation = self.settings.operation.as_str();
            self.short_retention.call_once(|| tracing::warn!(operation, "{warning}"));
        }
        match (executed, given.try_recv()) {
            (Ok(Executed::Conflict(_)), _) => Ok(Problem::overtaken().into_response()),
            // Also if the claim was taken over: the client must learn what it has paid for. Reported only now, to
            // include the time that it took to complete the claim.
            (_, Ok(Ran { answer, report })) => {
                drop(report);
                answer
            }
            (Ok(_), Err(_)) => Ok(not_begun().into_response()),
            (Err(error), Err(_)) => {
                tracing::warn!(%error, "a request was interrupted");
                Ok(interrupted().into_response())
            }
        }
    }
}

/// The `traceparent` of a request, if it has exactly one and that is valid.
fn trace_of(headers: &HeaderMap) -> Option<TraceParent> {
    let mut values = headers.get_all("traceparent").iter();
    let (Some(only), None) = (values.next(), values.next()) else { return None };
    TraceParent::parse(only.to_str().ok()?)
}

/// Runs a request unprotected. Removes the outcome header, which is for this layer alone.
async fn pass<F, E>(
    inner: impl FnOnce(Request<Body>) -> F,
    request: Request<Body>,
) -> Result<Response<Body>, E>
where
    F: Future<Output = Result<Response<Body>, E>>,
{
    let mut answer = inner(request).await?;
    answer.headers_mut().remove(outcome::HEADER);
    Ok(answer)
}

fn too_slow() -> Problem {
    let title = "the service has not answered yet; retry to get its response";
    Problem::new(StatusCode::GATEWAY_TIMEOUT, "deadline", title).indefinite().retry_after_ms(0)
}

fn not_begun() -> Problem {
    let title = "timed out waiting for the cluster to allow the request";
    Problem::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", title).retry_after_ms(0)
}

fn interrupted() -> Problem {
    let title = "the service is shutting down, and the request may have had its effect";
    Problem::new(StatusCode::GATEWAY_TIMEOUT, "unavailable", title).indefinite()
}
