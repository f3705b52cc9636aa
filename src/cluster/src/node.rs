//! A node: starts its replicas, the router and the background tasks, and stops them again.

use crate::founding::watch as founding_watch;
use crate::inbound::acceptor::PeerAcceptor;
use crate::{join, map_follow, moved_nodes, planner, replace_damaged, splits};
use futures_util::future::join_all;
use hapax_core::{Access, WallTime};
use hapax_host::env::Env;
use hapax_host::stop::StopFlag;
use hapax_raft::base::atomic_file::AtomicFileError;
use hapax_raft::base::call::{Call, Caller};
use hapax_raft::base::cluster_history::ClusterHistoryFile;
use hapax_raft::base::config::NodeConfig;
use hapax_raft::base::current_map::CurrentMap;
use hapax_raft::base::observe::Observer;
use hapax_raft::base::own_replicas::Placement;
use hapax_raft::base::read_permits::ReadPermits;
use hapax_raft::log_time::clock_file::{self, ClockFile};
use hapax_raft::log_time::clock_lag_file::ClockLagFile;
use hapax_raft::map_edit::{EditError, edit, edit_with, map_proof, read_newest};
use hapax_raft::membership::moves;
use hapax_raft::router::{Router, http_hint};
use hapax_raft::shard::consensus::halts::Halts;
use hapax_raft::shard::context::Context;
use hapax_raft::shard::health::Health;
use hapax_raft::shard::replica::hand_over;
use hapax_raft::shard::replica::replicas::Replicas;
use hapax_raft::shard::serve::group_commit::GroupCommit;
use hapax_raft::shard::serve::payload_memory::Payloads;
pub use hapax_raft::shard::tasks::readiness::Readiness;
use hapax_raft::shard::tasks::{
    boot_exchange, clock_poll, cluster_history_exchange, compare_digests, confirm_leadership, count_quotas,
    health_watch, heartbeats, readiness, renew_files, scrub,
};
use hapax_raft::status;
use hapax_raft::transport::links::Links;
use hapax_regions::Regions;
use hapax_store::disk::Disk;
use hapax_store::log::Log;
use hapax_store::records::RecordStore;
use hapax_wire::client::{ChildTable, ShardTable};
use hapax_wire::founding::Stage;
use hapax_wire::map::{Change, Map, MapError, ShardsUpdate, SplitChange};
use hapax_wire::status::NodeStatus;
use parking_lot::Mutex;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

/// The reason why a node does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The policies break their rules.
    #[error(transparent)]
    Policy(MapError),
    /// The disk cannot read at the moment which replicas must not serve.
    #[error("cannot read which replicas were stopped: {0}")]
    Halts(std::io::Error),
    /// The file with the cluster's past.
    #[error(
        "the file `past` cannot be read: {0}. Copy it from another node of the cluster. Without one, remove it: keys that \
         shorter policies have forgotten can then run again"
    )]
    ClusterHistory(AtomicFileError),
}

/// The open storage of a node.
pub struct Stored<'a> {
    /// The log of all groups.
    pub log: Log,
    /// The records of all groups.
    pub records: RecordStore,
    /// The disk.
    pub disk: Arc<dyn Disk>,
    /// The data directory, for files other than log and records.
    pub dir: &'a Path,
}

/// A running node.
pub struct Node {
    router: Arc<Router>,
    acceptor: Arc<PeerAcceptor>,
    regions: Arc<Regions>,
    stop: StopFlag,
}

impl Node {
    /// Starts the node's replicas and begins to serve peers.
    ///
    /// # Errors
    /// [`StartError`]. A replica that cannot start does not keep the node from starting: it is reported as out of
    /// service, and retried if that makes sense.
    pub fn start(
        config: NodeConfig,
        env: Env,
        map: Map,
        stored: Stored<'_>,
        acceptor: Arc<PeerAcceptor>,
        observer: Arc<dyn Observer>,
    ) -> Result<Arc<Self>, StartError> {
        let boot_records = Arc::clone(acceptor.peer_state().boot_records());
        let links = Links::new(&config, &boot_records);
        let Stored { log, records, disk, dir } = stored;
        let map = CurrentMap::new(Arc::clone(&disk), dir, map, config.policies.clone())
            .map_err(StartError::Policy)?;
        links.follow(&map.now());
        let mut context = Context {
            halts: Halts::open(Arc::clone(&disk), dir).map_err(StartError::Halts)?,
            cluster_history: ClusterHistoryFile::open(
                Arc::clone(&disk),
                dir,
                map.policies(),
                WallTime(env.clock.wall_ms()),
            )
            .map_err(StartError::ClusterHistory)?,
            clocks: Arc::new(ClockFile::open(Arc::clone(&disk), dir, &env)),
            clock_lags: Arc::new(ClockLagFile::open(Arc::clone(&disk), dir)),
            founding: Arc::clone(acceptor.peer_state().founding()),
            engine: config.engine,
            health: Health::new(config.settings.clone(), config.spread_leaders),
            payloads: Payloads::new(config.limits.payload_bytes_per_node),
            disk_reads: ReadPermits::new(map.now().shards()),
            readings: Arc::default(),
            waiters: Arc::new(AtomicUsize::new(0)),
            group_commit: Arc::new(Mutex::new(GroupCommit::new(map.now().shards()))),
            waves: watch::Sender::new(()),
            uncounted: Arc::default(),
            routes: Arc::default(),
            splits: Mutex::default(),
            hints: Arc::new(|_| None),
            prove_map: map_proof(Weak::new()),
            leader_changes: watch::Sender::new(0),
            shards: map.now().founded_shards(),
            map,
            config,
            env,
            log,
            records,
            links,
            boot_records,
            observer,
        };
        let router = Arc::new_cyclic(|weak: &Weak<Router>| {
            context.prove_map = map_proof(weak.clone());
            let weak = weak.clone();
            context.hints = Arc::new(move |shard| weak.upgrade()?.leader_hint(shard));
            Router::new(Arc::new(Replicas::new(Arc::new(context))))
        });
        let stop = StopFlag::new();
        let regions = Regions::start(&router, stop.clone());
        let node = Arc::new(Self { router, acceptor, regions, stop });
        // Before a peer asks: a node that starts on a full disk must not get leadership.
        health_watch::look_at_disk(node.context(), Instant::now());
        node.acceptor.peer_state().attach(&node.router);
        let map = node.map();
        map_follow::start(node.replicas(), &map);
        node.context().founding.follow(&map, Stage::Running);
        node.start_tasks(map);
        let (context, peer_state) = (Arc::clone(node.context()), Arc::clone(node.acceptor.peer_state()));
        hapax_host::task::spawn(founding_watch::run(
            context,
            peer_state,
            disk,
            dir.to_owned(),
            node.stop.subscribe(),
        ));
        Ok(node)
    }

    /// Starts the background tasks; the replicas were started by `map`.
    fn start_tasks(&self, map: Arc<Map>) {
        let (context, replicas, stop) = (self.context(), self.replicas(), || self.stop.subscribe());
        let (clocks, clock) = (Arc::clone(&context.clocks), Arc::clone(&context.env.clock));
        hapax_host::task::spawn(clock_file::run(clocks, clock, stop()));
        let peer_state = Arc::clone(self.acceptor.peer_state());
        hapax_host::task::spawn(map_follow::run(Arc::clone(replicas), Arc::clone(&peer_state), map, stop()));
        hapax_host::task::spawn(map_follow::ask_peers(Arc::clone(context), peer_state, stop()));
        hapax_host::task::spawn(join::announce(Arc::clone(&self.router), stop()));
        hapax_host::task::spawn(moves::run(Arc::clone(&self.router), stop()));
        hapax_host::task::spawn(splits::run(Arc::clone(&self.router), stop()));
        hapax_host::task::spawn(planner::run(Arc::clone(&self.router), stop()));
        hapax_host::task::spawn(replace_damaged::run(Arc::clone(&self.router), stop()));
        hapax_host::task::spawn(http_hint::run(Arc::clone(&self.router), stop()));
        hapax_host::task::spawn(clock_poll::run(Arc::clone(replicas), stop()));
        hapax_host::task::spawn(heartbeats::run(Arc::clone(replicas), stop()));
        hapax_host::task::spawn(confirm_leadership::confirm_idle(Arc::clone(replicas), stop()));
        hapax_host::task::spawn(health_watch::run(Arc::clone(replicas), stop()));
        hapax_host::task::spawn(health_watch::ask_peers(Arc::clone(context), stop()));
        hapax_host::task::spawn(boot_exchange::run(Arc::clone(context), stop()));
        hapax_host::task::spawn(cluster_history_exchange::run(Arc::clone(context), stop()));
        hapax_host::task::spawn(count_quotas::run(Arc::clone(replicas), stop()));
        hapax_host::task::spawn(scrub::run(Arc::clone(replicas), stop()));
        hapax_host::task::spawn(renew_files::run(Arc::clone(context), stop()));
        hapax_host::task::spawn(moved_nodes::run(Arc::clone(context), stop()));
        let every = Duration::from_millis(context.config.timing.maintain_ms);
        hapax_host::task::spawn(compare_digests::run(Arc::clone(replicas), every, stop()));
    }

    /// Submits a client's calls; never blocks.
    pub fn submit(&self, calls: Vec<Call>, caller: &Arc<Caller>) {
        self.router.submit(calls, caller);
    }

    /// The same, with grants that the caller of this function has already read: both must come to the same decision.
    pub fn submit_judged(&self, calls: Vec<Call>, caller: &Arc<Caller>, access: Arc<Access>) {
        self.router.submit_judged(calls, caller, access);
    }

    /// The context that all replicas share.
    #[must_use]
    pub fn context(&self) -> &Arc<Context> {
        self.router.context()
    }

    /// The router, which knows the leaders of all shards.
    #[must_use]
    pub fn router(&self) -> &Arc<Router> {
        &self.router
    }

    /// Its part in the routes between regions.
    #[must_use]
    pub fn regions(&self) -> &Arc<Regions> {
        &self.regions
    }

    /// The replicas of this node.
    #[must_use]
    pub fn replicas(&self) -> &Arc<Replicas> {
        self.router.replicas()
    }

    /// The replicas that do not run, with the reason.
    #[must_use]
    pub fn troubles(&self) -> Vec<(Placement, String)> {
        self.replicas().troubles()
    }

    /// Whether this node's replica of a shard leads and may propose.
    #[must_use]
    pub fn leads(&self, shard: u32) -> bool {
        self.router.leads(shard)
    }

    /// The replicas and leaders of the shards.
    #[must_use]
    pub fn table(&self) -> ShardTable {
        status::table(&self.router)
    }

    /// The same for the shards that splits have added, if there are any.
    #[must_use]
    pub fn child_table(&self) -> Option<ChildTable> {
        status::child_table(&self.router)
    }

    /// The number of leader changes that this node has seen.
    #[must_use]
    pub fn table_changes(&self) -> watch::Receiver<u64> {
        self.context().leader_changes.subscribe()
    }

    /// The newest map of the cluster that this node has.
    #[must_use]
    pub fn map(&self) -> Arc<Map> {
        self.context().map.now()
    }

    /// Changes the map of the cluster; returns the first version that has all of this.
    ///
    /// # Errors
    /// [`EditError`]. Sent again, changes that were made already are no error.
    pub async fn edit(&self, changes: &[Change], within: Duration) -> Result<Arc<Map>, EditError> {
        edit(&self.router, changes, within).await
    }

    /// Changes what the splits aim at. The count before a doubling cancels it, unless a shard has sealed.
    ///
    /// # Errors
    /// [`EditError`].
    pub async fn set_shards(&self, update: ShardsUpdate, within: Duration) -> Result<Arc<Map>, EditError> {
        edit_with(&self.router, &|map| map.with_split(SplitChange::Set(update)), within).await
    }

    /// The newest map of the cluster; if the meta shard does not answer soon, the newest that this node has.
    pub async fn newest_map(&self) -> Arc<Map> {
        read_newest(&self.router).await
    }

    /// How this node is.
    #[must_use]
    pub fn status(&self) -> NodeStatus {
        status::node(self.replicas())
    }

    /// Whether this node can serve each shard of which it has a replica, and its disk accepts everything.
    #[must_use]
    pub fn readiness(&self) -> Readiness {
        if self.stop.is_up() {
            return Readiness::NotReady { reasons: vec!["the node is stopping".to_owned()] };
        }
        if let Some(why) = self.context().founding.stop_reason() {
            return Readiness::NotReady { reasons: vec![why] };
        }
        readiness::of(self.replicas())
    }

    /// Hands over leadership of all shards that this node leads, each to a replica that has the whole log, preferably
    /// on a node that can lead. Returns how many shards it still leads once there are none or `within` has passed.
    pub async fn hand_over(&self, within: Duration) -> usize {
        let deadline = Instant::now() + within;
        loop {
            let mut led = self.replicas().running();
            led.retain(|replica| replica.state().lead().is_some() && replica.voters().iter().count() > 1);
            if led.is_empty() || Instant::now() >= deadline {
                return led.len();
            }
            join_all(led.iter().map(|replica| hand_over::before_stop(self.context(), replica))).await;
            // A transfer takes an election; asking again sooner would only restart it.
            let mut changes = self.table_changes();
            let _either = timeout(Duration::from_millis(300), changes.changed()).await;
        }
    }

    /// Stops serving: every replica stops, waiting calls are refused, and the connections of peers are closed.
    pub async fn shutdown(&self) {
        self.stop.raise();
        self.replicas().stop_all().await;
        self.context().clocks.save(self.context().env.clock.as_ref());
        boot_exchange::last_round(self.context()).await;
        self.acceptor.stop();
    }
}

/// Calls of a node that wait for another caller's claim to end.
#[must_use]
pub fn waiters(node: &Node) -> usize {
    node.context().waiters.load(Ordering::Relaxed)
}
