//! The region port: accepts nodes of other regions, and takes each request to the leader that answers it.
//!
//! Contract: a node is accepted only under the name and the cluster id that the configuration has for its region, and with
//! security only by a certificate of that cluster. Every request is checked against the region's `tenants`, and each forwarded
//! call against this cluster's access table too.

use super::leaders::TASK_TIMEOUT;
use super::link::{CONNECT_TIMEOUT, SILENCE_TIMEOUT, hello};
use super::local::LocalRegion;
use super::refusals::{unavailable, unexpected_reply};
use super::spawn::spawn_until;
use super::tasks::changes::CHANGE_TIMEOUT;
use bytes::BytesMut;
use hapax_core::{Answer, ErrorCode, META_SHARD, Refusal, TraceParent};
use hapax_host::listener::arrivals::Arrivals;
use hapax_host::listener::next_connection;
use hapax_host::net::{TcpListener, TcpStream};
use hapax_raft::base::call::{Call, Caller, Origin, ReplySink};
use hapax_raft::base::security::{Denied, Stream};
use hapax_raft::transport::connection::{next_frame, refuse, write_out};
use hapax_wire::peer::routes::{FeedPull, RoutesReply, Task};
use hapax_wire::region::{
    RegionAsk, RegionCall, RegionHello, RegionReply, RegionRequest, RegionResponse, RequestBody, RouteRequest,
};
use hapax_wire::{Decoder, Message, limits};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::io::{ReadHalf, WriteHalf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::timeout;

/// The requests of one connection that may be unanswered: a pull for each shard of each route would be far more, but waits.
const REQUESTS_MAX: usize = 16_384;
/// The answers in one reply: with the largest results, they still fit a frame.
const ANSWERS_MAX: usize = 16;

/// Serves the port until the node stops.
pub(super) async fn accept(local: Arc<LocalRegion>, listener: TcpListener) {
    let limits = local.context().config.limits.region_port;
    let slots = Arc::new(Semaphore::new(limits.connections));
    let mut arrivals = Arrivals::new(limits.arrivals);
    while let Some((stream, from)) = next_connection(&listener, "region", local.stop.raised()).await {
        let arrival = arrivals.take().await;
        let node = Arc::clone(&local);
        let slots = Arc::clone(&slots);
        spawn_until(&local.stop, async move {
            let admitted =
                async { timeout(CONNECT_TIMEOUT, Box::pin(admit(&node, stream, from))).await.ok()? };
            if let (Some((stream, decoder, region)), Ok(_slot)) =
                (arrival.admit(from.ip(), admitted).await, slots.try_acquire())
            {
                serve(node, (stream, decoder), region, from).await;
            }
        });
    }
}

/// Both handshakes; returns the name of the region.
async fn admit(
    local: &LocalRegion,
    stream: TcpStream,
    from: SocketAddr,
) -> Option<(Stream, Decoder, String)> {
    let (security, me) = (&local.context().config.security, hello(local.context()));
    let deny = |refusal: &Refusal| {
        tracing::warn!(%from, why = refusal.text, "refused a connection to the region port");
        security.denied(&Denied {
            client: "",
            certificate: None,
            from: Some(from),
            port: None,
            ask: None,
            refusal,
        });
    };
    stream.set_nodelay(true).ok()?;
    let mut stream = match security.tls() {
        Some(tls) => {
            let accepted = tls.accept_region(stream).await;
            // A probe of the port only connects.
            let is_refusal = |error: &&std::io::Error| error.kind() == std::io::ErrorKind::InvalidData;
            if let Some(error) = accepted.as_ref().err().filter(is_refusal) {
                deny(&Refusal::definite(ErrorCode::Unauthenticated, error.to_string()));
            }
            accepted.ok()?
        }
        None => stream.into(),
    };
    let mut decoder = Decoder::new(limits::HANDSHAKE_BYTES);
    let frame = next_frame(&mut stream, &mut decoder).await.ok()??;
    let checked = RegionHello::take(&frame)
        .map_err(|_| Refusal::definite(ErrorCode::Invalid, "this is the port for other regions"))
        .and_then(|other| check(local, &stream, (&me, &other)).map(|()| other.region));
    let region = match checked {
        Ok(region) => region,
        Err(refusal) => {
            deny(&refusal);
            refuse(&mut stream, refusal).await;
            return None;
        }
    };
    let mut out = BytesMut::new();
    me.put(&mut out).ok()?;
    write_out(&mut stream, &out).await.ok()?;
    decoder.set_limit(limits::PEER_FRAME_BYTES);
    Some((stream, decoder, region))
}

fn check(
    local: &LocalRegion,
    stream: &Stream,
    (me, other): (&RegionHello, &RegionHello),
) -> Result<(), Refusal> {
    let (own, name, peer) = (&me.region, &other.region, stream.peer());
    let is_known = local
        .config()
        .and_then(|config| config.peers.get(name))
        .is_some_and(|it| it.cluster == other.cluster);
    if !is_known {
        let why =
            format!("region.peers of {own} has no region {name:?} with the cluster id {}", other.cluster);
        return Err(Refusal::definite(ErrorCode::WrongCluster, why));
    }
    let is_its_own = peer.as_ref().is_none_or(|peer| peer.identity.cluster == other.cluster.0);
    if !is_its_own || !local.context().config.security.accepts_region(peer.as_ref()) {
        return Err(Refusal::definite(
            ErrorCode::Unauthenticated,
            "the certificate is of another region, or was revoked",
        ));
    }
    me.versions.agree(other.versions).map(drop)
}

/// One connection of another region.
struct Guest {
    local: Arc<LocalRegion>,
    region: String,
    origin: Origin,
    responses: mpsc::UnboundedSender<RegionResponse>,
    requests: Arc<Semaphore>,
    /// The callers of its forwarded calls, by request. They are gone once it is.
    callers: BTreeMap<u64, Weak<Caller>>,
    is_open: Arc<AtomicBool>,
}

async fn serve(
    local: Arc<LocalRegion>,
    (stream, decoder): (Stream, Decoder),
    region: String,
    from: SocketAddr,
) {
    let (security, peer) = (Arc::clone(&local.context().config.security), stream.peer());
    let origin = Origin { from: Some(from), certificate: peer.as_ref().map(|peer| peer.digest) };
    let (responses, queue) = mpsc::unbounded_channel();
    let (requests, is_open) = (Arc::new(Semaphore::new(REQUESTS_MAX)), Arc::new(AtomicBool::new(true)));
    let mut guest = Guest { local, region, origin, responses, requests, callers: BTreeMap::new(), is_open };
    let (read, write) = tokio::io::split(stream);
    tokio::select! {
        _ended = guest.read(read, decoder) => {}
        _ended = write_responses(write, queue) => {}
        () = security.until_region_refused(peer) => {}
    }
    guest.is_open.store(false, Ordering::Release);
    guest.callers.values().filter_map(Weak::upgrade).for_each(|caller| caller.close());
}

async fn write_responses(
    mut write: WriteHalf<Stream>,
    mut queue: mpsc::UnboundedReceiver<RegionResponse>,
) -> Option<()> {
    let mut out = BytesMut::new();
    loop {
        queue.recv().await?.put(&mut out).ok()?;
        if queue.is_empty() || out.len() > limits::CLIENT_FRAME_BYTES {
            timeout(SILENCE_TIMEOUT, write_out(&mut write, &out.split())).await.ok()?.ok()?;
        }
    }
}

impl Guest {
    async fn read(&mut self, mut read: ReadHalf<Stream>, mut decoder: Decoder) -> Option<()> {
        loop {
            let frame =
                timeout(2 * SILENCE_TIMEOUT, next_frame(&mut read, &mut decoder)).await.ok()?.ok()??;
            let RegionRequest { id, body } = RegionRequest::take(&frame).ok()?;
            let reply = match body {
                RequestBody::Ping => {
                    self.callers.retain(|_, caller| caller.strong_count() > 0);
                    Some(RegionReply::Done)
                }
                RequestBody::Cancel(calls) => {
                    let caller = self.callers.get(&id).and_then(Weak::upgrade);
                    caller
                        .iter()
                        .for_each(|caller| calls.iter().for_each(|call| caller.cancel(u64::from(*call))));
                    None
                }
                RequestBody::Route(request) => self.take(id, *request).err().map(RegionReply::Refused),
                RequestBody::Routes => self.list_routes(id).err().map(RegionReply::Refused),
                RequestBody::Describe(prefix) => {
                    let described = self
                        .local
                        .peer(&self.region, &prefix)
                        .map(|_| Box::new(self.local.describe(&prefix)));
                    Some(described.map_or_else(RegionReply::Refused, RegionReply::Described))
                }
            };
            if let Some(reply) = reply {
                self.responses.send(RegionResponse { id, reply }).ok()?;
            }
        }
    }

    /// Begins to answer a request.
    fn take(&mut self, id: u64, request: RouteRequest) -> Result<(), Refusal> {
        let (local, from) = (Arc::clone(&self.local), self.region.clone());
        local.peer(&from, &request.prefix)?;
        let slot = self.slot()?;
        let table = local.context().routes.applied.table();
        let known = table.as_ref().and_then(|table| table.by_id(request.route));
        let is_news = known.is_some_and(|known| known.generation < request.generation);
        let RouteRequest { route, prefix, generation, ask } = request;
        let of_route = |ask| {
            Task::Region((from.clone(), RouteRequest { route, prefix: prefix.clone(), generation, ask }))
        };
        if is_news && matches!(ask, RegionAsk::Pull(_) | RegionAsk::Calls(_)) {
            let told = local.ask(META_SHARD, of_route(RegionAsk::Calls(Vec::new())), TASK_TIMEOUT);
            spawn_until(&local.stop, async move { drop(told.await) });
        }
        let (shard, task, within) = match ask {
            RegionAsk::Calls(calls) => {
                let is_stranger = |it: &hapax_core::regions::ShardRoute| {
                    it.route.region(it.side.other()) != from || it.route.prefix != prefix
                };
                if is_news || known.is_none_or(is_stranger) {
                    return Err(unavailable(format!("the region is not the home of the route {prefix}")));
                }
                return self.submit(id, &prefix, calls, slot);
            }
            RegionAsk::Pull(pull) if pull.shard < local.context().map.now().shards() => {
                let (shard, prefix) = (pull.shard, prefix.clone());
                (
                    shard,
                    Task::Pull(FeedPull { from: from.clone(), route, prefix, generation, pull }),
                    TASK_TIMEOUT,
                )
            }
            RegionAsk::Pull(_) => {
                return Err(Refusal::definite(ErrorCode::Invalid, "there is no such shard"));
            }
            ask => (META_SHARD, of_route(ask), CHANGE_TIMEOUT),
        };
        self.pass_on(id, (shard, task, within), slot);
        Ok(())
    }

    /// Begins to answer which routes name the region.
    fn list_routes(&self, id: u64) -> Result<(), Refusal> {
        self.pass_on(id, (META_SHARD, Task::RoutesOf(self.region.clone()), TASK_TIMEOUT), self.slot()?);
        Ok(())
    }

    fn slot(&self) -> Result<OwnedSemaphorePermit, Refusal> {
        let full = |_| Refusal::definite(ErrorCode::Overloaded, "the connection has too many requests");
        Arc::clone(&self.requests).try_acquire_owned().map_err(full)
    }

    /// Has the leader of a shard answer a request.
    fn pass_on(&self, id: u64, (shard, task, within): (u32, Task, Duration), slot: OwnedSemaphorePermit) {
        let (answered, responses) = (self.local.ask(shard, task, within), self.responses.clone());
        spawn_until(&self.local.stop, async move {
            let reply = match answered.await {
                Ok(RoutesReply::Region(reply)) => reply,
                Ok(RoutesReply::Batch(batch)) => RegionReply::Batch(batch),
                other => RegionReply::Refused(other.err().unwrap_or_else(unexpected_reply)),
            };
            let _gone = responses.send(RegionResponse { id, reply });
            drop(slot);
        });
    }

    /// Submits the calls of one frame of a client.
    fn submit(
        &mut self,
        id: u64,
        prefix: &hapax_core::regions::Prefix,
        calls: Vec<RegionCall>,
        slot: OwnedSemaphorePermit,
    ) -> Result<(), Refusal> {
        let Some(principal) = calls.first().map(|call| call.principal.clone()) else { return Ok(()) };
        let is_allowed = |call: &RegionCall| {
            call.principal == principal && call.request.ask.address().is_some_and(|it| prefix.covers(it))
        };
        if principal.is_cluster()
            || principal.is_protection()
            || calls.len() > limits::CALLS
            || !calls.iter().all(is_allowed)
        {
            return Err(Refusal::definite(ErrorCode::Forbidden, "a forwarded call is outside the route"));
        }
        let front = self.local.front.get().ok_or_else(unexpected_reply)?;
        let sink = Box::new(Answers { id, responses: self.responses.clone(), _slot: slot });
        let usage = self.local.context().config.security.usage(&principal);
        let caller = Caller::of_region(principal, (self.origin, usage), sink, Arc::clone(&self.is_open));
        self.callers.insert(id, Arc::downgrade(&caller));
        let call = |(id, RegionCall { deadline_ms, request, trace, .. })| Call {
            id,
            deadline_ms,
            frame: 0,
            request,
            trace: trace.as_deref().and_then(TraceParent::parse),
        };
        front.submit((0..).zip(calls).map(call).collect(), &caller);
        Ok(())
    }
}

/// Sends the answers to the calls of one request.
struct Answers {
    id: u64,
    responses: mpsc::UnboundedSender<RegionResponse>,
    _slot: OwnedSemaphorePermit,
}

impl ReplySink for Answers {
    fn deliver(&self, answers: Vec<(u64, Answer)>) {
        let mut answers =
            answers.into_iter().filter_map(|(id, answer)| Some((u32::try_from(id).ok()?, answer))).peekable();
        while answers.peek().is_some() {
            let reply = RegionReply::Answers(answers.by_ref().take(ANSWERS_MAX).collect());
            let _gone = self.responses.send(RegionResponse { id: self.id, reply });
        }
    }
}
