//! What a region has of the records of each route, as a backup or an export states it. Pure.

use crate::text::times::utc;
use hapax_core::regions::Prefix;
use hapax_core::regions::orders::{RegionStatus, RouteRole};
use serde::{Deserialize, Serialize};

/// One region's records of a route.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq, Serialize)]
pub struct RouteCopy {
    /// Its tenants.
    pub route: Prefix,
    /// It has what was acknowledged before this time, but for the gaps; ms since 1970. `None` if the copy is partial.
    pub reached_ms: Option<u64>,
    /// The ends of its gaps: what an earlier home has acknowledged before such a time may be missing.
    pub gap_ends_ms: Vec<u64>,
}

impl RouteCopy {
    /// The copies of a region that had this status at `now_ms`.
    #[must_use]
    pub fn all(status: &RegionStatus, now_ms: u64) -> Vec<Self> {
        let mut all = Vec::new();
        for route in &status.routes {
            let reached_ms = match route.role {
                RouteRole::Witness | RouteRole::Retired => continue,
                RouteRole::Home | RouteRole::Adding => Some(now_ms),
                RouteRole::Standby | RouteRole::Candidate | RouteRole::Inheriting => {
                    route.lag_ms.map(|lag_ms| now_ms.saturating_sub(lag_ms))
                }
            };
            all.push(Self {
                route: route.route.clone(),
                reached_ms,
                gap_ends_ms: Vec::from_iter(route.gap_end_ms),
            });
        }

        for gap in &status.lasting_gaps {
            match all.iter_mut().find(|copy| copy.route == gap.prefix) {
                Some(copy) => copy.gap_ends_ms.push(gap.end_ms),
                None => all.push(Self {
                    route: gap.prefix.clone(),
                    reached_ms: Some(now_ms),
                    gap_ends_ms: vec![gap.end_ms],
                }),
            }
        }
        all
    }

    /// What may be missing, of all that was acknowledged before `began_ms`.
    #[must_use]
    pub fn shortfalls(&self, began_ms: u64) -> Vec<String> {
        let behind = match self.reached_ms {
            None => Some("this region has no whole copy".to_owned()),
            Some(ms) => (ms < began_ms).then(|| format!("the copy has reached only {}", utc(ms))),
        };
        let gaps = self
            .gap_ends_ms
            .iter()
            .map(|ms| format!("a gap hides what an earlier home did before {}", utc(*ms)));
        behind.into_iter().chain(gaps).map(|what| format!("route {}: {what}", self.route)).collect()
    }
}
