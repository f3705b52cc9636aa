//! The time at which a request was first sent: what reaches the cluster, and what is refused.

use crate::layer::{Answer, KEYED, Shop};
use crate::model::Model;
use crate::world::{Act, Seen, World};
use axum::http::StatusCode;
use axum::response::IntoResponse as _;
use hapax_client::http_rules::{Calls, Route};
use hapax_client::layer::{FirstSentFrom, IdempotencyLayer};
use hapax_client::{ClaimRequest, Ending, Invalid, LogTime, Revision, address, fingerprint};
use hapax_core::request::ClaimAsk;
use hapax_core::{Ask, Reply};
use std::convert::Infallible;
use std::future::ready;

/// A second before the clocks of the model begin, and a key with that time.
const SENT: LogTime = LogTime(1_699_999_999_000);
const KEY: &str = "018bcfe5-6418-7000-8000-000000000001";
const HEADER: &str = "idempotency-first-sent";

/// A node whose policy requires the time.
fn requiring() -> impl FnMut(&Seen) -> Act + Send {
    let mut model = Model::new();
    move |seen| {
        Act::Reply(match &seen.request.ask {
            Ask::Claim(ClaimAsk { first_sent: None, .. }) => {
                Reply::Error(Invalid::new("first_sent", "required by the policy").into())
            }
            _ => model.apply(&seen.request),
        })
    }
}

fn claimed_times(world: &World) -> Vec<Option<LogTime>> {
    let time = |seen: Seen| if let Ask::Claim(ask) = seen.request.ask { Some(ask.first_sent) } else { None };
    world.calls().into_iter().filter_map(time).collect()
}

/// A shop that would run a request unprotected if it took a refusal for an outage.
async fn shop(source: Option<FirstSentFrom>, status: StatusCode) -> Shop {
    let set_up = |layer: IdempotencyLayer| {
        source.into_iter().fold(layer.pass_when_unavailable(), IdempotencyLayer::first_sent_from)
    };
    Shop::over(requiring(), set_up, move |_| ready((status, [("location", "/next")]).into_response())).await
}

async fn send(shop: &Shop, time: &str) -> Answer {
    shop.send(&[KEYED[0], KEYED[1], (HEADER, time)], "order").await
}

fn assert_refused(status: u16, body: &[u8], field: &str, words: &str) {
    let problem: serde_json::Value = serde_json::from_slice(body).expect("a problem");
    assert_eq!((status, problem["field"].as_str()), (400, Some(field)), "{problem}");
    assert!(problem["detail"].as_str().is_some_and(|it| it.contains(words)), "{problem}");
}

#[tokio::test(start_paused = true)]
async fn claims_and_executions_take_the_time_from_their_key() {
    let world = World::new(1, 1, requiring());
    *world.keeps_time.lock() = true;
    let (client, at) = (world.default_client().await, |key| address("shop", "op", key).expect("an address"));
    let print = fingerprint::bytes(b"order");
    let execute = client.execute(at(KEY), print).first_sent_from_key().mark_with_claim();
    execute.run(|_| ready(Ok::<_, Infallible>(Ending::Success(7)))).await.expect("it runs");
    assert_eq!(claimed_times(&world), [Some(SENT)]);

    let claim = |key| ClaimRequest::new(at(key)).fingerprint(print).first_sent_from_key();
    assert_eq!(client.claim(claim("order-1")).await.expect_err("no time").field(), Some("key"));
    let revised = client.claim_revision(claim(KEY), Revision::new(1, None).expect("a revision")).await;
    assert_eq!(revised.expect_err("the time of an entity").field(), Some("first_sent"));
    client.claim(claim("order-1").first_sent(LogTime(7))).await.expect("the last setting applies");
    assert_eq!(claimed_times(&world), [Some(SENT), Some(LogTime(7))]);
}

#[tokio::test(start_paused = true)]
async fn each_source_of_the_layer_reaches_the_claim() {
    let function = FirstSentFrom::function(|_, body| (body == b"order").then_some(SENT));
    for source in [FirstSentFrom::key(), function] {
        let shop = shop(Some(source), StatusCode::CREATED).await;
        assert_eq!(shop.send_order(&format!("\"{}\"", KEY.to_uppercase())).await.status, 201);
        assert_eq!(claimed_times(&shop.world), [Some(SENT)]);
    }
    let shop = shop(Some(FirstSentFrom::default()), StatusCode::CREATED).await;
    assert_eq!(send(&shop, "2023-11-14T22:13:19Z").await.status, 201);
    assert_eq!(claimed_times(&shop.world), [Some(SENT)]);
    assert_eq!(send(&shop, "1699999999001").await.headers["idempotent-replayed"], "true");
}

#[tokio::test(start_paused = true)]
async fn a_policy_that_requires_the_time_gets_a_400_and_nothing_runs() {
    for (source, field, words) in [
        (Some(FirstSentFrom::default()), HEADER, "send the time"),
        (Some(FirstSentFrom::function(|_, _| None)), "first_sent", "is required"),
        (Some(FirstSentFrom::function(|_, _| Some(LogTime(u64::MAX)))), "first_sent", "future"),
        (None, "first_sent", "first_sent_from"),
    ] {
        let shop = shop(source, StatusCode::CREATED).await;
        let answer = shop.send_order("k").await;
        assert_refused(answer.status, &answer.body, field, words);
        assert_eq!(shop.runs(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_middleware_gets_that_400_ready_to_send() {
    let client = World::new(1, 1, requiring()).default_client().await;
    let (request, ()) = axum::http::Request::post("/").body(()).expect("a request").into_parts();
    let route = Route::default();
    let keyed = route.keyed(&request, b"", Some(b"k".to_vec())).expect("valid").expect("a key");
    let ask = ClaimAsk {
        address: address("shop", "op", "k").expect("an address"),
        fingerprint: Some(keyed.print.fingerprint),
        fields: keyed.print.fields,
        nonce: Calls::nonce(&client).expect("a nonce"),
        lease_ms: None,
        wait_ms: 0,
        first_sent: None,
        label: None,
        trace: None,
        value: None,
        revision: None,
        mark: false,
        resumable: false,
        dated: None,
        is_lasting: false,
        flow: None,
        holder: None,
    };
    let response = route.claim(&client, &ask, &keyed.context).await.response.expect("a response");
    assert_refused(response.status().as_u16(), response.body(), "first_sent", "is required");
}

#[tokio::test(start_paused = true)]
async fn a_redirect_is_stored_under_such_a_policy() {
    let shop = shop(Some(FirstSentFrom::default()), StatusCode::TEMPORARY_REDIRECT).await;
    for _ in 0..2 {
        assert_eq!(send(&shop, "1699999999000").await.status, 307);
    }
    assert_eq!(shop.runs(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_key_that_is_held_back_is_asked_for_once_and_never_passes() {
    for field in ["gap", "conflict"] {
        let refusal = hapax_core::Refusal::definite(hapax_core::ErrorCode::Unavailable, "it may have run");
        let refusal = hapax_core::Refusal { field: Some(field.to_owned()), ..refusal };
        let node = move |_: &Seen| Act::Reply(Reply::Error(refusal.clone()));
        let handler = |_| ready(StatusCode::CREATED.into_response());
        let shop = Shop::over(node, IdempotencyLayer::pass_when_unavailable, handler).await;
        assert_eq!(shop.send_order("k").await.status, 503);
        assert_eq!((shop.runs(), claimed_times(&shop.world).len()), (0, 1));
    }
}
