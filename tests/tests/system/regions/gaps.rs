//! What holders and operators do while a gap is open, and with its conflicts.

use super::{FAILOVER, bring_all_back, handover, hapax, lose_the_home, open_gap, short, start};
use crate::charges::{charge, claim, complete, granted, keep, kept};
use crate::gaps::{Bank, IMPORTED, dated_key};
use anyhow::{Context as _, Result, bail, ensure};
use hapax_client::{ClaimReply, CompleteReply, OutcomeClass};
use hapax_tests::regions::{EU, US, WITHIN, World};

/// Pays these keys in eu, unknown to us, which then takes over.
async fn fail_over_without(world: &World, bank: &Bank, keys: &[&str]) -> Result<()> {
    world.add(short()).await?;
    open_gap(world).await?;
    for key in keys {
        bank.expect(&world.client(EU, WITHIN)?, key, "fresh").await?;
    }

    let doctor = hapax(world, EU, "doctor").await?.text();
    ensure!(doctor.contains("route acme: 1 of 2 grants had no date"), "{doctor}");
    world.kill(EU)?;
    world.insist(US, FAILOVER).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_failover_nothing_is_paid_twice_until_the_old_home_returns() -> Result<()> {
    let (world, bank) = (start(3).await?, Bank::default());
    let us = world.client(US, WITHIN)?;
    let [lost, never] = [1, 2].map(|number| dated_key(&us, number));
    fail_over_without(&world, &bank, &["order-1", &lost]).await?;

    for (key, expected) in [("order-1", "gap"), ("order-2", "gap"), (&lost, "in_doubt"), (&never, "in_doubt")]
    {
        bank.expect(&us, key, expected).await?;
    }
    let status = hapax(&world, US, "status").await?.text();
    ensure!(status.contains("hapax gap close acme --imported"), "{status}");

    bring_all_back(&world).await?;
    world.sees(US, "no doubt", |route| route.in_doubt == Some(0)).await?;
    for (key, expected) in
        [("order-1", "replayed"), ("order-2", "fresh"), (&lost, "replayed"), (&never, "fresh")]
    {
        bank.expect(&us, key, expected).await?;
    }
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_closes_the_gap_of_a_failover_before_the_old_home_returns() -> Result<()> {
    let (world, bank) = (start(3).await?, Bank::default());
    let us = world.client(US, WITHIN)?;
    let [lost, never] = [1, 2].map(|number| dated_key(&us, number));
    fail_over_without(&world, &bank, &["order-1", &lost]).await?;
    for key in [&lost, &never] {
        bank.expect(&us, key, "in_doubt").await?;
    }

    bank.import(world.cluster(US)).await?;
    world.cluster(US).command().succeeds(&IMPORTED).await?;
    for (key, expected) in [("order-1", "spent"), ("order-2", "fresh"), (&lost, "spent"), (&never, "fresh")] {
        bank.expect(&us, key, expected).await?;
    }

    bring_all_back(&world).await?;
    bank.expect(&us, &lost, "replayed").await?;
    ensure!(world.conflicts(US).await?.is_empty());
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_declared_gap_outlasts_a_handover() -> Result<()> {
    let (world, bank) = (start(2).await?, Bank::default());
    let us = world.client(US, WITHIN)?;
    world.add(short()).await?;
    let earlier = dated_key(&us, 1);
    world.cluster(EU).command().succeeds(&["gap", "declare", "--reason", "snapshot"]).await?;

    world.insist(EU, handover(US)).await?;
    world.steady().await?;
    bank.expect(&us, "order-1", "gap").await?;
    bank.expect(&us, &earlier, "in_doubt").await?;

    world.cluster(US).command().succeeds(&IMPORTED).await?;
    bank.expect(&us, "order-1", "fresh").await?;
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_result_is_kept_before_its_claim_arrives_and_a_doubt_is_as_young_as_the_gap() -> Result<()> {
    let world = start(3).await?;
    let (eu, us) = (world.client(EU, WITHIN)?, world.client(US, WITHIN)?);
    world.add(short()).await?;
    let old = granted(&eu, &charge("old")?).await?;
    let doubted =
        hapax(&world, EU, &format!("release payments.charge old --tenant acme --token {old} --unknown"))
            .await?;
    ensure!(doubted.status == 0, "{doubted:?}");
    open_gap(&world).await?;
    let address = charge("in-the-gap")?;
    let token = granted(&eu, &address).await?;
    lose_the_home(&world).await?;

    let reply = us.complete(complete(&address, token, "in-the-gap")).await?.reply;
    ensure!(matches!(reply, CompleteReply::Completed(_)), "{reply:?}");
    let reply = us.claim(claim(&address)).await?.reply;
    ensure!(matches!(reply, ClaimReply::InDoubt(_)), "{reply:?}");

    let listed = hapax(&world, US, "region conflicts acme").await?;
    ensure!(listed.stderr.contains("may be the only run"), "{listed:?}");
    let words = format!("region ack acme payments.charge in-the-gap --token {token} --reason test");
    let refused = hapax(&world, US, &words).await?;
    ensure!(refused.status != 0 && refused.stderr.contains("the key's only result"), "{refused:?}");

    let end_ms = world.route(US).await?.gap_end_ms.context("no gap")?;
    let listing =
        hapax(&world, US, "list payments.charge --tenant acme --state in_doubt --json").await?.text();
    let got = hapax(&world, US, "get payments.charge old --tenant acme --json").await?.text();
    let end = hapax_server::text::times::utc(end_ms);
    let shows_end = |text: &String| text.contains(&end) || text.contains(&end_ms.to_string());
    ensure!([&listing, &got].into_iter().all(shows_end), "{end}: {listing} {got}");
    let absent = hapax(&world, US, "get payments.charge unseen --tenant acme").await?;
    ensure!(absent.stderr.contains("the gap of the route acme is open"), "{absent:?}");

    bring_all_back(&world).await?;
    kept(&us, "in-the-gap").await?;
    ensure!(world.conflicts(US).await?.is_empty());
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_keeps_the_other_run_or_acknowledges_many_and_frees_no_key() -> Result<()> {
    let world = start(3).await?;
    let (eu, us) = (world.client(EU, WITHIN)?, world.client(US, WITHIN)?);
    world.add(short()).await?;
    open_gap(&world).await?;
    for key in ["paid", "twice"] {
        keep(&eu, key).await?;
    }
    granted(&eu, &charge("unended")?).await?;
    lose_the_home(&world).await?;

    let paid = charge("paid")?;
    let mut declined = complete(&paid, granted(&us, &paid).await?, "declined");
    declined.outcome.class = OutcomeClass::Rejected;
    us.complete(declined).await?;
    keep(&us, "twice").await?;
    granted(&us, &charge("unended")?).await?;
    ensure!(bring_all_back(&world).await? == US);

    let conflicts = world.conflicts(US).await?;
    let [first, _, _] = &conflicts[..] else { bail!("{conflicts:?}") };
    let reset = hapax(&world, US, "forget payments.charge paid --tenant acme --reset --reason test").await?;
    ensure!(reset.status == 1 && reset.stderr.contains("hapax region ack"), "{reset:?}");
    let words = format!(
        "region ack acme payments.charge paid --token {} --keep --reason test",
        first.others[0].token
    );
    let keeping = hapax(&world, US, &words).await?;
    ensure!(keeping.status == 0, "{keeping:?}");
    kept(&us, "paid").await?;

    let file = world.cluster(US).path("conflicts.json");
    std::fs::write(&file, hapax(&world, US, "region conflicts acme --json").await?.stdout)?;
    let all = ["region", "ack-all", &file.display().to_string(), "--reason", "test"];
    let said = world.cluster(US).command().succeeds(&all).await?.text();
    ensure!(said.contains("2 runs, of which 1 left a key in doubt"), "{said}");
    let said = world.cluster(US).command().succeeds(&all).await?.text();
    ensure!(said.contains("2 no longer listed"), "{said}");
    let reply = us.claim(claim(&charge("unended")?)).await?.reply;
    ensure!(matches!(reply, ClaimReply::InDoubt(_)), "{reply:?}");
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_listing_acknowledges_no_run_that_has_ended_since() -> Result<()> {
    let world = start(3).await?;
    let (eu, us) = (world.client(EU, WITHIN)?, world.client(US, WITHIN)?);
    let address = charge("slow")?;
    world.add(short()).await?;
    open_gap(&world).await?;
    let token = granted(&eu, &address).await?;
    lose_the_home(&world).await?;
    keep(&us, "slow").await?;
    ensure!(bring_all_back(&world).await? == US);

    let file = world.cluster(US).path("conflicts.json");
    std::fs::write(&file, hapax(&world, US, "region conflicts acme --json").await?.stdout)?;
    let reply = us.complete(complete(&address, token, "a second charge")).await?.reply;
    ensure!(matches!(reply, CompleteReply::Completed(_)), "{reply:?}");

    let refused = hapax(&world, US, &format!("region ack-all {} --reason test", file.display())).await?;
    ensure!(refused.status != 0 && refused.stderr.contains("has changed"), "{refused:?}");
    ensure!(world.conflicts(US).await?.len() == 1);
    world.finish()
}
