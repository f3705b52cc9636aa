//! The map of the cluster, for operators.

use crate::map::{Change, ShardsUpdate};
use crate::message::message;
use hapax_core::Blob;

/// The most changes in one question.
pub const CHANGES: usize = 64;

/// Asks for the newest map, after these changes were made to it. Only to a node that speaks version 3.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MapAsk {
    /// Names the question, among this connection's calls and questions in flight.
    pub id: u64,
    /// The changes, all of them or none; at most 64.
    pub changes: Vec<Change>,
}
message!(MapAsk, MAP_ASK_OF_CLIENT, CLIENT_FRAME_BYTES, id, changes);

/// Changes what the cluster's splits aim at. Only to a node that speaks version 5.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShardsAsk {
    /// Names the question, among this connection's calls and questions in flight.
    pub id: u64,
    /// The change.
    pub update: ShardsUpdate,
}
message!(ShardsAsk, SHARDS_ASK, CLIENT_FRAME_BYTES, id, update);

/// The answer to a [`MapAsk`] or a [`ShardsAsk`]; a refusal comes as an [`super::Answer`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MapIs {
    /// The question's.
    pub id: u64,
    /// The map, as [`crate::map::Map::to_bytes`] gives it; at most 256 KiB.
    pub map: Blob,
}
message!(MapIs, MAP_IS, CLIENT_FRAME_BYTES, id, map);
