//! A payment service as a user of release 946a75a wrote it. It must compile, and behave as it did then.

mod surface;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::{Request, StatusCode};
use axum::routing::post;
use hapax_client::layer::{IdempotencyLayer, caller};
use hapax_client::request::{CompleteAsk, GetAsk, ReleaseAsk, RenewAsk, ResolveAsk};
use hapax_client::testing::Cluster;
use hapax_client::{
    Address, CacheConfig, ClaimReply, ClaimRequest, Client, ClientConfig, CompleteReply, Ending,
    ExecuteError, Executed, Fingerprint, GetReply, HoldError, ListRequest, Metadata, Outcome, OutcomeClass,
    Payload, Reason, ReleaseReply, RenewReply, ResolveReply, StateKind, Tenant, Token, address, fingerprint,
    keys,
};
use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use tower_service::Service as _;

fn order(key: &str) -> Address {
    address("acme", "payments.charge", key).unwrap()
}

fn request(amount: u32) -> Fingerprint {
    fingerprint::json(format!(r#"{{"amount": {amount}}}"#).as_bytes()).unwrap()
}

fn success(result: &str) -> Outcome {
    Outcome { class: OutcomeClass::Success, result: Payload::from(result), metadata: Metadata::default() }
}

/// Runs in a task of its own, as under a web framework.
async fn charge(client: &Client, key: &str, amount: u32, ending: Ending<String>) -> String {
    let execute = client.execute(order(key), request(amount)).wait(Duration::ZERO);
    let task = tokio::spawn(execute.run(|run| async move {
        run.mark().await?;
        Ok::<_, HoldError>(ending)
    }));
    match task.await.unwrap() {
        Ok(Executed::Fresh(fresh)) => format!("fresh {}", fresh.value),
        Ok(Executed::Replayed(replay)) => format!("replayed {}", replay.value),
        Ok(other) => other.name().to_owned(),
        Err(ExecuteError::Claim(error)) => format!("claim failed: {error}"),
        Err(error) => format!("failed: {error}"),
    }
}

async fn claim(client: &Client, key: &str) -> ClaimReply {
    client.claim(ClaimRequest::new(order(key)).fingerprint(request(1))).await.unwrap().reply
}

async fn grant(client: &Client, key: &str) -> Token {
    match claim(client, key).await {
        ClaimReply::Granted(granted) => granted.token,
        other => panic!("{other:?}"),
    }
}

async fn state(client: &Client, key: &str) -> StateKind {
    let get = GetAsk { address: order(key), fingerprint: None, wait_ms: 0, stale: false };
    let GetReply::State(view) = client.get(get).await.unwrap().reply;
    view.state
}

#[tokio::test]
async fn work_runs_once() {
    let cluster = Cluster::new();
    let config = ClientConfig { cache: Some(CacheConfig::default()), ..ClientConfig::from_list("a:1,b:2") };
    let client = cluster.connect(config).await.unwrap();
    let paid = |receipt: &str| Ending::Success(receipt.to_owned());
    assert_eq!(charge(&client, "1", 10, paid("r1")).await, "fresh r1");
    assert_eq!(charge(&client, "1", 10, paid("r2")).await, "replayed r1");
    assert_eq!(charge(&client, "1", 11, paid("r3")).await, "mismatch");
    assert_eq!(charge(&client, "2", 10, Ending::Rejected("declined".to_owned())).await, "fresh declined");
    assert_eq!(charge(&client, "2", 10, paid("r4")).await, "replayed declined");
    assert_eq!(charge(&client, "3", 10, Ending::TryAgain("busy".to_owned())).await, "try_again");
    assert_eq!(charge(&client, "3", 10, paid("r5")).await, "fresh r5");
    assert_eq!(charge(&client, "4", 10, Ending::Unknown("timeout".to_owned())).await, "unknown");
    assert_eq!(charge(&client, "4", 10, paid("r6")).await, "in_doubt");
    assert_eq!(client.drain(Duration::from_secs(60)).await, 0);
}

#[tokio::test]
async fn attached_work_may_borrow() {
    let client = Cluster::new().client().await;
    let runs = Rc::new(Cell::new(0));
    for _ in 0..2 {
        let work = |_| async {
            runs.set(runs.get() + 1);
            Ok::<_, HoldError>(Ending::Success(7_u32))
        };
        client.execute(order("1"), request(1)).cancel_with_caller().run(work).await.unwrap();
    }
    assert_eq!(runs.get(), 1);
}

#[tokio::test]
async fn verbs_take_a_key_through_its_states() {
    let cluster = Cluster::new();
    let client = cluster.client().await;
    assert_eq!(state(&client, "1").await, StateKind::Absent);
    let token = grant(&client, "1").await;
    assert!(matches!(claim(&client, "1").await, ClaimReply::InFlight(_)));
    let release = ReleaseAsk { address: order("1"), token, reason: None };
    assert!(matches!(client.release(release).await.unwrap().reply, ReleaseReply::Released));
    assert_eq!(state(&client, "1").await, StateKind::Open);

    let token = grant(&client, "1").await;
    let renew = RenewAsk { address: order("1"), token, seq: 1, lease_ms: None, checkpoint: None, mark: true };
    assert!(matches!(client.renew(renew).await.unwrap().reply, RenewReply::Renewed(it) if it.marked));
    cluster.advance(Duration::from_secs(31));
    assert!(matches!(claim(&client, "1").await, ClaimReply::InDoubt(it) if it.token == token));
    let list = ListRequest::new(Tenant::new("acme").unwrap()).state(StateKind::InDoubt);
    let (rows, failed) = client.list(list).rows(10).await;
    assert_eq!((rows.len(), failed.len(), &rows[0].address), (1, 0, &order("1")));

    let (outcome, reason) = (Some(success("found")), Reason::new("in the ledger").unwrap());
    let resolve = ResolveAsk { address: order("1"), token, outcome, retention_ms: None, reason };
    assert!(matches!(client.resolve(resolve).await.unwrap().reply, ResolveReply::Resolved));
    assert!(matches!(claim(&client, "1").await, ClaimReply::Replayed(it) if it.result == Payload::from("found")));

    let token = grant(&client, "2").await;
    let complete = CompleteAsk { address: order("2"), token, outcome: success("ok"), retention_ms: Some(1000) };
    assert!(matches!(client.complete(complete).await.unwrap().reply, CompleteReply::Completed(_)));
    cluster.advance(Duration::from_secs(2));
    assert!(matches!(claim(&client, "2").await, ClaimReply::Spent(_)));
}

#[tokio::test]
async fn the_layer_replays_an_answer() {
    let once = IdempotencyLayer::new(Cluster::new().client().await, "payments.charge")
        .caller(|request| caller::header(request, "acme", "x-merchant"))
        .ignore(["/sent"]);
    let runs = Arc::new(AtomicU32::new(0));
    let handler = move || async move { (StatusCode::CREATED, format!("payment {}", runs.fetch_add(1, Ordering::SeqCst))) };
    let mut routes = Router::new().route("/charges", post(handler)).route_layer(once);
    let mut answers = Vec::new();
    for body in [r#"{"amount":1,"sent":1}"#, r#"{"sent":2, "amount":1}"#, r#"{"amount":2}"#] {
        let request = Request::post("/charges").header("x-merchant", "m1").header("idempotency-key", "8a1d3b");
        let answer = routes.call(request.body(Body::from(body)).unwrap()).await.unwrap();
        let head = (answer.status().as_u16(), answer.headers().contains_key("idempotent-replayed"));
        answers.push((head, to_bytes(answer.into_body(), 1 << 20).await.unwrap()));
    }
    assert_eq!(answers[0], ((201, false), "payment 0".into()));
    assert_eq!(answers[1], ((201, true), "payment 0".into()));
    assert_eq!(answers[2].0, (422, false));
}

/// Stored records are found by these keys, and compared with these fingerprints.
#[test]
fn keys_and_fingerprints_keep_their_values() {
    let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    let print = |it: Fingerprint| format!("{} {}", it.algorithm, hex(&it.digest));
    let key = |it: hapax_client::Key| hex(Address::new(&Tenant::new("a").unwrap(), &hapax_client::Operation::new("b").unwrap(), &it).key());
    let body = r#"{"currency": "EUR", "amount": 12.50, "items": [1e3, -0.0, "é\u00e9"], "note": null}"#.as_bytes();
    let composed = keys::composed(&["order", "991"]).unwrap();
    let found = [
        print(fingerprint::bytes(b"12.34 EUR")),
        print(fingerprint::json(body).unwrap()),
        print(fingerprint::of(&(1234_u64, "EUR", 0.1_f64, Some(true))).unwrap()),
        print(fingerprint::json_fields(body, &[("amount", "/amount"), ("currency", "/currency")]).unwrap().fingerprint),
        print(fingerprint::Print::from(fingerprint::json(body).unwrap()).keyed(b"secret").fingerprint),
        key(keys::content("invoice", &["a", "b"]).unwrap()),
        key(keys::time_window(&composed, 1_800_000_000_000, Duration::from_secs(3600)).unwrap()),
        key(composed),
    ];
    assert_eq!(found.join("\n"), include_str!("values.txt").trim_end());
}
