//! Two of three nodes are dead. The third holds a third of the last leaderships, and must not believe in any.

use anyhow::{Result, ensure};
use hapax_tests::http::{self, metric};
use hapax_tests::{Spec, TestCluster, program, until};
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
async fn the_survivor_of_three_nodes_is_not_ready_and_says_that_no_shard_has_a_leader() -> Result<()> {
    const SHARDS: usize = 6;
    let cluster = TestCluster::start(program!(), Spec::nodes(3).shards(6)).await?;
    cluster.kill(1)?;
    cluster.kill(2)?;
    let told = until("the survivor to know", Duration::from_secs(20), async || {
        let answer = http::get(&cluster.http_addr(0), "/readyz").await;
        match answer.map_err(|error| format!("{error:#}"))? {
            (503, text) if text.contains("cannot connect to its leader") => Err(text),
            (503, text) if text.lines().filter(|line| line.contains("shard")).count() == SHARDS + 1 => {
                Ok(text)
            }
            (status, text) => Err(format!("{status} {text}")),
        }
    });
    let text = told.await?;
    ensure!(text.contains("does not answer"), "it says why: {text}");
    let metrics = cluster.metrics(0).await?;
    for name in ["hapax_shard_has_leader", "hapax_shard_leader"] {
        let shown = metrics.lines().filter(|line| line.starts_with(&format!("{name}{{"))).count();
        ensure!(shown == SHARDS + 1, "{name} of the data shards and the meta shard: {shown}");
        ensure!(metric(&metrics, name, &[]) == 0.0, "{name}");
    }
    cluster.launch(1)?;
    cluster.all_ready().await?;
    cluster.finish()
}
