//! A node that is held at the previous protocol version. `tests/compat` and `rolling-upgrade` run the last release itself.

use anyhow::Result;
use hapax_tests::http::metric;
use hapax_tests::{Spec, TestCluster, program, until};
use hapax_wire::version::VERSION;
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
async fn a_held_node_that_was_away_when_the_level_rose_says_what_to_do() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(3).shards(1)).await?;
    cluster.kill(2)?;
    cluster.command().succeeds(&["gap", "declare", "--reason", "needs the newest level"]).await?;
    let config = std::fs::read_to_string(cluster.config_file(2))?;
    std::fs::write(
        cluster.config_file(2),
        config.replace("[cluster]\n", &format!("[cluster]\nprotocol_version = {}\n", VERSION - 1)),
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
