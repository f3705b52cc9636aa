//! The tables of nodes and of shards.

use super::findings::{Findings, Replica, leader};
use crate::render::figures::{UNKNOWN, age, compact, count, known, millis, second, size};
use crate::render::grid::Column::{Figure, Text};
use crate::render::grid::Grid;
use crate::render::sheet::{Sheet, Span, Tone};
use hapax_client::NodeReport;
use hapax_wire::client::ShardEntry;
use hapax_wire::status::{NodeStatus, ShardRole, ShardStatus};
use std::collections::BTreeSet;

/// The letter for a node's part in a shard, and its meaning.
type Letter = (&'static str, &'static str);

/// Adds the nodes' figures, and then their addresses and versions.
pub(super) fn add_nodes(sheet: &mut Sheet, found: &Findings) {
    let reports = found.by_name();
    let columns = [
        Text("NODE"),
        Text("STATE"),
        Figure("UP"),
        Figure("LEADS"),
        Figure("REPLICAS"),
        Figure("RECORDS"),
        Figure("FREE"),
        Figure("SYNC p99"),
        Figure("CLOCK"),
    ];
    Grid::new(&columns, reports.iter().map(|report| node_row(found, report))).add_to(sheet);
    let setup = |report: &&NodeReport| {
        let status = report.status.as_ref().ok();
        let (software, engine) =
            status.map_or((UNKNOWN, UNKNOWN), |it| (it.software.as_str(), it.engine.name.as_str()));
        [report.name.as_str(), &report.client_addr, software, engine].map(Span::from)
    };
    let columns = [Text("NODE"), Text("CLIENTS"), Text("VERSION"), Text("ENGINE")];
    Grid::new(&columns, reports.iter().map(setup)).add_to(sheet);
}

fn node_row(found: &Findings, report: &NodeReport) -> Vec<Span> {
    let troubles: Vec<String> = found.troubles(report).into_iter().map(|(state, _)| state).collect();
    let status = report.status.as_ref().ok();
    let state = match status {
        Some(_) if troubles.is_empty() => Tone::Good.of("up"),
        Some(_) => Tone::Warning.of(troubles.join(", ")),
        None => Tone::Bad.of(troubles.join(", ")),
    };
    let row = found.state.iter().flat_map(|state| &state.nodes).find(|row| row.name == report.name);
    let leads = |it: &NodeStatus| it.shards.iter().filter(|shard| shard.role == ShardRole::Leader).count();
    let records = |it: &NodeStatus| {
        let data = it.shards.iter().filter(|shard| shard.shard != hapax_core::META_SHARD);
        data.fold(0, |sum, shard| shard.records.saturating_add(sum))
    };
    let offset = |ms: i64| if ms.unsigned_abs() < 1000 { format!("{ms} ms") } else { millis(ms as f64) };
    let figures = [
        known(status, |it| age(it.uptime_ms)),
        known(status, |it| leads(it).to_string()),
        known(status, |it| it.shards.len().to_string()),
        known(status.map(records), compact),
        known(row.and_then(|it| it.free_bytes), size),
        known(row.and_then(|it| it.sync_p99_ms), millis),
        known(row.and_then(|it| it.clock_offset_ms), offset),
    ];
    [Span::from(&report.name), state].into_iter().chain(figures.map(Span::from)).collect()
}

/// Adds the shards: in one table if that fits, otherwise with the positions of their logs in a second one.
pub(super) fn add_shards(sheet: &mut Sheet, found: &Findings, now_ms: u64) {
    let (reports, mut legend) = (found.by_name(), BTreeSet::new());
    let row = |entry: &ShardEntry| {
        let replicas = found.replicas(entry.shard);
        let letters: Vec<Letter> = reports.iter().map(|report| letter(found, report, entry)).collect();
        legend.extend(letters.iter().copied());
        let letters: Vec<&str> = letters.iter().map(|(letter, _)| *letter).collect();
        let (name, shard) = leader(&replicas).unzip();
        let figures = [
            known(shard, |it| compact(it.records)),
            known(shard, |it| compact(lag(&replicas, it))),
            known(shard, |it| count(it.in_doubt)),
            known(shard, |it| it.term.to_string()),
            known(shard, |it| it.applied_index.to_string()),
            known(shard, |it| format!("+{}", it.last_index.saturating_sub(it.applied_index))),
            known(shard.filter(|it| it.time.0 > 0), |it| second(it.time.0, now_ms)),
        ];
        let first = [
            entry.shard.to_string().into(),
            name.map_or(Tone::Bad.of("none"), Span::from),
            letters.join(" ").into(),
        ];
        first.into_iter().chain(figures.map(Span::from)).collect::<Vec<_>>()
    };
    let columns = [
        Figure("SHARD"),
        Text("LEADER"),
        Text("REPLICAS"),
        Figure("RECORDS"),
        Figure("LAG"),
        Figure("IN DOUBT"),
        Figure("TERM"),
        Figure("APPLIED"),
        Figure("LAST"),
        Figure("TIME"),
    ];
    let grid = Grid::new(&columns, found.table.shards.iter().map(row));
    if grid.fits() {
        grid.add_to(sheet);
    } else {
        grid.only(&[0, 1, 2, 3, 4, 5]).add_to(sheet);
        grid.only(&[0, 6, 7, 8, 9]).add_to(sheet);
    }
    let legend: Vec<String> =
        legend.iter().rev().map(|(letter, meaning)| format!("{letter} {meaning}")).collect();
    sheet.say(format!("replicas in the order of the nodes: {}", legend.join(", ")));
}

fn letter(found: &Findings, report: &NodeReport, entry: &ShardEntry) -> Letter {
    let status = report.status.as_ref().ok();
    let Some(shard) = status.and_then(|it| it.shards.iter().find(|shard| shard.shard == entry.shard)) else {
        let node = found.table.nodes.iter().find(|node| node.name == report.name);
        let is_placed = node.is_some_and(|node| entry.replicas.iter().any(|it| it.node == node.id));
        return if is_placed { (UNKNOWN, "not reported") } else { (".", "none") };
    };
    if status.is_some_and(|it| found.own.version_lock(it.node).is_some()) {
        return ("R", "refused");
    }
    let letter = match shard.role {
        ShardRole::Leader => "L",
        ShardRole::Follower => "F",
        ShardRole::Learner => "N",
        ShardRole::Candidate => "C",
        ShardRole::Stopped => "S",
    };
    (letter, shard.role.name())
}

/// The difference between the applied indexes of the leader and the slowest replica that answered, in log entries.
fn lag(replicas: &[Replica<'_>], leader: &ShardStatus) -> u64 {
    let slowest = replicas.iter().map(|(_, shard)| shard.applied_index).min().unwrap_or_default();
    leader.applied_index.saturating_sub(slowest)
}
