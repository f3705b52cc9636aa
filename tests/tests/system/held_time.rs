//! What a cluster writes while its log time is far behind lasts as long in each place that it is copied to.

use crate::backup::restored;
use crate::charges::{charge, claim, keep, kept};
use anyhow::{Result, ensure};
use hapax_client::{ClaimReply, Client};
use hapax_tests::{Spec, TestCluster, program};
use std::fs;
use std::time::Duration;

/// More than retention and memory together.
const LAG_MS: i64 = 30 * 86_400_000;

/// Starts a faulty cluster of one node with its clock in the past, and then corrects that.
pub(crate) async fn launch_behind(cluster: &TestCluster) -> Result<()> {
    fs::create_dir_all(cluster.node_dir(0).join("faults"))?;
    cluster.order(0, |orders| orders.clock.offset_ms = -LAG_MS)?;
    cluster.launch_all()?;
    cluster.all_ready().await?;
    cluster.order_now(0, |orders| orders.clock.offset_ms = 0).await
}

/// Stores a result, and leaves a claim running.
pub(crate) async fn write(client: &Client) -> Result<()> {
    keep(client, "paid").await?;
    let reply = client.claim(claim(&charge("running")?).lease(Duration::from_secs(600))).await?.reply;
    ensure!(matches!(reply, ClaimReply::Granted(_)), "{reply:?}");
    Ok(())
}

/// Neither runs again.
pub(crate) async fn check(client: &Client) -> Result<()> {
    kept(client, "paid").await?;
    let reply = client.claim(claim(&charge("running")?)).await?.reply;
    ensure!(matches!(reply, ClaimReply::InFlight(_)), "{reply:?}");
    Ok(())
}

async fn written_behind() -> Result<TestCluster> {
    let cluster = TestCluster::prepare(program!(), Spec::nodes(1).shards(2).faulty())?;
    launch_behind(&cluster).await?;
    write(&cluster.client().await?).await?;
    Ok(cluster)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_moves_the_deadlines_to_the_wall_clock() -> Result<()> {
    let old = written_behind().await?;
    let backup = old.path("backup").display().to_string();
    old.command().succeeds(&["backup", &backup]).await?;

    let new = restored(&backup, Spec::nodes(1).shards(2)).await?;
    check(&new.client().await?).await?;
    new.finish().and(old.finish())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_has_its_deadlines_and_its_span_by_the_wall_clock() -> Result<()> {
    let old = written_behind().await?;
    let file = old.path("export.jsonl");
    fs::write(&file, old.command().succeeds(&["export", "--since", "1h"]).await?.text())?;

    let new = TestCluster::start(program!(), Spec::nodes(1)).await?;
    new.command().succeeds(&["import", &file.display().to_string()]).await?;
    kept(&new.client().await?, "paid").await?;
    new.finish().and(old.finish())
}
