//! Free space that the record store is about to use.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Free space, in bytes, that the record store is about to use and other components must leave free. Clones share the
/// value.
#[derive(Clone, Debug, Default)]
pub struct SpaceNeeded(Arc<Parts>);

#[derive(Debug, Default)]
struct Parts {
    merge_bytes: AtomicU64,
    batch_bytes: AtomicU64,
}

impl SpaceNeeded {
    /// Sets what the next merge needs.
    pub fn set_merge(&self, bytes: u64) {
        self.0.merge_bytes.store(bytes, Ordering::Relaxed);
    }

    /// What the next merge needs.
    #[must_use]
    pub fn merge_bytes(&self) -> u64 {
        self.0.merge_bytes.load(Ordering::Relaxed)
    }

    /// Replaces what one shard needs to write its pending changes.
    pub fn replace_batch(&self, old_bytes: u64, new_bytes: u64) {
        self.0.batch_bytes.fetch_add(new_bytes.wrapping_sub(old_bytes), Ordering::Relaxed);
    }

    /// What the next merge and the pending changes of all shards need together.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.merge_bytes().saturating_add(self.0.batch_bytes.load(Ordering::Relaxed))
    }
}
