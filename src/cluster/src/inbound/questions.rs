//! A peer's questions to this node's telemetry.
//!
//! Contract: they are answered off the connection's reader, a few at a time, and only for members of the cluster.

use hapax_core::{ErrorCode, Refusal};
use hapax_raft::rpc::replies::Replies;
use hapax_raft::shard::context::Context;
use hapax_wire::ids::NodeId;
use hapax_wire::peer::{TelemetryAsk, TelemetryReply};
use std::sync::Arc;
use tokio::sync::Semaphore;

/// The questions of one connection that may be unanswered.
const QUESTIONS_MAX: usize = 32;

/// The questions of one connection.
pub struct Questions(Arc<Semaphore>);

impl Default for Questions {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(QUESTIONS_MAX)))
    }
}

impl Questions {
    /// Begins to answer a question of `peer`, or refuses it.
    pub fn take(&self, context: &Context, peer: NodeId, rpc: u64, ask: TelemetryAsk, replies: &Replies) {
        // A report may hold keys, and a removed node learns of no withdrawn role.
        if context.map.now().node(peer).is_none() {
            let why = "the asking node is not a member of the cluster";
            return replies.refuse(rpc, Refusal::definite(ErrorCode::Forbidden, why));
        }
        let Ok(slot) = Arc::clone(&self.0).try_acquire_owned() else {
            return replies.refuse(rpc, Refusal::definite(ErrorCode::Overloaded, "too many questions"));
        };
        let (observer, replies) = (Arc::clone(&context.observer), replies.clone());
        hapax_host::task::spawn(async move {
            match observer.report(ask.question).await {
                Ok(report) => replies.send(rpc, TelemetryReply { report }),
                Err(refusal) => replies.refuse(rpc, refusal),
            }
            drop(slot);
        });
    }
}
