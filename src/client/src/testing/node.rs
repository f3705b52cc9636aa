//! The node of an in-process cluster: the client protocol over a pipe.
//!
//! Contract: waiting claims and gets are answered when a record or the clock has changed, and are not granted after
//! their connection has ended or they were cancelled.

use super::{ADDR, Shared};
use crate::env::{Instant, by};
use bytes::BytesMut;
use hapax_core::{Answer, Ask, ErrorCode, Refusal, Reply, StateKind};
use hapax_wire::client as wire;
use hapax_wire::client::init::{Identity, InitReply};
use hapax_wire::client::{NodeEntry, ReplicaRef, ShardEntry, ShardTable, ToClient, ToServer};
use hapax_wire::founding::FoundingId;
use hapax_wire::status::{EngineStatus, NodeStatus};
use hapax_wire::{ClusterId, Decoder, limits, version};
use std::collections::HashMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};
use tokio::sync::mpsc;
use tokio::task::{AbortHandle, JoinSet};

const CLUSTER: ClusterId = ClusterId([7; 16]);
const NODE: u64 = 1;
/// The part of a caller's deadline reserved for returning the answer.
const ANSWER_TIME_MIN: Duration = Duration::from_millis(100);

/// Serves one connection until it ends.
pub(super) async fn serve(shared: Arc<Shared>, stream: DuplexStream) {
    let mut is_reachable = shared.is_reachable.subscribe();
    tokio::select! {
        _ = is_reachable.wait_for(|is_reachable| !is_reachable) => {}
        // The client disconnected in the middle of a frame.
        _broken = converse(&shared, stream) => {}
    }
}

async fn converse(shared: &Arc<Shared>, stream: DuplexStream) -> io::Result<()> {
    let (mut read, mut write) = tokio::io::split(stream);
    let (answers, mut answered) = mpsc::channel(limits::IN_FLIGHT);
    let speak = async {
        while let Some(message) = answered.recv().await {
            let mut bytes = BytesMut::new();
            ToClient::put(&message, &mut bytes).map_err(io::Error::other)?;
            write.write_all(&bytes).await?;
        }
        Ok(())
    };
    let listen = async {
        let mut decoder = Decoder::new(limits::CLIENT_FRAME_BYTES);
        let mut calls =
            Calls { shared: Arc::clone(shared), answers, running: JoinSet::new(), by_id: HashMap::new() };
        loop {
            while let Some(frame) = decoder.poll().map_err(io::Error::other)? {
                calls.take(ToServer::take(&frame).map_err(io::Error::other)?).await;
            }
            if read.read_buf(decoder.buffer()).await? == 0 {
                return Ok(());
            }
        }
    };
    tokio::select! { end = speak => end, end = listen => end }
}

/// The calls of a connection; waiting ones end with it.
struct Calls {
    shared: Arc<Shared>,
    answers: mpsc::Sender<ToClient>,
    running: JoinSet<()>,
    by_id: HashMap<u64, AbortHandle>,
}

impl Calls {
    async fn take(&mut self, message: ToServer) {
        while self.running.try_join_next().is_some() {}
        self.by_id.retain(|_, call| !call.is_finished());
        let answer = match message {
            ToServer::Hello(_) => ToClient::Welcome(welcome()),
            ToServer::TableAsk(ask) => ToClient::Table(wire::Table { id: ask.id, table: table() }),
            ToServer::InitAsk(ask) => ToClient::InitAnswer(wire::InitAnswer {
                id: ask.id,
                reply: InitReply::Identity(Identity {
                    founding: Some(FoundingId::FIRST),
                    ..Identity::default()
                }),
            }),
            ToServer::Ping(ping) => ToClient::Pong(wire::Pong { nonce: ping.nonce }),
            ToServer::StatusAsk(ask) => ToClient::Status(wire::Status { id: ask.id, status: status() }),
            ToServer::MapAsk(wire::MapAsk { id, .. })
            | ToServer::ShardsAsk(wire::ShardsAsk { id, .. })
            | ToServer::AdminAsk(wire::AdminAsk { id, .. })
            | ToServer::InspectAsk(wire::InspectAsk { id, .. }) => {
                let refusal = Refusal::definite(ErrorCode::Invalid, "the test kit has no cluster");
                let answer = Answer { reply: Reply::Error(refusal), witness: None };
                ToClient::Answer(wire::Answer { id, answer })
            }
            ToServer::Cancel(cancel) => return self.cancel(cancel.id),
            ToServer::Error(_) => return,
            ToServer::Calls(calls) => {
                for call in calls.calls {
                    self.begin(call).await;
                }
                return;
            }
        };
        self.send(answer).await;
    }

    fn cancel(&mut self, id: u64) {
        if let Some(call) = self.by_id.remove(&id) {
            call.abort();
        }
    }

    /// Answers calls that need not wait at once, in the order of the frame.
    async fn begin(&mut self, call: wire::Call) {
        let mut waiting = WaitingCall::new(&self.shared, &call);
        let answer = self.shared.apply(&call.request);
        if waiting.is_over(&answer) {
            return self.send(ToClient::Answer(wire::Answer { id: call.id, answer })).await;
        }
        let (shared, answers, id) = (Arc::clone(&self.shared), self.answers.clone(), call.id);
        let running = async move {
            let answer = waiting.wait(&shared, &call, answer).await;
            let _connection_ended = answers.send(ToClient::Answer(wire::Answer { id, answer })).await;
        };
        self.by_id.insert(id, self.running.spawn(running));
    }

    async fn send(&self, message: ToClient) {
        let _connection_ended = self.answers.send(message).await;
    }
}

/// A call that may wait while another caller runs.
struct WaitingCall {
    until: Instant,
    changes: tokio::sync::watch::Receiver<u64>,
}

impl WaitingCall {
    /// Notes the changes seen so far, so that one after the first check is not missed.
    fn new(shared: &Shared, call: &wire::Call) -> Self {
        let wait_ms = match &call.request.ask {
            Ask::Claim(ask) => ask.wait_ms,
            Ask::Get(ask) => ask.wait_ms,
            _ => 0,
        };
        let deadline = Duration::from_millis(call.deadline_ms.into()).saturating_sub(ANSWER_TIME_MIN);
        let until =
            Instant::now() + Duration::from_millis(wait_ms.min(hapax_core::limits::WAIT_MS)).min(deadline);
        Self { until, changes: shared.changes.subscribe() }
    }

    fn is_over(&self, answer: &Answer) -> bool {
        lease_left(answer).is_none() || Instant::now() >= self.until
    }

    /// Checks again after each change and at the end of the holder's lease.
    async fn wait(&mut self, shared: &Shared, call: &wire::Call, mut answer: Answer) -> Answer {
        while let Some(left) = lease_left(&answer) {
            let until = self.until.min(Instant::now() + left);
            let _lease_or_wait_ended = by(until, self.changes.changed()).await;
            answer = shared.apply(&call.request);
            if Instant::now() >= self.until {
                break;
            }
        }
        answer
    }
}

/// The rest of the lease that a call waits for; `None` if the call is answered.
fn lease_left(answer: &Answer) -> Option<Duration> {
    match &answer.reply {
        Reply::InFlight(it) => Some(Duration::from_millis(it.lease_left_ms)),
        Reply::State(view) if view.state == StateKind::Claimed => {
            let now = answer.witness.as_ref().map_or(0, |witness| witness.time.0);
            let until = view.until.map_or(now, |until| until.0);
            Some(Duration::from_millis(until.saturating_sub(now)))
        }
        _ => None,
    }
}

fn welcome() -> wire::Welcome {
    wire::Welcome {
        version: version::VERSION,
        cluster: CLUSTER,
        node: NODE,
        node_name: "in-process".to_owned(),
        table_version: 1,
        limits: wire::Limits::default(),
    }
}

fn table() -> ShardTable {
    let replicas = vec![ReplicaRef { node: NODE, replica: 1 }];
    let (name, client_addr, zone) = ("in-process".to_owned(), ADDR.to_owned(), String::new());
    ShardTable {
        version: 1,
        shards: vec![ShardEntry { shard: 0, leader: Some(NODE), replicas }],
        nodes: vec![NodeEntry { id: NODE, name, client_addr, zone }],
    }
}

fn status() -> NodeStatus {
    NodeStatus {
        node: NODE,
        name: "in-process".to_owned(),
        software: "hapax-client testing".to_owned(),
        uptime_ms: 0,
        shards: Vec::new(),
        engine: EngineStatus { name: "memory".to_owned(), figures: Vec::new() },
        log: Vec::new(),
    }
}
