//! The keys, tenants and policies of a steady load. Pure.

use crate::load::key_order::KeyOrder;
use std::fmt::Write as _;
use std::time::Duration;

/// The tenants that are active at once in [`Pattern::Tenants`], and how many new ones come in a life.
const ACTIVE_TENANTS: u64 = 8;
const NEW_TENANTS: u64 = 16;

/// The retention and the life of each tenant of [`Pattern::Retentions`], in 32nds of a life.
const RETENTIONS: [(u32, u32); 4] = [(1, 8), (4, 32), (16, 24), (32, 32)];
/// The same for all other patterns: the default policy's ratio.
const USUAL: (u32, u32) = (4, 32);

/// What the load looks like.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Pattern {
    /// Random keys of one tenant
    #[default]
    Random,
    /// Keys in order of time
    Ascending,
    /// Random keys of tenants that come and go: each is active for half a life
    Tenants,
    /// Random keys of four tenants whose results are kept for a 32nd of a life to a whole one
    Retentions,
}

/// One key of the load.
#[derive(Debug)]
pub(super) struct Key {
    pub(super) tenant: String,
    pub(super) name: String,
}

impl Pattern {
    /// The `n`th key, in a load with `life_keys` keys in a life.
    pub(super) fn key(self, n: u64, life_keys: u64) -> Key {
        let tenant = match self {
            Self::Random | Self::Ascending => 0,
            Self::Tenants => n * NEW_TENANTS / life_keys.max(1) + n % ACTIVE_TENANTS,
            Self::Retentions => n % RETENTIONS.len() as u64,
        };
        let order = if self == Self::Ascending { KeyOrder::Ascending } else { KeyOrder::Random };
        Key { tenant: format!("bench/t{tenant}"), name: order.name(1, 0, n) }
    }

    /// How long after its completion the `n`th key has its result, and how long it is remembered.
    pub(super) fn times(self, n: u64, life: Duration) -> (Duration, Duration) {
        let of_tenant = RETENTIONS[usize::try_from(n % RETENTIONS.len() as u64).unwrap_or(0)];
        let (retention, whole) = if self == Self::Retentions { of_tenant } else { USUAL };
        (life * retention / 32, life * whole / 32)
    }

    /// The policies, as TOML.
    pub(super) fn policies(self, life: Duration) -> String {
        let fields = |n| {
            let (retention, whole) = self.times(n, life);
            let (retention_ms, memory_ms) = (retention.as_millis(), (whole - retention).as_millis());
            format!("retention_min_ms = 1\nretention_success_ms = {retention_ms}\nmemory_ms = {memory_ms}\n")
        };
        let mut text = format!("\n[policies.default]\n{}", fields(0));
        for tenant in (1..RETENTIONS.len() as u64).filter(|_| self == Self::Retentions) {
            let _infallible =
                write!(text, "\n[[policies.rules]]\ntenant = \"bench/t{tenant}\"\n{}", fields(tenant));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn no_tenant_of_one_life_is_left_in_the_next_but_one() {
        let tenants = |keys: std::ops::Range<u64>| -> BTreeSet<_> {
            keys.map(|n| Pattern::Tenants.key(n, 1_600).tenant).collect()
        };
        assert_eq!(tenants(0..100).len(), 8);
        assert!(tenants(0..1_600).is_disjoint(&tenants(3_200..4_800)));
    }
}
