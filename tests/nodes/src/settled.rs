//! Whether a cluster has finished all changes.

use crate::cluster::TestCluster;
use crate::spec::name;
use crate::wait::until;
use anyhow::{Context as _, Result, ensure};
use hapax_client::Client;
use hapax_client::map::{Map, Standing};
use hapax_client::status::{ShardRole, ShardStatus};
use std::collections::BTreeSet;
use std::time::Duration;

/// How long the changes may take.
const WITHIN: Duration = Duration::from_secs(180);
/// How long one look may take.
const LOOK: Duration = Duration::from_secs(3);

impl TestCluster {
    /// Waits until exactly these nodes have the replicas, evenly, and every group is as its row. Returns the map.
    ///
    /// # Errors
    /// If that does not happen in time.
    pub async fn settled(&self, nodes: &[usize]) -> Result<Map> {
        let client = self.client().await?.within(LOOK);
        let names: Vec<String> = nodes.iter().map(|i| name(*i)).collect();
        until(&format!("the replicas to settle on {names:?}"), WITHIN, async || {
            look(&client, &names).await.map_err(|error| format!("{error:#}"))
        })
        .await
    }
}

async fn look(client: &Client, names: &[String]) -> Result<Map> {
    let map = client.map(Vec::new()).await?;
    let load = |id| map.replicas_on(id).count();
    let used = map.nodes.iter().filter(|node| node.standing != Standing::Drains || load(node.id) > 0);
    let mut loads: Vec<(&String, usize)> = used.map(|node| (&node.name, load(node.id))).collect();
    loads.sort();
    let is_even = loads.iter().all(|one| loads.iter().all(|other| one.1 <= other.1 + 1));
    ensure!(is_even && loads.iter().map(|(name, _)| *name).eq(names), "replicas by node: {loads:?}");
    client.refresh_table().await?;
    let statuses = client.status().await.into_iter().filter_map(|report| report.status.ok());
    let replicas: Vec<ShardStatus> = statuses.flat_map(|status| status.shards).collect();
    for row in &map.rows {
        let wanted: BTreeSet<u64> = row.staying().iter().map(|replica| replica.as_u64()).collect();
        ensure!(!row.is_moving() && wanted.len() == if names.len() < 3 { 1 } else { 3 }, "{row:?}");
        let group = || replicas.iter().filter(|status| status.shard == row.shard);
        let leader = group()
            .find(|status| status.role == ShardRole::Leader)
            .with_context(|| format!("no leader: {row:?}"))?;
        let known: BTreeSet<u64> = leader.matches.iter().map(|it| it.replica).collect();
        let voters = group().filter(|status| matches!(status.role, ShardRole::Leader | ShardRole::Follower));
        let voters: BTreeSet<u64> = voters.map(|status| status.replica).collect();
        ensure!(known == wanted && voters == wanted, "{row:?}: the group has {known:?}, voters {voters:?}");
    }
    Ok(map)
}
