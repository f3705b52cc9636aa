//! Questions about the whole cluster, for the command line. Only for a node that speaks version 4.
//!
//! Questions and reports are JSON, which this crate does not read: a report may gain fields without a new version.

use crate::message::message;
use hapax_core::Blob;

/// A question with its id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InspectAsk {
    /// Unique among this connection's calls and requests in flight.
    pub id: u64,
    /// The question.
    pub question: Blob,
}
message!(InspectAsk, INSPECT_ASK, QUESTION_BYTES, id, question);

/// The answer to an [`InspectAsk`]; a refusal comes as an [`super::Answer`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InspectAnswer {
    /// The id of the question.
    pub id: u64,
    /// The report; at most [`crate::limits::REPORT_BYTES`].
    pub report: Blob,
}
message!(InspectAnswer, INSPECT_ANSWER, CLIENT_FRAME_BYTES, id, report);
