//! A service that uses what release 7543b62c added to the client. It must compile, and behave as it did then.

mod surface;

use axum::Router;
use axum::body::{Body, Bytes, to_bytes};
use axum::http::{Request, Response, StatusCode};
use axum::routing::post;
use hapax_client::fingerprint::Print;
use hapax_client::layer::{IdempotencyLayer, KeyFrom, OnFailure, Webhook, caller};
use hapax_client::request::CompleteAsk;
use hapax_client::testing::Cluster;
use hapax_client::{
    Address, ClaimReply, ClaimRequest, Client, Doubt, Ending, Execute, Executed, Execution, Finding, Metadata,
    Operation, Outcome, OutcomeClass, Payload, Revised, Revision, Revisions, Tenant, address, fingerprint,
};
use std::convert::Infallible;
use std::time::Duration;
use tower_service::Service as _;

fn order(key: &str) -> Address {
    address("acme", "payments.charge", key).unwrap()
}

fn execute(client: &Client, key: &str) -> Execute {
    client.execute(order(key), fingerprint::bytes(b"12.34 EUR"))
}

async fn previous(run: Execution) -> Result<Ending<Option<u64>>, Infallible> {
    Ok(Ending::Success(run.previous()))
}

/// Returns the status, whether it is a replay, and the body.
async fn send(routes: &mut Router, body: &'static str) -> (u16, bool, Bytes) {
    let request = Request::post("/").header("content-type", "application/json").body(Body::from(body)).unwrap();
    let (head, body) = routes.call(request).await.unwrap().into_parts();
    (head.status.as_u16(), head.headers.contains_key("idempotent-replayed"), to_bytes(body, 1 << 20).await.unwrap())
}

#[tokio::test]
async fn an_entity_only_moves_forwards() {
    let client = Cluster::new().client().await;
    let apply = async |number, expect| {
        let revision = Revision::new(number, expect).unwrap();
        tokio::spawn(execute(&client, "e").revision(revision).run(previous)).await.unwrap().unwrap()
    };
    assert!(matches!(apply(7, None).await, Revised::Own(Executed::Fresh(_))));
    assert_eq!(apply(6, None).await, Revised::Superseded { current: Some(7) });
    assert_eq!(apply(9, Some(8)).await, Revised::RevisionConflict { current: 7 });
    assert!(matches!(apply(8, Some(7)).await, Revised::Own(Executed::Fresh(it)) if it.value == Some(7)));
    assert_eq!(client.revisions(order("e")).await.unwrap(), Some(Revisions { last: 8, current: Some(8), floor: Some(7) }));
}

#[tokio::test]
async fn a_retry_and_a_job_resolve_doubts() {
    let cluster = Cluster::new();
    let client = cluster.client().await;
    for key in ["1", "2"] {
        let lose = async |_| Ok::<_, Infallible>(Ending::<Option<u64>>::Unknown("the bank timed out".into()));
        assert_eq!(execute(&client, key).run(lose).await.unwrap().name(), "unknown");
    }

    let after = Duration::from_secs(900);
    let find = async |_: Doubt| Ok::<_, Infallible>(Finding::Success(Some(7_u64)));
    let retry = async || execute(&client, "1").recover(after, find).run(previous).await.unwrap();
    assert_eq!(retry().await.name(), "in_doubt");
    cluster.advance(after);
    assert!(matches!(retry().await, Executed::Replayed(it) if it.value == Some(7)));

    let job = client.reconcile(Tenant::new("acme").unwrap(), Operation::new("payments.charge").unwrap(), after);
    assert_eq!(job.run(find).await.unwrap().completed, 1);
}

#[tokio::test]
async fn the_layer_recovers_a_request_whose_key_is_in_its_body() {
    let once = IdempotencyLayer::new(Cluster::new().client().await, "payments.charge")
        .caller(|_| caller::one("acme"))
        .key_from(KeyFrom::json("/order"))
        .recover(Duration::ZERO, |_, _| async { Ok(Finding::Success(Response::new(Bytes::from("found")))) });
    let mut routes = Router::new().route("/", post(async || StatusCode::GATEWAY_TIMEOUT)).route_layer(once);
    assert_eq!(send(&mut routes, r#"{"order":"a","amount":1}"#).await.0, 504);
    assert_eq!(send(&mut routes, r#"{"amount":1.0,"order":"a"}"#).await, (200, true, "found".into()));
    assert_eq!(send(&mut routes, r#"{"order":"a","amount":2}"#).await.0, 422);
    assert_eq!(send(&mut routes, "{}").await.0, 400);
}

#[tokio::test]
async fn the_layer_handles_an_event_once() {
    let once = IdempotencyLayer::new(Cluster::new().client().await, "hooks.stripe")
        .caller(|_| caller::one("acme"))
        .webhook(Webhook::Stripe, OnFailure::Retry);
    let mut routes = Router::new().route("/", post(async || "handled")).route_layer(once);
    assert_eq!(send(&mut routes, r#"{"id":"evt_1","pending_webhooks":2}"#).await, (200, false, "handled".into()));
    assert!(matches!(send(&mut routes, r#"{"id":"evt_1","pending_webhooks":1}"#).await, (200, true, _)));
}

#[tokio::test]
async fn a_result_keeps_its_stored_form() {
    let client = Cluster::new().client().await;
    let stored = r#"[18446744073709551615,0.1,"é",null,[255]]"#;
    let value = || (u64::MAX, 0.1_f64, "é".to_owned(), None::<bool>, vec![255_u8]);
    let work = move |_| async move { Ok::<_, Infallible>(Ending::Success(value())) };
    let claim = async |key| {
        client.claim(ClaimRequest::new(order(key)).fingerprint(fingerprint::bytes(b"12.34 EUR"))).await.unwrap().reply
    };
    execute(&client, "new").run(work).await.unwrap();
    assert!(matches!(claim("new").await, ClaimReply::Replayed(it) if it.result == Payload::from(stored)));

    let ClaimReply::Granted(granted) = claim("old").await else { panic!("not granted") };
    let outcome = Outcome { class: OutcomeClass::Success, result: Payload::from(stored), metadata: Metadata::default() };
    client.complete(CompleteAsk { address: order("old"), token: granted.token, outcome, retention_ms: None }).await.unwrap();
    assert!(matches!(execute(&client, "old").run(work).await.unwrap(), Executed::Replayed(it) if it.value == value()));
}

/// Stored records are compared with these fingerprints.
#[test]
fn exact_fingerprints_keep_their_values() {
    let body = br#"{"amount": 1.000000000000000001, "id": 12345678901234567890123}"#;
    let prints = [Print::json(body).unwrap(), Print::json_fields(body, &[("amount", "/amount")]).unwrap()];
    let found = prints.iter().flat_map(|it| [it.fingerprint.clone(), it.to_get()]).map(|it| {
        format!("{} {}\n", it.algorithm, it.digest.iter().map(|byte| format!("{byte:02x}")).collect::<String>())
    });
    assert_eq!(found.collect::<String>(), include_str!("values.txt"));
}
