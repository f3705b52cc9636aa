//! A charge as most tests make it: claimed, completed, and there afterwards.

use anyhow::{Result, bail, ensure};
use hapax_client::{
    Address, ClaimReply, ClaimRequest, Client, CompleteReply, Outcome, OutcomeClass, Payload, Token, address,
    fingerprint, request::CompleteAsk,
};

pub(crate) fn charge(key: &str) -> Result<Address> {
    Ok(address("acme", "payments.charge", key)?)
}

pub(crate) fn claim(address: &Address) -> ClaimRequest {
    ClaimRequest::new(address.clone()).manual_mark().fingerprint(fingerprint::bytes(b"x"))
}

pub(crate) async fn granted(client: &Client, address: &Address) -> Result<Token> {
    match client.claim(claim(address)).await?.reply {
        ClaimReply::Granted(granted) => Ok(granted.token),
        other => bail!("{other:?}"),
    }
}

pub(crate) fn complete(address: &Address, token: Token, result: impl Into<Payload>) -> CompleteAsk {
    let (class, result, metadata) = (OutcomeClass::Success, result.into(), Default::default());
    let outcome = Outcome { class, result, metadata };
    CompleteAsk { address: address.clone(), token, outcome, retention_ms: None }
}

pub(crate) async fn claim_and_complete(client: &Client, address: &Address, result: &str) -> Result<()> {
    let token = granted(client, address).await?;
    let reply = client.complete(complete(address, token, result)).await?.reply;
    // During a fault the client may send the complete again after the first one took effect.
    ensure!(matches!(reply, CompleteReply::Completed(_) | CompleteReply::AlreadyCompleted), "{reply:?}");
    Ok(())
}

/// A record that must be there at the end.
pub(crate) async fn keep(client: &Client, key: &str) -> Result<()> {
    claim_and_complete(client, &charge(key)?, key).await
}

/// It is there.
pub(crate) async fn kept(client: &Client, key: &str) -> Result<()> {
    let reply = client.claim(claim(&charge(key)?)).await?.reply;
    let ClaimReply::Replayed(replayed) = reply else { bail!("{key}: {reply:?}") };
    ensure!(replayed.result == Payload::from(key));
    Ok(())
}
