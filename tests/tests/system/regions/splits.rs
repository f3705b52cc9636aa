//! Regions whose shards split.

use super::{
    bring_all_back, exports_agree, handover, hapax, keep_many, manual, open_gap, outlives_its_horizon,
    replays_itself, short, start, take_over,
};
use crate::charges::{charge, claim, complete, keep, kept};
use anyhow::{Context as _, Result, bail, ensure};
use hapax_client::{ClaimReply, Client, Revised, Revision, RevisionClaim, Token};
use hapax_tests::regions::{AP, EU, US, WITHIN, World};
use hapax_tests::until;
use tokio::time::timeout;

async fn split(world: &World, region: usize, shards: u32) -> Result<()> {
    let ran = hapax(world, region, &format!("cluster set --shards {shards} --wait")).await?;
    ensure!(ran.status == 0, "{ran:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn feeds_that_keep_up_follow_the_splits_of_both_regions_without_a_scan() -> Result<()> {
    let world = start(2).await?;
    let (eu, us) = (world.client(EU, WITHIN)?, world.client(US, WITHIN)?);
    world.add(manual()).await?;
    keep_many(&eu, "before", 30).await?;
    exports_agree(&world).await?;

    let mut during = 0;
    let writes = async {
        while eu.map(Vec::new()).await?.modulus() < 6 || us.map(Vec::new()).await?.modulus() < 4 {
            keep(&eu, &format!("during-{during}")).await?;
            during += 1;
        }
        Ok(())
    };
    let splits = async { tokio::try_join!(writes, split(&world, EU, 6), split(&world, US, 4)) };
    timeout(WITHIN, Box::pin(splits)).await.context("the splits do not end")??;
    keep_many(&eu, "after", 30).await?;
    ensure!(exports_agree(&world).await? == 60 + during);
    let log = world.cluster(EU).log(0);
    let forks: Vec<&str> = log.lines().filter(|line| line.contains("a feed follows a split")).collect();
    ensure!(forks.len() >= 3 && forks.iter().all(|line| line.contains("false")), "{forks:?}");
    replays_itself(&us, "before-0").await?;

    let status = world.insist(EU, handover(US)).await?;
    ensure!(status.routes[0].gap_end_ms.is_none() && world.steady().await? == US, "{status:?}");
    keep_many(&us, "back", 30).await?;
    ensure!(exports_agree(&world).await? == 90 + during);
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_first_copy_and_handovers_during_splits_lose_nothing() -> Result<()> {
    let world = start(2).await?;
    let clients = [world.client(EU, WITHIN)?, world.client(US, WITHIN)?];
    keep_many(&clients[EU], "before", 30).await?;
    for (region, shards) in [(EU, 12), (US, 8)] {
        ensure!(hapax(&world, region, &format!("cluster set --shards {shards}")).await?.status == 0);
    }
    world.add(manual()).await?;

    let mut rounds = 0;
    while rounds < 2 || clients[EU].map(Vec::new()).await?.modulus() < 12 {
        let home = world.steady().await?;
        keep_many(&clients[home], &format!("round-{rounds}"), 10).await?;
        world.insist(home, handover(1 - home)).await?;
        for number in 0..10 {
            kept(&clients[1 - home], &format!("round-{rounds}-{number}")).await?;
        }
        rounds += 1;
    }
    ensure!(exports_agree(&world).await? == 30 + 10 * rounds);
    world.finish()
}

mod slow {
    use super::*;

    /// The parents keep their leftovers while the other region is cut off.
    async fn split_until_open(world: &World, region: usize, shards: u32) -> Result<()> {
        ensure!(hapax(world, region, &format!("cluster set --shards {shards}")).await?.status == 0);
        until("two children", WITHIN, async || {
            let log = world.cluster(region).log(0);
            if log.matches("stage=Open").count() >= 2 { Ok(()) } else { Err(log) }
        })
        .await
    }

    async fn revise(client: &Client, entity: usize, number: u64) -> Result<Token> {
        let claim = claim(&charge(&entity.to_string())?);
        match client.claim_revision(claim, Revision::new(number, None)?).await?.reply {
            Revised::Own(RevisionClaim { reply: ClaimReply::Granted(granted), .. }) => Ok(granted.token),
            other => bail!("{other:?}"),
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_new_home_that_splits_feeds_the_old_one_although_both_have_changed_a_record() -> Result<()> {
        let world = start(3).await?;
        let (eu, us) = (world.client(EU, WITHIN)?, world.client(US, WITHIN)?);
        world.add(short()).await?;
        keep_many(&eu, "before", 30).await?;
        open_gap(&world).await?;
        outlives_its_horizon(&eu, "cut").await?;
        keep_many(&eu, "both", 20).await?;

        world.cut(EU, AP);
        take_over(&world).await?;
        keep_many(&us, "both", 20).await?;
        split_until_open(&world, US, 4).await?;

        ensure!(bring_all_back(&world).await? == US);
        keep(&us, "after").await?;
        exports_agree(&world).await?;
        world.finish()
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_revision_that_ends_in_the_child_of_a_lost_home_is_no_conflict() -> Result<()> {
        let world = start(3).await?;
        let (eu, us) = (world.client(EU, WITHIN)?, world.client(US, WITHIN)?);
        world.add(short()).await?;
        keep_many(&eu, "before", 30).await?;
        open_gap(&world).await?;
        // The link holds back the batch that was asked for before the cut. It must have none of the claims.
        outlives_its_horizon(&eu, "cut").await?;

        let mut tokens = Vec::new();
        for entity in 0..20 {
            tokens.push(revise(&eu, entity, 1).await?);
        }
        split_until_open(&world, EU, 6).await?;
        for (entity, token) in tokens.into_iter().enumerate() {
            eu.complete(complete(&charge(&entity.to_string())?, token, "first")).await?;
        }

        world.cut(EU, AP);
        take_over(&world).await?;
        for entity in 0..20 {
            let token = revise(&us, entity, 2).await?;
            us.complete(complete(&charge(&entity.to_string())?, token, "second")).await?;
        }
        ensure!(bring_all_back(&world).await? == US);
        let conflicts = world.conflicts(US).await?;
        ensure!(conflicts.is_empty(), "{conflicts:?}");
        world.finish()
    }
}
