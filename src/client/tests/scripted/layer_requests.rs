//! The idempotency layer and what requests and responses mean: timeouts, redirects, overrides, gRPC-Web, origins.

use crate::layer::{Answer, KEYED, Shop};
use crate::model::Model;
use crate::world::{Act, Seen, World};
use axum::Router;
use axum::extract::Request;
use axum::http::{HeaderName, Method, StatusCode, Version};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use futures_util::future::join_all;
use hapax_client::layer::{IdempotencyLayer, OnFailure, Origins, Outcome, Webhook, caller};
use hapax_client::{ClaimRequest, Dated, Fields, Finding, LogTime};
use hapax_core::Ask;
use hapax_core::{Mode, Policy, PolicyTable};
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::convert::identity;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::sleep;
use tower_service::Service as _;

type SetUp = fn(IdempotencyLayer) -> IdempotencyLayer;

fn sound() -> impl FnMut(&Seen) -> Act + Send {
    let mut model = Model::new();
    move |seen| Act::Reply(model.apply(&seen.request))
}

/// A shop that answers 201 at once.
async fn creating(set_up: SetUp) -> Shop {
    Shop::over(sound(), set_up, |_| ready(StatusCode::CREATED.into_response())).await
}

/// Sends a request with the usual caller and key.
async fn post(shop: &Shop, target: &str, headers: &[(&str, &str)], body: &'static str) -> Answer {
    let lines = KEYED.iter().chain(headers);
    let request = lines.fold(Request::post(target), |request, (name, value)| request.header(*name, *value));
    shop.ask(request.body(body.into()).expect("a request")).await
}

fn problem(answer: &Answer) -> Value {
    serde_json::from_slice(&answer.body).expect("a problem")
}

#[tokio::test(start_paused = true)]
async fn a_timeout_of_the_service_is_not_taken_for_nothing_done() {
    let cases: [(u16, u64, Option<&str>, SetUp, u32); 9] = [
        (503, 1000, None, identity, 1),
        (408, 1000, None, identity, 1),
        (503, 0, None, identity, 1),
        (429, 0, None, identity, 1),
        (503, 1000, Some("release"), identity, 2),
        (503, 0, None, |layer| layer.strict(true), 1),
        (503, 1000, None, |layer| layer.outcome(StatusCode::SERVICE_UNAVAILABLE, Outcome::Release), 2),
        (409, 0, None, |layer| layer.outcome(StatusCode::CONFLICT, Outcome::InDoubt), 1),
        (409, 0, Some("release"), |layer| layer.outcome(StatusCode::CONFLICT, Outcome::InDoubt), 2),
    ];
    for (status, ms, stated, set_up, runs) in cases {
        let answer = move |_| async move {
            sleep(Duration::from_millis(ms)).await;
            let stated = stated.map(|outcome| [("hapax-outcome", outcome)]);
            (StatusCode::from_u16(status).expect("a status"), stated, ()).into_response()
        };
        let shop = Shop::over(sound(), set_up, answer).await;
        assert_eq!(shop.send(&KEYED, "order").await.status, status);
        let retry = shop.send(&KEYED, "order").await;
        assert_eq!(shop.runs(), runs, "{status} after {ms} ms");
        if runs == 1 {
            assert_eq!(problem(&retry)["error"]["code"], "in_doubt");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_overridden_method_is_protected_and_compared() {
    let shop = creating(|layer| layer.methods([Method::DELETE])).await;
    let delete = [("x-http-method-override", "DELETE")];
    assert_eq!(post(&shop, "/", &delete, "").await.status, 201);
    assert!(post(&shop, "/?_method=delete", &[], "").await.headers.contains_key("idempotent-replayed"));
    assert_eq!(shop.runs(), 1);
    let shop = creating(identity).await;
    assert_eq!(post(&shop, "/", &[], "").await.status, 201);
    assert_eq!(problem(&post(&shop, "/", &delete, "").await)["fields"], json!(["method"]));
}

#[tokio::test(start_paused = true)]
async fn grpc_web_is_protected_and_judged_by_its_status() {
    const WEB: (&str, &str) = ("content-type", "application/grpc-web+proto");
    let cases: [(Option<&str>, &[u8], u16, u32); 6] = [
        (None, b"\0\0\0\0\x01x\x80\0\0\0\x0dgrpc-status:0", 200, 1),
        (Some("9"), b"", 200, 1),
        (Some("16"), b"", 200, 1),
        (Some("4"), b"", 409, 1),
        (None, b"\x80\0\0\0\x0dgrpc-status:4", 409, 1),
        (None, b"\0\0\0\0\x01x", 409, 1),
    ];
    for (header, body, status, runs) in cases {
        let answer =
            move |_| ready(([WEB], header.map(|code| [("grpc-status", code)]), body).into_response());
        let shop = Shop::over(sound(), identity, answer).await;
        assert_eq!(shop.send(&[KEYED[0], WEB], "").await.status, 400, "the key is required");
        let (first, retry) = (post(&shop, "/", &[WEB], "").await, post(&shop, "/", &[WEB], "").await);
        assert_eq!((first.status, retry.status, shop.runs()), (200, status, runs), "{header:?} {body:?}");
        if status == 200 {
            assert_eq!(
                (&retry.body, retry.headers.get("grpc-status")),
                (&first.body, first.headers.get("grpc-status"))
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn only_grpc_over_http_2_needs_no_key() {
    let shop = creating(identity).await;
    for (version, content_type, status) in [
        (Version::HTTP_2, "application/grpc", 201),
        (Version::HTTP_2, "application/grpc+proto", 201),
        (Version::HTTP_2, "application/grpc-web", 400),
        (Version::HTTP_2, "application/grpc-web-text+proto", 400),
        (Version::HTTP_2, "application/grpcx", 400),
        (Version::HTTP_11, "application/grpc", 400),
    ] {
        let request = Request::post("/").version(version).header("content-type", content_type);
        let answer = shop.ask(request.body("".into()).expect("a request")).await;
        assert_eq!(answer.status, status, "{version:?} {content_type}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_challenge_does_not_release_after_the_handler_has_made_a_claim() {
    for (makes_claim, runs) in [(false, 2), (true, 1)] {
        let bank = World::new(1, 1, sound()).default_client().await;
        let answer = move |_| {
            let bank = bank.clone();
            async move {
                if makes_claim {
                    let fee = hapax_client::address("shop", "fees", "k").expect("an address");
                    bank.claim(ClaimRequest::new(fee).fingerprint(hapax_client::fingerprint::bytes(b"fee")))
                        .await
                        .expect("a reply");
                }
                (StatusCode::UNAUTHORIZED, [("www-authenticate", "Bearer")]).into_response()
            }
        };
        let shop = Shop::over(sound(), identity, answer).await;
        for _first_and_retry in 0..2 {
            assert_eq!(shop.send(&KEYED, "order").await.status, 401);
        }
        assert_eq!(shop.runs(), runs);
    }
}

#[tokio::test(start_paused = true)]
async fn an_event_of_stripe_is_claimed_with_its_own_time() {
    let shop =
        creating(|layer| layer.webhook(Webhook::Stripe, OnFailure::default()).verified_by_proxy()).await;
    assert_eq!(post(&shop, "/", &[], r#"{"id": "evt_1", "created": 1645557742}"#).await.status, 201);

    let created = Some(Dated::Created(LogTime(1_645_557_742_000)));
    let is_dated = |seen: &Seen| matches!(&seen.request.ask, Ask::Claim(claim) if claim.dated == created);
    assert!(shop.world.calls().iter().any(is_dated));
}

#[tokio::test(start_paused = true)]
async fn grpc_with_a_key_is_refused_because_it_would_run_twice() {
    let shop = creating(identity).await;
    let request = Request::post("/").version(Version::HTTP_2).header("content-type", "application/grpc");
    let request = KEYED.iter().fold(request, |request, (name, value)| request.header(*name, *value));

    let answer = shop.ask(request.body("".into()).expect("a request")).await;
    assert_eq!((answer.status, &problem(&answer)["field"], shop.runs()), (400, &json!("key"), 0));
}

#[tokio::test(start_paused = true)]
async fn settings_that_would_repeat_or_lose_a_request_are_refused_with_their_remedy() {
    let cases: [(SetUp, &str); 5] = [
        (|layer| layer.strict(false), "Hapax-Outcome: release"),
        (|layer| layer.webhook(Webhook::Stripe, OnFailure::default()), "call `secret`"),
        (|layer| layer.webhook(Webhook::Stripe, OnFailure::default()).secret(""), "is empty"),
        (|layer| layer.secret("whsec_1"), "only to a webhook"),
        (|layer| finding_receipts(layer).operation("http"), "an operation of its own"),
    ];
    for (set_up, remedy) in cases {
        // axum adds a layer to a handler only when it begins to serve.
        let serving = tokio::spawn(async move { creating(set_up).await.send(&KEYED, "").await });
        let panic = serving.await.expect_err(remedy).into_panic();
        let text =
            panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref().copied());
        assert!(text.is_some_and(|it| it.contains(remedy)), "{text:?}");
    }
}

/// Has a `recover` that finds the receipt of a charge.
fn finding_receipts(layer: IdempotencyLayer) -> IdempotencyLayer {
    layer.recover(Duration::ZERO, |_, _| ready(Ok(Finding::Success(Response::new("receipt".into())))))
}

#[tokio::test(start_paused = true)]
async fn the_recover_of_a_charge_answers_for_no_other_route_or_method() {
    let world = World::new(1, 1, sound());
    *world.keeps_time.lock() = true;
    let layer =
        IdempotencyLayer::new(world.default_client().await, "charges").caller(|_| caller::one("shop"));
    let failing = || any(async || StatusCode::BAD_GATEWAY);
    let routes = Router::new().route("/charges/{id}", failing()).route("/refunds", failing());
    let routes = routes.route_layer(finding_receipts(layer));

    for (method, path, expected) in [
        (Method::POST, "/charges/1", [502, 200]),
        (Method::POST, "/charges/2", [502, 200]),
        (Method::DELETE, "/charges/3", [502, 409]),
        (Method::POST, "/refunds", [503, 503]),
    ] {
        for status in expected {
            let request = Request::builder().method(&method).uri(path).header("idempotency-key", path);
            let request = request.body(axum::body::Body::empty()).expect("a request");
            let response = routes.clone().call(request).await.expect("routes do not fail");
            assert_eq!(response.status(), status, "{method} {path}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_request_that_calls_itself_grpc_is_verified() {
    let shop = creating(|layer| layer.verify(|_, body| body == b"signed")).await;
    let request = Request::post("/").version(Version::HTTP_2).header("content-type", "application/grpc");
    let request = KEYED.iter().fold(request, |request, (name, value)| request.header(*name, *value));

    let answer = shop.ask(request.body("forged".into()).expect("a request")).await;
    assert_eq!((&problem(&answer)["field"], shop.runs()), (&json!("signature"), 0));
}

#[tokio::test(start_paused = true)]
async fn the_exact_form_decides_and_a_mismatch_names_its_parts() {
    let shop = creating(|layer| layer.fingerprint_header(HeaderName::from_static("account"))).await;
    let (account, body) = ([("account", "1")], r#"{"amount":1.000000000000000001}"#);
    assert_eq!(post(&shop, "/?a=1&b=2", &account, body).await.status, 201);
    assert_eq!(post(&shop, "/?b=2&a=1", &account, body).await.status, 201);
    let other = problem(&post(&shop, "/?a=1&b=2", &account, r#"{"amount":1.000000000000000002}"#).await);
    assert_eq!((&other["fields"], &other["error"]["code"]), (&json!(["body"]), &json!("mismatch")));
    let other = problem(&post(&shop, "/?a=1&b=2", &[("account", "2")], body).await);
    assert_eq!((&other["fields"], shop.runs()), (&json!(["header:account"]), 1));
}

/// A caller of version 0.1 sends the same claim without fields.
#[tokio::test(start_paused = true)]
async fn callers_with_and_without_the_exact_form_replay_each_other() {
    for earlier in [0, 1] {
        let (mut model, mut claims) = (Model::new(), 0);
        let script = move |seen: &Seen| {
            let mut request = seen.request.clone();
            if let Ask::Claim(claim) = &mut request.ask {
                if claims == earlier {
                    claim.fields = Fields::default();
                }
                claims += 1;
            }
            Act::Reply(model.apply(&request))
        };
        let shop = Shop::over(script, identity, |_| ready(StatusCode::CREATED.into_response())).await;
        for _ in 0..2 {
            assert_eq!(post(&shop, "/?b=2&a=1", &[], "[1e16]").await.status, 201);
        }
        assert_eq!(shop.runs(), 1);
    }
}

/// Redirects `/` to `/?moved`, which charges.
fn redirecting(request: &Request) -> Response {
    match request.uri().query() {
        None => (StatusCode::TEMPORARY_REDIRECT, [("location", "/?moved")], "moved").into_response(),
        Some(_) => (StatusCode::CREATED, "receipt").into_response(),
    }
}

/// Sends a request as a client that follows redirects.
async fn follow(shop: &Shop, body: &'static str) -> Answer {
    let first = post(shop, "/", &[], body).await;
    match first.headers.get("location").filter(|_| first.status == 307) {
        Some(location) => post(shop, location.to_str().expect("text"), &[], body).await,
        None => first,
    }
}

#[tokio::test(start_paused = true)]
async fn a_retry_is_redirected_again_and_ends_in_the_stored_answer() {
    let shop = Shop::over(sound(), identity, |request| ready(redirecting(&request))).await;
    for _ in 0..3 {
        let redirect = post(&shop, "/", &[], "order").await;
        assert_eq!(
            (redirect.status, &redirect.headers["location"], shop.runs()),
            (307, &"/?moved".parse().unwrap(), 1)
        );
    }
    for _ in 0..2 {
        let answer = follow(&shop, "order").await;
        assert_eq!((answer.status, &answer.body[..], shop.runs()), (201, &b"receipt"[..], 2));
    }
    assert_eq!((follow(&shop, "another").await.status, shop.runs()), (422, 2));
    sleep(Duration::from_secs(25 * 3600)).await;
    assert_eq!((follow(&shop, "order").await.status, shop.runs()), (410, 2), "expired, and not a mismatch");
}

#[tokio::test(start_paused = true)]
async fn a_redirect_to_the_same_target_is_not_replayed_to_the_request_that_follows_it() {
    for location in
        ["https://Shop:8443/?y=2&x=1", "//shop/?x=1&y=2", "/?x=1&y=2#top", "./?x=1&y=2", "?x=1&y=2"]
    {
        let answer = move |request: Request| {
            ready(match request.headers().contains_key("x-secure") {
                true => StatusCode::CREATED.into_response(),
                false => (StatusCode::PERMANENT_REDIRECT, [("location", location)]).into_response(),
            })
        };
        let shop = Shop::over(sound(), identity, answer).await;
        assert_eq!(post(&shop, "/?x=1&y=2", &[("host", "shop")], "order").await.status, 308);
        for _ in 0..2 {
            let answer = post(&shop, "/?x=1&y=2", &[("host", "shop"), ("x-secure", "1")], "order").await;
            assert_eq!((answer.status, shop.runs()), (201, 2), "{location}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn duplicates_that_follow_a_redirect_at_once_all_get_the_answer() {
    for stagger_ms in 0..12 {
        let mut model = Model::new();
        let script = move |seen: &Seen| {
            let (reply, (give, given)) = (model.apply(&seen.request), oneshot::channel());
            tokio::spawn(async move {
                sleep(Duration::from_millis(2)).await;
                let _connection_may_have_ended = give.send(reply);
            });
            Act::Later(given)
        };
        let shop = &Shop::over(script, identity, |request| ready(redirecting(&request))).await;
        let client = |number: u64| async move {
            sleep(Duration::from_millis(number * stagger_ms)).await;
            follow(shop, "order").await.status
        };
        assert_eq!(join_all((0..6).map(client)).await, [201; 6], "{stagger_ms} ms apart");
        assert_eq!(shop.runs(), 2, "{stagger_ms} ms apart");
    }
}

#[tokio::test(start_paused = true)]
async fn a_redirect_that_cannot_be_looked_up_is_no_mismatch_and_does_not_run() {
    let mut model = Model::new();
    let script = move |seen: &Seen| match seen.request.ask {
        Ask::Get(_) => Act::Silence,
        _ => Act::Reply(model.apply(&seen.request)),
    };
    let set_up = IdempotencyLayer::pass_when_unavailable;
    let shop = Shop::over(script, set_up, |request| ready(redirecting(&request))).await;
    assert_eq!(follow(&shop, "order").await.status, 201);
    assert_eq!((follow(&shop, "order").await.status, shop.runs()), (503, 2));
}

#[tokio::test(start_paused = true)]
async fn a_redirect_is_not_replayed_under_observe_or_after_a_stated_release() {
    let release: SetUp = |layer| layer.outcome(StatusCode::TEMPORARY_REDIRECT, Outcome::Release);
    for (mode, set_up) in [(Mode::Observe, identity as SetUp), (Mode::Enforce, release)] {
        let mut model =
            Model::under(&PolicyTable { default: Policy { mode, ..Policy::default() }, rules: Vec::new() });
        let script = move |seen: &Seen| Act::Reply(model.apply(&seen.request));
        let shop = Shop::over(script, set_up, |request| ready(redirecting(&request))).await;
        for runs in 1..=2 {
            assert_eq!((post(&shop, "/", &[], "order").await.status, shop.runs()), (307, runs), "{mode:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_corrected_request_may_use_a_key_that_did_nothing() {
    let answer = |request: Request| {
        let is_typed = request.headers().contains_key("content-type");
        ready(if is_typed { StatusCode::CREATED } else { StatusCode::UNSUPPORTED_MEDIA_TYPE }.into_response())
    };
    let set_up =
        |layer: IdempotencyLayer| layer.outcome(StatusCode::UNSUPPORTED_MEDIA_TYPE, Outcome::Release);
    let shop = Shop::over(sound(), set_up, answer).await;
    assert_eq!(post(&shop, "/", &[], "amount=1").await.status, 415);
    assert_eq!(
        post(&shop, "/", &[("content-type", "application/json")], r#"{"amount":1}"#).await.status,
        201
    );
    assert_eq!((post(&shop, "/", &[], "amount=1").await.status, shop.runs()), (422, 2));
}

#[tokio::test(start_paused = true)]
async fn refusals_and_replays_allow_the_present_origin() {
    let set_up =
        |layer: IdempotencyLayer| layer.origins(Origins::new(["https://a", "https://b"]).expect("origins"));
    let cors = [("access-control-allow-origin", "https://a"), ("access-control-expose-headers", "x-id")];
    let shop = Shop::over(sound(), set_up, move |_| ready(cors.into_response())).await;
    let seen = async |origin: &str, body| {
        let answer = post(&shop, "/", &[("origin", origin)], body).await;
        let names = ["access-control-allow-origin", "access-control-expose-headers", "vary"];
        names.map(|name| answer.headers.get(name).map_or("", |it| it.to_str().expect("text")).to_owned())
    };
    assert_eq!(seen("https://a", "1").await, ["https://a", "x-id", ""], "the service's own answer");
    assert_eq!(
        seen("https://b", "1").await,
        ["https://b", "x-id, Retry-After, Idempotent-Replayed", "Origin"]
    );
    assert_eq!(seen("https://b", "2").await, ["https://b", "Retry-After, Idempotent-Replayed", "Origin"]);
    assert_eq!(seen("https://c", "1").await, ["", "x-id", "Origin"]);
    assert_eq!(seen("https://c", "2").await, ["", "", "Origin"]);
}

#[tokio::test(start_paused = true)]
async fn the_size_limit_and_the_stored_headers_can_be_changed() {
    let set_up =
        |layer: IdempotencyLayer| layer.request_bytes(2 << 20).drop_header(HeaderName::from_static("etag"));
    let headers = [("etag", "1"), ("content-disposition", "attachment")];
    let shop = Shop::over(sound(), set_up, move |_| ready(headers.into_response())).await;
    assert_eq!(shop.send(&KEYED, vec![0; (2 << 20) + 1]).await.status, 413);
    assert!(shop.send(&KEYED, vec![0; 2 << 20]).await.headers.contains_key("etag"));
    let replay = shop.send(&KEYED, vec![0; 2 << 20]).await.headers;
    assert!(replay.contains_key("content-disposition") && !replay.contains_key("etag"), "{replay:?}");
}

#[tokio::test(start_paused = true)]
async fn a_well_formed_traceparent_is_the_trace_of_the_claim() {
    const PARENT: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    let (mut model, traces) = (Model::new(), Arc::<Mutex<Vec<Option<String>>>>::default());
    let noted = Arc::clone(&traces);
    let script = move |seen: &Seen| {
        if let Ask::Claim(claim) = &seen.request.ask {
            noted.lock().push(claim.trace.as_ref().map(ToString::to_string));
        }
        Act::Reply(model.apply(&seen.request))
    };
    let shop = Shop::over(script, identity, |_| ready(StatusCode::CREATED.into_response())).await;
    for parent in [PARENT, "00-short", &format!("{PARENT}-{}", "0".repeat(100))] {
        assert_eq!(post(&shop, "/", &[("traceparent", parent)], "").await.status, 201);
    }
    assert_eq!(*traces.lock(), [Some(PARENT.to_owned()), None, None]);
}

#[tokio::test(start_paused = true)]
async fn every_call_for_a_redirected_request_carries_its_traceparent() {
    const PARENT: &str = "00-0123456789abcdef00000000000000ff-00000000000000a1-01";
    let mut model = Model::new();
    let script = move |seen: &Seen| Act::Reply(model.apply(&seen.request));
    let moved = |_| ready((StatusCode::TEMPORARY_REDIRECT, [("location", "/new")]).into_response());
    let shop = Shop::over(script, identity, moved).await;
    for _first_and_retry in 0..2 {
        assert_eq!(post(&shop, "/", &[("traceparent", PARENT)], "").await.status, 307);
    }
    let calls = shop.world.calls();
    assert!(calls.iter().any(|seen| matches!(seen.request.ask, Ask::Get(_))), "the redirect was looked up");
    for seen in calls {
        assert_eq!(seen.trace.map(|parent| parent.to_string()).as_deref(), Some(PARENT), "{seen:?}");
    }
}
