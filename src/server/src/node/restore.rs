//! Writes a data directory from a backup.
//!
//! Contract: nothing is written before the whole backup is verified, and only into an empty directory. The map comes
//! last, and a node refuses a directory with replicas but no map: a part of a backup is never served. Each restore is a
//! founding of its own, so that at most one of several restores continues to serve.
//!
//! All shards get the narrowest slice that a file has, so a doubling that had begun is finished, and no split is under way.

use super::World;
use super::health::NodeHealth;
use super::storage::Storage;
use crate::backup::parallel::run_all;
use crate::backup::{Backup, Manifest, Place, ShardFile};
use crate::config::{Config, Engine};
use anyhow::{Context as _, ensure};
use hapax_core::regions::Losses;
use hapax_core::split::{ShardSplit, Slice};
use hapax_core::{META_SHARD, WallTime, shard_name};
use hapax_host::env::blocking;
use hapax_host::stop::StopFlag;
use hapax_raft::base::config::FJALL_REPLICAS_MAX;
use hapax_raft::base::current_map;
use hapax_raft::base::security::Security;
use hapax_raft::founding_record::record::Record;
use hapax_raft::shard::replica::restore::SeedWriter;
use hapax_wire::ClusterId;
use hapax_wire::map::{Map, MapNode, Row, Site, Standing};
use hapax_wire::version::Addition;
use std::sync::Arc;

/// A backup that is to be restored.
pub struct Restore<'a> {
    /// Its files.
    pub backup: &'a Backup,
    /// Its manifest.
    pub manifest: &'a Manifest,
    /// The map of the old cluster.
    pub map: &'a Map,
    /// An epoch that the old cluster is known to have reached.
    pub epoch: u8,
    /// Log time continues from here.
    pub now: WallTime,
}

/// The progress of a restore. It reads the files of all shards to verify them, and again to write their records.
pub trait RestoreProgress: Clone + Send + Sync + 'static {
    /// This many further bytes of the files have been read.
    fn advance(&self, bytes: u64);
    /// A step has begun or ended.
    fn say(&self, line: &str);
}

impl Restore<'_> {
    /// The bytes that it reads: each file once to verify it, and once for each shard that it becomes.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let founded = self.map.founded_shards();
        let reads = |file: &ShardFile| 1 + file.slice(founded).map_or(1, |it| self.shards() / it.modulus());
        let bytes = self.manifest.shards.iter().map(|file| file.bytes.saturating_mul(reads(file).into()));
        bytes.fold(0, u64::saturating_add)
    }

    /// How many data shards the new cluster has.
    fn shards(&self) -> u32 {
        let slices = self.manifest.shards.iter().filter_map(|file| file.slice(self.map.founded_shards()));
        slices.map(Slice::modulus).max().unwrap_or(0)
    }

    /// Writes the data directory of a node with this configuration; returns the number of running claims. Several shards
    /// are written at once if the runtime has several threads.
    pub async fn run(
        &self,
        config: &Config,
        world: &World,
        progress: impl RestoreProgress,
    ) -> anyhow::Result<usize> {
        let site = self.check(config)?;
        if world.engine.is_none() {
            super::check_on_disk(config)?;
        }
        progress.say(&format!("verifying {} records", self.manifest.records()));
        let verify = self.manifest.shards.iter().cloned().map(|file| {
            let (backup, progress) = (self.backup.clone(), progress.clone());
            async move { blocking(|| backup.verify(&file, |bytes| progress.advance(bytes))) }
        });
        run_all(verify, drop).await?;
        let health = NodeHealth::new("restoring", Arc::clone(&world.disk), config, None);
        let opened = Storage::open(config, world, (&health, &Security::open()), &StopFlag::new()).await?;
        let storage = opened.context("the restore was stopped")?;
        ensure!(storage.dir.is_new(), "node.data_dir: a node was started there in the meantime");
        let (id, name) = (storage.node(), config.node.name.clone());
        let node = MapNode { id, name, site: Some(site), standing: Standing::Serves };
        let epoch = self.manifest.shards.iter().map(|file| file.epoch).fold(self.epoch, u8::max);
        let mut map =
            self.map.restored_with(self.shards(), ClusterId(config.cluster_id()), node, epoch, self.now)?;
        map.set_losses(Losses::restored(self.map.losses(), self.manifest.whole_until(), self.now));
        // The meta shard first: it is empty, so the directory has a replica at once.
        let (meta, data) = map.rows.split_last().context("the map has no shards")?;
        let (mut running, mut restored) = (self.write(&storage, meta, progress.clone()).await?, 0);
        let write = data.iter().map(|row| {
            let (shard, written) = (row.shard, self.write(&storage, row, progress.clone()));
            let failed = move || {
                format!("shard {shard} was not restored; empty the data directory before the next attempt")
            };
            async move { Ok((shard, written.await.with_context(failed)?)) }
        });
        let done = |(shard, claims): (u32, usize)| {
            (running, restored) = (running + claims, restored + 1);
            progress.say(&format!("shard {shard}: restored ({restored} of {})", data.len()));
        };
        run_all(write, done).await?;
        let record = Record::restored(id, self.now.0);
        record.save(world.disk.as_ref(), storage.dir.path()).context("cannot save the founding")?;
        current_map::save(world.disk.as_ref(), storage.dir.path(), &map).context("cannot save the map")?;
        storage.close().await?;
        Ok(running)
    }

    /// Checks that the configuration fits the backup; returns where the node is.
    fn check(&self, config: &Config) -> anyhow::Result<Site> {
        let (shards, dir) = (self.shards(), &config.node.data_dir);
        let founded = self.map.founded_shards();
        let split = if shards == founded {
            String::new()
        } else {
            format!(" at the founding, which split into {shards}")
        };
        ensure!(
            config.cluster.shards == founded,
            "cluster.shards: the backup has {founded} shards{split}; set it to {founded}"
        );
        ensure!(
            ClusterId(config.cluster_id()) != self.map.cluster,
            "cluster.id: a restored cluster needs a new id, so that no node of the old one can take part (`openssl rand \
             -hex 16` makes one)"
        );
        ensure!(
            config.storage.engine != Engine::Fjall || u64::from(shards) <= FJALL_REPLICAS_MAX,
            "storage.engine: one node holds at most {FJALL_REPLICAS_MAX} shards with fjall: restore with sled"
        );
        ensure!(
            config.cluster.protocol_version.is_none_or(|held| Addition::Gaps.is_in(held)),
            "cluster.protocol_version: a restored cluster has a gap, which earlier versions do not know; remove this setting"
        );
        ensure!(
            Place::from(dir.as_path()).is_empty()?,
            "node.data_dir: {} is not empty; a restore never overwrites data",
            dir.display()
        );
        let own = config.cluster.nodes.iter().find(|peer| peer.name == config.node.name);
        let own = own.context("cluster.nodes does not say where this node is")?;
        Ok(Site { zone: own.zone.clone(), peer_addr: own.peer.clone(), client_addr: own.client.clone() })
    }

    /// The work of writing one shard; it returns the number of running claims.
    fn write<P: RestoreProgress>(
        &self,
        storage: &Storage,
        row: &Row,
        progress: P,
    ) -> impl Future<Output = anyhow::Result<usize>> + Send + use<P> {
        let (log, records, backup) = (storage.log.clone(), storage.records.clone(), self.backup.clone());
        let (shard, seed, now) = (row.shard, row.lineage.seed, self.now);
        let founded = self.map.founded_shards();
        let slice = Slice::new(shard, self.shards()).ok();
        let mut saved = self.manifest.shards.iter().filter_map(|file| file.slice(founded));
        let source = slice.and_then(|slice| saved.find(|it| it.includes(slice)));
        let lag = source.and_then(|source| self.manifest.lag(source.shard(), now));
        async move {
            let seed = seed.context("a restored shard has a seed")?;
            let writer = blocking(|| SeedWriter::begin(&log, &records, shard, seed))?;
            let mut writer = writer.with_context(|| format!("shard {} exists already", shard_name(shard)))?;
            if shard != META_SHARD {
                let (slice, source) = slice.zip(source).context("the backup has no file with these keys")?;
                let chunks =
                    blocking(|| backup.chunks(source.shard(), move |bytes| progress.advance(bytes)))?;
                if slice.modulus() == founded {
                    writer.copy(chunks).await?;
                    writer.set_split(ShardSplit::default());
                } else {
                    writer.copy_part(source.shard(), slice, chunks).await?;
                    writer.set_split(ShardSplit::of_whole(slice));
                }
            }
            if let Some(lag) = lag {
                writer.undo_lag(lag).await?;
            }
            Ok(writer.finish(Some(now.as_log_time())).await?)
        }
    }
}
