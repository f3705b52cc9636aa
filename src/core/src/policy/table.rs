//! A checked policy table, and the lookup of the policy that applies.
//!
//! The longest tenant prefix by whole segments wins; at equal length, the rule that names the operation; otherwise the
//! default. Rules here are complete: the code that reads them from a file fills in omitted fields.

use super::{Policy, PolicyRule, PolicyTable, Terms};
use crate::address::{Operation, RESERVED_TENANT, Tenant};
use crate::error::Invalid;
use crate::limits;
use std::collections::BTreeMap;

/// The maximum duration in a policy, ms: ten years.
pub const DURATION_MAX_MS: u64 = 3650 * 24 * 3600 * 1000;
/// The maximum number of rules in a table.
pub const RULES_MAX: usize = 100_000;

/// The reason why a policy table is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{path}{field}: {why}", path = RulePath(*rule), field = invalid.field, why = invalid.why)]
pub struct PolicyError {
    /// The invalid rule, counted from 0; `None` for the default policy.
    pub rule: Option<usize>,
    /// Its field, and what is wrong with it.
    pub invalid: Invalid,
}

struct RulePath(Option<usize>);

impl std::fmt::Display for RulePath {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.0 {
            None => f.write_str("default."),
            Some(rule) => write!(f, "rules[{rule}]."),
        }
    }
}

impl Policy {
    /// Checks that the values are consistent with each other.
    ///
    /// # Errors
    /// [`Invalid`] names the first inconsistent field.
    pub fn check(&self) -> Result<(), Invalid> {
        let rules = [
            ("lease_min_ms", self.lease_min_ms >= 1, "below 1"),
            ("lease_max_ms", self.lease_max_ms >= self.lease_min_ms, "below lease_min_ms"),
            ("lease_ms", self.lease_ms >= self.lease_min_ms, "below lease_min_ms"),
            ("lease_ms", self.lease_ms <= self.lease_max_ms, "above lease_max_ms"),
            ("max_hold_ms", self.max_hold_ms >= self.lease_ms, "below lease_ms"),
            ("max_hold_ms", self.max_hold_ms <= DURATION_MAX_MS, "longer than ten years"),
            ("lease_max_ms", self.lease_max_ms <= DURATION_MAX_MS, "longer than ten years"),
            ("retention_min_ms", self.retention_min_ms >= 1, "below 1"),
            ("retention_max_ms", self.retention_max_ms <= DURATION_MAX_MS, "longer than ten years"),
            ("abandoned_ms", self.abandoned_ms <= DURATION_MAX_MS, "longer than ten years"),
            ("memory_ms", self.memory_ms <= DURATION_MAX_MS, "longer than ten years"),
            ("max_result_bytes", self.max_result_bytes <= limits::RESULT_BYTES as u64, "above 262144"),
        ];
        for (field, holds, why) in rules {
            if !holds {
                return Err(Invalid::new(field, why));
            }
        }
        let retentions = [
            ("retention_success_ms", self.retention_success_ms),
            ("retention_rejected_ms", self.retention_rejected_ms),
            ("retention_error_ms", self.retention_error_ms),
        ];
        for (field, retention_ms) in retentions {
            if retention_ms < self.retention_min_ms {
                return Err(Invalid::new(field, "below retention_min_ms"));
            }
            if retention_ms > self.retention_max_ms {
                return Err(Invalid::new(field, "above retention_max_ms"));
            }
        }
        Ok(())
    }

    /// The values under which a claim is granted.
    #[must_use]
    pub fn terms(&self) -> Terms {
        Terms {
            on_lapse: self.on_lapse,
            mode: self.mode,
            max_hold_ms: self.max_hold_ms,
            abandoned_ms: self.abandoned_ms,
            retention_success_ms: self.retention_success_ms,
            memory_ms: self.memory_ms,
        }
    }
}

/// A checked policy table, indexed for lookup on every request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Policies {
    default: Policy,
    tenants: BTreeMap<String, TenantPolicies>,
}

/// The rules of one tenant path.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct TenantPolicies {
    any_operation: Option<Policy>,
    operations: BTreeMap<String, Policy>,
}

impl Policies {
    /// Checks and indexes a table.
    ///
    /// # Errors
    /// [`PolicyError`] names the first invalid rule and field. A duplicate rule is reported by its `tenant`, too many
    /// rules by the first one over the limit.
    pub fn new(table: &PolicyTable) -> Result<Self, PolicyError> {
        table.default.check().map_err(|invalid| PolicyError { rule: None, invalid })?;
        let reserved = TenantPolicies { any_operation: Some(Policy::of_cluster()), ..Default::default() };
        let tenants = BTreeMap::from([(RESERVED_TENANT.to_owned(), reserved)]);
        let mut policies = Self { default: table.default.clone(), tenants };
        for (i, rule) in table.rules.iter().enumerate() {
            policies.add(i, rule).map_err(|invalid| PolicyError { rule: Some(i), invalid })?;
        }
        Ok(policies)
    }

    /// The longest time for which any policy remembers a success, ms.
    #[must_use]
    pub fn longest_memory_ms(&self) -> u64 {
        let of_tenants = self.tenants.iter().filter(|(tenant, _)| *tenant != RESERVED_TENANT);
        let rules = of_tenants.flat_map(|(_, it)| it.any_operation.iter().chain(it.operations.values()));
        let memory_ms = |policy: &Policy| policy.retention_success_ms + policy.memory_ms;
        rules.map(memory_ms).fold(memory_ms(&self.default), u64::max)
    }

    /// The policies under a prefix, as a table that says nothing about other tenants.
    #[must_use]
    pub fn under(&self, prefix: &crate::route::Prefix) -> PolicyTable {
        let root = prefix.as_str();
        let mut scopes = std::collections::BTreeSet::new();
        for (tenant, policies) in &self.tenants {
            let is_above = Tenant::new(tenant.as_str()).is_ok_and(|tenant| tenant.covers(root));
            let tenant = if is_above { root } else { tenant };
            if prefix.covers_tenant(tenant) {
                scopes.extend(policies.operations.keys().map(|operation| (tenant, Some(operation.as_str()))));
                scopes.extend(policies.any_operation.as_ref().filter(|_| !is_above).map(|_| (tenant, None)));
            }
        }
        let rule = |(tenant, operation): (&str, Option<&str>)| PolicyRule {
            tenant: tenant.to_owned(),
            operation: operation.map(str::to_owned),
            policy: self.find(tenant, operation.unwrap_or_default()).clone(),
        };
        PolicyTable { default: self.find(root, "").clone(), rules: scopes.into_iter().map(rule).collect() }
    }

    /// The tenants that have a rule.
    pub(crate) fn tenants(&self) -> impl Iterator<Item = &str> {
        self.tenants.keys().map(String::as_str)
    }

    /// The operations that the rules of a tenant, and of those above it, name.
    pub(crate) fn operations_of<'a>(&'a self, tenant: &'a str) -> impl Iterator<Item = &'a str> {
        let paths = std::iter::successors(Some(tenant), |path| Some(path.rsplit_once('/')?.0));
        paths
            .filter_map(|path| self.tenants.get(path))
            .flat_map(|rules| rules.operations.keys())
            .map(String::as_str)
    }

    /// The rule for exactly this tenant and operation.
    pub(super) fn rule(&self, tenant: &str, operation: Option<&str>) -> Option<&Policy> {
        let rules = self.tenants.get(tenant)?;
        operation.map_or(rules.any_operation.as_ref(), |operation| rules.operations.get(operation))
    }

    fn add(&mut self, i: usize, rule: &PolicyRule) -> Result<(), Invalid> {
        if i >= RULES_MAX {
            return Err(Invalid::new("tenant", "more than 100000 rules"));
        }
        if Tenant::new(rule.tenant.as_str())?.is_reserved() {
            return Err(Invalid::new("tenant", "the tenant .cluster is reserved"));
        }
        rule.policy.check()?;
        let tenant = self.tenants.entry(rule.tenant.clone()).or_default();
        let earlier = match &rule.operation {
            None => tenant.any_operation.replace(rule.policy.clone()),
            Some(operation) => {
                Operation::new(operation.as_str())?;
                tenant.operations.insert(operation.clone(), rule.policy.clone())
            }
        };
        match earlier {
            None => Ok(()),
            Some(_) => Err(Invalid::new("tenant", "an earlier rule has the same tenant and operation")),
        }
    }

    /// The policy of a tenant's operation.
    #[must_use]
    pub fn find(&self, tenant: &str, operation: &str) -> &Policy {
        let mut prefix = Some(tenant);
        while let Some(path) = prefix {
            if let Some(rules) = self.tenants.get(path)
                && let Some(policy) = rules.operations.get(operation).or(rules.any_operation.as_ref())
            {
                return policy;
            }
            prefix = path.rsplit_once('/').map(|(parent, _)| parent);
        }
        &self.default
    }
}
