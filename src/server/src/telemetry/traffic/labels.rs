//! Which pairs and operations have labels in the metrics: one list for the whole cluster.
//!
//! Contract: named pairs come first. A free place goes to the busiest candidate. When all are taken, the busiest
//! candidate replaces the least busy holder if it has twice its traffic: one pair and one operation in a round.

use super::activity::{Name, Weights};
use crate::config::MetricsSection;
use crate::telemetry::report::Pair;
use hapax_core::{Address, Operation, Tenant};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The operations with labels.
pub(super) const OPERATIONS_MAX: usize = 64;
/// The low bits of a version, which are a hash of the list.
const HASH_BITS: u32 = 20;

/// The pairs and operations with labels.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LabelList {
    version: u64,
    pub(super) pairs: BTreeSet<Pair>,
    pub(super) operations: BTreeSet<String>,
}

impl LabelList {
    /// A node's own list, until it has the cluster's.
    pub(super) fn of_named(section: &MetricsSection) -> Self {
        let pair = |(tenant, operation): (Tenant, Operation)| Pair {
            tenant: tenant.as_str().to_owned(),
            operation: operation.as_str().to_owned(),
        };
        let pairs: BTreeSet<Pair> = section.named_pairs().take(section.places()).map(pair).collect();
        let operations: BTreeSet<&String> = pairs.iter().map(|pair| &pair.operation).collect();
        Self { version: 0, operations: operations.into_iter().take(OPERATIONS_MAX).cloned().collect(), pairs }
    }

    /// Higher for a newer list; 0 before the first. Two leaders that change the same list in different ways make
    /// different versions, so all nodes settle on one of them.
    #[must_use]
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Whether a pair has a label.
    #[must_use]
    pub fn has(&self, pair: &Pair) -> bool {
        self.pairs.contains(pair)
    }

    /// Whether a pair has a label, or its operation has one for a tenant below its own.
    #[must_use]
    pub fn has_below(&self, Pair { tenant, operation }: &Pair) -> bool {
        let is_below =
            |own: &str| own.strip_prefix(tenant).is_some_and(|it| it.is_empty() || it.starts_with('/'));
        self.pairs.iter().any(|it| it.operation == *operation && is_below(&it.tenant))
    }

    /// Whether it is within the bounds, and has only names that callers can use.
    pub(super) fn is_valid(&self) -> bool {
        self.pairs.len() <= MetricsSection::PAIRS_MAX as usize
            && self.operations.len() <= OPERATIONS_MAX
            && self.pairs.iter().all(is_pair)
            && self.operations.iter().all(|operation| is_operation(operation))
    }
}

/// One node's traffic by pair and by operation, as weights that are halved in a day.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Candidates {
    pub(super) pairs: Vec<(Pair, u64)>,
    pub(super) operations: Vec<(String, u64)>,
}

impl Candidates {
    pub(super) fn of((pairs, operations): (Weights, Weights)) -> Self {
        let all = |weights: Weights| weights.labelled.into_iter().chain(weights.others);
        Self {
            pairs: all(pairs).filter_map(|(name, weight)| Some((pair_of(&name)?, weight))).collect(),
            operations: all(operations).map(|(name, weight)| (operation_of(&name), weight)).collect(),
        }
    }
}

/// The list that follows `list`, given the candidates of all nodes. Without `may_replace`, only named pairs take a label
/// from another. The version stays the same if nothing changes.
#[must_use]
pub fn next_labels(
    list: &LabelList,
    candidates: &[Candidates],
    section: &MetricsSection,
    may_replace: bool,
) -> LabelList {
    let named = LabelList::of_named(section);
    let pairs = candidates.iter().flat_map(|it| &it.pairs).filter(|it| is_pair(&it.0));
    let pairs = choose(&list.pairs, named.pairs, pairs, section.places(), may_replace);
    let operations = candidates.iter().flat_map(|it| &it.operations).filter(|it| is_operation(&it.0));
    let operations = choose(&list.operations, named.operations, operations, OPERATIONS_MAX, may_replace);
    // A node's own list must become the cluster's: the others may name other pairs.
    let is_own = list.version == 0 && !pairs.is_empty();
    if pairs == list.pairs && operations == list.operations && !is_own {
        return list.clone();
    }
    let hash = xxhash_rust::xxh3::xxh3_64(&serde_json::to_vec(&(&pairs, &operations)).unwrap_or_default());
    let count = (list.version >> HASH_BITS) + 1;
    LabelList { version: count << HASH_BITS | hash >> (u64::BITS - HASH_BITS), pairs, operations }
}

fn choose<'a, K: Ord + Clone>(
    holders: &'a BTreeSet<K>,
    named: BTreeSet<K>,
    candidates: impl Iterator<Item = &'a (K, u64)>,
    places: usize,
    may_replace: bool,
) -> BTreeSet<K> {
    let mut weights: BTreeMap<&K, u64> = holders.iter().map(|name| (name, 0)).collect();
    for (name, weight) in candidates.filter(|it| it.1 > 0) {
        let sum = weights.entry(name).or_default();
        *sum = sum.saturating_add(*weight);
    }
    let mut ranked: Vec<(&K, u64)> = weights.into_iter().filter(|(name, _)| !named.contains(name)).collect();
    ranked.sort_by_key(|(_, weight)| Reverse(*weight));
    let (mut chosen, waiting): (Vec<_>, Vec<_>) = ranked.into_iter().partition(|it| holders.contains(it.0));
    let places = places.saturating_sub(named.len());
    chosen.truncate(places);
    if chosen.len() < places {
        chosen.extend(waiting.iter().take(places - chosen.len()));
    } else if may_replace
        && let (Some(least), Some(busiest)) = (chosen.last_mut(), waiting.first())
        && busiest.1 / 2 >= least.1
    {
        *least = *busiest;
    }
    chosen.into_iter().map(|(name, _)| name.clone()).chain(named).collect()
}

/// What [`Address::pair_bytes`] returns for the addresses of a pair; `None` if no address can have its names.
pub(super) fn pair_bytes(pair: &Pair) -> Option<Vec<u8>> {
    Some(Address::operation_prefix(&Tenant::new(&pair.tenant).ok()?, &Operation::new(&pair.operation).ok()?))
}

/// The inverse of [`pair_bytes`].
pub(super) fn pair_of(name: &Name) -> Option<Pair> {
    let (tenant, operation) = Address::pair_of(name)?;
    Some(Pair { tenant: tenant.to_owned(), operation: operation.to_owned() })
}

pub(super) fn operation_of(name: &Name) -> String {
    String::from_utf8_lossy(name).into_owned()
}

fn is_pair(pair: &Pair) -> bool {
    pair_bytes(pair).is_some()
}

fn is_operation(name: &str) -> bool {
    Operation::new(name).is_ok()
}
