//! The payment service of the client's example, over real sockets and nodes: each key is charged once, and every retry gets the
//! first answer byte for byte.

#[path = "../../../src/client/examples/axum_payments.rs"]
#[expect(dead_code, reason = "the example's own `main` is not called here")]
mod axum_payments;

use anyhow::{Context as _, Result, ensure};
use axum_payments::{Bank, service};
use futures_util::future::try_join_all;
use hapax_tests::shop::request::{charge, send};
use hapax_tests::{Spec, TestCluster, program};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::time::timeout;

/// How long one answer may take, on a machine with much else to do.
const PATIENCE: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread")]
async fn each_key_is_charged_once_and_every_retry_gets_the_first_answer() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(3).shards(3)).await?;
    let (client, bank) = (cluster.client().await?, Arc::<Bank>::default());
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let at = listener.local_addr()?.to_string();
    let routes = service(client.clone(), Arc::clone(&bank));
    let server = tokio::spawn(async move { axum::serve(listener, routes).await });

    one_after_the_other(&at).await?;
    all_at_once(&at).await?;
    after_hanging_up(&at, &bank).await?;
    after_a_refusal(&at, &bank).await?;

    let mut ledger = bank.ledger.lock().clone();
    ledger.sort();
    ensure!(ledger == ["bread", "milk", "salt", "tea"], "the bank charged {ledger:?}");
    server.abort();
    ensure!(client.drain(PATIENCE).await == 0, "some payments do not end");
    cluster.finish()
}

async fn one_after_the_other(at: &str) -> Result<()> {
    let first = charge(at, "k1", "bread").await?;
    ensure!(first.status == 201 && !first.is_replay(), "{first:?}");
    let retry = charge(at, "\"k1\"", "bread").await?;
    ensure!(retry.is_replay() && retry.is_same_as(&first), "{retry:?}");
    let other = charge(at, "k1", "cake").await?;
    ensure!(other.status == 422 && other.head.contains("application/problem+json"), "{other:?}");
    Ok(())
}

async fn all_at_once(at: &str) -> Result<()> {
    let answers = try_join_all((0..16).map(|_| charge(at, "k2", "milk"))).await?;
    let first = answers.iter().find(|answer| !answer.is_replay()).context("no first answer")?;
    ensure!(first.status == 201, "{first:?}");
    ensure!(answers.iter().all(|answer| answer.is_same_as(first)), "{answers:?}");
    ensure!(answers.iter().filter(|answer| answer.is_replay()).count() == 15, "{answers:?}");
    Ok(())
}

/// The client hangs up while the bank works; its retry waits for that payment.
async fn after_hanging_up(at: &str, bank: &Bank) -> Result<()> {
    let stream = send(at, "k3", "salt").await?;
    let charged = async {
        while !bank.ledger.lock().iter().any(|order| order == "salt") {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    timeout(PATIENCE, charged).await.context("the payment was not begun")?;
    drop(stream);
    let retry = charge(at, "k3", "salt").await?;
    ensure!(retry.status == 201 && retry.is_replay(), "{retry:?}");
    Ok(())
}

/// The handler says that nothing was done: the retry runs.
async fn after_a_refusal(at: &str, bank: &Bank) -> Result<()> {
    bank.is_closed.store(true, Ordering::Relaxed);
    let refused = charge(at, "k4", "tea").await?;
    ensure!(refused.status == 503 && refused.body == b"the bank is closed\n", "{refused:?}");
    bank.is_closed.store(false, Ordering::Relaxed);
    let retry = charge(at, "k4", "tea").await?;
    ensure!(retry.status == 201 && !retry.is_replay(), "{retry:?}");
    Ok(())
}
