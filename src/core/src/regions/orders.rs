//! What operators ask of the routes, and what they are shown.
//!
//! Contract: the status types are the JSON of `hapax region status --json` and of `/state.json`, so a released field keeps its
//! name and meaning. Times are ms since 1970; what is not known is `null`.

use super::route::{Prefix, RouteSettings};
use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};

/// A change of a route. The order of the variants is frozen.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
#[serde(tag = "change", rename_all = "snake_case")]
pub enum RouteChange {
    /// Adds it, with this region as its home.
    Add {
        /// The other data region.
        standby: String,
        /// The witness.
        witness: Option<String>,
        /// Its times.
        settings: RouteSettings,
    },
    /// Removes it; this region keeps the records.
    Remove {
        /// Without the other members.
        force: bool,
    },
    /// Moves its home without a gap.
    Handover {
        /// The new home.
        to: String,
    },
    /// Makes this region its home, with a gap if need be.
    Failover {
        /// Without a second vote.
        force: bool,
    },
    /// The same, although the policies of this region protect less than the home's. From command format 4.
    FailoverToWeaker {
        /// Without a second vote.
        force: bool,
    },
    /// Lets a former member of a route, or a new cluster, serve its tenants without any of their records. From command format 4.
    Free,
}

impl RouteChange {
    /// The stable name.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Add { .. } => "route_add",
            Self::Remove { .. } | Self::Free => "route_remove",
            Self::Handover { .. } => "handover",
            Self::Failover { .. } | Self::FailoverToWeaker { .. } => "failover",
        }
    }
}

/// What this region is for a route. The order of the variants is frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RouteRole {
    /// It has begun to add the route.
    Adding,
    /// Its home.
    Home,
    /// It is becoming its home.
    Candidate,
    /// Its standby.
    Standby,
    /// Its witness.
    Witness,
    /// It is removing the route without the other members.
    Inheriting,
    /// It was the standby when the route was removed.
    Retired,
}

/// The routes, as one region sees them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegionStatus {
    /// This region's name; `None` if the node has no `[region]`.
    pub region: Option<String>,
    /// Its routes, by prefix.
    pub routes: Vec<RouteStatus>,
    /// The gaps that no region can close.
    pub lasting_gaps: Vec<LastingGap>,
    /// What the node that was asked refuses without a route.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refused: Vec<RefusedTenants>,
}
crate::fields_except!(RegionStatus { region, routes, lasting_gaps } refused);

/// Tenants whose records may be in another region.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefusedTenants {
    /// The tenants.
    pub prefix: Prefix,
    /// What their callers hear.
    pub why: String,
}

/// A gap that stays until nothing of its time is remembered.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
pub struct LastingGap {
    /// Its tenants.
    pub prefix: Prefix,
    /// Its end.
    pub end_ms: u64,
}

/// One route, as one region sees it.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
pub struct RouteStatus {
    /// Its tenants.
    pub route: Prefix,
    /// What this region is for it.
    pub role: RouteRole,
    /// The region that was last voted home.
    pub home: String,
    /// The other data region.
    pub standby: String,
    /// The witness.
    pub witness: Option<String>,
    /// Its times.
    pub settings: RouteSettings,
    /// The highest generation that this region has seen.
    pub generation: u64,
    /// Whether this region serves it now.
    pub is_serving: bool,
    /// How long the home may still serve without a further vote, ms.
    pub horizon_left_ms: u64,
    /// How far the standby's copy is behind, ms; `None` while it has no whole copy, or has not reported.
    pub lag_ms: Option<u64>,
    /// The end of its open gap.
    pub gap_end_ms: Option<u64>,
    /// Whether the home serves without a second vote.
    pub is_forced: bool,
    /// Whether the other data region has last reported other policies under the route.
    pub policies_differ: bool,
    /// Whether this region was restored or recovered, and so must not vote.
    pub has_lost_votes: bool,
    /// Its records in doubt in this region; `None` while a shard has not reported.
    pub in_doubt: Option<u64>,
    /// Its records with a conflict in this region; `None` while a shard has not reported.
    pub conflicts: Option<u64>,
    /// The other members.
    pub voters: Vec<VoterStatus>,
    /// Why the copy of the other region's records does not advance.
    pub feed_error: Option<String>,
}

/// Another member of a route.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
pub struct VoterStatus {
    /// Its name.
    pub region: String,
    /// Whether it has voted within the last three extensions.
    pub is_up: bool,
    /// By how much its wall clock at least differs from this region's, ms.
    pub clock_skew_ms: Option<u64>,
    /// Why its last vote is missing.
    pub error: Option<String>,
}
