//! The writer's care for the node's memory.
//!
//! Contract: each step reads rows for at most one filter. A filter that does not answer goes first; of those that do, one
//! is rebuilt at a time, since it needs memory for two Bloom filters meanwhile.

use super::budget::Share;
use super::error::StoreError;
use super::filter::Wait;
use super::room::Room;
use super::shard::ShardRecords;
use super::store::Shared;
use std::sync::Arc;

/// Keeps every shard within its share, and continues the most urgent filter. Returns whether there may be more to do.
pub(super) fn step(shared: &Shared, shards: &[Arc<ShardRecords>], room: Room) -> Result<bool, StoreError> {
    let budget = &shared.budget;
    let memtables_bytes = shared.config.engine.memtable_bytes.saturating_mul(shards.len() as u64);
    let share = enforced(shared.share(), room, memtables_bytes.min(shared.config.memory_bytes as u64));
    shards.iter().try_for_each(|shard| shard.fit(share))?;
    budget.set_records(shards.iter().map(|shard| shard.filter_records()).fold(0, u64::saturating_add));
    let waits: Vec<_> = shards.iter().filter_map(|shard| Some((shard.filter_wait()?, shard))).collect();
    let is_short = waits.iter().any(|(wait, _)| *wait == Wait::Memory);
    match (budget.is_short(), is_short) {
        (false, true) => tracing::warn!(
            "a Bloom filter is full: claims of new keys read the disk more and more; raise storage.memory_bytes, see \
             docs/runbooks/filters-full.md"
        ),
        (true, false) => tracing::info!("no Bloom filter is full any more"),
        _ => {}
    }
    budget.set_short(is_short);
    let next = waits.iter().filter(|(wait, _)| *wait != Wait::Memory).min_by_key(|(wait, _)| *wait);
    Ok(next.inspect(|(_, shard)| shard.learn(shared.config.learn_rows)).is_some())
}

/// The share that is enforced now. A memtable that exceeds it becomes a table, and a failed write stops the engine. So
/// memtables stay as they are while the disk has no room for all of them.
fn enforced(share: Share, room: Room, memtables_bytes: u64) -> Share {
    let has_room = room.takes(usize::try_from(memtables_bytes).unwrap_or(usize::MAX));
    if has_room { share } else { Share { memtable_bytes: usize::MAX, ..share } }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memtables_become_tables_only_while_the_disk_has_room_for_them() {
        let share = Share { cache_bytes: 1, memtable_bytes: 2 };
        let with_free =
            |mib: u64| enforced(share, Room { reserve_bytes: 128 << 20, free_bytes: mib << 20 }, 48 << 20);
        assert_eq!(with_free(128), share);
        assert_eq!(with_free(2), Share { cache_bytes: 1, memtable_bytes: usize::MAX });
    }
}
