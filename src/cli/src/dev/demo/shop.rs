//! Carries out the jobs of the made-up shop, as a client does.
//!
//! Contract: only an abandoned order sets the mark, so a job that is cut short leaves nothing else in doubt.

use super::script::{Job, Order, TENANT};
use anyhow::Result;
use hapax_client::request::{CompleteAsk, RenewAsk, ResolveAsk};
use hapax_client::{
    Address, ClaimReply, ClaimRequest, Client, ListRequest, Metadata, Money, Outcome, OutcomeClass, Reason,
    StateKind, Tenant, Token, address, fingerprint,
};
use std::time::Duration;
use tokio::time::sleep;

/// How long results are kept, so that a demo that is left running stays small.
const RETENTION_MS: u64 = 3_600_000;
/// The lease of every claim, which a renewal cannot shorten: the worker that dies leaves a claim in doubt this much later.
const LEASE_TIMEOUT: Duration = Duration::from_secs(5);
/// The most claims in doubt that one job resolves.
const RESOLVED_MAX: usize = 100;

/// Does one job.
pub(super) async fn work(client: &Client, job: Job) -> Result<()> {
    match job {
        Job::Once(order) => send(client, &order, 0).await,
        Job::Retried(order) => {
            send(client, &order, 0).await?;
            send(client, &order, 0).await
        }
        Job::Impatient(order) => {
            send(client, &order, 1).await?;
            send(client, &order, 0).await
        }
        Job::Changed(order) => {
            send(client, &order, 3).await?;
            send(client, &order, 0).await?;
            send(client, &Order { amount: order.amount * 10, ..order }, 0).await
        }
        Job::Abandoned(order) => abandon(client, &order).await,
        Job::Resolve => resolve(client).await,
    }
}

/// Claims an order and runs it if that is granted, while `duplicates` more claims arrive.
async fn send(client: &Client, order: &Order, duplicates: u32) -> Result<()> {
    let Some((address, token)) = claim(client, order).await? else { return Ok(()) };
    for _ in 0..duplicates {
        claim(client, order).await?;
    }
    // The work: 40 to 300 ms.
    sleep(Duration::from_millis(40 + order.amount % 261)).await;
    let outcome =
        Outcome { class: OutcomeClass::Success, result: "done".into(), metadata: Metadata::default() };
    client.complete(CompleteAsk { address, token, outcome, retention_ms: Some(RETENTION_MS) }).await?;
    Ok(())
}

/// The address and the token, if the claim is granted.
async fn claim(client: &Client, order: &Order) -> Result<Option<(Address, Token)>> {
    let Order { line, key, amount } = order;
    let address = address(line.tenant, line.operation, key.as_str())?;
    let body = serde_json::json!({ "order": key, "amount": amount }).to_string();
    let print = fingerprint::json_fields(body.as_bytes(), &[("order", "/order"), ("amount", "/amount")])?;
    let mut request =
        ClaimRequest::new(address.clone()).manual_mark().fingerprint(print).lease(LEASE_TIMEOUT);
    if let Some(currency) = line.currency {
        request = request.value(Money::new(*amount, currency)?);
    }
    Ok(match client.claim(request).await?.reply {
        ClaimReply::Granted(granted) => Some((address, granted.token)),
        _ => None,
    })
}

async fn abandon(client: &Client, order: &Order) -> Result<()> {
    let Some((address, token)) = claim(client, order).await? else { return Ok(()) };
    let lease_ms = Some(u64::try_from(LEASE_TIMEOUT.as_millis())?);
    client.renew(RenewAsk { address, token, seq: 1, lease_ms, checkpoint: None, mark: true }).await?;
    Ok(())
}

async fn resolve(client: &Client) -> Result<()> {
    let request = ListRequest::new(Tenant::new(TENANT)?).state(StateKind::InDoubt);
    let (rows, mut failed) = client.list(request).rows(RESOLVED_MAX).await;
    for row in rows {
        let (address, token) = (row.address, row.view.token);
        let reason = Reason::new("demo: the bank has no record of it")?;
        client.resolve(ResolveAsk { address, token, outcome: None, retention_ms: None, reason }).await?;
    }
    failed.pop().map_or(Ok(()), |(_, error)| Err(error.into()))
}
