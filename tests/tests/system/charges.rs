//! A charge as most tests make it: claimed, completed, and there afterwards.

use anyhow::{Result, bail, ensure};
use hapax_client::{
    Address, ClaimReply, ClaimRequest, Client, CompleteReply, Error, ErrorCode, Outcome, OutcomeClass,
    Payload, Token, address, fingerprint, request::CompleteAsk,
};
use hapax_tests::until;
use std::time::Duration;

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

/// Why a claim is not taken. The client repeats it until its deadline, which may cut the last copy short: that says nothing.
pub(crate) async fn refusal(client: &Client, key: &str) -> Result<Error> {
    let claim = claim(&charge(key)?);
    let answered = until("an answer", Duration::from_secs(60), async || {
        match client.within(Duration::from_secs(2)).claim(claim.clone()).await {
            Err(error) if error.code() == ErrorCode::Deadline => Err(error.to_string()),
            answer => Ok(answer),
        }
    });
    match answered.await? {
        Ok(replied) => bail!("{key}: {:?}", replied.reply),
        Err(error) => Ok(error),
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
