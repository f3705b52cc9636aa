//! `hapax node trim`: removes the numbered nodes that a smaller StatefulSet will not have.
//!
//! Contract: all of them begin to leave in one change of the map, or none does. The command may be interrupted and repeated.

use crate::commands::map_change::wait;
use crate::render::Screen;
use crate::session::Session;
use anyhow::ensure;
use clap::Args;
use hapax_client::map::{Change, Map, MapNode, SettingsUpdate, Standing};

/// Remove the numbered nodes beyond a count, as before a StatefulSet shrinks
///
/// Of the nodes whose names are PREFIX and a number, those from 0 to COUNT - 1 stay. The command returns when the others have
/// left, and at once if there are none. It refuses if too few nodes would be left for the replicas.
#[derive(Args, Clone, Debug)]
pub(super) struct TrimArgs {
    /// Look only at nodes whose names are this and a number, such as hapax- for hapax-0
    prefix: String,
    /// Keep this many
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    count: u32,
}

impl TrimArgs {
    /// Removes the nodes, and returns the map without them.
    pub(super) async fn run(&self, session: &Session, screen: Screen) -> anyhow::Result<Map> {
        // A plain read may return an old map, which lacks nodes. A change, even an empty one, proves that it is the newest.
        let newest = async || session.client().map(vec![Change::Set(SettingsUpdate::default())]).await;
        let mut map = newest().await?;
        let is_known = map.nodes.iter().any(|node| number(&self.prefix, &node.name).is_some());
        ensure!(is_known, "no node is named {} and a number; `hapax node list` shows all", self.prefix);
        // A node that comes back with an empty disk meanwhile has a new id, and needs another round.
        while self.surplus(&map).next().is_some() {
            let leave = |node: &MapNode| Change::Stand { id: node.id, standing: Standing::Leaves };
            let changed = session.client().map(self.surplus(&map).map(leave).collect()).await?;
            let is_done = |map: &Map| self.surplus(map).all(|node| node.standing != Standing::Leaves);
            let left = async |map: &Map| {
                let replicas: usize = self.surplus(map).map(|node| map.replicas_on(node.id).count()).sum();
                super::replicas_left(
                    map,
                    &Vec::from_iter(self.surplus(map).map(|it| &*it.name)).join(", "),
                    replicas,
                )
            };
            wait(session, screen, changed, is_done, left).await?;
            map = newest().await?;
        }
        Ok(map)
    }

    fn surplus<'a>(&self, map: &'a Map) -> impl Iterator<Item = &'a MapNode> {
        map.nodes.iter().filter(|node| number(&self.prefix, &node.name).is_some_and(|it| it >= self.count))
    }
}

/// The number of a name, if it is written as Kubernetes writes it.
fn number(prefix: &str, name: &str) -> Option<u32> {
    let digits = name.strip_prefix(prefix)?;
    digits.parse().ok().filter(|number: &u32| number.to_string() == digits)
}

#[cfg(test)]
mod tests {
    use super::number;

    #[test]
    fn only_the_prefix_and_a_plain_number_count() {
        assert_eq!(["hapax-0", "hapax-12"].map(|name| number("hapax-", name)), [Some(0), Some(12)]);
        for name in ["hapax-", "hapax-04", "hapax-4a", "hapax-eu-4", "hapax--4", "node-4"] {
            assert_eq!(number("hapax-", name), None, "{name}");
        }
    }
}
