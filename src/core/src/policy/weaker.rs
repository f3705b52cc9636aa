//! Compares how well policies protect: those of two regions, of two versions, or a rule and what it overrides.

use super::{FingerprintRule, FirstSentRule, Mode, OnGap, OnLapse, Policies, Policy, PolicyRule};
use crate::route::Prefix;
use std::collections::BTreeSet;

/// The name of the setting that says for how long a success is remembered.
const REMEMBERED: &str = "retention_success_ms + memory_ms";

impl Policy {
    /// What a claim gets that may have run in a gap.
    fn gap_rule(&self) -> OnGap {
        self.on_gap.unwrap_or(if self.on_lapse == OnLapse::AlwaysTakeover {
            OnGap::Grant
        } else {
            OnGap::InDoubt
        })
    }

    /// The settings that stop a second run, each with a rank: a higher one stops more.
    fn protection(&self) -> [(&'static str, u64); 5] {
        let mode = match self.mode {
            Mode::Off => 0,
            Mode::Observe => 1,
            Mode::Enforce => 2,
        };
        let on_lapse = match self.on_lapse {
            OnLapse::AlwaysTakeover => 0,
            OnLapse::TakeoverUnlessMarked => 1,
            OnLapse::AlwaysInDoubt => 2,
        };
        [
            ("mode", mode),
            ("on_lapse", on_lapse),
            ("on_gap", u64::from(self.gap_rule() != OnGap::Grant)),
            ("first_sent", u64::from(self.first_sent == FirstSentRule::Required)),
            (REMEMBERED, self.retention_success_ms + self.memory_ms),
        ]
    }

    /// The fields in which it protects less than `other`: against a second run, a wrong result or a leak.
    fn weaker_fields(&self, other: &Self) -> Vec<&'static str> {
        let mut fields = Vec::new();
        for ((setting, ours), (_, theirs)) in self.protection().into_iter().zip(other.protection()) {
            match setting {
                _ if ours >= theirs => {}
                REMEMBERED => {
                    let is_shorter = self.retention_success_ms < other.retention_success_ms;
                    fields.extend(is_shorter.then_some("retention_success_ms"));
                    fields.extend((self.memory_ms < other.memory_ms).then_some("memory_ms"));
                }
                // Unless one of them sets it, it only follows `on_lapse`.
                "on_gap" if self.on_gap.or(other.on_gap).is_none() => {}
                field => fields.push(field),
            }
        }

        let is_optional = |policy: &Self| policy.fingerprint == FingerprintRule::Optional;
        fields.extend((is_optional(self) && !is_optional(other)).then_some("fingerprint"));
        fields.extend((self.name_fields && !other.name_fields).then_some("name_fields"));
        fields
    }
}

/// A field in which one policy protects less than another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Weakening<'a> {
    /// The tenant that it concerns; empty for those without a rule.
    pub tenant: &'a str,
    /// The operation; empty for those that no rule names.
    pub operation: &'a str,
    /// The field's name.
    pub field: &'static str,
    /// The policy that protects more.
    pub stronger: &'a Policy,
    /// The policy that protects less.
    pub weaker: &'a Policy,
}

fn weakenings<'a>(
    (tenant, operation): (&'a str, &'a str),
    stronger: &'a Policy,
    weaker: &'a Policy,
) -> impl Iterator<Item = Weakening<'a>> {
    let fields = weaker.weaker_fields(stronger).into_iter();
    fields.map(move |field| Weakening { tenant, operation, field, stronger, weaker })
}

impl Policies {
    /// Where these policies protect less than those `before` them.
    #[must_use]
    pub fn weakened_since<'a>(&'a self, before: &'a Self) -> Vec<Weakening<'a>> {
        let mut found = Vec::new();
        for tenant in BTreeSet::from_iter(self.tenants().chain(before.tenants()).chain([""])) {
            let named = self.operations_of(tenant).chain(before.operations_of(tenant));
            for operation in BTreeSet::from_iter(named.chain([""])) {
                let scope = (tenant, operation);
                found.extend(weakenings(scope, before.find(tenant, operation), self.find(tenant, operation)));
            }
        }
        found
    }

    /// Where one of these rules protects less than what would apply without it.
    #[must_use]
    pub fn weakened_by<'a>(&'a self, rule: &'a PolicyRule) -> Vec<Weakening<'a>> {
        let tenant = rule.tenant.as_str();
        let parent = tenant.rsplit_once('/').map_or("", |(parent, _)| parent);
        if let Some(operation) = &rule.operation {
            let overridden = self.rule(tenant, None).unwrap_or_else(|| self.find(parent, operation));
            return weakenings((tenant, operation), overridden, &rule.policy).collect();
        }

        // A rule for all operations also overrides the rules above it that name one.
        let operations = BTreeSet::from_iter(self.operations_of(parent).chain([""])).into_iter();
        operations
            .filter(|operation| self.rule(tenant, Some(operation)).is_none())
            .flat_map(|operation| weakenings((tenant, operation), self.find(parent, operation), &rule.policy))
            .collect()
    }

    /// The settings in which these policies protect less than the `other` ones, for any operation under a prefix.
    #[must_use]
    pub fn weaker_than(&self, other: &Self, prefix: &Prefix) -> BTreeSet<&'static str> {
        let below = self.tenants().chain(other.tenants()).filter(|tenant| prefix.covers_tenant(tenant));
        let mut weaker = BTreeSet::new();
        for tenant in below.chain([prefix.as_str()]) {
            // No rule names the empty operation, so it stands for all others.
            for operation in self.operations_of(tenant).chain(other.operations_of(tenant)).chain([""]) {
                let ours = self.find(tenant, operation).protection();
                let theirs = other.find(tenant, operation).protection();
                weaker.extend(ours.into_iter().zip(theirs).filter(|(a, b)| a.1 < b.1).map(|(it, _)| it.0));
            }
        }
        weaker
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::policy::PolicyTable;

    fn with(tenant: &str, operation: Option<&str>, policy: Policy) -> Policies {
        let rule = PolicyRule { tenant: tenant.to_owned(), operation: operation.map(str::to_owned), policy };
        Policies::new(&PolicyTable { default: Policy::default(), rules: vec![rule] }).unwrap()
    }

    #[test]
    fn only_less_protection_under_the_prefix_counts() {
        let usual = Policies::default();
        let weaker = |ours: &Policies, theirs: &Policies, prefix| {
            Vec::from_iter(ours.weaker_than(theirs, &Prefix::new(prefix).unwrap()))
        };

        let observed = with("acme/m1", Some("pay"), Policy { mode: Mode::Observe, ..Policy::default() });
        assert_eq!(weaker(&observed, &usual, "acme"), ["mode"]);
        assert_eq!(weaker(&observed, &usual, "*"), ["mode"]);
        assert!(weaker(&observed, &usual, "beta").is_empty() && weaker(&usual, &observed, "acme").is_empty());

        let taken_over =
            with("acme", None, Policy { on_lapse: OnLapse::AlwaysTakeover, ..Policy::default() });
        assert_eq!(weaker(&taken_over, &usual, "acme/m1"), ["on_gap", "on_lapse"]);

        let strict = Policy { first_sent: FirstSentRule::Required, memory_ms: 1 << 32, ..Policy::default() };
        let strict = with("acme", Some("pay"), strict);
        assert_eq!(weaker(&usual, &strict, "acme/m1"), ["first_sent", "retention_success_ms + memory_ms"]);

        let other = Policy { lease_ms: 5_000, on_gap: Some(OnGap::Refuse), ..Policy::default() };
        assert!(weaker(&usual, &with("acme", None, other), "acme").is_empty());
    }
}
