//! Events that a node reports to its metrics.

use hapax_core::Answer;

/// Receives events on the hot path: implementations only add to counters.
pub trait Observer: Send + Sync + 'static {
    /// A client's call was answered `latency_us` after its arrival at this node.
    fn answered(&self, shard: u32, verb: &'static str, answer: &Answer, latency_us: u64);
    /// An entry with this many commands was proposed.
    fn proposed(&self, shard: u32, commands: usize);
    /// An event worth counting happened, in apply or in an answer from applied state; only the shard's leader reports
    /// it. `first` says whether a prevented value must be counted: once for each logical call, however often it is
    /// retried.
    fn event(&self, shard: u32, event: &hapax_core::Event, first: bool);
    /// Something that an operator should know happened in a shard's group.
    fn anomaly(&self, shard: u32, what: Anomaly);
}

/// Things that should not happen, by their stable names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Anomaly {
    /// A replica failed and was rebuilt from disk.
    GroupRebuilt,
    /// Records are damaged, or end before their log begins, and are rebuilt; counted again with each attempt.
    RecordsDamaged,
    /// A replica's log is damaged: it takes no part until it is replaced.
    Quarantined,
    /// The wall clocks ask for a jump of log time that is too large to take at once.
    JumpHeld,
    /// Replicas have different digests at the same log position.
    DigestDiffers,
}

impl Anomaly {
    /// All anomalies.
    pub const ALL: [Self; 5] =
        [Self::GroupRebuilt, Self::RecordsDamaged, Self::Quarantined, Self::JumpHeld, Self::DigestDiffers];

    /// The stable name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::GroupRebuilt => "group_rebuilt",
            Self::RecordsDamaged => "records_damaged",
            Self::Quarantined => "quarantined",
            Self::JumpHeld => "jump_held",
            Self::DigestDiffers => "digest_differs",
        }
    }
}
