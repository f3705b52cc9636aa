//! A file system that another program fills up.

use super::Field;
use crate::rng::Rng;
use crate::until;
use anyhow::{Context as _, Result, bail};
use std::time::Duration;
use tokio::time::sleep;

/// How long the node may take to lead something before, and to lead nothing then: other faults go on.
const LEADS_WITHIN: Duration = Duration::from_secs(60);
const HANDS_OVER_WITHIN: Duration = Duration::from_secs(60);
/// What is left on the disk at most: below the reserve of a node, of which the record store still uses one half.
const LEFT_BYTES: u64 = 200 << 20;
/// 1 for each shard that a node leads.
const LEADER: &str = "hapax_shard_leader";

impl Field {
    /// What a node gives back itself is taken as well, for as long as it leads anything. Half of the time it is killed then,
    /// and has to start on what is left. No end by itself is allowed here, so nobody else may kill the node.
    pub(super) async fn disk_filled(&self, rng: &mut Rng) -> Result<String> {
        let disk = self.fleet.small_disk.as_ref().context("no node has a small disk")?;
        let node = disk.node;
        let _seat = self.fleet.seats[node].lock().await;
        let _disk = self.fleet.disks[node].lock().await;
        self.back(node).await?;
        let led = until("a node to lead before its disk is filled", LEADS_WITHIN, async || {
            let led = self.fleet.seen(node).await.map_err(|error| format!("{error:#}"))?.sum(LEADER, &[]);
            if led > 0.0 || !self.fleet.spreads_leaders {
                Ok(led)
            } else {
                Err("it leads nothing".to_owned())
            }
        });
        let (led, left_bytes) = (led.await?, if rng.coin() { 0 } else { rng.below(LEFT_BYTES) });
        let mut filler = disk.filler()?;
        let handed_over = until("a node with a full disk to lead nothing", HANDS_OVER_WITHIN, async || {
            filler.grow(left_bytes).map_err(|error| format!("{error:#}"))?;
            if let Some(status) = self.fleet.ended(node) {
                return Ok(Err(status));
            }
            let seen = self.fleet.seen(node).await.map_err(|error| format!("{error:#}"))?;
            let (can_lead, leads) = (seen.sum("hapax_can_lead", &[]), seen.sum(LEADER, &[]));
            let free_bytes = seen.sum("hapax_disk_free_bytes", &[]);
            let text = format!("{free_bytes} bytes are free, it leads {leads}, can lead: {can_lead}");
            if can_lead + leads > 0.0 { Err(text) } else { Ok(Ok(free_bytes)) }
        });
        let free_bytes = match handed_over.await? {
            Ok(free_bytes) => free_bytes,
            Err(status) => bail!("node {} ended on a full disk: {status}", node + 1),
        };
        let mut how = String::new();
        if rng.coin() {
            how = format!(" ({}, and started on it)", self.fleet.kill(node)?);
            self.fleet.launch(node)?;
        }
        sleep(rng.span(1000, 5000)).await;
        if let Some(status) = self.fleet.ended(node) {
            bail!("node {} ended on a full disk: {status}{how}", node + 1);
        }
        drop(filler);
        self.back(node).await?;
        Ok(format!(
            "node {} led {led} shards, and none with {free_bytes} bytes free{how}; ready again with {}",
            node + 1,
            disk.free_bytes()?
        ))
    }
}
