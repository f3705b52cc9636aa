//! The fields of a node's configuration. Their doc comments are the text of docs/reference/config.md.

use super::{AnomalySection, ExplainSection, MetricsSection, TracingSection};
use hapax_core::PolicyTable;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// The configuration of a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// This section names the node, its data directory and the addresses that it listens on.
    pub node: NodeSection,
    /// This section describes the cluster that the node founds or joins.
    pub cluster: ClusterSection,
    /// This section makes the cluster a region, which can share routes with others. It is optional.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<super::RegionSection>,
    /// This section configures the log and the record store on disk.
    #[serde(default)]
    pub storage: StorageSection,
    /// This section sets heartbeats, elections, and the time for stopping.
    #[serde(default)]
    pub timing: TimingSection,
    /// This section limits the connections, queues and memory of the node.
    #[serde(default)]
    pub limits: LimitsSection,
    /// This section configures the port for metrics and health.
    #[serde(default)]
    pub http: HttpSection,
    /// This section configures the port of the HTTP API.
    #[serde(default)]
    pub api: ApiSection,
    /// This section turns on TLS, authentication and access control.
    #[serde(default)]
    pub security: SecuritySection,
    /// This section configures the audit log. A node writes one if `security.dir` or any field of this section is set.
    #[serde(default)]
    pub audit: AuditSection,
    /// This section configures the process log, which goes to standard error.
    #[serde(default)]
    pub log: LogSection,
    /// This section decides which tenants and operations get labels in the metrics. It should be the same on every node.
    #[serde(default)]
    pub metrics: MetricsSection,
    /// This section limits the journal of answers that `hapax explain` reads.
    #[serde(default)]
    pub explain: ExplainSection,
    /// This section turns on the export of spans.
    #[serde(default)]
    pub tracing: TracingSection,
    /// This section tunes the detection of anomalies.
    #[serde(default)]
    pub anomaly: AnomalySection,
    /// This section sets the policies by tenant and operation, and must be the same on every node. It applies until the
    /// first `hapax policy set`.
    #[serde(default)]
    pub policies: PolicyTable,
}

/// This node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeSection {
    /// The node has this name: 1 to 64 of `a-z 0-9 . _ -`. It must be one of `cluster.nodes`.
    pub name: String,
    /// The node keeps all persistent data in this directory. Each node needs its own; never share or copy it. A relative
    /// path starts at the working directory.
    pub data_dir: PathBuf,
    /// The node listens for clients on this address, `ip:port`.
    #[serde(default = "default_client_listen")]
    pub client_listen: String,
    /// The node listens for the other nodes on this address, `ip:port`.
    #[serde(default = "default_peer_listen")]
    pub peer_listen: String,
    /// The node runs its tasks on this many threads, 1 to 1024; by default, one for each core. Nodes that share a
    /// machine work best if each has a share of its cores.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub threads: Option<u16>,
    /// The node is in this zone, whatever `cluster.nodes` says, and reports it to the others. Use it where the zone is known
    /// only at the start, as in Kubernetes. Upper case counts as lower case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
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
    /// This id identifies the cluster: 32 hex digits, not all zero. Generate it once, with `openssl rand -hex 16`. The
    /// node rejects nodes and clients with another id.
    pub id: String,
    /// The cluster is founded with this many shards, 1 to 1024; by default, one for each node. Never change it:
    /// `hapax cluster set --shards` splits them. With `fjall`, a node holds at most 480 replicas.
    pub shards: u32,
    /// Each shard starts with this many replicas: an odd number, at most the number of nodes. The default is 3, or 1
    /// with fewer than three nodes. `hapax cluster set` changes it in a running cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replication: Option<u8>,
    /// `hapax init` founds the cluster with these nodes, including this one: one, or at least three. A node that joins
    /// later needs to list only itself.
    pub nodes: Vec<PeerSection>,
    /// The node joins the cluster of the nodes with these peer addresses, `host:port`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub join: Vec<String>,
    /// The only value, `init`, changes nothing: only `hapax init` founds a cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub founding: Option<Founding>,
    /// If `true`, leaders are always spread over the nodes. Otherwise those of a small cluster gather on one node until
    /// it is busy, which is faster; but then the loss of that node interrupts all shards.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub spread_leaders: bool,
    /// The node speaks at most this version of the protocol between nodes, from 5 to the newest, which is the default.
    /// Set it during an upgrade, so that the cluster does nothing that the previous program could not follow.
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
    /// The node has this unique name: 1 to 64 of `a-z 0-9 . _ -`. Never change it: the placement of replicas depends on
    /// it.
    pub name: String,
    /// The other nodes connect to the node at this address, `host:port`.
    pub peer: String,
    /// Clients connect to the node at this address, `host:port`.
    pub client: String,
    /// The node is in this failure domain: 1 to 64 of `a-z 0-9 . _ -`, or empty for none. The replicas of a shard are
    /// spread over zones.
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
    /// The record store uses this engine: `fjall`, which is faster and returns deleted space to the file system, or
    /// `sled`. It is fixed when the data directory is created.
    pub engine: Engine,
    /// Each segment file of the log has this size, in bytes: a multiple of 64 KiB from 48 MiB to 1 GiB.
    pub segment_bytes: u64,
    /// The node refuses new claims if they would leave less free disk space than this, in bytes: 0 to 1024 TiB.
    pub reserve_bytes: u64,
    /// Each shard caches this much of its log in memory for followers that lag slightly, in bytes: 64 KiB to 1 GiB. All
    /// shards together cache at most 256 MiB.
    pub cache_bytes_per_shard: u64,
    /// The filters, record caches and memtables of all replicas on this node share this much memory, in bytes: 128 MiB
    /// to 1024 TiB. They use only what they need: filters take about 2.5 bytes for each record, and up to 4 with sled.
    pub memory_bytes: u64,
    /// A replica seals its newest records into a window once they have this size, in bytes: 16 KiB to 1 GiB. Lower it only
    /// to see in a short test what a large store does. sled has no windows.
    pub window_bytes: u64,
}

impl Default for StorageSection {
    fn default() -> Self {
        Self {
            engine: Engine::default(),
            segment_bytes: 64 << 20,
            reserve_bytes: 256 << 20,
            cache_bytes_per_shard: 4 << 20,
            memory_bytes: 1 << 30,
            window_bytes: 128 << 20,
        }
    }
}

/// Heartbeats and elections; the same on all nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TimingSection {
    /// A leader sends heartbeats at this interval, in milliseconds: 10 to 60000. It must be the same on all nodes.
    pub heartbeat_ms: u64,
    /// A follower without heartbeats waits at least this long before it starts an election, in milliseconds: three
    /// heartbeats or more. The wait is also at least half of `election_max_ms` plus one heartbeat. It must be the same
    /// on all nodes.
    pub election_min_ms: u64,
    /// A follower without heartbeats waits at most this long before it starts an election, in milliseconds: more than
    /// `election_min_ms`, and at most 600000. It must be the same on all nodes.
    pub election_max_ms: u64,
    /// A stopping node may take this long to transfer leadership and drain connections, in milliseconds: 0 to 600000.
    pub shutdown_ms: u64,
}

impl Default for TimingSection {
    fn default() -> Self {
        Self { heartbeat_ms: 100, election_min_ms: 500, election_max_ms: 1000, shutdown_ms: 10_000 }
    }
}

/// Resource limits; a caller that exceeds one gets a definite error.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LimitsSection {
    /// The client port accepts at most this many connections: 1 to 1000000. The node lowers the number if its limit of
    /// open files is too low.
    pub connections: u32,
    /// One client connection may have this many calls in flight: 1 to 65536. Further calls get the error `overloaded`.
    pub calls_per_connection: u32,
    /// A slow client is disconnected if the replies queued for it exceed this size, in bytes: 2 MiB to 1 GiB.
    pub reply_bytes_per_connection: u64,
    /// The replies queued for all slow clients together may have this size, in bytes: 2 MiB to 1024 TiB.
    pub reply_bytes_per_node: u64,
    /// Results that the node has received but not yet written may have this total size, in bytes: 1 MiB to 1024 TiB.
    /// Results up to 4 KiB are not counted.
    pub payload_bytes_per_node: u64,
    /// One shard queues at most this many calls: 1 to 1048576.
    pub queue_calls_per_shard: u32,
    /// A shard keeps this many log entries for lagging followers: 16 to 10000000. A follower that needs older ones gets
    /// a snapshot.
    pub log_entries_per_shard: u64,
    /// The logs of all replicas of the node keep fewer entries to stay within this size, in bytes: 64 MiB to 1024 TiB, or 0
    /// for no bound. They keep more for a follower that catches up, and for a standby. If only `log_entries_per_shard` is
    /// set, this is 0.
    pub log_bytes: u64,
    /// At most this many callers may wait for one record: 1 to 65536.
    pub waiters_per_address: u32,
    /// At most this many callers may wait on this node: 1 to 10000000.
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
            log_bytes: 1 << 30,
            waiters_per_address: 1024,
            waiters_per_node: 100_000,
        }
    }
}

/// Metrics and health.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct HttpSection {
    /// The node serves its page, `/state.json`, `/metrics`, `/healthz` and `/readyz` on this address, `ip:port`.
    pub listen: String,
    /// The port keeps at most this many connections, 1 to 65536, and closes the oldest one for a new one.
    pub connections: u32,
    /// The port closes a connection after this time, in milliseconds: 100 to 600000.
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
    /// The node serves the HTTP API on this address, `ip:port`.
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
    /// This directory holds `ca.crt`, `own.crt`, `own.key` and `access.toml`, as created by `hapax cert init`. A
    /// relative path starts at the directory of the configuration file. If it is set, all ports use TLS, and every
    /// caller must authenticate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dir: Option<PathBuf>,
    /// If `true`, anyone who can reach a port can do everything, also the other users of this machine. A node needs either
    /// this or `dir`.
    pub open: bool,
}

/// The audit log; a node has one with `security.dir`, or with any field of this section.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AuditSection {
    /// The node writes the audit log to this directory; by default, to `audit` in the data directory. It never deletes
    /// the files.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dir: Option<PathBuf>,
    /// The audit log records all calls of these tenants, not only the privileged ones.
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
    /// Each event is logged in this format: `human` for a line of text, or `json` for one JSON object.
    pub format: LogFormat,
    /// Events are logged from this level up: `error`, `warn`, `info`, `debug` or `trace`. Directives such as
    /// `info,hapax_raft=debug` set levels by module.
    pub level: String,
}

impl Default for LogSection {
    fn default() -> Self {
        Self { format: LogFormat::default(), level: "info".to_owned() }
    }
}
