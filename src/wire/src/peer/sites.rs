//! Where nodes are now, for peers whose map has other addresses and cannot be corrected. Since protocol version 4.

use super::body::body;
use crate::codec::fields;
use crate::limits::{ADDR_BYTES, NODES, ZONE_BYTES};

/// Where one node is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeSite {
    /// The node's id.
    pub node: u64,
    /// Its failure domain; may be empty.
    pub zone: String,
    /// Where peers reach it, `host:port`.
    pub peer_addr: String,
    /// Where clients reach it, `host:port`.
    pub client_addr: String,
}
fields!(NodeSite { node, zone: ZONE_BYTES, peer_addr: ADDR_BYTES, client_addr: ADDR_BYTES });

/// Reports where the requesting node is, and asks where the others are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SitesAsk {
    /// The requesting node, as its configuration has it.
    pub own: NodeSite,
}
fields!(SitesAsk { own });
body!(SitesAsk, SITES_ASK);

/// The reply to a [`SitesAsk`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SitesReply {
    /// The replying node, and the nodes to which it is connected.
    pub sites: Vec<NodeSite>,
}
fields!(SitesReply { sites: NODES });
body!(SitesReply, SITES_REPLY);
