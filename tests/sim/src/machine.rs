//! One machine: what outlives a process on it, and the process of the moment.
//!
//! Contract: a life of the process gets a world that ends with it. When the process must end, its
//! disk takes nothing more and its messages reach nobody from that very call on, although its tasks
//! run to the end of the step: then it is as if they never had.

use crate::clock::SimClock;
use crate::entropy::Seeded;
use crate::gate::{Latency, Pace};
use crate::host::Role;
use crate::random::Random;
use hapax_cluster::node::Node;
use hapax_host::env::Env;
use hapax_host::stop::StopFlag;
use hapax_server::node::{Ended, Tuning, World, Writers};
use hapax_store::disk::SimDisk;
use hapax_store::log::LogWriter;
use hapax_store::records::{EngineKind, MemoryEngine, RecordWriter};
use hapax_wire::map::Change;
use hapax_wire::status::NodeStatus;
use parking_lot::Mutex;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::mpsc;

/// How a process came to its end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum End {
    /// It was told to stop, and flushed everything.
    Stopped,
    /// It was told to stop, and could not flush everything.
    StoppedBadly(String),
    /// It ended itself, as it must when its log or its records fail.
    Fatal(String),
    /// It refused to start.
    Refused(String),
}

/// Everything that a machine stores; empty by default.
#[derive(Debug, Default)]
pub struct Storage {
    disk: SimDisk,
    engine: MemoryEngine,
}

/// One machine.
#[derive(Debug)]
pub struct Machine {
    /// The name of the host and of the node.
    pub name: String,
    /// Its clocks.
    pub clock: Arc<SimClock>,
    /// How fast its disk is.
    pub pace: Pace,
    entropy: Arc<Seeded>,
    others: Vec<String>,
    tuning: Tuning,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    role: Role,
    is_old: bool,
    disk: SimDisk,
    orders: Option<mpsc::UnboundedSender<Change>>,
    engine: MemoryEngine,
    life: u64,
    stop: StopFlag,
    node: Option<Weak<Node>>,
    runtime: Option<Handle>,
    end: Option<End>,
}

/// How a machine is made.
#[derive(Debug)]
pub struct Making {
    /// Its name.
    pub name: String,
    /// Every other host.
    pub others: Vec<String>,
    /// What decides its randomness.
    pub seed: u64,
    /// How much faster than right its clocks run.
    pub drift_permille: i64,
    /// What its disk usually takes.
    pub latency: Latency,
    /// Bounds and paces of the process.
    pub tuning: Tuning,
}

impl Machine {
    /// A new machine with empty disks.
    #[must_use]
    pub fn new(making: Making) -> Arc<Self> {
        let mut seeds = Random::new(making.seed);
        Arc::new(Self {
            name: making.name,
            clock: Arc::new(SimClock::new(making.drift_permille, making.seed)),
            pace: Pace::new(seeds.next_u64(), making.latency),
            entropy: Arc::new(Seeded::new(seeds.next_u64())),
            others: making.others,
            tuning: making.tuning,
            state: Mutex::new(State {
                role: Role::Founder,
                is_old: false,
                disk: SimDisk::new(),
                orders: None,
                engine: MemoryEngine::new(),
                life: 0,
                stop: StopFlag::new(),
                node: None,
                runtime: None,
                end: None,
            }),
        })
    }

    /// Begins a life of the process: its world, and what tells it to stop.
    pub fn begin(self: &Arc<Self>) -> (World, StopFlag) {
        let mut state = self.state.lock();
        state.life += 1;
        state.stop = StopFlag::new();
        state.node = None;
        state.end = None;
        let fatal = {
            let (machine, life) = (Arc::downgrade(self), state.life);
            Arc::new(move |why: &str| {
                if let Some(machine) = machine.upgrade() {
                    machine.die(life, why);
                }
            })
        };
        let world = World {
            env: Env { clock: Arc::clone(&self.clock) as _, entropy: Arc::clone(&self.entropy) as _ },
            disk: Arc::new(state.disk.clone()),
            monotonic: Arc::new(|| turmoil::sim_elapsed().unwrap_or_default()),
            writers: Arc::new(Tasks { pace: self.pace.clone(), fatal: Arc::clone(&fatal) as _ }),
            engine: Some(EngineKind::Memory(state.engine.clone())),
            fatal,
            tuning: self.tuning.clone(),
        };
        (world, state.stop.clone())
    }

    /// The process serves; returns the orders for it.
    pub fn serves(&self, node: &Arc<Node>) -> mpsc::UnboundedReceiver<Change> {
        let (mut state, (sender, orders)) = (self.state.lock(), mpsc::unbounded_channel());
        (state.node, state.orders) = (Some(Arc::downgrade(node)), Some(sender));
        state.runtime = Some(Handle::current());
        orders
    }

    /// The status of its node, if that serves. It is read in the node's runtime: outside, ages follow the real clock.
    #[must_use]
    pub fn status(&self) -> Option<NodeStatus> {
        let node = self.node()?;
        let runtime = self.state.lock().runtime.clone()?;
        let _entered = runtime.enter();
        Some(node.status())
    }

    /// Runs a task in its process, if that serves.
    pub fn spawn<F: Future<Output = ()> + Send + 'static>(&self, task: impl FnOnce(Arc<Node>) -> F) {
        let runtime = self.state.lock().runtime.clone();
        if let Some((node, runtime)) = self.node().zip(runtime) {
            runtime.spawn(task(node));
        }
    }

    /// Orders a change of the map. The order is lost if no process serves.
    pub fn order(&self, change: Change) {
        if let Some(orders) = &self.state.lock().orders {
            let _lost = orders.send(change);
        }
    }

    /// How it is configured.
    #[must_use]
    pub fn role(&self) -> Role {
        self.state.lock().role
    }

    /// Whether it has the previous version.
    #[must_use]
    pub fn is_old(&self) -> bool {
        self.state.lock().is_old
    }

    /// Sets the version of its next process.
    pub fn set_old(&self, is_old: bool) {
        self.state.lock().is_old = is_old;
    }

    /// Its disk, beside the record store's.
    #[must_use]
    pub fn disk(&self) -> SimDisk {
        self.state.lock().disk.clone()
    }

    /// A copy of all that it stores, taken at one moment.
    #[must_use]
    pub fn copy_storage(&self) -> Storage {
        let state = self.state.lock();
        Storage { disk: state.disk.fork(), engine: state.engine.crash(usize::MAX) }
    }

    /// Gives it another configuration and storage, and the newest version; only while no process runs.
    pub fn refit(&self, role: Role, Storage { disk, engine }: Storage) {
        let mut state = self.state.lock();
        (state.role, state.is_old, state.disk, state.engine, state.end) = (role, false, disk, engine, None);
    }

    /// The process has ended.
    pub fn ended(&self, end: End) {
        let mut state = self.state.lock();
        state.node = None;
        state.end.get_or_insert(end);
    }

    fn die(&self, life: u64, why: &str) {
        let mut state = self.state.lock();
        if state.life != life || state.end.is_some() {
            return;
        }
        state.node = None;
        state.end = Some(End::Fatal(why.to_owned()));
        state.disk.power_off_at(0);
        state.engine.set_failing(true);
        if turmoil::in_simulation() {
            for other in &self.others {
                turmoil::partition_oneway(self.name.as_str(), other.as_str());
            }
        }
    }

    /// How the process came to its end, if it has.
    #[must_use]
    pub fn end(&self) -> Option<End> {
        self.state.lock().end.clone()
    }

    /// How many lives the process has had.
    #[must_use]
    pub fn life(&self) -> u64 {
        self.state.lock().life
    }

    /// The node, while it serves.
    #[must_use]
    pub fn node(&self) -> Option<Arc<Node>> {
        self.state.lock().node.as_ref().and_then(Weak::upgrade)
    }

    /// Tells the process to stop in an orderly way.
    pub fn request_stop(&self) {
        self.state.lock().stop.raise();
    }

    /// What is left once the process is gone: everything, as far as the machine itself is concerned.
    pub fn kill(&self) {
        self.state.lock().node = None;
    }

    /// What is left once the power is gone: what was synced, and of the rest what `seed` decides.
    pub fn lose_power(&self, seed: u64, now: Duration) {
        let mut random = Random::new(seed);
        let mut state = self.state.lock();
        state.node = None;
        state.disk.crash(random.next_u64());
        let keep = random.index(state.engine.unsynced() + 1);
        state.engine = state.engine.crash(keep);
        self.clock.reboot(now);
    }

    /// The record store's contents.
    #[must_use]
    pub fn engine(&self) -> MemoryEngine {
        self.state.lock().engine.clone()
    }

    /// Puts another record store in its place; only while no process runs.
    pub fn replace_engine(&self, engine: MemoryEngine) {
        self.state.lock().engine = engine;
    }
}

/// Both writers as tasks, at the pace of the disk.
struct Tasks {
    pace: Pace,
    fatal: hapax_server::node::Fatal,
}

impl Writers for Tasks {
    fn start(&self, log: LogWriter, records: RecordWriter, env: &Env) -> anyhow::Result<Ended> {
        let log = tokio::spawn(self.pace.gate(log.run_inline(tokio::time::sleep)));
        let clock = Arc::clone(&env.clock);
        let fatal = Arc::clone(&self.fatal);
        let writing = records.run_inline(move || clock.boot_ms(), tokio::time::sleep);
        let records = tokio::spawn(self.pace.gate(async move {
            if let Err(error) = writing.await {
                fatal(&format!("the record store failed: {error}"));
            }
        }));
        Ok(Box::pin(async move {
            log.await?;
            records.await?;
            Ok(())
        }))
    }
}
