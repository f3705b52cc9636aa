//! What nodes tell each other of their cluster's [history](hapax_core::cluster_history). Since protocol version 5.

use super::body::body;
use bincode::{Decode, Encode};
use hapax_core::cluster_history::ClusterHistory;

/// What the requesting node knows, and a request for what the peer knows.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ClusterHistoryAsk(pub Box<ClusterHistory>);
body!(ClusterHistoryAsk, CLUSTER_HISTORY_ASK);

/// The reply to a [`ClusterHistoryAsk`].
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ClusterHistoryReply(pub Box<ClusterHistory>);
body!(ClusterHistoryReply, CLUSTER_HISTORY_REPLY);
