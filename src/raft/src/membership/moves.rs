//! Moves the groups that this node leads to their rows.
//!
//! [`crate::membership::voter_changes`] decides each step; here it is carried out. Before a step the map is proved to be the newest, and
//! a change of membership is made in the same term and on the same membership that were looked at, or not at all. So a leader
//! with an old map, or one that was replaced, changes nothing.
//!
//! When the group is as its row, an entry is committed before that is reported: each later leader has it in its log, and
//! proves its map after it. From then on no older row can give a replica its vote back, and what left the group can be
//! destroyed.

use crate::base::types::{CommittedLeader, Proposal, Responder, Types};
use crate::map_edit::{edit, prove};
use crate::membership::voter_changes::{Group, Step, next};
use crate::router::Router;
use crate::shard::consensus::voters::Voters;
use crate::shard::context::Context;
use crate::shard::replica::Replica;
use crate::shard::replica::hand_over::has_just_answered;
use hapax_host::stop::Stopping;
use hapax_wire::ids::ReplicaId;
use hapax_wire::map::{Change, Map, Row};
use openraft::async_runtime::WatchReceiver;
use openraft::raft::{ClientWriteResult, Precondition};
use openraft::{ChangeMembers, Instant as _};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

/// How often groups are compared with their rows.
const MOVE_CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// Steps that this node takes at one time. The planner bounds the moves.
const CONCURRENT_STEPS_MAX: usize = 32;
/// How long one step may take.
const STEP_TIMEOUT: Duration = Duration::from_secs(30);
/// Without an answer to a heartbeat for so long a replica counts as away.
const REPLICA_SILENCE_TIMEOUT: Duration = Duration::from_secs(1);

/// Why a step was not taken.
pub type StepError = Box<dyn std::error::Error + Send + Sync>;

/// Compares and moves until `stop`.
pub async fn run(router: Arc<Router>, mut stop: Stopping) {
    let (reports, to_publish) = mpsc::channel(CONCURRENT_STEPS_MAX);
    let publisher = hapax_host::task::spawn(publish(Arc::clone(&router), to_publish));
    let mut steps: BTreeMap<u32, JoinHandle<()>> = BTreeMap::new();
    // What was committed at the previous look: a replica that has it has caught up.
    let mut committed: BTreeMap<u32, u64> = BTreeMap::new();
    loop {
        tokio::select! {
            () = sleep(MOVE_CHECK_INTERVAL) => {}
            () = stop.wait() => break,
        }
        steps.retain(|_, task| !task.is_finished());
        // The row is one of the very map that is proved before the step.
        let map = router.context().map.now();
        for replica in router.replicas().running() {
            let shard = replica.placement().shard;
            let is_due =
                map.row(shard).is_some_and(|row| !is_settled(row, &replica)) && !steps.contains_key(&shard);
            let before = committed.remove(&shard);
            let Some(decision) =
                is_due.then(|| Decision::new(router.context(), &replica, &map, before)).flatten()
            else {
                continue;
            };
            committed.insert(shard, committed_index(&replica));
            if matches!(decision.step, Step::Wait(_)) || steps.len() >= CONCURRENT_STEPS_MAX {
                continue;
            }
            let task = attempt(Arc::clone(&router), decision, reports.clone());
            steps.insert(shard, hapax_host::task::spawn(task));
        }
    }
    steps.values().chain([&publisher]).for_each(JoinHandle::abort);
}

/// The report of a finished move, and a sender that is dropped once it is published or given up.
type Report = (Change, oneshot::Sender<()>);

/// Publishes all waiting reports in one edit: every node fetches and syncs each version of the map.
async fn publish(router: Arc<Router>, mut reports: mpsc::Receiver<Report>) {
    let mut waiting = Vec::new();
    while reports.recv_many(&mut waiting, CONCURRENT_STEPS_MAX).await > 0 {
        let (changes, _senders): (Vec<_>, Vec<_>) = waiting.drain(..).unzip();
        if let Err(error) = edit(&router, &changes, STEP_TIMEOUT).await {
            tracing::debug!(%error, "finished moves are reported again");
        }
    }
}

/// Whether the group is as its row, and no replica is left to be destroyed.
fn is_settled(row: &Row, replica: &Replica) -> bool {
    let voters = replica.voters();
    !row.is_moving() && voters.sets() == [row.staying()] && voters.learners().is_empty()
}

/// Takes a step. What goes wrong is only logged: the next look begins from what is there.
async fn attempt(router: Arc<Router>, decision: Decision, reports: mpsc::Sender<Report>) {
    let (shard, step) = (decision.row.shard, &decision.step);
    match timeout(STEP_TIMEOUT, decision.take(&router)).await {
        Ok(Ok(report)) => {
            tracing::info!(shard, ?step, "took a step of a move");
            let (sender, published) = oneshot::channel();
            if let Some(report) = report
                && reports.send((report, sender)).await.is_ok()
            {
                let _dropped = published.await;
            }
        }
        Ok(Err(error)) => tracing::debug!(shard, ?step, %error, "a step of a move is tried again"),
        Err(_) => tracing::warn!(shard, ?step, "a step of a move did not end in time"),
    }
}

/// What the leader knows of its group; caught up are the replicas that have all entries up to `committed`, and the
/// membership.
fn look(context: &Context, replica: &Replica, voters: &Voters, committed: Option<u64>) -> Group {
    let needed = committed.zip(voters.set_at()).map(|(committed, set_at)| committed.max(set_at.index));
    let me = replica.placement().replica;
    let silent = voters.iter().filter(|it| *it != me && !has_just_answered(context, replica, *it)).collect();
    let metrics = replica.raft().metrics();
    let metrics = metrics.borrow_watched();
    let answers = |voter: &u64| {
        let heard =
            metrics.heartbeat.as_ref().and_then(|heard| heard.get(voter)?.as_ref().map(|at| at.elapsed()));
        heard.is_some_and(|since| since < REPLICA_SILENCE_TIMEOUT)
    };
    let matched = metrics.replication.iter().flatten();
    let caught_up = matched
        .filter(|(id, matched)| {
            matched.zip(needed).is_some_and(|(it, needed)| it.index >= needed) && answers(id)
        })
        .map(|(id, _)| ReplicaId::from_u64(*id))
        .chain([me]);
    Group {
        me,
        voters: voters.sets(),
        learners: voters.learners(),
        is_committed: *metrics.committed_membership_config.log_id() == voters.set_at(),
        caught_up: caught_up.collect(),
        silent,
    }
}

/// A leader's next step, with the term, the membership and the map that it was decided on.
pub struct Decision {
    /// The step.
    pub step: Step,
    replica: Arc<Replica>,
    leader: CommittedLeader,
    voters: Voters,
    row: Row,
    version: u64,
}

impl Decision {
    /// Decides the next step towards the map; none unless the replica leads. `committed` is the commit index at the previous
    /// look, if there was one.
    #[must_use]
    pub fn new(context: &Context, replica: &Arc<Replica>, map: &Map, committed: Option<u64>) -> Option<Self> {
        let leader = CommittedLeader::new(replica.state().lead()?.term);
        let (row, voters) = (map.row(replica.placement().shard)?.clone(), replica.voters());
        // It is about to be stopped, and must not take the replicas of the recovered group into its own.
        if row.is_old(replica.placement().replica) {
            return None;
        }
        let step = next(&row.staying(), &look(context, replica, &voters, committed));
        Some(Self { step, replica: Arc::clone(replica), leader, voters, row, version: map.version })
    }

    /// Takes the step. The last one returns the report for the map.
    ///
    /// # Errors
    /// When the term, the membership or the map is no longer the newest, or that cannot be found out.
    pub async fn take(&self, router: &Arc<Router>) -> Result<Option<Change>, StepError> {
        // A joint membership is finished whatever the map says, and so also while the meta shard has no quorum.
        if self.voters.sets().len() == 1 {
            prove(router, self.version).await?;
        }
        let raft = self.replica.raft();
        let ids =
            |replicas: &BTreeSet<ReplicaId>| replicas.iter().map(|it| it.as_u64()).collect::<BTreeSet<u64>>();
        let change = match &self.step {
            Step::Wait(_) => return Ok(None),
            Step::Finish => ChangeMembers::AddVoterIds(BTreeSet::new()),
            Step::Remove(learners) => ChangeMembers::RemoveNodes(ids(learners)),
            Step::Add(learners) => {
                ChangeMembers::AddNodes(ids(learners).into_iter().map(|id| (id, ())).collect())
            }
            Step::Vote(voters) => {
                // A new leader asks only voters for the log time. If none of them stays, it must have it from a recent entry.
                if !self.voters.iter().any(|it| voters.contains(&it)) {
                    self.commit_tick().await?;
                }
                ChangeMembers::ReplaceAllVoters(ids(voters))
            }
            Step::HandOver(to) => {
                raft.trigger().transfer_leader(to.as_u64()).await?;
                return Ok(None);
            }
            Step::Done => return self.report().await.map(Some),
        };
        let guards = [
            Precondition::CommittedLeaderId { committed_leader_id: self.leader },
            Precondition::LastMembershipLogId { last_membership_log_id: self.voters.set_at() },
        ];
        raft.change_membership_if(change, false, guards).await?;
        Ok(None)
    }

    /// Reports that the group is as its row, after an entry of this term that is committed on this membership.
    async fn report(&self) -> Result<Change, StepError> {
        self.commit_tick().await?;
        if self.replica.voters().set_at() != self.voters.set_at() {
            return Err("the membership has changed".into());
        }
        Ok(Change::Moved { shard: self.row.shard, changed: self.row.changed })
    }

    async fn commit_tick(&self) -> Result<(), StepError> {
        let tick = Proposal::tick(self.replica.state().stamp().ok_or("the clock is not set")?);
        // Without a responder, a write returns as soon as it is queued.
        let (sender, applied) = oneshot::channel();
        let responder =
            Responder::new(move |result: Option<ClientWriteResult<Types>>| drop(sender.send(result)));
        self.replica.raft().write(tick).responder(responder).with_leader(self.leader).await?;
        applied.await?.ok_or("the tick was dropped")??;
        Ok(())
    }
}

fn committed_index(replica: &Replica) -> u64 {
    replica.raft().metrics().borrow_watched().local_committed.as_ref().map_or(0, |id| id.index)
}
