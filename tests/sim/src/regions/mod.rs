//! One seed with regions, from its beginning to its verdict: two data regions, mostly a witness, and one route.
//!
//! Contract: the shop works before the route is added, and through the faults. After the heal, claims must be granted through
//! both regions, the gap must close, and both must agree once the shop rests. Then R1 to R7 are judged; and again
//! after an upheaval, if the seed has one.

mod backup;
mod callers;
mod history;
mod judge;
mod plan;
mod site;
mod splits;
mod upheaval;
mod watch;

pub use plan::Plan;

use crate::payments::FINISH_WITHIN_MS;
use crate::run::{Setup, Verdict};
use crate::trace;
use callers::{Shop, key_of};
use hapax_core::regions::orders::RouteChange;
use hapax_core::regions::{Closing, Gap, Prefix};
use history::{Ending, Fact, History, Key, Kind, Settled};
use parking_lot::Mutex;
use plan::{Blow, NAMES, Policies, WITNESS};
use site::{Site, prefix};
use splits::Splits;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use watch::Watch;

/// What many seeds must have shown, or they prove too little.
pub const NEEDED: [&str; 11] = [
    "orders: handover",
    "homes with a gap",
    "placeholders",
    "second runs",
    "conflicts",
    "scans of a purged feed",
    "replies: replayed, stale",
    "replies: forgotten",
    "replies: too_old",
    "orders: route_remove",
    "orders: gap_close",
];
/// How long each wait for the regions may take, ms.
const WITHIN_MS: u64 = 60_000;
/// How often a wait looks at its condition, ms: each tick divides it.
const LOOK_MS: u64 = 500;
/// How often the operator acknowledges the conflicts of entities, watched keys and flows, ms.
const ACKNOWLEDGE_MS: u64 = 3_000;
/// The failures of a seed that are shown.
const FAILURES_MAX: usize = 6;

/// Runs a seed on this thread.
#[must_use]
pub fn run(seed: u64, setup: Setup) -> Verdict {
    let plan = Rc::new(Plan::of(seed, setup));
    let shop = Shop::new(&plan, setup.flows);
    let (site, watch) = (Site::build(&plan, &shop), Watch::new(&plan));
    let verdict = Verdict { seed, ..Verdict::default() };
    let splits = Splits::new(&plan);
    let mut run =
        Run { plan, shop, site, watch, splits, settled: Arc::default(), accepted_ms: None, verdict };
    match run.phases().and_then(|history| run.finish_payments().map(|()| history)) {
        Ok(history) => run.sum_up(&history),
        Err(error) => {
            // A repair may be stuck because a key has run twice, which is the worse news.
            let broken = judge::first_without_records(&run.history(Default::default()));
            run.verdict.failures.extend(broken);
            run.verdict.failures.push(format!("{error:#}"));
        }
    }
    let Run { site, shop, mut verdict, .. } = run;
    shop.payments.iter().for_each(|payments| payments.judge(&mut verdict));
    verdict.failures.truncate(FAILURES_MAX);
    (verdict.simulated_ms, verdict.delivered) = (site.now_ms(), trace::ways().delivered());
    drop(site);
    (verdict.hash, verdict.events, verdict.cpu_ms) = (trace::hash(), trace::events(), crate::judge::cpu_ms());
    verdict
}

struct Run {
    plan: Rc<Plan>,
    shop: Rc<Shop>,
    site: Site,
    watch: Watch,
    splits: Splits,
    settled: Arc<Mutex<Settled>>,
    accepted_ms: Option<u64>,
    verdict: Verdict,
}

impl Run {
    fn phases(&mut self) -> anyhow::Result<History> {
        self.shop.regions.set(1);
        self.require("no claim is granted without a route", |run| run.shop.events.borrow().len() > 40)?;
        self.add_route(0)?;
        self.shop.regions.set(2);
        let (began, plan) = (self.site.now_ms(), Rc::clone(&self.plan));
        for planned in plan.blows.iter().filter(|it| it.at_ms < plan.faults_ms) {
            self.step_to(began + planned.at_ms)?;
            self.site.strike(*planned, self.watch.home());
        }
        self.step_to(began + plan.faults_ms)?;
        self.site.heal();
        if plan.blows.iter().any(|it| matches!(it.blow, Blow::Policy(..))) {
            self.equalize(Policies::Long)?;
        }
        self.verdict.served_after_ms = self.serve_again()?;
        let history = self.converge()?;

        match plan.upheaval {
            Some(upheaval) if self.verdict.failures.is_empty() => self.upheave(upheaval)?,
            _ => return Ok(history),
        }
        self.serve_again()?;
        self.converge()
    }

    fn finish_payments(&mut self) -> anyhow::Result<()> {
        let Some(payments) = self.shop.payments.clone() else { return Ok(()) };
        payments.finish();
        let until_ms = self.site.now_ms() + FINISH_WITHIN_MS;
        while !payments.is_finished() && self.site.now_ms() < until_ms {
            self.step_to(self.site.now_ms() + LOOK_MS)?;
        }
        Ok(())
    }

    /// Waits for a grant through each region, and for the gap to close; returns how long the grants took, ms.
    fn serve_again(&mut self) -> anyhow::Result<u64> {
        let healed = self.site.now_ms();
        let serves = |run: &Self| run.shop.granted_ms.get().iter().all(|sent| *sent > healed);
        if !self.wait(|run| Ok(serves(run)))? {
            self.verdict.failures.push("the route does not serve again through both regions".to_owned());
        }
        let served_after_ms = self.site.now_ms() - healed;

        self.wait(|run| Ok(run.watch.unsettled(&run.plan).is_none()))?;
        Ok(served_after_ms)
    }

    fn add_route(&mut self, home: usize) -> anyhow::Result<()> {
        let witness = (self.plan.nodes[WITNESS] > 0).then(|| NAMES[WITNESS].to_owned());
        let add =
            RouteChange::Add { standby: NAMES[1 - home].to_owned(), witness, settings: self.plan.settings };
        let added = |run: &Self| run.site.counts.all().get("orders: route_add").copied().unwrap_or(0);
        let before = added(self);
        self.insist(home, &add, |run| added(run) > before)?;
        self.require("the standby does not get the route", |run| run.watch.unsettled(&run.plan).is_none())
    }

    fn close_shop(&mut self) -> anyhow::Result<()> {
        self.shop.regions.set(0);
        self.require("a call outlived its deadline", |run| {
            run.shop.busy.get() == 0 && run.shop.payments.iter().all(|it| it.is_at_rest())
        })
    }

    /// Closes the shop, and waits until the regions agree; returns what they have.
    fn rest(&mut self) -> anyhow::Result<[Ending; 2]> {
        self.close_shop()?;
        self.wait(|run| Ok(run.splits.unfinished(&run.site).is_none()))?;
        self.verdict.failures.extend(self.splits.unfinished(&self.site));

        let (rested, mut endings) = (self.site.now_ms(), Default::default());
        self.wait(|run| {
            endings = watch::endings(&run.site, &run.watch)?;
            Ok(run.watch.unsettled(&run.plan).or_else(|| judge::disagreement(&endings)).is_none())
        })?;
        self.verdict.agreed_after_ms = self.verdict.agreed_after_ms.max(self.site.now_ms() - rested);
        self.verdict.failures.extend(self.watch.unsettled(&self.plan));
        Ok(endings)
    }

    /// Rests, and judges all that has happened so far.
    fn converge(&mut self) -> anyhow::Result<History> {
        let mut endings = self.rest()?;
        for (region, ending) in endings.iter_mut().enumerate() {
            ending.listed = self.listed(region)?;
        }
        let history = self.history(endings);
        self.verdict.failures.extend(judge::judge(&history));
        Ok(history)
    }

    fn history(&self, endings: [Ending; 2]) -> History {
        let settings = self.plan.settings;
        History {
            events: self.shop.events.borrow().clone(),
            turns: self.watch.turns.clone(),
            gaps: self.watch.gaps.clone(),
            accepted_ms: self.accepted_ms,
            settled: self.settled.lock().clone(),
            stale_ms: settings.max_stale_ms + settings.max_skew_ms,
            endings,
        }
    }

    /// The conflicts that a region lists.
    fn listed(&mut self, region: usize) -> anyhow::Result<BTreeSet<Key>> {
        let listed: Arc<Mutex<Option<BTreeSet<Key>>>> = Arc::default();
        self.wait(|run| {
            let slot = Arc::clone(&listed);
            run.site.spawn(region, |node| async move {
                if let Ok(all) = Box::pin(node.regions().conflicts(&prefix(), None, 200)).await {
                    *slot.lock() = Some(all.iter().filter_map(|it| key_of(&it.address)).collect());
                }
            });
            Ok(listed.lock().is_some())
        })?;
        let listed = listed.lock().take();
        listed.ok_or_else(|| anyhow::anyhow!("{} does not list its conflicts", NAMES[region]))
    }

    fn acknowledge(&mut self) {
        let counts = self.site.counts.clone();
        let settled = Arc::clone(&self.settled);
        self.site.spawn(self.watch.home(), |node| async move {
            let all = Box::pin(node.regions().conflicts(&prefix(), None, 200)).await.unwrap_or_default();
            for conflict in all.iter().filter(|it| key_of(&it.address).is_none()) {
                for run in &conflict.others.losers {
                    let done =
                        Box::pin(node.regions().settle(conflict.address.clone(), run.token, false, |_| true))
                            .await;
                    counts.add("orders: ack of a flow", u64::from(done == Ok(true)));
                }
            }
            for conflict in &all {
                let Some(key @ (Kind::Entity | Kind::Watched, _)) = key_of(&conflict.address) else {
                    continue;
                };
                for run in &conflict.others.losers {
                    let settle = || settled.lock().insert((key, run.token.as_u64()));
                    // The home must not drop a key's only result, so the judge asks for it unless the home says that it has.
                    let kept = &conflict.kept;
                    if kept.ending.is_some() || kept.revisions.is_some() || run.ending.is_none() {
                        settle();
                    }

                    let done =
                        Box::pin(node.regions().settle(conflict.address.clone(), run.token, false, |_| true))
                            .await;
                    if done == Ok(true) {
                        settle();
                        counts.add("orders: ack", 1);
                    }
                }
            }
        });
    }

    /// In two seeds of three, the operator accepts the loss of each failover. That would let a lost payment run again.
    fn accept_failover(&mut self) {
        let home = self.watch.home();
        let has_loss = self.watch.routes_in(home).any(|it| it.gap.is_some_and(Gap::is_shown));
        if has_loss && !self.plan.seed.is_multiple_of(3) && self.shop.payments.is_none() {
            self.accept_loss(home);
        }
    }

    /// Orders that, unless no node of the region knows an open gap; returns whether one does.
    fn accept_loss(&mut self, region: usize) -> bool {
        let mut nodes = self.site.machines(region).filter_map(|it| it.node());
        let is_open = nodes.any(|node| node.regions().gaps().iter().any(|gap| gap.is_open));
        drop(nodes);

        if is_open {
            self.accepted_ms.get_or_insert(self.site.now_ms());
            let counts = self.site.counts.clone();
            self.site.spawn(region, |node| async move {
                let closed = Box::pin(node.regions().close_gaps(&Prefix::ALL, Closing::Accepted)).await;
                counts.add("orders: gap_close", u64::from(closed.is_ok()));
            });
        }
        is_open
    }

    fn step_to(&mut self, until_ms: u64) -> anyhow::Result<()> {
        let is_finishing = self.shop.payments.iter().any(|payments| payments.is_finishing());
        let open =
            if is_finishing { 2 } else { self.shop.regions.get() * usize::from(!self.shop.is_doomed.get()) };
        self.shop.payments.iter().for_each(|payments| payments.open.set(open));

        while self.site.now_ms() < until_ms {
            self.site.step()?;
            self.watch.look(&self.site, &self.plan);
            if self.site.now_ms().is_multiple_of(LOOK_MS) {
                self.splits.order(&mut self.site);
                self.accept_failover();
            }
            if open == 2 && self.site.now_ms().is_multiple_of(ACKNOWLEDGE_MS) {
                self.acknowledge();
            }
        }
        Ok(())
    }

    /// Steps until something holds; returns whether it came true in time.
    fn wait(&mut self, mut holds: impl FnMut(&mut Self) -> anyhow::Result<bool>) -> anyhow::Result<bool> {
        for _ in 0..WITHIN_MS / LOOK_MS {
            self.step_to((self.site.now_ms() + 1).next_multiple_of(LOOK_MS))?;
            if holds(self)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn require(&mut self, otherwise: &str, holds: impl Fn(&Self) -> bool) -> anyhow::Result<()> {
        anyhow::ensure!(self.wait(|run| Ok(holds(run)))?, "{otherwise}");
        Ok(())
    }

    fn sum_up(&mut self, history: &History) {
        self.verdict.operations = history.events.len() as u64;
        let runs = history.events.iter().filter(|it| it.fact == Fact::Ran && !it.key.0.is_dated());
        let runs: Vec<Key> = runs.map(|event| event.key).collect();
        let counts = &self.site.counts;
        counts.add("second runs", (runs.len() - runs.iter().collect::<BTreeSet<_>>().len()) as u64);
        counts.add("homes", history.turns.len() as u64);
        counts.add("homes with a gap", self.watch.with_gap.len() as u64);
        counts.add("conflicts", history.endings[0].listed.len() as u64);
        counts.add("copies dropped by a shard", self.watch.emptied);
        counts.add("scans of a purged feed", trace::scans());
        self.verdict.happened = counts.all().into_iter().chain(self.shop.counts.all()).collect();
    }
}
