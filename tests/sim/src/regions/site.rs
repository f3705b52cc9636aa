//! The machines of all regions, the links between them, and the blows that strike both.

use super::backup::{self, Taken};
use super::callers::{self, Shop};
use super::plan::{Blow, NAMES, Plan, Planned, Policies, WITNESS};
use crate::gate::Latency;
use crate::host::{Cluster, Role};
use crate::machine::{Machine, Making, Storage};
use crate::random::Random;
use crate::trace;
use hapax_cluster::node::Node;
use hapax_core::regions::Prefix;
use hapax_core::regions::orders::RouteChange;
use hapax_server::config::{Config, PeerSection, RegionPeerSection, RegionSection, SecuritySection};
use hapax_wire::map::{Change, PackedPolicies};
use parking_lot::Mutex;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// The host of the callers.
const CALLERS: &str = "callers";
/// What a message within a region takes at most.
const NEARBY: Duration = Duration::from_millis(4);

/// How long a node tries to set the policies.
const EDIT: Duration = Duration::from_millis(400);

/// How often each thing has happened; the tasks of nodes add to it.
#[derive(Clone, Debug, Default)]
pub struct Counts(Arc<Mutex<BTreeMap<String, u64>>>);

impl Counts {
    /// Counts some more.
    pub fn add(&self, what: &str, more: u64) {
        *self.0.lock().entry(what.to_owned()).or_default() += more;
    }

    /// All counts so far.
    #[must_use]
    pub fn all(&self) -> BTreeMap<String, u64> {
        self.0.lock().clone()
    }
}

/// One machine of a region.
pub struct Member {
    /// The number of its region.
    pub region: usize,
    /// The machine.
    pub machine: Arc<Machine>,
    down_until_ms: Option<u64>,
    /// What it restores before its next start.
    backup: Rc<Cell<Option<Taken>>>,
}

/// A cut or slow link between two regions.
struct Trouble {
    ends: [usize; 2],
    /// `None` for a cut.
    delay_ms: Option<u64>,
    until_ms: u64,
}

/// All regions.
pub struct Site {
    /// Their machines.
    pub members: Vec<Member>,
    /// What has happened.
    pub counts: Counts,
    sim: turmoil::Sim<'static>,
    plan: Rc<Plan>,
    random: Random,
    troubles: Vec<Trouble>,
}

/// The prefix of the route.
#[must_use]
pub fn prefix() -> Prefix {
    Prefix::new("acme").expect("it is a tenant")
}

/// The hosts of a region.
pub fn hosts(plan: &Plan, region: usize) -> impl Iterator<Item = String> + use<> {
    (1..=plan.nodes[region]).map(move |number| format!("{}-{number}", NAMES[region]))
}

fn cluster_id(region: usize) -> String {
    format!("{:032x}", region + 1)
}

fn config(plan: &Plan, cluster: &Cluster, region: usize, name: &str) -> Config {
    let node = |name: String| PeerSection {
        peer: format!("{name}:7411"),
        client: format!("{name}:7401"),
        zone: String::new(),
        name,
    };
    let peer = |other: usize| RegionPeerSection {
        cluster: cluster_id(other),
        addresses: hosts(plan, other).map(|host| format!("{host}:7440")).collect(),
        tenants: vec![prefix().to_string()],
    };
    let others = (0..NAMES.len()).filter(|other| *other != region && plan.nodes[*other] > 0);
    let mut config = cluster.config(0, Role::Founder, false);
    name.clone_into(&mut config.node.name);
    config.cluster.id = cluster_id(region);
    config.cluster.nodes = hosts(plan, region).map(node).collect();
    config.cluster.replication = None;
    config.security = SecuritySection { dir: None, open: true };
    config.region = Some(RegionSection {
        name: NAMES[region].to_owned(),
        listen: "0.0.0.0:7440".to_owned(),
        peers: others.map(|other| (NAMES[other].to_owned(), peer(other))).collect(),
    });
    config
}

impl Site {
    /// Builds the regions of a plan, without a route.
    #[must_use]
    pub fn build(plan: &Rc<Plan>, shop: &Rc<Shop>) -> Self {
        let mut sim = turmoil::Builder::new()
            .epoch(std::time::UNIX_EPOCH + Duration::from_secs(1_780_000_000))
            .rng_seed(plan.seed)
            .tick_duration(Duration::from_millis(plan.tick_ms))
            .simulation_duration(Duration::from_secs(86_400))
            .min_message_latency(Duration::ZERO)
            .max_message_latency(NEARBY)
            .tcp_capacity(1024)
            .enable_random_order()
            .build();
        let mut members = Vec::new();
        for region in 0..NAMES.len() {
            let cluster = Cluster::founded(
                plan.nodes[region],
                plan.shards[region],
                plan.log_kept,
                callers::policies(Policies::Short),
            );
            for name in hosts(plan, region) {
                let machine = Machine::new(Making {
                    name: name.clone(),
                    // A process that ends itself fails the seed.
                    others: Vec::new(),
                    seed: Random::of(plan.seed, &name).next_u64(),
                    drift_permille: 0,
                    latency: Latency(0, plan.disk_ms),
                    tuning: cluster.tuning(),
                });
                machine.clock.step_wall(plan.skew_ms(&name));
                let backup = Rc::<Cell<Option<Taken>>>::default();
                members.push(Member {
                    region,
                    machine: Arc::clone(&machine),
                    down_until_ms: None,
                    backup: Rc::clone(&backup),
                });
                let config = config(plan, &cluster, region, &name);
                sim.host(name, move || {
                    backup::restore_and_run(backup.take(), Arc::clone(&machine), config.clone())
                });
            }
        }
        let (planned, shop) = (Rc::clone(plan), Rc::clone(shop));
        sim.host(CALLERS, move || callers::run(Rc::clone(&planned), Rc::clone(&shop)));
        let (plan, random) = (Rc::clone(plan), Random::of(plan.seed, "blows"));
        let mut site = Self { members, counts: Counts::default(), sim, plan, random, troubles: Vec::new() };
        site.set_links();
        site
    }

    /// The time of the simulation, ms.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        u64::try_from(self.sim.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// One tick of everything.
    ///
    /// # Errors
    /// When the simulation fails, or a process ends by itself.
    pub fn step(&mut self) -> anyhow::Result<()> {
        self.sim.step().map_err(|error| anyhow::anyhow!("{error}"))?;
        let now = self.now_ms();
        for Member { machine, down_until_ms, .. } in &mut self.members {
            if down_until_ms.take_if(|until| *until <= now).is_some() {
                self.sim.bounce(machine.name.as_str());
            } else if let Some(end) = machine.end().filter(|_| down_until_ms.is_none()) {
                anyhow::bail!("{} ended by itself at {now} ms: {end:?}", machine.name);
            }
        }
        if self.troubles.extract_if(.., |trouble| trouble.until_ms <= now).count() > 0 {
            self.set_links();
        }
        Ok(())
    }

    /// Ends all faults with the next tick.
    pub fn heal(&mut self) {
        self.troubles.iter_mut().for_each(|trouble| trouble.until_ms = 0);
        self.members.iter_mut().flat_map(|member| &mut member.down_until_ms).for_each(|until| *until = 0);
    }

    /// Strikes a blow, while `home` is the last home.
    pub fn strike(&mut self, Planned { for_ms, blow, .. }: Planned, home: usize) {
        let (now, has_witness) = (self.now_ms(), self.plan.nodes[WITNESS] > 0);
        let (until_ms, standby) = (now + for_ms, 1 - home);
        let plan = Rc::clone(&self.plan);
        let region = |who| plan.region(who, home);
        trace::note(&format!("{now} {blow:?} {home};"));
        tracing::warn!(target: "sim", now, ?blow, for_ms, home = NAMES[home], "strikes");
        match blow {
            Blow::Cut(a, b) => self.trouble(Trouble { ends: [a, b].map(region), delay_ms: None, until_ms }),
            Blow::Slow(a, b, ms) => {
                self.trouble(Trouble { ends: [a, b].map(region), delay_ms: Some(ms), until_ms });
            }
            Blow::KillNode(who) => {
                let all = self.of_region(region(who));
                let one = all[self.random.index(all.len())];
                self.kill(one, until_ms);
            }
            Blow::KillRegion(who) => {
                self.of_region(region(who)).into_iter().for_each(|i| self.kill(i, until_ms));
            }
            Blow::Handover(who) => {
                self.order(region(who), RouteChange::Handover { to: NAMES[standby].to_owned() });
            }
            // Two regions must never be forced at once.
            Blow::Failover => {
                let force = !has_witness && standby == self.plan.forces;
                self.order(standby, RouteChange::Failover { force });
            }
            Blow::Policy(who, policies) => self.set_policies(region(who), policies),
        }
    }

    /// Orders these policies in a region.
    pub fn set_policies(&mut self, region: usize, policies: Policies) {
        let table = PackedPolicies::pack(&callers::policies(policies)).expect("they are valid");
        let counts = self.counts.clone();
        self.spawn(region, |node| async move {
            let change = Change::Policies { replaces: node.map().policies_version(), table };
            counts.add("orders: policy_set", u64::from(Box::pin(node.edit(&[change], EDIT)).await.is_ok()));
        });
    }

    /// Whether all nodes of a region serve, under these policies.
    #[must_use]
    pub fn has_policies(&self, region: usize, policies: Policies) -> bool {
        let wanted = hapax_core::Policies::new(&callers::policies(policies)).ok();
        self.machines(region)
            .all(|it| it.node().map(|node| node.context().map.policies().index.clone()) == wanted)
    }

    /// The machines of a region.
    pub fn machines(&self, region: usize) -> impl Iterator<Item = &Arc<Machine>> {
        self.members.iter().filter(move |member| member.region == region).map(|member| &member.machine)
    }

    /// Kills a region, and starts it again on other disks, or on empty ones. Its first machine restores the backup, if there is one.
    pub fn replace_disks(
        &mut self,
        region: usize,
        mut disks: Vec<Storage>,
        mut backup: Option<Taken>,
        down_ms_max: u64,
    ) {
        let until_ms = self.now_ms() + self.random.between(100, down_ms_max);
        disks.resize_with(self.plan.nodes[region], Storage::default);
        for (i, storage) in self.of_region(region).into_iter().zip(disks) {
            self.kill(i, until_ms);
            self.members[i].machine.refit(Role::Founder, storage);
            self.members[i].backup.set(backup.take());
        }
    }

    fn of_region(&self, region: usize) -> Vec<usize> {
        (0..self.members.len()).filter(|i| self.members[*i].region == region).collect()
    }

    fn trouble(&mut self, trouble: Trouble) {
        self.counts.add(if trouble.delay_ms.is_some() { "slow links" } else { "cuts" }, 1);
        self.troubles.push(trouble);
        self.set_links();
    }

    fn set_links(&mut self) {
        for (i, a) in self.members.iter().enumerate() {
            for b in self.members.iter().skip(i + 1).filter(|b| b.region != a.region) {
                let is_between = |it: &&Trouble| it.ends.contains(&a.region) && it.ends.contains(&b.region);
                let mut delays = self.troubles.iter().filter(is_between).map(|it| it.delay_ms);
                let (a, b) = (a.machine.name.as_str(), b.machine.name.as_str());
                match delays.try_fold(self.plan.distance_ms, |most, delay| Some(most.max(delay?))) {
                    Some(ms) => {
                        self.sim.repair(a, b);
                        self.sim.set_link_latency(a, b, Duration::from_millis(ms));
                    }
                    None => self.sim.partition(a, b),
                }
            }
        }
    }

    /// Kills a process; half of the time its machine loses its power too.
    fn kill(&mut self, i: usize, until_ms: u64) {
        if self.members[i].down_until_ms.is_some() {
            return;
        }
        self.members[i].down_until_ms = Some(until_ms);
        let machine = &self.members[i].machine;
        self.sim.crash(machine.name.as_str());
        if self.random.permille(500) {
            machine.lose_power(self.random.next_u64(), self.sim.elapsed());
        } else {
            machine.kill();
        }
        self.counts.add("kills", 1);
    }

    /// Runs a task on a node of a region, if one serves. It ends with that process.
    pub fn spawn<F>(&mut self, region: usize, task: impl FnOnce(Arc<Node>) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let mut serving = self.of_region(region);
        serving.retain(|i| self.members[*i].machine.node().is_some());
        if !serving.is_empty() {
            self.members[serving[self.random.index(serving.len())]].machine.spawn(task);
        }
    }

    /// Orders a change of the route in a region, and counts it if it is confirmed.
    pub fn order(&mut self, region: usize, change: RouteChange) {
        let counts = self.counts.clone();
        self.spawn(region, |node| async move {
            let changed = Box::pin(node.regions().change(prefix(), change.clone())).await.map(drop);
            tracing::warn!(target: "sim", ?change, ?changed, "an order has ended");
            counts.add(&format!("orders: {}", change.name()), u64::from(changed.is_ok()));
        });
    }
}
