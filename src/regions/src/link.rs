//! Connections to another region.
//!
//! Contract: a link dials when it is needed, and tries the region's addresses in turn. A refusal is definite only if the
//! request was never sent, or if the other region says so. Votes, feeds and calls have a connection each, so that no batch
//! delays a vote.

use super::refusals::{unavailable, unexpected_reply};
use super::spawn::{StopOnDrop, spawn_until};
use bytes::BytesMut;
use hapax_core::regions::Prefix;
use hapax_core::{ErrorCode, Refusal};
use hapax_raft::base::routes::RegionPeer;
use hapax_raft::base::security::{Security, Stream};
use hapax_raft::shard::context::Context;
use hapax_raft::transport::connection::{next_frame, write_out};
use hapax_wire::region::{
    Description, Memberships, RegionHello, RegionReply, RegionRequest, RegionResponse, RequestBody,
    RouteRequest,
};
use hapax_wire::version::{VERSION_OLDEST, Versions};
use hapax_wire::{Decoder, Message, client, kind, limits};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{ReadHalf, WriteHalf};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};

/// How long it may take to connect, with both handshakes.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// After a failed attempt, requests fail at once for this long.
const CONNECT_BACKOFF: Duration = Duration::from_millis(100);
/// How often a connection is checked.
const PING_INTERVAL: Duration = Duration::from_secs(1);
/// How long the other side may be silent.
pub(super) const SILENCE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a node may refuse everything, before another node of its region is tried.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(2);

/// This node's first message.
pub(super) fn hello(context: &Context) -> RegionHello {
    let region = context.config.region.as_ref().map(|it| it.name.clone()).unwrap_or_default();
    let versions = Versions { min: VERSION_OLDEST, max: context.config.protocol_version };
    RegionHello { versions, region, cluster: context.config.cluster }
}

/// The links to one region.
pub(super) struct Links {
    pub(super) votes: Link,
    pub(super) feed: Link,
    pub(super) calls: Link,
}

impl Links {
    pub(super) fn new(context: &Context, name: &str, peer: &RegionPeer) -> Self {
        // The nodes of a region begin with different addresses.
        let turn = usize::try_from(context.config.node.as_u64() % 1024).unwrap_or(0);
        let link = || Link {
            name: name.to_owned(),
            peer: peer.clone(),
            me: hello(context),
            security: Arc::clone(&context.config.security),
            dialled: tokio::sync::Mutex::new(Dialled { connection: None, failure: None, turn }),
        };
        Self { votes: link(), feed: link(), calls: link() }
    }
}

/// One connection to a region, made again when it ends.
pub(super) struct Link {
    name: String,
    peer: RegionPeer,
    me: RegionHello,
    security: Arc<Security>,
    dialled: tokio::sync::Mutex<Dialled>,
}

struct Dialled {
    connection: Option<Arc<Connection>>,
    failure: Option<(Instant, Refusal)>,
    turn: usize,
}

/// It ends with its last request, once the link no longer uses it.
struct Connection {
    /// The version that both sides speak.
    version: u16,
    out: mpsc::UnboundedSender<BytesMut>,
    waiting: Arc<Mutex<Waiting>>,
    _tasks: StopOnDrop,
}

#[derive(Default)]
struct Waiting {
    last_id: u64,
    requests: BTreeMap<u64, mpsc::UnboundedSender<RegionReply>>,
    is_closed: bool,
    /// Since when the node has been `unavailable` for every request.
    refuses_since: Option<Instant>,
}

/// A request that was sent.
pub(super) struct Sent {
    id: u64,
    connection: Arc<Connection>,
    replies: mpsc::UnboundedReceiver<RegionReply>,
}

impl Link {
    /// Sends a request, and waits for its one reply.
    pub(super) async fn ask(&self, request: RouteRequest, within: Duration) -> Result<RegionReply, Refusal> {
        self.exchange(RequestBody::Route(Box::new(request)), within).await
    }

    /// Connects, unless it is connected, and returns the version that both sides speak.
    pub(super) async fn connect(&self) -> Result<u16, Refusal> {
        Ok(self.connection().await?.version)
    }

    /// Checks that a node of the region answers.
    pub(super) async fn ping(&self) -> Result<(), Refusal> {
        self.exchange(RequestBody::Ping, CONNECT_TIMEOUT).await.map(drop)
    }

    /// What the region is like under a prefix.
    pub(super) async fn describe(&self, prefix: &Prefix, within: Duration) -> Result<Description, Refusal> {
        let connection = self.connection().await?;
        let mut sent = connection.send(RequestBody::Describe(prefix.clone()))?;
        match timeout(within, sent.next()).await.map_err(|_| unavailable("it did not answer in time"))?? {
            RegionReply::Described(description) => Ok(*description),
            _ => Err(unexpected_reply()),
        }
    }

    /// The routes of the region that name this one.
    pub(super) async fn routes(&self, within: Duration) -> Result<Memberships, Refusal> {
        let connection = self.connection().await?;
        match connection.send(RequestBody::Routes)?.only_reply(within).await? {
            RegionReply::Routes(routes) => Ok(routes),
            _ => Err(unexpected_reply()),
        }
    }

    async fn exchange(&self, body: RequestBody, within: Duration) -> Result<RegionReply, Refusal> {
        self.send(body).await?.only_reply(within).await
    }

    /// Sends a request that may have several replies.
    pub(super) async fn send(&self, body: RequestBody) -> Result<Sent, Refusal> {
        self.connection().await?.send(body)
    }

    async fn connection(&self) -> Result<Arc<Connection>, Refusal> {
        let mut dialled = self.dialled.lock().await;
        if let Some(connection) = &dialled.connection {
            let waiting = connection.waiting.lock();
            if !waiting.is_closed
                && waiting.refuses_since.is_none_or(|since| since.elapsed() < REFUSAL_TIMEOUT)
            {
                return Ok(Arc::clone(connection));
            }
        }
        dialled.connection = None;
        if let Some((_, refusal)) = dialled.failure.as_ref().filter(|(at, _)| at.elapsed() < CONNECT_BACKOFF)
        {
            return Err(refusal.clone());
        }
        let (began, mut refusal) = (Instant::now(), unavailable("it has no address"));
        for _ in &self.peer.addresses {
            dialled.turn = (dialled.turn + 1) % self.peer.addresses.len();
            let address = &self.peer.addresses[dialled.turn];
            match timeout(CONNECT_TIMEOUT, Box::pin(self.dial(address)))
                .await
                .unwrap_or_else(|_| Err("no answer".to_owned()))
            {
                Ok(connection) => return Ok(Arc::clone(dialled.connection.insert(connection))),
                Err(why) => refusal = unavailable(format!("cannot connect to {address}: {why}")),
            }
            if began.elapsed() >= CONNECT_TIMEOUT {
                break;
            }
        }
        dialled.failure = Some((Instant::now(), refusal.clone()));
        Err(refusal)
    }

    async fn dial(&self, address: &str) -> Result<Arc<Connection>, String> {
        let failed = |error: std::io::Error| {
            let why = hapax_tls::refusal_of(&error).map_or_else(|| error.to_string(), str::to_owned);
            if self.security.tls().is_none() || error.kind() != std::io::ErrorKind::InvalidData {
                return why;
            }
            let (here, there) = (&self.me.region, &self.name);
            format!(
                "{why}; check region.peers.{there}.cluster and regions/{there}.crt here, and those for {here} there"
            )
        };
        let stream = hapax_host::net::connect(address).await.map_err(failed)?;
        stream.set_nodelay(true).map_err(failed)?;
        let mut stream = match self.security.tls() {
            Some(tls) => tls.dial_region(self.peer.cluster.0, stream).await.map_err(failed)?,
            None => stream.into(),
        };
        let (mut out, mut decoder) = (BytesMut::new(), Decoder::new(limits::HANDSHAKE_BYTES));
        self.me.put(&mut out).map_err(|fault| fault.to_string())?;
        write_out(&mut stream, &out).await.map_err(failed)?;
        let frame =
            next_frame(&mut stream, &mut decoder).await.map_err(failed)?.ok_or("it closed the connection")?;
        if frame.kind == kind::ERROR {
            return Err(client::Error::take(&frame)
                .map_or_else(|fault| fault.to_string(), |error| error.refusal.text));
        }
        let hello = RegionHello::take(&frame).map_err(|_| "this is no region port")?;
        if hello.region != self.name || hello.cluster != self.peer.cluster {
            return Err(format!(
                "this is the region {:?} with the cluster id {}",
                hello.region, hello.cluster
            ));
        }
        let version = self.me.versions.agree(hello.versions).map_err(|refusal| refusal.text)?;
        if !self.security.accepts_region(stream.peer().as_ref()) {
            return Err("its certificate was revoked".to_owned());
        }
        decoder.set_limit(limits::PEER_FRAME_BYTES);
        Ok(Connection::start(stream, decoder, version, Arc::clone(&self.security)))
    }
}

impl Connection {
    fn start(stream: Stream, decoder: Decoder, version: u16, security: Arc<Security>) -> Arc<Self> {
        let (out, queue) = mpsc::unbounded_channel();
        let (tasks, waiting) = (StopOnDrop::default(), Arc::new(Mutex::new(Waiting::default())));
        let (peer, shared) = (stream.peer(), Arc::clone(&waiting));
        let (read, write) = tokio::io::split(stream);
        spawn_until(&tasks.0, async move {
            tokio::select! {
                _ended = read_replies(read, decoder, &shared) => {}
                _ended = write_requests(write, queue) => {}
                () = security.until_region_refused(peer) => {}
            }
            *shared.lock() = Waiting { is_closed: true, ..Waiting::default() };
        });
        Arc::new(Self { version, out, waiting, _tasks: tasks })
    }

    fn send(self: Arc<Self>, body: RequestBody) -> Result<Sent, Refusal> {
        let (sender, replies) = mpsc::unbounded_channel();
        let id = {
            let mut waiting = self.waiting.lock();
            if waiting.is_closed {
                return Err(unavailable("the connection has just ended"));
            }
            waiting.last_id += 1;
            let id = waiting.last_id;
            waiting.requests.insert(id, sender);
            id
        };
        let sent = Sent { id, connection: self, replies };
        sent.write(body).map(|()| sent)
    }
}

async fn read_replies(
    mut read: ReadHalf<Stream>,
    mut decoder: Decoder,
    waiting: &Mutex<Waiting>,
) -> Option<()> {
    loop {
        let frame = timeout(SILENCE_TIMEOUT, next_frame(&mut read, &mut decoder)).await.ok()?.ok()??;
        let RegionResponse { id, reply } = RegionResponse::take(&frame).ok()?;
        if let Some(request) = waiting.lock().requests.get(&id) {
            let _gone = request.send(reply);
        }
    }
}

async fn write_requests(
    mut write: WriteHalf<Stream>,
    mut queue: mpsc::UnboundedReceiver<BytesMut>,
) -> Option<()> {
    let mut pings = tokio::time::interval(PING_INTERVAL);
    loop {
        let mut out = BytesMut::new();
        tokio::select! {
            biased;
            _due = pings.tick() => RegionRequest { id: 0, body: RequestBody::Ping }.put(&mut out).ok()?,
            bytes = queue.recv() => out = bytes?,
        }
        while let Ok(more) = queue.try_recv() {
            out.extend_from_slice(&more);
        }
        write_out(&mut write, &out).await.ok()?;
    }
}

impl Sent {
    /// Sends a further message under the id of this request.
    pub(super) fn write(&self, body: RequestBody) -> Result<(), Refusal> {
        let mut out = BytesMut::new();
        RegionRequest { id: self.id, body }.put(&mut out).map_err(|fault| fault.refusal())?;
        self.connection.out.send(out).map_err(|_| unavailable("the connection has just ended"))
    }

    async fn only_reply(mut self, within: Duration) -> Result<RegionReply, Refusal> {
        let late = || Err(Refusal::indefinite(ErrorCode::Deadline, "it did not answer in time"));
        let reply = timeout(within, self.next()).await.unwrap_or_else(|_| late());
        self.note_use(
            !matches!(&reply, Err(it) if matches!(it.code, ErrorCode::Unavailable | ErrorCode::Deadline)),
        );
        reply
    }

    /// The next reply.
    pub(super) async fn next(&mut self) -> Result<RegionReply, Refusal> {
        match self.replies.recv().await {
            Some(RegionReply::Refused(refusal)) => Err(Refusal { hint: None, ..refusal }),
            Some(reply) => Ok(reply),
            None => Err(Refusal {
                text: "the connection broke before it answered".to_owned(),
                ..unexpected_reply()
            }),
        }
    }

    /// Notes whether the node was of use. One that is cut off from its own cluster answers, but refuses everything.
    pub(super) fn note_use(&self, is_useful: bool) {
        let since = &mut self.connection.waiting.lock().refuses_since;
        *since = (!is_useful).then(|| since.unwrap_or_else(Instant::now));
    }
}

impl Drop for Sent {
    fn drop(&mut self) {
        self.connection.waiting.lock().requests.remove(&self.id);
    }
}
