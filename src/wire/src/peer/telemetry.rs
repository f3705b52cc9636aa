//! One node's part of a report about the whole cluster. Only for a peer that speaks version 4.
//!
//! Questions and reports are JSON, which this crate does not read.

use super::body::body;
use crate::codec::fields;
use crate::limits::{QUESTION_BYTES, REPORT_BYTES};
use hapax_core::Blob;

/// Asks a peer's telemetry. The peer answers for itself, and asks no other node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TelemetryAsk {
    /// The question.
    pub question: Blob,
}
fields!(TelemetryAsk { question: QUESTION_BYTES });
body!(TelemetryAsk, TELEMETRY_ASK);

/// The reply to a [`TelemetryAsk`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TelemetryReply {
    /// The report.
    pub report: Blob,
}
fields!(TelemetryReply { report: REPORT_BYTES });
body!(TelemetryReply, TELEMETRY_REPLY);
