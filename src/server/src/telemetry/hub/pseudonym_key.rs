//! Keeps the key of the [pseudonyms](crate::telemetry::pseudonyms) the same on all nodes, and over restarts.
//!
//! Contract: a node has a key from its start, so it never shows a hash. Until it has heard of an older key, its stand-ins
//! differ from those of the other nodes.

use super::Hub;
use super::parts::Ask;
use super::peers::{ask_others, ask_peer};
use crate::telemetry::pseudonyms::PseudonymKey;
use hapax_cluster::node::Node;
use hapax_wire::ids::NodeId;

impl Hub {
    /// This node's key.
    pub(crate) fn pseudonym_key(&self) -> PseudonymKey {
        *self.pseudonym_key.lock()
    }

    /// Takes the key of this peer, or else of any peer, if it is older.
    pub(super) async fn fetch_pseudonym_key(&self, node: &Node, from: Option<NodeId>) {
        let keys: Vec<PseudonymKey> = match from {
            Some(peer) => ask_peer(node, peer, &Ask::PseudonymKey).await.into_iter().collect(),
            None => ask_others(node, &Ask::PseudonymKey).await,
        };
        let mut own = self.pseudonym_key.lock();
        *own = keys.into_iter().fold(*own, PseudonymKey::min);
    }
}
