//! The gaps in the state of the cluster. Pure.

use crate::telemetry::hub::parts::StatePart;
use crate::telemetry::report::{ClusterState, Condition, UndatedRow};
use crate::text::times::utc;
use hapax_core::WallTime;
use hapax_core::regions::{GapSource, GapStatus, Prefix};
use std::collections::BTreeMap;

/// Adds the gaps to a state that has been judged without them. One that is not open is left out once `memory_ms` has passed.
pub(super) fn add(state: &mut ClusterState, mut gaps: Vec<GapStatus>, memory_ms: u64) {
    gaps.retain(|gap| gap.is_open || WallTime(gap.end_ms).after(memory_ms).0 > state.at_ms);
    state.gaps = gaps;

    let reason = gap_reason(state);
    if state.condition == Condition::Healthy && reason.is_some() {
        state.condition = Condition::Degraded;
    }
    state.reasons.extend(reason);
}

/// Why the gaps make a cluster degraded, if they do.
#[must_use]
pub fn gap_reason(state: &ClusterState) -> Option<String> {
    state.gaps.iter().any(|gap| gap.is_open).then(|| "a gap is open, and keys without a date wait".to_owned())
}

/// What a gap may lack, as a short clause.
#[must_use]
pub fn describe_gap(gap: &GapStatus) -> String {
    let whose = if gap.tenants == Prefix::ALL { String::new() } else { format!(" of {}", gap.tenants) };
    let origin = match gap.source {
        GapSource::Cluster => "",
        GapSource::Region => " in another region",
    };
    let period = match gap.since_ms {
        Some(since_ms) => format!("from {} to {}", utc(since_ms), utc(gap.end_ms)),
        None => format!("before {}", utc(gap.end_ms)),
    };
    format!("work{whose} that was done{origin} {period} may be missing")
}

/// The sums of all nodes, by route.
pub(super) fn undated<'a>(parts: impl Iterator<Item = &'a StatePart>) -> Vec<UndatedRow> {
    let mut sums: BTreeMap<&Prefix, (u64, u64)> = BTreeMap::new();
    for row in parts.flat_map(|part| &part.undated) {
        let (grants, undated) = sums.entry(&row.route).or_default();
        *grants = grants.saturating_add(row.grants);
        *undated = undated.saturating_add(row.undated);
    }

    let row = |(route, (grants, undated)): (&Prefix, _)| UndatedRow { route: route.clone(), grants, undated };
    sums.into_iter().map(row).collect()
}
