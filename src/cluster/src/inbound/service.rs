//! Serves the requests of peers.
//!
//! One reader per connection passes requests on and never waits for their work; if a bounded queue is full, they are
//! refused. Replies leave through one writer, in any order.

use crate::founding::exchange;
use crate::inbound::questions::Questions;
use crate::peer_state::PeerState;
use crate::{join, moved_nodes};
use bytes::BytesMut;
use hapax_core::{Answer, ErrorCode, Principal, Refusal};
use hapax_raft::base::call::{Call, Caller, Origin, ReplySink};
use hapax_raft::router::Router;
use hapax_raft::rpc::append_worker::AppendWorkers;
use hapax_raft::rpc::replies::{Replies, WRITE_TIMEOUT, write_replies};
use hapax_raft::rpc::votes::{answer_transfer, answer_vote};
use hapax_raft::rpc::{heartbeats, snapshot_in};
use hapax_raft::shard::consensus::choose_leader::gathering_node;
use hapax_raft::shard::consensus::convert::to_position;
use hapax_raft::shard::consensus::dispute::DISPUTED;
use hapax_raft::shard::consensus::snapshot_out::{Ends, SnapshotError, write_snapshot};
use hapax_raft::shard::tasks::{cluster_history_exchange, compare_digests, confirm_leadership, scrub};
use hapax_raft::status;
use hapax_raft::transport::boot_check::Guest;
use hapax_raft::transport::connection::{next_frame, write_out};
use hapax_wire::ids::NodeId;
use hapax_wire::map::Map;
use hapax_wire::peer::{
    AppendOutcome, AppendReply, Ballot, ClockReply, Forward, ForwardReplies, ForwardedAnswer, MapAsk,
    MapReply, MeetReply, PeerBody, PeerFrame, PeerHello, PeerStatus, RosterReply, SnapshotAsk, SnapshotReply,
};
use hapax_wire::{Decoder, Frame, MessageFault};
use std::collections::HashMap;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// How long a peer may be silent before it counts as gone; every node asks its peers for their clocks each second.
const INBOUND_IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a snapshot that a peer has asked for waits for pending changes; well below the peer's timeout.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(10);

/// Serves a control connection until it ends.
///
/// # Errors
/// When the socket fails or carries something other than frames.
pub async fn serve_control(
    peer_state: &Arc<PeerState>,
    stream: hapax_raft::base::security::Stream,
    mut decoder: Decoder,
    hello: PeerHello,
) -> io::Result<()> {
    let (mut read, write) = tokio::io::split(stream);
    let (replies, queue) = Replies::new();
    let open = Arc::new(AtomicBool::new(true));
    let mut forwarded =
        Forwarders { open: Arc::clone(&open), callers: HashMap::new(), prune_at: PRUNE_MESSAGES_MIN };
    let requests = async {
        let (mut guest, mut workers) = (Guest::new(hello), AppendWorkers::new(replies.clone()));
        let questions = Questions::default();
        let security = &peer_state.me().security;
        let (mut changes, mut access) = (security.changes(), security.access());
        loop {
            let frame = tokio::select! {
                biased;
                Ok(()) = changes.changed() => {
                    let before = std::mem::replace(&mut access, security.access());
                    forwarded.cancel_all_of(|client| !access.keeps(&before, client));
                    continue;
                }
                frame = timeout(INBOUND_IDLE_TIMEOUT, next_frame(&mut read, &mut decoder)) => frame,
            };
            let Some(frame) = frame.map_err(|_| io::ErrorKind::TimedOut)?? else { return Ok(()) };
            take_request(peer_state, &frame, &mut guest, &replies, &mut workers, &mut forwarded, &questions)
                .await;
        }
    };
    let result = tokio::select! {
        result = requests => result,
        result = write_replies(write, queue) => result,
    };
    // Callers that wait here for a grant, through that peer, are out of reach.
    open.store(false, Ordering::Release);
    result
}

/// Serves a snapshot connection until it ends.
///
/// # Errors
/// When the socket fails or carries something other than frames.
pub async fn serve_snapshots(
    peer_state: &Arc<PeerState>,
    stream: hapax_raft::base::security::Stream,
    mut decoder: Decoder,
) -> io::Result<()> {
    let (mut read, mut write) = tokio::io::split(stream);
    loop {
        // Peers dial when they have a request, and send it at once.
        let frame = timeout(INBOUND_IDLE_TIMEOUT, next_frame(&mut read, &mut decoder)).await;
        let Some(frame) = frame.map_err(|_| io::ErrorKind::TimedOut)?? else { return Ok(()) };
        let request = PeerFrame::take(&frame).map_err(|fault| io::Error::other(fault.to_string()))?;
        let reply = match request.body {
            PeerBody::SnapshotOpen(open) => {
                snapshot_in::receive(peer_state.router(), open, request.rpc, &mut read, &mut decoder).await?
            }
            PeerBody::SnapshotAsk(ask) => {
                match give_snapshot(peer_state, &ask, request.rpc, &mut write).await {
                    Ok(()) => continue,
                    Err(error) => {
                        if error.is_damage()
                            && let Some(replica) = peer_state
                                .router()
                                .and_then(|router| router.replicas().by_id(ask.shard, ask.to))
                        {
                            replica.state().damaged.raise();
                        }
                        SnapshotReply { ballot: Ballot::default(), refusal: Some(error.to_string()) }
                    }
                }
            }
            _ => {
                return Err(io::Error::new(io::ErrorKind::InvalidData, "expected the opening of a snapshot"));
            }
        };
        let mut out = BytesMut::new();
        let frame = PeerFrame { rpc: request.rpc, body: reply.into() };
        frame.put(&mut out).map_err(|fault| io::Error::other(fault.to_string()))?;
        timeout(WRITE_TIMEOUT, write_out(&mut write, &out)).await.map_err(|_| io::ErrorKind::TimedOut)??;
    }
}

/// Sends this node's own snapshot to a replica that lost its records.
async fn give_snapshot(
    peer_state: &PeerState,
    ask: &SnapshotAsk,
    rpc: u64,
    write: &mut tokio::io::WriteHalf<hapax_raft::base::security::Stream>,
) -> Result<(), SnapshotError> {
    let refused = |why: &str| SnapshotError::Refused(why.to_owned());
    let router = peer_state.router().ok_or_else(|| refused("the node has no such replica"))?;
    let replica = router.replicas().by_id(ask.shard, ask.to);
    let replica = replica.ok_or_else(|| refused("the node has no such replica"))?;
    // On a full disk a flush may never end, and each request would keep a connection. What is on disk may be enough.
    timeout(FLUSH_TIMEOUT, replica.state().records.flush()).await.unwrap_or(Ok(None))?;
    if replica.state().dispute.is_open(Instant::now()) {
        return Err(refused(DISPUTED));
    }
    let source = replica.state().records.view()?;
    let meta = hapax_raft::shard::consensus::snapshot::meta_of(&source)?;
    if meta.last_log_id.as_ref().map(to_position) < ask.least {
        return Err(refused("the snapshot does not reach far enough"));
    }
    let ends = Ends { shard: ask.shard, from: ask.to, to: 0, ballot: Ballot::default() };
    write_snapshot(write, rpc, &ends, &meta, &source, router.context().links.transfers()).await
}

async fn take_request(
    peer_state: &Arc<PeerState>,
    frame: &Frame,
    guest: &mut Guest,
    replies: &Replies,
    workers: &mut AppendWorkers,
    forwarded: &mut Forwarders,
    questions: &Questions,
) {
    let PeerFrame { rpc, body } = match PeerFrame::take(frame) {
        Ok(request) => request,
        Err(fault) => return refuse_malformed(&fault, replies),
    };
    let (node, name) = (peer_state.me().node.as_u64(), peer_state.me().name.clone());
    match &body {
        PeerBody::RosterAsk(_) => {
            return replies.send(rpc, RosterReply { node, name, roster: peer_state.roster() });
        }
        PeerBody::MeetAsk(_) => {
            let (met, roster) = (peer_state.met(), peer_state.roster());
            return replies.send(rpc, MeetReply { node, name, met, roster });
        }
        PeerBody::MapReply(MapReply { map: Some(map) }) => {
            // Not asked for, and not answered: this node may not know the peer.
            return match Map::from_bytes(map.as_slice()) {
                Ok(map) if map.cluster == peer_state.me().cluster => peer_state.hear(map),
                _ => tracing::debug!(peer = %guest.node, "a peer sent a map that is none of this cluster"),
            };
        }
        PeerBody::MapAsk(ask) if peer_state.router().is_none() => {
            return replies.send(rpc, newer_map(peer_state, peer_state.heard().as_ref(), guest.node, ask));
        }
        PeerBody::JoinAsk(ask) if !guest.is(ask.node, &ask.name) => {
            let refusal = Refusal::definite(ErrorCode::Invalid, "a node joins under its own id and name");
            return replies.refuse(rpc, refusal);
        }
        PeerBody::FoundingAsk(ask) if guest.is(ask.state.node.as_u64(), &ask.state.name) => {
            return replies.send(rpc, exchange::answer(peer_state, ask));
        }
        PeerBody::BootReportAsk(ask) => {
            return replies.send(rpc, guest.receive(peer_state.boot_records(), &ask.boot_records).await);
        }
        body if !guest.may_ask(peer_state.boot_records(), body) => {
            let why = "one of the two data directories is older than what its node has acknowledged";
            return replies.refuse(rpc, Refusal::definite(ErrorCode::Unavailable, why));
        }
        _ => {}
    }
    let Some(router) = peer_state.router() else {
        return replies.refuse(rpc, Refusal::definite(ErrorCode::Unavailable, "the node is starting"));
    };
    let replicas = Arc::clone(router.replicas());
    match body {
        PeerBody::Append(append) => match replicas.by_id(append.shard, append.to) {
            Some(replica) => workers.append(rpc, append, &replica),
            None => replies.send(rpc, AppendReply { outcome: AppendOutcome::Gone }),
        },
        PeerBody::Beats(beats) => {
            drop(hapax_host::task::spawn(heartbeats::answer(replicas, rpc, beats, replies.clone())))
        }
        PeerBody::FollowsAsk(ask) => replies.send(rpc, confirm_leadership::answer(&replicas, &ask)),
        PeerBody::Vote(ask) => {
            drop(hapax_host::task::spawn(answer_vote(replicas, rpc, ask, replies.clone())))
        }
        PeerBody::Transfer(ask) => {
            drop(hapax_host::task::spawn(answer_transfer(replicas, rpc, ask, replies.clone())))
        }
        PeerBody::Clock(ask) => {
            let times = replicas.shard_times(&ask.shards);
            replies.send(rpc, ClockReply { wall_ms: peer_state.env().clock.wall_ms(), times });
        }
        PeerBody::ForwardCancel(cancel) => forwarded.cancel(rpc, &cancel.ids),
        PeerBody::DigestsAsk(ask) => replies.send(rpc, compare_digests::answer(&replicas, &ask)),
        PeerBody::ContentAsk(ask) => {
            let replies = replies.clone();
            drop(hapax_host::task::spawn(
                async move { replies.send(rpc, scrub::answer(&replicas, ask).await) },
            ));
        }
        PeerBody::ClusterHistoryAsk(ask) => {
            replies.send(rpc, cluster_history_exchange::answer(replicas.context(), &ask))
        }
        PeerBody::SitesAsk(ask) => {
            replies.send(rpc, moved_nodes::answer(replicas.context(), guest.node, ask))
        }
        // A removed node that still runs gets no new grants or revocations, and its audit log is not read.
        PeerBody::Forward(forward) if replicas.context().map.now().node(guest.node).is_none() => {
            refuse_forward(rpc, &forward, replies);
        }
        PeerBody::Forward(forward) => take_forward(&router, rpc, forward, replies, forwarded),
        PeerBody::HealthAsk(_) => {
            let has_counted = replicas.running().iter().all(|replica| replica.state().has_counted());
            let context = replicas.context();
            replies.send(rpc, context.health.report(has_counted && context.links.reach_a_majority()));
        }
        PeerBody::HttpAsk(_) => replies.send(rpc, router.http_hint.answer()),
        PeerBody::LoadAsk(_) => {
            let context = replicas.context();
            replies.send(
                rpc,
                context.health.reported_load(context.config.node, gathering_node(&context.map.now())),
            );
        }
        PeerBody::JoinAsk(ask) => {
            let replies = replies.clone();
            drop(hapax_host::task::spawn(async move { replies.send(rpc, join::answer(&router, ask).await) }));
        }
        PeerBody::MapAsk(ask) => {
            let map = &replicas.context().map;
            map.note(guest.node, ask.version);
            replies.send(rpc, newer_map(peer_state, Some(&map.now()), guest.node, &ask));
        }
        PeerBody::PeerStatusAsk(_) => replies.send(rpc, PeerStatus { status: status::node(&replicas) }),
        PeerBody::RoutesAsk(ask) => super::routes::take(&router, guest.node, rpc, ask, replies),
        PeerBody::SplitAsk(ask) => super::splits::take(router, guest.node, rpc, ask, replies.clone()),
        PeerBody::TelemetryAsk(ask) => questions.take(replicas.context(), guest.node, rpc, ask, replies),
        other => {
            tracing::debug!(peer = %guest.node, kind = other.kind(), "a peer sent an unexpected message");
            let refusal = Refusal::definite(ErrorCode::Invalid, "not a request of this connection");
            replies.refuse(rpc, refusal);
        }
    }
}

/// This node's map, if it is newer than the peer's. No member gets the map of a copy. A removed node does: it ends on it,
/// and would otherwise start the replicas of a group that was recovered without it.
fn newer_map(peer_state: &PeerState, own: Option<&Map>, peer: NodeId, ask: &MapAsk) -> MapReply {
    let is_withheld = |map: &Map| peer_state.boot_records().may_be_copy() && map.node(peer).is_some();
    let newer = own.filter(|map| map.version > ask.version && !is_withheld(map));
    MapReply { map: newer.and_then(|map| map.to_bytes().ok()).map(Into::into) }
}

fn refuse_malformed(fault: &MessageFault, replies: &Replies) {
    tracing::warn!(%fault, "could not decode a peer's message");
    if let Some(rpc) = fault.id() {
        replies.refuse(rpc, Refusal::definite(ErrorCode::Invalid, fault.to_string()));
    }
}

/// Refuses each call of a node that is not in the map, so that its client knows that the call had no effect.
fn refuse_forward(rpc: u64, forward: &Forward, replies: &Replies) {
    let why = "the node that was asked is not a member of the cluster";
    let refusal = Refusal::definite(ErrorCode::Unavailable, why);
    let ids = forward.calls.iter().map(|it| it.call.id).chain(forward.malformed.iter().map(|it| it.id));
    let answers = ids.map(|id| answer_of(id, Answer::refused(refusal.clone()))).collect();
    replies.send(rpc, ForwardReplies { answers });
}

/// Serves calls that a peer has forwarded. They are not forwarded again.
fn take_forward(
    router: &Arc<Router>,
    rpc: u64,
    forward: Forward,
    replies: &Replies,
    forwarded: &mut Forwarders,
) {
    let refused: Vec<_> = forward
        .malformed
        .into_iter()
        .map(|malformed| answer_of(malformed.id, Answer::refused(malformed.refusal)))
        .collect();
    if !refused.is_empty() {
        replies.send(rpc, ForwardReplies { answers: refused });
    }
    let mut calls = forward.calls.into_iter().peekable();
    while let Some(first) = calls.next() {
        let (principal, from) = (first.principal.clone(), first.from);
        let mut share = vec![first.call];
        while let Some(next) = calls.next_if(|next| {
            next.principal == principal && next.from == from && next.trace_state == first.trace_state
        }) {
            share.push(next.call);
        }
        let share = share
            .into_iter()
            .map(|call| Call {
                id: call.id,
                deadline_ms: call.deadline_ms,
                frame: 0,
                request: call.request,
                trace: call.trace,
            })
            .collect();
        let sink = Box::new(ForwardSink { rpc, replies: replies.clone() });
        // The port of a forwarded call's client is not sent.
        let origin = Origin { from: from.map(|ip| (ip, 0).into()), certificate: None };
        let known = (origin, router.context().config.security.usage(&principal));
        let caller = Caller::traced(principal, known, sink, Arc::clone(&forwarded.open), first.trace_state);
        forwarded.note(rpc, &caller);
        router.submit_here(share, &caller);
    }
}

/// Answered messages are removed when this many are registered.
const PRUNE_MESSAGES_MIN: usize = 256;

/// The callers of a peer's forwarded messages.
struct Forwarders {
    /// False once the connection has ended.
    open: Arc<AtomicBool>,
    /// The callers of each message. A caller lives as long as one of its calls is unanswered.
    callers: HashMap<u64, Vec<Weak<Caller>>>,
    prune_at: usize,
}

impl Forwarders {
    fn note(&mut self, rpc: u64, caller: &Arc<Caller>) {
        if self.callers.len() >= self.prune_at {
            self.callers.retain(|_, callers| callers.iter().any(|caller| caller.strong_count() > 0));
            self.prune_at = PRUNE_MESSAGES_MIN.max(2 * self.callers.len());
        }
        self.callers.entry(rpc).or_default().push(Arc::downgrade(caller));
    }

    /// Gives up the waiting calls of clients that have lost a right. The peer may not know of that yet.
    fn cancel_all_of(&self, has_lost: impl Fn(&Principal) -> bool) {
        let callers = self.callers.values().flatten().filter_map(Weak::upgrade);
        callers.filter(|caller| has_lost(caller.principal())).for_each(|caller| caller.cancel_all());
    }

    fn cancel(&self, rpc: u64, ids: &[u64]) {
        let callers = self.callers.get(&rpc).into_iter().flatten().filter_map(Weak::upgrade);
        for caller in callers {
            // Ids are unique within the message: cancelling a call of another caller does nothing.
            ids.iter().for_each(|id| caller.cancel(*id));
        }
    }
}

struct ForwardSink {
    rpc: u64,
    replies: Replies,
}

impl ReplySink for ForwardSink {
    fn deliver(&self, answers: Vec<(u64, Answer)>) {
        let answers = answers.into_iter().map(|(id, answer)| answer_of(id, answer)).collect();
        self.replies.send(self.rpc, ForwardReplies { answers });
    }
}

fn answer_of(id: u64, answer: Answer) -> ForwardedAnswer {
    ForwardedAnswer { id, answer }
}
