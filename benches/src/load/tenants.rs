//! Which tenant a key belongs to.
//!
//! Contract: the tenant is a function of the key, so that a replay finds its record. The `n`th tenant gets `1/n` as many keys
//! as the first (Zipf). Tenants differ in their first segment, because that is what a shard schedules by.

use super::hapax::{OPERATION, TENANT};
use anyhow::{Context as _, Result};
use std::hash::{DefaultHasher, Hasher as _};

/// The weight of the first tenant; large enough that rounding does not matter for a million.
const FIRST_WEIGHT: u64 = 1 << 40;

/// The tenants of a load.
#[derive(Clone, Debug)]
pub struct Tenants {
    /// Never empty.
    names: Vec<String>,
    /// The sum of the weights up to and including each tenant.
    bounds: Vec<u64>,
}

impl Default for Tenants {
    fn default() -> Self {
        Self { names: vec![TENANT.to_owned()], bounds: vec![FIRST_WEIGHT] }
    }
}

impl Tenants {
    /// So many, and at least one: for `a/b`, they are `a/b`, `a-2/b`, `a-3/b`, and so on.
    ///
    /// # Errors
    /// When one of the names is not a tenant.
    pub fn new(first: &str, count: u32) -> Result<Self> {
        let (mut names, mut bounds, mut sum) = (Vec::new(), Vec::new(), 0);
        for rank in 1..=u64::from(count.max(1)) {
            let name = if rank == 1 { first.to_owned() } else { sibling(first, &rank.to_string()) };
            hapax_client::address(&name, OPERATION, "key").with_context(|| format!("the tenant {name:?}"))?;
            sum += FIRST_WEIGHT / rank;
            names.push(name);
            bounds.push(sum);
        }
        Ok(Self { names, bounds })
    }

    /// One tenant that is none of these: for `a/b`, it is `a-quiet/b`.
    ///
    /// # Errors
    /// When its name is too long.
    pub fn quiet(&self) -> Result<Self> {
        Self::new(&sibling(self.first(), "quiet"), 1)
    }

    /// The busiest one.
    #[must_use]
    pub fn first(&self) -> &str {
        &self.names[0]
    }

    /// How many there are.
    #[must_use]
    pub fn count(&self) -> usize {
        self.names.len()
    }

    /// The position of a key's tenant, from 0.
    #[must_use]
    pub fn position(&self, key: &str) -> usize {
        let [_, .., sum] = self.bounds.as_slice() else { return 0 };
        let mut hasher = DefaultHasher::new();
        hasher.write(key.as_bytes());
        let point = hasher.finish() % sum;
        self.bounds.partition_point(|bound| *bound <= point)
    }

    /// The tenant of a key.
    #[must_use]
    pub fn of(&self, key: &str) -> &str {
        &self.names[self.position(key)]
    }
}

/// The same path with a suffix on its first segment.
fn sibling(tenant: &str, suffix: &str) -> String {
    let (root, rest) = tenant.split_at(tenant.find('/').unwrap_or(tenant.len()));
    format!("{root}-{suffix}{rest}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::work::Work;

    #[test]
    fn the_nth_tenant_gets_an_nth_of_the_keys_of_the_first() {
        let (tenants, work) = (Tenants::new("a/b", 4).unwrap(), Work::new(1, 0..=0, 1));
        let mut keys = [0_u32; 4];
        (0..25_000).for_each(|n| keys[tenants.position(&work.key(0, n))] += 1);
        for (found, expected) in keys.into_iter().zip([12_000, 6000, 4000, 3000]) {
            assert!(found.abs_diff(expected) < 400, "{keys:?}");
        }
    }

    #[test]
    fn tenants_differ_in_their_first_segment() {
        assert_eq!(Tenants::new("a/b", 3).unwrap().names, ["a/b", "a-2/b", "a-3/b"]);
        assert_eq!(Tenants::new("a", 2).unwrap().quiet().unwrap().of("key"), "a-quiet");
        assert!(Tenants::new("A", 1).is_err() && Tenants::new(&"a".repeat(64), 2).is_err());
    }
}
