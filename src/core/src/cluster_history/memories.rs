//! For how long keys were remembered under earlier policies, or in another region.
//!
//! A *memory* here is a policy's retention of a success plus its memory: the age at which a dated claim is too old. Once it has
//! grown, a request may be young enough although its record is gone.
//!
//! Contract: what is dropped or merged to bound the size never makes [`EarlierMemories::forgotten_at`] later.

use crate::address::Address;
use crate::digest::Hasher;
use crate::policy::Policies;
use crate::route::Prefix;
use crate::time::{LogTime, WallTime};
use crate::verbs::claim::AHEAD_MAX_MS;
use bincode::{Decode, Encode};
use std::collections::{BTreeMap, BTreeSet};

/// The memory of a scope about which a table says nothing.
const NO_LIMIT: u64 = u64::MAX;
/// A larger table is stored and sent as its shortest memory.
const TABLE_BYTES_MAX: usize = 32 << 10;
/// What a rule counts beyond its name.
const RULE_BYTES: usize = 64;
/// With more earlier tables, the oldest two become one.
const TABLES_MAX: usize = 16;
/// The least by which a caller's clock is taken to be ahead, ms.
const AHEAD_MIN_MS: u64 = 2_000;

/// The memory of each tenant and operation, ms. It is looked up as a policy is.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Memories {
    default_ms: u64,
    /// By tenant: that of all other operations, and those of some.
    tenants: BTreeMap<String, (u64, BTreeMap<String, u64>)>,
}

impl Memories {
    /// Those of these policies.
    #[must_use]
    pub fn of(policies: &Policies) -> Self {
        let memory_ms = |tenant: &str, operation: &str| {
            let policy = policies.find(tenant, operation);
            policy.retention_success_ms + policy.memory_ms
        };
        let tenants = policies.tenants().filter(|tenant| Prefix::ALL.covers_tenant(tenant));
        Self::build(tenants.map(|tenant| (tenant, policies.operations_of(tenant).collect())), memory_ms)
    }

    /// Asks for the memory of these tenants, parents first, and of their operations. The empty name stands for all others.
    fn build<'a>(
        scopes: impl IntoIterator<Item = (&'a str, BTreeSet<&'a str>)>,
        memory_ms: impl Fn(&str, &str) -> u64,
    ) -> Self {
        let mut built = Self::flat(memory_ms("", ""));
        for (tenant, operations) in scopes {
            let other_ms = memory_ms(tenant, "");
            let own = operations.iter().map(|operation| (*operation, memory_ms(tenant, operation)));
            let own = own.filter(|(_, ms)| *ms != other_ms).map(|(operation, ms)| (operation.to_owned(), ms));
            let rule = (other_ms, own.collect::<BTreeMap<_, _>>());

            let is_inherited =
                built.rule(tenant).map_or((built.default_ms, BTreeMap::new()) == rule, |it| *it == rule);
            if !is_inherited {
                built.tenants.insert(tenant.to_owned(), rule);
            }
        }
        built
    }

    fn flat(default_ms: u64) -> Self {
        Self { default_ms, tenants: BTreeMap::new() }
    }

    fn rule(&self, tenant: &str) -> Option<&(u64, BTreeMap<String, u64>)> {
        let mut paths = std::iter::successors(Some(tenant), |path| Some(path.rsplit_once('/')?.0));
        paths.find_map(|path| self.tenants.get(path))
    }

    fn find(&self, tenant: &str, operation: &str) -> u64 {
        self.rule(tenant).map_or(self.default_ms, |(other_ms, own)| *own.get(operation).unwrap_or(other_ms))
    }

    /// The table of what `combine` makes of both memories of each scope.
    fn zip(&self, other: &Self, combine: impl Fn(u64, u64) -> u64) -> Self {
        let tenants: BTreeSet<&str> =
            self.tenants.keys().chain(other.tenants.keys()).map(String::as_str).collect();
        let operations = |tenant: &str| {
            let rules = self.rule(tenant).into_iter().chain(other.rule(tenant));
            rules.flat_map(|(_, own)| own.keys()).map(String::as_str).collect()
        };
        Self::build(tenants.into_iter().map(|tenant| (tenant, operations(tenant))), |tenant, operation| {
            combine(self.find(tenant, operation), other.find(tenant, operation))
        })
    }

    /// Only those that are shorter than the `other` ones.
    fn shorter_than(&self, other: &Self) -> Self {
        self.zip(other, |ours, theirs| if ours < theirs { ours } else { NO_LIMIT })
    }

    fn is_empty(&self) -> bool {
        self.shortest_ms() == NO_LIMIT
    }

    fn shortest_ms(&self) -> u64 {
        let of_tenants = self.tenants.values().flat_map(|(other_ms, own)| own.values().chain([other_ms]));
        of_tenants.fold(self.default_ms, |shortest, ms| shortest.min(*ms))
    }

    /// Only those under a prefix.
    fn under(&self, prefix: &Prefix) -> Self {
        if *prefix == Prefix::ALL {
            return self.clone();
        }
        let tenants = BTreeMap::from([(prefix.as_str().to_owned(), (0, BTreeMap::new()))]);
        self.zip(&Self { default_ms: NO_LIMIT, tenants }, u64::max)
    }

    fn bounded(self) -> Self {
        let names = self.tenants.iter().flat_map(|(tenant, (_, own))| own.keys().chain([tenant]));
        let bytes: usize = names.map(|name| RULE_BYTES + name.len()).sum();
        if bytes > TABLE_BYTES_MAX { Self::flat(self.shortest_ms()) } else { self }
    }
}

/// The memories that a node applies now, as it stores and sends them.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct InForce {
    /// Of the exact ones.
    digest: u128,
    /// None is longer than the exact one.
    memories: Memories,
}

impl InForce {
    fn of(memories: &Memories) -> Self {
        let mut hasher = Hasher::new();
        hasher.add(memories);
        Self { digest: hasher.finish(), memories: memories.clone().bounded() }
    }

    /// Until when they count as in force if they are seen so at `now`: a round time, so that not each sighting is stored.
    fn seen_until(&self, now: WallTime) -> WallTime {
        let step_ms = self.memories.shortest_ms().clamp(AHEAD_MIN_MS, AHEAD_MAX_MS);
        now.after(step_ms - now.0 % step_ms)
    }
}

/// Memories that were shorter than the present ones, each with the time until which they were in force; the oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct EarlierMemories(Vec<(Memories, WallTime)>);

impl EarlierMemories {
    /// From when on the record of a request may be gone, if it may have been granted under a shorter memory.
    #[must_use]
    pub fn forgotten_at(&self, address: &Address, first_sent: LogTime) -> Option<LogTime> {
        let forgotten_at = |(memories, until): &(Memories, WallTime)| {
            let memory_ms = memories.find(address.tenant(), address.operation());
            let was_in_force =
                first_sent.as_wall_time() < until.after(memory_ms.clamp(AHEAD_MIN_MS, AHEAD_MAX_MS));
            (was_in_force && memory_ms != NO_LIMIT).then(|| first_sent.after(memory_ms))
        };
        self.0.iter().filter_map(forgotten_at).min()
    }

    /// Adds those memories that are shorter than the `present` ones. The others are covered once the present ones end.
    fn add(&mut self, memories: &Memories, until: WallTime, present: &Memories) {
        let new = memories.shorter_than(present).bounded();
        let covers = |(a, a_until): (&Memories, WallTime), (b, b_until): (&Memories, WallTime)| {
            a_until >= b_until && b.shorter_than(a).is_empty()
        };
        if new.is_empty() || self.0.iter().any(|(old, at)| covers((old, *at), (&new, until))) {
            return;
        }

        self.0.retain(|(old, at)| !covers((&new, until), (old, *at)));
        self.0.insert(self.0.partition_point(|(_, at)| *at <= until), (new, until));
        if self.0.len() > TABLES_MAX {
            let (oldest, _) = self.0.remove(0);
            self.0[0].0 = oldest.zip(&self.0[0].0, u64::min).bounded();
        }
    }
}

/// For how long a node or a region remembers keys, and did so earlier.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Remembered {
    /// `None` before a node has first started.
    pub in_force: Option<InForce>,
    /// The shorter ones before that.
    pub earlier: EarlierMemories,
}

impl Remembered {
    /// Puts the `present` memories in force. Other ones were so until `now`.
    pub fn replace(&mut self, present: &Memories, now: WallTime) {
        let new = InForce::of(present);
        if let Some(old) = self.in_force.take().filter(|old| old.digest != new.digest) {
            self.earlier.add(&old.memories, now, present);
        }
        self.in_force = Some(new);
    }

    /// Takes what another node or region remembers `now` under a prefix. It has granted nothing after `end`, if that is
    /// known. `present` are the memories in force here.
    pub fn merge(
        &mut self,
        theirs: &Self,
        prefix: &Prefix,
        (now, end): (WallTime, Option<WallTime>),
        present: &Memories,
    ) {
        let own = InForce::of(&present.under(prefix));
        let in_force = theirs.in_force.iter().filter(|it| it.digest != own.digest);
        let in_force = in_force.map(|it| (&it.memories, it.seen_until(now)));
        let earlier = theirs.earlier.0.iter().map(|(memories, until)| (memories, *until));

        for (memories, until) in earlier.chain(in_force) {
            self.earlier.add(&memories.under(prefix), end.map_or(until, |end| end.min(until)), present);
        }
    }

    /// What another region gets of it. `present` are the memories in force here.
    #[must_use]
    pub fn under(&self, prefix: &Prefix, present: &Memories) -> Self {
        let earlier = self.earlier.0.iter().map(|(memories, until)| (memories.under(prefix), *until));
        Self {
            in_force: Some(InForce::of(&present.under(prefix))),
            earlier: EarlierMemories(earlier.filter(|(memories, _)| !memories.is_empty()).collect()),
        }
    }
}

#[cfg(test)]
mod tests;
