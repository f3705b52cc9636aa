//! The process on a machine: a node from its configuration to its end.

use crate::machine::{End, Machine};
use crate::plan::Plan;
use crate::site::RESERVE_BYTES;
use hapax_cluster::node::Node;
use hapax_core::PolicyTable;
use hapax_raft::base::config::Timing;
use hapax_server::config::{
    AnomalySection, ApiSection, AuditSection, ClusterSection, Config, Engine, ExplainSection, HttpSection,
    LimitsSection, LogSection, MetricsSection, NodeSection, PeerSection, SecuritySection, StorageSection,
    TimingSection, TracingSection,
};
use hapax_server::node::{Ports, Running, Tuning};
use hapax_store::log::LogConfig;
use hapax_store::records::RecordConfig;
use hapax_tests::workload::policy;
use hapax_wire::map::Change;
use hapax_wire::version::VERSION;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// The length of a log segment: short, so that they are rolled, given up and used again.
const SEGMENT_BYTES: u64 = 2 << 20;

/// How long a node tries to carry out an order.
const ORDER: Duration = Duration::from_secs(1);

/// How a machine is configured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// With no node: it refuses connections.
    Idle,
    /// With all founders, and no cluster to join.
    Founder,
    /// With itself alone; it joins through any other machine.
    Joiner,
    /// Under the name of another machine's node, at its own address.
    CloneOf(usize),
}

/// What all nodes of a cluster are told alike.
#[derive(Clone, Debug)]
pub struct Cluster {
    /// How many nodes found it.
    pub founders: usize,
    /// How many machines there are.
    pub nodes: usize,
    /// How many shards.
    pub shards: u32,
    /// Whether leaders never gather.
    pub spread_leaders: bool,
    /// Heartbeats and elections.
    pub timing: TimingSection,
    /// The length of a log segment.
    pub segment_bytes: u64,
    /// Log entries kept for followers.
    pub log_kept: u64,
    /// All policies.
    pub policies: PolicyTable,
}

/// The name of a node and its host.
#[must_use]
pub fn node_name(i: usize) -> String {
    format!("node-{}", i + 1)
}

/// Where clients reach a node.
#[must_use]
pub fn client_addr(i: usize) -> String {
    format!("{}:7401", node_name(i))
}

impl Cluster {
    /// The cluster of a plan.
    #[must_use]
    pub fn of(plan: &Plan) -> Self {
        let founded = Self::founded(plan.founders, plan.shards, plan.log_kept, policy::table(plan.scale));
        Self { nodes: plan.nodes, spread_leaders: plan.spread_leaders, ..founded }
    }

    /// A cluster of founders alone.
    #[must_use]
    pub fn founded(founders: usize, shards: u32, log_kept: u64, policies: PolicyTable) -> Self {
        Self {
            founders,
            nodes: founders,
            shards,
            spread_leaders: false,
            timing: TimingSection { shutdown_ms: 3_000, ..TimingSection::default() },
            segment_bytes: SEGMENT_BYTES,
            log_kept,
            policies,
        }
    }

    /// Bounds that suit a small and short life: little segments, and looking after them often.
    #[must_use]
    pub fn tuning(&self) -> Tuning {
        Tuning {
            log: LogConfig {
                block_bytes: 512,
                entry_bytes_max: 512 << 10,
                write_bytes_max: 256 << 10,
                rewrite_bytes_max: 64 << 10,
                recycled_segments_max: 2,
                live_segments_max: 3,
                ..LogConfig::default()
            },
            records: RecordConfig {
                batch_ms: 200,
                idle_ms: 1_000,
                sync_ms: 400,
                cache_bytes_max: 64 << 10,
                ..RecordConfig::default()
            },
            // Short enough for repairs to happen under faults.
            timing: Timing {
                damaged_ms: 5_000,
                replaced_ms: 2_000,
                scrub_rest_ms: 2_000,
                ..Timing::default()
            },
            ..Tuning::default()
        }
    }

    /// The nodes that machine `i` knows of.
    fn section(&self, i: usize, role: Role, is_old: bool) -> ClusterSection {
        let peer = |i: usize| PeerSection {
            name: node_name(i),
            peer: format!("{}:7411", node_name(i)),
            client: client_addr(i),
            zone: String::new(),
        };
        let founders = 0..self.founders;
        let nodes = match role {
            Role::Founder => founders.map(peer).collect(),
            Role::Joiner | Role::Idle => vec![peer(i)],
            Role::CloneOf(of) => {
                let own = PeerSection { name: node_name(of), ..peer(i) };
                founders.filter(|j| *j != of).map(peer).chain([own]).collect()
            }
        };
        let others = (0..self.nodes).filter(|j| *j != i && role != Role::Founder);
        ClusterSection {
            id: "00112233445566778899aabbccddeeff".to_owned(),
            shards: self.shards,
            replication: (role == Role::Founder).then_some(3),
            nodes,
            join: others.map(|j| peer(j).peer).collect(),
            founding: None,
            spread_leaders: self.spread_leaders,
            protocol_version: is_old.then_some(VERSION - 1),
        }
    }

    /// The configuration of machine `i`.
    #[must_use]
    pub fn config(&self, i: usize, role: Role, is_old: bool) -> Config {
        let named = if let Role::CloneOf(of) = role { of } else { i };
        Config {
            node: NodeSection {
                name: node_name(named),
                data_dir: "/node".into(),
                client_listen: "0.0.0.0:7401".to_owned(),
                peer_listen: "0.0.0.0:7411".to_owned(),
                threads: None,
                zone: None,
            },
            cluster: self.section(i, role, is_old),
            region: None,
            storage: StorageSection {
                engine: Engine::Fjall,
                segment_bytes: self.segment_bytes,
                reserve_bytes: RESERVE_BYTES,
                cache_bytes_per_shard: 16 << 10,
                ..StorageSection::default()
            },
            timing: self.timing.clone(),
            limits: LimitsSection { log_entries_per_shard: self.log_kept, ..LimitsSection::default() },
            http: HttpSection { listen: "0.0.0.0:7421".to_owned(), ..HttpSection::default() },
            api: ApiSection { listen: "0.0.0.0:7431".to_owned() },
            security: SecuritySection { dir: crate::secure::directory(named), open: false },
            audit: AuditSection { dir: Some("/node/audit".into()), tenants: Vec::new() },
            log: LogSection::default(),
            anomaly: AnomalySection::default(),
            metrics: MetricsSection::default(),
            explain: ExplainSection { bytes: 1 << 20 },
            tracing: TracingSection::default(),
            policies: self.policies.clone(),
        }
    }
}

/// Carries out the operator's orders, who sees in the map what became of them.
async fn obey(node: &Arc<Node>, mut orders: mpsc::UnboundedReceiver<Change>) {
    while let Some(change) = orders.recv().await {
        let node = Arc::clone(node);
        tokio::spawn(async move { node.edit(&[change], ORDER).await });
    }
}

/// Runs the node until it is told to stop, or ends for another reason.
pub async fn run(machine: Arc<Machine>, config: Config) -> turmoil::Result {
    if machine.role() == Role::Idle {
        return std::future::pending().await;
    }
    let (world, stop) = machine.begin();
    let ports = match Ports::bind(&config).await {
        Ok(ports) => ports,
        Err(error) => {
            machine.ended(End::Refused(format!("{error:#}")));
            return Ok(());
        }
    };
    let started = Box::pin(Running::start_and_init(config, world, ports, stop.clone())).await;
    let end = match started {
        Ok(Some(running)) => {
            let orders = machine.serves(running.node());
            tokio::select! {
                () = stop.raised() => {}
                () = obey(running.node(), orders) => {}
            }
            match Box::pin(running.stop()).await {
                Ok(()) => End::Stopped,
                Err(error) => End::StoppedBadly(format!("{error:#}")),
            }
        }
        Ok(None) => End::Stopped,
        Err(error) => End::Refused(format!("{error:#}")),
    };
    machine.ended(end);
    Ok(())
}
