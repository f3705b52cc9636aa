//! The records of an archive in a temporary directory, which no node can serve: for a drill, and for a merge.
//!
//! Contract: calls block, on a thread of a runtime's blocking pool. The directory is private, since its results are clear, and is
//! deleted when this is dropped.

use super::{Backup, Manifest, ShardFile, shard_file};
use anyhow::{Context as _, anyhow};
use hapax_core::split::Slice;
use hapax_core::{Address, META_SHARD};
use hapax_host::env::Env;
use hapax_raft::base::config::FJALL_REPLICAS_MAX;
use hapax_store::disk::RealDisk;
use hapax_store::log::GroupId;
use hapax_store::records::{
    EngineConfig, EngineKind, PageSize, RecordConfig, RecordStore, ScanPage, ShardRecords,
};
use hapax_wire::client::archive::Row;
use std::io::{self, BufRead};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::Arc;
use std::{fs, thread};
use tokio::runtime::Handle;

const PAGE: PageSize = PageSize { rows: 512, bytes: 8 << 20 };

/// The records of a backup after its changes.
pub struct Scratch {
    shards: Vec<(Slice, Arc<ShardRecords>)>,
    /// The records of a live cluster that the archive lacks, as far as is known.
    differing: Arc<ShardRecords>,
    _store: Store,
}

/// A record store with its writer.
struct Store {
    store: RecordStore,
    writer: Option<thread::JoinHandle<()>>,
    _dir: tempfile::TempDir,
}

/// Where a read of all records has come to.
#[derive(Clone, Debug, Default)]
pub struct ScratchCursor {
    shard: usize,
    after: Option<Vec<u8>>,
}

impl Store {
    fn open(parent: &Path, shards: usize) -> anyhow::Result<Self> {
        let private = fs::Permissions::from_mode(0o700);
        let dir =
            tempfile::Builder::new().prefix("hapax-scratch-").permissions(private).tempdir_in(parent)?;
        let kind = if shards as u64 <= FJALL_REPLICAS_MAX { EngineKind::Fjall } else { EngineKind::Sled };
        let engine = EngineConfig { windows: None, ..EngineConfig::default() };
        let config = RecordConfig { kind, engine, ..RecordConfig::default() };
        let (store, writer) = RecordStore::open(Arc::new(RealDisk), dir.path(), config)?;

        // Its errors reach those who wait for it.
        let clock = Env::real().clock;
        let writer = thread::spawn(move || drop(writer.run_blocking(|| clock.boot_ms())));
        Ok(Self { store, writer: Some(writer), _dir: dir })
    }

    fn shard(&self, shard: u32) -> anyhow::Result<Arc<ShardRecords>> {
        Ok(self.store.shard_from(GroupId { shard, replica: 1 }, None)?)
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        self.store.close();
        let _ended = self.writer.take().map(thread::JoinHandle::join);
    }
}

impl Scratch {
    /// Verifies a backup, and restores it below `parent`.
    pub fn restore(
        backup: &Backup,
        manifest: &Manifest,
        founded: u32,
        parent: &Path,
    ) -> anyhow::Result<Self> {
        let failed = || format!("cannot write to {} (--scratch names another directory)", parent.display());
        let store = Store::open(parent, manifest.shards.len() + 1).with_context(failed)?;
        let mut shards = Vec::new();
        for file in &manifest.shards {
            backup.verify(file, drop)?;
            let (slice, records) =
                (file.slice(founded).context("a file has no slice")?, store.shard(file.shard)?);
            let mut sink = records.install()?;
            sink.take_part(file.shard, slice);
            for chunk in backup.chunks(file.shard, drop)? {
                sink.write(&chunk?).with_context(failed)?;
            }
            sink.finish().with_context(failed)?;
            shards.push((slice, records));
        }

        let scratch = Self { shards, differing: store.shard(META_SHARD)?, _store: store };
        if let Some(replay) = backup.replay() {
            for object in replay.objects()? {
                scratch.change(object?.0).with_context(failed)?;
            }
        }
        Ok(scratch)
    }

    fn change(&self, rows: Vec<Row>) -> anyhow::Result<()> {
        let mut by_shard = vec![Vec::new(); self.shards.len()];
        for row in rows {
            by_shard[self.place_of(&row.0)?].push(row);
        }
        self.shards.iter().zip(by_shard).try_for_each(|((_, records), rows)| overwrite(records, rows))
    }

    fn place_of(&self, address: &Address) -> anyhow::Result<usize> {
        let place = self.shards.iter().position(|(slice, _)| slice.contains(address));
        place.ok_or_else(|| anyhow!("the backup has no file for an address"))
    }

    /// The next records, without expiry applied; `None` after the last.
    pub fn page(&self, cursor: &mut ScratchCursor) -> anyhow::Result<Option<ScanPage>> {
        let Some((_, records)) = self.shards.get(cursor.shard) else { return Ok(None) };
        let (page, _) = records.scan_page(&[Vec::new()], cursor.after.as_deref(), PAGE)?;
        cursor.shard += usize::from(page.next.is_none());
        cursor.after = page.next.clone();
        Ok(Some(page))
    }

    /// Notes each record of a live shard's export that is not the same here.
    pub fn compare(&self, shard: u32, export: impl BufRead) -> anyhow::Result<ShardFile> {
        shard_file::verify(shard, shard_file::chunks(export, drop), &mut io::sink(), |time, rows| {
            let mut differing = Vec::new();
            for (address, live) in rows {
                let own = self.shards[self.place_of(&address)?].1.get(&address)?;
                if own.as_deref().and_then(|own| own.retained(time)).as_deref() != Some(&live) {
                    differing.push((address, Some(live)));
                }
            }
            overwrite(&self.differing, differing)
        })
    }

    /// Forgets the differences at these addresses: they have changed since the restore.
    pub fn excuse(&self, later: Vec<Row>) -> anyhow::Result<()> {
        overwrite(&self.differing, later.into_iter().map(|(address, _)| (address, None)).collect())
    }

    /// How many records differ, and the first addresses.
    pub fn differences(&self, shown_max: usize) -> anyhow::Result<(u64, Vec<Address>)> {
        let (mut count, mut shown, mut after) = (0, Vec::new(), None);
        loop {
            let (page, _) = self.differing.scan_page(&[Vec::new()], after.as_deref(), PAGE)?;
            count += page.rows.len() as u64;
            shown.extend(page.rows.into_iter().map(|(address, _)| address).take(shown_max - shown.len()));
            after = page.next;
            if after.is_none() {
                return Ok((count, shown));
            }
        }
    }
}

fn overwrite(records: &ShardRecords, rows: Vec<Row>) -> anyhow::Result<()> {
    records.overwrite(rows)?;
    if records.is_backlogged() {
        Handle::current().block_on(records.flush())?;
    }
    Ok(())
}
