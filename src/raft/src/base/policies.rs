//! The policies that this node applies: those of its map, or those of its configuration until the map has any.

use hapax_core::cluster_history::Memories;
use hapax_core::quota::QuotaLimits;
use hapax_core::{Policies, PolicyTable};
use hapax_wire::map::{Map, MapError};

/// The name under which nodes compare their configured policies.
pub const SETTING: &str = "policies";

/// The policies in force.
#[derive(Debug)]
pub struct ActivePolicies {
    /// The table, checked and indexed.
    pub index: Policies,
    /// Whether any policy has a quota.
    pub has_quotas: bool,
    /// The longest time for which any policy remembers a success, ms.
    pub longest_memory_ms: u64,
    /// For how long each of them does.
    pub memories: Memories,
}

impl ActivePolicies {
    pub(super) fn of(map: &Map, configured: &PolicyTable) -> Result<Self, MapError> {
        let set = map.policy_table()?;
        let table = set.as_ref().unwrap_or(configured);
        let mut all = table.rules.iter().map(|rule| &rule.policy).chain([&table.default]);
        let index = Policies::new(table).map_err(|error| MapError::Rule(format!("policies.{error}")))?;
        if let Some(set) = &map.policies {
            tracing::info!(
                version = set.version,
                "the cluster's policies apply instead of the configured ones"
            );
        }
        Ok(Self {
            longest_memory_ms: index.longest_memory_ms(),
            memories: Memories::of(&index),
            index,
            has_quotas: all.any(|policy| !QuotaLimits::of(policy).is_none()),
        })
    }
}
