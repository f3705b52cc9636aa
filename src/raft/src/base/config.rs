//! The configuration that a node is started with.

use crate::base::security::Security;
use hapax_core::PolicyTable;
use hapax_host::listener::arrivals::PortLimits;
use hapax_wire::ClusterId;
use hapax_wire::ids::NodeId;
use hapax_wire::map::MapNode;
use hapax_wire::peer::Setting;
use std::sync::Arc;

/// The maximum number of replicas on a node with fjall. When fjall 3.1.14 opens a database, it queues a message for
/// each keyspace with new tables before anything consumes them, and blocks for ever at the thousandth. A replica has
/// two keyspaces while it receives a snapshot.
pub const FJALL_REPLICAS_MAX: u64 = 480;

/// One node of the fixed cluster, as the configuration names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerConfig {
    /// Its name, unique in the cluster and stable; placement hashes it.
    pub name: String,
    /// Its address for peers, `host:port`.
    pub peer_addr: String,
    /// Its address for clients, `host:port`.
    pub client_addr: String,
    /// Its failure domain; may be empty.
    pub zone: String,
}

impl PeerConfig {
    /// A node of the map. Where the map has no address of it, the configuration may have.
    #[must_use]
    pub fn of(node: &MapNode, configured: &[Self]) -> Option<Self> {
        let Some(site) = &node.site else {
            return configured.iter().find(|peer| peer.name == node.name).cloned();
        };
        Some(Self {
            name: node.name.clone(),
            peer_addr: site.peer_addr.clone(),
            client_addr: site.client_addr.clone(),
            zone: site.zone.clone(),
        })
    }
}

/// The identity and the behaviour of this node.
#[derive(Clone, Debug)]
pub struct NodeConfig {
    /// The cluster.
    pub cluster: ClusterId,
    /// This node's id, from its data directory.
    pub node: NodeId,
    /// This node's name.
    pub name: String,
    /// The nodes that found the cluster, this one included; of a node that joins later only itself.
    pub peers: Vec<PeerConfig>,
    /// Whether its zone is missing from the configurations of the others, so that even a founder must put it into the map.
    pub reports_zone: bool,
    /// The peer addresses of nodes whose cluster this node joins.
    pub join: Vec<String>,
    /// The highest protocol version that it speaks with peers.
    pub protocol_version: u16,
    /// Whether leaders are spread over the nodes even of a small, calm cluster: see [`crate::shard::consensus::choose_leader`].
    pub spread_leaders: bool,
    /// The name of the engine that keeps the records, for status and metrics.
    pub engine: &'static str,
    /// The policies that apply until the map has any.
    pub policies: PolicyTable,
    /// Settings that must be the same on every node; peers compare them.
    pub settings: Vec<Setting>,
    /// Certificates, and the access rights of clients.
    pub security: Arc<Security>,
    /// Timings of the consensus.
    pub timing: Timing,
    /// This cluster as a region.
    pub region: Option<crate::base::routes::RegionConfig>,
    /// Bounds of queues.
    pub limits: NodeLimits,
}

/// Timings of the consensus, ms.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// Interval of a leader's heartbeats; longer on a node that leads many shards: see [`crate::shard::tasks::heartbeats`].
    pub heartbeat_ms: u64,
    /// The shortest silence after which a follower stands for election; see [`crate::shard::consensus::election`].
    pub election_min_ms: u64,
    /// The longest such silence.
    pub election_max_ms: u64,
    /// Timeout of one request to a peer, snapshots excepted.
    pub rpc_ms: u64,
    /// The shortest wait for the reply to a snapshot, after its last chunk: see [`crate::shard::consensus::snapshot_out`].
    pub snapshot_reply_ms: u64,
    /// The longest such wait. The transfer itself may take any time, as long as it makes progress.
    pub snapshot_ms: u64,
    /// Timeout of an attempt to connect to a peer.
    pub connect_ms: u64,
    /// How often a node maintains its replicas: snapshots, purging, leader balance.
    pub maintain_ms: u64,
    /// How long nothing must have been written to a shard before it counts as idle: see [`crate::shard::replica::expiry`].
    pub rest_ms: u64,
    /// Minimum interval between log entries that only advance log time.
    pub tick_ms: u64,
    /// The pause between two comparisons of all stored records of a shard: see [`crate::shard::tasks::scrub`].
    pub scrub_rest_ms: u64,
    /// An hour: the unit of the times after which deleted results leave the files. See [`crate::shard::tasks::renew_files`].
    pub erasure_hour_ms: u64,
    /// A replica that is out of service for this long does not recover by itself, and is replaced.
    pub damaged_ms: u64,
    /// A node without a connection for this long is lost, if another one has taken over its name with a new disk.
    pub replaced_ms: u64,
    /// How long a cluster that splits automatically has a cause to, before its shards double.
    pub outgrown_ms: u64,
    /// How long a node whose data directory was refused keeps reporting that, before it ends.
    pub refused_ms: u64,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            heartbeat_ms: 100,
            election_min_ms: 500,
            election_max_ms: 1_000,
            rpc_ms: 2_000,
            snapshot_reply_ms: 10_000,
            snapshot_ms: 600_000,
            connect_ms: 1_000,
            maintain_ms: 1_000,
            rest_ms: 10_000,
            tick_ms: 60_000,
            scrub_rest_ms: 60_000,
            erasure_hour_ms: 3_600_000,
            damaged_ms: 60_000,
            replaced_ms: 10_000,
            outgrown_ms: 600_000,
            refused_ms: 30_000,
        }
    }
}

/// Limits of a node's queues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeLimits {
    /// Calls of a shard that have yet to be proposed or answered; over it, `overloaded`.
    pub queued_calls_per_shard: usize,
    /// Entries of a shard in flight. While this limit is reached, calls collect for the next entry: this is what makes
    /// batches under load.
    pub entries_in_flight: usize,
    /// Calls that wait for the holder of one address.
    pub waiters_per_address: usize,
    /// Calls that wait for a holder, on this node.
    pub waiters_per_node: usize,
    /// Bytes of large payloads whose calls are unanswered, over all shards; over it, `overloaded`.
    pub payload_bytes_per_node: usize,
    /// Bytes queued to one peer; over it, requests to it fail at once.
    pub peer_queue_bytes: usize,
    /// Log entries kept below the applied index, so that a follower that was away for a while catches up from the log
    /// instead of a snapshot.
    pub log_kept_entries: u64,
    /// The size of all logs of the node, for which fewer entries are kept; 0 for no such bound. A follower that answers, and
    /// the feed of a route, keep their entries beyond it.
    pub log_bytes: u64,
    /// Sockets of the peer port; each node has two connections.
    pub peer_port: PortLimits,
    /// Sockets of the port for other regions.
    pub region_port: PortLimits,
}

impl Default for NodeLimits {
    fn default() -> Self {
        Self {
            queued_calls_per_shard: 16_384,
            entries_in_flight: 4,
            waiters_per_address: 1_024,
            waiters_per_node: 100_000,
            payload_bytes_per_node: 256 << 20,
            peer_queue_bytes: 64 << 20,
            log_kept_entries: 20_000,
            log_bytes: 1 << 30,
            peer_port: PortLimits::of(256),
            region_port: PortLimits::of(256),
        }
    }
}
