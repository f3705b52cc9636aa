//! A node's startup and shutdown, in order.

use super::front::Front;
use super::health::NodeHealth;
use super::raft_config::{first_layout, node_config};
use super::storage::{STORAGE_CLOSE_TIMEOUT, Storage};
use super::{Ports, World};
use crate::VERSION;
use crate::audit::{Audit, Change};
use crate::config::Config;
use crate::ingress::http;
use crate::ingress::monitor::{self, HttpLimits};
use crate::ingress::native::{Port, Settings};
use crate::regions::RegionFront;
use crate::security::SecurityDir;
use crate::telemetry::anomaly::{Finding, Settings as AnomalySettings, Watch};
use crate::telemetry::hub::{self, Hub};
use crate::telemetry::inspect::Inspection;
use crate::telemetry::metrics::Metrics;
use anyhow::{Context as _, bail};
use hapax_cluster::formation::{self, Progress};
use hapax_cluster::founding::embedded::with_init;
use hapax_cluster::inbound::acceptor::PeerAcceptor;
use hapax_cluster::map_follow;
use hapax_cluster::node::{Node, Stored};
use hapax_host::net::TcpListener;
use hapax_host::stop::StopFlag;
use hapax_raft::base::config::NodeConfig;
use hapax_raft::base::observe::{Anomaly, Observer};
use hapax_raft::base::security::Security;
use hapax_raft::boot_record::BootRecords;
use hapax_raft::shard::context::Context;
use hapax_store::disk::Disk;
use hapax_wire::ids::NodeId;
use hapax_wire::map::Map;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// How long closing the client connections may take at the very end.
const CLIENT_CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Who orders the founding of a new cluster.
#[derive(Clone, Copy)]
enum Init {
    ByCommand,
    Embedded,
}

/// A running node.
pub struct Running {
    config: Config,
    health: Arc<NodeHealth>,
    storage: Storage,
    node: Arc<Node>,
    port: Port<Front>,
    api: http::Port,
    audit: Option<Arc<Audit>>,
    inspection: Arc<Inspection>,
    tasks: Vec<JoinHandle<()>>,
}

impl Running {
    /// Starts a node. Returns `None` if it was stopped before its cluster was complete. Recovery blocks the calling
    /// thread, which should not be needed by other tasks.
    ///
    /// # Errors
    /// Whatever prevents it from starting, with the invalid field or file.
    pub async fn start(
        config: Config,
        world: World,
        ports: Ports,
        stop: StopFlag,
    ) -> anyhow::Result<Option<Self>> {
        Box::pin(Self::start_as(Init::ByCommand, config, world, ports, stop)).await
    }

    /// Like [`Running::start`], and does what `hapax init` does: for a node inside a test or the simulator.
    ///
    /// # Errors
    /// Those of [`Running::start`].
    pub async fn start_and_init(
        config: Config,
        world: World,
        ports: Ports,
        stop: StopFlag,
    ) -> anyhow::Result<Option<Self>> {
        Box::pin(Self::start_as(Init::Embedded, config, world, ports, stop)).await
    }

    async fn start_as(
        init: Init,
        config: Config,
        world: World,
        ports: Ports,
        stop: StopFlag,
    ) -> anyhow::Result<Option<Self>> {
        tracing::info!(name = config.node.name, version = VERSION, "starting");
        let metrics = Arc::new(Metrics::new(VERSION).context("metrics")?);
        let certificates = SecurityDir::open(&config, &world.env)?;
        certificates.iter().for_each(|it| it.log_expiry());
        let security = certificates.as_ref().map_or_else(Security::open, |it| Arc::clone(it.security()));
        if config.security.open {
            tracing::warn!(
                "security.open is set: anyone who can reach a port of this node can read and change everything"
            );
        }
        let doing = "opening the data directory";
        let health = NodeHealth::new(doing, Arc::clone(&world.disk), &config, certificates.clone());
        let http = hapax_host::task::spawn(serve_http(&config, ports.http, &security, &metrics, &health));
        let (backend, env) = (Arc::<NodeHealth>::clone(&health), world.env.clone());
        let api_number = ports.api.local_addr().context("api.listen")?.port();
        let api_port = (ports.api, world.tuning.sockets.api);
        let api = http::Port::start(api_port, backend, Arc::clone(&metrics), env, Arc::clone(&security));
        let opened = Storage::open(&config, &world, (&health, &security), &stop).await;
        let Ok(Some(storage)) = opened else {
            http.abort();
            return opened.map(|_| None);
        };
        if storage.was_damaged {
            hub::note_anomaly(&metrics, u32::MAX, Anomaly::RecordsDamaged);
        }
        // The data directory is locked by this process now.
        let audit = Audit::open(&config, &world.env, Arc::clone(&world.disk))?;
        if let Some(audit) = &audit {
            health.set_audit(audit);
            if let Some(certificates) = &certificates {
                certificates.set_audit(audit);
            }
        }
        let own = node_config(&config, &world.tuning, storage.node(), &security);
        // From here on, because `hapax init` comes before the cluster.
        let service = Arc::new(Front::new(own.clone(), Arc::clone(&health)));
        let settings = settings(&config, &world, storage.node(), &security);
        let port = Port::start(ports.client, settings, Arc::clone(&service), Arc::clone(&metrics));
        let joined =
            join((&config, &own, init), &world, ports.peer, &storage, &metrics, &health, &stop).await;
        let Ok(Some((node, hub))) = joined else {
            http.abort();
            storage.close().await?;
            return joined.map(|_| None);
        };
        set_http_addr(&node, api_number);
        let observing = hub.start(&node);
        let inspection = Arc::new(Inspection::new(hub));
        health.set_inspection(&inspection);
        health.running(Arc::clone(&node));
        service.open(Arc::clone(&node));
        node.regions()
            .open(Arc::new(RegionFront { node: Arc::downgrade(&node), audit: audit.clone() }), ports.region);
        let watch = hapax_host::task::spawn(watch_anomalies(config.anomaly.clone(), metrics));
        let replacing = hapax_host::task::spawn(super::records::remove_set_aside(
            storage.records.clone(),
            storage.log.clone(),
        ));
        tracing::info!(node = %storage.node(), clients = config.node.client_listen, "serving");
        let refused = hapax_host::task::spawn(stop_once_refused(Arc::clone(node.context()), stop));
        let mut tasks = vec![http, watch, replacing, refused];
        tasks.extend(observing);
        if let Some(audit) = &audit {
            let mut digests = vec![("config_sha256", crate::text::sha256(config.to_toml().as_bytes()))];
            digests.extend(certificates.iter().flat_map(|it| it.digests()));
            audit.changed(Change::Started, &digests);
            tasks.extend(certificates.map(|it| hapax_host::task::spawn(it.watch(Arc::clone(audit)))));
        }
        Ok(Some(Self { config, health, storage, node, port, api, audit, inspection, tasks }))
    }

    /// The node, for code that runs it inside its own process.
    #[must_use]
    pub fn node(&self) -> &Arc<Node> {
        &self.node
    }

    /// Stops gracefully: reports not ready, transfers leadership, answers calls in flight, and flushes everything.
    ///
    /// # Errors
    /// What could not be flushed.
    pub async fn stop(self) -> anyhow::Result<()> {
        let Self { config, health, storage, node, port, mut api, audit, inspection, tasks } = self;
        let deadline = Instant::now() + Duration::from_millis(config.timing.shutdown_ms);
        tracing::info!("stopping");
        health.stopping(Arc::clone(&node));
        node.context().health.set_stopping();
        port.drain();
        api.drain();
        let left = || deadline.saturating_duration_since(Instant::now());
        let still_led = node.hand_over(left() / 2).await;
        if still_led > 0 {
            tracing::warn!(shards = still_led, "no node took over these leaderships in time");
        }
        let (in_flight, _) = tokio::join!(port.drained(left() / 2), api.drained(left() / 2));
        if in_flight > 0 {
            tracing::warn!(calls = in_flight, "left these calls unanswered");
        }
        let refusal = node.context().boot_records.refusal();
        node.shutdown().await;
        tokio::join!(port.close(CLIENT_CLOSE_TIMEOUT), api.close(CLIENT_CLOSE_TIMEOUT));
        health.stopped();
        drop((node, port));
        if let Some(audit) = audit {
            audit.stopping().await;
        }
        for task in tasks {
            task.abort();
        }
        let closing = async {
            // While the data directory is still locked.
            inspection.hub().close().await;
            storage.close().await
        };
        let closing = tokio::time::timeout(STORAGE_CLOSE_TIMEOUT, closing);
        match tokio::join!(closing, inspection.hub().flush_spans()).0 {
            Ok(closed) => closed?,
            Err(_) => {
                bail!("the data directory could not be flushed within {} s", STORAGE_CLOSE_TIMEOUT.as_secs())
            }
        }
        tracing::info!("stopped");
        refusal.map_or(Ok(()), |why| Err(anyhow::anyhow!("node.data_dir: {why}")))
    }
}

/// Ends a node whose data directory its peers have refused, after it has reported that for a while. The refusal is stored first, so
/// a restart does no harm. A copy that only waits for the original is not ended: at each start it would serve the shards whose
/// only voter it has, until a peer answers.
async fn stop_once_refused(context: Arc<Context>, stop: StopFlag) {
    context.boot_records.refused().wait().await;
    loop {
        tokio::time::sleep(Duration::from_millis(context.config.timing.refused_ms)).await;
        if context.boot_records.save().await.is_ok() {
            return stop.raise();
        }
    }
}

/// Takes the host under which clients know this node for that of its HTTP API too.
fn set_http_addr(node: &Node, port: u16) {
    let context = node.context();
    let client_addr = context.links.client_addr(context.config.node).unwrap_or_default();
    if let Some((host, _)) = client_addr.rsplit_once(':') {
        node.router().http_hint.set_own(format!("{host}:{port}"));
    }
}

fn serve_http(
    config: &Config,
    listener: TcpListener,
    security: &Arc<Security>,
    metrics: &Arc<Metrics>,
    health: &Arc<NodeHealth>,
) -> impl Future<Output = ()> + Send + 'static {
    let limits = HttpLimits {
        connections: usize::try_from(config.http.connections).unwrap_or(usize::MAX),
        connection: Duration::from_millis(config.http.connection_ms),
    };
    monitor::serve(
        listener,
        limits,
        Arc::clone(security),
        Arc::clone(metrics),
        Arc::clone(health),
        std::future::pending(),
    )
}

/// Forms or joins the cluster and starts the replicas; `None` if stopped before that.
async fn join(
    (config, raft_config, init): (&Config, &NodeConfig, Init),
    world: &World,
    listener: TcpListener,
    storage: &Storage,
    metrics: &Arc<Metrics>,
    health: &NodeHealth,
    stop: &StopFlag,
) -> anyhow::Result<Option<(Arc<Node>, Arc<Hub>)>> {
    let disk = world.disk.as_ref();
    // Must happen before anything is written to the log, and before a peer is accepted.
    let recalled = formation::recall(raft_config, disk, storage.dir.path(), &storage.log);
    let recalled = recalled.context("node.data_dir")?;
    let boot_records = BootRecords::open(raft_config, &world.env, &storage.log).context("node.data_dir")?;
    let acceptor = PeerAcceptor::start(listener, raft_config, world.env.clone(), boot_records);
    health.set_peer_state(acceptor.peer_state());
    let forming = async {
        let forming = Box::pin(form(config, raft_config, &acceptor, disk, storage, recalled, health));
        match init {
            Init::ByCommand => forming.await,
            Init::Embedded => with_init(acceptor.peer_state(), raft_config, forming).await,
        }
    };
    let formed = tokio::select! {
        formed = forming => formed.map(Some),
        () = stop.raised() => Ok(None),
    };
    let checked = formed.and_then(|map| {
        map.as_ref().map_or(Ok(()), |map| check_map(config, map))?;
        Ok(map)
    });
    let Ok(Some(map)) = checked else {
        acceptor.stop();
        return checked.map(|_| None);
    };
    let hub = Hub::open(config, &world.env, &world.disk, Arc::clone(metrics));
    let observer: Arc<dyn Observer> = Arc::<Hub>::clone(&hub);
    let stored = Stored {
        log: storage.log.clone(),
        records: storage.records.clone(),
        disk: Arc::clone(&world.disk),
        dir: storage.dir.path(),
    };
    let node = Node::start(raft_config.clone(), world.env.clone(), map, stored, acceptor, observer)?;
    Ok(Some((node, hub)))
}

async fn form(
    config: &Config,
    raft_config: &NodeConfig,
    acceptor: &PeerAcceptor,
    disk: &dyn Disk,
    storage: &Storage,
    recalled: Option<Map>,
    health: &NodeHealth,
) -> anyhow::Result<Map> {
    let lay_out = |nodes: &[(NodeId, String)]| first_layout(config, nodes);
    let progress = |progress: Progress| {
        let text = progress.to_string();
        tracing::info!(text, "the node has no cluster yet");
        health.starting(text);
    };
    health.starting("connecting to the other nodes".to_owned());
    let dir = storage.dir.path();
    let formed =
        formation::form(acceptor.peer_state(), raft_config, disk, dir, recalled.clone(), &lay_out, &progress)
            .await?;
    if let Some(before) = &recalled {
        map_follow::create_logs(&storage.log, raft_config.node, &formed, before);
    }
    Ok(formed)
}

/// Checks the settings that cannot change after the cluster was formed.
pub(super) fn check_map(config: &Config, map: &Map) -> anyhow::Result<()> {
    let shards = map.founded_shards();
    if config.cluster.shards != shards {
        bail!(
            "cluster.shards: the cluster was formed with {shards} shards; set it to {shards}, also after splits"
        );
    }
    if config.cluster.protocol_version.is_some_and(|pinned| pinned < map.level) {
        bail!(
            "cluster.protocol_version: the cluster has moved on to version {}; remove this setting",
            map.level
        );
    }
    // Nodes that have joined since are in the map, with their addresses.
    for node in map.nodes.iter().filter(|node| node.site.is_none()) {
        if !config.cluster.nodes.iter().any(|peer| peer.name == node.name) {
            bail!("cluster.nodes: the cluster was formed with a node named {}", node.name);
        }
    }
    Ok(())
}

fn settings(config: &Config, world: &World, node: NodeId, security: &Arc<Security>) -> Settings {
    let count = |count: u32| usize::try_from(count).unwrap_or(usize::MAX);
    let bytes = |bytes: u64| usize::try_from(bytes).unwrap_or(usize::MAX);
    Settings {
        security: Arc::clone(security),
        cluster: hapax_wire::ClusterId(config.cluster_id()),
        node: node.as_u64(),
        node_name: config.node.name.clone(),
        connections: count(config.limits.connections),
        arrivals: world.tuning.sockets.client_arrivals,
        calls_per_connection: count(config.limits.calls_per_connection),
        reply_bytes_per_connection: bytes(config.limits.reply_bytes_per_connection),
        reply_bytes: bytes(config.limits.reply_bytes_per_node),
    }
}

/// Compares each bucket with its history, updates the scores, and logs when an anomaly begins.
async fn watch_anomalies(section: crate::config::AnomalySection, metrics: Arc<Metrics>) {
    let settings = AnomalySettings { history_buckets: section.history_buckets, threshold: section.threshold };
    let mut watch = Watch::new(settings, metrics.counts());
    let mut ticks = tokio::time::interval(Duration::from_millis(section.bucket_ms));
    ticks.tick().await;
    loop {
        ticks.tick().await;
        let findings = watch.bucket(metrics.counts());
        metrics.found(&findings);
        for Finding { signal, score, bucket: (events, operations), .. } in
            findings.iter().filter(|it| it.began)
        {
            tracing::warn!(
                signal = signal.name(),
                score,
                events,
                operations,
                "this share of operations deviates from its moving average"
            );
        }
    }
}
