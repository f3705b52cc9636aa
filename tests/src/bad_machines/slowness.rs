//! All disks slow at once, one slow voter, and a leader that gets little processor time.

use super::traffic::{FIRST_SECONDS, Traffic, check_results};
use crate::spec::name;
use crate::{Spec, TestCluster, leaders, until};
use anyhow::{Context as _, Result, ensure};
use rustix::process::Signal;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;
use tokio::time::sleep;

const SHARDS: u32 = 3;
/// The timeouts that an operator would set for slow disks.
pub const TUNED: &str = "[timing]\nelection_min_ms = 3000\nelection_max_ms = 6000";

/// What a cluster did on slow disks.
#[derive(Clone, Copy, Debug)]
pub struct Slowed {
    /// Completed keys.
    pub keys: usize,
    /// The most elections of one shard.
    pub elections: u64,
}

/// The highest term of each shard.
async fn terms(cluster: &TestCluster) -> Result<BTreeMap<u32, u64>> {
    let mut terms = BTreeMap::new();
    for report in cluster.client().await?.status().await {
        for shard in report.status?.shards {
            let term: &mut u64 = terms.entry(shard.shard).or_default();
            *term = shard.term.max(*term);
        }
    }
    Ok(terms)
}

/// Waits until one node leads all shards, and returns it.
pub(super) async fn gathered(cluster: &TestCluster) -> Result<usize> {
    let client = cluster.client().await?;
    until("the leaders to gather", Duration::from_secs(90), async || {
        let leads = leaders::leads(&client).await?;
        let leads_all =
            |node: &usize| leads.iter().any(|it| it.0 == name(*node) && it.1.len() == SHARDS as usize);
        (0..3).find(leads_all).ok_or_else(|| format!("{leads:?}"))
    })
    .await
}

/// Three nodes whose leaders gather on one.
pub(super) fn spec() -> Spec {
    Spec { spread_leaders: false, ..Spec::nodes(3).shards(SHARDS).faulty() }
}

/// Delays each sync of each node for `length`, under three callers.
///
/// # Errors
/// What the judges find.
pub async fn slow_disks(program: &Path, sync_ms: u64, length: Duration, config: &str) -> Result<Slowed> {
    let cluster = TestCluster::start(program, spec().extra(config)).await?;
    gathered(&cluster).await?;
    let (client, before) = (cluster.client().await?.within(Duration::from_secs(30)), terms(&cluster).await?);
    for node in 0..3 {
        cluster.order_now(node, |orders| orders.disk.slow_ms = sync_ms).await?;
    }

    // A key takes two entries, and each may wait for the sync before its own.
    let silence_max = Duration::from_millis(4 * sync_ms + 3_000);
    let keys = Traffic::start(&client, "slow", 3).finish(length, silence_max).await?;
    let rises =
        terms(&cluster).await?.into_iter().map(|(shard, term)| term - before.get(&shard).unwrap_or(&0));
    let slowed = Slowed { keys: keys.len(), elections: rises.max().unwrap_or(0) };

    for node in 0..3 {
        cluster.order_now(node, |orders| orders.disk.slow_ms = 0).await?;
    }
    check_results(&client, &keys).await?;
    cluster.finish()?;
    ensure!(slowed.elections <= 2, "{slowed:?}");
    Ok(slowed)
}

/// Delays each sync of one follower, and kills the leader: the fast node needs the slow one.
///
/// # Errors
/// What the judges find.
pub async fn slow_voter(program: &Path, sync_ms: u64) -> Result<()> {
    let cluster = TestCluster::start(program, spec()).await?;
    let (leader, client) =
        (gathered(&cluster).await?, cluster.client().await?.within(Duration::from_secs(30)));
    let slow = (leader + 1) % 3;
    cluster.order_now(slow, |orders| orders.disk.slow_ms = sync_ms).await?;
    cluster.kill(leader)?;

    let silence_max = Duration::from_millis(8 * sync_ms + 3_000);
    let keys =
        Traffic::start(&client, "voter", 3).finish(FIRST_SECONDS + 2 * silence_max, silence_max).await?;
    cluster.order_now(slow, |orders| orders.disk.slow_ms = 0).await?;
    check_results(&client, &keys).await?;
    cluster.finish()
}

/// Lets the leader run for 30 ms in each 380, until other nodes lead all shards.
///
/// # Errors
/// If they do not within a minute, or what the judges find.
pub async fn starved_leader(program: &Path) -> Result<()> {
    // No follower may time out: the leader must go by itself.
    let cluster = TestCluster::start(program, spec().extra(TUNED)).await?;
    let (starved, client) = (gathered(&cluster).await?, cluster.client().await?);
    let traffic = Traffic::start(&client, "starved", 3);

    let starve = async {
        loop {
            cluster.signal(starved, Signal::STOP)?;
            sleep(Duration::from_millis(350)).await;
            cluster.signal(starved, Signal::CONT)?;
            sleep(Duration::from_millis(30)).await;
        }
    };
    let name = name(starved);
    let handed_over = until("other nodes to lead", Duration::from_secs(60), async || {
        let leads = leaders::leads(&client).await?;
        let others: usize =
            leads.iter().filter(|(node, _)| *node != name).map(|(_, shards)| shards.len()).sum();
        (others == SHARDS as usize).then_some(()).ok_or_else(|| format!("{leads:?}"))
    });
    let ended = tokio::select! { ended = handed_over => ended, failed = starve => failed };
    cluster.signal(starved, Signal::CONT)?;
    ended.context("a starved leader keeps its shards")?;

    check_results(&client, &traffic.finish(Duration::ZERO, Duration::from_secs(10)).await?).await?;
    cluster.finish()
}
