//! `hapax node`: the nodes of a cluster.

mod trim;
mod wait;

use super::groups::Groups;
use super::map_change::{find, show, wait};
use crate::args::Globals;
use crate::exit::Exit;
use crate::render::{Screen, plain_table};
use crate::session::Session;
use clap::{Args, Subcommand};
use hapax_client::map::{Change, Map, MapNode, Standing};
use serde_json::{Value, json};

/// Show, drain and remove nodes
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax node list
  hapax node drain node-2        moves its replicas to others; then the node may be switched off
  hapax node remove node-2       the same for a node that will not come back
  hapax node trim hapax- 3       removes hapax-3, hapax-4 and so on
  hapax node wait --timeout 5m   returns when one node may be stopped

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
        /// Drain the node with this name or id
        node: String,
        /// Undo the drain: let the node have replicas again
        #[arg(long)]
        undo: bool,
        /// Return at once instead of when the node is empty
        #[arg(long)]
        no_wait: bool,
    },
    /// Move all replicas of a node to others, and forget the node
    Remove {
        /// Remove the node with this name or id
        node: String,
        /// Return at once instead of when the node has left
        #[arg(long)]
        no_wait: bool,
    },
    Trim(trim::TrimArgs),
    /// Wait until all nodes are ready, so that one may be stopped
    ///
    /// Exit status 1 if they are not ready within --timeout. With TLS it needs the role monitor.
    Wait,
}

impl NodeArgs {
    /// Shows or changes the nodes.
    pub(super) async fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let session = Session::open(globals, screen).await?;
        let map = async || session.client().map(Vec::new()).await;
        let (name, standing, no_wait) = match &self.command {
            NodeCommand::List => return show_nodes(&session, screen, &map().await?).await,
            NodeCommand::Trim(args) => {
                let trimmed = args.run(&session, screen).await?;
                return show_nodes(&session, screen, &trimmed).await;
            }
            NodeCommand::Wait => {
                wait::until_all_are_ready(session.client(), screen, globals.timeout).await?;
                return show(screen, json!({ "ready": true }), "all nodes are ready\n".to_owned());
            }
            NodeCommand::Drain { node, undo: true, .. } => (node, Standing::Serves, true),
            NodeCommand::Drain { node, undo: false, no_wait } => (node, Standing::Drains, *no_wait),
            NodeCommand::Remove { node, no_wait } => (node, Standing::Leaves, *no_wait),
        };
        let id = find(&map().await?, name)?.id;
        let changed = session.client().map(vec![Change::Stand { id, standing }]).await?;
        if no_wait {
            return show_nodes(&session, screen, &changed).await;
        }
        let is_done = |map: &Map| match standing {
            Standing::Leaves => map.node(id).is_none(),
            _ => map.replicas_on(id).next().is_none(),
        };
        let left = async |map: &Map| replicas_left(map, name, map.replicas_on(id).count());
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

/// The progress of a drain.
fn replicas_left(map: &Map, nodes: &str, replicas: usize) -> String {
    let paused = if map.settings.paused { "; waiting for `hapax cluster set --paused false`" } else { "" };
    format!("{nodes}: {replicas} replicas left{paused}")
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
