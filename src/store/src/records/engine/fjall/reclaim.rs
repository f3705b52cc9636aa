//! The compaction filter, through which every row of a merge passes.

use crate::codec::record::tombstone;
use crate::records::compaction::{self, Decision};
use crate::records::engine::floor::Floor;
use crate::records::engine::merges::{Merge, Merges};
use crate::records::engine::windows::head_key;
use fjall::compaction::filter::{self, CompactionFilter, Context, Factory, ItemAccessor};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

/// Creates the compaction filter of one keyspace.
pub(super) struct ReclaimFactory {
    pub(super) name: String,
    pub(super) floor: AssertUnwindSafe<Arc<Floor>>,
    pub(super) merges: AssertUnwindSafe<Arc<Merges>>,
}

impl Factory for ReclaimFactory {
    fn name(&self) -> &str {
        "reclaim"
    }

    fn make_filter(&self, _ctx: &Context) -> Box<dyn CompactionFilter> {
        Box::new(ReclaimFilter { floor: Arc::clone(&self.floor), merge: self.merges.begin(&self.name) })
    }
}

/// Reclaims ended records, and pauses the compaction while the disk has no room.
struct ReclaimFilter {
    floor: Arc<Floor>,
    merge: Merge,
}

impl CompactionFilter for ReclaimFilter {
    fn filter_item(&mut self, item: ItemAccessor<'_>, ctx: &Context) -> filter::CompactionFilterResult {
        let value = item.value()?;
        let key_bytes = item.key().len();
        let numbered = head_key::split(item.key()).map(|(_, address)| address);
        let judge = |has_room: bool| {
            // Its older versions have moved too, so none can reappear.
            if self.floor.has_moved(item.key()) {
                return (filter::Verdict::Destroy, 0);
            }
            let before = if has_room { self.floor.time() } else { self.floor.newest() };
            match compaction::decide(numbered.unwrap_or(item.key()), &value, before) {
                Decision::Keep => (filter::Verdict::Keep, key_bytes + value.len()),
                // A window may contain an older version of the row.
                Decision::Drop if let Some(address) = numbered => {
                    // The keys of one head are few, and must not hold up the merge that frees their results.
                    (
                        filter::Verdict::ReplaceValue(tombstone(address).into()),
                        if has_room { key_bytes } else { 0 },
                    )
                }
                // The levels below may contain older versions of the row.
                Decision::Drop => (filter::Verdict::Remove, if ctx.is_last_level { 0 } else { key_bytes }),
                Decision::Shrink(smaller) => {
                    let bytes = key_bytes + smaller.len();
                    (filter::Verdict::ReplaceValue(smaller.into()), bytes)
                }
            }
        };
        self.merge.write(judge).map_err(fjall::LsmError::Io)
    }

    fn finish(self: Box<Self>) {
        self.merge.finish();
    }
}
