//! Converts the configuration for the consensus layer.

use super::world::Tuning;
use crate::config::{Config, Engine};
use hapax_cluster::hash_ring::{Site, place};
use hapax_raft::base::config::{NodeConfig, NodeLimits, PeerConfig, Timing};
use hapax_raft::base::layout::Layout;
use hapax_raft::base::security::Security;
use hapax_wire::ClusterId;
use hapax_wire::ids::NodeId;
use hapax_wire::version::VERSION;
use std::sync::Arc;

/// The consensus layer's configuration of this node.
pub(super) fn node_config(
    config: &Config,
    tuning: &Tuning,
    node: NodeId,
    security: &Arc<Security>,
) -> NodeConfig {
    let count = |count: u32| usize::try_from(count).unwrap_or(usize::MAX);
    let peer = |peer: &crate::config::PeerSection| PeerConfig {
        name: peer.name.clone(),
        peer_addr: peer.peer.clone(),
        client_addr: peer.client.clone(),
        zone: config
            .node
            .zone
            .as_ref()
            .filter(|_| peer.name == config.node.name)
            .unwrap_or(&peer.zone)
            .clone(),
    };
    NodeConfig {
        cluster: ClusterId(config.cluster_id()),
        node,
        name: config.node.name.clone(),
        peers: config.cluster.nodes.iter().map(peer).collect(),
        reports_zone: config.node.zone.is_some(),
        join: config.cluster.join.clone(),
        protocol_version: config.cluster.protocol_version.unwrap_or(VERSION),
        spread_leaders: config.cluster.spread_leaders,
        engine: match config.storage.engine {
            Engine::Fjall => "fjall",
            Engine::Sled => "sled",
        },
        region: config.region.as_ref().map(crate::config::RegionSection::to_config),
        policies: config.policies.clone(),
        settings: config.shared_settings(),
        security: Arc::clone(security),
        timing: Timing {
            heartbeat_ms: config.timing.heartbeat_ms,
            election_min_ms: config.timing.election_min_ms,
            election_max_ms: config.timing.election_max_ms,
            ..tuning.timing
        },
        limits: NodeLimits {
            queued_calls_per_shard: count(config.limits.queue_calls_per_shard),
            payload_bytes_per_node: usize::try_from(config.limits.payload_bytes_per_node)
                .unwrap_or(usize::MAX),
            waiters_per_address: count(config.limits.waiters_per_address),
            waiters_per_node: count(config.limits.waiters_per_node),
            log_kept_entries: config.limits.log_entries_per_shard,
            log_bytes: config.limits.log_bytes,
            ..tuning.limits
        },
    }
}

/// The first layout of a cluster of these nodes: the same on all nodes, so without `node.zone`.
pub(super) fn first_layout(config: &Config, nodes: &[(NodeId, String)]) -> Layout {
    let zone = |name: &str| {
        let peer = config.cluster.nodes.iter().find(|peer| peer.name == name);
        peer.map(|peer| peer.zone.clone()).unwrap_or_default()
    };
    let sites: Vec<Site> =
        nodes.iter().map(|(_, name)| Site { name: name.clone(), zone: zone(name) }).collect();
    // A file with `join` may ask for more replicas than it lists nodes.
    let allowed = u8::try_from(nodes.len().saturating_sub(1) | 1).unwrap_or(u8::MAX);
    let replication = config.replication().min(allowed).max(1);
    let table = place(&sites, config.cluster.shards, replication);
    let mut sorted = nodes.to_vec();
    sorted.sort_by(|a, b| a.1.cmp(&b.1));
    Layout {
        version: 1,
        replication,
        nodes: sorted,
        table: table
            .into_iter()
            .map(|row| row.into_iter().map(|site| nodes[site].0.replica(0)).collect())
            .collect(),
    }
}
