//! The standby's copy becomes the home's, whatever was there before and whatever happens on the way.

use super::{ROUND_TRIP, export, exports_agree, handover, keep_many, manual, short, specs, start};
use crate::charges::{charge, claim, claim_and_complete, keep, kept};
use anyhow::{Context as _, Result, ensure};
use futures_util::future::try_join_all;
use hapax_client::status::{ShardRole, ShardStatus};
use hapax_client::{ClaimReply, Client, Error, ErrorCode, LogTime, address};
use hapax_core::META_SHARD;
use hapax_core::regions::RouteSettings;
use hapax_core::regions::orders::{RegionStatus, RouteRole};
use hapax_server::telemetry::report::RegionQuestion;
use hapax_tests::regions::{AP, EU, US, WITHIN, World};
use hapax_tests::{Spec, program, spec, until};
use std::collections::BTreeMap;

#[tokio::test(flavor = "multi_thread")]
async fn records_from_before_and_after_the_route_are_copied_and_other_tenants_are_not() -> Result<()> {
    let world = start(3).await?;
    let (eu, us) = (world.client(EU, WITHIN)?, world.client(US, WITHIN)?);
    keep_many(&eu, "before", 20).await?;
    let (below, beside) = (address("acme/shop", "pay", "1")?, address("acme2", "pay", "1")?);
    ensure!(world.add(manual()).await? == EU);
    keep_many(&eu, "after", 20).await?;
    claim_and_complete(&eu, &below, "below").await?;
    claim_and_complete(&eu, &beside, "beside").await?;
    ensure!(exports_agree(&world).await? >= 40);
    until("the tenant below the prefix", WITHIN, async || match export(&world, US, "acme/shop").await {
        Ok(records) if records.len() == 1 => Ok(()),
        other => Err(format!("{other:?}")),
    })
    .await?;
    claim_and_complete(&us, &beside, "another record in another cluster").await?;
    world.sees(AP, "its part", |route| route.role == RouteRole::Witness && route.home == "eu").await?;
    ensure!(export(&world, AP, "acme").await?.is_empty(), "the witness has keys");
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_batch_that_is_larger_than_the_queue_of_the_standby_arrives() -> Result<()> {
    let standby = Spec::nodes(1).shards(1).extra("[limits]\nqueue_calls_per_shard = 64");
    let world = World::start(program!(), vec![Spec::nodes(1).shards(1), standby], ROUND_TRIP).await?;
    let (eu, names) = (world.client(EU, WITHIN)?, (0..20).map(|it| it.to_string()).collect::<Vec<_>>());
    try_join_all(names.iter().map(|name| keep_many(&eu, name, 10))).await?;
    world.add(manual()).await?;
    ensure!(exports_agree(&world).await? == 200);
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_with_records_is_refused_and_both_regions_serve_as_before() -> Result<()> {
    let world = start(2).await?;
    let (eu, us) = (world.client(EU, WITHIN)?, world.client(US, WITHIN)?);
    keep(&us, "its own").await?;
    // Only a refusal that is definite promises that nothing has changed.
    until("a definite refusal", WITHIN, async || {
        let changed = world.change(EU, world.addition(manual())).await;
        match changed.as_ref().err().and_then(|error| error.downcast_ref::<Error>()) {
            Some(it) if it.is_definite() && it.text().contains("must begin without any") => Ok(()),
            _ => Err(format!("{changed:?}")),
        }
    })
    .await?;
    for region in [EU, US] {
        let status: RegionStatus = world.ask(region, RegionQuestion::Status).await?;
        ensure!(status.routes.is_empty(), "{status:?}");
    }
    kept(&us, "its own").await?;
    keep(&eu, "its own").await?;
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_default_policy_that_requires_first_sent_does_not_block_the_cluster_itself() -> Result<()> {
    let required = |spec: Spec| spec.extra("[policies.default]\nfirst_sent = \"required\"");
    let world = World::start(program!(), specs(2).into_iter().map(required).collect(), ROUND_TRIP).await?;
    world.cluster(EU).command().succeeds(&["cluster", "set", "--moves", "3", "--timeout", "60s"]).await?;
    world.add(manual()).await?;
    world.insist(EU, handover(US)).await?;
    for region in [EU, US] {
        let (client, undated) = (world.client(region, WITHIN)?, claim(&charge(&format!("in {region}"))?));
        let refused = client.claim(undated.clone()).await;
        ensure!(refused.as_ref().is_err_and(|error| error.code() == ErrorCode::Invalid), "{refused:?}");
        let reply = client.claim(undated.first_sent(LogTime(client.env().wall_ms()))).await?.reply;
        ensure!(matches!(reply, ClaimReply::Granted(_)), "{reply:?}");
    }
    world.finish()
}

/// The leader of each shard: its node, and its state.
async fn leaders(client: &Client, shards: usize) -> Result<BTreeMap<u32, (usize, ShardStatus)>> {
    until("a leader of each shard", WITHIN, async || {
        client.refresh_table().await.map_err(|error| error.to_string())?;
        let mut found = BTreeMap::new();
        for report in client.status().await {
            let node = (0..3).find(|node| spec::name(*node) == report.name).ok_or("an unknown node")?;
            let replicas = report.status.into_iter().flat_map(|status| status.shards);
            found.extend(replicas.filter(|it| it.role == ShardRole::Leader).map(|it| (it.shard, (node, it))));
        }
        if found.len() == shards + 1 { Ok(found) } else { Err(format!("{found:?}")) }
    })
    .await
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_standby_that_lags_beyond_grace_drops_its_copy_and_gets_a_new_one() -> Result<()> {
        let world = start(3).await?;
        let eu = world.client(EU, WITHIN)?;
        world.add(RouteSettings { grace_ms: 5_000, max_stale_ms: 5_000, ..short() }).await?;
        keep_many(&eu, "before", 10).await?;
        ensure!(exports_agree(&world).await? == 10);
        world.cut(EU, US);
        let reset =
            ["forget", "payments.charge", "before-0", "--tenant", "acme", "--reset", "--reason", "a test"];
        world.cluster(EU).command().succeeds(&[&reset[..], &["--timeout", "60s"]].concat()).await?;
        keep_many(&eu, "meanwhile", 10).await?;
        world.sees(US, "that its copy is too old", |route| route.lag_ms.is_none()).await?;
        world.heal();
        world.steady().await?;
        world.cluster(US).logs(0, "emptying").await?;
        ensure!(exports_agree(&world).await? == 19);
        world.finish()
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn three_shards_feed_two_through_kills_of_leaders_and_a_purged_log() -> Result<()> {
        let region = |shards| Spec::nodes(3).shards(shards).extra("[limits]\nlog_entries_per_shard = 16");
        let world =
            World::start(program!(), vec![region(3), region(2), Spec::nodes(1).shards(1)], ROUND_TRIP)
                .await?;
        let (eu, mut stored) = (world.client(EU, WITHIN)?, 0);
        world.add(manual()).await?;
        let mut store = async || {
            let names: Vec<String> = (0..4).map(|caller| format!("{stored}-{caller}")).collect();
            try_join_all(names.iter().map(|name| keep_many(&eu, name, 10))).await?;
            stored += 40;
            anyhow::Ok(stored)
        };
        for (region, shards, shard) in [(EU, 3, 0), (US, 2, META_SHARD), (EU, 3, META_SHARD), (US, 2, 1)] {
            let (cluster, client) = (world.cluster(region), world.client(region, WITHIN)?);
            let (node, _) = *leaders(&client, shards).await?.get(&shard).context("no such shard")?;
            store().await?;
            cluster.kill(node)?;
            store().await?;
            world.launch_all().await?;
        }
        ensure!(exports_agree(&world).await? == store().await? - 40);

        world.cut(EU, US);
        let at_cut = leaders(&eu, 3).await?;
        let stored = until("the home to purge what the feeds need", WITHIN * 3, async || {
            let stored = store().await.map_err(|error| format!("{error:#}"))?;
            let now = leaders(&eu, 3).await.map_err(|error| format!("{error:#}"))?;
            let is_purged = |shard: u32| now[&shard].1.purged_index > at_cut[&shard].1.last_index + 16;
            if (0..3).all(is_purged) { Ok(stored) } else { Err(format!("{now:?}")) }
        })
        .await?;
        world.heal();
        ensure!(exports_agree(&world).await? == stored);
        world.finish()
    }
}
