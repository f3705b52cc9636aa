//! What all parts of a node know of regions: the configuration, the applied routes, and counts.

use hapax_core::regions::{GapReply, Prefix, RouteTable, is_undated};
use hapax_core::{Change, LogTime, Reply, Step, Verb, WallTime};
use hapax_host::env::Env;
use hapax_wire::ClusterId;
use parking_lot::{Mutex, RwLock};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// This cluster as a region.
#[derive(Clone, Debug)]
pub struct RegionConfig {
    /// Its name.
    pub name: String,
    /// The other regions, by name.
    pub peers: BTreeMap<String, RegionPeer>,
}

/// Another region.
#[derive(Clone, Debug)]
pub struct RegionPeer {
    /// The id of its cluster.
    pub cluster: ClusterId,
    /// Its region ports, `host:port`.
    pub addresses: Vec<String>,
    /// The routes that it may share lie under these.
    pub tenants: Vec<Prefix>,
}

impl RegionPeer {
    /// Whether it may share a route with this prefix.
    #[must_use]
    pub fn may_share(&self, prefix: &Prefix) -> bool {
        self.tenants.iter().any(|own| own.contains(prefix))
    }
}

/// The newest table of routes that a replica, or any replica of a node, has applied. Without one, reading it takes no lock.
#[derive(Debug, Default)]
pub struct AppliedRoutes {
    is_set: AtomicBool,
    table: RwLock<Option<Arc<RouteTable>>>,
}

impl AppliedRoutes {
    /// Takes a table, unless it has a newer one.
    pub fn offer(&self, table: &Arc<RouteTable>) {
        let mut own = self.table.write();
        if own.as_ref().is_none_or(|own| own.version < table.version) {
            *own = Some(Arc::clone(table));
            self.is_set.store(true, Ordering::Release);
        }
    }

    /// The table.
    #[must_use]
    pub fn table(&self) -> Option<Arc<RouteTable>> {
        self.is_set.load(Ordering::Acquire).then(|| self.table.read().clone()).flatten()
    }
}

/// The routes that a node does not serve yet: it has started, and its region may have been set back to a copy. These are all
/// routes at first, and only become fewer.
#[derive(Debug, Default)]
pub struct UncheckedRoutes {
    is_empty: AtomicBool,
    /// `None` stands for all.
    ids: Mutex<Option<Vec<u64>>>,
}

impl UncheckedRoutes {
    /// Whether the route with this id is among them.
    #[must_use]
    pub fn contains(&self, id: u64) -> bool {
        !self.is_empty() && self.ids.lock().as_ref().is_none_or(|ids| ids.contains(&id))
    }

    /// Whether all routes are checked.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.is_empty.load(Ordering::Acquire)
    }

    /// Keeps only these.
    pub fn narrow_to(&self, mut left: Vec<u64>) {
        let mut ids = self.ids.lock();
        left.retain(|id| ids.as_ref().is_none_or(|ids| ids.contains(id)));
        self.is_empty.store(left.is_empty(), Ordering::Release);
        *ids = Some(left);
    }
}

/// The latest time that another region's clock may show. It tells a wall clock that was set back from a log time that is ahead.
#[derive(Debug, Default)]
pub struct ConfirmedTime(Mutex<Option<(WallTime, u64)>>);

impl ConfirmedTime {
    /// Notes the time that the coordinator has named, asked at this boot time.
    pub fn note(&self, time: WallTime, asked_boot_ms: u64) {
        *self.0.lock() = Some((time, asked_boot_ms));
    }

    /// The time by which a shard with this stamp judges horizons.
    #[must_use]
    pub fn time_of_horizons(&self, stamp: LogTime, env: &Env) -> WallTime {
        let confirmed = self.0.lock().map(|(time, boot_ms)| {
            let elapsed_ms = env.clock.boot_ms().saturating_sub(boot_ms);
            time.after(elapsed_ms + elapsed_ms / 20)
        });
        time_of_horizons(stamp, WallTime(env.clock.wall_ms()), confirmed)
    }
}

/// Rule 1 of the regions: the later of log time and the wall clock, unless the other regions have `confirmed` that log time is ahead.
#[must_use]
pub fn time_of_horizons(stamp: LogTime, wall: WallTime, confirmed: Option<WallTime>) -> WallTime {
    let stamp = stamp.as_wall_time();
    wall.max(confirmed.map_or(stamp, |confirmed| stamp.min(confirmed)))
}

/// What a node counts for a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RouteCount {
    /// Claims for which a gap has meant this.
    Gap(GapReply),
    /// Claims that it has granted.
    Granted,
    /// Those of them that had no date.
    GrantedUndated,
    /// Calls that it has replayed as the standby.
    Replayed,
    /// Calls that it has forwarded to the home.
    Forwarded,
    /// Calls that it could not forward.
    Refused,
    /// Bytes of records that it has received by the feed.
    FeedBytes,
}

/// A node's view of the routes.
#[derive(Debug, Default)]
pub struct NodeRoutes {
    /// The newest table of its replicas.
    pub applied: AppliedRoutes,
    /// Those that it does not serve yet.
    pub unchecked: UncheckedRoutes,
    /// What the other regions' clocks show, while a log time here is ahead.
    pub confirmed: ConfirmedTime,
    counts: Mutex<BTreeMap<Prefix, BTreeMap<RouteCount, u64>>>,
}

impl NodeRoutes {
    /// Adds to a count.
    pub fn count(&self, route: &Prefix, what: RouteCount, more: u64) {
        let mut counts = self.counts.lock();
        let of_route = match counts.get_mut(route) {
            Some(known) => known,
            None => counts.entry(route.clone()).or_default(),
        };
        *of_route.entry(what).or_default() += more;
    }

    /// Counts a step that grants a claim, and whether that would wait after a failover.
    pub fn count_grant(&self, route: &Prefix, step: &Step<'_>) {
        if let (Verb::Claim(claim), Reply::Granted(_), Change::Put(_)) =
            (&step.command.verb, step.reply, step.change)
        {
            self.count(route, RouteCount::Granted, 1);
            if is_undated(claim, &step.command.address) {
                self.count(route, RouteCount::GrantedUndated, 1);
            }
        }
    }

    /// The counts of each route, including the routes without any.
    #[must_use]
    pub fn counts(&self) -> BTreeMap<Prefix, BTreeMap<RouteCount, u64>> {
        let mut counts = self.counts.lock().clone();
        for route in self.applied.table().iter().flat_map(|table| &table.routes) {
            counts.entry(route.route.prefix.clone()).or_default();
        }
        counts
    }
}
