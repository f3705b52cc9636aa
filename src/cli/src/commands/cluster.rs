//! `hapax cluster`: the settings that change while the cluster runs.

use super::map_change::show;
use crate::args::{Globals, ms};
use crate::exit::Exit;
use crate::render::{Screen, span};
use crate::session::Session;
use clap::{Args, Subcommand};
use hapax_client::map::{Change, Map, SettingsUpdate};
use hapax_server::text::values;
use serde_json::{Value, json};
use std::time::Duration;

/// Show and change how the cluster places and moves replicas
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax cluster show
  hapax cluster set --lost-after 2h                  before a long maintenance
  hapax cluster set --moves 8 --snapshot-rate 256    faster moves, at the cost of latency
  hapax cluster set --paused true")]
pub(super) struct ClusterArgs {
    #[command(subcommand)]
    command: ClusterCommand,
}

#[derive(Subcommand, Clone, Debug)]
enum ClusterCommand {
    /// Show the settings, and how many shards are being moved
    Show,
    /// Change settings on all nodes, without a restart
    Set(SetArgs),
}

#[derive(Args, Clone, Debug)]
#[group(required = true, multiple = true)]
struct SetArgs {
    /// Keep this many replicas of each shard: 1, 3, 5 or 7; a lower number deletes replicas
    #[arg(long, value_name = "NUMBER")]
    replication: Option<u8>,
    /// Rebuild a node's replicas on other nodes once it has been silent for this long, such as 10m; at least 1s
    #[arg(long, value_name = "DURATION", value_parser = values::duration)]
    lost_after: Option<Duration>,
    /// Let each node receive this many replicas at a time, and give away as many: 1 to 64
    #[arg(long, value_name = "NUMBER")]
    moves: Option<u8>,
    /// Let each node send snapshots at this rate, and receive them at this rate, in MiB/s: 1 or more
    #[arg(long, value_name = "MIB")]
    snapshot_rate: Option<u32>,
    /// With true, start no moves or repairs; those under way finish, and `hapax shard move` still works
    #[arg(long, value_name = "BOOL")]
    paused: Option<bool>,
}

impl ClusterArgs {
    /// Shows or changes the settings.
    pub(super) async fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let changes = match &self.command {
            ClusterCommand::Show => Vec::new(),
            ClusterCommand::Set(args) => vec![Change::Set(SettingsUpdate {
                replication: args.replication,
                lost_after_ms: args.lost_after.map(ms),
                moves: args.moves,
                snapshot_bytes_per_s: args.snapshot_rate.map(|mib| u64::from(mib) << 20),
                paused: args.paused,
            })],
        };
        let map = Session::open(globals, screen).await?.client().map(changes).await?;
        show(screen, as_json(&map), as_text(&map))
    }
}

fn moving(map: &Map) -> usize {
    map.rows.iter().filter(|row| row.is_moving()).count()
}

fn as_text(map: &Map) -> String {
    let settings = &map.settings;
    let lines = [
        ("map version", map.version.to_string()),
        ("nodes", map.nodes.len().to_string()),
        ("shards", format!("{} ({} being moved)", map.shards(), moving(map))),
        ("replication", settings.replication.to_string()),
        ("lost-after", span(settings.lost_after_ms)),
        ("moves", settings.moves.to_string()),
        ("snapshot-rate", format!("{} MiB/s", settings.snapshot_bytes_per_s >> 20)),
        ("paused", settings.paused.to_string()),
    ];
    lines.map(|(name, value)| format!("{name:<15}{value}\n")).concat()
}

fn as_json(map: &Map) -> Value {
    let settings = &map.settings;
    json!({
        "version": map.version,
        "nodes": map.nodes.len(),
        "shards": map.shards(),
        "moving": moving(map),
        "replication": settings.replication,
        "lost_after_ms": settings.lost_after_ms,
        "moves": settings.moves,
        "snapshot_bytes_per_s": settings.snapshot_bytes_per_s,
        "paused": settings.paused,
    })
}
