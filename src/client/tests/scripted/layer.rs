//! The idempotency layer around axum routes, against a node that applies the protocol.

use crate::model::Model;
use crate::world::{Act, Seen, World};
use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::{HeaderMap, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use futures_util::stream::iter;
use hapax_client::layer::{IdempotencyLayer, caller};
use hapax_client::{Execution, Token};
use hapax_core::{Mode, Policy, PolicyTable};
use parking_lot::Mutex;
use std::future::{Future, ready};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use tokio::time::Instant;
use tower_service::Service as _;

/// A service behind the layer, and how often it ran.
pub(crate) struct Shop {
    pub(crate) world: Arc<World>,
    routes: Router,
    runs: Arc<AtomicU32>,
}

/// What a client gets.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Vec<u8>,
}

impl Answer {
    async fn read(response: Response) -> Self {
        let (parts, body) = response.into_parts();
        let body = to_bytes(body, usize::MAX).await.expect("a whole answer").to_vec();
        Self { status: parts.status.as_u16(), headers: parts.headers, body }
    }
}

impl Shop {
    async fn new(
        mode: Mode,
        set_up: impl FnOnce(IdempotencyLayer) -> IdempotencyLayer,
        answer: impl Fn(&Request) -> Response + Clone + Send + Sync + 'static,
    ) -> Self {
        let default = Policy { mode, ..Policy::default() };
        let mut model = Model::under(&PolicyTable { default, rules: Vec::new() });
        let script = move |seen: &Seen| Act::Reply(model.apply(&seen.request));
        Self::over(script, set_up, move |request| ready(answer(&request))).await
    }

    /// A service whose cluster follows a script.
    pub(crate) async fn over<F>(
        script: impl FnMut(&Seen) -> Act + Send + 'static,
        set_up: impl FnOnce(IdempotencyLayer) -> IdempotencyLayer,
        answer: impl Fn(Request) -> F + Clone + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = Response> + Send + 'static,
    {
        let world = World::new(1, 1, script);
        *world.keeps_time.lock() = true;
        let layer = IdempotencyLayer::new(world.default_client().await, "orders.place")
            .caller(|request| caller::header(request, "shop", "x-merchant"));
        let runs = Arc::<AtomicU32>::default();
        let counted = Arc::clone(&runs);
        let handler = any(move |request: Request| {
            counted.fetch_add(1, Ordering::Relaxed);
            answer(request)
        });
        let routes = Router::new().route("/", handler).route_layer(set_up(layer));
        Self { world, routes, runs }
    }

    /// A service that gives this answer each time.
    async fn answering(answer: impl Fn() -> Response + Clone + Send + Sync + 'static) -> Self {
        Self::new(Mode::Enforce, |layer| layer, move |_| answer()).await
    }

    pub(crate) async fn send(&self, headers: &[(&str, &str)], body: impl Into<Body>) -> Answer {
        self.send_as(Method::POST, headers, body).await
    }

    async fn send_as(&self, method: Method, headers: &[(&str, &str)], body: impl Into<Body>) -> Answer {
        Answer::read(self.begin(method, headers, body.into()).await).await
    }

    pub(crate) async fn ask(&self, request: Request) -> Answer {
        Answer::read(self.routes.clone().call(request).await.expect("routes do not fail")).await
    }

    /// An answer whose body may still be arriving.
    pub(crate) async fn begin(&self, method: Method, headers: &[(&str, &str)], body: Body) -> Response {
        let mut request = Request::builder().method(method).uri("/");
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let request = request.body(body).expect("a request");
        self.routes.clone().call(request).await.expect("routes do not fail")
    }

    /// An order with this key.
    pub(crate) async fn send_order(&self, key: &str) -> Answer {
        self.send(&[KEYED[0], ("idempotency-key", key)], "order").await
    }

    pub(crate) fn runs(&self) -> u32 {
        self.runs.load(Ordering::Relaxed)
    }
}

pub(crate) const KEYED: [(&str, &str); 2] = [("x-merchant", "m1"), ("idempotency-key", "k")];

#[tokio::test(start_paused = true)]
async fn the_status_of_the_first_answer_decides_what_a_retry_gets() {
    for (status, outcome, retry, runs) in [
        (201, None, 201, 1),
        (402, None, 402, 1),
        (401, None, 401, 1),
        (403, None, 403, 1),
        (404, None, 404, 1),
        (409, None, 409, 1),
        (413, None, 413, 1),
        (500, None, 409, 1),
        (500, Some("error"), 500, 1),
        (429, None, 409, 1),
        (503, None, 409, 1),
        (504, None, 409, 1),
        (200, Some("release"), 200, 2),
        (200, Some("in_doubt"), 409, 1),
        (503, Some("rejected"), 503, 1),
    ] {
        let shop = Shop::answering(move || {
            let status = StatusCode::from_u16(status).expect("a status");
            let mut response = (status, [("set-cookie", "a=1"), ("etag", "v1")], "receipt").into_response();
            if let Some(outcome) = outcome {
                response.headers_mut().insert("hapax-outcome", outcome.parse().expect("a header value"));
            }
            response
        })
        .await;
        let first = shop.send(&KEYED, "order").await;
        assert_eq!((first.status, &first.body[..]), (status, &b"receipt"[..]));
        assert!(first.headers.contains_key("set-cookie") && !first.headers.contains_key("hapax-outcome"));
        let second = shop.send(&KEYED, "order").await;
        assert_eq!((second.status, shop.runs()), (retry, runs), "{status} {outcome:?}");
        let is_replay = second.headers.contains_key("idempotent-replayed");
        assert_eq!(is_replay, runs == 1 && retry == status, "{status} {outcome:?}");
        if is_replay {
            assert_eq!((&second.body, &second.headers["etag"]), (&first.body, &first.headers["etag"]));
            assert!(!second.headers.contains_key("set-cookie"));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn long_and_endless_answers_are_streamed_once_and_not_run_again() {
    let parts = || iter((0..20).map(|_| Ok::<_, std::io::Error>(vec![b'x'; 20_000])));
    let long = move || Body::from_stream(parts()).into_response();
    let events = || ([("content-type", "text/event-stream")], "data: 1\n\n").into_response();
    for (shop, length) in [(Shop::answering(long).await, 400_000), (Shop::answering(events).await, 9)] {
        let first = shop.send(&KEYED, "").await;
        assert_eq!((first.status, first.body.len()), (200, length));
        let retry = shop.send(&KEYED, "").await;
        assert_eq!((retry.status, shop.runs()), (410, 1));
        assert!(String::from_utf8_lossy(&retry.body).contains("\"result_kept\":false"), "{retry:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_answer_that_breaks_off_leaves_the_key_in_doubt() {
    let parts = || iter([Ok("half"), Err(std::io::Error::other("reset"))]);
    let shop = Shop::answering(move || Body::from_stream(parts()).into_response()).await;
    assert_eq!(shop.send(&KEYED, "").await.status, 502);
    let retry = shop.send(&KEYED, "").await;
    assert_eq!((retry.status, shop.runs()), (409, 1));
    assert!(!retry.headers.contains_key("retry-after"), "it does not pass by itself");
}

#[tokio::test(start_paused = true)]
async fn the_service_finds_its_execution_and_no_encoding_of_one_client() {
    let answer = |request: &Request| {
        let run = request.extensions().get::<Execution>().expect("an execution");
        assert!(run.token() != Token::NONE && run.attempt() == 1);
        assert!(!request.headers().contains_key("accept-encoding"));
        StatusCode::OK.into_response()
    };
    let shop = Shop::new(Mode::Enforce, |layer| layer, answer).await;
    let headers = [KEYED[0], KEYED[1], ("accept-encoding", "gzip")];
    assert_eq!(shop.send(&headers, "").await.status, 200);
}

#[tokio::test(start_paused = true)]
async fn what_cannot_be_protected_is_refused_and_the_rest_passes() {
    let shop = Shop::answering(|| StatusCode::OK.into_response()).await;
    let [merchant, key] = KEYED;
    assert_eq!(shop.send(&[merchant], "").await.status, 400);
    assert_eq!(shop.send(&[key], "").await.status, 400);
    assert_eq!(shop.send(&[merchant, key, key], "").await.status, 400);
    assert_eq!(shop.send(&KEYED, vec![0; 1024 * 1024 + 1]).await.status, 413);
    assert_eq!(shop.runs(), 0);
    assert_eq!(shop.send(&KEYED, vec![0; 1024 * 1024]).await.status, 200);
    assert_eq!(shop.send(&KEYED, "").await.status, 422);
    assert_eq!(shop.send(&[("x-merchant", "m2"), key], "").await.status, 200, "another caller's key");
    assert_eq!(shop.runs(), 2);
    assert_eq!(shop.send_as(Method::GET, &[], "").await.status, 200);
    let optional = Shop::new(Mode::Enforce, IdempotencyLayer::optional_key, |_| ().into_response()).await;
    assert_eq!(optional.send(&[], "").await.status, 200);
}

#[tokio::test(start_paused = true)]
async fn under_observe_and_off_every_request_runs() {
    for (mode, would) in [(Mode::Observe, Some("mismatch")), (Mode::Off, None)] {
        let shop = Shop::new(mode, IdempotencyLayer::warn, |_| "receipt".into_response()).await;
        assert_eq!(shop.send(&KEYED, "order 1").await.headers.get("hapax-would"), None);
        let other = shop.send(&KEYED, "order 2").await;
        assert_eq!((other.status, &other.body[..], shop.runs()), (200, &b"receipt"[..], 2));
        assert_eq!(other.headers.get("hapax-would").and_then(|it| it.to_str().ok()), would);
    }
}

#[tokio::test(start_paused = true)]
async fn a_cluster_that_does_not_answer_refuses_in_two_seconds_or_is_passed_by() {
    for pass in [false, true] {
        let set_up = |layer: IdempotencyLayer| if pass { layer.pass_when_unavailable() } else { layer };
        let shop = Shop::new(Mode::Enforce, set_up, |_| ().into_response()).await;
        shop.world.script(|_| Act::Silence);
        let begun = Instant::now();
        let answer = shop.send(&KEYED, "").await;
        assert!(begun.elapsed() < Duration::from_millis(2100), "{:?}", begun.elapsed());
        assert_eq!((answer.status, shop.runs()), if pass { (200, 1) } else { (503, 0) });
        assert_eq!(answer.headers.contains_key("retry-after"), !pass);
    }
}

#[tokio::test(start_paused = true)]
async fn a_lost_grant_is_given_up_unless_its_request_runs_unprotected() {
    for pass in [false, true] {
        let is_mute = Arc::new(Mutex::new(true));
        let (mut model, mutes) = (Model::new(), Arc::clone(&is_mute));
        let script = move |seen: &Seen| {
            let reply = model.apply(&seen.request);
            if *mutes.lock() { Act::Silence } else { Act::Reply(reply) }
        };
        let set_up = |layer: IdempotencyLayer| if pass { layer.pass_when_unavailable() } else { layer };
        let shop = Shop::over(script, set_up, |_| ready(().into_response())).await;
        shop.send_order("k").await;

        *is_mute.lock() = false;
        tokio::time::sleep(Duration::from_secs(60)).await;
        assert_eq!((shop.send_order("k").await.status, shop.runs()), (if pass { 409 } else { 200 }, 1));
    }
}

#[tokio::test(start_paused = true)]
async fn each_request_is_reported_once_by_what_became_of_it() {
    let told = Arc::<Mutex<Vec<(&str, bool)>>>::default();
    let tell = Arc::clone(&told);
    let set_up = |layer: IdempotencyLayer| {
        layer
            .optional_key()
            .watch(move |report| tell.lock().push((report.handled.name(), report.added.is_some())))
    };
    let shop = Shop::new(Mode::Enforce, set_up, |_| "receipt".into_response()).await;
    for (headers, body) in
        [(&KEYED[..], "order 1"), (&KEYED, "order 1"), (&KEYED, "order 2"), (&KEYED[1..], ""), (&[], "")]
    {
        shop.send(headers, body).await;
    }
    shop.send_as(Method::GET, &KEYED, "").await;
    let expected = [
        ("success", true),
        ("replayed", false),
        ("mismatch", false),
        ("refused", false),
        ("without_key", false),
    ];
    assert_eq!(*told.lock(), expected);
}
