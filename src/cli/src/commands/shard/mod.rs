//! `hapax shard`: where the replicas of the shards are.

mod recover;

pub use recover::recover_all;

use super::groups::Groups;
use super::map_change::{find, show, wait};
use crate::args::Globals;
use crate::exit::Exit;
use crate::render::{Screen, plain_table};
use crate::session::Session;
use anyhow::Context as _;
use clap::{Args, Subcommand};
use hapax_client::map::{Change, Map, Row};
use hapax_core::{META_SHARD, shard_name};
use recover::{DropOldArgs, RecoverArgs};
use serde_json::{Value, json};

/// Show shards and move their replicas
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax shard list
  hapax shard move 3 --from node-1 --to node-4

The cluster evens out the replicas again after a move, unless it is paused: see `hapax cluster set`.")]
pub(super) struct ShardArgs {
    #[command(subcommand)]
    command: ShardCommand,
}

#[derive(Subcommand, Clone, Debug)]
enum ShardCommand {
    /// Show where the replicas of each shard should be, their roles, and what new ones still lack
    List,
    /// Move a replica to another node
    Move {
        /// Move a replica of this shard: a number, or `meta`
        #[arg(value_parser = shard)]
        shard: u32,
        /// Take the replica from this node, by name or id
        #[arg(long)]
        from: String,
        /// Move the replica to this node, by name or id
        #[arg(long)]
        to: String,
        /// Return at once instead of when the replica has moved
        #[arg(long)]
        no_wait: bool,
    },
    Recover(RecoverArgs),
    DropOld(DropOldArgs),
}

fn shard(text: &str) -> Result<u32, String> {
    if text == "meta" { Ok(META_SHARD) } else { text.parse().map_err(|_| "a number or `meta`".to_owned()) }
}

impl ShardArgs {
    /// Shows or moves replicas.
    pub(super) async fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let session = Session::open(globals, screen).await?;
        let map = match &self.command {
            ShardCommand::Recover(args) => return args.run(session.client(), screen).await,
            ShardCommand::DropOld(args) => return args.run(session.client(), screen).await,
            ShardCommand::List | ShardCommand::Move { .. } => session.client().map(Vec::new()).await?,
        };
        let ShardCommand::Move { shard, from, to, no_wait } = &self.command else {
            return show_rows(&session, screen, &map).await;
        };
        let row = map.row(*shard).with_context(|| format!("there is no shard {}", shard_name(*shard)))?;
        let (from, to) = (find(&map, from)?, find(&map, to)?);
        let replica = row.staying().into_iter().find(|replica| replica.node() == from.id);
        let replica = replica
            .with_context(|| format!("{} has no replica of shard {}", from.name, shard_name(*shard)))?;
        let change = Change::Move { shard: *shard, from: Some(replica), to: Some(to.id) };
        let changed = session.client().map(vec![change]).await?;
        let is_done = |map: &Map| map.row(*shard).is_none_or(|row| !row.is_moving());
        let left = async |map: &Map| {
            let group = Groups::ask(session.client()).await.line(map, map.row(*shard).unwrap_or(row));
            format!("shard {}: {group}", shard_name(*shard))
        };
        let map = if *no_wait { changed } else { wait(&session, screen, changed, is_done, left).await? };
        show_rows(&session, screen, &map).await
    }
}

/// The nodes of a row's replicas that stay, or of those that leave.
fn names(map: &Map, row: &Row, stay: bool) -> Vec<String> {
    let members = row.members.iter().filter(|member| member.stays == stay);
    let name = |id| map.node(id).map_or_else(|| "?".to_owned(), |node| node.name.clone());
    members.map(|member| name(member.replica.node())).collect()
}

async fn show_rows(session: &Session, screen: Screen, map: &Map) -> anyhow::Result<Exit> {
    let groups = Groups::ask(session.client()).await;
    show(screen, rows_as_json(map, &groups), rows_as_text(map, &groups))
}

fn rows_as_text(map: &Map, groups: &Groups) -> String {
    let mut out = plain_table(&["SHARD", "REPLICAS", "LEAVING", "GROUP"]);
    for row in &map.rows {
        out.add_row([
            shard_name(row.shard),
            names(map, row, true).join(" "),
            names(map, row, false).join(" "),
            groups.line(map, row),
        ]);
    }
    format!("{out}\n")
}

fn rows_as_json(map: &Map, groups: &Groups) -> Value {
    let row = |row: &Row| {
        json!({
            "shard": shard_name(row.shard),
            "replicas": names(map, row, true),
            "leaving": names(map, row, false),
            "moving": row.is_moving(),
            "group": groups.of(map, row),
        })
    };
    json!({ "version": map.version, "shards": map.rows.iter().map(row).collect::<Vec<_>>() })
}
