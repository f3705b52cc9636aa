//! Idempotency for axum, hyper and other tower services, by the request header `Idempotency-Key`.
//!
//! ```no_run
//! use axum::{Router, routing::post};
//! use hapax_client::Client;
//! use hapax_client::layer::{IdempotencyLayer, caller};
//!
//! # async fn charge() {}
//! fn service(client: Client) -> Router {
//!     let once = IdempotencyLayer::new(client, "payments.charge")
//!         .caller(|request| caller::header(request, "acme", "x-merchant"));
//!     Router::new().route("/charges", post(charge)).route_layer(once)
//! }
//! ```
//!
//! **Protected requests**: every POST and PATCH ([`IdempotencyLayer::methods`] selects others), as sent or as
//! [overridden](method_overrides), and any other unsafe request that brings a key. gRPC over HTTP/2 cannot be protected: it
//! is refused if it has a key. Other requests pass through unchanged. The key is 1 to 255 bytes, bare or quoted; a POST or
//! PATCH without one is refused, unless [`IdempotencyLayer::optional_key`] is set.
//! [`IdempotencyLayer::key_from`] and [`IdempotencyLayer::webhook`] take it from other places.
//!
//! **Steps**: read the body (1 MiB by default); claim the key, [waiting](IdempotencyLayer::wait) while another request runs; set the
//! no-return mark; run the service in a task of its own, which continues if the client disconnects; read its response;
//! complete or release the claim; and only then send the first byte to the client. So a retry gets exactly what the
//! client saw.
//!
//! **The response to a retry** depends on the status of the first response. A key is released only on proof that
//! nothing happened:
//!
//! | status | a retry |
//! |---|---|
//! | 2xx, 3xx, 4xx | gets the same response, with `Idempotent-Replayed: true` |
//! | 401 with `WWW-Authenticate`; a 4xx with `Stripe-Should-Retry: true` or `X-Should-Retry: true` | runs the service again, unless that had set a mark or a checkpoint, or made a claim |
//! | 307, 308 | gets the same redirect; the request that follows it runs |
//! | 408, 429, 5xx, an error of the service, an incomplete response | gets 409 `in_doubt` until the key is resolved |
//!
//! A service overrides this table with the response header `Hapax-Outcome`: `success`, `rejected`, `error`, `release`
//! or `in_doubt`. The client does not see that header. [`IdempotencyLayer::outcome`] overrides it for a status.
//! gRPC-Web is judged by its `grpc-status`.
//!
//! **Responses over 256 KiB and streams** are passed on, and recorded without their body when they have ended. A retry
//! gets 410 and does not run the service again. One that breaks off leaves the key in doubt.
//!
//! **Slow services**: after 60 s the client gets 504 and may retry to fetch the response; the service may take 10
//! minutes ([`IdempotencyLayer::answer_within`], [`IdempotencyLayer::give_up`]).
//!
//! **Refusals** are problem documents (RFC 9457): 400 for a missing or malformed key, 409 while another request runs or
//! the key is in doubt, 410 if the response is no longer stored, 413 for a large body, 422 for a key that was used with
//! another request, 429 over a quota, 503 if the cluster does not answer within 2 s.
//!
//! Apply the layer around `nest`, not inside: `nest` strips its prefix from the path, so two shops would look like one.
//! Apply timeouts and compression around this layer, not inside: inner services keep running after a disconnect, and
//! their response is stored for clients that may accept other encodings.

mod answer;
mod body;
pub mod caller;
mod calls;
mod claim;
mod inner_claims;
mod memory;
mod origins;
mod refusal_format;
mod report;
mod run;
mod service;
mod stable_caller;
mod stream;

pub use crate::http_rules::explain::{PROBLEMS_PATH, explain};
pub use crate::http_rules::first_sent_from::FirstSentFrom;
pub use crate::http_rules::headers::{can_be_dropped, can_be_kept};
pub use crate::http_rules::key_from::KeyFrom;
pub use crate::http_rules::method::overrides as method_overrides;
pub use crate::http_rules::webhook::{OnFailure, Webhook};
pub use crate::http_rules::{KeyPresence, Outcome, Problem};
pub use body::{Body, BoxError};
pub(crate) use inner_claims::note_claim;
pub use origins::Origins;
#[doc(hidden)]
pub use refusal_format::reformat;
pub use report::{Handled, Report};
pub use service::Idempotency;

use crate::client::Client;
use crate::execute::{Doubt, Finding};
use crate::http_rules::fingerprint::Members;
use crate::http_rules::{DEFAULT_OPERATION, REQUEST_BYTES, Route, SeenPlaces, guessing_options};
use bytes::Bytes;
use claim::Recovery;
use hapax_core::{Invalid, Operation, Tenant};
use http::request::Parts;
use http::{HeaderName, Method, Request, Response, StatusCode};
use memory::Memory;
use std::sync::Arc;
use std::time::Duration;

/// Identifies the caller of a request; see [`caller`].
type CallerOf = Arc<dyn Fn(&Parts) -> Result<Tenant, Invalid> + Send + Sync>;

/// Receives a [`Report`] of each request.
type Watch = Arc<dyn Fn(&Report) + Send + Sync>;

/// Checks the signature of a request.
type Verify = Arc<dyn Fn(&Parts, &[u8]) -> bool + Send + Sync>;

/// Makes a response of a problem's document.
type Refusal = Arc<dyn Fn(&serde_json::Value) -> Response<Bytes> + Send + Sync>;

/// The default memory limit for the bodies of all running requests.
const BODY_MEMORY_BYTES: usize = 1 << 30;

const COMPARES_FIRST_SENT: &str = "the header of first_sent_from must not be a fingerprint_header";

/// The state of an [`IdempotencyLayer`] before [`IdempotencyLayer::caller`] is called.
#[derive(Clone, Copy, Debug)]
pub struct NoCaller;

/// The state of an [`IdempotencyLayer`] that identifies callers.
#[derive(Clone)]
pub struct Caller(CallerOf);

/// A layer that runs each keyed request once; see the [module](self).
#[derive(Clone, Debug)]
#[must_use = "it protects nothing before it is added to a service"]
pub struct IdempotencyLayer<C = Caller> {
    settings: Settings,
    caller: C,
}

/// The settings of a layer.
#[derive(Clone)]
struct Settings {
    client: Client,
    operation: Operation,
    /// `None` for the default.
    methods: Option<Vec<Method>>,
    route: Route,
    places: Arc<SeenPlaces>,
    verify: Option<Verify>,
    /// As it was given. [`Settings::checked`] hands it to the route.
    secret: Option<String>,
    is_verified_by_proxy: bool,
    refusal: Option<Refusal>,
    wait: Duration,
    recovery: Option<Recovery>,
    only_flows: bool,
    repeat_within: Option<Duration>,
    origins: Origins,
    request_bytes: usize,
    pass_when_unavailable: bool,
    warn: bool,
    answer_within: Duration,
    give_up: Duration,
    memory: Memory,
    watch: Option<Watch>,
}

impl IdempotencyLayer<NoCaller> {
    /// Runs each request once for `operation` (1 to 128 of `a-z 0-9 . _ -`). All routes with the same operation share
    /// one key space. The result is a layer only once it has a [`caller`](Self::caller).
    ///
    /// # Panics
    /// If `operation` is malformed.
    pub fn new(client: Client, operation: &str) -> Self {
        let settings = Settings {
            client,
            operation: checked(operation),
            methods: None,
            route: Route::default(),
            places: Arc::default(),
            verify: None,
            secret: None,
            is_verified_by_proxy: false,
            refusal: None,
            wait: Duration::from_secs(10),
            recovery: None,
            only_flows: false,
            repeat_within: None,
            origins: Origins::default(),
            request_bytes: REQUEST_BYTES,
            pass_when_unavailable: false,
            warn: false,
            answer_within: Duration::from_secs(60),
            give_up: Duration::from_secs(600),
            memory: Memory::new(BODY_MEMORY_BYTES),
            watch: None,
        };
        Self { settings, caller: NoCaller }
    }

    /// Identifies callers: `caller` returns the tenant that a request's key belongs to. There is no default, because a
    /// replay does not ask the service who may see it. [`mod@caller`] has the usual choices. A request for which
    /// `caller` returns an error is refused with 400.
    pub fn caller(
        self,
        caller: impl Fn(&Parts) -> Result<Tenant, Invalid> + Send + Sync + 'static,
    ) -> IdempotencyLayer {
        IdempotencyLayer { settings: self.settings, caller: Caller(Arc::new(caller)) }
    }
}

impl<C> IdempotencyLayer<C> {
    /// Sets another operation, for routes that share the other settings.
    ///
    /// # Panics
    /// If `operation` is malformed.
    pub fn operation(mut self, operation: &str) -> Self {
        self.settings.operation = checked(operation);
        self
    }

    /// Does nothing: a key is always released only on proof that nothing happened.
    ///
    /// # Panics
    /// With `false`.
    pub fn strict(self, is_strict: bool) -> Self {
        let faults = guessing_options(Some(is_strict), None);
        assert!(faults.is_empty(), "{} {}", faults[0].0, faults[0].1);
        self
    }

    /// How long a request waits while another one with its key runs, 10 s by default. After that it gets 409 `in_flight`.
    pub fn wait(mut self, span: Duration) -> Self {
        self.settings.wait = span;
        self
    }

    /// Gives refusals the application's own format: `format` gets the problem's document. Headers such as `Retry-After`
    /// stay. So does the status, unless that of the new response is 400 or above.
    pub fn refusal(
        mut self,
        format: impl Fn(&serde_json::Value) -> Response<Bytes> + Send + Sync + 'static,
    ) -> Self {
        self.settings.refusal = Some(Arc::new(format));
        self
    }

    /// Checks the signature of a request and its body before the key is claimed; one that fails gets 400. So a forged
    /// delivery reaches neither [`recover`](Self::recover) nor a replay.
    pub fn verify(mut self, is_signed: impl Fn(&Parts, &[u8]) -> bool + Send + Sync + 'static) -> Self {
        self.settings.verify = Some(Arc::new(is_signed));
        self
    }

    /// Checks the signature of each delivery as the sender of the [`webhook`](Self::webhook) makes it; one that fails gets 400.
    pub fn secret(mut self, secret: impl Into<String>) -> Self {
        self.settings.secret = Some(secret.into());
        self
    }

    /// Declares that a proxy or an outer layer lets only signed deliveries reach the [`webhook`](Self::webhook).
    pub fn verified_by_proxy(mut self) -> Self {
        self.settings.is_verified_by_proxy = true;
        self
    }

    /// Replays a webhook's response with its body, for senders that act on it, such as Twilio.
    pub fn keep_body(mut self) -> Self {
        self.settings.route.keep_body = true;
        self
    }

    /// Takes a webhook's id at another path for the same event, for an endpoint that moves.
    pub fn any_path(mut self) -> Self {
        self.settings.route.any_path = true;
        self
    }

    /// Requires a key with these methods, instead of POST and PATCH. Other unsafe methods are protected if they bring one. A
    /// key in the path or the body does not count for them: they take `Idempotency-Key`, under the operation `http`.
    pub fn methods(mut self, methods: impl IntoIterator<Item = Method>) -> Self {
        self.settings.methods = Some(methods.into_iter().collect());
        self
    }

    /// Lets requests without a key pass unprotected. By default they are refused.
    pub fn optional_key(mut self) -> Self {
        self.settings.route.key_required = false;
        self
    }

    /// Takes the key from another place than the header `Idempotency-Key`.
    pub fn key_from(mut self, source: KeyFrom) -> Self {
        self.settings.route.key_from = Some(source);
        self
    }

    /// Claims each request with the time at which it was first sent, which protects a retry whose record was forgotten
    /// or lost. A request with a bad time is refused with 400, and so is one without if the policy requires it.
    ///
    /// # Panics
    /// If its header is also a [`fingerprint_header`](Self::fingerprint_header).
    pub fn first_sent_from(mut self, source: FirstSentFrom) -> Self {
        self.settings.route.first_sent_from = Some(source);
        assert!(!self.settings.route.compares_first_sent(), "{COMPARES_FIRST_SENT}");
        self
    }

    /// Handles each event of a webhook once. The key is the event's id, and deliveries are not compared. Only a 2xx is
    /// remembered, and replayed without its body; any other end follows `on_failure`.
    ///
    /// Give each endpoint an operation of its own: an id that arrives at a second path gets 422. Adding the layer to a service
    /// panics unless it also has [`secret`](Self::secret), [`verify`](Self::verify) or
    /// [`verified_by_proxy`](Self::verified_by_proxy). axum does that when it gets its state or its first connection.
    pub fn webhook(mut self, sender: Webhook, on_failure: OnFailure) -> Self {
        self.settings.route.webhook = Some((sender, on_failure));
        self
    }

    /// Calls `lookup` with a request whose key has been in doubt for `after`, as
    /// [`Execute::recover`](crate::Execute::recover) does. A response that it finds is judged like one of the service;
    /// unless that makes it a success or a final refusal, the key stays in doubt.
    ///
    /// It serves one route, and the [`methods`](Self::methods) that need a key. Requests of a second route of axum are refused.
    /// Adding the layer to a service panics if its operation is `http`.
    pub fn recover<F>(
        mut self,
        after: Duration,
        lookup: impl Fn(Request<Bytes>, Doubt) -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = Result<Finding<Response<Bytes>>, BoxError>> + Send + 'static,
    {
        self.settings.recovery = Some(Recovery {
            after,
            lookup: Arc::new(move |request, doubt| Box::pin(lookup(request, doubt))),
            pattern: Arc::default(),
        });
        self
    }

    /// Says that the service has no effect outside its [flows](crate::flow), so its failure leaves no doubt. While one of them is
    /// unfinished, the client gets 409 with `Retry-After`, whatever the service answers. It must call them in its own task.
    pub fn only_flows(mut self) -> Self {
        self.settings.only_flows = true;
        self
    }

    /// Says that the service makes one call to a provider, as for [`Execute::repeat_within`](crate::Execute::repeat_within).
    pub fn repeat_within(mut self, window: Duration) -> Self {
        self.settings.repeat_within = Some(window);
        self
    }

    /// Replaces all rules of the route.
    #[doc(hidden)]
    pub fn route(mut self, route: Route) -> Self {
        self.settings.route = route;
        self
    }

    /// Compares only these members of a JSON body (JSON pointers, RFC 6901): requests that differ elsewhere are the
    /// same request. The last call of `only` or [`ignore`](Self::ignore) applies.
    pub fn only<P: Into<String>>(mut self, pointers: impl IntoIterator<Item = P>) -> Self {
        self.settings.route.rules.members = Members::Only(pointers.into_iter().map(Into::into).collect());
        self
    }

    /// Ignores these members of a JSON body (JSON pointers, RFC 6901), such as a timestamp.
    pub fn ignore<P: Into<String>>(mut self, pointers: impl IntoIterator<Item = P>) -> Self {
        self.settings.route.rules.members = Members::Ignore(pointers.into_iter().map(Into::into).collect());
        self
    }

    /// Compares this header, too: a request with another value, or without it, is a mismatch. For headers that change
    /// the meaning of a request, such as an API version.
    ///
    /// # Panics
    /// If it is the header of [`first_sent_from`](Self::first_sent_from).
    pub fn fingerprint_header(mut self, name: HeaderName) -> Self {
        self.settings.route.rules.headers.push(name);
        assert!(!self.settings.route.compares_first_sent(), "{COMPARES_FIRST_SENT}");
        self
    }

    /// Sets the outcome of responses with this status, unless they have the header `Hapax-Outcome`.
    pub fn outcome(mut self, status: StatusCode, outcome: Outcome) -> Self {
        self.settings.route.outcomes.insert(status, outcome);
        self
    }

    /// Replays another header of the first response. Stored by default: `content-type`, `content-language`,
    /// `content-encoding`, `content-disposition`, `content-location`, `cache-control`, `retry-after`, `stripe-should-retry`,
    /// `x-should-retry`, `location`, `link`, `etag`, `last-modified`, `vary`,
    /// `access-control-*` and `grpc-*`. Cookies, credentials and headers of one connection are never stored.
    pub fn keep_header(mut self, name: HeaderName) -> Self {
        self.settings.route.kept.more.push(name);
        self
    }

    /// Does not store a header that is stored by default, if it [can be dropped](can_be_dropped).
    pub fn drop_header(mut self, name: HeaderName) -> Self {
        self.settings.route.kept.dropped.push(name);
        self
    }

    /// Lets pages of these origins read refusals and replays. Not needed if CORS middleware surrounds this layer.
    pub fn origins(mut self, origins: Origins) -> Self {
        self.settings.origins = origins;
        self
    }

    /// The size limit for the body of a protected request, 1 MiB by default; a larger one gets 413. A compressed body
    /// is decoded for the comparison up to the same size.
    pub fn request_bytes(mut self, bytes: usize) -> Self {
        self.settings.request_bytes = bytes;
        self
    }

    /// Runs requests unprotected while the cluster does not answer: a retry may then run again. By default they are
    /// refused with 503.
    pub fn pass_when_unavailable(mut self) -> Self {
        self.settings.pass_when_unavailable = true;
        self
    }

    /// If the policy's mode is `observe`, adds `Hapax-Would: NAME` to responses to requests that `enforce` would not
    /// have run, such as `Hapax-Would: mismatch`.
    pub fn warn(mut self) -> Self {
        self.settings.warn = true;
        self
    }

    /// How long a client waits for the service, 60 s by default. After that it gets 504 and may retry, while the
    /// service keeps running. A response still incomplete after nine tenths of that time counts as a stream.
    pub fn answer_within(mut self, span: Duration) -> Self {
        self.settings.answer_within = span;
        self
    }

    /// How long the service may take to respond, 10 minutes by default. After that its future is dropped, and the key
    /// is in doubt.
    pub fn give_up(mut self, span: Duration) -> Self {
        self.settings.give_up = span;
        self
    }

    /// The memory limit for the bodies of all concurrent requests, 1 GiB by default; clones of this layer share it.
    /// Each request counts with its own body and 256 KiB for the response; a request beyond the limit gets 503.
    pub fn body_memory(mut self, bytes: usize) -> Self {
        self.settings.memory = Memory::new(bytes);
        self
    }

    /// Calls `watch` at the end of each request that the layer applies to, for metrics. It must not block.
    pub fn watch(mut self, watch: impl Fn(&Report) + Send + Sync + 'static) -> Self {
        self.settings.watch = Some(Arc::new(watch));
        self
    }
}

fn checked(operation: &str) -> Operation {
    Operation::new(operation).expect("an operation is 1 to 128 of a-z 0-9 . _ -")
}

impl Settings {
    /// The settings of a service.
    ///
    /// # Panics
    /// If they are not safe together.
    fn checked(mut self) -> Self {
        let is_verified = self.checks_signatures() || self.is_verified_by_proxy;
        assert!(
            self.route.webhook.is_none() || is_verified,
            "anyone could forge a delivery to this webhook: call `secret` with the sender's secret, `verify`, or \
             `verified_by_proxy`"
        );
        assert!(
            self.recovery.is_none() || self.operation.as_str() != DEFAULT_OPERATION,
            "`recover` would judge every route: put it on one route, with an operation of its own. \
             A new operation has new keys, so change it only once the route's retries have ended and its doubts are resolved"
        );
        assert!(
            !self.only_flows || (self.repeat_within.is_none() && self.recovery.is_none()),
            "`only_flows` goes without `repeat_within` and `recover`: give each step its own"
        );

        if let Some(secret) = &self.secret {
            self.route = self.route.with_secret(secret).expect("the option `secret`");
        }
        self
    }

    /// Whether the claim needs the mark, with which a failure of the service leaves a doubt.
    fn marks(&self) -> bool {
        !self.route.retries_failures() && !self.only_flows
    }

    fn checks_signatures(&self) -> bool {
        self.verify.is_some() || self.secret.is_some()
    }

    /// The settings for the methods that `methods` leaves out, if the route's key is not theirs: one in the path or the body
    /// names an object, which they may change many times.
    fn for_other_methods(&self) -> Option<Self> {
        (self.methods.is_some() && self.route.key_header().is_none()).then(|| Self {
            operation: checked(DEFAULT_OPERATION),
            route: Route::default(),
            recovery: None,
            ..self.clone()
        })
    }
}

impl std::fmt::Debug for Settings {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Settings").field("operation", &self.operation).finish_non_exhaustive()
    }
}

impl<S> tower_layer::Layer<S> for IdempotencyLayer {
    type Service = Idempotency<S>;

    fn layer(&self, inner: S) -> Idempotency<S> {
        Idempotency::new(inner, self.settings.clone().checked(), self.caller.0.clone())
    }
}

impl std::fmt::Debug for Caller {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Caller")
    }
}
