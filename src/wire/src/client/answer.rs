//! The answer to one call.

use crate::message::message;

/// The answer to a call. Every call gets exactly one, in any order. A writer puts many answers into one write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    /// The call's id.
    pub id: u64,
    /// The reply and its witness.
    pub answer: hapax_core::Answer,
}
message!(Answer, ANSWER, CLIENT_FRAME_BYTES, id, answer);
