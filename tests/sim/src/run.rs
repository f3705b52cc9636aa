//! One seed from its beginning to its verdict.
//!
//! Contract: warm up, faults, heal (of what showed no effect by then a little later); then every shard must
//! serve within 10 simulated seconds, every replica agree and purge its log within another 10 once the load
//! rests, and every acknowledged result be found. The history of the recorded load is judged by the history checker, all tiers. A fault
//! that was not shown to have had an effect makes the seed void. A panic anywhere is a failure. Within 60 s of the heal every
//! group must be as its row, the loads even, and every split ended without a leftover.
//!
//! After a lost majority the operator gets time for the recovery first. The oracle and the invariants judge such a seed; the
//! checker only up to the loss, since a recovery marks running claims and restarts log time, which its model lacks.

use crate::load::{Load, Phase};
use crate::payments::FINISH_WITHIN_MS;
use crate::plan::Plan;
use crate::site::Site;
use crate::trace;
use crate::{entropy, judge};
use hapax_checker::Marks;
use hapax_checker::history::{self, History};
use hapax_core::META_SHARD;
use hapax_core::split::Slice;
use hapax_wire::status::{ShardRole, ShardStatus};
use serde::{Deserialize, Serialize};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Instant;

/// How soon after the faults' end every shard must serve, ms.
const SERVE_WITHIN_MS: u64 = 10_000;
/// How much longer that may take after a lost majority, ms: one attempt to recover that began under faults, and another.
const RECOVER_WITHIN_MS: u64 = 60_000;
/// How much longer than the others a fault may stay that has shown no effect, ms.
const PROVE_WITHIN_MS: u64 = 15_000;
/// How soon after the load's end all replicas must agree, ms.
const AGREE_WITHIN_MS: u64 = 10_000;
/// How soon after the faults' end every group must be as its row, ms.
const SETTLE_WITHIN_MS: u64 = 60_000;
/// How long clients may take to finish what they began, ms: their longest deadline and a little.
const REST_WITHIN_MS: u64 = 16_000;
/// How long the scans may take, ms.
const SCAN_WITHIN_MS: u64 = 120_000;
/// Whether replicas agree is looked at so often, ms: each tick divides it.
const LOOK_MS: u64 = 20;

/// What each seed simulates.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct Setup {
    /// Simulated seconds of load for each seed.
    #[arg(long, default_value_t = 60)]
    pub seconds: u64,
    /// Two data regions and a witness instead of one cluster.
    #[arg(long)]
    pub regions: bool,
    /// The shards split meanwhile.
    #[arg(long)]
    pub splits: bool,
    /// Payments run as flows meanwhile.
    #[arg(long)]
    pub flows: bool,
}

impl Setup {
    /// The arguments that ask for it.
    #[must_use]
    pub fn arguments(self) -> Vec<String> {
        let flags = [(self.regions, "--regions"), (self.splits, "--splits"), (self.flows, "--flows")];
        let flags = flags.into_iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| flag.to_owned());
        ["--seconds".to_owned(), self.seconds.to_string()].into_iter().chain(flags).collect()
    }
}

/// What became of the faults of one kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kind {
    /// Planned.
    pub planned: u64,
    /// Shown to have had an effect.
    pub proved: u64,
    /// Could not strike: their node was down.
    pub skipped: u64,
}

/// The verdict on a seed.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Verdict {
    /// The seed.
    pub seed: u64,
    /// What must not be.
    pub failures: Vec<String>,
    /// Faults that showed no effect.
    pub void: Vec<String>,
    /// Whether no operation succeeded during the faults. All other checks still hold for such a seed.
    pub is_starved: bool,
    /// What nodes complained of when they started or stopped.
    pub complaints: Vec<String>,
    /// The hash of everything that happened.
    pub hash: u64,
    /// Where exact: every event.
    #[serde(skip)]
    pub events: Vec<(u64, String)>,
    /// What the recorded load asked and heard.
    #[serde(skip)]
    pub history: Option<History>,
    /// Simulated ms.
    pub simulated_ms: u64,
    /// Real ms.
    pub real_ms: u64,
    /// Ms of a processor, all of it.
    pub cpu_ms: u64,
    /// Ms of these in the checker.
    pub checked_ms: u64,
    /// From the heal until every shard served, ms.
    pub served_after_ms: u64,
    /// From the load's end until all replicas agreed, ms.
    pub agreed_after_ms: u64,
    /// Recorded operations.
    pub operations: u64,
    /// Their addresses.
    pub addresses: u64,
    /// Those of which nobody knows the effect.
    pub indefinite: u64,
    /// Claims with a revision that were answered, errors aside.
    pub revisions: u64,
    /// Imports that were answered, errors aside.
    pub imports: u64,
    /// Marking claims, give-ups and executions.
    pub marks: Marks,
    /// How often each kind of reply was recorded.
    pub replies: BTreeMap<String, u64>,
    /// Answered calls of the product's client.
    pub answered: u64,
    /// Calls refused as definite.
    pub refused: u64,
    /// Calls of which nobody knows.
    pub unknown: u64,
    /// Acknowledged completions.
    pub acknowledged: u64,
    /// Acknowledged completions that the scan found.
    pub scanned: u64,
    /// Processes that ended themselves.
    pub fatals: u64,
    /// Messages delivered.
    pub delivered: u64,
    /// The changes of the membership that took effect, by kind.
    pub changes: BTreeMap<String, usize>,
    /// What became of the faults.
    pub faults: BTreeMap<String, Kind>,
    /// With regions: how often each thing happened.
    pub happened: BTreeMap<String, u64>,
    /// With flows: the same of the payments.
    pub payments: BTreeMap<String, u64>,
}

thread_local! {
    static PANIC: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// From now on the first panic of each thread is kept for its verdict, and not printed.
pub fn keep_panics() {
    std::panic::set_hook(Box::new(|info| {
        let text = format!("{info}");
        PANIC.with(|first| {
            if let Ok(mut first) = first.try_borrow_mut() {
                first.get_or_insert(text);
            }
        });
    }));
}

/// Runs a seed on a thread of its own.
#[must_use]
pub fn seed(seed: u64, setup: Setup, exact: bool) -> Verdict {
    let thread = std::thread::Builder::new().name(format!("seed-{seed}")).spawn(move || {
        // Before anything else: the first hash map of the thread draws its keys.
        entropy::own(seed);
        trace::begin(exact);
        let run = || {
            if setup.regions {
                Ok(crate::regions::run(seed, setup))
            } else {
                Run::new(seed, setup).map(Run::run)
            }
        };
        let failed = |why: String| Verdict { seed, failures: vec![why], ..Verdict::default() };
        match std::panic::catch_unwind(std::panic::AssertUnwindSafe(run)) {
            Ok(Ok(verdict)) => verdict,
            Ok(Err(error)) => failed(format!("cannot begin: {error:#}")),
            Err(_) => {
                let text = PANIC.with(|first| first.borrow_mut().take()).unwrap_or_default();
                failed(format!("panicked: {text}"))
            }
        }
    });
    let joined = thread.map(std::thread::JoinHandle::join);
    match joined {
        Ok(Ok(verdict)) => verdict,
        _ => {
            Verdict { seed, failures: vec!["the thread of the seed failed".to_owned()], ..Verdict::default() }
        }
    }
}

struct Run {
    plan: Rc<Plan>,
    load: Rc<Load>,
    site: Site<'static>,
    verdict: Verdict,
    began: Instant,
}

impl Run {
    fn new(seed: u64, setup: Setup) -> anyhow::Result<Self> {
        let plan = Rc::new(Plan::of(seed, setup));
        let load = Load::new(judge::header(&plan)?, &plan, setup.flows);
        let site = Site::build(&plan, &load);
        let verdict = Verdict { seed, ..Verdict::default() };
        Ok(Self { plan, load, site, verdict, began: Instant::now() })
    }

    fn run(mut self) -> Verdict {
        if let Err(error) = self.phases() {
            self.verdict.failures.push(format!("the simulation failed: {error:#}"));
        }
        self.sum_up()
    }

    fn phases(&mut self) -> anyhow::Result<()> {
        while self.site.now_ms() < self.plan.faults_from_ms {
            self.site.step()?;
        }
        if self.load.oracle.borrow().answered == 0 {
            self.fail("nothing was answered before the first fault");
        }
        self.load.recorder.set_phase(history::Phase::Faults);
        while self.site.now_ms() < self.plan.heal_at_ms {
            self.site.step()?;
        }
        if self.site.heal_proved() {
            self.wait(PROVE_WITHIN_MS, |run| !run.site.is_struck())?;
        }
        self.site.heal();
        let mut longer_ms = self.site.now_ms() - self.plan.heal_at_ms;
        self.load.served.borrow_mut().clear();
        self.load.phase.set(Phase::Probe);
        let recover_ms = if self.site.disaster_ms.is_some() { RECOVER_WITHIN_MS } else { 0 };
        let served = self.wait(SERVE_WITHIN_MS + recover_ms, |run| run.unserved().is_empty())?;
        match served {
            Some(ms) => self.verdict.served_after_ms = ms,
            None => self.not_served(),
        }
        longer_ms += self.verdict.served_after_ms.min(recover_ms);
        self.load.phase.set(Phase::Work);
        self.load.recorder.set_phase(history::Phase::Healed);
        self.load.payments.iter().for_each(|payments| payments.finish());
        while self.site.now_ms() < self.plan.end_ms + longer_ms {
            self.site.step()?;
        }
        self.converge(self.plan.heal_at_ms + longer_ms)?;
        self.scan()
    }

    /// Ends the load, and waits until the cluster is at rest.
    fn converge(&mut self, healed_at_ms: u64) -> anyhow::Result<()> {
        self.load.phase.set(Phase::Rest);
        if self.wait(REST_WITHIN_MS, |run| run.load.busy.get() == 0)?.is_none() {
            self.fail("a client's call outlived its deadline");
        }
        self.wait(FINISH_WITHIN_MS, |run| run.load.payments.iter().all(|payments| payments.is_finished()))?;
        let until_ms = healed_at_ms + SETTLE_WITHIN_MS;
        let settled =
            |run: &Self| run.site.now_ms().is_multiple_of(LOOK_MS) && run.site.unsettled().is_none();
        self.wait(until_ms.saturating_sub(self.site.now_ms()), settled)?;
        if let Some(why) = self.site.unsettled() {
            self.fail(&format!("the cluster did not settle: {why}"));
        }
        let agree = |run: &Self| run.site.now_ms().is_multiple_of(LOOK_MS) && run.disagrees().is_none();
        match self.wait(AGREE_WITHIN_MS, agree)? {
            Some(ms) => self.verdict.agreed_after_ms = ms,
            None => {
                let why = self.disagrees().unwrap_or_default();
                self.fail(&format!("the replicas did not converge: {why}"));
            }
        }
        self.verdict.failures.extend(self.site.leftover()?);
        Ok(())
    }

    fn scan(&mut self) -> anyhow::Result<()> {
        self.load.members.replace(self.site.members().into_iter().map(|(i, _)| i).collect());
        self.load.phase.set(Phase::Scan);
        let scanned = |run: &Self| run.load.scan_done.get() && run.load.final_scan.borrow().is_some();
        if self.wait(SCAN_WITHIN_MS, scanned)?.is_none() {
            self.fail("the scans did not end");
        }
        if let Some(Err(why)) = &*self.load.final_scan.borrow() {
            self.verdict.failures.push(format!("the final scan failed: {why}"));
        }
        Ok(())
    }

    /// Steps until something holds; how long that took, if it came true in time.
    fn wait(&mut self, within_ms: u64, holds: impl Fn(&Self) -> bool) -> anyhow::Result<Option<u64>> {
        let began = self.site.now_ms();
        while self.site.now_ms() < began + within_ms {
            if holds(self) {
                return Ok(Some(self.site.now_ms() - began));
            }
            self.site.step()?;
        }
        Ok(holds(self).then_some(within_ms))
    }

    fn fail(&mut self, text: &str) {
        self.verdict.failures.push(text.to_owned());
    }

    /// The data shards that the newest map knows to be open.
    fn shards(&self) -> Vec<u32> {
        let open = self.site.invariants.map().map(|map| map.slices().map(Slice::shard).collect());
        open.unwrap_or_else(|| (0..self.plan.shards).collect())
    }

    fn unserved(&self) -> Vec<u32> {
        self.shards().into_iter().filter(|shard| !self.load.served.borrow().contains(shard)).collect()
    }

    fn not_served(&mut self) {
        let missing = self.unserved();
        let replicas = self.site.replicas();
        let shown = |shard: &u32| {
            let roles = replicas.iter().filter(|(_, status)| status.shard == *shard);
            let roles = roles.map(|(i, it)| format!("node-{} {:?} term {}", i + 1, it.role, it.term));
            format!("shard {shard}: {}", roles.collect::<Vec<_>>().join(", "))
        };
        let shown: Vec<String> = missing.iter().map(shown).collect();
        let starting: Vec<String> = (self.site.machines.iter())
            .filter(|machine| machine.node().is_none())
            .map(|machine| format!("{} does not serve ({:?})", machine.name, machine.end()))
            .collect();
        self.fail(&format!("not served in time: {}; {}", shown.join("; "), starting.join(", ")));
    }

    /// Why the replicas do not all agree, if they do not.
    fn disagrees(&self) -> Option<String> {
        let replicas = self.site.replicas();
        self.shards().into_iter().chain([META_SHARD]).find_map(|shard| self.shard_disagrees(shard, &replicas))
    }

    fn shard_disagrees(&self, shard: u32, replicas: &[(usize, ShardStatus)]) -> Option<String> {
        let of_shard = replicas.iter().filter(|(_, status)| status.shard == shard);
        let running: Vec<_> = of_shard.filter(|(_, status)| status.role != ShardRole::Stopped).collect();
        if running.len() != 3 {
            return Some(format!("shard {shard} has {} running replicas of 3", running.len()));
        }
        let same = |a: &ShardStatus, b: &ShardStatus| {
            (a.applied_index, a.digest, a.time) == (b.applied_index, b.digest, b.time)
        };
        let first = &running.first()?.1;
        if running.iter().any(|(_, status)| !same(status, first)) {
            let shown = running.iter().map(|(i, it)| format!("node-{} at {} ", i + 1, it.applied_index));
            return Some(format!("shard {shard} differs: {}", shown.collect::<String>()));
        }
        if !running.iter().any(|(_, status)| status.role == ShardRole::Leader) {
            return Some(format!("shard {shard} has no leader"));
        }
        let kept = self.plan.log_kept * 2 + 64;
        let late = running.iter().find(|(_, status)| status.purged_index + kept < status.applied_index);
        late.map(|(i, status)| {
            let (purged, applied) = (status.purged_index, status.applied_index);
            format!("shard {shard} on node-{} is purged to {purged} of {applied}", i + 1)
        })
    }

    fn sum_up(self) -> Verdict {
        let Self { load, site, mut verdict, began, .. } = self;
        let oracle = load.oracle.borrow();
        verdict.failures.extend(oracle.violations.iter().cloned());
        verdict.failures.extend(site.invariants.violations.iter().cloned());
        load.payments.iter().for_each(|payments| payments.judge(&mut verdict));
        let changes = site.events.clone().into_iter().chain(site.invariants.counts());
        verdict.changes = changes.map(|(kind, count)| (kind.to_owned(), count)).collect();
        verdict.answered = oracle.answered;
        verdict.refused = oracle.refused;
        verdict.unknown = oracle.unknown;
        verdict.acknowledged = oracle.acknowledged;
        verdict.scanned = load.scanned.get();
        verdict.complaints.clone_from(&site.complaints);
        verdict.fatals = site.fatals.iter().sum();
        verdict.delivered = trace::ways().delivered();
        for struck in &site.struck {
            let kind = verdict.faults.entry(struck.planned.fault.kind().to_owned()).or_default();
            kind.planned += 1;
            kind.proved += u64::from(struck.proved.is_some());
            kind.skipped += u64::from(struck.skipped.is_some());
        }
        verdict.simulated_ms = site.now_ms();
        for status in site.replicas() {
            trace::note(&format!("{} {} {:?};", status.0, status.1.applied_index, status.1.digest));
        }
        let history = load.recorder.finish().map(|history| {
            history.map(|mut history| {
                judge::complete(&mut history, &site);
                history
            })
        });
        let is_whole = site.disaster_ms.is_none();
        drop(site);
        verdict.hash = trace::hash();
        verdict.events = trace::events();
        if let Ok(Some(history)) = history {
            judge::judge(&history, is_whole, &mut verdict);
            verdict.history = Some(history);
        } else {
            verdict.failures.push("there is no history".to_owned());
        }
        verdict.cpu_ms = judge::cpu_ms();
        verdict.real_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        verdict
    }
}
