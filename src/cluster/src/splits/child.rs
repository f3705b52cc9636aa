//! Takes a step of a split to the leader of the child, and commits it there.
//!
//! Contract: a reply is an applied state, whether or not the step took effect. After an error, it may still take effect.

use hapax_core::split::{Attempt, SplitStep, SplitVerb};
use hapax_core::{ErrorCode, Refusal};
use hapax_raft::router::{Router, no_leader};
use hapax_raft::shard::replica::split_step;
use hapax_store::codec::batch::BATCH_BYTES_MAX;
use hapax_wire::peer::{PeerBody, SplitAsk, SplitReply, SplitTask};
use std::time::Duration;
use tokio::time::timeout;

/// How long the child may take to commit a step.
const CHILD_TIMEOUT: Duration = Duration::from_secs(3);

pub(super) async fn ask(
    router: &Router,
    attempt: Attempt,
    step: Option<SplitStep>,
) -> Result<SplitReply, Refusal> {
    let shard = attempt.child().shard();
    if router.leads(shard) {
        return answer(router, attempt, step).await;
    }

    let node = router.leader_node(shard).ok_or_else(no_leader)?;
    let link = router.context().links.get(node);
    let size = if step.is_some() { BATCH_BYTES_MAX } else { 64 };
    let ask =
        SplitAsk { attempt, task: step.map_or(SplitTask::Report, |it| SplitTask::Commit(Box::new(it))) };
    let why = match link.ok_or_else(no_leader)?.ask(ask, size, CHILD_TIMEOUT).await {
        Ok(PeerBody::SplitReply(reply)) => {
            router.note_leader(shard, node);
            return Ok(reply);
        }
        Ok(other) => format!("its leader answered with a message of kind {}", other.kind()),
        Err(error) => error.to_string(),
    };
    router.forget_leader(shard, node);
    Err(Refusal::indefinite(ErrorCode::Unavailable, why))
}

/// Answers on the leader of the child.
///
/// # Errors
/// `unavailable` if this node does not lead it, or cannot commit the step.
pub async fn answer(
    router: &Router,
    attempt: Attempt,
    step: Option<SplitStep>,
) -> Result<SplitReply, Refusal> {
    let shard = attempt.child().shard();
    let child = router.replicas().of(shard).filter(|_| router.leads(shard)).ok_or_else(no_leader)?;

    if let Some(step) = step {
        let commit = split_step::commit(router.context(), &child, SplitVerb { attempt, step });
        let committed = timeout(CHILD_TIMEOUT, commit).await.unwrap_or(Err(split_step::StepError::NotLeader));
        committed.map_err(|error| Refusal::indefinite(ErrorCode::Unavailable, error.to_string()))?;
    }

    // P6: the records must not have fewer copies after the split.
    let map = router.context().map.now();
    let has_voters = map.row(shard).zip(map.row(attempt.parent().shard())).is_some_and(|(own, parent)| {
        let needed = parent.staying().len().min(map.settings.replication.into());
        !own.is_moving() && own.staying().len() >= needed
    });
    let records = super::records(&child);
    let applied = child.state().applied.lock();
    Ok(SplitReply { split: applied.split.clone(), has_voters, epoch: applied.state.epoch, records })
}
