//! What the leader of a splitting shard asks the leader of its child. Since protocol version 5.

use super::body::body;
use bincode::{Decode, Encode};
use hapax_core::split::{Attempt, ShardSplit, SplitStep};

/// Requests the state of the child, after it has committed a step.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SplitAsk {
    /// The attempt.
    pub attempt: Attempt,
    /// The step, if there is one.
    pub step: Option<Box<SplitStep>>,
}
body!(SplitAsk, SPLIT_ASK);

/// The reply to a [`SplitAsk`].
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SplitReply {
    /// The applied state of the child.
    pub split: ShardSplit,
    /// Whether its group has all its voters.
    pub has_voters: bool,
}
body!(SplitReply, SPLIT_REPLY);
