//! The policy of a tenant's operation.
//!
//! The leader looks the policy up when a request arrives and puts its values into the command. Apply looks nothing up,
//! so replicas cannot diverge through their configuration.

mod table;
mod weaker;

pub use table::{DURATION_MAX_MS, Policies, PolicyError, RULES_MAX};
pub use weaker::Weakening;

use crate::tagged;
use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};

const SECOND_MS: u64 = 1000;
const MINUTE_MS: u64 = 60 * SECOND_MS;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;

/// The effect of a lapsed lease.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OnLapse {
    /// In doubt if the mark was set, otherwise open to the next claim.
    #[default]
    TakeoverUnlessMarked,
    /// Always in doubt.
    AlwaysInDoubt,
    /// Always open to the next claim.
    AlwaysTakeover,
}
tagged!(OnLapse { 1 => TakeoverUnlessMarked, 2 => AlwaysInDoubt, 3 => AlwaysTakeover });

/// How strictly the protocol is enforced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mode {
    /// A claim that must not run is refused.
    #[default]
    Enforce,
    /// A claim that enforce would refuse gets a shadow grant, with the real reply attached.
    Observe,
    /// Every claim gets a shadow grant.
    Off,
}
tagged!(Mode { 1 => Enforce, 2 => Observe, 3 => Off });

/// Whether a claim must carry a fingerprint.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FingerprintRule {
    /// A claim without one is invalid.
    #[default]
    Required,
    /// A missing one counts as the empty fingerprint.
    Optional,
}
tagged!(FingerprintRule { 1 => Required, 2 => Optional });

/// What a claim gets that may have run in a gap.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OnGap {
    /// It is in doubt until the gap closes, or until it is resolved.
    InDoubt,
    /// It is refused as `unavailable` until the gap closes.
    Refuse,
    /// It is granted as the takeover of a marked attempt, and no claim without a date waits.
    Grant,
}
tagged!(OnGap { 1 => InDoubt, 2 => Refuse, 3 => Grant });

/// Whether a claim must say when it was first sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FirstSentRule {
    /// A claim without it, and without a time in its key, waits while a gap is open.
    #[default]
    Optional,
    /// A claim without it is invalid.
    Required,
}
tagged!(FirstSentRule { 1 => Optional, 2 => Required });

/// The policy of a tenant's operation. Durations in ms.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Policy {
    /// The lease if the caller requests none.
    pub lease_ms: u64,
    /// The minimum lease.
    pub lease_min_ms: u64,
    /// The maximum lease.
    pub lease_max_ms: u64,
    /// The maximum time that one claim may be held, including renewals.
    pub max_hold_ms: u64,
    /// How long a success is replayed.
    pub retention_success_ms: u64,
    /// How long a rejection is replayed.
    pub retention_rejected_ms: u64,
    /// How long an error is replayed.
    pub retention_error_ms: u64,
    /// The minimum retention.
    pub retention_min_ms: u64,
    /// The maximum retention.
    pub retention_max_ms: u64,
    /// How long a released record, and the checkpoint of a lapsed one, is kept.
    pub abandoned_ms: u64,
    /// How long the store remembers, after the retention, that a key was used; 0 = not at all.
    pub memory_ms: u64,
    /// The effect of a lapsed lease.
    pub on_lapse: OnLapse,
    /// Whether a claim must carry a fingerprint.
    pub fingerprint: FingerprintRule,
    /// Whether a mismatch names the fields that differ.
    pub name_fields: bool,
    /// How strictly the protocol is enforced.
    pub mode: Mode,
    /// The maximum size of a result, bytes; at most 256 KiB.
    pub max_result_bytes: u64,
    /// The maximum number of running claims in the whole cluster, approximate.
    pub max_inflight: Option<u64>,
    /// The maximum number of records in the whole cluster, approximate.
    pub max_records: Option<u64>,
    /// What a claim gets that may have run in a gap. The default is `grant` under `always_takeover`,
    /// otherwise `in_doubt`.
    pub on_gap: Option<OnGap>,
    /// Whether a claim must say when it was first sent.
    pub first_sent: FirstSentRule,
}

impl Default for Policy {
    fn default() -> Self {
        Self {
            lease_ms: 30 * SECOND_MS,
            lease_min_ms: SECOND_MS,
            lease_max_ms: HOUR_MS,
            max_hold_ms: DAY_MS,
            retention_success_ms: DAY_MS,
            retention_rejected_ms: DAY_MS,
            retention_error_ms: 5 * MINUTE_MS,
            retention_min_ms: SECOND_MS,
            retention_max_ms: 365 * DAY_MS,
            abandoned_ms: DAY_MS,
            memory_ms: 7 * DAY_MS,
            on_lapse: OnLapse::default(),
            fingerprint: FingerprintRule::default(),
            name_fields: true,
            mode: Mode::default(),
            max_result_bytes: 256 * 1024,
            max_inflight: None,
            max_records: None,
            on_gap: None,
            first_sent: FirstSentRule::default(),
        }
    }
}

impl Policy {
    /// The policy of the reserved tenant: the cluster keeps its own map there. A node that dies while it makes one holds up
    /// the others for two seconds.
    pub(crate) fn of_cluster() -> Self {
        Self {
            lease_ms: 2 * SECOND_MS,
            retention_success_ms: DURATION_MAX_MS,
            retention_max_ms: DURATION_MAX_MS,
            memory_ms: DURATION_MAX_MS,
            on_lapse: OnLapse::AlwaysTakeover,
            fingerprint: FingerprintRule::Optional,
            ..Self::default()
        }
    }
}

/// The policy values under which a claim was granted, stored with its record. Durations in ms.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Terms {
    /// The effect of a lapsed lease.
    pub on_lapse: OnLapse,
    /// Enforce or observe. (A claim under `off` never becomes a record.)
    pub mode: Mode,
    /// The maximum time that this claim may be held, including renewals.
    pub max_hold_ms: u64,
    /// How long a released record, and the checkpoint of a lapsed one, is kept.
    pub abandoned_ms: u64,
    /// How long a success is replayed; with `memory_ms`, how long a lapsed attempt is remembered.
    pub retention_success_ms: u64,
    /// How long the store remembers, after the retention, that the key was used.
    pub memory_ms: u64,
}

/// A policy for a tenant path and, if named, one of its operations.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PolicyRule {
    /// A tenant path, or the leading segments of one.
    pub tenant: String,
    /// The operation; all operations if absent.
    pub operation: Option<String>,
    /// The policy that applies.
    #[serde(flatten)]
    pub policy: Policy,
}

/// All policies of a cluster. The longest matching tenant prefix (by whole segments) wins; at equal length, the rule
/// that names the operation; otherwise the default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PolicyTable {
    /// The policy that applies if no rule matches.
    pub default: Policy,
    /// The rules, in any order.
    pub rules: Vec<PolicyRule>,
}
