//! All nodes are killed with SIGKILL at once, in the middle of load, and started again.

use anyhow::Result;
use hapax_tests::load::{Caller, Load};
use hapax_tests::{Spec, TestCluster, note, program};
use std::time::Duration;

const LOAD: Load = Load { keys: 6000, copies: 3, workers: 64, within: Duration::from_secs(360) };

/// After three and six tenths of the load everything is killed.
async fn kills_lose_nothing(spec: Spec, size: Load) -> Result<()> {
    let cluster = TestCluster::start(program!(), spec).await?;
    let load = size.begin(Caller::of(&cluster).await?);
    for _ in 0..2 {
        load.goes_on(size.calls() / 10 * 3).await?;
        (0..cluster.len()).try_for_each(|i| cluster.kill(i).map(drop))?;
        cluster.launch_all()?;
        cluster.all_ready().await?;
    }
    let progress = load.progress.clone();
    let ledger = load.finish().await?;
    note!("{} errors reached the workers", progress.errors());
    ledger.is_everywhere(&cluster).await?;
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_killed_at_once_under_a_short_load_lose_nothing() -> Result<()> {
    kills_lose_nothing(Spec::nodes(3).shards(3), Load { keys: 1000, ..LOAD }).await
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn three_nodes_killed_at_once_lose_nothing() -> Result<()> {
        kills_lose_nothing(Spec::nodes(3), LOAD).await
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn three_nodes_over_sled_killed_at_once_lose_nothing() -> Result<()> {
        kills_lose_nothing(Spec { engine: "sled", ..Spec::nodes(3) }, LOAD).await
    }
}
