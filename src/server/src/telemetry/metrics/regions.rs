//! The metrics of routes, gaps and the archive. The gauges of routes come from the leader of the meta shard alone; each node has its own counters.

use super::{Families, Kind};
use crate::telemetry::inspect::archive;
use crate::telemetry::report::ArchiveRow;
use hapax_cluster::node::Node;
use hapax_core::regions::orders::{RouteRole, RouteStatus, VoterStatus};
use hapax_core::regions::{GapReply, Prefix};
use hapax_raft::base::routes::RouteCount;
use std::collections::BTreeMap;

/// The counts of a node, by route.
pub type RouteCounts = BTreeMap<Prefix, BTreeMap<RouteCount, u64>>;

pub(crate) fn add(node: &Node, families: &mut Families) {
    let routes = node.regions().own_status().map(|status| status.routes).unwrap_or_default();
    of_routes(&routes, &node.context().routes.counts(), families);

    let open = node.regions().gaps().iter().filter(|gap| gap.is_open).count();
    let help = "Shows how many gaps stop claims without a date, until an operator closes them or the old home returns.";
    families.single(Kind::Gauge, "hapax_gaps_open", help, open as f64);
    archive::of_node(node).inspect(|archive| of_archive(*archive, families));
}

/// Adds the metric of an archive.
pub fn of_archive(archive: ArchiveRow, families: &mut Families) {
    let help = "Shows how much of the past a restore from the archive may lack; +Inf before its first base. Only a cluster with an archive has it.";
    families.single(
        Kind::Gauge,
        "hapax_archive_lag_seconds",
        help,
        archive.lag_ms.map_or(f64::INFINITY, seconds),
    );
}

/// Adds the metrics of these routes.
pub fn of_routes(routes: &[RouteStatus], counts: &RouteCounts, families: &mut Families) {
    let has_part = |route: &&RouteStatus| {
        !matches!(route.role, RouteRole::Witness | RouteRole::Retired | RouteRole::Adding)
    };
    let routes: Vec<&RouteStatus> = routes.iter().filter(has_part).collect();
    if !routes.is_empty() {
        gauges(&routes, families);
    }
    if !counts.is_empty() {
        counters(counts, families);
    }
}

fn flag(is: bool) -> Option<f64> {
    Some(f64::from(u8::from(is)))
}

fn seconds(ms: u64) -> f64 {
    ms as f64 / 1000.0
}

fn gauges(routes: &[&RouteStatus], families: &mut Families) {
    let mut gauge = |name: &str, help: &str, value: fn(&RouteStatus) -> Option<f64>| {
        let samples =
            routes.iter().filter_map(|it| Some((vec![("route", it.route.to_string())], value(it)?)));
        families.labelled(Kind::Gauge, name, help, samples);
    };
    gauge("hapax_region_home", "Is 1 while this region serves the route.", |it| flag(it.is_serving));
    gauge(
        "hapax_region_generation",
        "Shows the highest generation of the route that this region has seen.",
        |it| Some(it.generation as f64),
    );
    gauge(
        "hapax_region_horizon_left_seconds",
        "Shows how long the home may still serve the route without a further vote.",
        |it| Some(seconds(it.horizon_left_ms)),
    );
    let help = "Shows how far the standby's copy of the route is behind; +Inf while it has no whole copy. Only the standby has it.";
    gauge("hapax_region_lag_seconds", help, |it| {
        (it.role != RouteRole::Home).then(|| it.lag_ms.map_or(f64::INFINITY, seconds))
    });
    gauge("hapax_region_max_skew_seconds", "Shows how much the route allows wall clocks to differ.", |it| {
        Some(seconds(it.settings.max_skew_ms))
    });
    gauge("hapax_region_forced", "Is 1 while this region serves the route without a second vote.", |it| {
        flag(it.is_forced)
    });
    let help = "Is 1 while the other data region has last reported other policies under the route.";
    gauge("hapax_region_policies_differ", help, |it| flag(it.policies_differ));
    gauge(
        "hapax_region_gap_open",
        "Is 1 while this region is home and may lack records of the last home.",
        |it| flag(it.gap_end_ms.is_some()),
    );
    let help = "Shows the keys of the route that may have run in both regions, until they are acknowledged.";
    gauge("hapax_region_conflicts", help, |it| it.conflicts.map(|count| count as f64));
    let mut of_voters = |name: &str, help: &str, value: fn(&VoterStatus) -> Option<f64>| {
        let voters = routes.iter().flat_map(|route| route.voters.iter().map(move |voter| (route, voter)));
        let samples = voters.filter_map(|(it, voter)| {
            Some((vec![("route", it.route.to_string()), ("voter", voter.region.clone())], value(voter)?))
        });
        families.labelled(Kind::Gauge, name, help, samples);
    };
    of_voters("hapax_region_voter_up", "Is 1 while another member of the route votes.", |it| flag(it.is_up));
    let help = "Shows by how much the wall clock of another member at least differs from this region's.";
    of_voters("hapax_region_clock_skew_seconds", help, |it| it.clock_skew_ms.map(seconds));
}

fn counters(counts: &RouteCounts, families: &mut Families) {
    let mut counter = |name: &str, help: &str, parts: &[(Option<(&'static str, &str)>, RouteCount)]| {
        let samples = counts.iter().flat_map(|(route, counts)| {
            parts.iter().map(move |(label, what)| {
                let labels = std::iter::once(("route", route.to_string()))
                    .chain(label.map(|(name, value)| (name, value.to_owned())));
                (labels.collect(), counts.get(what).copied().unwrap_or(0) as f64)
            })
        });
        families.labelled(Kind::Counter, name, help, samples);
    };
    let replies =
        [("in_doubt", GapReply::InDoubt), ("unavailable", GapReply::Refused), ("granted", GapReply::Granted)];
    let help = "Counts the claims that may have run in a gap, by their reply.";
    counter(
        "hapax_region_gap_claims_total",
        help,
        &replies.map(|(name, reply)| (Some(("reply", name)), RouteCount::Gap(reply))),
    );
    let help = "Counts the claims without a date that were granted in a gap that is accepted or only assumed; each may be a second run.";
    counter("hapax_region_undated_grants_total", help, &[(None, RouteCount::Gap(GapReply::Undated))]);
    let ways = [
        ("replayed", RouteCount::Replayed),
        ("forwarded", RouteCount::Forwarded),
        ("refused", RouteCount::Refused),
    ];
    let help = "Counts the calls that this node has taken as the standby, by what it did.";
    counter("hapax_region_standby_calls_total", help, &ways.map(|(name, what)| (Some(("how", name)), what)));
    let help = "Counts the approximate bytes of records that this node has pulled from the other region.";
    counter("hapax_region_feed_bytes_total", help, &[(None, RouteCount::FeedBytes)]);
}
