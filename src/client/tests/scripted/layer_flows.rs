//! The layer around handlers whose effects are flows, or one call with a window.

use axum::body::{Body, to_bytes};
use axum::http::{Request, StatusCode};
use axum::routing::{MethodRouter, post};
use axum::{Extension, Router};
use hapax_client::flow::{Failure, FlowError, Run};
use hapax_client::layer::{IdempotencyLayer, Outcome, caller};
use hapax_client::testing::Cluster;
use hapax_client::{Client, Execution};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::time::Duration;
use tower_service::Service as _;

fn layer(client: &Client) -> IdempotencyLayer {
    IdempotencyLayer::new(client.clone(), "orders")
        .caller(|request| caller::header(request, "acme", "x-merchant"))
}

/// The status, `Retry-After` and the body of a response.
async fn send(handler: &MethodRouter, layer: &IdempotencyLayer, body: &str) -> (u16, bool, String) {
    let mut routes = Router::new().route("/", handler.clone()).route_layer(layer.clone());
    let request = Request::post("/").header("x-merchant", "m-1").header("idempotency-key", "k");
    let (parts, body) = routes
        .call(request.body(Body::from(body.to_owned())).expect("valid"))
        .await
        .expect("an answer")
        .into_parts();
    let text = String::from_utf8_lossy(&to_bytes(body, 1 << 20).await.expect("a body")).into_owned();
    (parts.status.as_u16(), parts.headers.contains_key("retry-after"), text)
}

/// It fails once after its step.
async fn pay(mut run: Run, order: String) -> Result<String, Failure> {
    let paid_by = format!("{order} by attempt {} of {}", run.attempt(), run.address().tenant());
    let receipt = run.step("psp", |_| async { Ok(paid_by) }).await?;
    if run.attempt() == 1 { Err("the ledger is away".into()) } else { Ok(receipt) }
}

#[tokio::test]
async fn the_client_hears_of_an_unfinished_flow_whatever_the_handler_answers() {
    let client = Cluster::new().client().await;
    let flow = client.flow("acme", "pay", pay).unwrap();
    let handler =
        post(move |order: String| async move { flow.execute_in_request(&order).await.unwrap_or_default() });
    let layer = layer(&client).only_flows();

    assert!(matches!(send(&handler, &layer, "tea").await, (409, true, text) if !text.contains("ledger")));
    assert!(matches!(send(&handler, &layer, "coffee").await, (422, false, _)));
    for _ in 0..2 {
        assert_eq!(
            send(&handler, &layer, "tea").await,
            (200, false, "tea by attempt 1 of acme/m-1".to_owned())
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_handler_that_gives_up_on_its_flow_has_no_last_word() {
    let client = Cluster::new().client().await;
    let slow = async |mut run: Run, _: u32| {
        let work = |_| async {
            tokio::time::sleep(Duration::from_secs(2)).await;
            Ok("paid".to_owned())
        };
        run.step("psp", work).await
    };
    let flow = client.flow("acme", "pay", slow).unwrap();
    let handler = post(move || async move {
        let paid = tokio::time::timeout(Duration::from_millis(1500), flow.execute("order-1", &1)).await;
        paid.map(Result::unwrap).map_err(|_| StatusCode::PAYMENT_REQUIRED)
    });

    let layer = layer(&client).only_flows();
    assert_eq!(send(&handler, &layer, "").await.0, 409);
    assert_eq!(send(&handler, &layer, "").await.2, "paid");
}

#[tokio::test]
async fn a_flow_takes_the_key_of_a_request_only_once_and_only_with_the_option() {
    for (only_flows, refusals) in [(true, "[false, true]"), (false, "[true, true]")] {
        let client = Cluster::new().client().await;
        let flow = client.flow("acme", "pay", async |_, _: u32| Ok(())).unwrap();
        let handler = post(move || async move {
            let results = [flow.execute_in_request(&1).await, flow.execute_in_request(&2).await];
            format!("{:?}", results.map(|it| matches!(it, Err(FlowError::Claim(_)))))
        });
        let layer = if only_flows { layer(&client).only_flows() } else { layer(&client) };
        assert_eq!(send(&handler, &layer, "").await.2, refusals);
    }
}

#[tokio::test]
async fn a_failure_leaves_no_doubt_with_either_option() {
    type Setting = fn(IdempotencyLayer) -> IdempotencyLayer;
    let options: [(Setting, u16); 3] = [
        (|it| it, 409),
        (IdempotencyLayer::only_flows, 500),
        (|it| it.repeat_within(Duration::from_hours(1)), 500),
    ];
    for (option, retry_gets) in options {
        let layer = option(layer(&Cluster::new().client().await));
        let keys = Arc::new(Mutex::new(Vec::new()));
        let noted = Arc::clone(&keys);
        let handler = post(move |Extension(run): Extension<Execution>| async move {
            noted.lock().push(run.step_key());
            StatusCode::INTERNAL_SERVER_ERROR
        });

        assert_eq!(
            [send(&handler, &layer, "").await.0, send(&handler, &layer, "").await.0],
            [500, retry_gets]
        );
        assert!(keys.lock().windows(2).all(|pair| pair[0] == pair[1]));
    }
}

async fn status(handler: &MethodRouter, layer: &IdempotencyLayer, body: &str) -> u16 {
    let mut routes = Router::new().route("/", handler.clone()).route_layer(layer.clone());
    let request = Request::post("/").header("x-merchant", "m-1").header("idempotency-key", "k");
    let request = request.body(Body::from(body.to_owned())).expect("valid");
    routes.call(request).await.expect("an answer").status().as_u16()
}

/// It fails once after its charge.
async fn fails_once(mut run: Run, _: String) -> Result<(), Failure> {
    run.step("psp", |_| async { Ok(()) }).await?;
    if run.attempt() == 1 { Err("the ledger is away".into()) } else { Ok(()) }
}

/// The statuses of three requests, the second of which the handler answers without calling its flow.
async fn with_early_answer(early: StatusCode, bodies: [&str; 3], finishes_between: bool) -> Vec<u16> {
    let client = Cluster::new().client().await;
    let flow = client.flow("acme", "pay", fails_once).expect("valid");
    let (of_handler, calls) = (flow.clone(), Arc::new(AtomicU32::new(0)));
    // A check without an effect, such as of the balance that the flow has just lowered.
    let handler = post(move |order: String| async move {
        if calls.fetch_add(1, SeqCst) == 1 && early != StatusCode::BAD_REQUEST || order.is_empty() {
            return early;
        }
        of_handler.execute("order-1", &order).await.map_or(StatusCode::BAD_GATEWAY, |()| StatusCode::CREATED)
    });

    let layer = layer(&client).only_flows();
    let mut statuses = Vec::new();
    for body in bodies {
        statuses.push(status(&handler, &layer, body).await);
        if finishes_between {
            flow.execute("order-1", &body.to_owned()).await.expect("it ends");
        }
    }
    statuses
}

#[tokio::test]
async fn a_retry_that_does_not_reach_its_unfinished_flow_gets_409() {
    for early in [StatusCode::PAYMENT_REQUIRED, StatusCode::OK, StatusCode::INTERNAL_SERVER_ERROR] {
        assert_eq!(with_early_answer(early, ["tea"; 3], false).await, [409, 409, 201], "{early}");
    }
}

#[tokio::test]
async fn a_retry_is_not_refused_once_its_flow_has_succeeded() {
    assert_eq!(with_early_answer(StatusCode::PAYMENT_REQUIRED, ["tea"; 3], true).await, [409, 410, 201]);
    assert_eq!(with_early_answer(StatusCode::OK, ["tea"; 3], true).await, [409, 200, 200]);
}

#[tokio::test]
async fn another_request_does_not_take_the_key_of_an_unfinished_flow() {
    assert_eq!(with_early_answer(StatusCode::BAD_REQUEST, ["tea", "", "tea"], false).await, [409, 422, 201]);
}

#[tokio::test]
async fn a_flow_that_failed_before_its_first_step_overrules_nothing() {
    let client = Cluster::new().client().await;
    let flow = client.flow("acme", "pay", async |_, _: u32| Err::<(), _>("no database".into())).unwrap();
    let calls = Arc::new(AtomicU32::new(0));
    let handler = post(move || async move {
        if calls.fetch_add(1, SeqCst) == 1 {
            return StatusCode::PAYMENT_REQUIRED;
        }
        flow.execute_in_request(&1).await.map_or(StatusCode::BAD_GATEWAY, |()| StatusCode::CREATED)
    });

    let layer = layer(&client).only_flows();
    assert_eq!([status(&handler, &layer, "").await, status(&handler, &layer, "").await], [502, 402]);
}

#[tokio::test]
async fn the_checkpoint_of_such_a_route_is_not_the_handlers() {
    let handler = post(|Extension(run): Extension<Execution>| async move {
        run.checkpoint("half").await.unwrap_err().to_string()
    });
    let layer = layer(&Cluster::new().client().await).only_flows();
    assert!(send(&handler, &layer, "").await.2.contains("use a step"));
}

#[tokio::test]
async fn a_call_that_the_handler_hands_to_another_task_is_still_seen() {
    let client = Cluster::new().client().await;
    let flow = client.flow("acme", "pay", fails_once).unwrap();
    let handler = post(move |order: String| async move {
        let paid = tokio::spawn(flow.execute_in_request(&order).into_future()).await.unwrap();
        paid.map_or(StatusCode::PAYMENT_REQUIRED, |()| StatusCode::CREATED)
    });

    let layer = layer(&client).only_flows();
    assert_eq!([status(&handler, &layer, "tea").await, status(&handler, &layer, "tea").await], [409, 201]);
}

#[tokio::test]
async fn a_route_with_a_window_stores_no_refusal_that_only_the_repeat_has_met() {
    let layer = layer(&Cluster::new().client().await).repeat_within(Duration::from_hours(1));
    let calls = Arc::new(AtomicU32::new(0));
    // The provider times out, says that the key is in use, and then replays its charge.
    let answers = [StatusCode::GATEWAY_TIMEOUT, StatusCode::CONFLICT, StatusCode::CREATED];
    let handler = post(move || async move { answers[calls.fetch_add(1, SeqCst) as usize] });

    let mut statuses = Vec::new();
    for _ in 0..3 {
        statuses.push(status(&handler, &layer, "tea").await);
    }
    assert_eq!(statuses, [504, 409, 201]);
}

#[tokio::test]
async fn a_route_with_a_window_stores_a_refusal_if_nothing_has_happened_before() {
    let layer = layer(&Cluster::new().client().await).repeat_within(Duration::from_hours(1));
    let layer = layer.outcome(StatusCode::TOO_MANY_REQUESTS, Outcome::Release);
    let calls = Arc::new(AtomicU32::new(0));
    let answers = [StatusCode::TOO_MANY_REQUESTS, StatusCode::PAYMENT_REQUIRED, StatusCode::CREATED];
    let handler = post(move || async move { answers[calls.fetch_add(1, SeqCst) as usize] });

    for expected in [429, 402, 402] {
        assert_eq!(status(&handler, &layer, "tea").await, expected);
    }
}
