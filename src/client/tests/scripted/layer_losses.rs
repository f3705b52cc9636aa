//! The idempotency layer where something is lost or late: messages, clients, the service itself.

use crate::layer::{Answer, KEYED, Shop};
use crate::model::{Model, faulty};
use crate::world::{Act, Seen};
use axum::body::Body;
use axum::extract::Request;
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Response};
use futures_util::future::join_all;
use futures_util::stream::{StreamExt as _, iter, pending};
use hapax_client::layer::IdempotencyLayer;
use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

fn sound() -> impl FnMut(&Seen) -> Act + Send {
    let mut model = Model::new();
    move |seen| Act::Reply(model.apply(&seen.request))
}

/// A receipt that tells from which run it is.
fn receipts() -> impl Fn(Request) -> std::future::Ready<Response> + Clone + Send + Sync + 'static {
    let number = Arc::<AtomicU32>::default();
    move |_| {
        let receipt = format!("receipt {}", number.fetch_add(1, Ordering::Relaxed));
        ready((StatusCode::CREATED, receipt).into_response())
    }
}

/// Sends a request again until its answer is final.
async fn insist(shop: &Shop, key: &str) -> Answer {
    loop {
        let answer = shop.send_order(key).await;
        if !matches!(answer.status, 409 | 503 | 504) {
            return answer;
        }
        sleep(Duration::from_secs(1)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_may_hang_up_at_any_moment() {
    let mut model = Model::new();
    let script = move |seen: &Seen| {
        let (reply, (tell, told)) = (model.apply(&seen.request), oneshot::channel());
        tokio::spawn(async move {
            sleep(Duration::from_millis(10)).await;
            let _connection_may_have_ended = tell.send(reply);
        });
        Act::Later(told)
    };
    let receipt = receipts();
    let answer = move |request| {
        let answer = receipt(request);
        async {
            sleep(Duration::from_millis(10)).await;
            answer.await
        }
    };
    let shop = Shop::over(script, |layer| layer, answer).await;
    let mut cut_off = 0;
    for ms in 0..60 {
        let key = format!("k{ms}");
        let sent = timeout(Duration::from_millis(ms), shop.send_order(&key)).await;
        cut_off += u32::from(sent.is_err());
        let retry = insist(&shop, &key).await;
        assert_eq!(
            (retry.status, shop.runs()),
            (201, u32::try_from(ms).expect("small") + 1),
            "after {ms} ms"
        );
        if let Ok(first) = sent {
            assert_eq!(first.body, retry.body);
        }
    }
    assert!((30..60).contains(&cut_off), "{cut_off} were cut off");
}

/// Requests with one key at once, of which some hang up, over a network that loses, repeats and delays.
#[tokio::test(start_paused = true)]
async fn each_key_runs_once_whatever_the_network_does() {
    for seed in 1..=40 {
        let shop = Shop::over(faulty(Model::new(), seed, 4), |layer| layer, receipts()).await;
        for (number, key) in ["a", "b", "c"].into_iter().enumerate() {
            let leaving = timeout(Duration::from_millis(seed * 97 % 3000), insist(&shop, key));
            let ((), answers) =
                tokio::join!(async { drop(leaving.await) }, join_all((0..3).map(|_| insist(&shop, key))));
            let runs = u32::try_from(number + 1).expect("small");
            assert_eq!(shop.runs(), runs, "seed {seed}, key {key}: {answers:?}");
            let receipt = format!("receipt {number}").into_bytes();
            assert!(
                answers.iter().all(|it| it.status == 201 && it.body == receipt),
                "seed {seed}: {answers:?}"
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_service_is_not_called_before_its_mark_is_confirmed() {
    let mut model = Model::new();
    let mut is_lost = true;
    let script = move |seen: &Seen| {
        let reply = model.apply(&seen.request);
        // The mark is kept, and nobody hears of it until the claim was released.
        is_lost &= seen.request.ask.name() != "release";
        if is_lost { Act::Silence } else { Act::Reply(reply) }
    };
    let shop = Shop::over(script, |layer| layer, receipts()).await;
    let answer = shop.send(&KEYED, "order").await;
    assert_eq!((answer.status, shop.runs()), (503, 0), "{answer:?}");
    assert_eq!((insist(&shop, "k").await.status, shop.runs()), (201, 1));
}

#[tokio::test(start_paused = true)]
async fn an_answer_that_cannot_be_recorded_reaches_its_client_and_is_recorded_later() {
    let mut model = Model::new();
    let mut lost = 0;
    let script = move |seen: &Seen| {
        if seen.request.ask.name() == "complete" && lost < 5 {
            lost += 1;
            return Act::Silence;
        }
        Act::Reply(model.apply(&seen.request))
    };
    let shop = Shop::over(script, |layer| layer, receipts()).await;
    let first = shop.send(&KEYED, "order").await;
    assert_eq!(first.status, 201);
    let retry = insist(&shop, "k").await;
    assert_eq!((retry.status, &retry.body, shop.runs()), (201, &first.body, 1));
}

#[tokio::test(start_paused = true)]
async fn a_service_that_panics_leaves_the_key_in_doubt() {
    let answer = |_| async {
        assert!(std::hint::black_box(false), "a fault of the service");
        Response::default()
    };
    let shop = Arc::new(Shop::over(sound(), |layer| layer, answer).await);
    let first = Arc::clone(&shop);
    let ended = tokio::spawn(async move { first.send(&KEYED, "order").await }).await;
    assert!(ended.is_err_and(|error| error.is_panic()));
    assert_eq!((shop.send(&KEYED, "order").await.status, shop.runs()), (409, 1));
}

#[tokio::test(start_paused = true)]
async fn a_slow_service_is_answered_for_later_or_given_up() {
    for (takes, last) in [(90, 201), (3600, 409)] {
        let answer = move |_| async move {
            sleep(Duration::from_secs(takes)).await;
            StatusCode::CREATED.into_response()
        };
        let shop = Shop::over(sound(), |layer| layer, answer).await;
        let first = shop.send(&KEYED, "order").await;
        assert_eq!((first.status, first.headers.contains_key("retry-after")), (504, true));
        assert_eq!(shop.send(&KEYED, "order").await.status, 409, "it still runs");
        sleep(Duration::from_secs(600)).await;
        assert_eq!((shop.send(&KEYED, "order").await.status, shop.runs()), (last, 1));
    }
}

#[tokio::test(start_paused = true)]
async fn an_answer_without_an_end_is_a_stream() {
    let parts = || iter([Ok::<_, std::io::Error>("tick")]).chain(pending());
    let answer = move |_| ready(Body::from_stream(parts()).into_response());
    let shop = Shop::over(sound(), |layer| layer, answer).await;
    let first = shop.begin(Method::POST, &KEYED, Body::empty()).await;
    assert_eq!(first.status(), 200);
    let tick = first.into_body().into_data_stream().next().await.expect("a first part").expect("whole");
    assert_eq!(tick, "tick");
    assert_eq!((shop.send(&KEYED, "").await.status, shop.runs()), (409, 1), "it has not ended");
}

#[tokio::test(start_paused = true)]
async fn the_bodies_of_all_requests_together_are_bounded() {
    let answer = |_| async {
        sleep(Duration::from_secs(1)).await;
        StatusCode::CREATED.into_response()
    };
    let set_up = |layer: IdempotencyLayer| layer.body_memory(1024 * 1024);
    let shop = Shop::over(sound(), set_up, answer).await;
    let keys: Vec<String> = (0..8).map(|key| key.to_string()).collect();
    let answers = join_all(keys.iter().map(|key| shop.send_order(key))).await;
    let count = |status| answers.iter().filter(|answer| answer.status == status).count();
    assert_eq!((count(201), count(503)), (3, 5), "each takes 5 bytes and 256 KiB");
    assert_eq!(shop.send_order(&keys[7]).await.status, 201, "nothing is held any more");
}
