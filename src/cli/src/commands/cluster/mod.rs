//! `hapax cluster`: the settings that change while the cluster runs.

mod shards;

use super::map_change::show;
use crate::args::{Globals, ms};
use crate::exit::Exit;
use crate::render::{Screen, span, splits};
use crate::session::Session;
use clap::{Args, Subcommand};
use hapax_client::map::{Change, Map, SettingsUpdate, ShardsUpdate, SplitChange};
use hapax_server::telemetry::report::SplitRow;
use hapax_server::text::values;
use serde_json::{Value, json};
use std::time::Duration;

/// Show and change the number of shards, and how the cluster places and moves replicas
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax cluster show
  hapax cluster set --shards 12 --wait               from 3 or 6 shards, while the cluster serves
  hapax cluster set --lost-after 2h                  before a long maintenance
  hapax cluster set --moves 8 --snapshot-rate 256    faster moves, at the cost of latency
  hapax cluster set --paused true")]
pub(super) struct ClusterArgs {
    #[command(subcommand)]
    command: ClusterCommand,
}

#[derive(Subcommand, Clone, Debug)]
enum ClusterCommand {
    /// Show the settings, the splits, and how many shards are being moved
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
    /// With true, start no moves, repairs or splits; those under way finish, and `hapax shard move` still works
    #[arg(long, value_name = "BOOL")]
    paused: Option<bool>,
    /// Double the number of shards until it is this one, at most 1024; this cannot be undone. The earlier number cancels a
    /// doubling in which no shard has split yet
    #[arg(long, value_name = "NUMBER")]
    shards: Option<u32>,
    /// With true, double the number of shards whenever they have grown large, or the nodes are twice as many
    #[arg(long, value_name = "BOOL")]
    auto_split: Option<bool>,
    /// Show the progress until the cluster has the number of shards of --shards
    #[arg(long, requires = "shards")]
    wait: bool,
}

impl ClusterArgs {
    /// Shows or changes the settings.
    pub(super) async fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let session = Session::open(globals, screen).await?;
        let map = match &self.command {
            ClusterCommand::Show => session.client().map(Vec::new()).await?,
            ClusterCommand::Set(args) => args.run(&session, screen).await?,
        };

        let is_splitting = map.target_shards().max(map.shards()) > map.modulus();
        let state = if is_splitting { shards::state(&session).await } else { None };
        let rows = state.map(|state| state.splits).unwrap_or_default();
        show(screen, as_json(&map, &rows), as_text(&map, &rows))
    }
}

impl SetArgs {
    /// Makes the changes, and returns the map that has them.
    async fn run(&self, session: &Session, screen: Screen) -> anyhow::Result<Map> {
        let client = session.client();
        let settings = SettingsUpdate {
            replication: self.replication,
            lost_after_ms: self.lost_after.map(ms),
            moves: self.moves,
            snapshot_bytes_per_s: self.snapshot_rate.map(|mib| u64::from(mib) << 20),
            paused: self.paused,
        };
        let update = ShardsUpdate { target: self.shards, is_automatic: self.auto_split };
        if update == ShardsUpdate::default() {
            return Ok(client.map(vec![Change::Set(settings)]).await?);
        }

        // These are two changes of the map, and a wrong number must not leave the first one made.
        let before = client.map(Vec::new()).await?;
        before.with_split(SplitChange::Set(update))?;
        if settings != SettingsUpdate::default() {
            client.map(vec![Change::Set(settings)]).await?;
        }

        if let Some(target) = self.shards.filter(|target| *target > before.target_shards()) {
            screen.err(&shards::notice(&before, target, shards::state(session).await.as_ref()))?;
        }
        let map = client.set_shards(update).await?;
        if self.wait { shards::wait(session, screen, map).await } else { Ok(map) }
    }
}

fn moving(map: &Map) -> usize {
    map.rows.iter().filter(|row| row.is_moving()).count()
}

fn as_text(map: &Map, rows: &[SplitRow]) -> String {
    let settings = &map.settings;
    let target = map.target_shards();
    let growing = if target > map.modulus() { format!(", splitting into {target}") } else { String::new() };
    let lines = [
        ("map version", map.version.to_string()),
        ("nodes", map.nodes.len().to_string()),
        ("shards", format!("{} ({} being moved){growing}", map.slices().count(), moving(map))),
        ("replication", settings.replication.to_string()),
        ("lost-after", span(settings.lost_after_ms)),
        ("moves", settings.moves.to_string()),
        ("snapshot-rate", format!("{} MiB/s", settings.snapshot_bytes_per_s >> 20)),
        ("paused", settings.paused.to_string()),
        ("auto-split", map.splits_automatically().to_string()),
    ];
    let settings = lines.map(|(name, value)| format!("{name:<15}{value}\n"));
    settings.into_iter().chain(rows.iter().map(|row| splits::line(row) + "\n")).collect()
}

fn as_json(map: &Map, rows: &[SplitRow]) -> Value {
    let settings = &map.settings;
    json!({
        "version": map.version,
        "nodes": map.nodes.len(),
        "shards": map.slices().count(),
        "founded_shards": map.founded_shards(),
        "target_shards": map.target_shards(),
        "auto_split": map.splits_automatically(),
        "splits": rows,
        "moving": moving(map),
        "replication": settings.replication,
        "lost_after_ms": settings.lost_after_ms,
        "moves": settings.moves,
        "snapshot_bytes_per_s": settings.snapshot_bytes_per_s,
        "paused": settings.paused,
    })
}
