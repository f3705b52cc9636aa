//! The cluster's map, which each node keeps and passes on.

use super::body::body;
use crate::codec::fields;
use crate::limits::{ADDR_BYTES, NAME_BYTES, ZONE_BYTES};
use hapax_core::Blob;

/// Asks for a newer map than the asking node has. A peer whose own is older asks in its turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MapAsk {
    /// The version that the asking node has.
    pub version: u64,
}
fields!(MapAsk { version });
body!(MapAsk, MAP_ASK);

/// Asks to join the cluster, for a node that is not in its map, or has moved since.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinAsk {
    /// The node's id.
    pub node: u64,
    /// Its name; at most 64 bytes.
    pub name: String,
    /// Its failure domain; may be empty.
    pub zone: String,
    /// Where peers reach it, `host:port`.
    pub peer_addr: String,
    /// Where clients reach it, `host:port`.
    pub client_addr: String,
}
fields!(JoinAsk { node, name: NAME_BYTES, zone: ZONE_BYTES, peer_addr: ADDR_BYTES, client_addr: ADDR_BYTES });
body!(JoinAsk, JOIN_ASK);

/// The reply to a [`MapAsk`], or to a [`JoinAsk`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MapReply {
    /// The map as it is kept, if it is newer than the one asked with, or has the node that joins; at most 256 KiB.
    pub map: Option<Blob>,
}
fields!(MapReply { map: hapax_core::limits::RESULT_BYTES });
body!(MapReply, MAP_REPLY);
