//! Two of three nodes are lost for good, and the cluster is recovered from the third.

use crate::charges::{charge, granted};
use crate::gaps::{ACCEPTED, Bank, IMPORTED};
use anyhow::{Context as _, Result, ensure};
use hapax_core::META_SHARD;
use hapax_raft::shard::consensus::halts::{Halted, Halts};
use hapax_store::disk::RealDisk;
use hapax_tests::ledger::replicas_agree;
use hapax_tests::load::{Caller, Load};
use hapax_tests::{Spec, TestCluster, program, until};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

const LOAD: Load = Load { keys: 300, copies: 2, workers: 8, within: Duration::from_secs(60) };
const RECOVER: [&str; 5] = ["shard", "recover", "all", "--lost", "node-2,node-3"];

/// A new node is ready once it has heard its leader, which can be before it has any entry to be recovered from.
async fn start_with_entries_on_every_node() -> Result<TestCluster> {
    let cluster = TestCluster::start(program!(), Spec::nodes(3).shards(1)).await?;
    let client = cluster.client().await?;
    until("every replica to have synced an entry", Duration::from_secs(60), async || {
        let statuses = client.status().await.into_iter().filter_map(|report| report.status.ok());
        let shards: Vec<_> = statuses.flat_map(|status| status.shards).collect();
        let has_all = |shard| {
            let matches = shards.iter().filter(|it| it.shard == shard).flat_map(|it| &it.matches);
            matches.filter(|it| it.index > 0).count() >= 3
        };
        if has_all(0) && has_all(META_SHARD) { Ok(()) } else { Err(format!("{shards:?}")) }
    })
    .await?;
    Ok(cluster)
}

/// Its records would become those of every new replica, whose digests would then agree.
#[tokio::test(flavor = "multi_thread")]
async fn a_replica_whose_digest_differs_is_recovered_from_only_by_name() -> Result<()> {
    let cluster = start_with_entries_on_every_node().await?;
    let hapax = cluster.command();
    (0..3).try_for_each(|i| cluster.kill(i).map(drop))?;
    let halts = Halts::open(Arc::new(RealDisk), &cluster.data_dir(0))?;
    halts.halt(Halted { shard: 0, index: 1, majority: Vec::new() });
    cluster.launch(0)?;

    let ran = hapax.run_with(b"all\n", &RECOVER).await?;
    ensure!(ran.status == 1 && ran.stderr.contains("its records may be wrong"), "{ran:?}");
    let shown = ran.stderr.lines().find(|line| line.ends_with("its digest differs"));
    let replica =
        shown.and_then(|line| line.split_whitespace().next()).context("the replica is not shown")?;
    hapax.succeeds(&["shard", "recover", "0", "--lost", "node-2,node-3", "--from", replica, "--yes"]).await?;
    hapax.succeeds(&ACCEPTED).await?;
    granted(&cluster.client().await?, &charge("after")?).await?;
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn what_only_the_lost_nodes_had_is_not_paid_again() -> Result<()> {
    let (cluster, bank) = (start_with_entries_on_every_node().await?, Bank::default());
    cluster.kill(0)?;
    bank.expect(&cluster.client().await?, "order-1", "fresh").await?;
    (1..3).try_for_each(|i| cluster.kill(i).map(drop))?;
    cluster.launch(0)?;

    let ran = cluster.command().run_with(b"all\n", &RECOVER).await?;
    ensure!(ran.status == 0 && ran.stderr.contains("hapax gap close"), "{ran:?}");
    let client = cluster.client().await?;
    bank.expect(&client, "order-1", "gap").await?;

    bank.import(&cluster).await?;
    cluster.command().succeeds(&IMPORTED).await?;
    bank.expect(&client, "order-1", "spent").await?;
    bank.expect(&client, "order-2", "fresh").await?;
    cluster.finish()
}

/// They know that its directory is not the newest, and must not stop it for that.
#[tokio::test(flavor = "multi_thread")]
async fn lost_nodes_that_return_do_not_stop_a_survivor_that_was_set_back() -> Result<()> {
    let cluster = start_with_entries_on_every_node().await?;
    let (data, snapshot) = (cluster.data_dir(0), cluster.path("snapshot"));
    cluster.stop(0).await?;
    ensure!(Command::new("cp").arg("-a").args([&data, &snapshot]).status()?.success());
    cluster.launch(0)?;
    cluster.ready(0).await?;
    for i in 0..3 {
        cluster.stop(i).await?;
    }
    std::fs::remove_dir_all(&data)?;
    std::fs::rename(&snapshot, &data)?;
    cluster.launch(0)?;
    let ran = cluster.command().run_with(b"all\n", &RECOVER).await?;
    ensure!(ran.status == 0, "{ran:?}");

    (1..3).try_for_each(|i| cluster.launch(i))?;
    for i in 1..3 {
        ensure!(!cluster.stopped(i).await?.success() && cluster.log(i).contains("was removed"));
    }
    cluster.command().succeeds(&ACCEPTED).await?;
    granted(&cluster.client().await?, &charge("after")?).await?;
    cluster.end();
    Ok(())
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_cluster_is_recovered_from_its_last_node_and_grows_again() -> Result<()> {
        let cluster = TestCluster::start(program!(), Spec::nodes(3).shards(2)).await?;
        let (hapax, client) = (cluster.command(), cluster.client().await?);
        let ledger = LOAD.begin(Caller::of(&cluster).await?).finish().await?;
        replicas_agree(&client, 3).await?;
        hapax.fails(&RECOVER, "node-2 is not lost").await?;

        // Only the two nodes that are lost know of this grant.
        cluster.kill(0)?;
        let lost_token = granted(&client, &charge("lost")?).await?;
        (1..3).try_for_each(|i| cluster.kill(i).map(drop))?;
        cluster.launch(0)?;
        hapax
            .fails(
                &["shard", "recover", "all", "--lost", "node-2", "--timeout", "60s"],
                "node-3 does not answer",
            )
            .await?;
        let ran = hapax.run_with(b"all\n", &RECOVER).await?;
        ensure!(ran.status == 0 && ran.text() == "recovered: 0 1 meta\n", "{ran:?}");
        cluster.settled(&[0]).await?;
        ensure!(ledger.check_on_every_node(&cluster).await? == 300);
        hapax.succeeds(&ACCEPTED).await?;
        ensure!(granted(&client, &charge("lost")?).await?.epoch() > lost_token.epoch());
        hapax.fails(&["shard", "drop-old", "all"], "add nodes first").await?;

        // They come back after all, as a quorum of every old group, and must not serve.
        (1..3).try_for_each(|i| cluster.launch(i))?;
        for i in 1..3 {
            ensure!(!cluster.stopped(i).await?.success() && cluster.log(i).contains("was removed"));
            std::fs::remove_dir_all(cluster.data_dir(i))?;
        }
        cluster.launch_all()?;
        cluster.settled(&[0, 1, 2]).await?;
        // It refuses while a leader is handed over to one of the new nodes.
        let dropped = until("the old replicas to be dropped", Duration::from_secs(30), async || {
            hapax.succeeds(&["shard", "drop-old", "all"]).await.map_err(|error| format!("{error:#}"))
        });
        ensure!(dropped.await?.text() == "dropped: 0 1 meta\n");
        ledger.is_everywhere(&cluster).await?;
        cluster.finish()
    }
}
