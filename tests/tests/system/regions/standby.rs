//! What callers get from a standby.

use super::{is_unavailable, keep_many, manual, outlives_its_horizon, replays_itself, short, start};
use crate::charges::{charge, claim, complete, granted, keep, kept};
use anyhow::{Result, ensure};
use hapax_client::command::ForgetMode;
use hapax_client::request::ForgetAsk;
use hapax_client::{Basis, ClaimReply, ForgetReply, Reason, fingerprint};
use hapax_core::regions::RouteSettings;
use hapax_tests::regions::{EU, ROUTE, US, WITHIN};
use hapax_tests::until;

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_replays_by_itself_forwards_the_rest_and_gets_an_erase() -> Result<()> {
    let world = start(2).await?;
    let (eu, us) = (world.client(EU, WITHIN)?, world.client(US, WITHIN)?);
    world.add(manual()).await?;
    let address = charge("forwarded")?;
    let token = granted(&us, &address).await?;
    for client in [&eu, &us] {
        let reply = client.claim(claim(&address)).await?.reply;
        ensure!(matches!(reply, ClaimReply::InFlight(_)), "{reply:?}");
    }
    us.complete(complete(&address, token, "forwarded")).await?;
    kept(&eu, "forwarded").await?;
    replays_itself(&us, "forwarded").await?;
    let other = us.claim(claim(&address).fingerprint(fingerprint::bytes(b"another request"))).await?;
    let is_fresh = other.witness.is_some_and(|witness| witness.basis != Basis::Stale);
    ensure!(matches!(other.reply, ClaimReply::Mismatch(_)) && is_fresh, "{other:?}");

    let (mode, reason) = (ForgetMode::Erase, Reason::new("a test")?);
    let forget = ForgetAsk { address: address.clone(), token, mode, force: false, reason };
    ensure!(us.forget(forget).await?.reply == ForgetReply::Forgotten);
    until("the erase to arrive", WITHIN, async || match super::export(&world, US, ROUTE).await {
        Ok(records) if records.len() == 1 && records[0].contains("spent") => Ok(()),
        other => Err(format!("{other:?}")),
    })
    .await?;
    let reply = us.claim(claim(&address)).await?.reply;
    ensure!(matches!(reply, ClaimReply::Spent(_)), "{reply:?}");
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_without_its_link_never_grants_and_the_home_continues_with_the_witness() -> Result<()> {
    let world = start(3).await?;
    let (eu, us) = (world.client(EU, WITHIN)?, world.client(US, WITHIN)?);
    world.add(RouteSettings { max_stale_ms: 600_000, ..short() }).await?;
    keep(&eu, "before").await?;
    replays_itself(&us, "before").await?;
    world.cut(EU, US);
    keep_many(&eu, "meanwhile", 1).await?;
    is_unavailable(&world, US, "").await?;
    outlives_its_horizon(&eu, "later").await?;
    world.sees(US, "its lag grow", |route| route.lag_ms > Some(short().horizon_ms)).await?;
    world.refuses(US, super::handover(US), "eu").await?;
    replays_itself(&us, "before").await?;
    let unseen = us.within(super::BRIEFLY).claim(claim(&charge("meanwhile-0")?)).await;
    ensure!(unseen.is_err(), "it cannot know this key: {unseen:?}");
    world.heal();
    ensure!(world.steady().await? == EU);
    replays_itself(&us, "meanwhile-0").await?;
    world.finish()
}
