//! The checks of a running cluster: what its nodes answer, and what follows from that.

use super::check::Check;
use super::machine::{FASTER_DISK, RENEW, SLOW_SYNC_MS, STALLING_SYNC_MS, certificate};
use super::regions::Routes;
use crate::args::Globals;
use crate::commands::gap::close_words;
use crate::commands::status::nodes::Nodes;
use crate::init::ask_each;
use crate::render::figures::{counted, millis};
use crate::render::{Screen, span};
use crate::session::{Session, client_config};
use hapax_client::{Error, ErrorCode, NodeReport};
use hapax_core::regions::GapStatus;
use hapax_server::security::{REJECTED, is_expiry_warning};
use hapax_server::telemetry::inspect::describe_gap;
use hapax_server::telemetry::report::{ClusterState, NodeRow, Question};
use hapax_wire::ClusterId;
use hapax_wire::client::ShardTable;
use hapax_wire::client::init::{InitReply, InitRequest, Report};
use hapax_wire::founding::FoundingId;
use hapax_wire::version::VERSION;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

/// A clock that is further from the quorum's is a warning, as for the alarm, ms.
const CLOCK_OFFSET_MAX_MS: u64 = 500;

/// What the nodes have answered.
pub(super) struct Answers {
    pub(super) cluster: Option<ClusterId>,
    pub(super) founding: Option<FoundingId>,
    /// Only if the cluster is a region.
    pub(super) routes: Option<Routes>,
    table: Arc<ShardTable>,
    map: Result<hapax_client::map::Map, String>,
    statuses: Vec<NodeReport>,
    own: Nodes,
    /// Each node's attempt to reach all its peers, by its client address.
    surveys: Vec<(String, Result<Option<Report>, Error>)>,
    /// The figures of each node, or why there are none.
    figures: Result<Vec<NodeRow>, String>,
    /// `None` if no node has reported them.
    gaps: Option<Vec<GapStatus>>,
}

/// The check of the certificate that this command connects with.
pub(super) fn own_certificate(dir: &Path) -> Check {
    certificate("client-certificate", dir)
}

/// The only check of a cluster of which no node answers.
pub(super) fn unreachable(error: &Error) -> Check {
    let next = "check --cluster and --security-dir; start all nodes, and run `hapax init` if they are new";
    Check::failed("cluster", error.text().to_owned(), next)
}

impl Answers {
    /// Asks every node.
    pub(super) async fn ask(globals: &Globals, screen: Screen) -> Result<Self, Error> {
        let session = Session::open(globals, screen).await?;
        let (client, config) = (session.client(), client_config(globals));
        let table = client.table();
        let addrs: BTreeSet<String> = table.nodes.iter().map(|node| node.client_addr.clone()).collect();
        let addrs = Vec::from_iter(addrs);
        let (statuses, own, surveys, state) = tokio::join!(
            client.status(),
            Nodes::ask(client, &config),
            ask_each(client, &addrs, &InitRequest::Survey),
            session.report::<ClusterState>(&Question::State)
        );
        let report = |(_, reply)| if let InitReply::Report(it) = reply { Some(*it) } else { None };
        let surveys = surveys.into_iter().map(|(addr, answer)| (addr, answer.map(report))).collect();
        let is_region = state.as_ref().is_ok_and(|it| it.regions.is_some() || it.regions_error.is_some());
        let (gaps, undated) = state.as_ref().ok().map(|it| (it.gaps.clone(), it.undated.clone())).unzip();
        let routes = if is_region {
            Some(Box::pin(Routes::ask(&session, undated.unwrap_or_default())).await)
        } else {
            None
        };
        let figures = state.map(|state| state.nodes).map_err(|error| format!("{error:#}"));
        let founding = session.founding().await.ok();
        let map = client.map(Vec::new()).await.map_err(|error| error.text().to_owned());
        Ok(Self {
            cluster: client.cluster(),
            map,
            founding,
            routes,
            table,
            statuses,
            own,
            surveys,
            figures,
            gaps,
        })
    }

    /// All checks.
    pub(super) fn checks(&self) -> Vec<Check> {
        let figures = self.figures.as_deref().map_err(String::as_str);
        vec![
            self.client_addresses(),
            self.peer_addresses(),
            self.readiness(),
            self.versions(),
            self.certificates(),
            replicas(&self.table),
            zones(&self.table),
            super::shards::check(self.map.as_ref().map_err(String::as_str), &self.statuses),
            clocks(figures),
            log_syncs(figures),
            self.gaps(),
        ]
    }

    fn gaps(&self) -> Check {
        let Some(gaps) = &self.gaps else { return Check::skipped("gaps", "no node has reported them") };
        gaps.iter().filter(|gap| gap.is_open).fold(Check::ok("gaps", "none is open"), |check, gap| {
            check.fail(
                [describe_gap(gap)],
                &format!("import what ran in it, then run `hapax {}`", close_words(gap)),
            )
        })
    }

    /// The beginning of a check that needs the report of every node.
    fn of_all_nodes(&self, name: &'static str, fine: &str) -> Check {
        let unreported = self.table.nodes.iter().filter(|node| self.own.report(node.id).is_none());
        unless_missing(name, fine, unreported.map(|node| node.name.as_str()))
    }

    fn client_addresses(&self) -> Check {
        let (mut refusing, mut failures) = (Vec::new(), Vec::new());
        for NodeReport { name, client_addr, status } in &self.statuses {
            match status {
                Ok(status) if status.name == *name => {}
                Ok(status) => failures.push(format!("{} answers at {client_addr}, not {name}", status.name)),
                Err(error) if error.code() == ErrorCode::Forbidden => {
                    refusing.push(format!("{name}: {}", error.text()))
                }
                Err(error) => failures.push(format!("{name} at {client_addr}: {}", error.text())),
            }
        }
        let nodes = counted(self.statuses.len() as u64, "node");
        Check::ok("client-addresses", format!("this machine reaches {nodes} at the advertised address"))
            .fail(refusing, "give this client `monitor = true` in access.toml")
            .fail(
                failures,
                "start the node, open its port, or correct `client` in cluster.nodes: clients connect there",
            )
    }

    fn peer_addresses(&self) -> Check {
        const NAME: &str = "peer-addresses";
        let is_forbidden = |error: &Error| error.code() == ErrorCode::Forbidden;
        if self.surveys.iter().all(|(_, answer)| answer.as_ref().is_err_and(is_forbidden)) {
            return Check::skipped(NAME, "it needs the role admin");
        }
        let unasked = self.surveys.iter().filter(|(_, answer)| !matches!(answer, Ok(Some(_))));
        let reports = self.surveys.iter().filter_map(|(_, answer)| answer.as_ref().ok()?.as_ref());
        let silent = reports.flat_map(|report| {
            report
                .silent
                .iter()
                .map(|(peer, why)| format!("{} does not reach {peer}: {why}", report.state.name))
        });
        unless_missing(NAME, "every node reaches every other", unasked.map(|(addr, _)| addr.as_str())).fail(
            silent,
            "start the node, open its peer port, or correct `peer` in cluster.nodes; delete a removed node from the files",
        )
    }

    fn readiness(&self) -> Check {
        let unready = self.said(|report| report.not_ready.iter().take(1).collect());
        let warnings =
            self.said(|report| report.warnings.iter().filter(|it| !is_expiry_warning(it)).collect());
        let (rejected, warnings): (Vec<_>, Vec<_>) =
            warnings.into_iter().partition(|it| it.contains(REJECTED));
        self.of_all_nodes("readiness", "all nodes are ready, and belong to one cluster")
            .warn(warnings, "do what the warning says")
            .fail(rejected, "the node would not start again; see docs/runbooks/security-reload-failed.md")
            .fail(unready, "see docs/runbooks/node-not-ready.md")
            .fail(self.own.disagreements(), "see docs/runbooks/two-clusters.md")
    }

    fn certificates(&self) -> Check {
        let expiring =
            self.said(|report| report.warnings.iter().filter(|it| is_expiry_warning(it)).collect());
        self.of_all_nodes("certificates", "no node has one that expires within 30 days").warn(expiring, RENEW)
    }

    /// Some lines of each node's report, after its name.
    fn said(&self, lines: impl Fn(&Report) -> Vec<&String>) -> Vec<String> {
        let of = |report: &Report| -> Vec<String> {
            lines(report).iter().map(|line| format!("{}: {line}", report.state.name)).collect()
        };
        self.own.reports().flat_map(of).collect()
    }

    fn versions(&self) -> Check {
        let mut running: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for status in self.statuses.iter().filter_map(|report| report.status.as_ref().ok()) {
            running.entry(&status.software).or_default().push(&status.name);
        }
        let each: Vec<String> =
            running.iter().map(|(version, on)| format!("{version} on {}", on.join(", "))).collect();
        let held = self.own.reports().filter(|report| report.protocol_version < VERSION);
        let held = held
            .map(|it| format!("{} speaks protocol {}, not {VERSION}", it.state.name, it.protocol_version));
        let silent = self.statuses.iter().filter(|report| report.status.is_err());
        let fine = format!("all nodes run {}", running.keys().next().unwrap_or(&"?"));
        let mixed = (each.len() > 1).then(|| each.join("; "));
        unless_missing("versions", &fine, silent.map(|report| report.name.as_str()))
            .warn(mixed.into_iter().chain(held), "finish the upgrade; see docs/operating/upgrade.md")
    }
}

/// A check that is fine, unless nodes are missing from it.
fn unless_missing<'a>(name: &'static str, fine: &str, missing: impl Iterator<Item = &'a str>) -> Check {
    match Vec::from_iter(missing).as_slice() {
        [] => Check::ok(name, fine),
        missing => Check::skipped(name, format!("no report from {}", missing.join(", "))),
    }
}

pub(super) fn replicas(table: &ShardTable) -> Check {
    let fewest = table.shards.iter().map(|shard| shard.replicas.len()).min().unwrap_or(0);
    Check::ok("replicas", format!("every shard has {fewest} or more")).warn(
        (fewest < 3).then(|| {
            format!("a shard has {}: the loss of one node stops it", counted(fewest as u64, "replica"))
        }),
        "run three nodes or more, with `hapax cluster set --replication 3`",
    )
}

pub(super) fn zones(table: &ShardTable) -> Check {
    const NEXT: &str =
        "run nodes in three zones, and name each node's as `zone` in cluster.nodes, or as node.zone";
    let zone_of = |id: u64| table.nodes.iter().find(|node| node.id == id).map_or("", |node| &node.zone);
    let mut critical: BTreeMap<&str, u64> = BTreeMap::new();
    for shard in &table.shards {
        let zones: Vec<&str> = shard.replicas.iter().map(|replica| zone_of(replica.node)).collect();
        for zone in BTreeSet::from_iter(&zones).into_iter().filter(|zone| !zone.is_empty()) {
            if 2 * zones.iter().filter(|other| *other == zone).count() >= zones.len() {
                *critical.entry(zone).or_default() += 1;
            }
        }
    }
    let unnamed: Vec<&str> =
        table.nodes.iter().filter(|it| it.zone.is_empty()).map(|it| it.name.as_str()).collect();
    let unnamed = (!unnamed.is_empty()).then(|| format!("no zone is named for {}", unnamed.join(", ")));
    let stops =
        |(zone, shards)| format!("the loss of the zone {zone} would stop {}", counted(shards, "shard"));
    Check::ok("zones", "every shard survives the loss of any zone")
        .warn(critical.into_iter().map(stops).chain(unnamed), NEXT)
}

pub(super) fn clocks(figures: Result<&[NodeRow], &str>) -> Check {
    const NAME: &str = "clocks";
    let nodes = match figures {
        Ok(nodes) => nodes,
        Err(why) => return Check::skipped(NAME, why),
    };
    let offsets = || nodes.iter().filter_map(|node| Some((&node.name, node.clock_offset_ms?)));
    let worst = offsets().map(|(_, offset)| offset.unsigned_abs()).max().unwrap_or(0);
    let wrong =
        offsets().filter(|(_, offset)| offset.unsigned_abs() > CLOCK_OFFSET_MAX_MS).map(|(name, offset)| {
            format!(
                "{name} is {} {}",
                span(offset.unsigned_abs()),
                if offset > 0 { "ahead" } else { "behind" }
            )
        });
    let unknown = nodes.iter().filter(|node| node.clock_offset_ms.is_none()).map(|node| node.name.as_str());
    unless_missing(NAME, &format!("all are within {} of the quorum's", span(worst)), unknown)
        .warn(wrong, "run NTP on that machine; see docs/concepts/log-time.md")
}

pub(super) fn log_syncs(figures: Result<&[NodeRow], &str>) -> Check {
    const NAME: &str = "log-syncs";
    let nodes = match figures {
        Ok(nodes) => nodes,
        Err(why) => return Check::skipped(NAME, why),
    };
    let tails = || nodes.iter().filter_map(|node| Some((&node.name, node.sync_p99_ms?)));
    let within = |above: f64, up_to: f64| {
        let slow = tails().filter(move |(_, tail)| *tail > above && *tail <= up_to);
        slow.map(|(name, tail)| format!("one recent sync in a hundred on {name} took {}", millis(tail)))
    };
    let worst = millis(tails().map(|(_, tail)| tail).fold(0.0, f64::max));
    let unknown = nodes.iter().filter(|node| node.sync_p99_ms.is_none()).map(|node| node.name.as_str());
    unless_missing(
        NAME,
        &format!("the 99th percentile of recent ones is {worst} on the slowest node"),
        unknown,
    )
    .warn(within(SLOW_SYNC_MS, STALLING_SYNC_MS), FASTER_DISK)
    .fail(within(STALLING_SYNC_MS, f64::INFINITY), FASTER_DISK)
}
