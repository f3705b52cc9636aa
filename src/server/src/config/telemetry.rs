//! The sections for labels, explanations and traces. Their doc comments are the text of docs/reference/config.md.

use super::check::Errors;
use hapax_core::{Operation, Tenant};
use serde::{Deserialize, Serialize};

/// What the metrics show, and which tenants and operations get labels.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct MetricsSection {
    /// At most this many pairs of tenant and operation get labels: 0 to 500. The others count as the tenant `OTHER`.
    pub pairs: u32,
    /// These pairs always have labels, each written as `TENANT:OPERATION`. The busiest ones get the remaining labels.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub named: Vec<String>,
    /// When all labels are taken, one may pass to a busier pair at this interval, in milliseconds: 100 to 86400000. Free
    /// labels are given out sooner.
    pub round_ms: u64,
    /// A call that takes longer than this to serve counts as slow, in milliseconds: 1 to 60000.
    pub slow_ms: u64,
    /// Whether each replica shows its term, log indexes, log time, queue, waiters and memory. With hundreds of shards,
    /// `false` makes a scrape much smaller; leadership, lag, moves, records and claims in doubt are always shown.
    pub shard_details: bool,
}

impl Default for MetricsSection {
    fn default() -> Self {
        Self { pairs: 100, named: Vec::new(), round_ms: 600_000, slow_ms: 50, shard_details: true }
    }
}

impl MetricsSection {
    /// The highest value of `pairs`.
    pub const PAIRS_MAX: u32 = 500;

    /// The number of pairs that get labels.
    #[must_use]
    pub fn places(&self) -> usize {
        self.pairs.min(Self::PAIRS_MAX) as usize
    }

    /// The valid entries of `named`.
    pub fn named_pairs(&self) -> impl Iterator<Item = (Tenant, Operation)> + '_ {
        self.named.iter().filter_map(|text| pair(text))
    }

    pub(super) fn check(&self, errors: &mut Errors) {
        errors.between("metrics.pairs", self.pairs, 0, Self::PAIRS_MAX);
        errors.between("metrics.round_ms", self.round_ms, 100, 86_400_000);
        errors.between("metrics.slow_ms", self.slow_ms, 1, 60_000);
        let fits = u32::try_from(self.named.len()).is_ok_and(|named| named <= self.pairs);
        errors.that(fits, "metrics.named", "has more entries than metrics.pairs allows");
        for (i, text) in self.named.iter().enumerate() {
            errors.that(pair(text).is_some(), format!("metrics.named[{i}]"), "is not TENANT:OPERATION");
        }
    }
}

fn pair(text: &str) -> Option<(Tenant, Operation)> {
    let (tenant, operation) = text.split_once(':')?;
    Some((Tenant::new(tenant).ok()?, Operation::new(operation).ok()?))
}

/// The journal of answers that `hapax explain` reads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ExplainSection {
    /// The journal takes at most this much of the data directory, in bytes: 1 MiB to 1 TiB, or 0 to keep none.
    pub bytes: u64,
}

impl Default for ExplainSection {
    fn default() -> Self {
        Self { bytes: 1 << 30 }
    }
}

impl ExplainSection {
    pub(super) fn check(&self, errors: &mut Errors) {
        let is_valid = self.bytes == 0 || (1 << 20..=1 << 40).contains(&self.bytes);
        errors.that(is_valid, "explain.bytes", "is neither 0 nor between 1 MiB and 1 TiB");
    }
}
