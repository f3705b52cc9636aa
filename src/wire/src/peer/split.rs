//! What the leader of a splitting shard asks other nodes. Since protocol version 5.

use super::body::body;
use bincode::{Decode, Encode};
use hapax_core::split::{Attempt, ShardSplit, SplitStep};
use hapax_core::tagged;

/// A request about an attempt.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SplitAsk {
    /// The attempt.
    pub attempt: Attempt,
    /// What is asked.
    pub task: SplitTask,
}
body!(SplitAsk, SPLIT_ASK);

/// What a [`SplitAsk`] asks for. The tags are frozen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SplitTask {
    /// The leader of the child, for its state.
    Report,
    /// The same, after it has committed this step.
    Commit(Box<SplitStep>),
    /// Any node, to confirm that the map on its disk is not from before the attempt: an empty [`super::MapReply`].
    ConfirmMap,
}
tagged!(SplitTask { 1 => Report, 2 => Commit(Box<SplitStep>), 3 => ConfirmMap });

/// The reply of the child's leader.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SplitReply {
    /// The applied state of the child.
    pub split: ShardSplit,
    /// Whether its group has all its voters.
    pub has_voters: bool,
    /// The epoch of that group.
    pub epoch: u8,
    /// How many records it has.
    pub records: u64,
}
body!(SplitReply, SPLIT_REPLY);
