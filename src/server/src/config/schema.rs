//! The fields, their units and their defaults.

use hapax_core::PolicyTable;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// The configuration of a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// This node.
    pub node: NodeSection,
    /// Its cluster.
    pub cluster: ClusterSection,
    /// Storage on disk.
    #[serde(default)]
    pub storage: StorageSection,
    /// Heartbeats and elections.
    #[serde(default)]
    pub timing: TimingSection,
    /// Resource limits.
    #[serde(default)]
    pub limits: LimitsSection,
    /// Metrics and health.
    #[serde(default)]
    pub http: HttpSection,
    /// The HTTP API.
    #[serde(default)]
    pub api: ApiSection,
    /// Authentication and access control.
    #[serde(default)]
    pub security: SecuritySection,
    /// The audit log.
    #[serde(default)]
    pub audit: AuditSection,
    /// The process log.
    #[serde(default)]
    pub log: LogSection,
    /// Anomaly detection.
    #[serde(default)]
    pub anomaly: AnomalySection,
    /// The policies, by tenant and operation. The same on every node.
    #[serde(default)]
    pub policies: PolicyTable,
}

/// This node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeSection {
    /// Its name among `cluster.nodes`.
    pub name: String,
    /// The directory for all persistent data; one for each node, never shared or copied.
    pub data_dir: PathBuf,
    /// The listen address for clients, `ip:port`.
    #[serde(default = "default_client_listen")]
    pub client_listen: String,
    /// The listen address for the other nodes, `ip:port`.
    #[serde(default = "default_peer_listen")]
    pub peer_listen: String,
    /// The number of threads for the node's tasks, 1–1024; default: the number of cores. Nodes that share a machine
    /// work best if each has a share of its cores.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub threads: Option<u16>,
}

fn default_client_listen() -> String {
    "127.0.0.1:7401".to_owned()
}

fn default_peer_listen() -> String {
    "127.0.0.1:7411".to_owned()
}

/// The cluster; the same on all nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterSection {
    /// 32 hex digits, generated once for the cluster (`openssl rand -hex 16`): nodes and clients of other clusters are
    /// rejected by it.
    pub id: String,
    /// The number of shards, 1–1024; fixed when the cluster is created. Default: the number of nodes.
    pub shards: u32,
    /// The number of replicas of each shard: odd, and at most the number of nodes. Default: 3, or 1 with one node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replication: Option<u8>,
    /// All nodes that found the cluster, including this one: 1, 3, 5 or 7. Of a node that joins later: itself.
    pub nodes: Vec<PeerSection>,
    /// The peer addresses, `host:port`, of nodes whose cluster this node joins. Such a node never founds one by itself.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub join: Vec<String>,
    /// How the cluster is founded. Default: by the nodes of `nodes`, once all have met and none has found a cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub founding: Option<Founding>,
    /// Whether leaders are always spread over the nodes. By default those of a small cluster gather on one node until it is
    /// busy, which is faster; but then the loss of that node interrupts all shards.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub spread_leaders: bool,
    /// Holds this node at the previous version of the protocol between nodes, so that the cluster does nothing that the previous
    /// program could not follow. Default: the newest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub protocol_version: Option<u16>,
}

/// How a cluster is founded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Founding {
    /// Only by `hapax init`: a node without a cluster waits for one.
    Init,
}

/// The addresses of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PeerSection {
    /// Its name, 1–64 of `a-z 0-9 . _ -`. Placement depends on it: never change it.
    pub name: String,
    /// Its address for the other nodes, `host:port`.
    pub peer: String,
    /// Its address for clients, `host:port`.
    pub client: String,
    /// Its failure domain; replicas of a shard are spread over zones. Empty: none.
    #[serde(default)]
    pub zone: String,
}

/// The record store's engine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Engine {
    /// A log-structured merge tree: faster, and returns deleted space to the file system.
    #[default]
    Fjall,
    /// A copy-on-write tree, provided as an alternative; the documentation explains its disadvantages.
    Sled,
}

/// Storage on disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct StorageSection {
    /// The record store's engine; fixed when the data directory is created.
    pub engine: Engine,
    /// The size of a log segment file, bytes.
    pub segment_bytes: u64,
    /// New writes are refused if the file system has less free space than this, bytes.
    pub reserve_bytes: u64,
    /// The size of each shard's in-memory log cache, for followers that lag slightly; at most 256 MiB for all shards
    /// together.
    pub cache_bytes_per_shard: u64,
}

impl Default for StorageSection {
    fn default() -> Self {
        Self {
            engine: Engine::default(),
            segment_bytes: 64 << 20,
            reserve_bytes: 256 << 20,
            cache_bytes_per_shard: 4 << 20,
        }
    }
}

/// Heartbeats and elections; the same on all nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TimingSection {
    /// The interval between a leader's heartbeats, ms.
    pub heartbeat_ms: u64,
    /// The minimum election timeout of a follower without heartbeats, ms; at least half of the maximum plus one
    /// heartbeat.
    pub election_min_ms: u64,
    /// The maximum election timeout, ms.
    pub election_max_ms: u64,
    /// How long a stopping node may take to transfer leadership and drain connections, ms.
    pub shutdown_ms: u64,
    /// How long a node listens for an existing cluster before it founds one, ms.
    pub founding_ms: u64,
}

impl Default for TimingSection {
    fn default() -> Self {
        Self {
            heartbeat_ms: 100,
            election_min_ms: 500,
            election_max_ms: 1000,
            shutdown_ms: 10_000,
            founding_ms: 3_000,
        }
    }
}

/// Resource limits; a caller that exceeds one gets a definite error.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LimitsSection {
    /// The maximum number of client connections.
    pub connections: u32,
    /// The maximum number of calls in flight on one client connection.
    pub calls_per_connection: u32,
    /// The maximum size of replies queued for one slow client before it is disconnected, bytes.
    pub reply_bytes_per_connection: u64,
    /// The maximum size of replies queued for slow clients on all connections together, bytes.
    pub reply_bytes_per_node: u64,
    /// The maximum size of received results that are not written yet, bytes. Results up to 4 KiB are not counted.
    pub payload_bytes_per_node: u64,
    /// The maximum number of calls queued for one shard.
    pub queue_calls_per_shard: u32,
    /// The number of log entries kept for lagging followers of a shard: a follower that needs older ones gets a
    /// snapshot.
    pub log_entries_per_shard: u64,
    /// The maximum number of callers waiting for one address.
    pub waiters_per_address: u32,
    /// The maximum number of callers waiting on this node.
    pub waiters_per_node: u32,
}

impl Default for LimitsSection {
    fn default() -> Self {
        Self {
            connections: 10_000,
            calls_per_connection: 4096,
            reply_bytes_per_connection: 16 << 20,
            reply_bytes_per_node: 1 << 30,
            payload_bytes_per_node: 256 << 20,
            queue_calls_per_shard: 16_384,
            log_entries_per_shard: 20_000,
            waiters_per_address: 1024,
            waiters_per_node: 100_000,
        }
    }
}

/// Metrics and health.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct HttpSection {
    /// The listen address for `/metrics`, `/healthz` and `/readyz`, `ip:port`.
    pub listen: String,
    /// The maximum number of connections.
    pub connections: u32,
    /// The maximum duration of a connection, ms.
    pub connection_ms: u64,
}

impl Default for HttpSection {
    fn default() -> Self {
        Self { listen: "127.0.0.1:7421".to_owned(), connections: 64, connection_ms: 5_000 }
    }
}

/// The HTTP API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ApiSection {
    /// The listen address of the HTTP API, `ip:port`.
    pub listen: String,
}

impl Default for ApiSection {
    fn default() -> Self {
        Self { listen: "127.0.0.1:7431".to_owned() }
    }
}

/// Authentication and access control; see docs/operating/security.md.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SecuritySection {
    /// The directory with `ca.crt`, `own.crt`, `own.key` and `access.toml`, as created by `hapax cert init`; a relative
    /// path is resolved against the configuration file's directory. If it is set, all ports use TLS, and every caller
    /// must authenticate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dir: Option<PathBuf>,
    /// Allows a node without `dir` to listen on addresses reachable from other machines: anyone who can reach a port
    /// can then do everything.
    pub open: bool,
}

/// The audit log; a node has one with `security.dir`, or with any field of this section.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AuditSection {
    /// The directory for its files; default: `audit` in the data directory. The node never deletes them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dir: Option<PathBuf>,
    /// Tenants whose calls are all logged, not only the privileged ones.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tenants: Vec<String>,
}

/// The format of the process log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LogFormat {
    /// One line of text for each event.
    #[default]
    Human,
    /// One JSON object for each event.
    Json,
}

/// The process log; it is written to stderr.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LogSection {
    /// The format.
    pub format: LogFormat,
    /// The level: `error`, `warn`, `info`, `debug`, `trace`, or directives such as `info,hapax_raft=debug`.
    pub level: String,
}

impl Default for LogSection {
    fn default() -> Self {
        Self { format: LogFormat::default(), level: "info".to_owned() }
    }
}

/// Detection of unusual rates of mismatches, takeovers and fenced verbs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AnomalySection {
    /// The length of a bucket, ms.
    pub bucket_ms: u64,
    /// The approximate number of buckets in the history.
    pub history_buckets: u32,
    /// The alert threshold, in standard deviations above the moving average.
    pub threshold: f64,
}

impl Default for AnomalySection {
    fn default() -> Self {
        Self { bucket_ms: 10_000, history_buckets: 360, threshold: 4.0 }
    }
}
