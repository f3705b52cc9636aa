//! A record that is brought from elsewhere.

use super::{Class, Fingerprint, Name, Outcome, Payload, Revisions};
use serde::{Deserialize, Serialize};

/// Make a record of what happened elsewhere.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Import {
    /// The record.
    pub address: Name,
    /// What became of the request.
    pub state: Imported,
    /// When it came to that, log time.
    pub at_ms: u64,
    /// Which request it was.
    pub request: Request,
    /// The numbers of an entity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revisions: Option<Revisions>,
    /// Free text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<Name>,
    /// A longer memory than the policy's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remember_ms: Option<u64>,
    /// It is answered as usual, and changes nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
}

/// What became of an imported request. Times that are absent follow from the policy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Imported {
    /// It ran, and gave this.
    Completed {
        /// How it ended and what it gave.
        outcome: Outcome,
        /// Until when it is replayed.
        expires_at_ms: Option<u64>,
        /// Until when it is remembered.
        forgotten_at_ms: Option<u64>,
    },
    /// It ran; the result is gone.
    Spent {
        /// How it ended, if that is known.
        class: Option<Class>,
        /// Until when it is remembered.
        forgotten_at_ms: Option<u64>,
    },
    /// It may have happened.
    InDoubt {
        /// Its recovery point; absent when empty.
        checkpoint: Option<Payload>,
    },
    /// Nobody holds it; only with revisions.
    Open {
        /// Whether it is known to have changed nothing.
        is_void: bool,
        /// When the record ends.
        until_ms: u64,
    },
}

/// Which request a record is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// This one.
    Known(Fingerprint),
    /// Nobody knows: no claim is given its result.
    Unknown,
    /// Every request counts as the same.
    Any,
}
