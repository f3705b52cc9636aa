//! A backup of a region, in a real directory, and its restore.

use super::site::Site;
use crate::host;
use crate::machine::Machine;
use anyhow::{Context as _, Result};
use hapax_cluster::backup::export::Export;
use hapax_cluster::node::Node;
use hapax_core::WallTime;
use hapax_core::split::Slice;
use hapax_server::backup::archive::OnDamage;
use hapax_server::backup::{Backup, NewBackup, Origin};
use hapax_server::config::Config;
use hapax_server::node::{Restore, RestoreProgress};
use hapax_wire::ClusterId;
use hapax_wire::client::admin::AdminReply;
use hapax_wire::map::Map;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use tempfile::TempDir;

/// The exports of a region's shards, as they arrive.
#[derive(Clone, Debug, Default)]
pub struct Exports(Arc<Mutex<BTreeMap<u32, Vec<u8>>>>);

/// A whole backup.
pub struct Taken {
    dir: TempDir,
}

impl Exports {
    /// Has the leaders export the shards that are missing; returns whether none is.
    pub fn gather(&self, site: &Site, region: usize, shards: u32) -> bool {
        let missing: Vec<u32> = (0..shards).filter(|shard| !self.0.lock().contains_key(shard)).collect();
        for (machine, shard) in
            site.machines(region).flat_map(|it| missing.iter().map(move |shard| (it, *shard)))
        {
            let exports = self.clone();
            machine.spawn(|node| async move {
                if let Some(bytes) = export(&node, shard, shards).await {
                    exports.0.lock().insert(shard, bytes);
                }
            });
        }
        missing.is_empty()
    }

    /// Writes them. The backup names another cluster, so the restored one can keep the id that the other regions know.
    pub fn write(&self, map: &Map) -> Result<Taken> {
        let dir = tempfile::tempdir()?;
        let backup = NewBackup::begin(dir.path().into(), None)?;
        let mut files = Vec::new();
        for (shard, bytes) in &*self.0.lock() {
            files.push(backup.save_shard(*shard, bytes.as_slice())?);
        }

        let map = Map { cluster: ClusterId([0xff; 16]), ..map.clone() };
        backup.finish(
            Origin { map: &map, founding: None, client_addrs: Vec::new() },
            0,
            files,
            Vec::new(),
            Default::default(),
        )?;
        Ok(Taken { dir })
    }
}

async fn export(node: &Node, shard: u32, shards: u32) -> Option<Vec<u8>> {
    let number = Slice::new(shard, shards).ok()?.to_number();
    let (mut export, mut bytes) = (Export::begin(node.router(), number).await.ok()?, Vec::new());
    while let AdminReply::Part(part) = export.next().await.ok()? {
        bytes.extend_from_slice(part.as_slice());
    }
    Some(bytes)
}

#[derive(Clone)]
struct Unseen;

impl RestoreProgress for Unseen {
    fn advance(&self, _: u64) {}
    fn say(&self, _: &str) {}
}

/// Runs a node, after it has restored the backup if there is one.
pub async fn restore_and_run(
    backup: Option<Taken>,
    machine: Arc<Machine>,
    config: Config,
) -> turmoil::Result {
    if let Some(Taken { dir }) = backup {
        let (backup, manifest, map) = Backup::open(&dir.path().into(), None, OnDamage::Refuse)?;
        let (world, _) = machine.begin();
        let now = WallTime(world.env.clock.wall_ms());
        let restore = Restore { backup: &backup, manifest: &manifest, map: &map, epoch: 0, now };
        Box::pin(restore.run(&config, &world, Unseen)).await.context("the restore fails")?;
    }
    host::run(machine, config).await
}
