//! The writer's care for the node's memory.
//!
//! Contract: each step reads rows for at most one filter. A filter that does not answer goes first; of those that do, one
//! is rebuilt at a time, since it needs memory for two Bloom filters meanwhile.

use super::error::StoreError;
use super::filter::Wait;
use super::shard::ShardRecords;
use super::store::Shared;
use std::sync::Arc;

/// Keeps every shard within its share, and continues the most urgent filter. Returns whether there may be more to do.
pub(super) fn step(shared: &Shared, shards: &[Arc<ShardRecords>]) -> Result<bool, StoreError> {
    let (budget, share) = (&shared.budget, shared.share());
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
