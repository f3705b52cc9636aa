//! The tenants that a new cluster shares with other regions.
//!
//! A member of a route that is wiped and founded again looks like any new cluster, and would grant every key once more. Only the
//! other members can tell.

use crate::route::Prefix;
use bincode::{Decode, Encode};
use std::collections::BTreeSet;

/// Which shared tenants a cluster may serve. One that was founded without other regions has none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct SharedTenants {
    /// Each other region at the founding, with what it may share.
    at_founding: BTreeSet<(String, Prefix)>,
    /// The regions that have said which of their routes name this one.
    answered: BTreeSet<String>,
    /// Those routes, each with the region that has it.
    named: BTreeSet<(String, Prefix)>,
    /// They have had a route here since, or an operator has freed them.
    freed: BTreeSet<Prefix>,
}

/// Why a tenant is not served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Blocked<'a> {
    /// The other region.
    pub region: &'a str,
    /// The tenants.
    pub prefix: &'a Prefix,
    /// Whether a route of that region names this one; otherwise it has not answered.
    pub is_named: bool,
}

impl std::fmt::Display for Blocked<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { region, prefix, is_named } = self;
        if *is_named {
            write!(
                f,
                "this cluster has lost its part in the route {prefix}: call the region that has its records. \
                 To rejoin, remove the route there and add it again"
            )
        } else {
            write!(
                f,
                "this cluster is new, and the region {region} has not yet said that no route under {prefix} names it. \
                 If none does, run `hapax region route remove '{prefix}' --serve-empty`"
            )
        }
    }
}

impl SharedTenants {
    /// For a cluster that is founded with these regions, each with what it may share.
    pub fn founded(peers: impl IntoIterator<Item = (String, Prefix)>) -> Self {
        Self { at_founding: peers.into_iter().collect(), ..Self::default() }
    }

    /// What is blocked and not wholly freed, routes first.
    pub fn blocked(&self) -> impl Iterator<Item = Blocked<'_>> {
        let named = self.named.iter().map(|it| (it, true));
        let unasked = self.at_founding.iter().filter(|(region, _)| !self.answered.contains(region));
        let all = named.chain(unasked.map(|it| (it, false)));
        let all = all.map(|((region, prefix), is_named)| Blocked { region, prefix, is_named });
        all.filter(|blocked| !self.freed.iter().any(|freed| freed.contains(blocked.prefix)))
    }

    /// Why a tenant is not served, if it is not. A region that is no longer a peer is not waited for.
    pub fn blocks(&self, tenant: &str, is_peer: impl Fn(&str) -> bool) -> Option<Blocked<'_>> {
        let blocked = self
            .blocked()
            .find(|it| it.prefix.covers_tenant(tenant) && (it.is_named || is_peer(it.region)))?;
        (!self.freed.iter().any(|freed| freed.covers_tenant(tenant))).then_some(blocked)
    }

    /// Whether anything under a prefix may be blocked.
    #[must_use]
    pub fn blocks_under(&self, prefix: &Prefix) -> bool {
        self.blocked().any(|blocked| blocked.prefix.overlaps(prefix)) && !self.is_freed(prefix)
    }

    /// Whether all tenants under a prefix were freed.
    #[must_use]
    pub fn is_freed(&self, prefix: &Prefix) -> bool {
        self.freed.iter().any(|freed| freed.contains(prefix))
    }

    /// Notes the routes of a region that name this one.
    pub fn answer(&mut self, region: &str, routes: Vec<Prefix>) {
        self.named.extend(routes.into_iter().map(|prefix| (region.to_owned(), prefix)));
        self.answered.insert(region.to_owned());
    }

    /// Serves the tenants under a prefix, whatever other regions say.
    pub fn free(&mut self, prefix: &Prefix) {
        self.freed.insert(prefix.clone());
    }

    /// Adds what another node knows.
    pub fn merge(&mut self, theirs: &Self) {
        self.at_founding.extend(theirs.at_founding.iter().cloned());
        self.answered.extend(theirs.answered.iter().cloned());
        self.named.extend(theirs.named.iter().cloned());
        self.freed.extend(theirs.freed.iter().cloned());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shared_tenant_is_held_until_all_its_regions_have_denied_it_or_it_is_freed() {
        let prefix = |text| Prefix::new(text).unwrap();
        let blocked = |shared: &SharedTenants| {
            ["acme/a", "acme/b", "beta", "own"].map(|tenant| Some(shared.blocks(tenant, |_| true)?.is_named))
        };
        let peers = [("eu", "acme"), ("eu", "beta"), ("ap", "beta")];
        let mut shared = SharedTenants::founded(peers.map(|(name, it)| (name.to_owned(), prefix(it))));
        assert_eq!(blocked(&shared), [Some(false), Some(false), Some(false), None]);

        shared.answer("eu", vec![prefix("acme/a")]);
        assert_eq!(blocked(&shared), [Some(true), None, Some(false), None]);
        assert_eq!(shared.blocks("beta", |region| region != "ap"), None);

        // The route is removed before another node asks.
        let mut other = SharedTenants::default();
        other.answer("eu", Vec::new());
        other.answer("ap", Vec::new());
        shared.merge(&other);
        assert_eq!(blocked(&shared), [Some(true), None, None, None]);

        shared.free(&prefix("acme/a/x"));
        assert!(shared.blocks("acme/a/x", |_| true).is_none() && shared.blocks_under(&prefix("acme")));
        shared.free(&prefix("acme"));
        assert_eq!(blocked(&shared), [None; 4]);
    }
}
