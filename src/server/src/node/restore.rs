//! Writes a data directory from a backup.
//!
//! Contract: nothing is written before the whole backup is verified, and only into an empty directory. The map comes
//! last, and a node refuses a directory with replicas but no map: a part of a backup is never served. Each restore is a
//! founding of its own. It outranks the cluster of its backup, which stops when they meet; of two restores of one backup, the first
//! continues.
//!
//! All shards get the narrowest slice that a file has, so a doubling that had begun is finished, and no split is under way.

use super::World;
use super::health::NodeHealth;
use super::storage::Storage;
use crate::backup::archive::Replay;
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
use std::collections::BTreeMap;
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
        bytes.fold(self.backup.replay().map_or(0, |replay| replay.bytes), u64::saturating_add)
    }

    /// How many data shards the new cluster has.
    fn shards(&self) -> u32 {
        let slices = self.manifest.shards.iter().filter_map(|file| file.slice(self.map.founded_shards()));
        slices.map(Slice::modulus).fold(self.backup.replay().map_or(0, |replay| replay.shards), u32::max)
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
        let epoch = self.backup.replay().map_or(epoch, |replay| epoch.max(replay.next_token.epoch()));
        let mut map =
            self.map.restored_with(self.shards(), ClusterId(config.cluster_id()), node, epoch, self.now)?;
        map.set_losses(Losses::restored(self.map.losses(), self.manifest.whole_until(), self.now));
        // The meta shard first: it is empty, so the directory has a replica at once.
        let (meta, data) = map.rows.split_last().context("the map has no shards")?;
        let failed = "empty the data directory before the next attempt";
        self.finish(META_SHARD, self.copy(&storage, meta, progress.clone()).await?).await?;

        let mut writers = BTreeMap::new();
        let copy = data.iter().map(|row| {
            let (shard, copied) = (row.shard, self.copy(&storage, row, progress.clone()));
            async move {
                Ok((
                    shard,
                    copied.await.with_context(|| format!("shard {shard} was not restored; {failed}"))?,
                ))
            }
        });
        run_all(copy, |(shard, writer)| {
            writers.insert(shard, writer);
            progress.say(&format!("shard {shard}: restored ({} of {})", writers.len(), data.len()));
        })
        .await?;

        if let Some(replay) = self.backup.replay() {
            progress.say(&format!("applying {} changes", replay.rows));
            self.change(&mut writers, replay, &progress)
                .await
                .with_context(|| format!("a change failed; {failed}"))?;
        }
        let mut running = 0;
        let finish = writers.into_iter().map(|(shard, writer)| self.finish(shard, writer));
        run_all(finish, |claims| running += claims).await.context(failed)?;

        let kept_ms = self.backup.replay().map_or(self.manifest.began_ms, |replay| replay.kept_ms);
        let record = Record::restored(id, self.now.0, kept_ms);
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
            ClusterId(config.cluster_id()) != self.map.cluster || config.region.is_none(),
            "cluster.id: a restored region needs a new id, so that no other region takes it for the old one (`openssl rand \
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

    /// The slice of a new shard, and that of the file which has its records.
    fn slices(&self, shard: u32) -> Option<(Slice, Slice)> {
        let slice = Slice::new(shard, self.shards()).ok()?;
        let mut saved = self.manifest.shards.iter().filter_map(|file| file.slice(self.map.founded_shards()));
        Some((slice, saved.find(|it| it.includes(slice))?))
    }

    /// The work of copying the records of one shard from their file.
    fn copy<P: RestoreProgress>(
        &self,
        storage: &Storage,
        row: &Row,
        progress: P,
    ) -> impl Future<Output = anyhow::Result<SeedWriter>> + Send + use<P> {
        let (log, records, backup) = (storage.log.clone(), storage.records.clone(), self.backup.clone());
        let (shard, seed) = (row.shard, row.lineage.seed);
        let founded = self.map.founded_shards();
        let slices = self.slices(shard);
        async move {
            let seed = seed.context("a restored shard has a seed")?;
            let writer = blocking(|| SeedWriter::begin(&log, &records, shard, seed))?;
            let mut writer = writer.with_context(|| format!("shard {} exists already", shard_name(shard)))?;
            if shard != META_SHARD {
                let (slice, source) = slices.context("the backup has no file with these keys")?;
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
            Ok(writer)
        }
    }

    /// Applies the changes of an archive, in one pass for all shards.
    async fn change(
        &self,
        writers: &mut BTreeMap<u32, SeedWriter>,
        replay: &Replay,
        progress: &impl RestoreProgress,
    ) -> anyhow::Result<()> {
        let (shards, mut objects) = (self.shards(), blocking(|| replay.objects())?);
        while let Some((rows, bytes)) = blocking(|| objects.next()).transpose()? {
            let mut by_shard: BTreeMap<u32, Vec<_>> = BTreeMap::new();
            rows.into_iter().for_each(|row| by_shard.entry(row.0.shard(shards)).or_default().push(row));
            for (shard, rows) in by_shard {
                writers.get_mut(&shard).context("a change has no shard")?.change(rows).await?;
            }
            progress.advance(bytes);
        }

        for (shard, writer) in writers {
            self.slices(*shard)
                .and_then(|(slice, _)| replay.summary(slice))
                .inspect(|it| writer.summarise(it));
        }
        Ok(())
    }

    /// The work of making a shard a group of its own; it returns the number of running claims.
    fn finish(
        &self,
        shard: u32,
        mut writer: SeedWriter,
    ) -> impl Future<Output = anyhow::Result<usize>> + Send + use<> {
        // After changes, the manifest has a lag for each new shard.
        let has_changes = self.backup.replay().is_some_and(|replay| replay.shards > 0);
        let source = self.slices(shard).map(|(_, source)| if has_changes { shard } else { source.shard() });
        let (lag, now) = (source.and_then(|source| self.manifest.lag(source, self.now)), self.now);
        async move {
            if let Some(lag) = lag {
                writer.undo_lag(lag).await?;
            }
            Ok(writer.finish(Some(now.as_log_time())).await?)
        }
    }
}
