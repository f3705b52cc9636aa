//! Graceful stops: leaders are handed over first, and a rolling restart under load loses nothing.

use anyhow::{Context as _, Result, ensure};
use hapax_core::META_SHARD;
use hapax_tests::leaders::spread;
use hapax_tests::load::{Caller, Load};
use hapax_tests::{Spec, TestCluster, note, program, until};
use hapax_wire::status::ShardRole;
use std::time::Duration;
use tokio::time::Instant;

const SHARDS: usize = 16;

/// How long the shards of a node that has stopped may take to be served by others.
const HANDED_OVER_WITHIN: Duration = Duration::from_secs(3);

#[tokio::test(flavor = "multi_thread")]
async fn a_stopping_node_hands_its_leaders_over_before_it_goes() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(3)).await?;
    let client = cluster.client().await?;
    spread(&client, SHARDS).await?;
    cluster.stop(1).await?;
    // Others were elected before it went. They serve as soon as they have set their clocks: no lease had to run out.
    until("others to serve every shard", HANDED_OVER_WITHIN, async || {
        let reports = client.status().await;
        let shards =
            reports.iter().filter_map(|report| report.status.as_ref().ok()).flat_map(|status| &status.shards);
        match shards.filter(|it| it.role == ShardRole::Leader && it.shard != META_SHARD).count() {
            SHARDS => Ok(()),
            led => Err(format!("{led} of {SHARDS} are led")),
        }
    })
    .await?;
    cluster.launch(1)?;
    cluster.ready(1).await?;
    spread(&client, SHARDS).await.context("after the restart")?;
    cluster.finish()
}

/// A job that cleans up on every machine. Writes to the open file would go on succeeding.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_whose_log_was_deleted_grants_nothing_more() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1)).await?;
    std::fs::remove_dir_all(cluster.data_dir(0).join("log"))?;
    let ran = cluster.command().run(&["claim", "o", "k", "--timeout", "2s"]).await?;
    ensure!(ran.status != 0, "{ran:?}");
    ensure!(!cluster.stopped(0).await?.success());
    ensure!(cluster.log(0).contains("its file was deleted"), "{}", cluster.log(0));
    Ok(())
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_rolling_restart_under_load_loses_nothing_and_leaders_spread_again() -> Result<()> {
        let cluster = TestCluster::start(program!(), Spec::nodes(3)).await?;
        let client = cluster.client().await?;
        spread(&client, SHARDS).await?;
        let load = Load { keys: 100_000, copies: 3, workers: 32, within: Duration::from_secs(360) };
        let load = load.begin(Caller::of(&cluster).await?);
        let progress = load.progress.clone();
        for i in 0..cluster.len() {
            load.goes_on(3000).await?;
            let begun = (Instant::now(), progress.done());
            let status = cluster.stop(i).await?;
            ensure!(status.success(), "node {} ended with {status}", i + 1);
            let stopped = (Instant::now(), progress.done());
            cluster.launch(i)?;
            cluster.ready(i).await?;
            note!(
                "node {} stopped in {:?}, {} calls done meanwhile; ready again in {:?}",
                i + 1,
                stopped.0 - begun.0,
                stopped.1 - begun.1,
                stopped.0.elapsed()
            );
            ensure!(!cluster.log(i).contains("no node took over these leaderships"), "node {}", i + 1);
            ensure!(cluster.log(i).contains("stopped"), "node {} did not say that it has stopped", i + 1);
        }
        load.goes_on(3000).await?;
        let ledger = load.end().await?;
        let keys = ledger.keys();
        note!("{keys} keys; {} errors reached the workers", progress.errors());
        ensure!(keys > 1000, "only {keys} keys under load");
        ledger.is_everywhere(&cluster).await?;
        spread(&client, SHARDS).await?;
        cluster.finish()
    }
}
