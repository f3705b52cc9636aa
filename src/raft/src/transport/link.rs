//! The link to one peer: a queue, a connection that is kept up, and requests matched to replies.
//!
//! A writer puts everything that is queued into one write; the heartbeats in it become one frame, and so do the
//! questions whether replicas still follow. A request fails at once if the link is down or its queue is full. When the
//! connection breaks, every unanswered request fails: no caller waits for a reply that cannot come.

use crate::base::security::Stream;
use crate::boot_record::BootRecords;
use crate::transport::boot_check::{GreetError, greet};
use crate::transport::bundle::{Bundle, Waiter};
use crate::transport::connection::{HandshakeError, Introduction, dial, next_frame, write_out};
use crate::transport::link_error::LinkError;
use crate::transport::whereabouts::Whereabouts;
use bytes::BytesMut;
use hapax_wire::Decoder;
use hapax_wire::ids::NodeId;
use hapax_wire::map::Map;
use hapax_wire::peer::{
    AppendOutcome, Beat, Beats, Channel, FollowsAsk, FollowsOf, ForwardCancel, ForwardReplies, MapReply,
    PeerBody, PeerFrame,
};
use hapax_wire::version::{Versions, format_of};
use parking_lot::{Mutex, RwLock};
use std::collections::HashMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;
use tokio::io::{ReadHalf, WriteHalf};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{sleep, timeout};

/// Maximum number of messages in one write.
const WRITE_MESSAGES_MAX: usize = 256;
/// Maximum size of one write, unless a single message is larger.
const WRITE_BYTES_MAX: usize = 1 << 20;
/// Requests that were given up are removed once per this many requests.
const REQUESTS_PER_SWEEP: u64 = 1024;
/// How long a peer may be silent before the connection counts as broken.
const PEER_SILENCE_TIMEOUT: Duration = Duration::from_secs(4);
/// How long one write may take before the connection counts as broken.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// Backoff between attempts to connect.
const CONNECT_BACKOFF: Duration = Duration::from_millis(20);
const CONNECT_BACKOFF_MAX: Duration = Duration::from_millis(500);

/// The map that this node follows; none before the first.
pub type SharedMap = Arc<RwLock<Option<Arc<Map>>>>;
/// The reply to a small request that shares its frame with those of other groups.
pub type SmallReply<R> = oneshot::Receiver<Result<R, LinkError>>;
/// The replies to forwarded calls; the channel closes when the link breaks.
pub type ForwardStream = mpsc::UnboundedReceiver<ForwardReplies>;
/// The number under which a forwarded message was sent; 0 until then.
pub type ForwardNumber = Arc<AtomicU64>;

enum Outgoing {
    Request {
        body: PeerBody,
        size: usize,
        reply: Waiting,
    },
    /// Callers of a forwarded message are gone.
    Cancel {
        number: ForwardNumber,
        ids: Vec<u64>,
        size: usize,
    },
    Beat {
        beat: Beat,
        reply: Waiter<AppendOutcome>,
    },
    Follows {
        asked: FollowsOf,
        reply: Waiter<bool>,
    },
}

/// The small requests of one write.
#[derive(Default)]
struct Small {
    beats: Bundle<Beat, AppendOutcome>,
    follows: Bundle<FollowsOf, bool>,
}

enum Waiting {
    One(oneshot::Sender<Result<PeerBody, LinkError>>),
    Forward { left: usize, replies: mpsc::UnboundedSender<ForwardReplies>, number: ForwardNumber },
    Beats(Bundle<Beat, AppendOutcome>),
    Follows(Bundle<FollowsOf, bool>),
}

impl Waiting {
    fn is_wanted(&self) -> bool {
        match self {
            Self::One(reply) => !reply.is_closed(),
            Self::Forward { replies, .. } => !replies.is_closed(),
            Self::Beats(beats) => beats.is_wanted(),
            Self::Follows(follows) => follows.is_wanted(),
        }
    }

    fn fail(self, error: &LinkError) {
        match self {
            Self::One(reply) => drop(reply.send(Err(error.clone()))),
            // The closed channel reports it.
            Self::Forward { .. } => {}
            Self::Beats(beats) => beats.fail(error),
            Self::Follows(follows) => follows.fail(error),
        }
    }
}

/// The link to one peer.
pub struct PeerLink {
    peer: NodeId,
    queue: mpsc::UnboundedSender<Outgoing>,
    queued_bytes: Arc<AtomicUsize>,
    queued_bytes_max: usize,
    up: Arc<AtomicBool>,
    refuses_version: Arc<AtomicBool>,
    addr: Arc<Mutex<String>>,
    version: Arc<AtomicU16>,
    breaks: watch::Receiver<()>,
    whereabouts: Arc<Whereabouts>,
}

impl PeerLink {
    /// A link, and the task that keeps it connected; the task ends when the link is dropped.
    pub fn new(
        peer: NodeId,
        (addr, configured): (String, Option<String>),
        me: Introduction,
        (boot_records, map): (Arc<BootRecords>, SharedMap),
        queued_bytes_max: usize,
        connect: Duration,
    ) -> (Arc<Self>, impl Future<Output = ()> + Send) {
        let (queue, outgoing) = mpsc::unbounded_channel();
        let queued_bytes = Arc::new(AtomicUsize::new(0));
        let up = Arc::new(AtomicBool::new(false));
        let refuses_version = Arc::new(AtomicBool::new(false));
        let reached_at = Arc::new(Mutex::new(addr.clone()));
        let version = Arc::new(AtomicU16::new(0));
        let (broke, breaks) = watch::channel(());
        let whereabouts = Arc::<Whereabouts>::default();
        let task = LinkTask {
            peer,
            addr,
            configured,
            reached_at: Arc::clone(&reached_at),
            me,
            boot_records,
            map,
            connect,
            up: Arc::clone(&up),
            refuses_version: Arc::clone(&refuses_version),
            version: Arc::clone(&version),
            queued_bytes: Arc::clone(&queued_bytes),
            broke,
            whereabouts: Arc::clone(&whereabouts),
        };
        let addr = reached_at;
        let link = Self {
            peer,
            queue,
            queued_bytes,
            queued_bytes_max,
            up,
            refuses_version,
            version,
            addr,
            breaks,
            whereabouts,
        };
        (Arc::new(link), task.run(outgoing))
    }

    /// The peer.
    #[must_use]
    pub fn peer(&self) -> NodeId {
        self.peer
    }

    /// The address where it was last reached; until then, the configured one.
    #[must_use]
    pub fn addr(&self) -> String {
        self.addr.lock().clone()
    }

    /// When it was last seen, and where else it may be.
    #[must_use]
    pub fn whereabouts(&self) -> &Whereabouts {
        &self.whereabouts
    }

    /// Whether there is a connection.
    #[must_use]
    pub fn is_up(&self) -> bool {
        self.up.load(Ordering::Acquire)
    }

    /// Whether the peer refused the last attempt to connect because the nodes have no protocol version in common.
    #[must_use]
    pub fn refuses_version(&self) -> bool {
        self.refuses_version.load(Ordering::Relaxed)
    }

    /// The newest command format that the peer supported when it last connected; `None` before the first time.
    #[must_use]
    pub fn format(&self) -> Option<u8> {
        let version = self.version.load(Ordering::Relaxed);
        (version > 0).then(|| format_of(version))
    }

    /// Whether the peer spoke this version of the protocol when it was last met.
    #[must_use]
    pub fn speaks(&self, version: u16) -> bool {
        self.version.load(Ordering::Relaxed) >= version
    }

    /// Changes whenever a connection has broken.
    #[must_use]
    pub fn breaks(&self) -> watch::Receiver<()> {
        self.breaks.clone()
    }

    /// Queues a request; the reply arrives on the returned channel.
    ///
    /// # Errors
    /// At once if the link is down or its queue is full: the peer did not receive the request.
    pub fn send(
        &self,
        body: impl Into<PeerBody>,
        size: usize,
    ) -> Result<oneshot::Receiver<Result<PeerBody, LinkError>>, LinkError> {
        let (reply, receiver) = oneshot::channel();
        self.queue(Outgoing::Request { body: body.into(), size, reply: Waiting::One(reply) }, size)?;
        Ok(receiver)
    }

    /// Sends a request and waits for its reply.
    ///
    /// # Errors
    /// [`LinkError`]; after a broken connection, a timeout or a confused reply, the peer may have acted.
    pub async fn ask(
        &self,
        body: impl Into<PeerBody>,
        size: usize,
        within: Duration,
    ) -> Result<PeerBody, LinkError> {
        let reply = self.send(body, size)?;
        match timeout(within, reply).await {
            Ok(Ok(Ok(PeerBody::Refused(refused)))) => Err(LinkError::Refused(refused.refusal.text)),
            Ok(Ok(result)) => result,
            Ok(Err(_)) => Err(LinkError::Broken),
            Err(_) => Err(LinkError::Timeout),
        }
    }

    /// Queues a heartbeat, which shares a frame with those of other groups.
    ///
    /// # Errors
    /// As [`PeerLink::send`].
    pub fn beat(&self, beat: Beat) -> Result<SmallReply<AppendOutcome>, LinkError> {
        let (reply, receiver) = oneshot::channel();
        self.queue(Outgoing::Beat { beat, reply }, SMALL_BYTES)?;
        Ok(receiver)
    }

    /// Queues the question whether a replica still follows a leader; it shares a frame with those of other groups.
    ///
    /// # Errors
    /// As [`PeerLink::send`].
    pub fn follows(&self, asked: FollowsOf) -> Result<SmallReply<bool>, LinkError> {
        let (reply, receiver) = oneshot::channel();
        self.queue(Outgoing::Follows { asked, reply }, SMALL_BYTES)?;
        Ok(receiver)
    }

    /// Queues calls for the peer to serve; answers arrive as they are ready.
    ///
    /// # Errors
    /// As [`PeerLink::send`].
    pub fn forward(
        &self,
        body: hapax_wire::peer::Forward,
        size: usize,
    ) -> Result<(ForwardStream, ForwardNumber), LinkError> {
        let (replies, receiver) = mpsc::unbounded_channel();
        let number = ForwardNumber::default();
        let reply = Waiting::Forward { left: body.calls.len(), replies, number: Arc::clone(&number) };
        self.queue(Outgoing::Request { body: body.into(), size, reply }, size)?;
        Ok((receiver, number))
    }

    /// Notifies the peer that callers of a forwarded message are gone. If the message did not get through, or the
    /// connection has broken since, there is nothing to cancel.
    pub fn cancel_forward(&self, number: &ForwardNumber, ids: Vec<u64>) {
        let size = SMALL_BYTES + 8 * ids.len();
        let _nothing_to_cancel = self.queue(Outgoing::Cancel { number: Arc::clone(number), ids, size }, size);
    }

    fn queue(&self, outgoing: Outgoing, size: usize) -> Result<(), LinkError> {
        if !self.is_up() {
            return Err(LinkError::Down);
        }
        if self.queued_bytes.fetch_add(size, Ordering::AcqRel) + size > self.queued_bytes_max {
            self.queued_bytes.fetch_sub(size, Ordering::AcqRel);
            return Err(LinkError::Full);
        }
        self.queue.send(outgoing).map_err(|_| LinkError::Down)
    }
}

/// The reason why there is no connection yet.
#[derive(Debug, thiserror::Error)]
enum ConnectError {
    #[error(transparent)]
    Handshake(#[from] HandshakeError),
    #[error(transparent)]
    Greet(#[from] GreetError),
}

impl ConnectError {
    fn is_version(&self) -> bool {
        matches!(self, Self::Handshake(HandshakeError::Refused(it)) if it.code == hapax_core::ErrorCode::Version)
    }
}

/// The size of a small request in the queue, bytes.
const SMALL_BYTES: usize = 96;

type WaitingMap = Arc<Mutex<HashMap<u64, Waiting>>>;

/// Keeps one link connected.
struct LinkTask {
    peer: NodeId,
    addr: String,
    /// The address in this node's configuration, if the map has another one.
    configured: Option<String>,
    reached_at: Arc<Mutex<String>>,
    me: Introduction,
    boot_records: Arc<BootRecords>,
    map: SharedMap,
    connect: Duration,
    up: Arc<AtomicBool>,
    refuses_version: Arc<AtomicBool>,
    /// The version spoken on the last connection; 0 before the first.
    version: Arc<AtomicU16>,
    queued_bytes: Arc<AtomicUsize>,
    broke: watch::Sender<()>,
    whereabouts: Arc<Whereabouts>,
}

impl LinkTask {
    async fn run(self, mut outgoing: mpsc::UnboundedReceiver<Outgoing>) {
        let (mut pause, mut unreached) = (CONNECT_BACKOFF, String::new());
        // Continues from connection to connection, so that a number never identifies two messages.
        let mut rpc = 0;
        for attempt in 0usize.. {
            let addr = self.addr(attempt);
            tokio::select! {
                connected = self.connect(&addr) => match connected {
                    Ok((stream, decoder, record_id)) => {
                        pause = CONNECT_BACKOFF;
                        unreached.clear();
                        tracing::info!(peer = %self.peer, addr, "connected");
                        *self.reached_at.lock() = addr;
                        self.refuses_version.store(false, Ordering::Relaxed);
                        self.boot_records.set_connected(self.peer, Some(record_id));
                        let served = self.serve(stream, decoder, &mut outgoing, &mut rpc).await;
                        self.boot_records.set_connected(self.peer, None);
                        if served.is_none() { return }
                    }
                    Err(error) => {
                        // Each reason is logged once: a node that is down stays so for a while.
                        let why = error.to_string();
                        if matches!(error, ConnectError::Handshake(HandshakeError::WrongNode { .. })) {
                            pause = CONNECT_BACKOFF_MAX;
                        }
                        self.refuses_version.store(error.is_version(), Ordering::Relaxed);
                        if why != unreached {
                            tracing::info!(peer = %self.peer, addr, why, "could not connect");
                            unreached = why;
                        }
                    }
                },
                // While the link is down, only messages that were queued just before it broke are here.
                message = outgoing.recv() => match message {
                    None => return,
                    Some(message) => self.fail(message, &LinkError::Down),
                },
            }
            let wait = sleep(pause);
            pause = (pause * 2).min(CONNECT_BACKOFF_MAX);
            tokio::pin!(wait);
            loop {
                tokio::select! {
                    () = &mut wait => break,
                    message = outgoing.recv() => match message {
                        None => return,
                        Some(message) => self.fail(message, &LinkError::Down),
                    },
                }
            }
        }
    }

    /// The address to dial: in turn the one that the peer has moved to, the map's, the configured one, and the one that
    /// was suggested. When all nodes move at once, only their configurations know.
    fn addr(&self, attempt: usize) -> String {
        let moved = self.boot_records.moved(self.peer).map(|moved| moved.peer);
        let mut known: Vec<String> =
            moved.into_iter().chain([self.addr.clone()]).chain(self.configured.clone()).collect();
        known.extend(self.whereabouts.suggested().filter(|addr| !known.contains(addr)));
        known.swap_remove(attempt % known.len())
    }

    /// A connection to the peer that is ready for requests, and the id of the peer's boot record.
    async fn connect(&self, addr: &str) -> Result<(Stream, Decoder, u64), ConnectError> {
        let dialled = dial(addr, &self.me, Channel::Control, self.connect).await;
        let (mut stream, mut decoder, welcome) =
            dialled.inspect_err(|_| self.boot_records.set_unreachable(self.peer))?;
        let found = NodeId::from_u64(welcome.node);
        if found != self.peer {
            self.boot_records.set_unreachable(self.peer);
            self.send_map(&mut stream).await;
            return Err(HandshakeError::WrongNode { expected: self.peer, found }.into());
        }
        // A link can outlive its peer's membership. What a removed node knows must not stop a cluster that was recovered without it.
        if self.map.read().as_ref().is_some_and(|map| map.node(self.peer).is_none()) {
            self.send_map(&mut stream).await;
            return Err(GreetError::Refused("it was removed from the cluster".to_owned()).into());
        }
        let spoken = self.me.versions.at_level(self.map.read().as_ref().map(|map| map.level));
        spoken
            .agree(Versions { min: welcome.version, max: welcome.version })
            .map_err(HandshakeError::Stranger)?;
        let greeted =
            timeout(self.connect, greet(&self.boot_records, self.peer, &mut stream, &mut decoder)).await;
        match greeted {
            Ok(Err(GreetError::Displaced)) => self.boot_records.set_displaced(self.peer, true),
            // The peer has accepted this process, whatever this one makes of the peer.
            Ok(Ok(_) | Err(GreetError::Taken | GreetError::Lacks)) => {
                self.boot_records.set_displaced(self.peer, false)
            }
            Ok(Err(_)) | Err(_) => self.boot_records.set_unreachable(self.peer),
        }
        let record_id = greeted.map_err(|_| HandshakeError::Timeout)??;
        // The peer's own map may be so old that it has no link to this node.
        if self.map.read().as_ref().is_some_and(|map| map.version > 1) {
            self.send_map(&mut stream).await;
        }
        self.version.store(welcome.version, Ordering::Relaxed);
        Ok((stream, decoder, record_id))
    }

    /// Sends the map unasked. A node that answers instead of the expected one may have lost its disk, and be about to found
    /// a second cluster. A process that may be a copy sends nothing: its map may never have been published.
    async fn send_map(&self, stream: &mut Stream) {
        if self.boot_records.may_be_copy() {
            return;
        }
        let map = self.map.read().as_ref().and_then(|map| map.to_bytes().ok());
        let Some(map) = map else { return };
        let mut out = BytesMut::new();
        let body = MapReply { map: Some(map.into()) }.into();
        if (PeerFrame { rpc: 0, body }).put(&mut out).is_ok() {
            // The next attempt to connect sends it again.
            let _best_effort = timeout(self.connect, write_out(stream, &out)).await;
        }
    }

    fn fail(&self, message: Outgoing, error: &LinkError) {
        match message {
            Outgoing::Request { size, reply, .. } => {
                self.queued_bytes.fetch_sub(size, Ordering::AcqRel);
                reply.fail(error);
            }
            Outgoing::Cancel { size, .. } => drop(self.queued_bytes.fetch_sub(size, Ordering::AcqRel)),
            Outgoing::Beat { reply, .. } => {
                self.queued_bytes.fetch_sub(SMALL_BYTES, Ordering::AcqRel);
                let _caller_gone = reply.send(Err(error.clone()));
            }
            Outgoing::Follows { reply, .. } => {
                self.queued_bytes.fetch_sub(SMALL_BYTES, Ordering::AcqRel);
                let _caller_gone = reply.send(Err(error.clone()));
            }
        }
    }

    /// Serves one connection until it breaks; `None` if the link itself is gone.
    async fn serve(
        &self,
        stream: Stream,
        decoder: Decoder,
        outgoing: &mut mpsc::UnboundedReceiver<Outgoing>,
        rpc: &mut u64,
    ) -> Option<()> {
        let waiting: WaitingMap = Arc::default();
        let peer = stream.peer();
        let (read, write) = tokio::io::split(stream);
        self.up.store(true, Ordering::Release);
        let mut refused = self.boot_records.refused();
        let ended = tokio::select! {
            () = self.me.security.until_refused(peer) => Some(Err(io::ErrorKind::PermissionDenied.into())),
            result = self.read_replies(read, decoder, &waiting) => Some(result),
            result = self.write_requests(write, outgoing, &waiting, rpc) => result,
            // This node must not send anything more: see `boot_records`.
            () = refused.wait() => None,
        };
        self.whereabouts.note_seen();
        self.up.store(false, Ordering::Release);
        self.broke.send_replace(());
        for (_, reply) in waiting.lock().drain() {
            reply.fail(&LinkError::Broken);
        }
        let result = ended?;
        tracing::info!(peer = %self.peer, error = ?result.err().map(|error| error.to_string()), "disconnected");
        Some(())
    }

    /// Writes what is queued; `None` if the link itself is gone.
    async fn write_requests(
        &self,
        mut write: WriteHalf<Stream>,
        outgoing: &mut mpsc::UnboundedReceiver<Outgoing>,
        waiting: &WaitingMap,
        rpc: &mut u64,
    ) -> Option<io::Result<()>> {
        let mut out = BytesMut::new();
        loop {
            let first = outgoing.recv().await?;
            let mut small = Small::default();
            self.encode(first, rpc, &mut out, &mut small, waiting);
            // Let other tasks that are ready queue their messages first: one write for all of them.
            tokio::task::yield_now().await;
            for _ in 0..WRITE_MESSAGES_MAX {
                if out.len() >= WRITE_BYTES_MAX {
                    break;
                }
                let Ok(next) = outgoing.try_recv() else { break };
                self.encode(next, rpc, &mut out, &mut small, waiting);
            }
            encode_small(rpc, &mut out, small, waiting);
            match timeout(WRITE_TIMEOUT, write_out(&mut write, &out)).await {
                Ok(Ok(())) => out.clear(),
                Ok(Err(error)) => return Some(Err(error)),
                Err(_) => return Some(Err(io::ErrorKind::TimedOut.into())),
            }
            // Do not keep the buffer of a burst.
            if out.capacity() > 4 * WRITE_BYTES_MAX {
                out = BytesMut::new();
            }
        }
    }

    fn encode(
        &self,
        message: Outgoing,
        rpc: &mut u64,
        out: &mut BytesMut,
        small: &mut Small,
        waiting: &WaitingMap,
    ) {
        match message {
            Outgoing::Beat { beat, reply } => {
                self.queued_bytes.fetch_sub(SMALL_BYTES, Ordering::AcqRel);
                small.beats.push(beat, reply);
            }
            Outgoing::Follows { asked, reply } => {
                self.queued_bytes.fetch_sub(SMALL_BYTES, Ordering::AcqRel);
                small.follows.push(asked, reply);
            }
            Outgoing::Cancel { number, ids, size } => {
                self.queued_bytes.fetch_sub(size, Ordering::AcqRel);
                let frame =
                    PeerFrame { rpc: number.load(Ordering::Relaxed), body: ForwardCancel { ids }.into() };
                if let Err(fault) = frame.put(out) {
                    tracing::error!(%fault, "could not encode a cancellation");
                }
            }
            Outgoing::Request { body, size, reply } => {
                self.queued_bytes.fetch_sub(size, Ordering::AcqRel);
                *rpc += 1;
                if let Waiting::Forward { number, .. } = &reply {
                    number.store(*rpc, Ordering::Relaxed);
                }
                match (PeerFrame { rpc: *rpc, body }).put(out) {
                    Ok(()) => insert(waiting, *rpc, reply),
                    Err(fault) => reply.fail(&LinkError::TooLarge(fault.to_string())),
                }
            }
        }
    }

    async fn read_replies(
        &self,
        mut read: ReadHalf<Stream>,
        mut decoder: Decoder,
        waiting: &WaitingMap,
    ) -> io::Result<()> {
        loop {
            // Every peer is asked for its clock each second: one that sends nothing at all is unreachable. A new
            // connection gets through long before the old one's retransmissions do.
            let frame = timeout(PEER_SILENCE_TIMEOUT, next_frame(&mut read, &mut decoder)).await;
            let Some(frame) = frame.map_err(|_| io::ErrorKind::TimedOut)?? else { return Ok(()) };
            let reply = match PeerFrame::take(&frame) {
                Ok(reply) => reply,
                Err(fault) => return Err(io::Error::new(io::ErrorKind::InvalidData, fault.to_string())),
            };
            let mut waiting = waiting.lock();
            // A late reply to a request that was given up is dropped.
            let Some(request) = waiting.remove(&reply.rpc) else { continue };
            if let Some(rest) = self.deliver(request, reply.body) {
                waiting.insert(reply.rpc, rest);
            }
        }
    }

    /// Delivers a reply to its caller; returns what is still to come.
    fn deliver(&self, request: Waiting, body: PeerBody) -> Option<Waiting> {
        match (request, body) {
            (Waiting::One(sender), body) => drop(sender.send(Ok(body))),
            (Waiting::Beats(beats), PeerBody::BeatReplies(body)) => {
                let replies = body.replies.iter().map(|reply| ((reply.shard, reply.to), reply.outcome));
                let left = beats.answer(replies, |beat| (beat.shard, beat.to));
                return (!left.is_empty()).then_some(Waiting::Beats(left));
            }
            (Waiting::Follows(asked), PeerBody::FollowsReply(body)) => {
                let replies =
                    body.groups.iter().map(|replica| ((replica.shard, replica.to), replica.follows));
                asked.answer(replies, |asked| (asked.shard, asked.to)).fail(&LinkError::Confused);
            }
            (Waiting::Forward { left, replies, number }, PeerBody::ForwardReplies(body)) => {
                let left = left.saturating_sub(body.answers.len());
                let still_wanted = replies.send(body).is_ok();
                return (left > 0 && still_wanted).then_some(Waiting::Forward { left, replies, number });
            }
            (other, _) => other.fail(&LinkError::Confused),
        }
        None
    }
}

/// Registers a request that waits for its reply. Requests that were given up are removed by the next sweep, so a peer
/// that never replies costs no more than one sweep's worth.
fn insert(waiting: &WaitingMap, rpc: u64, reply: Waiting) {
    let mut waiting = waiting.lock();
    waiting.insert(rpc, reply);
    if rpc.is_multiple_of(REQUESTS_PER_SWEEP) {
        waiting.retain(|_, reply| reply.is_wanted());
    }
}

fn encode_small(rpc: &mut u64, out: &mut BytesMut, small: Small, waiting: &WaitingMap) {
    let Small { beats, follows } = small;
    let beats = (!beats.is_empty())
        .then(|| (PeerBody::from(Beats { beats: beats.requests() }), Waiting::Beats(beats)));
    let follows = (!follows.is_empty())
        .then(|| (PeerBody::from(FollowsAsk { groups: follows.requests() }), Waiting::Follows(follows)));
    for (body, reply) in beats.into_iter().chain(follows) {
        *rpc += 1;
        match (PeerFrame { rpc: *rpc, body }).put(out) {
            Ok(()) => insert(waiting, *rpc, reply),
            Err(fault) => reply.fail(&LinkError::TooLarge(fault.to_string())),
        }
    }
}
