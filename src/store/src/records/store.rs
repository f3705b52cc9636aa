//! The record store of a node: one engine for all shard replicas.
//!
//! Its directory contains `marks` (the durable positions, see `durable_positions`), `opening` while it is being opened
//! (see `crash_loop`), the engine's own directory, and engines that were set aside (see `removal`). The engine has one
//! space for each replica and generation, and the space `catalog` with the active generation of each replica. To
//! replace a shard, a space of the next generation is filled and synced, and then the catalog row is changed: a crash
//! leaves either the old or the new shard.

use super::budget::{Budget, Share};
use super::catalog::{Catalog, space_name};
use super::config::RecordConfig;
use super::crash_loop::CrashLoop;
use super::durable_positions::{DurablePosition, DurablePositions, REPLICAS_MAX};
use super::engine::{EngineKind, Merges, RecordEngine, open_engine_within};
use super::error::StoreError;
use super::removal::{Replacement, WholeLog};
use super::room::{self, Room};
use super::salvage;
use super::shard::ShardRecords;
use super::signal::Signal;
use super::unreadable::check_note;
use super::writer::RecordWriter;
use crate::disk::Disk;
use crate::log::{GroupId, LogPosition};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

/// The record store of a node. Clones share it.
#[derive(Clone, Debug)]
pub struct RecordStore {
    pub(super) shared: Arc<Shared>,
    pub(super) shards: OpenShards,
}

/// The open shards. Held by the store and its writer; the shards themselves only hold [`Shared`].
pub(super) type OpenShards = Arc<Mutex<BTreeMap<GroupId, Arc<ShardRecords>>>>;

/// The state shared by the store, its shards and its writer.
#[derive(Debug)]
pub(super) struct Shared {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) dir: PathBuf,
    pub(super) config: RecordConfig,
    pub(super) engine: Arc<dyn RecordEngine>,
    pub(super) merges: Arc<Merges>,
    pub(super) signal: Signal,
    pub(super) durable_positions: Mutex<DurablePositions>,
    pub(super) closing: AtomicBool,
    /// The size of the engine, as the writer has last measured it.
    pub(super) size_bytes: AtomicU64,
    /// Held while a replica is compacted.
    pub(super) compacting: Mutex<()>,
    pub(super) catalog: Catalog,
    pub(super) lags: Lags,
    pub(super) budget: Arc<Budget>,
}

/// How far the engine lags behind, over all open shards.
#[derive(Debug, Default)]
pub(super) struct Lags {
    pub(super) bytes: AtomicUsize,
    pub(super) shards: AtomicUsize,
}

impl RecordStore {
    /// Opens or creates the store in `dir`, and returns its writer, which the caller must run.
    ///
    /// # Errors
    /// [`StoreError::Damaged`] if the engine cannot be opened: the records must be restored from the log or from peers,
    /// and are kept until then (see [`RecordStore::set_aside`]). [`StoreError::Version`] if another version of the
    /// program wrote them, [`StoreError::Io`] on a disk error; nothing has been changed then.
    pub fn open(
        disk: Arc<dyn Disk>,
        dir: &Path,
        config: RecordConfig,
    ) -> Result<(Self, RecordWriter), StoreError> {
        let failed = |error| StoreError::io("create the store's directory", error);
        disk.create_dir(dir).map_err(failed)?;
        if let Some(parent) = dir.parent() {
            disk.sync_dir(parent).map_err(failed)?;
        }
        if !matches!(config.kind, EngineKind::Memory(_)) {
            salvage::remove_copy(dir, &config.kind)?;
        }
        check_note(disk.as_ref(), dir, &config.kind)?;
        let durable_positions = DurablePositions::open(Arc::clone(&disk), dir)?;
        let attempts = CrashLoop::new(disk.as_ref(), dir);
        attempts.begin()?;
        let merges = Arc::new(merges_of(&disk, dir, &config));
        let (path, needed) = (engine_dir(dir, &config.kind), durable_positions.spaces());
        let budget = Budget::new(config.memory_bytes);
        let opened =
            open_engine_within(&config.kind, &path, &config.engine, &merges, &needed, Arc::clone(&budget))
                .and_then(|engine| Ok((Catalog::open(engine.as_ref())?, engine)));
        attempts.end()?;
        let ((catalog, leftovers), engine) = opened?;
        let shared = Arc::new(Shared {
            disk: Arc::clone(&disk),
            dir: dir.to_owned(),
            budget,
            config,
            engine,
            merges,
            signal: Signal::default(),
            durable_positions: Mutex::new(durable_positions),
            closing: AtomicBool::new(false),
            size_bytes: AtomicU64::new(0),
            compacting: Mutex::default(),
            catalog,
            lags: Lags::default(),
        });
        shared.drop_leftovers(leftovers);
        let shards = OpenShards::default();
        let writer = RecordWriter::new(Arc::clone(&shared), Arc::clone(&shards));
        Ok((Self { shared, shards }, writer))
    }

    /// The number of consecutive openings before now that never finished, because the process was killed, or aborted by
    /// the engine. That is not damage, but if it keeps happening and the records are available elsewhere, a new engine
    /// may help.
    ///
    /// # Errors
    /// [`StoreError::Io`] on a disk error.
    pub fn unfinished_openings(disk: &dyn Disk, dir: &Path) -> Result<u64, StoreError> {
        CrashLoop::new(disk, dir).earlier()
    }

    /// The records of a replica according to the engine; empty if it has none. Returns the same handle each time.
    ///
    /// # Errors
    /// [`StoreError::Damaged`] if they must be replaced, also if the engine silently reopened before the durable
    /// position.
    pub fn shard(&self, id: GroupId) -> Result<Arc<ShardRecords>, StoreError> {
        let durable = self.shared.durable_positions.lock().get(id).map(|durable| durable.position);
        self.shard_from(id, durable)
    }

    /// Like [`RecordStore::shard`], if the log still has everything after `needed`: the engine may then have lost later
    /// batches.
    ///
    /// # Errors
    /// [`StoreError::Damaged`] if the records are unreadable or do not reach `needed`.
    pub fn shard_from(
        &self,
        id: GroupId,
        needed: Option<LogPosition>,
    ) -> Result<Arc<ShardRecords>, StoreError> {
        let mut shards = self.shards.lock();
        let shard = match shards.get(&id).filter(|shard| shard.counts()) {
            Some(shard) => Arc::clone(shard),
            None => self.open_shard(id, &shards)?,
        };
        let reached = shard.applied().position.map(|position| position.index);
        if let Some(needed) = needed.map(|needed| needed.index).filter(|needed| reached < Some(*needed)) {
            let reached =
                reached.map_or_else(|| "are missing".to_owned(), |index| format!("end at index {index}"));
            let reason = format!("they {reached}, but its log starts after {needed}");
            return Err(StoreError::damaged("a shard's records", reason));
        }
        if shards.insert(id, Arc::clone(&shard)).is_none() {
            self.shared.signal.ring();
        }
        Ok(shard)
    }

    fn open_shard(
        &self,
        id: GroupId,
        shards: &BTreeMap<GroupId, Arc<ShardRecords>>,
    ) -> Result<Arc<ShardRecords>, StoreError> {
        self.check_open(id, shards)?;
        let generation = match self.shared.catalog.get(id) {
            Some(generation) => generation,
            None => self.begin(id)?,
        };
        let space = self.shared.engine.space(&space_name((id, generation)))?;
        // A position of an earlier generation does not apply: the crash happened between the switch and the update of
        // the position.
        let durable =
            self.shared.durable_positions.lock().get(id).filter(|durable| durable.generation == generation);
        let durable = durable.map(|durable| durable.position);
        Ok(Arc::new(ShardRecords::open(Arc::clone(&self.shared), id, space, generation, durable)?))
    }

    fn check_open(
        &self,
        id: GroupId,
        shards: &BTreeMap<GroupId, Arc<ShardRecords>>,
    ) -> Result<(), StoreError> {
        if self.shared.closing.load(Ordering::Acquire) {
            return Err(StoreError::Closed);
        }
        if shards.len() >= REPLICAS_MAX && !shards.contains_key(&id) {
            return Err(StoreError::io("open a shard", "too many replicas on this node"));
        }
        Ok(())
    }

    /// Creates the first generation of a replica, and makes it active.
    fn begin(&self, id: GroupId) -> Result<u64, StoreError> {
        let generation = self.shared.fresh(id)?.generation;
        let replaced = self.shared.let_count((id, generation), &Replacement::New, None)?;
        self.shared.drop_replaced(replaced);
        Ok(generation)
    }

    /// Replaces a replica's records with an empty space, to be refilled from its log.
    ///
    /// # Errors
    /// Any error of the engine; a crash leaves either the old state or an empty one.
    pub fn begin_again(&self, whole: &WholeLog) -> Result<(), StoreError> {
        let shard = self.replaceable(whole.id())?;
        shard.replace(self.shared.fresh(whole.id())?, &Replacement::Log(whole))
    }

    /// A handle for installing a snapshot for a replica whose records are unusable. They stay active until a complete
    /// snapshot replaces them.
    ///
    /// # Errors
    /// Any error of the engine.
    pub fn replaceable(&self, id: GroupId) -> Result<Arc<ShardRecords>, StoreError> {
        let mut shards = self.shards.lock();
        if let Some(shard) = shards.get(&id) {
            return Ok(Arc::clone(shard));
        }
        self.check_open(id, &shards)?;
        let fresh = self.shared.fresh(id)?;
        let shard = ShardRecords::open(Arc::clone(&self.shared), id, fresh.space, fresh.generation, None)?;
        let shard = Arc::new(shard);
        shards.insert(id, Arc::clone(&shard));
        Ok(shard)
    }

    /// Removes a replica that this node no longer has.
    ///
    /// # Errors
    /// Any error of the engine.
    pub fn remove(&self, id: GroupId) -> Result<(), StoreError> {
        let shard = self.shards.lock().remove(&id);
        if let Some(shard) = shard {
            shard.fail(&StoreError::Closed);
        }
        self.shared.drop_replica(id)
    }

    /// The replicas that have records in this store.
    #[must_use]
    pub fn replicas(&self) -> Vec<GroupId> {
        self.shared.catalog.replicas()
    }

    /// Bytes on disk, for metrics. May read the disk: not for a hot path.
    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        self.shared.engine.size_bytes()
    }

    /// The same as of about a second ago. It never waits: measuring takes a lock that the engine holds while it syncs.
    #[must_use]
    pub fn last_size_bytes(&self) -> u64 {
        self.shared.size_bytes.load(Ordering::Relaxed)
    }

    /// Removes the rows that the engine's journal still holds from the disk, once they are in tables. Blocks while it writes
    /// 64 MB; does nothing while disk space is low.
    ///
    /// # Errors
    /// Any error of the engine; the process must end.
    pub fn renew_journal(&self) -> Result<(), StoreError> {
        self.shared.check_fatal(self.shared.engine.renew_journal())
    }

    /// Asks the writer to write and sync everything applied so far, and to end.
    pub fn close(&self) {
        self.shared.closing.store(true, Ordering::Release);
        self.shared.signal.ring();
    }
}

/// The merges of a store's engine, which leave enough disk space for the writer.
fn merges_of(disk: &Arc<dyn Disk>, dir: &Path, config: &RecordConfig) -> Merges {
    let (disk, dir) = (Arc::clone(disk), dir.to_owned());
    // If the free space cannot be measured, it counts as sufficient.
    let free_bytes = move || disk.free_bytes(&dir).unwrap_or(u64::MAX);
    Merges::new(Box::new(free_bytes), room::left_by_merges(config.reserve_bytes), config.space_needed.clone())
}

/// The directory of an engine's files.
pub(super) fn engine_dir(dir: &Path, kind: &EngineKind) -> PathBuf {
    dir.join(match kind {
        EngineKind::Fjall => "fjall",
        EngineKind::Sled => "sled",
        EngineKind::Memory(_) => "memory",
    })
}

impl Shared {
    /// What each open shard may use beside its filter.
    pub(super) fn share(&self) -> Share {
        let Share { cache_bytes, memtable_bytes } =
            self.budget.share(self.lags.shards.load(Ordering::Relaxed));
        let memtable_bytes_max = usize::try_from(self.config.engine.memtable_bytes).unwrap_or(usize::MAX);
        Share {
            cache_bytes: cache_bytes.min(self.config.cache_bytes_max),
            memtable_bytes: memtable_bytes.min(memtable_bytes_max),
        }
    }

    /// Whether the disk has this much free space.
    pub(super) fn has_free(&self, bytes: u64) -> bool {
        self.disk.free_bytes(&self.dir).is_ok_and(|free| free >= bytes)
    }

    /// Whether the whole reserve is free in addition to what the next merge may write: either one of the active
    /// records, or one of `merge_bytes`.
    pub(super) fn has_room_for_merges(&self, merge_bytes: u64) -> bool {
        let Room { reserve_bytes, free_bytes } = self.room();
        free_bytes >= reserve_bytes.saturating_add(merge_bytes.max(self.config.space_needed.merge_bytes()))
    }

    /// The space available for writes.
    pub(super) fn room(&self) -> Room {
        let reserve_bytes = self.config.reserve_bytes;
        let free_bytes = if reserve_bytes == 0 { None } else { self.disk.free_bytes(&self.dir).ok() };
        Room { reserve_bytes, free_bytes: free_bytes.unwrap_or(u64::MAX) }
    }

    /// Records positions that a sync has made durable, except for replicas that have been replaced since they were
    /// written.
    pub(super) fn update_durable_positions(
        &self,
        positions: &[(GroupId, DurablePosition)],
    ) -> Result<(), StoreError> {
        let mut file = self.durable_positions.lock();
        let counts =
            |(id, durable): &&(GroupId, DurablePosition)| self.catalog.counts((*id, durable.generation));
        let current: Vec<_> =
            positions.iter().filter(counts).map(|(id, durable)| (*id, Some(*durable))).collect();
        file.update(&current)
    }
}
