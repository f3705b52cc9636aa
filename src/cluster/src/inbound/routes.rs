//! A peer's requests about routes.
//!
//! Contract: they are answered off the connection's reader, and only for members of the cluster.

use hapax_core::{ErrorCode, Refusal};
use hapax_raft::router::Router;
use hapax_raft::rpc::replies::Replies;
use hapax_wire::ids::NodeId;
use hapax_wire::peer::routes::RoutesAsk;

/// Begins to answer a request of `peer`, or refuses it.
pub(super) fn take(router: &Router, peer: NodeId, rpc: u64, ask: RoutesAsk, replies: &Replies) {
    let Some(other_regions) =
        router.other_regions().filter(|_| router.context().map.now().node(peer).is_some())
    else {
        let why = "the asking node is not a member of the cluster, or this one is stopping";
        return replies.refuse(rpc, Refusal::definite(ErrorCode::Unavailable, why));
    };
    let replies = replies.clone();
    hapax_host::task::spawn(async move { replies.send(rpc, other_regions.answer(ask).await) });
}
