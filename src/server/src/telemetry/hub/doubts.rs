//! The claims in doubt by pair, in the shards that this node leads.
//!
//! Contract: a shard applies nothing while its index is read. So a long reading is used again, for a time that grows with
//! its length: however often it is asked for, reading takes a small part of the shard's time.

use crate::telemetry::report::{Doubts, Pair};
use hapax_cluster::node::Node;
use hapax_core::{Address, LogTime, META_SHARD};
use hapax_raft::shard::replica::Replica;
use hapax_raft::status::group_stats;
use hapax_wire::status::ShardRole;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A reading is used again for 1 ms for each so many counts in it: there is one for each pair and shard.
const COUNTS_PER_MS: u64 = 100;

/// The claims in doubt of one pair, by shard.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PairDoubts {
    pub(crate) pair: Pair,
    /// The shard, its claims, since when the oldest is in doubt, and for how long, ms.
    pub(crate) shards: Vec<(u32, u64, u64, u64)>,
}

impl PairDoubts {
    /// The sum over the shards that count; `None` if there is none.
    pub(crate) fn sum(&self, counts: impl Fn(u32) -> bool) -> Option<Doubts> {
        let shards = self.shards.iter().filter(|it| counts(it.0));
        let &(_, _, oldest_since_ms, oldest_age_ms) = shards.clone().max_by_key(|it| it.3)?;
        let claims = shards.map(|it| it.1).sum();
        Some(Doubts { pair: self.pair.clone(), claims, oldest_since_ms, oldest_age_ms })
    }
}

/// The sums over all shards.
pub(super) fn sums(doubts: &[PairDoubts]) -> Vec<Doubts> {
    doubts.iter().filter_map(|it| it.sum(|_| true)).collect()
}

/// Reads the indexes, one caller at a time.
#[derive(Default)]
pub(super) struct Scanner(Mutex<Reading>);

#[derive(Default)]
struct Reading {
    shards: Vec<u32>,
    until_ms: u64,
    doubts: Arc<[PairDoubts]>,
}

impl Scanner {
    /// The pairs with claims in doubt, the one with the oldest first.
    pub(super) fn read(&self, node: &Node) -> Arc<[PairDoubts]> {
        let context = node.context();
        let in_doubt = |replica: Arc<Replica>| {
            replica.state().lead()?;
            let stats = group_stats(context, &replica);
            let (status, behind_ms) = (stats.status, stats.behind_ms.unwrap_or(0));
            let counts =
                status.role == ShardRole::Leader && status.shard != META_SHARD && status.in_doubt > 0;
            counts.then(|| (replica, status.time.after(behind_ms)))
        };
        let led: Vec<_> = node.replicas().running().into_iter().filter_map(in_doubt).collect();
        let shards: Vec<u32> = led.iter().map(|(replica, _)| replica.placement().shard).collect();
        let mut last = self.0.lock();
        if last.shards != shards || context.env.clock.boot_ms() >= last.until_ms {
            let doubts = scan(&led);
            let counts: u64 = doubts.iter().map(|it| it.shards.len() as u64).sum();
            let until_ms = context.env.clock.boot_ms() + counts / COUNTS_PER_MS;
            *last = Reading { shards, until_ms, doubts: doubts.into() };
        }
        Arc::clone(&last.doubts)
    }
}

fn scan(led: &[(Arc<Replica>, LogTime)]) -> Vec<PairDoubts> {
    let mut pairs = BTreeMap::<Vec<u8>, Vec<(u32, u64, u64, u64)>>::new();
    for (replica, now) in led {
        let shard = replica.placement().shard;
        replica.state().records.doubts_by_pair(*now, |pair, claims, since| {
            let of_shard = (shard, claims as u64, since.0, now.0.saturating_sub(since.0));
            pairs.entry(pair.to_vec()).or_default().push(of_shard);
        });
    }
    let named = pairs.into_iter().filter_map(|(bytes, shards)| {
        let (tenant, operation) = Address::pair_of(&bytes)?;
        Some(PairDoubts { pair: Pair { tenant: tenant.to_owned(), operation: operation.to_owned() }, shards })
    });
    let mut doubts: Vec<PairDoubts> = named.collect();
    doubts.sort_by_cached_key(|it| std::cmp::Reverse(it.shards.iter().map(|it| it.3).max()));
    doubts
}
