//! One replica of one shard: its consensus, its applied state, and the tasks that serve it.

pub mod become_leader;
mod due_seed;
pub mod early_election;
pub mod expiry;
pub mod hand_over;
pub mod maintain;
pub mod open;
pub mod open_error;
pub mod purge;
pub mod rebuild;
pub mod rebuild_sources;
pub mod replace_diverged;
pub mod replicas;
pub mod restore;
pub mod split_step;
pub(crate) mod supervisor;

use crate::base::own_replicas::Placement;
use crate::shard::consensus::election::Election;
use crate::shard::consensus::leadership::Leadership;
use crate::shard::consensus::log_store::LogStore;
use crate::shard::consensus::network::NetworkFactory;
use crate::shard::consensus::roles::{self, Roles};
use crate::shard::consensus::state::ReplicaState;
use crate::shard::consensus::state_machine::{RaftGroup, StateMachine};
use crate::shard::consensus::voters::Voters;
use crate::shard::context::Context;
use crate::shard::replica::open_error::OpenError;
use crate::shard::serve::queue::CallQueue;
use crate::shard::serve::run::{LiveReplica, Server};
use crate::shard::serve::scheduler::{Limits, Scheduler};
use hapax_host::stop::StopFlag;
use openraft::{Config, SnapshotPolicy};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// A running replica.
pub struct Replica {
    raft: RaftGroup,
    roles: Roles,
    shard: Arc<ReplicaState>,
    leadership: Arc<Leadership>,
    queue: CallQueue,
    placement: Placement,
    stop: StopFlag,
    tasks: parking_lot::Mutex<Vec<JoinHandle<()>>>,
    /// Closes once nothing is applied any more.
    machine_released: tokio::sync::Mutex<mpsc::Receiver<Infallible>>,
}

/// Timeout for a task of a stopping replica.
const TASK_STOP_TIMEOUT: Duration = Duration::from_secs(5);

impl Replica {
    /// Opens the replica's log and records and starts it. `damaged` means that its records were found damaged when it
    /// last ran.
    ///
    /// # Errors
    /// [`OpenError`]; nothing runs then.
    pub async fn start(
        context: &Arc<Context>,
        placement: &Placement,
        damaged: bool,
    ) -> Result<Arc<Self>, OpenError> {
        let opened = open::open(context, placement, damaged).await?;
        let shard = Arc::new(open::shard(context, placement, &opened));
        let votes = opened.log.clone();
        let log = LogStore::new(opened.log, Arc::clone(&shard));
        let network = NetworkFactory {
            shard: placement.shard,
            me: placement.replica,
            links: Arc::clone(&context.links),
            timing: context.config.timing,
            damaged: shard.damaged.clone(),
            retained_log: Arc::clone(&shard.retained_log),
            dispute: Arc::clone(&shard.dispute),
            elections: Arc::clone(&shard.elections),
            last_applied: Arc::clone(&shard.last_applied),
        };
        let (machine, machine_released) = StateMachine::new(Arc::clone(&shard), log.clone());
        let config = Arc::new(raft_config(context, placement.shard));
        let raft = RaftGroup::new(placement.replica.as_u64(), config, network, log, machine).await;
        let raft = raft.map_err(|error| {
            if shard.damaged.is_up() { OpenError::Damaged(error) } else { OpenError::Raft(error) }
        })?;
        let links = Arc::clone(&context.links);
        let leadership = Arc::new(Leadership::new(Arc::clone(&shard), votes, raft.clone(), links));
        let (events, event_queue) = mpsc::unbounded_channel();
        let limits = &context.config.limits;
        let queue = CallQueue::new(events.clone(), limits.queued_calls_per_shard);
        let stop = StopFlag::new();
        let replica = Arc::new(Self {
            raft: raft.clone(),
            roles: roles::follow(&raft),
            shard: Arc::clone(&shard),
            leadership: Arc::clone(&leadership),
            queue: queue.clone(),
            placement: *placement,
            stop: stop.clone(),
            tasks: parking_lot::Mutex::default(),
            machine_released: tokio::sync::Mutex::new(machine_released),
        });
        let scheduler_limits = Limits {
            queued: limits.queued_calls_per_shard,
            entries: limits.entries_in_flight.max(1),
            entry_commands: hapax_core::limits::ENTRY_COMMANDS,
            waiters_per_address: limits.waiters_per_address,
            waiters_per_node: limits.waiters_per_node,
        };
        let server = Server {
            replica: LiveReplica {
                shard: Arc::clone(&shard),
                leadership: Arc::clone(&leadership),
                log: context.log.clone(),
                hints: Arc::clone(&context.hints),
                routes: Arc::clone(&context.routes),
            },
            raft: raft.clone(),
            scheduler: Scheduler::new(
                placement.shard,
                scheduler_limits,
                Arc::clone(&context.waiters),
                Arc::clone(&context.group_commit),
            ),
            waves: context.waves.clone(),
            queue,
            events,
        };
        let mut tasks = vec![
            hapax_host::task::spawn(server.run(event_queue, stop.subscribe())),
            hapax_host::task::spawn(early_election::watch(
                Arc::clone(context),
                *placement,
                raft.clone(),
                replica.roles.clone(),
                Arc::clone(&shard),
                stop.subscribe(),
            )),
            hapax_host::task::spawn(become_leader::watch(
                Arc::clone(context),
                *placement,
                raft,
                replica.roles.clone(),
                shard,
                leadership,
                stop.subscribe(),
            )),
            hapax_host::task::spawn(maintain::run(
                Arc::clone(context),
                Arc::downgrade(&replica),
                stop.subscribe(),
            )),
        ];
        replica.tasks.lock().append(&mut tasks);
        Ok(replica)
    }

    /// The group's consensus.
    #[must_use]
    pub fn raft(&self) -> &RaftGroup {
        &self.raft
    }

    /// The voters of its group.
    #[must_use]
    pub fn voters(&self) -> Voters {
        Voters::of(&self.raft)
    }

    /// Whether the group does not need this replica: it is still joining, or has left.
    #[must_use]
    pub fn has_no_vote(&self) -> bool {
        let voters = self.voters();
        if voters.is_empty() { !self.placement.is_founder } else { !voters.contains(self.placement.replica) }
    }

    /// The state shared by its parts.
    #[must_use]
    pub fn state(&self) -> &Arc<ReplicaState> {
        &self.shard
    }

    /// Confirms whether this replica leads.
    #[must_use]
    pub fn leadership(&self) -> &Leadership {
        &self.leadership
    }

    /// The queue for calls.
    #[must_use]
    pub fn queue(&self) -> &CallQueue {
        &self.queue
    }

    /// Its shard, id and position in the layout.
    #[must_use]
    pub fn placement(&self) -> &Placement {
        &self.placement
    }

    /// Stops serving and the consensus; waiting calls are refused.
    pub async fn stop(&self) {
        self.stop.raise();
        let tasks = std::mem::take(&mut *self.tasks.lock());
        for task in tasks {
            if timeout(TASK_STOP_TIMEOUT, task).await.is_err() {
                tracing::warn!(shard = self.placement.shard, "a task of a stopping replica took too long");
            }
        }
        if let Err(error) = self.raft.shutdown().await {
            tracing::warn!(shard = self.placement.shard, %error, "consensus did not stop cleanly");
        }
        // openraft does not wait for its apply worker, which may be in the middle of a batch.
        self.shard.applied.lock().is_retired = true;
        if timeout(TASK_STOP_TIMEOUT, self.machine_released.lock().await.recv()).await.is_err() {
            tracing::error!(shard = self.placement.shard, "a stopped replica is still applying entries");
        }
    }

    /// Waits until nothing uses a stopped replica's records any more. Installing a snapshot can take long, and would
    /// replace the records under the replica that is started next.
    pub async fn released(&self) {
        let _closed = self.machine_released.lock().await.recv().await;
    }
}

/// openraft's settings. Heartbeats, snapshots and purging are triggered here, not by openraft; see
/// [`crate::shard::tasks::heartbeats`] and [`purge`].
fn raft_config(context: &Context, shard: u32) -> Config {
    let timing = &context.config.timing;
    Election::of(timing).set(Config {
        cluster_name: format!("shard-{shard}"),
        heartbeat_interval: timing.heartbeat_ms,
        enable_heartbeat: false,
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX,
        max_payload_entries: 64,
        // The record store is flushed lazily: a leader that restarts must be elected again.
        enable_leader_restore: Some(false),
        enable_pre_vote: Some(true),
        // A follower that lost entries which it had acknowledged (say the end of its log was destroyed, which looks
        // like a torn write) must not bring down the leader. In debug builds openraft's assertion stays on, so that
        // tests find a log that loses synced entries.
        allow_log_reversion: Some(!cfg!(debug_assertions)),
        backoff: Some("50ms".to_owned()),
        ..Config::default()
    })
}
