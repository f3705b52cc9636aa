//! What a client library did with its grants.

use super::Name;
use serde::{Deserialize, Serialize};

/// One call of a library's `execute`, on an address that only such calls use. Its verbs are operations of their own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Execution {
    /// The record.
    pub address: Name,
    /// Whether it asked for the mark within the claim.
    pub marks_with_claim: bool,
    /// Whether its caller dropped it before its end.
    pub cancelled: bool,
    /// The token under which its work began; absent if it never did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub began: Option<u64>,
}
