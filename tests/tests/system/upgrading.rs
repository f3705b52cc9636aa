//! A rolling upgrade, over ways that present nodes and clients as ones of the previous version.

use anyhow::{Result, ensure};
use hapax_tests::http::metric;
use hapax_tests::previous::Ways;
use hapax_tests::upgrade::{reads_what_was_omitted, roll, serves};
use hapax_tests::{Spec, TestCluster, note, program, until};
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
