//! The settings of a cluster that change at run time.

use super::{MapError, rule};
use bincode::{Decode, Encode};

const MIB: u64 = 1 << 20;

/// The settings that apply to all nodes and shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Settings {
    /// How many replicas a shard should have.
    pub replication: u8,
    /// How long a node may be silent before its replicas are rebuilt on other nodes, ms.
    pub lost_after_ms: u64,
    /// How many replicas a node receives at a time, and how many it gives away.
    pub moves: u8,
    /// How many bytes of snapshots a node sends per second, and how many it receives.
    pub snapshot_bytes_per_s: u64,
    /// Whether the cluster starts no moves or repairs by itself.
    pub paused: bool,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            replication: 3,
            lost_after_ms: 600_000,
            moves: 2,
            snapshot_bytes_per_s: 64 * MIB,
            paused: false,
        }
    }
}

/// New values for some of the [`Settings`]. The others are left alone, so concurrent updates do not undo each other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct SettingsUpdate {
    /// 1, 3, 5 or 7.
    pub replication: Option<u8>,
    /// At least one second.
    pub lost_after_ms: Option<u64>,
    /// 1 to 64.
    pub moves: Option<u8>,
    /// At least 1 MiB.
    pub snapshot_bytes_per_s: Option<u64>,
    /// See [`Settings::paused`].
    pub paused: Option<bool>,
}

impl Settings {
    /// How many replicas a shard gets on this many nodes. If they are too few for `replication`, the number is odd: an even
    /// one survives no more failures.
    #[must_use]
    pub fn replicas_with(&self, nodes: usize) -> usize {
        let wanted = usize::from(self.replication);
        if nodes >= wanted { wanted } else { nodes.saturating_sub(1 - nodes % 2) }
    }

    pub(super) fn update(&mut self, update: &SettingsUpdate) -> Result<(), MapError> {
        let rules = [
            (
                update.replication.is_none_or(|it| matches!(it, 1 | 3 | 5 | 7)),
                "replication must be 1, 3, 5 or 7",
            ),
            (update.lost_after_ms.is_none_or(|it| it >= 1_000), "lost-after must be at least 1 s"),
            (update.moves.is_none_or(|it| (1..=64).contains(&it)), "moves must be between 1 and 64"),
            (
                update.snapshot_bytes_per_s.is_none_or(|it| it >= MIB),
                "snapshot-rate must be at least 1 MiB/s",
            ),
        ];
        if let Some((_, text)) = rules.into_iter().find(|(holds, _)| !holds) {
            return Err(rule(text));
        }
        self.replication = update.replication.unwrap_or(self.replication);
        self.lost_after_ms = update.lost_after_ms.unwrap_or(self.lost_after_ms);
        self.moves = update.moves.unwrap_or(self.moves);
        self.snapshot_bytes_per_s = update.snapshot_bytes_per_s.unwrap_or(self.snapshot_bytes_per_s);
        self.paused = update.paused.unwrap_or(self.paused);
        Ok(())
    }
}

impl std::fmt::Display for SettingsUpdate {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let values = [
            self.replication.map(|it| format!("replication = {it}")),
            self.lost_after_ms.map(|it| format!("lost_after_ms = {it}")),
            self.moves.map(|it| format!("moves = {it}")),
            self.snapshot_bytes_per_s.map(|it| format!("snapshot_bytes_per_s = {it}")),
            self.paused.map(|it| format!("paused = {it}")),
        ];
        f.write_str(&values.into_iter().flatten().collect::<Vec<_>>().join(", "))
    }
}
