//! Limits a node's concurrent reads from its engine.
//!
//! Contract: a read holds one permit of its node and one of its shard, and waits for the shard's first. A shard whose
//! reads hang thus keeps only its share from the others, however often its replica is restarted.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Concurrent reads of a node, one thread each: enough to keep a disk busy.
const NODE_READS_MAX: usize = 16;
/// The bounds of a shard's share. Few shards get more each, since together they must keep the disk busy.
const SHARD_READS_MIN: usize = 4;
const SHARD_READS_MAX: usize = 12;

/// The permits of a node.
#[derive(Debug)]
pub struct ReadPermits {
    node: Arc<Semaphore>,
    shares: Mutex<Shares>,
}

#[derive(Debug)]
struct Shares {
    /// What each shard should have.
    size: usize,
    /// The permits of each shard, and how many there are.
    shards: BTreeMap<u32, (Arc<Semaphore>, usize)>,
}

fn share_among(shards: u32) -> usize {
    let even = NODE_READS_MAX / usize::try_from(shards).unwrap_or(usize::MAX).max(1);
    even.clamp(SHARD_READS_MIN, SHARD_READS_MAX)
}

/// The permits that one shard may take.
#[derive(Debug)]
pub struct ShardReadPermits {
    node: Arc<Semaphore>,
    shard: Arc<Semaphore>,
}

/// Allows one read until it is dropped.
#[derive(Debug)]
pub struct ReadPermit {
    _shard: OwnedSemaphorePermit,
    _node: OwnedSemaphorePermit,
}

impl ReadPermits {
    /// For a node of a cluster with this many data shards.
    #[must_use]
    pub fn new(shards: u32) -> Self {
        let shares = Shares { size: share_among(shards), shards: BTreeMap::new() };
        Self { node: Arc::new(Semaphore::new(NODE_READS_MAX)), shares: Mutex::new(shares) }
    }

    /// Follows the number of data shards. Permits that are in use are taken away by a later call.
    pub fn set_shards(&self, shards: u32) {
        let mut shares = self.shares.lock();
        let size = share_among(shards);
        shares.size = size;
        for (permits, count) in shares.shards.values_mut() {
            permits.add_permits(size.saturating_sub(*count));
            *count = size.max(*count) - permits.forget_permits(count.saturating_sub(size));
        }
    }

    /// The permits of a shard.
    #[must_use]
    pub fn of_shard(&self, shard: u32) -> ShardReadPermits {
        let mut shares = self.shares.lock();
        let size = shares.size;
        let (shard, _) = shares.shards.entry(shard).or_insert_with(|| (Arc::new(Semaphore::new(size)), size));
        ShardReadPermits { node: Arc::clone(&self.node), shard: Arc::clone(shard) }
    }
}

impl ShardReadPermits {
    /// Waits for a permit.
    pub async fn acquire(&self) -> Option<ReadPermit> {
        let shard = Arc::clone(&self.shard).acquire_owned().await.ok()?;
        Some(ReadPermit { _shard: shard, _node: Arc::clone(&self.node).acquire_owned().await.ok()? })
    }

    /// A permit, if one is free now.
    #[must_use]
    pub fn try_acquire(&self) -> Option<ReadPermit> {
        let shard = Arc::clone(&self.shard).try_acquire_owned().ok()?;
        Some(ReadPermit { _shard: shard, _node: Arc::clone(&self.node).try_acquire_owned().ok()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;

    fn take_all(permits: &ShardReadPermits) -> Vec<ReadPermit> {
        std::iter::from_fn(|| permits.try_acquire()).collect()
    }

    #[test]
    fn a_shard_whose_reads_hang_leaves_permits_for_the_others() {
        for (shards, share) in [(1, 12), (2, 8), (16, 4), (1_024, 4)] {
            let node = ReadPermits::new(shards);
            let stuck = take_all(&node.of_shard(0));
            assert_eq!(stuck.len(), share);
            let restarted = node.of_shard(0);
            let mut waiting: Vec<_> = (0..NODE_READS_MAX).map(|_| Box::pin(restarted.acquire())).collect();
            assert!(waiting.iter_mut().all(|read| read.now_or_never().is_none()));
            assert_eq!(take_all(&node.of_shard(1)).len(), share.min(NODE_READS_MAX - share));
        }
    }

    #[test]
    fn a_share_follows_the_number_of_shards() {
        let node = ReadPermits::new(1);
        let first = node.of_shard(0);
        let taken = take_all(&first);
        node.set_shards(2);
        drop(taken);

        for (shards, share) in [(4, 4), (2, 8)] {
            node.set_shards(shards);
            assert_eq!([take_all(&first).len(), take_all(&node.of_shard(1)).len()], [share; 2]);
        }
    }

    #[test]
    fn all_shards_together_stay_within_the_limit_of_the_node() {
        let node = ReadPermits::new(16);
        let taken: Vec<_> = (0..16).flat_map(|shard| take_all(&node.of_shard(shard))).collect();
        assert_eq!(taken.len(), NODE_READS_MAX);
    }
}
