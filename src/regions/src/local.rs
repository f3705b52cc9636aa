//! What every node has of its own region: the configuration, the clock, and the links to the other regions.

use super::link::Links;
use super::refusals::unexpected_reply;
use hapax_core::regions::{Losses, Prefix};
use hapax_core::{ErrorCode, LogTime, Refusal, WallTime};
use hapax_host::stop::StopFlag;
use hapax_raft::base::call::{Call, Caller};
use hapax_raft::base::routes::{RegionConfig, RegionPeer};
use hapax_raft::router::Router;
use hapax_raft::shard::context::Context;
use hapax_wire::map::PackedPolicies;
use hapax_wire::region::Description;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::Semaphore;

/// The scans of feeds that a node serves at once, and that it pulls at once.
pub(super) const SCANS_MAX: usize = 2;
/// The calls that a node may have forwarded to other regions.
const FORWARDED_CALLS_MAX: usize = 4096;

/// What the regions need of the server around the node.
pub trait Front: Send + Sync + 'static {
    /// Submits the calls of another region's client, as a port would.
    fn submit(&self, calls: Vec<Call>, caller: &Arc<Caller>);
    /// Notes that this region has become something else for a route.
    fn route_changed(&self, route: &Prefix, generation: u64, now: &'static str);
}

/// This node's region.
pub(super) struct LocalRegion {
    pub(super) router: Arc<Router>,
    links: BTreeMap<String, Links>,
    pub(super) front: OnceLock<Arc<dyn Front>>,
    pub(super) scans: Semaphore,
    pub(super) forwarded: Arc<Semaphore>,
    pub(super) stop: StopFlag,
}

impl LocalRegion {
    pub(super) fn new(router: &Arc<Router>, stop: StopFlag) -> Self {
        let context = router.context();
        let peers = context.config.region.iter().flat_map(|region| &region.peers);
        Self {
            router: Arc::clone(router),
            links: peers.map(|(name, peer)| (name.clone(), Links::new(context, name, peer))).collect(),
            front: OnceLock::new(),
            scans: Semaphore::new(SCANS_MAX),
            forwarded: Arc::new(Semaphore::new(FORWARDED_CALLS_MAX)),
            stop,
        }
    }

    /// Whether this cluster is configured as a region, or has routes.
    pub(super) fn is_involved(&self) -> bool {
        self.config().is_some() || self.context().routes.applied.table().is_some()
    }

    pub(super) fn context(&self) -> &Arc<Context> {
        self.router.context()
    }

    pub(super) fn config(&self) -> Option<&RegionConfig> {
        self.context().config.region.as_ref()
    }

    /// The wall clock.
    pub(super) fn now(&self) -> WallTime {
        WallTime(self.context().env.clock.wall_ms())
    }

    /// The latest log time among the data shards of this node.
    pub(super) fn latest_log_time(&self) -> LogTime {
        let replicas = self.router.replicas().running();
        let of_data = replicas.iter().filter(|it| it.state().shard != hapax_core::META_SHARD);
        of_data.filter_map(|it| it.state().lag()).map(|lag| lag.now).max().unwrap_or_default()
    }

    /// The links to a region that may share a route with this prefix.
    pub(super) fn links_to(&self, region: &str, prefix: &Prefix) -> Result<&Links, Refusal> {
        self.peer(region, prefix)?;
        self.links(region).ok_or_else(unexpected_reply)
    }

    pub(super) fn links(&self, region: &str) -> Option<&Links> {
        self.links.get(region)
    }

    /// The configuration of a region that may share a route with this prefix.
    pub(super) fn peer(&self, region: &str, prefix: &Prefix) -> Result<&RegionPeer, Refusal> {
        let node = &self.context().config.name;
        let why = match self.config().and_then(|config| config.peers.get(region)) {
            Some(peer) if peer.may_share(prefix) => return Ok(peer),
            Some(_) => format!("region.peers.{region}.tenants of the node {node} does not cover {prefix}"),
            None => format!("the node {node} has no region.peers.{region}"),
        };
        Err(Refusal::definite(ErrorCode::Forbidden, why))
    }

    /// The policies under a prefix; `None` if they are too many to send.
    pub(super) fn policies(&self, prefix: &Prefix) -> Option<PackedPolicies> {
        PackedPolicies::pack(&self.context().map.policies().index.under(prefix)).ok()
    }

    /// What the other regions hear of this one.
    pub(super) fn describe(&self, prefix: &Prefix) -> Description {
        let known = self.context().cluster_history.now();
        Description {
            format: self.context().links.format(),
            policies: self.policies(prefix),
            remembered: known.cluster_history.remembered.under(prefix, known.present()),
        }
    }

    /// When a shard was last recovered or restored; zero if it never was.
    pub(super) fn seeded(&self, shard: u32) -> WallTime {
        self.context().map.row(shard).and_then(|row| row.lineage.seed).map_or(WallTime::ZERO, |seed| seed.at)
    }

    /// The same, or the end of a declared loss if that is later.
    pub(super) fn last_loss(&self, shard: u32) -> WallTime {
        let declared = self.context().map.now().losses().and_then(Losses::declared).map(|gap| gap.end);
        self.seeded(shard).max(declared.unwrap_or_default())
    }
}

pub(super) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
