//! openraft's network over the links.
//!
//! Appends are pipelined (`pipeline.rs`). Heartbeats use a client of their own, whose messages share frames with those
//! of other groups. Snapshots use their own connection.

use crate::base::types::{Types, Vote, log_id, position};
use crate::shard::consensus::convert::{ballot, to_log_id, to_position, vote, wire_entry};
use crate::shard::consensus::dispute::{DISPUTED, Dispute};
use crate::shard::consensus::election_gate::ElectionGate;
use crate::shard::consensus::late_beats::{BeatReply, LateBeats};
use crate::shard::consensus::pace::PEER_SLACK_MAX;
use crate::shard::consensus::pipeline::{Transport, pipeline};
use crate::shard::consensus::retained_log::RetainedLog;
use crate::shard::consensus::snapshot::SnapshotData;
use crate::shard::consensus::snapshot_out::{self, ReplyTimeout, SnapshotError};
use crate::transport::link::PeerLink;
use crate::transport::link_error::LinkError;
use crate::transport::links::Links;
use futures_util::{Stream, StreamExt as _, stream};
use hapax_host::stop::StopFlag;
use hapax_store::log::LogPosition;
use hapax_wire::ids::ReplicaId;
use hapax_wire::peer::{
    Append, AppendOutcome, Beat, PeerBody, Transfer, TransferReply, Vote as WireVote, VoteReply,
};
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable};
use openraft::network::RPCOption;
use openraft::network::v2::RaftNetworkV2;
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
    VoteRequest, VoteResponse,
};
use openraft::{OptionalSend, RaftNetworkFactory};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

/// Creates the clients of one group.
#[derive(Clone)]
pub struct NetworkFactory {
    /// Its shard.
    pub shard: u32,
    /// This node's replica of it.
    pub me: ReplicaId,
    /// The links to the peers.
    pub links: Arc<Links>,
    /// The timeouts.
    pub timing: crate::base::config::Timing,
    /// Raised when a snapshot cannot be read here: every further one would fail at the same row, and its follower would stay behind.
    pub damaged: StopFlag,
    /// Keeps the log that followers need after their snapshots.
    pub retained_log: Arc<RetainedLog>,
    /// No snapshot is sent while it is open.
    pub dispute: Arc<Dispute>,
    /// No pre-vote is sent while it is closed.
    pub elections: Arc<ElectionGate>,
    /// The last entry that this replica has applied.
    pub last_applied: Arc<Mutex<Option<LogPosition>>>,
}

impl NetworkFactory {
    fn client(&self, target: u64, heartbeat: bool) -> Network {
        let snapshot_reply = ReplyTimeout::new(&self.timing);
        Network {
            group: self.clone(),
            target: ReplicaId::from_u64(target),
            heartbeat,
            beats: Mutex::default(),
            is_patient: AtomicBool::new(false),
            snapshot_reply,
        }
    }
}

impl RaftNetworkFactory<Types> for NetworkFactory {
    type Network = Network;

    async fn new_client(&mut self, target: u64, (): &()) -> Network {
        self.client(target, false)
    }

    async fn new_heartbeat_client(&mut self, target: u64, (): &()) -> Network {
        self.client(target, true)
    }
}

/// The connection from one replica to another of its group.
pub struct Network {
    /// What all clients of the group share.
    group: NetworkFactory,
    target: ReplicaId,
    heartbeat: bool,
    beats: Mutex<LateBeats>,
    /// Whether requests wait as long as a slow disk of the peer may take: votes do, and appends once one has timed out.
    is_patient: AtomicBool,
    /// openraft keeps one client for all attempts at a snapshot, so this grows until one succeeds.
    snapshot_reply: ReplyTimeout,
}

impl Network {
    /// Looked up for each message: the peer may have joined or left since this client was created.
    fn link(&self) -> Result<Arc<PeerLink>, Unreachable<Types>> {
        let link = self.group.links.get(self.target.node());
        link.ok_or_else(|| Unreachable::from_string("no address is known"))
    }

    /// The timeout of a request. openraft sends no heartbeat while one is open, so that ends when the next is due.
    fn rpc(&self) -> Duration {
        let timing = &self.group.timing;
        if self.heartbeat {
            Duration::from_millis(timing.heartbeat_ms)
        } else if self.is_patient.load(Ordering::Relaxed) {
            Duration::from_millis(timing.rpc_ms) + self.group.elections.pace().slack() + PEER_SLACK_MAX
        } else {
            Duration::from_millis(timing.rpc_ms) + self.group.elections.pace().slack_with_sync()
        }
    }

    /// The entry up to which a follower may apply. One that was ahead of its leader would show what that leader's reads do not yet.
    fn committed(&self, request: &AppendEntriesRequest<Types>) -> Option<LogPosition> {
        request.leader_commit.as_ref().map(position).min(*self.group.last_applied.lock())
    }

    fn error(&self, error: &LinkError, action: openraft::RPCTypes) -> RPCError<Types> {
        match error {
            LinkError::Down | LinkError::Full | LinkError::Refused(_) => {
                RPCError::Unreachable(Unreachable::new(error))
            }
            LinkError::Timeout => RPCError::Timeout(Timeout {
                action,
                id: self.group.me.as_u64(),
                target: self.target.as_u64(),
                timeout: self.rpc(),
            }),
            LinkError::Broken | LinkError::TooLarge(_) | LinkError::Confused => {
                RPCError::Network(NetworkError::new(error))
            }
        }
    }

    async fn ask(
        &self,
        body: impl Into<PeerBody>,
        action: openraft::RPCTypes,
    ) -> Result<PeerBody, RPCError<Types>> {
        let link = self.link()?;
        link.ask(body, 256, self.rpc()).await.map_err(|error| self.error(&error, action))
    }

    async fn ask_vote(
        &self,
        rpc: &VoteRequest<Types>,
        pre: bool,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let body = WireVote {
            shard: self.group.shard,
            from: self.group.me.as_u64(),
            to: self.target.as_u64(),
            ballot: ballot(&rpc.vote),
            last: rpc.last_log_id.as_ref().map(to_position),
            pre,
            handover: rpc.leadership_transfer_from.is_some(),
        };
        match self.ask(body, openraft::RPCTypes::Vote).await? {
            PeerBody::VoteReply(VoteReply::Answer(answer)) => {
                let last = answer.last.map(to_log_id);
                Ok(VoteResponse {
                    vote: vote(answer.ballot),
                    vote_granted: answer.granted,
                    last_log_id: last,
                })
            }
            PeerBody::VoteReply(VoteReply::Gone) => Err(no_such_replica()),
            _ => Err(RPCError::Network(NetworkError::new(&LinkError::Confused))),
        }
    }
}

fn no_such_replica() -> RPCError<Types> {
    RPCError::Unreachable(Unreachable::from_string("the node has no such replica"))
}

/// An append or heartbeat that has no reply yet.
pub(super) struct Sent {
    reply: Reply,
    deadline: Instant,
}

enum Reply {
    /// `None` once it is late.
    Beat(Option<BeatReply>),
    Append(oneshot::Receiver<Result<PeerBody, LinkError>>),
}

impl Transport for Network {
    type Sent = Sent;

    /// Sends one append or heartbeat.
    fn send(&self, request: &AppendEntriesRequest<Types>) -> Result<Sent, RPCError<Types>> {
        let link = self.link()?;
        let prev = request.prev_log_id.as_ref().map(to_position);
        let committed = self.committed(request).map(log_id).as_ref().map(to_position);
        let (shard, from, to) = (self.group.shard, self.group.me.as_u64(), self.target.as_u64());
        let ballot = ballot(&request.vote);
        let reply = if self.heartbeat && request.entries.is_empty() {
            link.beat(Beat { shard, from, to, ballot, prev, committed }).map(|reply| Reply::Beat(Some(reply)))
        } else {
            let entries: Vec<_> = request.entries.iter().map(wire_entry).collect();
            let size = 128 + entries.iter().map(hapax_wire::peer::Entry::size_bytes).sum::<usize>();
            link.send(Append { shard, from, to, ballot, prev, committed, entries }, size).map(Reply::Append)
        };
        let reply = reply.map_err(|error| self.error(&error, openraft::RPCTypes::AppendEntries))?;
        Ok(Sent { reply, deadline: Instant::now() + self.rpc() })
    }

    async fn outcome(&self, sent: &mut Sent) -> Result<AppendOutcome, RPCError<Types>> {
        if let Reply::Beat(reply) = &mut sent.reply
            && let Some(outcome) =
                self.beats.lock().assume(reply, self.group.elections.pace().slack(), Instant::now())
        {
            return Ok(outcome);
        }

        let reply = async {
            match &mut sent.reply {
                Reply::Beat(None) => Err(LinkError::Timeout),
                Reply::Beat(Some(reply)) => reply.await.unwrap_or(Err(LinkError::Broken)),
                Reply::Append(reply) => match reply.await {
                    Ok(Ok(PeerBody::AppendReply(reply))) => Ok(reply.outcome),
                    Ok(Ok(PeerBody::Refused(refused))) => Err(LinkError::Refused(refused.refusal.text)),
                    Ok(Ok(_)) => Err(LinkError::Confused),
                    Ok(Err(error)) => Err(error),
                    Err(_) => Err(LinkError::Broken),
                },
            }
        };
        let result = match (timeout_at(sent.deadline, reply).await, &mut sent.reply) {
            (Ok(result), Reply::Beat(_)) => {
                result.inspect(|it| self.beats.lock().note_answer(it, Instant::now()))
            }
            (Err(_), Reply::Beat(reply)) => {
                self.beats.lock().keep(reply.take(), Instant::now()).ok_or(LinkError::Timeout)
            }
            (Ok(result), Reply::Append(_)) => result,
            (Err(_), Reply::Append(_)) => {
                self.is_patient.store(true, Ordering::Relaxed);
                Err(LinkError::Timeout)
            }
        };
        match result {
            Ok(AppendOutcome::Gone) => Err(no_such_replica()),
            Ok(outcome) => Ok(outcome),
            Err(error) => Err(self.error(&error, openraft::RPCTypes::AppendEntries)),
        }
    }
}

impl RaftNetworkV2<Types> for Network {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        _option: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        let reply = Box::pin(pipeline(&*self, stream::iter([rpc]))).next().await;
        reply.unwrap_or_else(|| Err(RPCError::Network(NetworkError::new(&LinkError::Broken))))
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<Types>, RPCError<Types>>>, RPCError<Types>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + OptionalSend + Unpin + 'static,
    {
        Box::pin(async move {
            let replies: BoxStream<'s, _> = Box::pin(pipeline(&*self, input));
            Ok(replies)
        })
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<Types>,
        _option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        self.is_patient.store(true, Ordering::Relaxed);
        self.ask_vote(&rpc, false).await
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<Types>,
        _option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        if !self.group.elections.is_open(Instant::now()) {
            return Err(RPCError::Unreachable(Unreachable::from_string(
                "it is too early for another election",
            )));
        }
        self.ask_vote(&rpc, true).await
    }

    async fn full_snapshot(
        &mut self,
        leader: Vote,
        snapshot: openraft::alias::SnapshotOf<Types, SnapshotData>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        if self.group.dispute.is_open(tokio::time::Instant::now()) {
            return Err(StreamingError::Unreachable(Unreachable::from_string(DISPUTED)));
        }
        let link = self.link()?;
        // The link shows whether the follower's node is still there, so it must be up from the beginning.
        let mut breaks = link.breaks();
        breaks.mark_unchanged();
        if !link.is_up() {
            return Err(StreamingError::Unreachable(Unreachable::from_string("the link is down")));
        }
        let route = snapshot_out::Route {
            shard: self.group.shard,
            from: self.group.me,
            to: self.target,
            addr: link.addr(),
            me: self.group.links.me().clone(),
            connect: Duration::from_millis(self.group.timing.connect_ms),
            reply: self.snapshot_reply,
            breaks,
            transfers: Arc::clone(self.group.links.transfers()),
        };
        let last = snapshot.meta.last_log_id.as_ref().map_or(0, |id| id.index);
        let sending = self.group.retained_log.sending(self.target.as_u64(), last);
        tokio::select! {
            closed = cancel => Err(StreamingError::Closed(closed)),
            result = snapshot_out::send(&route, &leader, snapshot) => {
                if result.is_ok() {
                    sending.installed();
                }
                result.map(SnapshotResponse::new).map_err(|error| {
                    tracing::warn!(shard = self.group.shard, to = %self.target, %error, "could not send a snapshot");
                    if let SnapshotError::NoReply(waited) = error {
                        self.snapshot_reply = self.snapshot_reply.doubled(waited);
                    }
                    if error.is_damage() {
                        self.group.damaged.raise();
                    }
                    StreamingError::Unreachable(Unreachable::from_string(error.to_string()))
                })
            }
        }
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<Types>,
        _option: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        let body = Transfer {
            shard: self.group.shard,
            from: self.group.me.as_u64(),
            to: req.to_node_id().to_owned(),
            ballot: ballot(req.from_leader()),
            last: req.last_log_id().map(to_position),
        };
        match self.ask(body, openraft::RPCTypes::TransferLeader).await? {
            PeerBody::TransferReply(TransferReply::Taken) => Ok(Ok(())),
            PeerBody::TransferReply(TransferReply::Gone) => Err(no_such_replica()),
            _ => Err(RPCError::Network(NetworkError::new(&LinkError::Confused))),
        }
    }
}
