//! Two nodes compare which clusters they belong to.

use super::body::body;
use crate::founding::NodeState;
use bincode::{Decode, Encode};

/// Reports the requesting node's state, and requests the peer's.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct FoundingAsk {
    /// The requesting node's state.
    pub state: Box<NodeState>,
}
body!(FoundingAsk, FOUNDING_ASK);

/// The reply to a [`FoundingAsk`].
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct FoundingReply {
    /// The replying node's state, after it has taken the other one's into account.
    pub state: Box<NodeState>,
}
body!(FoundingReply, FOUNDING_REPLY);
