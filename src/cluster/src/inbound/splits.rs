//! The requests of a peer that drives a split.
//!
//! Contract: they are answered off the connection's reader, and only for members of the cluster.

use crate::splits::child;
use hapax_core::{ErrorCode, Refusal};
use hapax_raft::router::Router;
use hapax_raft::rpc::replies::Replies;
use hapax_wire::ids::NodeId;
use hapax_wire::peer::{MapReply, SplitAsk, SplitTask};
use std::sync::Arc;

/// Begins to answer a request of `peer`, or refuses it.
pub(super) fn take(router: Arc<Router>, peer: NodeId, rpc: u64, ask: SplitAsk, replies: Replies) {
    let map = router.context().map.now();
    if map.node(peer).is_none() {
        let why = "the asking node is not a member of the cluster";
        return replies.refuse(rpc, Refusal::definite(ErrorCode::Unavailable, why));
    }

    let step = match ask.task {
        SplitTask::Report => None,
        SplitTask::Commit(step) => Some(*step),
        SplitTask::ConfirmMap if map.version >= ask.attempt.number() => {
            return replies.send(rpc, MapReply { map: None });
        }
        SplitTask::ConfirmMap => {
            router.context().map.note(peer, ask.attempt.number());
            return replies.refuse(rpc, Refusal::definite(ErrorCode::Unavailable, "its map is older"));
        }
    };
    hapax_host::task::spawn(async move {
        match child::answer(&router, ask.attempt, step).await {
            Ok(reply) => replies.send(rpc, reply),
            Err(refusal) => replies.refuse(rpc, refusal),
        }
    });
}
