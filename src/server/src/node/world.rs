//! The environment of a node: the machine, or a simulation of one.

use crate::process::panic;
use anyhow::Context as _;
use hapax_host::env::Env;
use hapax_raft::base::config::{NodeLimits, Timing};
use hapax_store::disk::{Disk, RealDisk};
use hapax_store::log::{LogConfig, LogWriter, MonotonicClock};
use hapax_store::records::{EngineKind, RecordConfig, RecordWriter};
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::thread::{Builder, JoinHandle};
use std::time::Instant;

/// Completes when the writers of log and records have ended.
pub type Ended = Pin<Box<dyn Future<Output = anyhow::Result<()>> + Send + Sync>>;

/// Runs the writers of log and records.
pub trait Writers: Send + Sync + 'static {
    /// Starts both writers. A writer that fails must end the process, or its simulation.
    ///
    /// # Errors
    /// If one of them cannot be started.
    fn start(&self, log: LogWriter, records: RecordWriter, env: &Env) -> anyhow::Result<Ended>;
}

/// Ends the process immediately, with the reason: whatever is not durable is lost.
pub type Fatal = Arc<dyn Fn(&str) + Send + Sync>;

/// Limits and intervals that the configuration does not contain. Configured values take precedence.
#[derive(Clone, Debug, Default)]
pub struct Tuning {
    /// For the log.
    pub log: LogConfig,
    /// For the record store.
    pub records: RecordConfig,
    /// For the consensus.
    pub timing: Timing,
    /// For the node's queues, and the amount of log that it keeps.
    pub limits: NodeLimits,
    /// For the ports.
    pub sockets: crate::process::file_budget::Sockets,
}

/// Everything outside the node; cheap to clone.
#[derive(Clone)]
pub struct World {
    /// Clocks and randomness. (Sockets come from [`hapax_host::net`], timers from tokio.)
    pub env: Env,
    /// Files.
    pub disk: Arc<dyn Disk>,
    /// A clock for measuring the duration of syncs.
    pub monotonic: MonotonicClock,
    /// Threads.
    pub writers: Arc<dyn Writers>,
    /// Overrides the configured engine, with one in memory.
    pub engine: Option<EngineKind>,
    /// Called when the log has failed. Nothing that still runs after it may have an effect outside.
    pub fatal: Fatal,
    /// Limits that are not configurable.
    pub tuning: Tuning,
}

impl World {
    /// The real machine.
    #[must_use]
    pub fn real() -> Self {
        let began = Instant::now();
        Self {
            env: Env::real(),
            disk: Arc::new(RealDisk),
            monotonic: Arc::new(move || began.elapsed()),
            writers: Arc::new(Threads),
            engine: None,
            fatal: Arc::new(|why| panic::end(why)),
            tuning: Tuning::default(),
        }
    }
}

/// Runs each writer on its own thread.
struct Threads;

impl Writers for Threads {
    fn start(&self, log: LogWriter, records: RecordWriter, env: &Env) -> anyhow::Result<Ended> {
        let clock = Arc::clone(&env.clock);
        tokio::spawn(log.relay());
        let log = thread("hapax-log", move || log.run_blocking())?;
        let records = thread("hapax-records", move || {
            if let Err(error) = records.run_blocking(|| clock.boot_ms()) {
                panic::end(&format!("the record store failed: {error}"));
            }
        })?;
        Ok(Box::pin(async move { tokio::task::spawn_blocking(move || join([log, records])).await? }))
    }
}

fn thread(name: &str, run: impl FnOnce() + Send + 'static) -> anyhow::Result<JoinHandle<()>> {
    Builder::new().name(name.to_owned()).spawn(run).with_context(|| format!("cannot start the thread {name}"))
}

/// Waits for the threads; blocks. If the process does not abort on panics, one of them may have panicked.
fn join(threads: [JoinHandle<()>; 2]) -> anyhow::Result<()> {
    for thread in threads {
        let name = thread.thread().name().unwrap_or_default().to_owned();
        thread.join().map_err(|_| anyhow::anyhow!("the thread {name} panicked"))?;
    }
    Ok(())
}
