//! How far the shards' log time was behind when a backup ended.
//!
//! Only the end counts: no restore comes before it, and a lag shrinks.

use hapax_core::{ClockLag, WallTime};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The lags of a backup's shards.
#[derive(Debug, Default, Deserialize, Serialize)]
pub struct ClockLags {
    /// When the last of them had been measured; ms since 1970, or 0 if the backup's release measured none.
    pub at_ms: u64,
    /// The shards whose log time was held, and by how much.
    pub held_ms: BTreeMap<u32, u64>,
}

impl super::Manifest {
    /// The lag that a restore at `now` must allow for in the file of this shard.
    pub(crate) fn lag(&self, shard: u32, now: WallTime) -> Option<ClockLag> {
        let at_ms = self.lags.at_ms.max(self.began_ms);
        match self.lags.held_ms.get(&shard) {
            Some(&ms) => Some(ClockLag::of(ms, WallTime(at_ms))),
            None => ClockLag::unnoticed(WallTime(at_ms), now),
        }
    }
}
