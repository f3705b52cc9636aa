//! Supervises one replica of this node: starts it, watches it, and restarts it.
//!
//! A replica whose consensus died, or whose records were found damaged, is stopped and restarted from disk, with a
//! growing backoff. One whose log is damaged or whose records have no source stays stopped until an operator has
//! intervened. One whose digest differs from its peers' stays stopped until the process restarts, and then first gets
//! their records.

use crate::base::observe::Anomaly;
use crate::base::own_replicas::Placement;
use crate::shard::consensus::choose_leader::gathering_node;
use crate::shard::consensus::state::ReplicaState;
use crate::shard::context::Context;
use crate::shard::replica::Replica;
use crate::shard::replica::open_error::OpenError;
use crate::shard::replica::replace_diverged::heal;
use hapax_host::stop::Stopping;
use hapax_store::log::LogError;
use hapax_store::records::StoreError;
use openraft::async_runtime::WatchReceiver;
use parking_lot::{Mutex, RwLock};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Backoff before a failed replica is restarted.
const RESTART_BACKOFF: Duration = Duration::from_millis(200);
const RESTART_BACKOFF_MAX: Duration = Duration::from_secs(10);

/// The trouble reported for a replica that was stopped because its digest differs.
const OUTVOTED: &str =
    "its digest differed from that of its peers; its records are being replaced with theirs";
const UNDECIDED: &str = "replicas differ and no majority agrees: see docs/runbooks/digests-differ.md";

/// The trouble of a replica that is a quorum by itself: peers cannot keep a copy of it from granting keys.
const DISPLACED: &str = "it is the only voter, and waits until the other process of this node has ended; \
    if there is none and no peer answers, restart this node";

/// Supervises one replica of this node, whether it is running, starting or out of service.
pub(crate) struct ReplicaSupervisor {
    /// The replica's shard and id.
    pub(crate) placement: Placement,
    /// The replica, while it runs.
    pub(crate) running: RwLock<Option<Arc<Replica>>>,
    /// The reason why it does not run.
    pub(crate) trouble: Mutex<Option<String>>,
    /// Its state when it stopped because its digest differs: the other replicas must still be able to ask for its
    /// digests.
    pub(crate) halted: Mutex<Option<Arc<ReplicaState>>>,
}

impl ReplicaSupervisor {
    pub(crate) fn new(placement: Placement) -> Arc<Self> {
        Arc::new(Self {
            placement,
            running: RwLock::new(None),
            trouble: Mutex::new(None),
            halted: Mutex::new(None),
        })
    }
}

/// The reason why a running replica was stopped.
enum Ended {
    /// Peers have refused the data directory.
    Refused,
    /// It is the only voter, and another process of this node is connected to peers.
    Displaced,
    /// Its consensus or its records failed.
    Failed(String),
}

/// The step after an attempt to run the replica.
enum Next {
    Retry,
    RetryAfterBackoff,
    StayStopped,
}

/// Keeps one replica running: starts it, and restarts it from disk when its consensus dies.
pub(crate) async fn supervise(context: Arc<Context>, supervisor: Arc<ReplicaSupervisor>, stop: Stopping) {
    forget_predecessor(&context, &supervisor.placement);
    let mut task = Supervision { context, supervisor, stop, backoff: RESTART_BACKOFF, is_damaged: false };
    loop {
        match task.attempt().await {
            Next::Retry => {}
            Next::RetryAfterBackoff => tokio::select! {
                () = sleep(task.backoff) => task.backoff = (task.backoff * 2).min(RESTART_BACKOFF_MAX),
                () = task.stop.wait() => return,
            },
            Next::StayStopped => return,
        }
    }
}

/// The state that lasts from one attempt to the next.
struct Supervision {
    context: Arc<Context>,
    supervisor: Arc<ReplicaSupervisor>,
    stop: Stopping,
    backoff: Duration,
    /// Whether the next start must rebuild the records.
    is_damaged: bool,
}

impl Supervision {
    /// Starts the replica, and runs it until it ends.
    async fn attempt(&mut self) -> Next {
        let placement = &self.supervisor.placement;
        let mut refused = self.context.boot_records.refused();
        // Permanently: this node has forgotten what it acknowledged.
        if self.context.boot_records.is_refused() {
            self.report("the data directory is not the newest");
            return Next::StayStopped;
        }
        if let Some(halted) = self.context.halts.get(placement.shard) {
            self.report(if halted.majority.is_empty() { UNDECIDED } else { OUTVOTED });
            let healed = tokio::select! {
                healed = heal(&self.context, placement, &halted) => healed,
                () = refused.wait() => return Next::Retry,
                () = self.stop.wait() => return Next::StayStopped,
            };
            if let Err(error) = healed {
                tracing::error!(shard = placement.shard, %error, "could not replace the replica's records yet");
                self.report(error);
                return Next::RetryAfterBackoff;
            }
        }
        let started = tokio::select! {
            started = Replica::start(&self.context, placement, self.is_damaged) => started,
            () = refused.wait() => return Next::Retry,
            () = self.stop.wait() => return Next::StayStopped,
        };
        match started {
            Ok(replica) => match self.run(&replica, refused).await {
                Some(ended) => self.handle_end(&replica, ended).await,
                None => Next::StayStopped,
            },
            Err(error) => {
                tracing::error!(shard = placement.shard, %error, "the replica failed to start");
                self.report(&error);
                self.is_damaged |= matches!(error, OpenError::Damaged(_));
                if is_worth_retrying(&error) { Next::RetryAfterBackoff } else { Next::StayStopped }
            }
        }
    }

    /// Runs a replica until it has ended and released its files; `None` if the supervisor is stopped.
    async fn run(&mut self, replica: &Arc<Replica>, mut refused: Stopping) -> Option<Ended> {
        let Self { context, supervisor, stop, .. } = self;
        *supervisor.trouble.lock() = None;
        *supervisor.running.write() = Some(Arc::clone(replica));
        context.uncounted.notify_one();
        bootstrap(context, replica);
        let began = Instant::now();
        let ended = tokio::select! {
            why = watch_group(context, replica) => Some(Ended::Failed(why)),
            () = refused.wait() => Some(Ended::Refused),
            () = wait_until_displaced_alone(context, replica) => Some(Ended::Displaced),
            () = stop.wait() => None,
        };
        if began.elapsed() > RESTART_BACKOFF_MAX {
            self.backoff = RESTART_BACKOFF;
        }
        self.is_damaged = replica.state().damaged.is_up();
        supervisor.running.write().take();
        replica.stop().await;
        let ended = ended?;
        tokio::select! {
            () = replica.released() => Some(if context.boot_records.is_refused() { Ended::Refused } else { ended }),
            () = stop.wait() => None,
        }
    }

    async fn handle_end(&mut self, replica: &Replica, ended: Ended) -> Next {
        let shard = self.supervisor.placement.shard;
        match ended {
            // The next attempt reports it.
            Ended::Refused => Next::Retry,
            Ended::Displaced => {
                self.report(DISPLACED);
                tokio::select! {
                    () = self.context.boot_records.wait_for_displacement(false) => Next::Retry,
                    () = self.stop.wait() => Next::StayStopped,
                }
            }
            Ended::Failed(why) if replica.state().differs.is_up() => {
                tracing::error!(shard, "the replica stays stopped");
                // If a majority has decided, the others need this replica's digests no more.
                if self.context.halts.get(shard).is_none_or(|it| it.majority.is_empty()) {
                    *self.supervisor.halted.lock() = Some(Arc::clone(replica.state()));
                }
                self.report(why);
                Next::StayStopped
            }
            Ended::Failed(why) => {
                self.context.observer.anomaly(shard, Anomaly::GroupRebuilt);
                tracing::error!(shard, why, "the replica failed and is restarted");
                self.report(why);
                Next::RetryAfterBackoff
            }
        }
    }

    fn report(&self, trouble: impl std::fmt::Display) {
        *self.supervisor.trouble.lock() = Some(trouble.to_string());
    }
}

/// Waits until this process is displaced while the replica is a quorum by itself. Either may happen first: a replica that
/// has just started does not know its voters yet.
async fn wait_until_displaced_alone(context: &Context, replica: &Replica) {
    let mut metrics = replica.raft().server_metrics();
    loop {
        context.boot_records.wait_for_displacement(true).await;
        if replica.voters().is_quorum(|voter| voter == replica.placement().replica) {
            return;
        }
        if metrics.changed().await.is_err() {
            // The consensus has ended, which `watch_group` reports.
            return std::future::pending().await;
        }
    }
}

/// Halts and clocks are kept by shard. A replica that has never run must not inherit those of an earlier one on this node.
fn forget_predecessor(context: &Context, placement: &Placement) {
    let log = context.log.group(placement.log_group());
    if placement.replica.incarnation() > 0 && log.state().is_ok_and(|log| log.vote.is_none()) {
        // A seed continues with the time that its source knew: a cold start would trust this one wall clock.
        let seed = context.map.row(placement.shard).and_then(|row| row.lineage.seed);
        let is_seed = seed.is_some_and(|seed| seed.replica == placement.replica);
        if !is_seed || context.clocks.clock(placement.shard).lock().anchor().is_none() {
            context.clocks.forget(placement.shard);
        }
        if context.halts.get(placement.shard).is_some() {
            context.halts.clear(placement.shard);
        }
    }
}

/// Whether another attempt to start may succeed. A damaged log does not heal, nor do damaged records without another
/// replica, nor records that are too new for this version.
fn is_worth_retrying(error: &OpenError) -> bool {
    !matches!(
        error,
        OpenError::Log(LogError::Quarantined { .. })
            | OpenError::Lost(_)
            | OpenError::Store(StoreError::Version { .. })
            | OpenError::Newer { .. }
    )
}

/// Initializes the group's membership, if it has none and this replica may do so: the one that should lead at once, the
/// others only if it does not. All would write the same one.
fn bootstrap(context: &Arc<Context>, replica: &Arc<Replica>) {
    let Some(row) = context.map.row(replica.placement().shard).filter(|_| replica.placement().is_founder)
    else {
        return;
    };
    let replica = Arc::clone(replica);
    let gathering = gathering_node(&context.map.now()).filter(|_| !context.config.spread_leaders);
    let patience = 3 * context.config.timing.election_max_ms;
    hapax_host::task::spawn(async move {
        let placement = replica.placement();
        let planned = row.by_preference();
        if gathering.or(planned.first().map(|first| first.node())) != Some(placement.replica.node()) {
            sleep(Duration::from_millis(patience)).await;
        }
        if matches!(replica.raft().is_initialized().await, Ok(false)) {
            let members: BTreeMap<u64, ()> = planned.iter().map(|member| (member.as_u64(), ())).collect();
            if let Err(error) = replica.raft().initialize(members).await {
                tracing::debug!(shard = placement.shard, %error, "the replica was made by another member");
            }
        }
    });
}

/// Counts changes of the leader. Returns when the replica has failed, with the reason.
async fn watch_group(context: &Context, replica: &Arc<Replica>) -> String {
    let mut roles = replica.roles.clone();
    let mut damaged = replica.state().damaged.subscribe();
    let mut differs = replica.state().differs.subscribe();
    let mut leader = None;
    loop {
        let now = roles.borrow().current_leader;
        if now != leader {
            leader = now;
            context.leader_changes.send_modify(|changes| *changes += 1);
        }
        tokio::select! {
            changed = roles.changed() => if changed.is_err() {
                // The consensus has dropped its metrics, after storing the reason.
                let state = replica.raft().metrics().borrow_watched().running_state.clone();
                return state.err().map_or_else(|| "the consensus ended".to_owned(), |fatal| fatal.to_string());
            },
            () = damaged.wait() => return "the records are damaged".to_owned(),
            () = differs.wait() => return "its digest differs from that of its peers".to_owned(),
        }
    }
}
