//! Clocks that are wrong and then corrected, crossed with splits, handovers and power cuts.

use super::traffic::{FIRST_SECONDS, check_claims, check_results, complete, hold};
use crate::regions::{EU, NAMES, US, World};
use crate::{Spec, TestCluster, until};
use anyhow::{Context as _, Result};
use hapax_client::{Client, Token, request::GetAsk};
use hapax_core::regions::RouteSettings;
use hapax_core::regions::orders::RouteChange;
use std::fs;
use std::path::Path;
use std::time::Duration;

/// How many keys are completed, and how many are left running.
const KEYS: usize = 16;
/// How long a step may take on a crowded machine.
const WITHIN: Duration = Duration::from_secs(60);

/// Starts a faulty cluster with its clocks wrong by `error_ms`, and then corrects them.
///
/// # Errors
/// If it does not become ready.
pub async fn launch_wrong(cluster: &TestCluster, error_ms: i64) -> Result<()> {
    for node in 0..cluster.len() {
        fs::create_dir_all(cluster.node_dir(node).join("faults"))?;
        cluster.order(node, |orders| orders.clock.offset_ms = error_ms)?;
    }
    cluster.launch_all()?;
    cluster.all_ready().await?;
    for node in 0..cluster.len() {
        cluster.order_now(node, |orders| orders.clock.offset_ms = 0).await?;
    }
    Ok(())
}

/// Kills all nodes at once, and starts them as after a reboot.
async fn cut_power(cluster: &TestCluster) -> Result<()> {
    (0..cluster.len()).try_for_each(|node| cluster.kill(node).map(drop))?;
    for clocks in
        (0..cluster.len()).map(|node| cluster.data_dir(node).join("clocks")).filter(|it| it.exists())
    {
        fs::remove_file(clocks)?;
    }
    cluster.launch_all()?;
    cluster.all_ready().await
}

/// Completes some keys, and leaves others running.
async fn write(client: &Client, name: &str) -> Result<(Vec<String>, Vec<(String, Token)>)> {
    let (mut completed, mut running) = (Vec::new(), Vec::new());
    for number in 0..KEYS {
        let (done, held) = (format!("{name}-done-{number}"), format!("{name}-held-{number}"));
        complete(client, &done, hold(client, &done).await?).await?;
        running.push((held.clone(), hold(client, &held).await?));
        completed.push(done);
    }
    Ok((completed, running))
}

/// Splits a shard whose clocks were wrong, and cuts the power as soon as the child has answered.
///
/// # Errors
/// What the judges find.
pub async fn split(program: &Path, nodes: usize, error_ms: i64) -> Result<()> {
    let cluster = TestCluster::prepare(program, Spec::nodes(nodes).shards(1).faulty())?;
    launch_wrong(&cluster, error_ms).await?;
    let is_noted = |node| error_ms > 0 || cluster.data_dir(node).join("clocks.held").exists();
    until("the lag on disk", WITHIN, async || (0..nodes).all(is_noted).then_some(()).ok_or_else(String::new))
        .await?;
    let client = cluster.client().await?;
    let (completed, running) = write(&client, "before").await?;

    let child_answers = async {
        for key in completed.iter().cycle() {
            let address = hapax_client::address(crate::regions::ROUTE, "payments.charge", key.as_str())?;
            let got = client.get(GetAsk { address, fingerprint: None, wait_ms: 0, stale: false }).await?;
            if got.witness.is_some_and(|witness| witness.shard == 1) {
                break;
            }
        }
        anyhow::Ok(())
    };
    let ordered = async {
        cluster.command().succeeds(&["cluster", "set", "--shards", "2"]).await?;
        std::future::pending().await
    };
    let split = async {
        tokio::select! { ended = child_answers => ended, failed = ordered => failed }
    };
    tokio::time::timeout(WITHIN, split).await.context("the child has not answered")??;

    cut_power(&cluster).await?;
    let client = cluster.client().await?;
    check_results(&client, &completed).await?;
    check_claims(&client, &running).await?;
    cluster.finish()
}

/// Hands a route over and back, and then cuts the power of its home. The clock of the region `wrong` was wrong.
///
/// # Errors
/// What the judges find.
pub async fn handover(program: &Path, wrong: usize, error_ms: i64, horizon_ms: u64) -> Result<()> {
    let world =
        World::prepare(program, vec![Spec::nodes(1).shards(2).faulty(); 3], Duration::from_millis(10))
            .await?;
    launch_wrong(world.cluster(wrong), error_ms).await?;
    world.launch_all().await?;
    world.add(RouteSettings { horizon_ms, max_auto_lag_ms: 0, ..RouteSettings::default() }).await?;

    let served = |region| format!("{} as the home", NAMES[region]);
    for (from, to) in [(EU, US), (US, EU)] {
        let (completed, running) =
            write(&world.client(from, FIRST_SECONDS)?, NAMES[from]).await.context(served(from))?;
        world.insist(from, RouteChange::Handover { to: NAMES[to].to_owned() }).await?;

        let client = world.client(to, FIRST_SECONDS)?;
        check_results(&client, &completed).await.context(served(to))?;
        check_claims(&client, &running).await.context(served(to))?;
        world.steady().await?;
    }

    let (completed, running) = write(&world.client(EU, FIRST_SECONDS)?, "last").await?;
    cut_power(world.cluster(EU)).await?;
    let client = world.client(EU, WITHIN)?;
    check_results(&client, &completed).await.context("after a power cut")?;
    check_claims(&client, &running).await.context("after a power cut")?;
    world.finish()
}
