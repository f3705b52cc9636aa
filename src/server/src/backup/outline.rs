//! What is known of a backup without its key: enough to prune and to watch it.
//!
//! Contract: it names no tenant and no key. An encrypted backup has it as its `manifest.json`.

use super::manifest::{FORMAT_ENCRYPTED, Manifest};
use super::place::Place;
use anyhow::{Context as _, ensure};
use hapax_core::regions::Losses;
use hapax_core::split::Slice;
use hapax_wire::map::Map;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The outline of a complete backup.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Outline {
    format: u32,
    /// The id of the cluster.
    pub cluster: String,
    /// As in [`Manifest`].
    pub founding: Option<String>,
    /// As in [`Manifest`].
    pub began_ms: u64,
    founded_shards: u32,
    /// The end and the lowest later token of the last loss that an operator has declared.
    declared_loss: Option<(u64, u64)>,
    shards: Vec<ShardEpoch>,
    /// The size of each file.
    files: BTreeMap<String, u64>,
}

#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
struct ShardEpoch {
    shard: u32,
    modulus: u32,
    epoch: u8,
}

impl Outline {
    pub(super) fn of(manifest: &Manifest, map: &Map, files: BTreeMap<String, u64>) -> Self {
        let founded_shards = map.founded_shards();
        let shards = manifest.shards.iter().map(|file| ShardEpoch {
            shard: file.shard,
            modulus: file.modulus.unwrap_or(founded_shards),
            epoch: file.epoch,
        });
        Self {
            format: FORMAT_ENCRYPTED,
            cluster: manifest.cluster.clone(),
            founding: manifest.founding.clone(),
            began_ms: manifest.began_ms,
            founded_shards,
            declared_loss: map.losses().and_then(Losses::declared).map(|gap| (gap.end.0, gap.floor.as_u64())),
            shards: shards.collect(),
            files,
        }
    }

    /// Checks that each file is there and has its size, without reading it.
    pub fn check_sizes(&self, place: &Place) -> anyhow::Result<()> {
        for (name, bytes) in &self.files {
            let found = place.size(name).with_context(|| place.join(name).to_string())?;
            ensure!(found == *bytes, "{} does not have the size that the manifest says", place.join(name));
        }
        Ok(())
    }

    /// Whether the cluster has lost no records since an older backup. A new founding begins empty, and a new epoch follows a
    /// restore or a recovery. A split keeps the epoch, and a declared loss is in the map.
    pub(super) fn replaces(&self, old: &Self) -> bool {
        let slice = |it: &ShardEpoch| Slice::new(it.shard, it.modulus).ok();
        let is_kept = |new: &ShardEpoch, old: &ShardEpoch| {
            slice(new).zip(slice(old)).is_some_and(|(a, b)| !a.overlaps(b) || new.epoch == old.epoch)
        };
        let origin =
            |it: &Self| (it.cluster.clone(), it.founding.clone(), it.founded_shards, it.declared_loss);
        origin(self) == origin(old)
            && self.shards.iter().all(|new| old.shards.iter().all(|old| is_kept(new, old)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn epochs_are_compared_by_slice() {
        let saved = |shards: &[(u32, u32, u8)]| Outline {
            format: FORMAT_ENCRYPTED,
            cluster: String::new(),
            founding: None,
            began_ms: 0,
            founded_shards: 1,
            declared_loss: None,
            shards: shards
                .iter()
                .map(|&(shard, modulus, epoch)| ShardEpoch { shard, modulus, epoch })
                .collect(),
            files: BTreeMap::new(),
        };

        let old = saved(&[(0, 2, 1), (1, 2, 3)]);
        assert!(saved(&[(0, 2, 1), (1, 4, 3), (3, 4, 3)]).replaces(&old));
        assert!(!saved(&[(0, 2, 1), (1, 4, 3), (3, 4, 4)]).replaces(&old), "the child was recovered");
    }
}
