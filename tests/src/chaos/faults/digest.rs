//! A replica whose digest differs from that of its peers, as after a defect of its machine.

use super::Field;
use crate::rng::Rng;
use crate::until;
use anyhow::{Context as _, Result, ensure};
use hapax_store::disk::RealDisk;
use hapax_store::records::{AppliedMeta, RecordConfig, RecordStore};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::block_in_place;

/// How long it may take until digests were compared: as long as some dozen entries take, with a leader to be elected.
const HALTS_WITHIN: Duration = Duration::from_secs(60);
/// What a node says of a replica that stopped for this, and what it logs when it has replaced the records.
const DIFFERS: &str = "its digest differs from that of its peers";
const REPLACED: &str = "their digest differed from that of the other replicas";

impl Field {
    /// No node is taken away or cut off before a replica has stopped: without a word of the third, two that differ would both stop.
    pub(super) async fn digest_differs(&self, rng: &mut Rng) -> Result<String> {
        let links = self.fleet.links.write().await;
        let mut seats = Vec::new();
        for seat in &self.fleet.seats {
            seats.push(seat.lock().await);
        }
        for node in 0..self.fleet.len() {
            self.back(node).await?;
        }
        let (changed, shard) = (rng.index(self.fleet.len()), u32::try_from(rng.below(self.shards.into()))?);
        self.stop(changed).await?;
        let index = block_in_place(|| change_digest(&self.fleet.data_dir(changed).join("records"), shard));
        let started = self.fleet.log(changed).len();
        self.fleet.launch(changed)?;
        let index = index?;
        // A replica that was behind gets the records of the others at once, and with them their digest.
        let installed = format!("installed a snapshot shard={shard} ");
        // A follower that needed a snapshot may have got the wrong digest from there: then the third one stops.
        let halted = until("a replica to stop since its digest differs", HALTS_WITHIN, async || {
            if self.fleet.log(changed)[started..].contains(&installed) {
                return Ok(None);
            }
            for node in 0..self.fleet.len() {
                if self.fleet.readiness(node).await.is_ok_and(|(_, body)| body.contains(DIFFERS)) {
                    return Ok(Some(node));
                }
            }
            Err("none has stopped".to_owned())
        });
        let Some(node) = halted.await? else {
            return Ok(format!(
                "the digest of shard {shard} was changed at index {index} on node {}, and a snapshot replaced it before it was compared",
                changed + 1
            ));
        };
        let _seat = seats.swap_remove(node);
        drop((seats, links));
        let from = self.fleet.log(node).len();
        let killed = self.fleet.kill(node)?;
        self.back(node).await?;
        let log = self.fleet.log(node);
        let line = format!("shard={shard}");
        let is_replaced = log[from..].lines().any(|text| text.contains(REPLACED) && text.contains(&line));
        ensure!(is_replaced, "the records of shard {shard} on node {} were not replaced", node + 1);
        Ok(format!(
            "the digest of shard {shard} was changed at index {index} on node {}; the replica of node {} stopped; {killed}, \
             and it was ready again with the records of the others",
            changed + 1,
            node + 1
        ))
    }
}

/// Changes a bit of the rolling digest that a stopped node keeps for a shard, and nothing else; gives the log index up to
/// which the shard was applied.
fn change_digest(dir: &Path, shard: u32) -> Result<u64> {
    let (store, mut writer) = RecordStore::open(Arc::new(RealDisk), dir, RecordConfig::default())?;
    let replica = store.replicas().into_iter().rev().find(|replica| replica.shard == shard);
    let records = store.shard(replica.with_context(|| format!("no records of shard {shard}"))?)?;
    let applied = records.applied();
    let index = applied.position.context("nothing was applied")?.index;
    records.apply([], AppliedMeta { digest: applied.digest ^ 1, ..applied });
    store.close();
    while writer.step(0)?.is_some() {}
    Ok(index)
}
