//! Answers the requests of elections: votes, and the transfer of leadership.

use crate::base::types::Types;
use crate::rpc::replies::Replies;
use crate::shard::consensus::convert::{ballot, to_log_id, to_position, vote};
use crate::shard::replica::replicas::Replicas;
use hapax_core::{ErrorCode, Refusal};
use hapax_wire::ids::ReplicaId;
use hapax_wire::peer::{Transfer, TransferReply, Vote, VoteAnswer, VoteReply};
use openraft::async_runtime::WatchReceiver as _;
use openraft::raft::{TransferLeaderRequest, VoteRequest};
use std::sync::Arc;
use tokio::time::Instant;

/// Answers a request for a vote or a pre-vote.
pub async fn answer_vote(replicas: Arc<Replicas>, rpc: u64, ask: Vote, replies: Replies) {
    let Some(replica) = replicas.by_id(ask.shard, ask.to) else { return replies.send(rpc, VoteReply::Gone) };
    let request = VoteRequest::<Types> {
        vote: vote(ask.ballot),
        last_log_id: ask.last.map(to_log_id),
        // The message does not name the leader that hands over, so it ends the lease of any. No read relies on a lease.
        leadership_transfer_from: ask.handover.then(|| replica.raft().server_metrics().borrow_watched().vote),
    };
    let result =
        if ask.pre { replica.raft().pre_vote(request).await } else { replica.raft().vote(request).await };
    match result {
        Ok(answer) => {
            let last = answer.last_log_id.as_ref().map(to_position);
            let granted =
                answer.vote_granted && (!ask.pre || replica.state().elections.is_open(Instant::now()));
            let answer = VoteAnswer { ballot: ballot(&answer.vote), last, granted };
            replies.send(rpc, VoteReply::Answer(answer));
        }
        Err(error) => replies.refuse(rpc, Refusal::indefinite(ErrorCode::Unavailable, error.to_string())),
    }
}

/// Takes over from a leader that hands over, unless this node should not lead.
pub async fn answer_transfer(replicas: Arc<Replicas>, rpc: u64, ask: Transfer, replies: Replies) {
    let Some(replica) = replicas.by_id(ask.shard, ask.to) else {
        return replies.send(rpc, TransferReply::Gone);
    };
    let context = replicas.context();
    let (from, has_counted) = (Some(ReplicaId::from_u64(ask.from)), replica.state().has_counted());
    if context.health.yields(&replica.voters(), &context.links, from, has_counted) {
        let disk = context.health.disk().to_string();
        let why = if has_counted { disk } else { "it is still counting its records for quotas".to_owned() };
        return replies.refuse(rpc, Refusal::definite(ErrorCode::Unavailable, why));
    }
    let request = TransferLeaderRequest::<Types>::new(vote(ask.ballot), ask.to, ask.last.map(to_log_id));
    match replica.raft().handle_transfer_leader(request).await {
        Ok(_) => replies.send(rpc, TransferReply::Taken),
        Err(error) => replies.refuse(rpc, Refusal::indefinite(ErrorCode::Unavailable, error.to_string())),
    }
}
