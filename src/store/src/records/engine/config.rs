//! The sizes of an engine's cache, memtables, tables and journals.

use super::WindowConfig;

/// Memory and disk limits of an engine.
#[derive(Clone, Debug)]
pub struct EngineConfig {
    /// The cache of blocks read, for all shards together, bytes.
    pub block_cache_bytes: u64,
    /// The maximum size of one shard's memtable before it is flushed, bytes (fjall).
    pub memtable_bytes: u64,
    /// A batch of at least about this many bytes becomes a table of its own, bypassing journal and memtable (fjall).
    /// Must be larger than a chunk of a snapshot, because many chunks are written one after another.
    pub table_bytes_min: usize,
    /// The size of the tables that a merge writes, and a sixteenth of the size of the first merged level (fjall). A space
    /// keeps the size with which it was created.
    pub merged_table_bytes: u64,
    /// The size of all journals together, bytes, at least 64 MiB (fjall).
    pub journal_bytes: u64,
    /// The number of threads that flush and compact, beside one that only compacts (fjall). With 0 neither happens, for
    /// opening a store only to inspect it.
    pub worker_threads: usize,
    /// The number of tables whose files are kept open (fjall).
    pub open_files: usize,
    /// How old rows are sealed (fjall). With `None`, a space without windows gets none, and is written as releases before
    /// 0.3.0 read it; one that has them is used, but not rewritten.
    pub windows: Option<WindowConfig>,
}

impl Default for EngineConfig {
    fn default() -> Self {
        Self {
            block_cache_bytes: 64 << 20,
            memtable_bytes: 16 << 20,
            table_bytes_min: 4 << 20,
            merged_table_bytes: 32 << 20,
            journal_bytes: 128 << 20,
            worker_threads: 2,
            open_files: 900,
            windows: Some(WindowConfig::default()),
        }
    }
}
