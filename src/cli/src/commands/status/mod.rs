//! `hapax status`: nodes, shards, leaders, log positions, records.

pub(crate) mod nodes;

use super::status::nodes::{Nodes, printable};
use crate::args::Globals;
use crate::exit::Exit;
use crate::render::{Screen, plain_table, span, utc};
use crate::session::{Session, client_config};
use clap::Args;
use comfy_table::{CellAlignment, Table};
use hapax_client::{Error, ErrorCode, NodeReport};
use hapax_raft::cluster::status::{CAN_LEAD, DIFFER};
use hapax_wire::client::ShardTable;
use hapax_wire::status::{NodeStatus, ShardRole, ShardStatus};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

/// The most reasons that are shown for a node that is not ready.
const REASONS_MAX: usize = 3;

/// Show nodes, shards, leaders, log positions and records
///
/// Exit status 1 if a node does not answer, accepts no new claims or is refused for its version, if a shard has no leader, or
/// if the nodes of --cluster are not one cluster.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax status
  hapax status --watch
  hapax status --json | jq '.shards[] | select(.leader == null)'")]
pub(super) struct StatusArgs {
    /// Refresh the status every second
    #[arg(long)]
    watch: bool,
}

impl StatusArgs {
    /// Prints the status, once or until the user stops it.
    pub(super) async fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let session = Session::open(globals, screen).await?;
        loop {
            let config = client_config(globals);
            let (reports, own) =
                tokio::join!(session.client().status(), Nodes::ask(session.client(), &config));
            let table = session.client().table();
            let exit = if is_healthy(&reports, &table, &own) { Exit::Ok } else { Exit::Error };
            if screen.json {
                screen.json(&as_json(&reports, &table, &own))?;
            } else {
                if self.watch {
                    screen.clear()?;
                }
                screen.out(as_text(&reports, &table, &own).as_bytes())?;
            }
            if !self.watch {
                return Ok(exit);
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
            let _keeps_the_old_table = session.client().refresh_table().await;
        }
    }
}

/// The replicas of each shard that reported their status, with the names of their nodes.
type Replicas<'a> = BTreeMap<u32, Vec<(&'a str, &'a ShardStatus)>>;

fn replicas(reports: &[NodeReport]) -> Replicas<'_> {
    let mut shards = Replicas::new();
    for status in reports.iter().filter_map(|report| report.status.as_ref().ok()) {
        for shard in &status.shards {
            shards.entry(shard.shard).or_default().push((&status.name, shard));
        }
    }
    shards
}

/// The leader: the replica that claims to lead, in the highest term if a deposed one does not know yet.
fn leader<'a>(replicas: &[(&'a str, &'a ShardStatus)]) -> Option<(&'a str, &'a ShardStatus)> {
    replicas
        .iter()
        .filter(|(_, shard)| shard.role == ShardRole::Leader)
        .max_by_key(|(_, shard)| shard.term)
        .copied()
}

fn is_healthy(reports: &[NodeReport], table: &ShardTable, own: &Nodes) -> bool {
    let shards = replicas(reports);
    let takes_part = |status: &NodeStatus| can_lead(status) && own.version_lock(status.node).is_none();
    own.disagreements().is_empty()
        && reports.iter().all(|report| report.status.as_ref().is_ok_and(takes_part))
        && table
            .shards
            .iter()
            .all(|entry| shards.get(&entry.shard).is_some_and(|shard| leader(shard).is_some()))
}

fn as_text(reports: &[NodeReport], table: &ShardTable, own: &Nodes) -> String {
    let mut out = format!("{}\n\n", nodes(reports, own));
    out.push_str(&shards_table(reports, table, own).to_string());
    out.push('\n');
    for report in reports {
        if let Err(error) = &report.status {
            let what = if is_refusal(error) { "refuses to answer" } else { "does not answer" };
            out.push_str(&format!("\n{} at {} {what}: {error}\n", report.name, report.client_addr));
        }
    }
    let remarks = remarks(reports, table, own);
    if !remarks.is_empty() {
        out.push_str(&format!("\n{}\n", printable(&remarks.join("\n"))));
    }
    if replicas(reports).values().any(|shard| leader(shard).is_none())
        && reports.iter().any(|it| it.status.is_err())
    {
        out.push_str(
            "\nnext: start the silent nodes; if their disks are gone, see `hapax shard recover --help`\n",
        );
    }
    out
}

/// What the nodes say is wrong with them, and where they disagree.
fn remarks(reports: &[NodeReport], table: &ShardTable, own: &Nodes) -> Vec<String> {
    let mut remarks = Vec::new();
    for status in reports.iter().filter_map(|report| report.status.as_ref().ok()) {
        remarks.extend(own.version_lock(status.node).map(|(version, level)| {
            format!(
                "{} is refused by its peers: it speaks protocol version {version}, and the cluster needs {level}. Upgrade it, \
                 and remove cluster.protocol_version",
                status.name
            )
        }));
    }
    for report in own.reports() {
        let name = &report.state.name;
        let (shown, more) = report.not_ready.split_at(report.not_ready.len().min(REASONS_MAX));
        remarks.extend(shown.iter().map(|why| format!("{name} is not ready: {why}")));
        remarks.extend(
            (!more.is_empty()).then(|| format!("{name} is not ready for more reasons: see its /readyz")),
        );
        remarks.extend(report.warnings.iter().map(|warning| format!("warning: {name}: {warning}")));
    }
    remarks.extend(
        own.unanswered(table).map(|(addr, why)| format!("note: {addr} was named, and gave no report: {why}")),
    );
    remarks.extend(own.disagreements().into_iter().map(|what| format!("error: {what}")));
    remarks
}

fn nodes(reports: &[NodeReport], own: &Nodes) -> Table {
    let mut table =
        plain_table(&["NODE", "CLIENTS", "STATE", "VERSION", "UP", "LEADS", "REPLICAS", "RECORDS", "ENGINE"]);
    for report in reports {
        match &report.status {
            Ok(status) => table.add_row(node_row(report, status, own)),
            Err(error) => {
                let state = match error.field() {
                    Some("certificate") => "certificate expired",
                    _ if is_refusal(error) => "refuses",
                    _ => "silent",
                };
                table.add_row([report.name.as_str(), &report.client_addr, state, "", "", "", "", "", ""])
            }
        };
    }
    numbers(&mut table, 5..8);
    table
}

/// Whether the node is running, but refuses to answer this client.
fn is_refusal(error: &Error) -> bool {
    matches!(error.code(), ErrorCode::Forbidden | ErrorCode::Unauthenticated)
}

fn node_row(report: &NodeReport, status: &NodeStatus, own: &Nodes) -> Vec<String> {
    let leads = status.shards.iter().filter(|shard| shard.role == ShardRole::Leader);
    vec![
        status.name.clone(),
        report.client_addr.clone(),
        state(status, own),
        status.software.clone(),
        span(status.uptime_ms),
        leads.count().to_string(),
        status.shards.len().to_string(),
        status
            .shards
            .iter()
            .filter(|shard| shard.shard != hapax_core::META_SHARD)
            .map(|shard| shard.records)
            .sum::<u64>()
            .to_string(),
        status.engine.name.clone(),
    ]
}

/// `up`, or the reasons why the node is not fully operational.
fn state(status: &NodeStatus, own: &Nodes) -> String {
    let stopped = status.shards.iter().filter(|shard| shard.role == ShardRole::Stopped).count();
    let mut state = Vec::new();
    if own.version_lock(status.node).is_some() {
        state.push("version refused".to_owned());
    } else if own.report(status.node).is_some_and(|report| !report.not_ready.is_empty()) {
        state.push("not ready".to_owned());
    }
    state.extend((stopped > 0).then(|| format!("{stopped} stopped")));
    state.extend((!can_lead(status)).then(|| "accepts no claims".to_owned()));
    let differing = status.log.iter().filter(|figure| figure.value > 0);
    let differing = differing.filter_map(|figure| figure.name.strip_suffix(DIFFER));
    state.extend(differing.map(|setting| format!("{setting} differ")));
    if state.is_empty() { "up".to_owned() } else { state.join(", ") }
}

/// Whether the node accepts new claims; earlier versions do not report this.
fn can_lead(status: &NodeStatus) -> bool {
    !status.log.iter().any(|figure| figure.name == CAN_LEAD && figure.value == 0)
}

fn shards_table(reports: &[NodeReport], table: &ShardTable, own: &Nodes) -> Table {
    let statuses = reports.iter().filter_map(|report| report.status.as_ref().ok());
    let refused: Vec<&str> =
        statuses.filter(|it| own.version_lock(it.node).is_some()).map(|it| &*it.name).collect();
    let role =
        |name: &str, shard: &ShardStatus| if refused.contains(&name) { "refused" } else { shard.role.name() };
    let known = replicas(reports);
    let mut out = plain_table(&[
        "SHARD", "LEADER", "TERM", "APPLIED", "LAST", "LAG", "RECORDS", "IN DOUBT", "TIME", "REPLICAS",
    ]);
    for entry in &table.shards {
        let of_shard = known.get(&entry.shard).map_or(&[][..], Vec::as_slice);
        let names = of_shard.iter().map(|(name, shard)| format!("{name}:{}", role(name, shard)));
        let names = names.collect::<Vec<_>>().join(" ");
        let row = match leader(of_shard) {
            Some((name, shard)) => vec![
                entry.shard.to_string(),
                name.to_owned(),
                shard.term.to_string(),
                shard.applied_index.to_string(),
                shard.last_index.to_string(),
                lag(of_shard, shard).to_string(),
                shard.records.to_string(),
                shard.in_doubt.to_string(),
                utc(shard.time.0),
                names,
            ],
            None => {
                let mut row = vec![String::new(); 9];
                row[0] = entry.shard.to_string();
                "none".clone_into(&mut row[1]);
                row.push(names);
                row
            }
        };
        out.add_row(row);
    }
    numbers(&mut out, 2..8);
    out
}

/// The difference between the applied indexes of the leader and the slowest replica that answered, in log entries.
fn lag(replicas: &[(&str, &ShardStatus)], leader: &ShardStatus) -> u64 {
    let slowest = replicas.iter().map(|(_, shard)| shard.applied_index).min().unwrap_or_default();
    leader.applied_index.saturating_sub(slowest)
}

fn numbers(table: &mut Table, columns: std::ops::Range<usize>) {
    for column in columns {
        if let Some(column) = table.column_mut(column) {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
}

fn as_json(reports: &[NodeReport], table: &ShardTable, own: &Nodes) -> Value {
    let known = replicas(reports);
    let shards = table.shards.iter().map(|entry| {
        let of_shard = known.get(&entry.shard).map_or(&[][..], Vec::as_slice);
        json!({
            "shard": entry.shard,
            "leader": leader(of_shard).map(|(name, _)| name),
            "replicas": of_shard.iter().map(|(name, shard)| replica(name, shard)).collect::<Vec<_>>(),
        })
    });
    json!({
        "healthy": is_healthy(reports, table, own),
        "disagreements": own.disagreements(),
        "table_version": table.version,
        "nodes": reports.iter().map(|report| node(report, own)).collect::<Vec<_>>(),
        "shards": shards.collect::<Vec<_>>(),
    })
}

fn node(report: &NodeReport, own: &Nodes) -> Value {
    let said = report.status.as_ref().ok().and_then(|status| own.report(status.node));
    match &report.status {
        Ok(status) => json!({
            "name": status.name,
            "client_addr": report.client_addr,
            "up": true,
            "id": format!("{:012x}", status.node >> 16),
            "software": status.software,
            "uptime_ms": status.uptime_ms,
            "leads": status.shards.iter().filter(|shard| shard.role == ShardRole::Leader).count(),
            "replicas": status.shards.len(),
            "engine": status.engine.name,
            "engine_figures": figures(&status.engine.figures),
            "log_figures": figures(&status.log),
            "founding": said.and_then(|it| it.state.side.as_ref()).map(|side| side.id().to_string()),
            "version_refused": own.version_lock(status.node).is_some(),
            "not_ready": said.map(|it| &it.not_ready),
            "warnings": said.map(|it| &it.warnings),
        }),
        Err(error) => json!({
            "name": report.name,
            "client_addr": report.client_addr,
            "up": false,
            "error": error.to_string(),
        }),
    }
}

fn figures(figures: &[hapax_wire::status::Figure]) -> Value {
    figures
        .iter()
        .map(|figure| (figure.name.clone(), Value::from(figure.value)))
        .collect::<serde_json::Map<_, _>>()
        .into()
}

fn replica(node: &str, shard: &ShardStatus) -> Value {
    json!({
        "node": node,
        "role": shard.role.name(),
        "term": shard.term,
        "last_index": shard.last_index,
        "committed_index": shard.committed_index,
        "applied_index": shard.applied_index,
        "purged_index": shard.purged_index,
        "time_ms": shard.time.0,
        "records": shard.records,
        "in_doubt": shard.in_doubt,
        "digest": hapax_server::text::values::show_hex(&shard.digest),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_core::LogTime;
    use hapax_wire::client::{ReplicaRef, ShardEntry};
    use hapax_wire::status::{EngineStatus, Figure};

    fn shard(role: ShardRole, term: u64, applied_index: u64) -> ShardStatus {
        ShardStatus {
            shard: 0,
            replica: 1,
            role,
            leader: None,
            term,
            last_index: applied_index,
            committed_index: applied_index,
            applied_index,
            purged_index: 0,
            time: LogTime(0),
            records: 5,
            in_doubt: 1,
            digest: [0xab; 16],
            matches: vec![],
        }
    }

    fn report(name: &str, shards: Vec<ShardStatus>) -> NodeReport {
        let status = NodeStatus {
            node: 0x1234_0000,
            name: name.to_owned(),
            software: "0.1.0".to_owned(),
            uptime_ms: 61_000,
            shards,
            engine: EngineStatus { name: "fjall".to_owned(), figures: vec![] },
            log: vec![],
        };
        NodeReport { client_addr: format!("{name}:7401"), name: name.to_owned(), status: Ok(status) }
    }

    fn table() -> ShardTable {
        let replicas = vec![ReplicaRef { node: 1, replica: 1 }];
        ShardTable {
            version: 1,
            shards: vec![ShardEntry { shard: 0, leader: None, replicas }],
            nodes: vec![],
        }
    }

    #[test]
    fn the_leader_of_the_highest_term_is_shown() {
        let reports = [
            report("a", vec![shard(ShardRole::Leader, 3, 100)]),
            report("b", vec![shard(ShardRole::Leader, 4, 120)]),
            report("c", vec![shard(ShardRole::Follower, 4, 110)]),
        ];
        let json = as_json(&reports, &table(), &Nodes::default());
        assert_eq!(json["shards"][0]["leader"], "b");
        assert_eq!(json["healthy"], true);
        assert_eq!(json["nodes"][0]["leads"], 1);
        let text = as_text(&reports, &table(), &Nodes::default());
        let row = text.lines().find(|line| line.trim_start().starts_with("0 ")).unwrap();
        assert!(row.contains(" b ") && row.contains(" 20 "), "{text}");
    }

    #[test]
    fn a_node_that_takes_no_claims_or_is_configured_otherwise_says_so() {
        let of = |figures: &[(&str, u64)]| {
            let mut report = report("a", vec![shard(ShardRole::Leader, 3, 100)]);
            let figure = |(name, value): &(&str, u64)| Figure { name: (*name).to_owned(), value: *value };
            report.status.as_mut().unwrap().log = figures.iter().map(figure).collect();
            let reports = [report];
            (
                as_text(&reports, &table(), &Nodes::default()),
                is_healthy(&reports, &table(), &Nodes::default()),
            )
        };
        let (text, healthy) = of(&[("can_lead", 1), ("policies_differ", 0)]);
        assert!(text.contains(" up ") && healthy, "{text}");
        let (text, healthy) = of(&[("can_lead", 1), ("policies_differ", 2)]);
        assert!(text.contains(" policies differ ") && healthy, "{text}");
        let (text, healthy) = of(&[("can_lead", 0)]);
        assert!(text.contains(" accepts no claims ") && !healthy, "{text}");
    }

    #[test]
    fn a_shard_without_a_leader_is_not_healthy() {
        let reports = [report("a", vec![shard(ShardRole::Candidate, 3, 100)])];
        assert_eq!(as_json(&reports, &table(), &Nodes::default())["healthy"], false);
        assert!(as_text(&reports, &table(), &Nodes::default()).contains("none"));
    }

    /// What a node of one cluster says about itself.
    fn says(
        node: u64,
        protocol_version: u16,
        not_ready: &[&str],
        warnings: &[&str],
    ) -> (String, crate::init::Answer) {
        use hapax_wire::client::init::{InitReply, Report};
        use hapax_wire::client::{Limits, Welcome};
        use hapax_wire::founding::{NodeState, Side, Stage};
        let (cluster, name) = (hapax_wire::ClusterId([1; 16]), format!("n{}", node >> 16));
        let id = hapax_wire::ids::NodeId::from_u64(node);
        let nodes = [1, 2].map(|it| (hapax_wire::ids::NodeId::from_u64(it << 16), format!("n{it}")));
        let map = hapax_wire::map::Map::founded(cluster, 1, &nodes, &[vec![id.replica(0)]]);
        let state = NodeState {
            node: id,
            name: name.clone(),
            peer_addr: String::new(),
            client_addr: String::new(),
            stage: Stage::Running,
            listed: Vec::new(),
            joins: false,
            permit: Vec::new(),
            side: Some(Side::new(id, &map)),
        };
        let texts = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect();
        let report = Report {
            cluster,
            state,
            protocol_version,
            level: protocol_version,
            not_ready: texts(not_ready),
            warnings: texts(warnings),
            peers: Vec::new(),
            silent: Vec::new(),
        };
        let welcome = Welcome {
            version: 4,
            cluster,
            node,
            node_name: name.clone(),
            table_version: 1,
            limits: Limits::default(),
        };
        (name, Ok((welcome, Some(InitReply::Report(Box::new(report))))))
    }

    #[test]
    fn a_refused_version_a_rejected_file_and_the_reason_for_not_being_ready_are_shown() {
        let reports = [(1, ShardRole::Leader), (2, ShardRole::Follower)].map(|(number, role)| {
            let mut report = report(&format!("n{number}"), vec![shard(role, 3, 100)]);
            report.status.as_mut().unwrap().node = number << 16;
            report
        });
        let own =
            Nodes::of(vec![says(1 << 16, 4, &[], &["access.toml \x1b"]), says(2 << 16, 4, &["disk"], &[])]);
        let text = as_text(&reports, &table(), &own);
        assert!(
            text.contains("warning: n1: access.toml \\u{1b}") && text.contains("n2 is not ready: disk"),
            "{text}"
        );
        assert!(is_healthy(&reports, &table(), &own));

        let own = Nodes::of(vec![says(1 << 16, 4, &[], &[]), says(2 << 16, 3, &[], &[])]);
        let text = as_text(&reports, &table(), &own);
        assert!(text.contains(" version refused ") && text.contains("n1:leader n2:refused"), "{text}");
        let json = as_json(&reports, &table(), &own);
        assert_eq!((&json["healthy"], &json["nodes"][1]["version_refused"]), (&json!(false), &json!(true)));
    }
}
