//! The node as the client port sees it, from before it has a cluster.
//!
//! Contract: until the node runs, every call is refused as `unavailable`, definite, with what the node waits for. Requests about
//! the founding are answered at any time.

use super::health::NodeHealth;
use crate::ingress::monitor::Health as _;
use crate::service::{MapChange, NodeService, Service, Watches, questions};
use crate::telemetry::report::Question;
use hapax_cluster::backup::export::Export;
use hapax_cluster::founding::exchange::{self, ANSWER_TIMEOUT};
use hapax_cluster::node::Node;
use hapax_cluster::peer_state::PeerState;
use hapax_core::{Answer, Ask, Blob, ErrorCode, Refusal, TraceParent};
use hapax_raft::base::call::{Call, Caller};
use hapax_raft::base::config::NodeConfig;
use hapax_wire::client::admin::{AdminReply, AdminRequest};
use hapax_wire::client::init::{Identity, InitReply, InitRequest, Report};
use hapax_wire::client::{ChildTable, ShardTable};
use hapax_wire::map::{Change, ShardsUpdate};
use hapax_wire::status::{EngineStatus, NodeStatus};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// How long an operator's choice may take to reach the disk.
const CHOICE_TIMEOUT: Duration = Duration::from_secs(5);
/// The most characters of a reason in a refusal, which must fit a frame of the handshake.
const REASON_CHARS_MAX: usize = 600;
/// The most reasons in a report; there may be one for each shard.
const REASONS_MAX: usize = 64;

/// The node as the client port sees it.
pub(super) struct Front {
    config: NodeConfig,
    health: Arc<NodeHealth>,
    running: OnceLock<(Arc<Node>, NodeService)>,
}

impl Front {
    pub(super) fn new(config: NodeConfig, health: Arc<NodeHealth>) -> Self {
        Self { config, health, running: OnceLock::new() }
    }

    /// Passes calls to this node from now on.
    pub(super) fn open(&self, node: Arc<Node>) {
        self.running.get_or_init(|| (Arc::clone(&node), self.health.audited(node)));
    }

    fn service(&self) -> Result<&NodeService, Refusal> {
        self.running.get().map(|(_, service)| service).ok_or_else(|| self.not_yet())
    }

    fn not_yet(&self) -> Refusal {
        let doing = self.health.not_ready().into_iter().next().unwrap_or_else(|| "it is starting".to_owned());
        Refusal::definite(ErrorCode::Unavailable, doing.chars().take(REASON_CHARS_MAX).collect::<String>())
    }

    async fn carry_out(&self, request: &InitRequest) -> Result<InitReply, Refusal> {
        let peer_state = self.health.peer_state().ok_or_else(|| self.not_yet())?;
        match request {
            InitRequest::Identify => return Ok(InitReply::Identity(self.identity())),
            InitRequest::Report | InitRequest::Survey => {}
            InitRequest::Found(founders) => peer_state.founding().set_permit(founders.clone()),
            InitRequest::Keep(winner) | InitRequest::Yield(winner) => {
                let chosen = peer_state.founding().choose(winner, matches!(request, InitRequest::Keep(_)));
                let late = Refusal::indefinite(ErrorCode::Unavailable, "the choice is not on disk yet");
                timeout(CHOICE_TIMEOUT, chosen).await.unwrap_or(Err(late))?;
            }
        }
        self.report(&peer_state, *request == InitRequest::Survey)
            .await
            .map(|it| InitReply::Report(Box::new(it)))
    }

    async fn report(&self, peer_state: &PeerState, asks_peers: bool) -> Result<Report, Refusal> {
        let map = self.running.get().map(|(node, _)| node.map());
        let (mut peers, mut silent) = (Vec::new(), Vec::new());
        if asks_peers {
            let known = map.as_deref().cloned().or_else(|| peer_state.heard());
            let addrs = exchange::addresses(peer_state, &self.config, known.as_ref());
            for (addr, answer) in exchange::ask_all(peer_state, addrs, ANSWER_TIMEOUT).await {
                match answer {
                    Ok(peer) => peers.push(peer),
                    Err(why) => silent.push((self.describe(addr), why)),
                }
            }
        }
        Ok(Report {
            cluster: self.config.cluster,
            state: exchange::state(peer_state).ok_or_else(|| self.not_yet())?,
            protocol_version: self.config.protocol_version,
            level: map.map_or(0, |map| map.level),
            not_ready: self.health.not_ready().into_iter().take(REASONS_MAX).collect(),
            warnings: self.health.warnings(),
            peers,
            silent,
        })
    }

    /// A peer address, with the name and the client address that the configuration has for it.
    fn describe(&self, addr: String) -> String {
        match self.config.peers.iter().find(|peer| peer.peer_addr == addr) {
            Some(peer) => format!("{} ({}, peer address {addr})", peer.name, peer.client_addr),
            None => format!("the node with the peer address {addr}"),
        }
    }
}

impl Service for Front {
    fn is_overloaded(&self) -> bool {
        self.service().is_ok_and(|service| service.is_overloaded())
    }

    fn submit(&self, calls: Vec<Call>, caller: &Arc<Caller>) {
        match self.service() {
            Ok(service) => service.submit(calls, caller),
            Err(why) => {
                caller.deliver(calls.iter().map(|it| (it.id, Answer::refused(why.clone()))).collect())
            }
        }
    }

    fn refused(&self, asked: (&Ask, Option<TraceParent>), answer: &Answer, caller: &Caller) {
        if let Ok(service) = self.service() {
            service.refused(asked, answer, caller);
        }
    }

    fn cancel(&self, caller: &Arc<Caller>, id: u64) {
        if let Ok(service) = self.service() {
            service.cancel(caller, id);
        }
    }

    fn table(&self) -> ShardTable {
        let none = |_| ShardTable { version: 0, shards: Vec::new(), nodes: Vec::new() };
        self.service().map_or_else(none, Service::table)
    }

    fn child_table(&self) -> Option<ChildTable> {
        self.service().ok()?.child_table()
    }

    fn table_changes(&self) -> watch::Receiver<u64> {
        // Clients keep no connection to a node that does not run yet.
        self.service().map_or_else(|_| watch::channel(0).1, Service::table_changes)
    }

    fn status(&self) -> NodeStatus {
        let without_replicas = |_| NodeStatus {
            node: self.config.node.as_u64(),
            name: self.config.name.clone(),
            software: crate::VERSION.to_owned(),
            uptime_ms: 0,
            shards: Vec::new(),
            engine: EngineStatus { name: self.config.engine.to_owned(), figures: Vec::new() },
            log: Vec::new(),
        };
        self.service().map_or_else(without_replicas, Service::status)
    }

    fn map(&self, changes: Vec<Change>, caller: &Arc<Caller>) -> MapChange {
        match self.service() {
            Ok(service) => service.map(changes, caller),
            Err(why) => Box::pin(std::future::ready(Err(why))),
        }
    }

    fn set_shards(&self, update: ShardsUpdate, caller: &Arc<Caller>) -> MapChange {
        match self.service() {
            Ok(service) => service.set_shards(update, caller),
            Err(why) => Box::pin(std::future::ready(Err(why))),
        }
    }

    fn identity(&self) -> Identity {
        let Some((node, _)) = self.running.get() else {
            return Identity { unavailable: Some(self.not_yet().text), ..Identity::default() };
        };
        let founding = &node.context().founding;
        Identity { founding: founding.id(), unavailable: founding.stop_reason(), kept_ms: founding.kept_ms() }
    }

    async fn init(&self, request: InitRequest, caller: &Caller) -> Result<InitReply, Refusal> {
        match self.health.audit() {
            Some(audit) => audit.init_step(&request, caller, self.carry_out(&request)).await,
            None => self.carry_out(&request).await,
        }
    }

    async fn archive(
        &self,
        request: AdminRequest,
        is_audited: &AtomicBool,
        caller: &Caller,
    ) -> Result<AdminReply, Refusal> {
        self.service()?.archive(request, is_audited, caller).await
    }

    async fn inspect(
        &self,
        question: &Question,
        watches: &mut Watches,
        caller: &Caller,
    ) -> Result<Blob, Refusal> {
        let (node, inspection) = self.health.inspection().ok_or_else(|| self.not_yet())?;
        let audit = self.health.audit().map(Arc::as_ref);
        if let Question::Region(question) = question {
            return crate::regions::answer(&node, audit, question, caller).await;
        }
        questions::answer((&node, &inspection, audit), question, watches, caller).await
    }

    async fn admin(
        &self,
        request: AdminRequest,
        export: &mut Option<Export>,
        caller: &Caller,
    ) -> Result<AdminReply, Refusal> {
        self.service()?.admin(request, export, caller).await
    }
}
