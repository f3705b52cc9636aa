//! A disk that is full: writes are refused as definite, reads go on, nothing is lost, and writes go
//! on once there is room.

use crate::charges::{keep, kept, refusal};
use anyhow::{Result, ensure};
use hapax_client::{Client, ErrorCode};
use hapax_tests::bad_machines::disks::{Small, fill};
use hapax_tests::{Spec, TestCluster, program, until};
use std::fs;
use std::time::Duration;

const RECORDS: usize = 40;

async fn refused(client: &Client, key: &str) -> Result<()> {
    let error = refusal(client, key).await?;
    ensure!([ErrorCode::Unavailable, ErrorCode::Overloaded].contains(&error.code()), "{error}");
    ensure!(error.is_definite(), "nothing was done, and that is known: {error}");
    Ok(())
}

/// Everybody may run this: more is to be kept free than any disk has.
#[tokio::test(flavor = "multi_thread")]
async fn below_its_reserve_a_node_refuses_writes_and_still_reads() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1)).await?;
    let client = cluster.client().await?;
    for n in 0..RECORDS {
        keep(&client, &format!("kept-{n}")).await?;
    }
    let good = fs::read_to_string(cluster.config_file(0))?;
    cluster.stop(0).await?;
    let reserve = format!("engine = \"fjall\"\nreserve_bytes = {}", 1u64 << 50);
    fs::write(cluster.config_file(0), good.replace("engine = \"fjall\"", &reserve))?;
    cluster.launch(0)?;
    cluster.ready_but_for(0, Some("disk")).await?;
    let client = cluster.client().await?;
    refused(&client, "refused").await?;
    for n in 0..RECORDS {
        kept(&client, &format!("kept-{n}")).await?;
    }
    cluster.stop(0).await?;
    fs::write(cluster.config_file(0), good)?;
    cluster.launch(0)?;
    cluster.ready(0).await?;
    let client = cluster.client().await?;
    for n in 0..RECORDS {
        kept(&client, &format!("kept-{n}")).await?;
    }
    keep(&client, "refused").await?;
    cluster.finish()
}

mod slow {
    use super::*;

    /// What the log has allocated already counts as free, so the reserve is larger than that.
    ///
    /// On a real small file system, filled up beside the node: needs the right to mount, and where that
    /// is missing only the test above speaks for the node.
    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_full_file_system_loses_nothing() -> Result<()> {
        let spec = Spec::nodes(1).shards(4).extra("reserve_bytes = 134217728\nsegment_bytes = 50331648");
        let cluster = TestCluster::prepare(program!(), spec)?;
        let Some(small) = Small::mount(&cluster.data_dir(0), 512)? else {
            hapax_tests::not_checked("a full disk, since this process may not mount a file system");
            return cluster.finish();
        };
        cluster.launch(0)?;
        cluster.ready(0).await?;
        let client = cluster.client().await?;
        for n in 0..RECORDS {
            keep(&client, &format!("kept-{n}")).await?;
        }
        let filler = small.0.join("filler");
        fill(&filler)?;
        cluster.logs(0, "new claims are refused").await?;
        refused(&client, "refused").await?;
        for n in 0..RECORDS {
            kept(&client, &format!("kept-{n}")).await?;
        }
        fs::remove_file(&filler)?;
        let serves = until("writes to go on", Duration::from_secs(20), async || {
            keep(&client, "refused").await.map_err(|error| error.to_string())
        });
        serves.await?;
        fill(&filler)?;
        cluster.kill(0)?;
        // A start begins a segment of the log: the one that was set aside.
        cluster.launch(0)?;
        cluster.ready_but_for(0, Some("disk")).await?;
        let client = cluster.client().await?;
        for n in 0..RECORDS {
            kept(&client, &format!("kept-{n}")).await?;
        }
        refused(&client, "refused again").await?;
        cluster.kill(0)?;
        // None is set aside any more, and what the last one had left is taken by others: what the start gives back of it is
        // enough for a short one, to vote in.
        fill(&small.0.join("filler-2"))?;
        cluster.launch(0)?;
        cluster.ready_but_for(0, Some("disk")).await?;
        let client = cluster.client().await?;
        for n in 0..RECORDS {
            kept(&client, &format!("kept-{n}")).await?;
        }
        refused(&client, "refused for a third time").await?;
        fs::remove_file(small.0.join("filler-2"))?;
        fs::remove_file(&filler)?;
        cluster.ready(0).await?;
        let client = cluster.client().await?;
        for n in 0..RECORDS {
            kept(&client, &format!("kept-{n}")).await?;
        }
        kept(&client, "refused").await?;
        cluster.kill(0)?;
        // Before the directory that it is mounted on is removed.
        drop(small);
        cluster.finish()
    }
}
