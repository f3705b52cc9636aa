//! What get and list show.

use super::{Class, Name, Outcome, Payload};
use serde::{Deserialize, Serialize};

/// The state of an address at a log time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StateKind {
    /// Nothing is known of it.
    Absent,
    /// Somebody runs.
    Claimed,
    /// Nobody holds it.
    Open,
    /// It may have happened.
    InDoubt,
    /// It ran, and the result is kept.
    Completed,
    /// It ran; the result is gone.
    Spent,
}

/// A record as get shows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct View {
    /// Where it stands.
    pub state: StateKind,
    /// The last token; 0 when absent.
    pub token: u64,
    /// The last attempt; 0 when absent.
    pub attempt: u32,
    /// Since when.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since_ms: Option<u64>,
    /// When that state ends by itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until_ms: Option<u64>,
    /// Whether the last attempt was marked.
    #[serde(default)]
    pub marked: bool,
    /// How it ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub class: Option<Class>,
    /// What only the right caller sees.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detail: Option<Box<Detail>>,
    /// The numbers of an entity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revisions: Option<Revisions>,
    /// Whether an import made it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub imported: bool,
}

/// The numbers of a record with revisions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Revisions {
    /// That of its last request.
    pub last: u64,
    /// The highest that succeeded.
    pub current: Option<u64>,
    /// The highest that gave way to another, and may have happened.
    pub floor: Option<u64>,
}

impl View {
    /// What a get or a listing shows where nothing is.
    pub const ABSENT: Self = Self {
        state: StateKind::Absent,
        token: 0,
        attempt: 0,
        since_ms: None,
        until_ms: None,
        marked: false,
        class: None,
        detail: None,
        revisions: None,
        imported: false,
    };
}

/// The part of a record that only the right caller sees.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Detail {
    /// The outcome, while it is kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<Outcome>,
    /// The recovery point; absent when empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checkpoint: Option<Payload>,
    /// The last claim's label.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<Name>,
    /// The trace of the incarnation's first grant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_trace: Option<Name>,
}

/// One row of a listing: no outcome and no checkpoint in it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Row {
    /// The record.
    pub address: Name,
    /// What is there.
    pub view: View,
}
