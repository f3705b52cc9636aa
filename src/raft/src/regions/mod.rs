//! Regions: the votes by which one cluster at a time is home of a route, and the feed between two clusters.
//!
//! ```text
//!  other region ◀── link ── ballots, feed_pull, standby          operator ──▶ changes
//!       │                        │                                               │
//!       └──▶ port ──▶ voter ──▶ coordinator (leads the meta shard): ledger ◀─────┘
//!              │                 │  steps by `plan`
//!              └──▶ feed_source  └──▶ publish ──▶ each data shard's table, by its log
//! ```
//!
//! Contract: nothing here is on a call's path in the home. A shard decides from its own table ([`hapax_core::regions`]), which
//! is a function of the ledger; and the ledger changes only by a compare-and-set in the meta shard. So a coordinator that was
//! replaced, or is killed at any point, can only repeat what the next one does too.

mod coordinator;
mod leaders;
mod link;
mod port;
mod register;
mod rules;
mod standby;
mod tasks;

use crate::base::call::{Call, Caller};
use crate::base::routes::{RegionConfig, RegionPeer};
use crate::router::{OtherRegions, Router};
use crate::shard::context::Context;
use coordinator::Coordinator;
use futures_util::future::BoxFuture;
use hapax_core::regions::orders::{RegionStatus, RouteChange};
use hapax_core::regions::{Prefix, RegionVerb};
use hapax_core::{Access, Address, ErrorCode, LogTime, META_SHARD, Refusal, Reply, Token};
use hapax_host::net::TcpListener;
use hapax_host::stop::StopFlag;
use hapax_wire::peer::routes::{Conflict, ConflictsAsk, RoutesAsk, RoutesReply, Task};
use link::Links;
use parking_lot::Mutex;
use rules::{ledger, plan};
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tasks::{ballots, changes, feed_pull, feed_source, publish, status, sweeps, voter};
use tokio::sync::Semaphore;

/// The scans of feeds that a node serves at once, and that it pulls at once.
const SCANS_MAX: usize = 2;
/// The calls that a node may have forwarded to other regions.
const FORWARDED_CALLS_MAX: usize = 4096;
/// How long a leader may take for a task that waits for nothing but its own shard.
const TASK_TIMEOUT: Duration = Duration::from_secs(5);

/// What the regions need of the server around the node.
pub trait Front: Send + Sync + 'static {
    /// Submits the calls of another region's client, as a port would.
    fn submit(&self, calls: Vec<Call>, caller: &Arc<Caller>);
    /// Notes that this region has become something else for a route.
    fn route_changed(&self, route: &Prefix, generation: u64, now: &'static str);
}

/// A node's part in the routes of its cluster.
pub struct Regions {
    router: Arc<Router>,
    links: BTreeMap<String, Links>,
    /// Set while this node leads the meta shard of a cluster that has to do with regions.
    coordinator: Mutex<Option<Arc<Coordinator>>>,
    front: OnceLock<Arc<dyn Front>>,
    scans: Semaphore,
    forwarded: Arc<Semaphore>,
    stop: StopFlag,
}

impl Regions {
    /// Begins to take part, until `stop`.
    #[must_use]
    pub fn start(router: &Arc<Router>, stop: StopFlag) -> Arc<Self> {
        let context = router.context();
        let peers = context.config.region.iter().flat_map(|region| &region.peers);
        let regions = Arc::new(Self {
            router: Arc::clone(router),
            links: peers.map(|(name, peer)| (name.clone(), Links::new(context, name, peer))).collect(),
            coordinator: Mutex::default(),
            front: OnceLock::new(),
            scans: Semaphore::new(SCANS_MAX),
            forwarded: Arc::new(Semaphore::new(FORWARDED_CALLS_MAX)),
            stop,
        });
        router.set_other_regions(Arc::<Self>::downgrade(&regions));
        hapax_host::task::spawn(coordinator::supervise(Arc::clone(&regions)));
        regions
    }

    /// Connects the server, and serves other regions if there is a port for them.
    pub fn open(self: &Arc<Self>, front: Arc<dyn Front>, listener: Option<TcpListener>) {
        self.front.get_or_init(|| front);
        if let Some(listener) = listener {
            hapax_host::task::spawn(port::accept(Arc::clone(self), listener));
        }
    }

    /// The routes, as the leader of the meta shard sees them.
    ///
    /// # Errors
    /// `unavailable`.
    pub async fn status(self: &Arc<Self>) -> Result<RegionStatus, Refusal> {
        if !self.is_involved() {
            return Ok(RegionStatus::default());
        }
        status_in(self.ask_again(META_SHARD, Task::Status).await?)
    }

    /// The routes, if this node leads the meta shard.
    #[must_use]
    pub fn own_status(&self) -> Option<RegionStatus> {
        self.coordinator().ok().map(|coordinator| status::of(&coordinator))
    }

    /// Changes a route; returns the routes once the change is in force.
    ///
    /// # Errors
    /// A definite refusal if nothing was changed; otherwise the change may still be made.
    pub async fn change(
        self: &Arc<Self>,
        route: Prefix,
        change: RouteChange,
    ) -> Result<RegionStatus, Refusal> {
        if !self.is_involved() {
            return Err(invalid("this node has no [region] in its configuration, and no route"));
        }
        self.ask_again(META_SHARD, Task::Status).await?;
        let timeout = changes::CHANGE_TIMEOUT + TASK_TIMEOUT;
        status_in(self.ask(META_SHARD, Task::Change((route, change)), timeout).await?)
    }

    /// The first conflicts under a prefix after an address, in address order and without outcomes.
    ///
    /// # Errors
    /// `unavailable` if a shard does not answer.
    pub async fn conflicts(
        self: &Arc<Self>,
        route: &Prefix,
        after: Option<&Address>,
        limit: u32,
    ) -> Result<Vec<Conflict>, Refusal> {
        let mut first = Vec::new();
        for shard in 0..self.context().shards {
            first.extend(
                self.conflicts_of(shard, ConflictsAsk::Page((route.clone(), after.cloned(), limit))).await?,
            );
            first.sort_by(|a, b| a.address.cmp(&b.address));
            first.truncate(usize::try_from(limit).unwrap_or(usize::MAX));
        }
        Ok(first)
    }

    /// The conflict of an address, with its outcomes.
    ///
    /// # Errors
    /// `unavailable`.
    pub async fn conflict(self: &Arc<Self>, address: Address) -> Result<Option<Conflict>, Refusal> {
        let shard = address.shard(self.context().shards);
        Ok(self.conflicts_of(shard, ConflictsAsk::One(address)).await?.pop())
    }

    async fn conflicts_of(self: &Arc<Self>, shard: u32, ask: ConflictsAsk) -> Result<Vec<Conflict>, Refusal> {
        match self.ask_again(shard, Task::Conflicts(ask)).await? {
            RoutesReply::Conflicts(conflicts) => Ok(conflicts),
            _ => Err(unexpected_reply()),
        }
    }

    /// Acknowledges the run with this token in a conflict; returns whether it was listed.
    ///
    /// # Errors
    /// `unavailable`, also outside the home.
    pub async fn acknowledge(self: &Arc<Self>, address: Address, token: Token) -> Result<bool, Refusal> {
        if self.conflict(address.clone()).await?.is_none() {
            return Ok(false);
        }
        let shard = address.shard(self.context().shards);
        Ok(self.commit(shard, vec![RegionVerb::Acknowledge(token).on(address)]).await? == [Reply::Resolved])
    }

    /// Whether this cluster is configured as a region, or has routes.
    #[must_use]
    pub fn is_involved(&self) -> bool {
        self.config().is_some() || self.context().routes.applied.table().is_some()
    }

    fn context(&self) -> &Arc<Context> {
        self.router.context()
    }

    fn config(&self) -> Option<&RegionConfig> {
        self.context().config.region.as_ref()
    }

    fn now(&self) -> LogTime {
        LogTime(self.context().env.clock.wall_ms())
    }

    /// The links to a region that may share a route with this prefix.
    fn links_to(&self, region: &str, prefix: &Prefix) -> Result<&Links, Refusal> {
        self.peer(region, prefix)?;
        self.links.get(region).ok_or_else(unexpected_reply)
    }

    fn peer(&self, region: &str, prefix: &Prefix) -> Result<&RegionPeer, Refusal> {
        let node = &self.context().config.name;
        let why = match self.config().and_then(|config| config.peers.get(region)) {
            Some(peer) if peer.may_share(prefix) => return Ok(peer),
            Some(_) => format!("region.peers.{region}.tenants of the node {node} does not cover {prefix}"),
            None => format!("the node {node} has no region.peers.{region}"),
        };
        Err(Refusal::definite(ErrorCode::Forbidden, why))
    }

    fn coordinator(&self) -> Result<Arc<Coordinator>, Refusal> {
        let running = self.coordinator.lock().clone().filter(|it| !it.stop.is_up());
        running.ok_or_else(|| unavailable("the leader of the meta shard has not read its routes yet"))
    }

    /// When a shard was last recovered or restored; zero if it never was.
    fn seeded(&self, shard: u32) -> LogTime {
        self.context().map.row(shard).and_then(|row| row.lineage.seed).map_or(LogTime::ZERO, |seed| seed.at)
    }
}

impl OtherRegions for Regions {
    fn submit(self: Arc<Self>, calls: Vec<Call>, caller: &Arc<Caller>, access: Arc<Access>) {
        standby::submit(&self, calls, caller, &access);
    }

    fn answer(self: Arc<Self>, ask: RoutesAsk) -> BoxFuture<'static, RoutesReply> {
        Box::pin(async move { self.carry_out(ask).await.unwrap_or_else(RoutesReply::Refused) })
    }
}

fn status_in(reply: RoutesReply) -> Result<RegionStatus, Refusal> {
    if let RoutesReply::Status(status) = reply { Ok(status) } else { Err(unexpected_reply()) }
}

/// Runs a task until it ends or `stop` is raised.
fn spawn_until(stop: &StopFlag, task: impl Future<Output = ()> + Send + 'static) {
    let (mut stop, task) = (stop.subscribe(), Box::pin(task));
    hapax_host::task::spawn(async move {
        tokio::select! {
            biased;
            () = stop.wait() => {}
            () = task => {}
        }
    });
}

/// Raises its flag when it is dropped.
#[derive(Default)]
struct StopOnDrop(StopFlag);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.0.raise();
    }
}

fn unavailable(why: impl Into<String>) -> Refusal {
    Refusal::definite(ErrorCode::Unavailable, why)
}

fn invalid(why: impl Into<String>) -> Refusal {
    Refusal::definite(ErrorCode::Invalid, why)
}

fn unexpected_reply() -> Refusal {
    Refusal::indefinite(ErrorCode::Unavailable, "the reply does not fit the request")
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
