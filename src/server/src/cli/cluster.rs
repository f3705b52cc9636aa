//! `hapax node` and `hapax shard`: the nodes of a cluster, and where its replicas are.

use super::args::Globals;
use super::exit::Exit;
use super::groups::Groups;
use super::recover::{DropOldArgs, RecoverArgs};
use super::render::{Screen, plain_table};
use super::session::Session;
use anyhow::Context as _;
use clap::{Args, Subcommand};
use hapax_client::map::{Change, Map, MapNode, Row, Standing};
use hapax_core::{META_SHARD, shard_name};
use serde_json::{Value, json};
use std::time::Duration;

/// How often a change that takes time is looked at.
const LOOK: Duration = Duration::from_millis(500);

/// Show, drain and remove nodes
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax node list
  hapax node drain node-2        moves its replicas to others; then the node may be switched off
  hapax node remove node-2       the same for a node that will not come back

To add a node, start it with an empty data directory and a configuration that names itself and one node of the cluster. A
node whose disk was lost needs nothing else: under its old name it gets its replicas again.")]
pub(super) struct NodeArgs {
    #[command(subcommand)]
    command: NodeCommand,
}

#[derive(Subcommand, Clone, Debug)]
enum NodeCommand {
    /// Show the nodes, and how many replicas each should have
    List,
    /// Move all replicas of a node to others; it stays in the cluster
    Drain {
        /// The node's name, or its id
        node: String,
        /// Let it have replicas again
        #[arg(long)]
        undo: bool,
        /// Return at once instead of when the node is empty
        #[arg(long)]
        no_wait: bool,
    },
    /// Move all replicas of a node to others, and forget the node
    Remove {
        /// The node's name, or its id
        node: String,
        /// Return at once instead of when the node has left
        #[arg(long)]
        no_wait: bool,
    },
}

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
        /// The shard, or `meta`
        #[arg(value_parser = shard)]
        shard: u32,
        /// The node that gives its replica away
        #[arg(long)]
        from: String,
        /// The node that gets it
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

impl NodeArgs {
    /// Shows or changes the nodes.
    pub(super) async fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let session = Session::open(globals, screen).await?;
        let map = session.client().map(Vec::new()).await?;
        let (name, standing, no_wait) = match &self.command {
            NodeCommand::List => return show_nodes(&session, screen, &map).await,
            NodeCommand::Drain { node, undo: true, .. } => (node, Standing::Serves, true),
            NodeCommand::Drain { node, undo: false, no_wait } => (node, Standing::Drains, *no_wait),
            NodeCommand::Remove { node, no_wait } => (node, Standing::Leaves, *no_wait),
        };
        let id = find(&map, name)?.id;
        let changed = session.client().map(vec![Change::Stand { id, standing }]).await?;
        if no_wait {
            return show_nodes(&session, screen, &changed).await;
        }
        let is_done = |map: &Map| match standing {
            Standing::Leaves => map.node(id).is_none(),
            _ => map.replicas_on(id).next().is_none(),
        };
        let left = async |map: &Map| {
            let paused =
                if map.settings.paused { "; waiting for `hapax cluster set --paused false`" } else { "" };
            format!("{name}: {} replicas left{paused}", map.replicas_on(id).count())
        };
        let map = wait(&session, screen, changed, is_done, left).await?;
        screen.err(&format!("{name} has no replicas, and may be stopped\n"))?;
        if standing == Standing::Leaves {
            screen.err(
                "it is removed; if it has a certificate, revoke that, or the machine can join again\n",
            )?;
        }
        show_nodes(&session, screen, &map).await
    }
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

/// Reports progress until a change is carried out. It goes on when the command is interrupted.
async fn wait(
    session: &Session,
    screen: Screen,
    mut map: Map,
    is_done: impl Fn(&Map) -> bool,
    left: impl AsyncFn(&Map) -> String,
) -> anyhow::Result<Map> {
    let mut said = String::new();
    while !is_done(&map) {
        let now = left(&map).await;
        if now != said {
            screen.err(&format!("{now}\n"))?;
            said = now;
        }
        tokio::time::sleep(LOOK).await;
        map = session
            .client()
            .map(Vec::new())
            .await
            .context("the change goes on; `hapax shard list` shows it")?;
    }
    Ok(map)
}

fn find<'a>(map: &'a Map, name: &str) -> anyhow::Result<&'a MapNode> {
    let is_it = |node: &&MapNode| node.name == name || node.id.to_string() == name;
    let mut found = map.nodes.iter().filter(is_it);
    let node =
        found.next().with_context(|| format!("there is no node {name}; `hapax node list` shows all"))?;
    anyhow::ensure!(
        found.next().is_none(),
        "two nodes are named {name}: give the id of one, as `hapax node list` shows it"
    );
    Ok(node)
}

pub(super) fn show(screen: Screen, json: Value, text: String) -> anyhow::Result<Exit> {
    screen.show(&json, &text)?;
    Ok(Exit::Ok)
}

async fn show_nodes(session: &Session, screen: Screen, map: &Map) -> anyhow::Result<Exit> {
    let groups = Groups::ask(session.client()).await;
    show(screen, nodes_as_json(map, &groups), nodes_as_text(map, &groups))
}

fn nodes_as_text(map: &Map, groups: &Groups) -> String {
    let mut out = plain_table(&["NODE", "ID", "ZONE", "STANDING", "ANSWERS", "REPLICAS", "PEERS"]);
    for node in &map.nodes {
        let site = |part: fn(&hapax_client::map::Site) -> &String| {
            node.site.as_ref().map_or_else(|| "as configured".to_owned(), |site| part(site).clone())
        };
        out.add_row([
            node.name.clone(),
            node.id.to_string(),
            site(|site| &site.zone),
            node.standing.name().to_owned(),
            groups.has_answered(node.id).map_or("?", |has| if has { "yes" } else { "NO" }).to_owned(),
            map.replicas_on(node.id).count().to_string(),
            site(|site| &site.peer_addr),
        ]);
    }
    format!("{out}\n")
}

fn nodes_as_json(map: &Map, groups: &Groups) -> Value {
    let node = |node: &MapNode| {
        json!({
            "name": node.name,
            "id": node.id.to_string(),
            "standing": node.standing.name(),
            "answers": groups.has_answered(node.id),
            "replicas": map.replicas_on(node.id).count(),
            "zone": node.site.as_ref().map(|site| &site.zone),
            "peer_addr": node.site.as_ref().map(|site| &site.peer_addr),
            "client_addr": node.site.as_ref().map(|site| &site.client_addr),
        })
    };
    json!({ "version": map.version, "nodes": map.nodes.iter().map(node).collect::<Vec<_>>() })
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
