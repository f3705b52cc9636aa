//! A rolling upgrade, over ways that present nodes and clients as ones of the previous version.

use anyhow::{Result, ensure};
use hapax_tests::http::metric;
use hapax_tests::ledger::Ledger;
use hapax_tests::load::{Caller, Load};
use hapax_tests::previous::Ways;
use hapax_tests::upgrade::{reads_what_was_omitted, roll, serves};
use hapax_tests::{Spec, TestCluster, note, program, until};
use std::sync::Arc;
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
async fn a_held_node_that_was_away_when_the_level_rose_says_what_to_do() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(3).shards(1)).await?;
    cluster.kill(2)?;
    cluster.command().succeeds(&["cluster", "set", "--moves", "3"]).await?;
    let config = std::fs::read_to_string(cluster.config_file(2))?;
    std::fs::write(
        cluster.config_file(2),
        config.replace("[cluster]\n", "[cluster]\nprotocol_version = 2\n"),
    )?;
    // Both others know the new level before they meet it.
    for i in 0..2 {
        until("the new map", Duration::from_secs(30), async || match cluster.metrics(i).await {
            Ok(text) if metric(&text, "hapax_map_version", &[]) >= 2.0 => Ok(()),
            other => Err(format!("{:?}", other.err())),
        })
        .await?;
    }
    cluster.launch(2)?;
    until("the reason", Duration::from_secs(30), async || match cluster.readiness(2).await {
        Ok((503, text)) if text.contains("remove cluster.protocol_version") => Ok(()),
        other => Err(format!("{other:?}")),
    })
    .await?;
    cluster.kill(2)?;
    std::fs::write(cluster.config_file(2), config)?;
    cluster.launch(2)?;
    cluster.all_ready().await?;
    cluster.finish()
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run"]
    async fn nodes_that_are_upgraded_one_by_one_lose_nothing_and_then_know_more() -> Result<()> {
        let mut cluster = TestCluster::prepare(program!(), Spec::nodes(3).shards(4))?;
        let ways = Ways::lay(&cluster).await?;
        cluster.launch_all()?;
        cluster.all_ready().await?;
        let old = ways.old_client().await?;
        let upgrade = |cluster: &mut TestCluster, i: usize| {
            ways.upgrade(i);
            cluster.launch(i)
        };
        let report =
            roll(&mut cluster, &ways.seeds(), upgrade, async |name| serves(&old, name).await).await?;
        reads_what_was_omitted(&old).await?;
        let seen = ways.check()?;
        note!("{report:?}; {seen} commands and calls went to nodes of the previous version");
        ensure!(report.keys > 1000 && seen > 1000, "too little was done to show anything");
        for i in 0..cluster.len() {
            let format = metric(&cluster.metrics(i).await?, "hapax_command_format", &[]);
            ensure!(format == f64::from(hapax_core::command::FORMAT), "node {} says format {format}", i + 1);
        }
        cluster.finish()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_held_node_keeps_its_directory_as_it_is_and_converts_it_once_the_hold_ends() -> Result<()> {
    let cluster = TestCluster::prepare(program!(), Spec::nodes(1).shards(1).extra("window_bytes = 16384\n"))?;
    let config = std::fs::read_to_string(cluster.config_file(0))?;
    std::fs::write(
        cluster.config_file(0),
        config.replace("[cluster]\n", "[cluster]\nprotocol_version = 4\n"),
    )?;
    cluster.launch(0)?;
    cluster.ready(0).await?;
    let ledger = Arc::new(Ledger::new("orders.place"));
    let load = Load { keys: 400, copies: 1, workers: 16, within: Duration::from_secs(120) };
    load.run(Caller::of(&cluster).await?, Arc::clone(&ledger), Arc::default()).await?;
    let unconverted = |text: &str| metric(text, "hapax_records_unconverted", &["shard=\"0\""]);
    ensure!(unconverted(&cluster.metrics(0).await?) > 0.0, "the hold does not show");
    ensure!(cluster.stop(0).await?.success());

    // Releases up to 0.2.0 read the format 1, and refuse any other.
    let format = || std::fs::read(cluster.data_dir(0).join("identity")).map(|identity| identity[8]);
    let keyspaces = std::fs::read_dir(cluster.data_dir(0).join("records/fjall/keyspaces"))?;
    ensure!(format()? == 1 && !keyspaces.flatten().any(|it| it.path().join("windows").exists()));

    std::fs::write(cluster.config_file(0), config)?;
    cluster.launch(0)?;
    until("the conversion", Duration::from_secs(60), async || match cluster.metrics(0).await {
        Ok(text)
            if metric(&text, "hapax_records_windows", &["shard=\"0\""]) > 0.0 && unconverted(&text) < 1.0 =>
        {
            Ok(())
        }
        other => Err(format!("{:?}", other.err())),
    })
    .await?;
    ensure!(format()? == 2);
    cluster.ready(0).await?;
    ledger.check_on_every_node(&cluster).await?;
    cluster.finish()
}
