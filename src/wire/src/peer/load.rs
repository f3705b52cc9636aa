//! A node's load. The loads of all nodes decide where the leaders are.
//!
//! A peer of a version that does not support the request replies with [`super::Refused`].

use super::body::body;
use crate::codec::fields;
use bincode::{Decode, Encode};

/// Requests a [`Load`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct LoadAsk;
body!(LoadAsk, LOAD_ASK);

/// The reply to a [`LoadAsk`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Load {
    /// Whether leaders should be spread over all nodes: this node is busy, or is configured so. The node on which leaders
    /// gather also says so for its peers.
    pub wants_spread: bool,
    /// Whether it is slow: by the syncs of its log, for lack of a processor, or because it is reading its keys after a start.
    pub has_slow_syncs: bool,
}
fields!(Load { wants_spread, has_slow_syncs });
body!(Load, LOAD);
