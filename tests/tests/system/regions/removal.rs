//! Routes that are removed, with and without the other members.

use super::{export, exports_agree, is_unavailable, keep_many, manual, outlives_its_horizon, short, start};
use crate::charges::{charge, claim, granted, keep, kept};
use anyhow::{Result, ensure};
use hapax_client::{ClaimReply, LogTime};
use hapax_core::regions::orders::{RegionStatus, RouteChange, RouteRole};
use hapax_server::telemetry::report::RegionQuestion;
use hapax_tests::regions::{AP, EU, ROUTE, US, WITHIN};

const REMOVE: RouteChange = RouteChange::Remove { force: false };
const FORCE: RouteChange = RouteChange::Remove { force: true };

#[tokio::test(flavor = "multi_thread")]
async fn after_a_removal_the_home_keeps_the_records_and_the_standby_refuses_the_prefix() -> Result<()> {
    let world = start(3).await?;
    let (eu, us) = (world.client(EU, WITHIN)?, world.client(US, WITHIN)?);
    world.add(manual()).await?;
    keep_many(&eu, "before", 5).await?;
    ensure!(exports_agree(&world).await? == 5);
    world.refuses(US, REMOVE, "remove the route in its home, eu").await?;
    let status = world.insist(EU, REMOVE).await?;
    ensure!(status.routes.is_empty() && status.lasting_gaps.is_empty(), "{status:?}");
    let witness: RegionStatus = world.ask(AP, RegionQuestion::Status).await?;
    ensure!(witness.routes.is_empty(), "{witness:?}");
    is_unavailable(&world, AP, "its records are in the region eu").await?;
    kept(&eu, "before-0").await?;
    keep(&eu, "after").await?;
    world.sees(US, "the removal", |route| route.role == RouteRole::Retired).await?;
    is_unavailable(&world, US, "was removed").await?;

    for removal in [REMOVE, FORCE] {
        world.insist(US, removal).await?;
        is_unavailable(&world, US, "was removed").await?;
    }
    world.insist(US, RouteChange::Free).await?;
    ensure!(export(&world, US, ROUTE).await?.is_empty(), "it has kept its copy");
    keep(&us, "before-0").await?;
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_home_whose_members_are_gone_removes_the_route_by_force() -> Result<()> {
    let world = start(2).await?;
    let eu = world.client(EU, WITHIN)?;
    world.add(short()).await?;
    keep(&eu, "before").await?;
    world.kill(US)?;
    world.refuses(EU, REMOVE, "region us").await?;
    let status = world.insist(EU, FORCE).await?;
    ensure!(status.routes.is_empty() && status.lasting_gaps.is_empty(), "{status:?}");
    outlives_its_horizon(&eu, "alone").await?;
    kept(&eu, "before").await?;
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_whose_members_are_gone_inherits_the_records_with_a_lasting_gap() -> Result<()> {
    let world = start(3).await?;
    let (eu, us) = (world.client(EU, WITHIN)?, world.client(US, WITHIN)?);
    world.add(short()).await?;
    keep(&eu, "copied").await?;
    exports_agree(&world).await?;
    world.cut(EU, US);
    let (lost, sent) = (charge("lost")?, LogTime(eu.env().wall_ms()));
    let old_token = granted(&eu, &lost).await?;
    [EU, AP].into_iter().try_for_each(|region| world.kill(region))?;
    let status = world.insist(US, FORCE).await?;
    ensure!(status.routes.is_empty() && status.lasting_gaps.len() == 1, "{status:?}");
    kept(&us, "copied").await?;
    let reply = us.claim(claim(&lost).first_sent(sent)).await?.reply;
    ensure!(matches!(reply, ClaimReply::InDoubt(_)), "{reply:?}");
    let reply = us.claim(claim(&charge("new")?).first_sent(LogTime(us.env().wall_ms()))).await?.reply;
    let is_above = matches!(&reply, ClaimReply::Granted(it) if it.token.epoch() > old_token.epoch());
    ensure!(is_above, "{reply:?} after {old_token}");
    is_unavailable(&world, US, "closed the gap").await?;
    world.accept_loss(US).await?;
    keep(&us, "undated").await?;
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forced_removal_retires_the_members_that_answer_and_spares_a_live_home() -> Result<()> {
    let world = start(3).await?;
    let eu = world.client(EU, WITHIN)?;
    world.add(manual()).await?;
    keep(&eu, "before").await?;
    world.refuses(US, FORCE, "eu is the home of the route").await?;
    world.cut(EU, US);
    world.refuses(US, FORCE, "eu is the home of the route").await?;
    world.heal();
    world.steady().await?;

    world.kill(AP)?;
    world.insist(EU, FORCE).await?;
    world.launch_all().await?;
    world.sees(US, "the removal", |route| route.role == RouteRole::Retired).await?;
    is_unavailable(&world, US, "was removed").await?;
    kept(&eu, "before").await?;
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_returns_after_a_forced_removal_stops_and_keeps_its_records() -> Result<()> {
    let world = start(3).await?;
    world.add(short()).await?;
    keep(&world.client(EU, WITHIN)?, "before").await?;
    exports_agree(&world).await?;
    [EU, AP].into_iter().try_for_each(|region| world.kill(region))?;
    world.insist(US, FORCE).await?;

    world.launch_all().await?;
    world.sees(EU, "that it must stop", |route| route.has_lost_votes && !route.is_serving).await?;
    is_unavailable(&world, EU, "").await?;
    world.refuses(EU, FORCE, "has removed the route by force").await?;
    let listed = super::hapax(&world, EU, "list payments.charge --tenant acme").await?;
    ensure!(listed.text().contains("before"), "{listed:?}");
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_addition_that_is_refused_does_not_free_the_former_standby() -> Result<()> {
    let world = start(3).await?;
    world.add(manual()).await?;
    keep(&world.client(EU, WITHIN)?, "before").await?;
    exports_agree(&world).await?;
    world.insist(EU, REMOVE).await?;

    world.insist(AP, RouteChange::Free).await?;
    keep(&world.client(AP, WITHIN)?, "in-the-witness").await?;
    for _ in 0..2 {
        world.refuses(EU, world.addition(manual()), "it has records").await?;
    }
    is_unavailable(&world, US, "was removed").await?;
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_route_is_added_again_at_once_also_after_a_forced_removal_in_the_witness() -> Result<()> {
    let world = start(3).await?;
    world.add(manual()).await?;
    keep_many(&world.client(EU, WITHIN)?, "before", 5).await?;
    exports_agree(&world).await?;
    world.insist(AP, FORCE).await?;
    is_unavailable(&world, AP, "was removed").await?;

    world.insist(EU, REMOVE).await?;
    if let Err(error) = world.change(EU, world.addition(manual())).await {
        ensure!(!format!("{error:#}").contains("has records"), "{error:#}");
    }
    world.add(manual()).await?;
    ensure!(exports_agree(&world).await? == 5);
    world.finish()
}
