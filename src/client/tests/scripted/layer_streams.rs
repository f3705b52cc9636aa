//! The idempotency layer and responses that are sent before their work is over.

use crate::layer::{KEYED, Shop};
use crate::model::Model;
use crate::world::{Act, Seen};
use axum::body::Body;
use axum::http::Method;
use axum::response::IntoResponse as _;
use futures_util::stream::{StreamExt as _, iter, once};
use hapax_client::layer::{IdempotencyLayer, KeyFrom, OnFailure, Webhook};
use hapax_core::Ask;
use http_body_util::BodyExt as _;
use std::convert::identity;
use std::future::ready;
use std::time::Duration;
use tokio::time::sleep;

const EVENTS: &str = "text/event-stream";
const DOWNLOAD: &str = "application/pdf";

#[derive(Clone, Copy, Debug)]
enum Rest {
    Comes,
    Fails,
    Panics,
    NeverComes,
}

/// Its response begins with more than can be stored; the rest follows after a second.
async fn shop(
    set_up: fn(IdempotencyLayer) -> IdempotencyLayer,
    content_type: &'static str,
    rest: Rest,
) -> Shop {
    let mut model = Model::new();
    let script = move |seen: &Seen| Act::Reply(model.apply(&seen.request));
    let answer = move |_| {
        let rest = once(async move {
            sleep(Duration::from_secs(1)).await;
            match rest {
                Rest::Comes => Ok(b"paid".to_vec()),
                Rest::Fails => Err(std::io::Error::other("the bank is gone")),
                Rest::Panics => unreachable!("the stream panics"),
                Rest::NeverComes => std::future::pending().await,
            }
        });
        let body = Body::from_stream(iter([Ok(vec![b'x'; 300_000])]).chain(rest));
        ready(([("content-type", content_type)], body).into_response())
    };
    Shop::over(script, |layer| set_up(layer).give_up(Duration::from_secs(5)), answer).await
}

async fn reply_to_retry(shop: &Shop) -> String {
    let retry: serde_json::Value =
        serde_json::from_slice(&shop.send(&KEYED, "").await.body).expect("a problem");
    assert_eq!(shop.runs(), 1);
    retry["reply"].as_str().expect("a reply").to_owned()
}

#[tokio::test(start_paused = true)]
async fn a_stream_is_a_success_only_if_it_ends_well() {
    for (rest, expected) in [(Rest::Comes, "replayed"), (Rest::Fails, "in_doubt"), (Rest::Panics, "in_doubt")]
    {
        for content_type in [EVENTS, DOWNLOAD] {
            let shop = shop(identity, content_type, rest).await;
            let body = shop.begin(Method::POST, &KEYED, Body::empty()).await.into_body();
            assert_eq!(reply_to_retry(&shop).await, "in_flight", "the claim is held meanwhile");

            let _whole_or_not = tokio::spawn(body.collect()).await;
            assert_eq!(reply_to_retry(&shop).await, expected, "{content_type} {rest:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_hang_up_is_no_success_unless_the_rest_was_made() {
    for (content_type, rest, expected) in [
        (EVENTS, Rest::Comes, "in_doubt"),
        (DOWNLOAD, Rest::Comes, "replayed"),
        (DOWNLOAD, Rest::Fails, "in_doubt"),
        (DOWNLOAD, Rest::NeverComes, "in_doubt"),
    ] {
        let shop = shop(identity, content_type, rest).await;
        let mut body = shop.begin(Method::POST, &KEYED, Body::empty()).await.into_body();
        body.frame().await.expect("a frame").expect("its start");
        drop(body);
        assert_eq!(reply_to_retry(&shop).await, expected, "{content_type} {rest:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_failure_after_the_2xx_of_a_webhook_leaves_doubt_even_with_retry() {
    let set_up = |layer: IdempotencyLayer| {
        layer.webhook(Webhook::GitHub, OnFailure::Retry).key_from(KeyFrom::default()).verify(|_, _| true)
    };
    let shop = shop(set_up, DOWNLOAD, Rest::Fails).await;
    let response = shop.begin(Method::POST, &KEYED, Body::empty()).await;
    assert_eq!(response.status(), 200);
    let is_mark = |seen: &Seen| matches!(&seen.request.ask, Ask::Renew(renew) if renew.mark);
    assert!(shop.world.calls().iter().any(is_mark), "a crash from here on must leave doubt too");

    response.into_body().collect().await.expect_err("it breaks off");
    assert_eq!(reply_to_retry(&shop).await, "in_doubt");
}
