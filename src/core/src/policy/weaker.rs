//! Compares how well the policies of two regions protect against a second run.

use super::{FirstSentRule, Mode, OnGap, OnLapse, Policies, Policy};
use crate::route::Prefix;
use std::collections::BTreeSet;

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
            ("retention_success_ms + memory_ms", self.retention_success_ms + self.memory_ms),
        ]
    }
}

impl Policies {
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
    use crate::policy::{PolicyRule, PolicyTable};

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
