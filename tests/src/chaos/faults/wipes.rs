//! Nodes that lose their data directory while the whole cluster is down, and are started in any order.

use crate::rng::Rng;
use crate::spec::name;
use crate::{TestCluster, until};
use anyhow::{Result, ensure};
use std::fs;
use std::time::Duration;
use tokio::time::sleep;

/// How long a node may take to say that it waits.
const WAITING_TIMEOUT: Duration = Duration::from_secs(30);
const WAITING: &str = "waiting for a cluster";
/// The longest pause between two starts, ms.
const PAUSE_MAX_MS: u64 = 5000;

/// Wipes two nodes, one after the other. The first starts before its peers, the second at any position. Returns what
/// proves it.
///
/// # Errors
/// If a wiped node serves alone, or the cluster does not become whole again.
pub async fn wipe_nodes(cluster: &TestCluster, rng: &mut Rng) -> Result<String> {
    let first = rng.index(cluster.len());
    let second = (first + 1 + rng.index(cluster.len() - 1)) % cluster.len();
    let position = rng.index(cluster.len());
    let proofs = [wipe(cluster, first, 0, rng).await?, wipe(cluster, second, position, rng).await?];
    Ok(proofs.join("; "))
}

/// Kills all nodes, empties the directory of one, and starts that one at `position` among the others.
async fn wipe(cluster: &TestCluster, wiped: usize, position: usize, rng: &mut Rng) -> Result<String> {
    let all: Vec<usize> = (0..cluster.len()).collect();
    for node in &all {
        cluster.kill(*node)?;
    }
    // The directory itself may be a link to another file system.
    let data = fs::canonicalize(cluster.data_dir(wiped))?;
    fs::remove_dir_all(&data)?;
    fs::create_dir(&data)?;

    let mut order: Vec<usize> = all.iter().copied().filter(|node| *node != wiped).collect();
    order.rotate_left(rng.index(cluster.len() - 1));
    order.insert(position, wiped);
    for (started, node) in order.iter().enumerate() {
        cluster.launch(*node)?;
        let is_alone = started == 0 && *node == wiped;
        if is_alone {
            until("a wiped node to wait", WAITING_TIMEOUT, async || waits(cluster, wiped).await).await?;
        }
        sleep(rng.span(0, PAUSE_MAX_MS)).await;
        ensure!(!is_alone || waits(cluster, wiped).await.is_ok(), "{} did not go on waiting", name(wiped));
    }
    cluster.settled(&all).await?;
    cluster.all_ready().await?;
    let order: Vec<String> = order.into_iter().map(name).collect();
    Ok(format!(
        "{} was wiped, and has its replicas again after the starts of {}",
        name(wiped),
        order.join(", ")
    ))
}

async fn waits(cluster: &TestCluster, node: usize) -> Result<(), String> {
    match cluster.readiness(node).await {
        Ok((503, text)) if text.contains(WAITING) => Ok(()),
        other => Err(format!("{other:?}")),
    }
}
