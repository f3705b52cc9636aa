//! The leader of the meta shard as the keeper of the ledger, and the tasks that it runs for each route.
//!
//! Contract: a change of the ledger is committed before any task sees it. If a commit fails, or its outcome is unknown, the
//! coordinator ends with all its tasks, and the next one reads the ledger again.

use super::ledger::{Entry, Ledger};
use super::plan::{self, FeedProgress, Known, KnownRoute, LastReport};
use super::register::Register;
use super::{Regions, SCANS_MAX, StopOnDrop, ballots, feed_pull, publish, spawn_until, sweeps, unavailable};
use hapax_core::regions::RouteTable;
use hapax_core::{LogTime, META_SHARD, Refusal};
use hapax_host::stop::StopFlag;
use hapax_wire::map::PackedPolicies;
use hapax_wire::peer::routes::ShardFacts;
use hapax_wire::region::Report;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, Semaphore, watch};
use tokio::time::{Instant, sleep, timeout};

/// The longest time between two steps, and between two looks at who leads.
const STEP_INTERVAL: Duration = Duration::from_millis(100);
/// How long a new coordinator listens before it deposes a home.
const LISTEN_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a vote or a batch waits for the seals.
pub(super) const SEAL_TIMEOUT: Duration = Duration::from_secs(2);

/// What is known of another member of a route.
#[derive(Clone, Debug, Default)]
pub(super) struct Member {
    pub(super) heard: Option<LastReport>,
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
}

/// The keeper of the ledger.
pub(crate) struct Coordinator {
    pub(super) regions: Arc<Regions>,
    register: tokio::sync::Mutex<Register>,
    /// The committed ledger.
    pub(super) ledger: watch::Sender<Arc<Ledger>>,
    /// Its table; it changes only when more than its version does.
    pub(super) table: watch::Sender<Arc<RouteTable>>,
    /// What the data shards have last reported.
    pub(super) facts: watch::Sender<BTreeMap<u32, ShardFacts>>,
    pub(super) live: Mutex<BTreeMap<u64, Live>>,
    /// Notified when a step may be due.
    pub(super) wake: Notify,
    pub(super) scans: Arc<Semaphore>,
    pub(super) stop: StopFlag,
    began: Instant,
}

/// Runs a coordinator whenever this node leads the meta shard.
pub(super) async fn supervise(regions: Arc<Regions>) {
    let mut changes = regions.context().leader_changes.subscribe();
    while !regions.stop.is_up() {
        if regions.is_involved() && regions.router.leads(META_SHARD) {
            match Coordinator::read(&regions).await {
                Ok(coordinator) => Box::pin(coordinator.run()).await,
                Err(refusal) => tracing::debug!(%refusal, "the routes could not be read"),
            }
        }
        let pause = if regions.is_involved() { STEP_INTERVAL } else { 10 * STEP_INTERVAL };
        tokio::select! {
            () = regions.stop.raised() => {}
            _either = timeout(pause, changes.changed()) => {}
        }
    }
}

impl Coordinator {
    async fn read(regions: &Arc<Regions>) -> Result<Arc<Self>, Refusal> {
        let (register, stored) = Register::read(regions, "ledger").await?;
        let (origin, meta_seeded) = (regions.context().env.random_u64() | 1, regions.seeded(META_SHARD));
        let ledger =
            stored.unwrap_or_else(|| Ledger { origin, version: 1, meta_seeded, ..Ledger::default() });
        let coordinator = Arc::new(Self {
            regions: Arc::clone(regions),
            register: tokio::sync::Mutex::new(register),
            table: watch::Sender::new(Arc::new(ledger.table())),
            ledger: watch::Sender::new(Arc::new(ledger)),
            facts: watch::Sender::default(),
            live: Mutex::default(),
            wake: Notify::new(),
            scans: Arc::new(Semaphore::new(SCANS_MAX)),
            stop: StopFlag::new(),
            began: Instant::now(),
        });
        let recovered = |ledger: &mut Ledger| {
            if std::mem::replace(&mut ledger.meta_seeded, meta_seeded) != meta_seeded {
                ledger.lose_votes(origin, regions.now());
            }
            Ok(())
        };
        coordinator.update(recovered).await?;
        Ok(coordinator)
    }

    async fn run(self: Arc<Self>) {
        let (regions, _stop) = (&self.regions, StopOnDrop(self.stop.clone()));
        *regions.coordinator.lock() = Some(Arc::clone(&self));
        for shard in 0..regions.context().shards {
            spawn_until(&self.stop, publish::run(Arc::clone(&self), shard));
        }
        let mut routes = BTreeMap::new();
        while !self.stop.is_up() && !regions.stop.is_up() && regions.router.leads(META_SHARD) {
            // First, so that no feed begins on a copy that must be dropped.
            if self.step().await.is_err() {
                break;
            }
            self.run_tasks(&mut routes);
            let _either = timeout(STEP_INTERVAL, self.wake.notified()).await;
        }
        *regions.coordinator.lock() = None;
    }

    async fn step(&self) -> Result<(), Refusal> {
        self.update(|ledger| {
            let known = self.known(ledger);
            plan::step(ledger, &known);
            Ok(())
        })
        .await
    }

    /// Starts the tasks of new routes, and ends those of removed ones.
    fn run_tasks(self: &Arc<Self>, routes: &mut BTreeMap<u64, StopOnDrop>) {
        let ledger = self.committed();
        for (id, _stop) in routes.extract_if(.., |id, _| ledger.entry(*id).is_none()) {
            self.live.lock().remove(&id);
            spawn_until(&self.stop, feed_pull::remove_cursors(Arc::clone(&self.regions), id));
        }
        for entry in &ledger.entries {
            let (id, Some(side)) = (entry.route.id, entry.side) else { continue };
            routes.entry(id).or_insert_with(|| {
                let stop = StopOnDrop::default();
                for voter in entry.route.other_voters(side) {
                    spawn_until(&stop.0, ballots::run(Arc::clone(self), id, voter.to_owned()));
                }
                spawn_until(&stop.0, feed_pull::run(Arc::clone(self), id));
                spawn_until(&stop.0, sweeps::run(Arc::clone(self), id));
                stop
            });
        }
    }

    /// The committed ledger.
    pub(super) fn committed(&self) -> Arc<Ledger> {
        Arc::clone(&self.ledger.borrow())
    }

    pub(super) fn entry(&self, id: u64) -> Option<Entry> {
        self.ledger.borrow().entry(id).cloned()
    }

    /// Whether the meta shard has a ledger.
    pub(super) async fn is_stored(&self) -> bool {
        self.register.lock().await.exists()
    }

    /// Changes the ledger, and commits it unless `change` refuses or changes nothing.
    pub(super) async fn update<T>(
        &self,
        change: impl FnOnce(&mut Ledger) -> Result<T, Refusal>,
    ) -> Result<T, Refusal> {
        let mut register = self.register.lock().await;
        if self.stop.is_up() {
            return Err(unavailable("the leadership of the meta shard has moved"));
        }
        let before = self.committed();
        let mut ledger = Ledger::clone(&before);
        let result = change(&mut ledger)?;
        if ledger == *before {
            return Ok(result);
        }
        ledger.version += 1;
        // Also if this future is dropped: what was committed is unknown then.
        let mut unknown = StopOnDrop(self.stop.clone());
        register.write(&self.regions, Some(&ledger)).await?;
        unknown.0 = StopFlag::new();
        self.log_changes(&before, &ledger);
        let table = ledger.table();
        self.ledger.send_replace(Arc::new(ledger));
        self.table.send_if_modified(|own| {
            let is_changed = !own.says_the_same(&table);
            if is_changed {
                *own = Arc::new(table);
            }
            is_changed
        });
        self.wake.notify_one();
        Ok(result)
    }

    /// Changes one route, if it is still there.
    pub(super) async fn update_entry(&self, id: u64, change: impl FnOnce(&mut Entry)) -> Result<(), Refusal> {
        let changed = |ledger: &mut Ledger| {
            if let Some(entry) = ledger.entry_mut(id) {
                change(entry);
            }
            Ok(())
        };
        self.update(changed).await
    }

    /// Stores a generation that another region has seen.
    pub(super) async fn observe(&self, id: u64, generation: u64) -> Result<(), Refusal> {
        if self.ledger.borrow().entry(id).is_none_or(|entry| entry.vote.promised >= generation) {
            return Ok(());
        }
        self.update_entry(id, |entry| entry.observe(generation, self.regions.now())).await
    }

    fn log_changes(&self, before: &Ledger, after: &Ledger) {
        let name = |entry: &Entry| if entry.side.is_some() { entry.phase.name() } else { "witness" };
        let removed = before.entries.iter().filter(|entry| after.entry(entry.route.id).is_none());
        let changed =
            after.entries.iter().filter(|entry| before.entry(entry.route.id).map(name) != Some(name(entry)));
        for (entry, now) in
            removed.map(|entry| (entry, "removed")).chain(changed.map(|entry| (entry, name(entry))))
        {
            let (route, generation) = (&entry.route.prefix, entry.vote.promised);
            tracing::info!(%route, generation, now, has_gap = entry.gap.is_some(), "this region's part in a route has changed");
            self.regions.front.get().inspect(|front| front.route_changed(route, generation, now));
        }
    }

    /// What is known beyond a ledger.
    pub(super) fn known(&self, ledger: &Ledger) -> Known {
        let context = self.regions.context();
        if ledger.entries.is_empty() && ledger.lasting_gaps.is_empty() {
            return Known { now: self.regions.now(), ..Known::default() };
        }
        let (facts, ids) = (self.facts.borrow(), ledger.entries.iter().map(|entry| entry.route.id));
        let is_enrolled =
            |id: &u64| self.has_all_facts(&facts) && facts.values().all(|it| it.table.by_id(*id).is_some());
        Known {
            now: self.regions.now(),
            has_listened: self.began.elapsed() >= LISTEN_TIMEOUT,
            next_token: facts.values().map(|it| it.next_token).max().unwrap_or_default(),
            data_seeded: self.data_seeded(),
            memory_ms: context.map.policies().longest_memory_ms,
            enrolled: ids.filter(is_enrolled).collect(),
            routes: ledger.entries.iter().map(|entry| (entry.route.id, self.known_route(entry))).collect(),
        }
    }

    /// When a data shard was last recovered or restored.
    pub(super) fn data_seeded(&self) -> LogTime {
        let map = self.regions.context().map.now();
        let seeds = map.rows.iter().filter(|row| row.shard != META_SHARD).filter_map(|row| row.lineage.seed);
        seeds.map(|seed| seed.at).max().unwrap_or_default()
    }

    pub(super) fn has_all_facts(&self, facts: &BTreeMap<u32, ShardFacts>) -> bool {
        u32::try_from(facts.len()) == Ok(self.regions.context().shards)
    }

    pub(super) fn known_route(&self, entry: &Entry) -> KnownRoute {
        let live = self.live.lock();
        let Some((live, side)) = live.get(&entry.route.id).zip(entry.side) else {
            return KnownRoute::default();
        };
        let heard = |name: &str| live.members.get(name)?.heard;
        let (peer, witness) =
            (heard(entry.route.region(side.other())), entry.route.witness.as_deref().and_then(heard));
        KnownRoute { peer, witness, fed: live.fed }
    }

    /// How far this region's copy is behind, ms; `None` while it has no whole copy.
    pub(super) fn lag_ms(&self, entry: &Entry) -> Option<u64> {
        let reached = self.known_route(entry).reached(entry);
        (reached > LogTime::ZERO).then(|| self.regions.now().left_at(reached))
    }

    /// What this region tells the other members.
    pub(super) fn report(&self, entry: &Entry) -> Report {
        let context = self.regions.context();
        let policies = PackedPolicies::pack_whole(&context.map.policies().index.under(&entry.route.prefix));
        Report {
            vote: entry.vote,
            time: self.regions.now(),
            is_home: matches!(entry.phase, super::ledger::Phase::Home(_)),
            is_failing_over: entry.is_failing_over(),
            shards: context.shards,
            drained: entry.copy.drained,
            lag_ms: self.lag_ms(entry),
            policies: policies.map_or(0, |packed| packed.checksum()),
        }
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
        let holds = |facts: &BTreeMap<u32, ShardFacts>| {
            self.has_all_facts(facts) && facts.values().all(|it| holds(&it.table))
        };
        self.until(within, async { facts.wait_for(holds).await.is_ok() }).await == Some(true)
    }

    /// Waits until a shard has heard of the generation that a route has promised by now. It has then sealed the earlier ones.
    pub(super) async fn wait_for_generation(&self, id: u64, shard: u32) -> Result<(), Refusal> {
        let promised = self.ledger.borrow().entry(id).map_or(0, |entry| entry.vote.promised);
        let mut facts = self.facts.subscribe();
        let has_heard = |facts: &BTreeMap<u32, ShardFacts>| {
            facts.get(&shard).and_then(|it| it.table.by_id(id)).is_some_and(|it| it.generation >= promised)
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
