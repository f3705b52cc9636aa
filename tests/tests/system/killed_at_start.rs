//! Every node is killed while it opens its record store, again and again, as an orchestrator or a want of memory does it.

use anyhow::{Context as _, Result, ensure};
use hapax_tests::load::{Caller, Load};
use hapax_tests::{Spec, TestCluster, note, program};
use std::time::{Duration, Instant};

const LOAD: Load = Load { keys: 600, copies: 2, workers: 16, within: Duration::from_secs(120) };
/// Kills of each node in a row, of which each must hit the opening.
const KILLS: u32 = 15;
/// Starts that may pass the opening before they are killed.
const MISSES: u32 = 60;
/// How long a node may take to begin to open its records.
const BEGINS_WITHIN: Duration = Duration::from_secs(30);
/// How long the test looks only for the opening, and not also into the log for its end.
const UNDISTURBED_LOOKS_MAX: Duration = Duration::from_secs(1);
/// So little log is kept that what is lost of the records is lost for good.
const KEEPS_LITTLE: &str = "\n[limits]\nlog_entries_per_shard = 16\n";

/// Starts a node and kills it as soon as it has begun to open its records. Says whether that was before it had ended.
fn kill_while_opening(cluster: &TestCluster, i: usize) -> Result<bool> {
    let opening = cluster.data_dir(i).join("records").join("opening");
    let before = std::fs::read(&opening).ok();
    let times_served = || cluster.log(i).matches("startup: serving").count();
    let served_before = times_served();
    cluster.launch(i)?;
    let begun = Instant::now();

    // The file is there for some milliseconds: a pause between two looks would miss it.
    while std::fs::read(&opening).ok() == before {
        // A busy machine can make such a pause.
        if begun.elapsed() > UNDISTURBED_LOOKS_MAX && times_served() > served_before {
            break;
        }
        ensure!(begun.elapsed() < BEGINS_WITHIN, "it does not open its records");
        std::hint::spin_loop();
    }
    cluster.kill(i)?;
    Ok(opening.exists())
}

async fn fifteen_kills_lose_nothing(nodes: usize) -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(nodes).shards(2).extra(KEEPS_LITTLE)).await?;
    let ledger = LOAD.begin(Caller::of(&cluster).await?).finish().await?;
    for i in 0..nodes {
        ensure!(cluster.stop(i).await?.success(), "it did not stop well");
    }
    let mut misses = 0;
    for i in 0..nodes {
        let mut hits = 0;
        while hits < KILLS {
            if kill_while_opening(&cluster, i).with_context(|| format!("kill {hits} of node {i}"))? {
                hits += 1;
            } else {
                // An opening that ended is forgotten: the row begins again.
                (hits, misses) = (0, misses + 1);
                ensure!(misses < MISSES, "the opening was missed {misses} times");
            }
        }
    }
    note!(
        "{KILLS} kills of each of {nodes} nodes while it opened its records; {misses} starts were too fast"
    );
    cluster.launch_all()?;
    cluster.all_ready().await?;
    ledger.is_everywhere(&cluster).await?;
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn fifteen_kills_of_a_lone_node_while_it_opens_its_records_lose_nothing() -> Result<()> {
    fifteen_kills_lose_nothing(1).await
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn fifteen_kills_of_every_node_while_it_opens_its_records_lose_nothing() -> Result<()> {
        fifteen_kills_lose_nothing(3).await
    }
}
