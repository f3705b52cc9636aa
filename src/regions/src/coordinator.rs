//! The leader of the meta shard as the keeper of the ledger: it applies an event, commits the result, and publishes it.
//!
//! Contract: a change of the ledger is committed before any task sees it (rule 4). If a commit fails, or its outcome is unknown, the
//! coordinator ends with all its tasks, and the next one reads the ledger again.

use super::facts::Facts;
use super::local::{LocalRegion, SCANS_MAX, millis};
use super::refusals::unavailable;
use super::register::Register;
use super::rules::{self, Entry, Event, FeedProgress, Known, KnownRoute, LastReport, Ledger, Phase};
use super::spawn::StopOnDrop;
use hapax_core::formats::FormatRules;
use hapax_core::regions::RouteTable;
use hapax_core::{META_SHARD, Refusal, WallTime};
use hapax_host::stop::StopFlag;
use hapax_raft::base::policies::ActivePolicies;
use hapax_raft::base::routes::time_of_horizons;
use hapax_wire::region::Report;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, Semaphore, watch};
use tokio::time::{Instant, sleep};

/// How long a new coordinator listens before it deposes a home, and after a start before it does without a member.
const LISTEN_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a vote or a batch waits for the seals.
pub(super) const SEAL_TIMEOUT: Duration = Duration::from_secs(2);

/// What is known of another member of a route.
#[derive(Clone, Debug, Default)]
pub(super) struct Member {
    pub(super) heard: Option<LastReport>,
    /// When the ballot left that it has last answered.
    pub(super) asked: Option<Instant>,
    pub(super) skew_ms: Option<u64>,
    pub(super) error: Option<String>,
}

/// What is known of a route without being stored.
#[derive(Clone, Debug, Default)]
pub(super) struct Live {
    pub(super) members: BTreeMap<String, Member>,
    pub(super) fed: Option<FeedProgress>,
    /// By source shard.
    pub(super) feed_errors: BTreeMap<u32, String>,
    pub(super) compared: Option<Compared>,
}

/// The last comparison of this region's policies with those of the other data region.
#[derive(Clone, Debug)]
pub(super) struct Compared {
    pub(super) ours: Arc<ActivePolicies>,
    /// The checksum in the other region's last vote.
    pub(super) reported: Option<u32>,
    /// The settings in which this region protects less.
    pub(super) weaker: BTreeSet<&'static str>,
}

impl Live {
    /// What the members have reported; what this region finds by itself is left out.
    fn reported(&self, entry: &Entry) -> KnownRoute {
        let (route, heard) = (entry.route(), |name: &str| self.members.get(name)?.heard);
        KnownRoute {
            peer: entry.side().and_then(|side| heard(route.region(side.other()))),
            witness: route.witness.as_deref().and_then(heard),
            fed: self.fed,
            ..KnownRoute::default()
        }
    }

    /// The result of the comparison, unless either side has changed its policies since.
    fn weaker(&self, ours: &Arc<ActivePolicies>, entry: &Entry) -> Option<&BTreeSet<&'static str>> {
        let (compared, reported) = (self.compared.as_ref()?, self.reported(entry).their_policies(entry));
        (Arc::ptr_eq(&compared.ours, ours) && compared.reported == reported).then_some(&compared.weaker)
    }
}

/// The keeper of the ledger.
pub(super) struct Coordinator {
    pub(super) region: Arc<LocalRegion>,
    register: tokio::sync::Mutex<Register>,
    /// The committed ledger.
    ledger: watch::Sender<Arc<Ledger>>,
    /// Its table; it changes only when more than its version does.
    table: watch::Sender<Arc<RouteTable>>,
    /// What the data shards have last reported.
    pub(super) facts: watch::Sender<Facts>,
    pub(super) live: Mutex<BTreeMap<u64, Live>>,
    /// Notified when a step may be due.
    pub(super) wake: Notify,
    pub(super) scans: Arc<Semaphore>,
    pub(super) stop: StopFlag,
    began: Instant,
}

impl Coordinator {
    /// Reads the ledger of the meta shard, which this node leads.
    pub(super) async fn read(region: &Arc<LocalRegion>) -> Result<Arc<Self>, Refusal> {
        let (register, stored) = Register::read(region, "ledger").await?;
        let origin = region.context().env.random_u64() | 1;
        let meta_seeded = region.seeded(META_SHARD);
        let ledger = stored.unwrap_or_else(|| Ledger::empty(origin, meta_seeded));

        let coordinator = Arc::new(Self {
            region: Arc::clone(region),
            register: tokio::sync::Mutex::new(register),
            table: watch::Sender::new(Arc::new(ledger.table())),
            ledger: watch::Sender::new(Arc::new(ledger)),
            facts: watch::Sender::new(Facts::new(region.context().shards)),
            live: Mutex::default(),
            wake: Notify::new(),
            scans: Arc::new(Semaphore::new(SCANS_MAX)),
            stop: StopFlag::new(),
            began: Instant::now(),
        });
        coordinator.apply(Event::Started { origin, meta_seeded }).await?;
        Ok(coordinator)
    }

    /// The committed ledger.
    pub(super) fn committed(&self) -> Arc<Ledger> {
        Arc::clone(&self.ledger.borrow())
    }

    pub(super) fn watch_ledger(&self) -> watch::Receiver<Arc<Ledger>> {
        self.ledger.subscribe()
    }

    pub(super) fn watch_table(&self) -> watch::Receiver<Arc<RouteTable>> {
        self.table.subscribe()
    }

    /// The highest generation that this region has seen of a route; 0 if that is gone.
    pub(super) fn promised(&self, id: u64) -> u64 {
        self.ledger.borrow().entry(id).map_or(0, |entry| entry.vote().promised)
    }

    pub(super) fn entry(&self, id: u64) -> Option<Entry> {
        self.ledger.borrow().entry(id).cloned()
    }

    /// Whether the meta shard has a ledger.
    pub(super) async fn is_stored(&self) -> bool {
        self.register.lock().await.exists()
    }

    /// Applies an event, and returns the committed ledger after it.
    pub(super) async fn apply(&self, event: Event) -> Result<Arc<Ledger>, Refusal> {
        let mut register = self.register.lock().await;
        if self.stop.is_up() {
            return Err(unavailable("the leadership of the meta shard has moved"));
        }
        let before = self.committed();
        let Some(after) = rules::apply(&before, event, &self.known(&before))? else { return Ok(before) };

        // Also if this future is dropped: what was committed is unknown then.
        let mut unknown = StopOnDrop(self.stop.clone());
        register.write(&self.region, Some(&after)).await?;
        unknown.0 = StopFlag::new();

        self.log_changes(&before, &after);
        let after = Arc::new(after);
        self.publish(&after);
        Ok(after)
    }

    /// Rule 8: stores a generation that another region has seen.
    pub(super) async fn observe(&self, id: u64, generation: u64) -> Result<(), Refusal> {
        // Most are known, and need not wait for a commit that is under way.
        if self.promised(id) >= generation {
            return Ok(());
        }
        self.apply(Event::SawGeneration { id, generation }).await.map(drop)
    }

    fn publish(&self, ledger: &Arc<Ledger>) {
        let table = ledger.table();
        self.ledger.send_replace(Arc::clone(ledger));
        self.table.send_if_modified(|own| {
            let is_changed = !own.says_the_same(&table);
            if is_changed {
                *own = Arc::new(table);
            }
            is_changed
        });
        self.wake.notify_one();
    }

    fn log_changes(&self, before: &Ledger, after: &Ledger) {
        let was_known = |entry: &Entry| before.entry(entry.route().id).is_none_or(Entry::was_set_back);
        for entry in after.entries().iter().filter(|entry| entry.was_set_back() && !was_known(entry)) {
            tracing::error!(
                route = %entry.route().prefix,
                "this region stops serving: its disks were set back to a copy, or it was recovered or restored before the others had ruled that out"
            );
        }

        let was_open = |entry: &Entry| before.entry(entry.route().id).is_none_or(Entry::has_gap_of_start);
        for entry in after.entries().iter().filter(|entry| entry.has_gap_of_start() && !was_open(entry)) {
            tracing::warn!(
                route = %entry.route().prefix,
                "a member has not voted since this region started: earlier requests are in a gap until it does"
            );
        }

        let was_assumed = |entry: &Entry| before.entry(entry.route().id).is_none_or(Entry::has_assumed_gap);
        for entry in after.entries().iter().filter(|entry| entry.has_assumed_gap() && !was_assumed(entry)) {
            tracing::warn!(
                route = %entry.route().prefix,
                "one member has restarted and another is silent, so the other region may have served: earlier requests are in a gap until all have voted"
            );
        }

        let name = |entry: &Entry| if entry.side().is_some() { entry.phase().name() } else { "witness" };
        let removed = before.entries().iter().filter(|entry| after.entry(entry.route().id).is_none());
        let changed = after
            .entries()
            .iter()
            .filter(|entry| before.entry(entry.route().id).map(name) != Some(name(entry)));
        for (entry, now) in
            removed.map(|entry| (entry, "removed")).chain(changed.map(|entry| (entry, name(entry))))
        {
            let route = &entry.route().prefix;
            let generation = entry.vote().promised;
            tracing::info!(%route, generation, now, has_gap = entry.gap().is_some(), "this region's part in a route has changed");
            self.region.front.get().inspect(|front| front.route_changed(route, generation, now));
        }
    }

    /// What is known beyond a ledger.
    fn known(&self, ledger: &Ledger) -> Known {
        let ids = ledger.entries().iter().map(|entry| entry.route().id);
        let enrolled = ids.filter(|id| self.is_in_all_shards(*id)).collect();
        let next_token = self.facts.borrow().values().map(|it| it.next_token).max().unwrap_or_default();
        Known {
            now: self.region.now(),
            has_listened: self.began.elapsed() >= LISTEN_TIMEOUT,
            format: self.region.context().links.format(),
            next_token,
            data_seeded: self.data_seeded(),
            memory_ms: self.region.context().map.policies().longest_memory_ms,
            enrolled,
            routes: ledger
                .entries()
                .iter()
                .map(|entry| (entry.route().id, self.known_route(entry)))
                .collect(),
        }
    }

    /// The latest time that the clock of this region or of a member that votes may show. `None` if no member votes, unless an
    /// operator has forced this region to do without, for every route of which it is home.
    pub(super) fn confirmed_time(&self) -> Option<WallTime> {
        let ledger = self.committed();
        let homes = || ledger.entries().iter().filter(|entry| matches!(entry.phase(), Phase::Home(_)));
        let is_forced = homes().next().is_some() && homes().all(Entry::is_forced);
        let live = self.live.lock();
        let voting = live.values().flat_map(|it| it.members.values()).filter(|it| it.error.is_none());
        let theirs =
            voting.filter_map(|it| Some(it.heard?.report.time.after(millis(it.asked?.elapsed())))).max();
        (is_forced || theirs.is_some()).then(|| self.region.now().max(theirs.unwrap_or_default()))
    }

    /// The time by which the shards of this node judge horizons.
    pub(super) fn time_of_horizons(&self) -> WallTime {
        let confirmed = self
            .confirmed_time()
            .filter(|_| FormatRules::of(self.region.context().links.format()).every_loss_is_a_gap());
        time_of_horizons(self.region.latest_log_time(), self.region.now(), confirmed)
    }

    /// When a data shard was last recovered or restored.
    fn data_seeded(&self) -> WallTime {
        let map = self.region.context().map.now();
        let seeds = map.rows.iter().filter(|row| row.shard != META_SHARD).filter_map(|row| row.lineage.seed);
        seeds.map(|seed| seed.at).max().unwrap_or_default()
    }

    /// Whether all data shards have reported a table with this route.
    pub(super) fn is_in_all_shards(&self, id: u64) -> bool {
        let facts = self.facts.borrow();
        facts.is_whole() && facts.values().all(|it| it.table.by_id(id).is_some())
    }

    pub(super) fn known_route(&self, entry: &Entry) -> KnownRoute {
        let ours = self.region.context().map.policies();
        let began = || WallTime(self.region.now().0.saturating_sub(millis(self.began.elapsed())));
        let unchecked_since = self.region.context().routes.unchecked.contains(entry.route().id).then(began);

        let live = self.live.lock();
        let Some(live) = live.get(&entry.route().id).filter(|_| entry.side().is_some()) else {
            return KnownRoute { unchecked_since, ..KnownRoute::default() };
        };
        KnownRoute {
            is_weaker: live.weaker(&ours, entry).is_none_or(|it| !it.is_empty()),
            unchecked_since,
            ..live.reported(entry)
        }
    }

    /// Rule 20: the routes that a node which has just started must not serve, whatever the tables of its shards say.
    pub(super) fn unchecked(&self) -> Vec<u64> {
        let ledger = self.committed();
        let known = self.known(&ledger);
        let facts = self.facts.borrow();
        let tables: Vec<&RouteTable> = facts.values().map(|it| &*it.table).collect();
        let tables = facts.is_whole().then_some(tables.as_slice());
        let is_unchecked = |entry: &&Entry| known.must_hold_back(entry, tables);
        ledger.entries().iter().filter(is_unchecked).map(|entry| entry.route().id).collect()
    }

    /// The settings in which this region protects less than the other data region; `None` until their present policies are compared.
    pub(super) fn weaker(&self, entry: &Entry) -> Option<BTreeSet<&'static str>> {
        let ours = self.region.context().map.policies();
        self.live.lock().get(&entry.route().id)?.weaker(&ours, entry).cloned()
    }

    /// What this region tells the other members.
    pub(super) fn report(&self, entry: &Entry) -> Report {
        let checksum = self.region.policies(&entry.route().prefix).map_or(0, |packed| packed.checksum());
        self.known_route(entry).report(entry, self.region.now(), self.region.context().shards, checksum)
    }

    /// Waits until `check` gives a result for the ledger; `None` after `within`, or if this coordinator ends.
    pub(super) async fn wait_for<T>(
        &self,
        within: Duration,
        check: impl Fn(&Ledger) -> Option<T>,
    ) -> Option<T> {
        let mut ledger = self.ledger.subscribe();
        let found = async {
            loop {
                let now = Arc::clone(&ledger.borrow_and_update());
                if let Some(found) = check(&now) {
                    return Some(found);
                }
                ledger.changed().await.ok()?;
            }
        };
        self.until(within, found).await.flatten()
    }

    /// Waits until `holds` is true of the tables of all shards.
    pub(super) async fn wait_for_shards(
        &self,
        within: Duration,
        holds: impl Fn(&RouteTable) -> bool,
    ) -> bool {
        let mut facts = self.facts.subscribe();
        let holds = |facts: &Facts| facts.is_whole() && facts.values().all(|it| holds(&it.table));
        self.until(within, async { facts.wait_for(holds).await.is_ok() }).await == Some(true)
    }

    /// Waits until a shard has heard of the generation that a route has promised by now. It has then sealed the earlier ones.
    pub(super) async fn wait_for_generation(&self, id: u64, shard: u32) -> Result<(), Refusal> {
        let promised = self.promised(id);
        let mut facts = self.facts.subscribe();
        let has_heard = |facts: &Facts| {
            facts.of(shard).and_then(|it| it.table.by_id(id)).is_some_and(|it| it.generation >= promised)
        };
        match self.until(SEAL_TIMEOUT, async { facts.wait_for(has_heard).await.is_ok() }).await {
            Some(true) => Ok(()),
            _ => Err(unavailable(format!("shard {shard} has not taken generation {promised} yet"))),
        }
    }

    /// Waits until all shards have the present table, or a later one.
    pub(super) async fn wait_until_published(&self, within: Duration) -> bool {
        let own = self.committed().table();
        let is_later = |table: &RouteTable| table.origin == own.origin && table.version >= own.version;
        self.wait_for_shards(within, |table| is_later(table) || table.says_the_same(&own)).await
    }

    async fn until<T>(&self, within: Duration, done: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            done = done => Some(done),
            () = self.stop.raised() => None,
            () = sleep(within) => None,
        }
    }
}
