//! `hapax status`: nodes, shards, leaders, log positions, records.

use super::args::Globals;
use super::exit::Exit;
use super::render::{Screen, plain_table, span, utc};
use super::session::Session;
use clap::Args;
use comfy_table::{CellAlignment, Table};
use hapax_client::{Error, ErrorCode, NodeReport};
use hapax_raft::status::{CAN_LEAD, DIFFER};
use hapax_wire::client::ShardTable;
use hapax_wire::status::{NodeStatus, ShardRole, ShardStatus};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

/// Show nodes, shards, leaders, log positions and records
///
/// Exit status 1 if a node does not answer or accepts no new claims, or if a shard has no leader.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax status
  hapax status --watch
  hapax status --json | jq '.shards[] | select(.leader == null)'")]
pub(super) struct StatusArgs {
    /// Refresh every second
    #[arg(long)]
    watch: bool,
}

impl StatusArgs {
    /// Prints the status, once or until the user stops it.
    pub(super) async fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let session = Session::open(globals, screen).await?;
        loop {
            let reports = session.client().status().await;
            let table = session.client().table();
            let exit = if is_healthy(&reports, &table) { Exit::Ok } else { Exit::Error };
            if screen.json {
                screen.json(&as_json(&reports, &table))?;
            } else {
                if self.watch {
                    screen.clear()?;
                }
                screen.out(as_text(&reports, &table).as_bytes())?;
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

fn is_healthy(reports: &[NodeReport], table: &ShardTable) -> bool {
    let shards = replicas(reports);
    reports.iter().all(|report| report.status.as_ref().is_ok_and(can_lead))
        && table
            .shards
            .iter()
            .all(|entry| shards.get(&entry.shard).is_some_and(|shard| leader(shard).is_some()))
}

fn as_text(reports: &[NodeReport], table: &ShardTable) -> String {
    let mut out = format!("{}\n\n", nodes(reports));
    out.push_str(&shards_table(reports, table).to_string());
    out.push('\n');
    for report in reports {
        if let Err(error) = &report.status {
            let what = if is_refusal(error) { "refuses to answer" } else { "does not answer" };
            out.push_str(&format!("\n{} at {} {what}: {error}\n", report.name, report.client_addr));
        }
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

fn nodes(reports: &[NodeReport]) -> Table {
    let mut table =
        plain_table(&["NODE", "CLIENTS", "STATE", "VERSION", "UP", "LEADS", "REPLICAS", "RECORDS", "ENGINE"]);
    for report in reports {
        match &report.status {
            Ok(status) => table.add_row(node_row(report, status)),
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

fn node_row(report: &NodeReport, status: &NodeStatus) -> Vec<String> {
    let leads = status.shards.iter().filter(|shard| shard.role == ShardRole::Leader);
    vec![
        status.name.clone(),
        report.client_addr.clone(),
        state(status),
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
fn state(status: &NodeStatus) -> String {
    let stopped = status.shards.iter().filter(|shard| shard.role == ShardRole::Stopped).count();
    let mut state = Vec::new();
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

fn shards_table(reports: &[NodeReport], table: &ShardTable) -> Table {
    let known = replicas(reports);
    let mut out = plain_table(&[
        "SHARD", "LEADER", "TERM", "APPLIED", "LAST", "LAG", "RECORDS", "IN DOUBT", "TIME", "REPLICAS",
    ]);
    for entry in &table.shards {
        let of_shard = known.get(&entry.shard).map_or(&[][..], Vec::as_slice);
        let names = of_shard.iter().map(|(name, shard)| format!("{name}:{}", shard.role.name()));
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

fn as_json(reports: &[NodeReport], table: &ShardTable) -> Value {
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
        "healthy": is_healthy(reports, table),
        "table_version": table.version,
        "nodes": reports.iter().map(node).collect::<Vec<_>>(),
        "shards": shards.collect::<Vec<_>>(),
    })
}

fn node(report: &NodeReport) -> Value {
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
        "digest": crate::values::show_hex(&shard.digest),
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
        let json = as_json(&reports, &table());
        assert_eq!(json["shards"][0]["leader"], "b");
        assert_eq!(json["healthy"], true);
        assert_eq!(json["nodes"][0]["leads"], 1);
        let text = as_text(&reports, &table());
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
            (as_text(&reports, &table()), is_healthy(&reports, &table()))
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
        assert_eq!(as_json(&reports, &table())["healthy"], false);
        assert!(as_text(&reports, &table()).contains("none"));
    }
}
