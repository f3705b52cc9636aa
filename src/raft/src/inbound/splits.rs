//! A peer's steps for the child of a split.
//!
//! Contract: they are answered off the connection's reader, and only for members of the cluster.

use crate::cluster::splits::child;
use crate::inbound::replies::Replies;
use crate::router::Router;
use hapax_core::{ErrorCode, Refusal};
use hapax_wire::ids::NodeId;
use hapax_wire::peer::SplitAsk;
use std::sync::Arc;

/// Begins to answer a request of `peer`, or refuses it.
pub(super) fn take(router: Arc<Router>, peer: NodeId, rpc: u64, ask: SplitAsk, replies: Replies) {
    if router.context().map.now().node(peer).is_none() {
        let why = "the asking node is not a member of the cluster";
        return replies.refuse(rpc, Refusal::definite(ErrorCode::Unavailable, why));
    }

    hapax_host::task::spawn(async move {
        match child::answer(&router, ask).await {
            Ok(reply) => replies.send(rpc, reply),
            Err(refusal) => replies.refuse(rpc, refusal),
        }
    });
}
