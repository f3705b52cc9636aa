//! The limits and intervals of the record store.

use super::engine::{EngineConfig, EngineKind};
use super::error::StoreError;
use crate::disk::SpaceNeeded;
use std::fmt;
use std::sync::Arc;

/// The callback for failures outside the writer, for example while a snapshot is being installed. The state of the disk
/// is then unknown, and the process must end.
#[derive(Clone)]
pub struct OnFatal(Arc<dyn Fn(&StoreError) + Send + Sync>);

impl OnFatal {
    /// Wraps a callback.
    #[must_use]
    pub fn new(hook: impl Fn(&StoreError) + Send + Sync + 'static) -> Self {
        Self(Arc::new(hook))
    }

    /// Calls the callback if `result` is an error.
    pub(super) fn check<T>(&self, result: Result<T, StoreError>) -> Result<T, StoreError> {
        if let Err(error) = &result {
            tracing::error!(%error, "the record store has failed");
            (self.0)(error);
        }
        result
    }
}

impl Default for OnFatal {
    fn default() -> Self {
        Self::new(|_| {})
    }
}

impl fmt::Debug for OnFatal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("OnFatal")
    }
}

/// The configuration of the record store. Memory sizes are estimates.
#[derive(Clone, Debug)]
pub struct RecordConfig {
    /// The storage engine.
    pub kind: EngineKind,
    /// The engine's limits.
    pub engine: EngineConfig,
    /// The maximum size of one shard's changes that the engine does not have yet; beyond it the shard is overfull,
    /// bytes.
    pub pending_bytes_max: usize,
    /// The same limit for all shards of the node together.
    pub node_pending_bytes_max: usize,
    /// The memory for the Bloom filters, caches and memtables of all shards together, bytes.
    pub memory_bytes: usize,
    /// The maximum size of one shard's cache, bytes.
    pub cache_bytes_max: usize,
    /// The number of records added to the filter in one step of its build.
    pub learn_rows: usize,
    /// A shard's changes are written once they reach this size, bytes: large batches become tables directly…
    pub batch_bytes: usize,
    /// …or once the oldest of them reaches this age, ms. A record that changes twice in between is written once; after
    /// a crash, changes of that period are replayed from the log.
    pub batch_ms: u64,
    /// The write interval of a shard whose position advances but whose records do not change, ms.
    pub idle_ms: u64,
    /// The engine is synced once this much has been written, bytes…
    pub sync_bytes: usize,
    /// …or once the oldest unsynced batch reaches this age, ms.
    pub sync_ms: u64,
    /// If the file system has less free space than this, the disk counts as full. Batches leave a quarter of it, because
    /// a failed write stops the engine; their changes wait in memory, and are in the log. 0 always writes. Must be less
    /// than the log's reserve, so that the log refuses first.
    pub reserve_bytes: u64,
    /// Through this the store reports how much its pending changes and the engine's next merge may write, so that other
    /// components keep it free.
    pub space_needed: SpaceNeeded,
    /// For engines that do not reclaim by themselves: the interval between two steps of the sweep, ms.
    pub sweep_ms: u64,
    /// The number of rows examined in one step of the sweep.
    pub sweep_rows: usize,
    /// Called when the disk fails outside the writer. Default: does nothing.
    pub fatal: OnFatal,
}

/// The batch size for sled: it does not benefit from large batches, and blocks views while it applies one.
const SLED_BATCH_BYTES: usize = 4 << 20;
const SLED_BATCH_MS: u64 = 500;

impl RecordConfig {
    /// The size of the next batch of a snapshot of which `received` bytes have come. With fjall each becomes a table: the rows
    /// are written once, and in syncs so small that the log on the same disk hardly waits. Batches grow, so that a large shard
    /// does not get too many tables. They take the memory of the memtable that they bypass, and no more: `memtable_bytes`.
    pub(crate) fn snapshot_batch_bytes(&self, received: usize, memtable_bytes: usize) -> usize {
        let (min, max) = (self.engine.table_bytes_min, memtable_bytes);
        match self.kind {
            EngineKind::Fjall if min <= max => (received / 128).clamp(min, max),
            _ => 0,
        }
    }

    /// The size in bytes and the age in ms at which a shard's changes are written: as configured, or less if the engine
    /// requires it.
    pub(crate) fn batch(&self) -> (usize, u64) {
        match self.kind {
            EngineKind::Sled => (self.batch_bytes.min(SLED_BATCH_BYTES), self.batch_ms.min(SLED_BATCH_MS)),
            EngineKind::Fjall | EngineKind::Memory(_) => (self.batch_bytes, self.batch_ms),
        }
    }
}

impl Default for RecordConfig {
    fn default() -> Self {
        Self {
            kind: EngineKind::Fjall,
            engine: EngineConfig::default(),
            pending_bytes_max: 96 << 20,
            node_pending_bytes_max: 512 << 20,
            memory_bytes: 1 << 30,
            cache_bytes_max: 8 << 20,
            learn_rows: 4_096,
            batch_bytes: 32 << 20,
            batch_ms: 4_000,
            idle_ms: 10_000,
            sync_bytes: 64 << 20,
            sync_ms: 1_000,
            reserve_bytes: 0,
            space_needed: SpaceNeeded::default(),
            sweep_ms: 200,
            sweep_rows: 500,
            fatal: OnFatal::default(),
        }
    }
}
