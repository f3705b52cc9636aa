//! What a cluster writes while its log time is behind lasts as long in each place that it is copied to. So does what is copied to
//! one whose log time is ahead.

use crate::backup::restored;
use crate::charges::{charge, claim, complete, granted, keep, kept};
use anyhow::{Context as _, Result, ensure};
use hapax_client::request::{CompleteAsk, GetAsk};
use hapax_client::{ClaimReply, ClaimRequest, Client, GetReply, LogTime, Replied, fingerprint};
use hapax_tests::bad_machines::clocks;
use hapax_tests::{Spec, TestCluster, program, until};
use std::fs;
use std::time::Duration;

/// More than retention and memory together.
const LAG_MS: i64 = 30 * 86_400_000;
/// Too little for log time to count as held.
const SMALL_LAG_MS: i64 = 4_900;

/// Starts a faulty cluster of one node with its clock in the past, and then corrects that.
pub(crate) async fn launch_behind(cluster: &TestCluster) -> Result<()> {
    launch_behind_by(cluster, LAG_MS).await
}

/// The same with its clock in the future.
pub(crate) async fn launch_ahead(cluster: &TestCluster, by_ms: i64) -> Result<()> {
    launch_behind_by(cluster, -by_ms).await
}

async fn launch_behind_by(cluster: &TestCluster, lag_ms: i64) -> Result<()> {
    clocks::launch_wrong(cluster, -lag_ms).await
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

    old.kill(0)?;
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

#[tokio::test(flavor = "multi_thread")]
async fn a_child_keeps_the_lag_of_its_parent_through_a_power_cut_after_its_first_answer() -> Result<()> {
    // More than the retention, and less than a cold start may jump.
    clocks::split(program!().as_ref(), 1, -3 * 86_400_000).await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_lasts_as_long_where_log_time_is_ahead() -> Result<()> {
    let old = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    keep(&old.client().await?, "paid").await?;
    let file = old.path("export.jsonl");
    fs::write(&file, old.command().succeeds(&["export"]).await?.text())?;

    let new = TestCluster::prepare(program!(), Spec::nodes(1).shards(1).faulty())?;
    launch_ahead(&new, LAG_MS).await?;
    new.command().succeeds(&["import", &file.display().to_string()]).await?;
    kept(&new.client().await?, "paid").await?;
    new.finish().and(old.finish())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gap_outdates_a_doubt_also_where_log_time_is_ahead_of_its_end() -> Result<()> {
    let cluster = TestCluster::prepare(program!(), Spec::nodes(1).shards(1).faulty())?;
    launch_ahead(&cluster, 3_600_000).await?;
    let (client, hapax) = (cluster.client().await?, cluster.command());
    let request = ClaimRequest::new(charge("lapsed")?)
        .fingerprint(fingerprint::bytes(b"x"))
        .lease(Duration::from_secs(1));
    let doubt = || {
        until("a doubt", Duration::from_secs(30), async || match client.claim(request.clone()).await {
            Ok(Replied { reply: ClaimReply::InDoubt(doubt), .. }) => Ok(doubt),
            other => Err(format!("{other:?}")),
        })
    };
    let before = doubt().await?;
    hapax.succeeds(&["gap", "declare", "--reason", "snapshot"]).await?;
    let after = doubt().await?;
    ensure!(after.since > before.since, "{before:?}, and then {after:?}");

    for (seen, is_released) in [(before, false), (after, true)] {
        let line = format!(
            "resolve payments.charge lapsed --tenant acme --release --reason none --token {} --since-ms {}",
            seen.token, seen.since.0
        );
        let ran = hapax.run(&Vec::from_iter(line.split(' '))).await?;
        ensure!((ran.status == 0) == is_released, "{ran:?}");
    }
    cluster.finish()
}

/// A cluster with a small lag, and a result that expires before it has caught up.
async fn written_just_behind() -> Result<(TestCluster, LogTime)> {
    let cluster = TestCluster::prepare(program!(), Spec::nodes(1).shards(1).faulty())?;
    launch_behind_by(&cluster, SMALL_LAG_MS).await?;
    let (client, address) = (cluster.client().await?, charge("paid")?);
    let ask = complete(&address, granted(&client, &address).await?, "paid");
    client.complete(CompleteAsk { retention_ms: Some(60_000), ..ask }).await?;

    let expiry = expiry(&cluster).await?;
    Ok((cluster, expiry))
}

async fn expiry(cluster: &TestCluster) -> Result<LogTime> {
    let get = GetAsk { address: charge("paid")?, fingerprint: None, wait_ms: 0, stale: false };
    let GetReply::State(view) = cluster.client().await?.get(get).await?.reply;
    view.until.context("the record is gone")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_allows_for_a_small_lag_at_the_end_of_a_long_backup() -> Result<()> {
    let (old, before) = written_just_behind().await?;
    let (backup, file) = (old.path("backup").display().to_string(), old.path("backup/manifest.json"));
    old.command().succeeds(&["backup", &backup]).await?;

    // As if it had taken ten minutes.
    let mut manifest: serde_json::Value = serde_json::from_slice(&fs::read(&file)?)?;
    manifest["began_ms"] = (manifest["began_ms"].as_u64().context("began_ms")? - 600_000).into();
    fs::write(&file, manifest.to_string())?;

    old.kill(0)?;
    let new = restored(&backup, Spec::nodes(1).shards(1)).await?;
    let after = expiry(&new).await?;
    ensure!(after > before, "{after:?} after {before:?}");
    new.finish().and(old.finish())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_carries_a_small_lag() -> Result<()> {
    let new = TestCluster::start(program!(), Spec::nodes(1)).await?;
    let (old, before) = written_just_behind().await?;
    let file = old.path("export.jsonl");
    fs::write(&file, old.command().succeeds(&["export"]).await?.text())?;

    new.command().succeeds(&["import", &file.display().to_string()]).await?;
    let after = expiry(&new).await?;
    ensure!(after > before, "{after:?} after {before:?}");
    new.finish().and(old.finish())
}
