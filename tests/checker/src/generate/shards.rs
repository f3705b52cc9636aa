//! The logs and clocks of the generated shards, and how they split. The number of an address is its hash.

use super::Rng;
use std::collections::VecDeque;

/// Log time when the run begins.
pub(super) const EPOCH_MS: u64 = 1_700_000_000_000;

#[derive(Debug)]
pub(super) struct Shard {
    pub(super) index: u64,
    pub(super) time_ms: u64,
    /// The last entries' index and log time.
    pub(super) recent: VecDeque<(u64, u64)>,
    modulus: u32,
    /// In entries.
    lift: u64,
    /// How far its clock is behind real time.
    lag_ms: u64,
}

impl Shard {
    pub(super) fn founded(modulus: u32) -> Self {
        Self { index: 7, time_ms: EPOCH_MS + 1000, recent: VecDeque::new(), modulus, lift: 0, lag_ms: 0 }
    }

    pub(super) fn stamp_ms(&self, now_us: u64) -> u64 {
        self.time_ms.max(EPOCH_MS + now_us / 1000 - self.lag_ms)
    }

    /// Begins the next entry.
    pub(super) fn append(&mut self, now_us: u64) {
        self.index += 1;
        self.time_ms = self.stamp_ms(now_us);
        self.recent.push_back((self.index, self.time_ms));
        if self.recent.len() > 32 {
            self.recent.pop_front();
        }
    }

    /// The token of a command of the last entry.
    pub(super) fn token(&self, position: u32) -> u64 {
        (self.index + self.lift) << 12 | u64::from(position)
    }
}

/// The shard that owns an address.
pub(super) fn owner(shards: &[Shard], key: u32) -> u32 {
    (0..).zip(shards).find(|(number, shard)| key % shard.modulus == *number).map_or(0, |(number, _)| number)
}

/// Splits the first of the widest shards.
pub(super) fn split(shards: &mut Vec<Shard>, now_us: u64, rng: &mut Rng) {
    let Some(parent) = shards.iter_mut().min_by_key(|shard| shard.modulus) else { return };
    parent.append(now_us);
    parent.modulus *= 2;

    let index = rng.between(2, 2 * parent.index);
    let child = Shard {
        index,
        time_ms: parent.time_ms,
        recent: VecDeque::new(),
        modulus: parent.modulus,
        lift: (parent.index + parent.lift + 1).saturating_sub(index),
        lag_ms: parent.lag_ms + rng.below(20),
    };
    shards.push(child);
}
