//! The status as JSON. A released field keeps its name and meaning.

use super::findings::{Findings, leader};
use super::nodes::Nodes;
use hapax_client::NodeReport;
use hapax_wire::status::{ShardRole, ShardStatus};
use serde_json::{Value, json};

pub(super) fn as_json(found: &Findings) -> Value {
    let Findings { reports, table, own, state, .. } = found;
    let (condition, reasons) = found.condition();
    let shards = table.shards.iter().map(|entry| {
        let of_shard = &found.replicas(entry.shard);
        json!({
            "shard": entry.shard,
            "leader": leader(of_shard).map(|(name, _)| name),
            "replicas": of_shard.iter().map(|(name, shard)| replica(name, shard)).collect::<Vec<_>>(),
        })
    });
    json!({
        "healthy": found.is_healthy(),
        "condition": condition,
        "reasons": reasons,
        "state": state.as_ref().ok(),
        "state_error": state.as_ref().err(),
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
        "digest": hex::encode(shard.digest),
    })
}
