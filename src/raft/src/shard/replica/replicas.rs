//! The replicas of this node.

use crate::base::own_replicas::Placement;
use crate::shard::consensus::state::ReplicaState;
use crate::shard::context::Context;
use crate::shard::replica::Replica;
use crate::shard::replica::supervisor::{ReplicaSupervisor, supervise};
use futures_util::future::join_all;
use hapax_host::stop::StopFlag;
use hapax_store::log::GroupId;
use hapax_wire::peer::ShardTime;
use parking_lot::RwLock;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use tokio::task::JoinHandle;

/// The replicas of this node, by shard.
pub struct Replicas {
    context: Arc<Context>,
    running: RwLock<BTreeMap<u32, Supervised>>,
}

/// A replica, and the task that keeps it running.
struct Supervised {
    supervisor: Arc<ReplicaSupervisor>,
    stop: StopFlag,
    task: JoinHandle<()>,
}

impl Replicas {
    /// Without replicas.
    #[must_use]
    pub fn new(context: Arc<Context>) -> Self {
        Self { context, running: RwLock::default() }
    }

    /// Starts a replica and keeps it running. A node has one replica of a shard: if there already is one, nothing
    /// happens.
    pub fn start(&self, placement: Placement) {
        self.running.write().entry(placement.shard).or_insert_with(|| {
            let (supervisor, stop) = (ReplicaSupervisor::new(placement), StopFlag::new());
            let task = supervise(Arc::clone(&self.context), Arc::clone(&supervisor), stop.subscribe());
            Supervised { supervisor, stop, task: hapax_host::task::spawn(task) }
        });
    }

    /// Stops a replica, if this node runs it; its log and records stay.
    pub async fn stop(&self, id: GroupId) {
        let is_it = |replica: &Supervised| replica.supervisor.placement.log_group() == id;
        let replica = match self.running.write().entry(id.shard) {
            Entry::Occupied(replica) if is_it(replica.get()) => Some(replica.remove()),
            _ => None,
        };
        end(replica).await;
    }

    /// Stops all replicas.
    pub async fn stop_all(&self) {
        let replicas = std::mem::take(&mut *self.running.write());
        end(replicas.into_values()).await;
    }

    /// The context that they share.
    #[must_use]
    pub fn context(&self) -> &Arc<Context> {
        &self.context
    }

    /// The supervisor of each replica.
    pub(crate) fn supervisors(&self) -> Vec<Arc<ReplicaSupervisor>> {
        self.running.read().values().map(|replica| Arc::clone(&replica.supervisor)).collect()
    }

    fn supervisor(&self, shard: u32) -> Option<Arc<ReplicaSupervisor>> {
        self.running.read().get(&shard).map(|replica| Arc::clone(&replica.supervisor))
    }

    /// Which replica of a shard this node runs or tries to.
    #[must_use]
    pub fn placement(&self, shard: u32) -> Option<Placement> {
        Some(self.supervisor(shard)?.placement)
    }

    /// The running replica of a shard.
    #[must_use]
    pub fn of(&self, shard: u32) -> Option<Arc<Replica>> {
        self.running.read().get(&shard)?.supervisor.running.read().clone()
    }

    /// The running replica of a shard, if it has this id.
    #[must_use]
    pub fn by_id(&self, shard: u32, replica: u64) -> Option<Arc<Replica>> {
        let supervisor = self.supervisor(shard)?;
        if supervisor.placement.replica.as_u64() != replica {
            return None;
        }
        supervisor.running.read().clone()
    }

    /// The applied state of a shard's replica, including one that was stopped because of its digest.
    #[must_use]
    pub(crate) fn applied_of(&self, shard: u32) -> Option<Arc<ReplicaState>> {
        let supervisor = self.supervisor(shard)?;
        let running = supervisor.running.read().as_ref().map(|replica| Arc::clone(replica.state()));
        running.or_else(|| supervisor.halted.lock().clone())
    }

    /// All running replicas, by shard.
    #[must_use]
    pub fn running(&self) -> Vec<Arc<Replica>> {
        self.supervisors().iter().filter_map(|supervisor| supervisor.running.read().clone()).collect()
    }

    /// The replicas that do not run, with the reason.
    #[must_use]
    pub fn troubles(&self) -> Vec<(Placement, String)> {
        let trouble = |supervisor: &Arc<ReplicaSupervisor>| {
            Some((supervisor.placement, supervisor.trouble.lock().clone()?))
        };
        self.supervisors().iter().filter_map(trouble).collect()
    }

    /// The log times of these shards, as far as this node's replicas know them.
    #[must_use]
    pub fn shard_times(&self, shards: &[u32]) -> Vec<ShardTime> {
        let time = |shard: &u32| {
            let replica = self.of(*shard)?;
            let leads = replica.state().lead().is_some();
            let median = replica.state().median_wall_ms();
            let mut clock = replica.state().clock.lock();
            let boot_ms = self.context.env.clock.boot_ms();
            let time = if leads { clock.shown(boot_ms, median) } else { clock.at_least(boot_ms) };
            let begun = clock.begun(self.context.clocks.up_ms(boot_ms));
            Some(ShardTime { shard: *shard, time, begun })
        };
        shards.iter().filter_map(time).collect()
    }
}

async fn end(replicas: impl IntoIterator<Item = Supervised>) {
    let replicas: Vec<Supervised> = replicas.into_iter().inspect(|replica| replica.stop.raise()).collect();
    for ended in join_all(replicas.into_iter().map(|replica| replica.task)).await {
        if let Err(error) = ended {
            tracing::error!(%error, "the supervisor of a replica has failed");
        }
    }
}
