//! Takes a step of a split to the leader of the child, and commits it there.
//!
//! Contract: a reply is an applied state, whether or not the step took effect. After an error, it may still take effect.

use crate::router::{Router, no_leader};
use crate::shard::replica::split_step;
use hapax_core::split::SplitVerb;
use hapax_core::{ErrorCode, Refusal};
use hapax_store::codec::batch::BATCH_BYTES_MAX;
use hapax_wire::peer::{PeerBody, SplitAsk, SplitReply};
use hapax_wire::version::VERSION_OF_SPLITS;
use std::time::Duration;
use tokio::time::timeout;

/// How long the child may take to commit a step.
const CHILD_TIMEOUT: Duration = Duration::from_secs(3);

pub(super) async fn ask(router: &Router, ask: SplitAsk) -> Result<SplitReply, Refusal> {
    let shard = ask.attempt.child().shard();
    if router.leads(shard) {
        return answer(router, ask).await;
    }

    let node = router.leader_node(shard).ok_or_else(no_leader)?;
    let link = router.context().links.get(node).filter(|link| link.speaks(VERSION_OF_SPLITS));
    let why = match link.ok_or_else(no_leader)?.ask(ask, BATCH_BYTES_MAX, CHILD_TIMEOUT).await {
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
pub async fn answer(router: &Router, ask: SplitAsk) -> Result<SplitReply, Refusal> {
    let SplitAsk { attempt, step } = ask;
    let shard = attempt.child().shard();
    let child = router.replicas().of(shard).filter(|_| router.leads(shard)).ok_or_else(no_leader)?;

    if let Some(step) = step {
        let commit = split_step::commit(router.context(), &child, SplitVerb { attempt, step: *step });
        let committed = timeout(CHILD_TIMEOUT, commit).await.unwrap_or(Err(split_step::StepError::NotLeader));
        committed.map_err(|error| Refusal::indefinite(ErrorCode::Unavailable, error.to_string()))?;
    }

    // P6: the records must not have fewer copies after the split.
    let map = router.context().map.now();
    let has_voters = map.row(shard).zip(map.row(attempt.parent().shard())).is_some_and(|(own, parent)| {
        let needed = parent.staying().len().min(map.settings.replication.into());
        !own.is_moving() && own.staying().len() >= needed
    });
    let split = child.state().applied.lock().split.clone();
    Ok(SplitReply { split, has_voters })
}
