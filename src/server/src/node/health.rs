//! The node's health over HTTP, from start to stop.

use crate::audit::Audit;
use crate::config::Config;
use crate::ingress::http::Backend;
use crate::ingress::monitor::Health;
use crate::security::{REJECTED, SecurityDir};
use crate::service::{NodeService, Service};
use crate::telemetry::inspect::Inspection;
use crate::telemetry::meaning::Notable;
use crate::telemetry::metrics::{Families, Kind};
use crate::telemetry::report::Question;
use futures_util::future::BoxFuture;
use hapax_client::http_rules::KeyPresence;
use hapax_cluster::founding::advice::advice;
use hapax_cluster::node::{Node, Readiness};
use hapax_cluster::peer_state::PeerState;
use hapax_core::{Blob, Operation, Tenant};
use hapax_raft::base::served::Served;
use hapax_store::disk::Disk;
use hapax_wire::ids::NodeId;
use parking_lot::RwLock;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock, Weak};

/// The warning of a node that waits for a processor.
const STARVED: &str =
    "it lacks processor time, so it leads only where no node is faster: check its load and its CPU limit";

/// The node's phase between start and stop.
enum Phase {
    /// Not serving yet, with the current step.
    Starting(String),
    /// Serving.
    Running(Arc<Node>),
    /// No longer serving; its metrics can still be read.
    Stopping(Arc<Node>),
}

/// The node's health.
pub(super) struct NodeHealth {
    phase: RwLock<Phase>,
    disk: Arc<dyn Disk>,
    data_dir: PathBuf,
    reserve_bytes: u64,
    /// The security directory, if there is one.
    security: Option<Arc<SecurityDir>>,
    /// Whether it is deliberately open to everyone.
    is_open: bool,
    audit: OnceLock<Arc<Audit>>,
    peer_state: OnceLock<Weak<PeerState>>,
    inspection: OnceLock<Weak<Inspection>>,
}

impl NodeHealth {
    /// The health of a starting node.
    pub(super) fn new(
        doing: &str,
        disk: Arc<dyn Disk>,
        config: &Config,
        security: Option<Arc<SecurityDir>>,
    ) -> Arc<Self> {
        Arc::new(Self {
            phase: RwLock::new(Phase::Starting(doing.to_owned())),
            disk,
            data_dir: config.node.data_dir.clone(),
            reserve_bytes: config.storage.reserve_bytes,
            security,
            is_open: config.security.open,
            audit: OnceLock::new(),
            peer_state: OnceLock::new(),
            inspection: OnceLock::new(),
        })
    }

    /// Sets the audit log, to which privileged calls are written from now on.
    pub(super) fn set_audit(&self, audit: &Arc<Audit>) {
        // It is set only once.
        let _set = self.audit.set(Arc::clone(audit));
    }

    /// The audit log, if there is one.
    pub(super) fn audit(&self) -> Option<&Arc<Audit>> {
        self.audit.get()
    }

    /// Sets the state that the node shares with its peers.
    pub(super) fn set_peer_state(&self, peer_state: &Arc<PeerState>) {
        self.peer_state.get_or_init(|| Arc::downgrade(peer_state));
    }

    /// That state, once the peer port is open.
    pub(super) fn peer_state(&self) -> Option<Arc<PeerState>> {
        self.peer_state.get()?.upgrade()
    }

    /// Sets the node's telemetry and its view of the cluster.
    pub(super) fn set_inspection(&self, inspection: &Arc<Inspection>) {
        self.inspection.get_or_init(|| Arc::downgrade(inspection));
    }

    /// The node and that view, while the node runs.
    pub(super) fn inspection(&self) -> Option<(Arc<Node>, Arc<Inspection>)> {
        Some((self.node()?, self.inspection.get()?.upgrade()?))
    }

    /// What is wrong with the node although it may be ready.
    pub(super) fn warnings(&self) -> Vec<String> {
        let mut warnings =
            self.peer_state().map(|peer_state| peer_state.founding().rivals()).unwrap_or_default();
        let rejected = self.security.as_ref().and_then(|security| security.failure());
        warnings.extend(rejected.map(|why| format!("{REJECTED}, and the previous one is in force: {why}")));
        warnings.extend(self.security.iter().flat_map(|security| security.expiry_warnings()));
        warnings.extend(self.node().and_then(|node| advice(&node.context().config, &node.map())));
        let is_starved = self.node().is_some_and(|node| node.context().health.is_starved());
        warnings.extend(is_starved.then(|| STARVED.to_owned()));
        warnings
    }

    /// The node as used by its ports.
    pub(super) fn audited(&self, node: Arc<Node>) -> NodeService {
        NodeService::new(node, self.audit.get().cloned())
    }

    /// Sets the current step of the startup.
    pub(super) fn starting(&self, doing: String) {
        *self.phase.write() = Phase::Starting(doing);
    }

    /// The node is serving, as far as its replicas are.
    pub(super) fn running(&self, node: Arc<Node>) {
        *self.phase.write() = Phase::Running(node);
    }

    /// The node is about to stop.
    pub(super) fn stopping(&self, node: Arc<Node>) {
        *self.phase.write() = Phase::Stopping(node);
    }

    /// Releases the stopped node.
    pub(super) fn stopped(&self) {
        self.starting("the node has stopped".to_owned());
    }

    /// The node, once it runs.
    pub(super) fn node(&self) -> Option<Arc<Node>> {
        match &*self.phase.read() {
            Phase::Starting(_) => None,
            Phase::Running(node) | Phase::Stopping(node) => Some(Arc::clone(node)),
        }
    }
}

impl Backend for NodeHealth {
    fn service(&self) -> Option<Arc<dyn Service>> {
        Some(Arc::new(self.audited(self.node()?)))
    }

    fn is_overloaded(&self) -> bool {
        self.node().is_some_and(|node| node.context().health.is_overloaded())
    }

    fn http_leader(&self) -> Option<Arc<str>> {
        self.node()?.router().http_hint.leader()
    }

    fn rank(&self) -> Option<crate::ingress::http::Rank> {
        let node = self.node()?;
        Some(crate::ingress::http::Rank(node.context().config.cluster, node.context().founding.kept_ms()))
    }

    fn count_key(&self, tenant: &Tenant, operation: &Operation, key: KeyPresence) {
        if let Some((_, inspection)) = self.inspection() {
            inspection.hub().count_key(tenant, operation, key);
        }
    }

    fn count_refused(&self, served: Served<'_>) {
        if let Some((node, _)) = self.inspection() {
            let shard = served.address.map_or(0, |address| node.map().owner(address).0);
            node.context().observer.refused(&[Served { shard, ..served }]);
        }
    }

    fn count_without_key(&self, pair: &[u8]) {
        if let Some((_, inspection)) = self.inspection() {
            inspection.hub().count_without_key(pair);
        }
    }

    fn count_notable(&self, pair: &[u8], notable: Notable) {
        if let Some((_, inspection)) = self.inspection() {
            inspection.hub().count_notable(pair, notable);
        }
    }
}

impl Health for NodeHealth {
    fn not_ready(&self) -> Vec<String> {
        match &*self.phase.read() {
            Phase::Starting(doing) => vec![doing.clone()],
            Phase::Stopping(_) => vec!["the node is stopping".to_owned()],
            Phase::Running(node) => match node.readiness() {
                Readiness::Ready => Vec::new(),
                Readiness::NotReady { reasons } => reasons,
            },
        }
    }

    fn notes(&self) -> Vec<String> {
        let Phase::Running(node) = &*self.phase.read() else { return Vec::new() };
        let context = node.context();
        let name =
            |peer: &NodeId| context.links.config_of(*peer).map_or_else(|| "?".to_owned(), |it| it.name);
        let differing = context.health.differing().into_iter().filter(|(_, peers)| !peers.is_empty());
        let note = |(setting, peers): (String, Vec<NodeId>)| {
            let names: Vec<String> = peers.iter().map(name).collect();
            format!("{setting} differ from the configuration of {}", names.join(", "))
        };
        differing.map(note).collect()
    }

    fn has_page(&self) -> bool {
        true
    }

    fn state(&self) -> BoxFuture<'_, Result<Blob, String>> {
        Box::pin(async {
            let starting =
                || self.not_ready().into_iter().next().unwrap_or_else(|| "it is starting".to_owned());
            let (_, inspection) = self.inspection().ok_or_else(starting)?;
            inspection.answer(&Question::State, 0, &|_| false).await.map_err(|refusal| refusal.text)
        })
    }

    fn levels(&self) -> Families {
        let node = self.node();
        let mut families =
            node.as_ref().map(|node| crate::telemetry::metrics::of_node(node)).unwrap_or_default();
        node.iter().for_each(|node| crate::telemetry::metrics::regions::add(node, &mut families));
        families.single(
            Kind::Gauge,
            "hapax_security_open",
            "Is 1 if security.open allows anyone who can reach a port to do everything.",
            f64::from(u8::from(self.is_open)),
        );
        if let Some((node, inspection)) = self.inspection() {
            inspection.hub().scrape(&node, &mut families);
        }
        if let Some(security) = &self.security {
            security.levels(&mut families);
        }
        if let Some(audit) = self.audit.get() {
            let help =
                "Is 1 while the audit log cannot be written, and calls that must be audited are refused.";
            let has_failed = f64::from(u8::from(audit.has_failed()));
            families.single(Kind::Gauge, "hapax_audit_failed", help, has_failed);
        }
        // Omit the metric if it cannot be measured, instead of showing zero.
        if let Ok(free_bytes) = self.disk.free_bytes(&self.data_dir) {
            let merge_bytes = node.map_or(0, |node| node.context().log.space_needed().bytes());
            crate::telemetry::metrics::of_disk(&mut families, free_bytes, self.reserve_bytes, merge_bytes);
        }
        families
    }
}
