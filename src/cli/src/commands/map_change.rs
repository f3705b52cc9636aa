//! What the commands that change the map share: finding a node by name, waiting for a change, showing the result.

use crate::exit::Exit;
use crate::render::Screen;
use crate::session::Session;
use anyhow::Context as _;
use hapax_client::map::{Map, MapNode};
use serde_json::Value;
use std::time::Duration;

/// How often the map is read while a change is in progress.
const MAP_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Reports progress until a change is complete. The change continues if the command is interrupted.
pub(super) async fn wait(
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
        tokio::time::sleep(MAP_POLL_INTERVAL).await;
        map = session
            .client()
            .map(Vec::new())
            .await
            .context("the change continues; `hapax shard list` shows it")?;
    }
    Ok(map)
}

pub(super) fn find<'a>(map: &'a Map, name: &str) -> anyhow::Result<&'a MapNode> {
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
