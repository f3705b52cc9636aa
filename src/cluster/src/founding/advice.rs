//! Reports what would go wrong with this node's configuration on an empty disk. Pure.

use hapax_raft::base::config::NodeConfig;
use hapax_wire::map::{Map, MapNode, Standing};
use std::collections::BTreeSet;

/// A warning, if the cluster has nodes that the configuration does not list and that matters.
#[must_use]
pub fn advice(config: &NodeConfig, map: &Map) -> Option<String> {
    let is_listed = |node: &MapNode| {
        config.peers.iter().any(|peer| peer.name == node.name)
            || node.site.as_ref().is_some_and(|site| config.join.contains(&site.peer_addr))
    };
    let unlisted = map.nodes.iter().filter(|node| node.standing != Standing::Leaves && !is_listed(node));
    let names: BTreeSet<&str> = unlisted.map(|node| node.name.as_str()).collect();
    let names = Vec::from_iter(names).join(", ");
    (!names.is_empty()).then(|| {
        format!(
            "cluster.nodes and cluster.join have fallen behind the cluster: they do not list {names}. Add them; `hapax \
             init` is safe only if it learns of every node"
        )
    })
}
