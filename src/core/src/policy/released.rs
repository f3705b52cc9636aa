//! The policies as the client crate has released them: programs build these exhaustively, so they never gain a field.

use super::{FingerprintRule, FirstSentRule, Mode, OnLapse, Terms};
use crate::error::Invalid;
use serde::{Deserialize, Serialize};

macro_rules! released_policy {
    ($($field:ident: $type:ty,)+) => {
        /// The policy of a tenant's operation, without the fields for regions. Durations in ms.
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(default, deny_unknown_fields)]
        pub struct Policy {
            $(#[doc = concat!("See [`super::Policy::", stringify!($field), "`].")] pub $field: $type,)+
        }

        impl From<Policy> for super::Policy {
            fn from(Policy { $($field),+ }: Policy) -> Self {
                Self { $($field,)+ on_gap: None, first_sent: FirstSentRule::Optional }
            }
        }

        impl Policy {
            fn part_of(whole: &super::Policy) -> Self {
                Self { $($field: whole.$field),+ }
            }
        }
    };
}

released_policy! {
    lease_ms: u64,
    lease_min_ms: u64,
    lease_max_ms: u64,
    max_hold_ms: u64,
    retention_success_ms: u64,
    retention_rejected_ms: u64,
    retention_error_ms: u64,
    retention_min_ms: u64,
    retention_max_ms: u64,
    abandoned_ms: u64,
    memory_ms: u64,
    on_lapse: OnLapse,
    fingerprint: FingerprintRule,
    name_fields: bool,
    mode: Mode,
    max_result_bytes: u64,
    max_inflight: Option<u64>,
    max_records: Option<u64>,
}

impl Default for Policy {
    fn default() -> Self {
        Self::part_of(&super::Policy::default())
    }
}

impl Policy {
    /// Checks that the values are consistent with each other.
    ///
    /// # Errors
    /// [`Invalid`] names the first inconsistent field.
    pub fn check(&self) -> Result<(), Invalid> {
        super::Policy::from(self.clone()).check()
    }

    /// The values under which a claim is granted.
    #[must_use]
    pub fn terms(&self) -> Terms {
        super::Policy::from(self.clone()).terms()
    }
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

/// All policies of a cluster; see [`super::PolicyTable`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PolicyTable {
    /// The policy that applies if no rule matches.
    pub default: Policy,
    /// The rules, in any order.
    pub rules: Vec<PolicyRule>,
}

impl From<&PolicyTable> for super::PolicyTable {
    fn from(table: &PolicyTable) -> Self {
        let rule = |PolicyRule { tenant, operation, policy }| super::PolicyRule {
            tenant,
            operation,
            policy: policy.into(),
        };
        Self { default: table.default.clone().into(), rules: table.rules.iter().cloned().map(rule).collect() }
    }
}

impl PolicyTable {
    /// The same table; `None` if it uses a later field, which a program would lose by writing the table back.
    #[must_use]
    pub fn of(whole: &super::PolicyTable) -> Option<Self> {
        let rule = |it: &super::PolicyRule| PolicyRule {
            tenant: it.tenant.clone(),
            operation: it.operation.clone(),
            policy: Policy::part_of(&it.policy),
        };
        let table =
            Self { default: Policy::part_of(&whole.default), rules: whole.rules.iter().map(rule).collect() };
        (super::PolicyTable::from(&table) == *whole).then_some(table)
    }
}
