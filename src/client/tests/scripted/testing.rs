//! The cluster for unit tests of services: time, waiting and outages.

use hapax_client::testing::{Cluster, Mode, Policy, PolicyTable};
use hapax_client::{
    Address, ClaimReply, ClaimRequest, Client, CompleteReply, ErrorCode, ListRequest, Outcome, OutcomeClass,
    StateKind, Tenant, Token, address, fingerprint,
};
use hapax_core::request::CompleteAsk;
use std::time::Duration;

const DAY: Duration = Duration::from_secs(24 * 3600);

fn order() -> Address {
    address("acme", "payments.charge", "order-991").expect("a valid address")
}

fn claim() -> ClaimRequest {
    claim_of(order())
}

fn claim_of(address: Address) -> ClaimRequest {
    ClaimRequest::new(address).fingerprint(fingerprint::bytes(b"12.34 EUR")).manual_mark()
}

async fn granted(client: &Client) -> Token {
    match client.claim(claim()).await.expect("answered").reply {
        ClaimReply::Granted(it) => it.token,
        other => unreachable!("{other:?}"),
    }
}

async fn complete(client: &Client, token: Token) {
    let outcome =
        Outcome { class: OutcomeClass::Success, result: "receipt".into(), metadata: Default::default() };
    let ask = CompleteAsk { address: order(), token, outcome, retention_ms: None };
    let reply = client.complete(ask).await.expect("answered").reply;
    assert!(matches!(reply, CompleteReply::Completed(_)), "{reply:?}");
}

#[tokio::test]
async fn time_passes_when_it_is_told_to() {
    let cluster = Cluster::new();
    let client = cluster.client().await;
    let first = granted(&client).await;
    assert!(matches!(client.claim(claim()).await.unwrap().reply, ClaimReply::InFlight(_)));
    cluster.advance(Duration::from_secs(31));
    let second = granted(&client).await;
    assert!(second > first);
    complete(&client, second).await;
    cluster.advance(DAY - Duration::from_secs(60));
    assert!(matches!(client.claim(claim()).await.unwrap().reply, ClaimReply::Replayed(_)));
    cluster.advance(Duration::from_secs(120));
    assert!(matches!(client.claim(claim()).await.unwrap().reply, ClaimReply::Spent(_)));
    cluster.advance(8 * DAY);
    assert!(granted(&client).await > second);
}

#[tokio::test(start_paused = true)]
async fn a_held_claim_hears_of_results_and_of_ended_leases() {
    let cluster = Cluster::new();
    let (holder, waiter) = (cluster.client().await, cluster.client().await);
    let token = granted(&holder).await;
    let waits =
        tokio::spawn(async move { waiter.claim(claim().wait(Duration::from_secs(20))).await.unwrap().reply });
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert!(!waits.is_finished());
    complete(&holder, token).await;
    assert!(matches!(waits.await.unwrap(), ClaimReply::Replayed(_)));

    let other = claim_of(address("acme", "payments.charge", "other").unwrap());
    holder.claim(other.clone()).await.unwrap();
    let begun = tokio::time::Instant::now();
    let reply = holder.claim(other.wait(Duration::from_secs(50))).await.unwrap().reply;
    assert!(matches!(reply, ClaimReply::Granted(it) if it.takeover));
    assert_eq!(begun.elapsed().as_secs(), 30);
}

#[tokio::test(start_paused = true)]
async fn an_outage_loses_nothing() {
    let cluster = Cluster::new();
    let client = cluster.client().await;
    let token = granted(&client).await;
    cluster.set_reachable(false);
    let error = client.claim(claim()).await.unwrap_err();
    assert_eq!(error.code(), ErrorCode::Unavailable, "{error}");
    cluster.set_reachable(true);
    complete(&client, token).await;
}

#[tokio::test]
async fn policies_and_listings_are_those_of_a_node() {
    let default = Policy { mode: Mode::Observe, ..Policy::default() };
    let cluster = Cluster::with_policies(&PolicyTable { default, ..PolicyTable::default() }).unwrap();
    let client = cluster.client().await;
    let token = granted(&client).await;
    assert!(!token.is_none());
    assert!(granted(&client).await.is_none(), "observed, not refused");
    let mut listing = client.list(ListRequest::new(Tenant::new("acme").unwrap()).state(StateKind::Claimed));
    let page = listing.next().await.expect("one shard").unwrap();
    assert_eq!(page.rows.len(), 1);
}
