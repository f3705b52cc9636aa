//! The map of the cluster, for operators.

use crate::map::Change;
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

/// The answer to a [`MapAsk`]; a refusal comes as an [`super::Answer`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MapIs {
    /// The question's.
    pub id: u64,
    /// The map, as [`crate::map::Map::to_bytes`] gives it; at most 256 KiB.
    pub map: Blob,
}
message!(MapIs, MAP_IS, CLIENT_FRAME_BYTES, id, map);
