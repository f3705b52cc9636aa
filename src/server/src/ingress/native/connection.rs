//! One client connection: its reader, its start and its end.

use super::handshake::{self, Accepted, NoHandshake};
use super::outbox::{End, Item, Outbox, Sink};
use super::{Phase, Shared, writer};
use crate::security::Identified;
use crate::service::{MapChange, Service, Watches};
use crate::telemetry::inspect;
use hapax_client::throttle;
use hapax_cluster::backup::export::Export;
use hapax_core::{Answer, ErrorCode, Refusal};
use hapax_host::listener::arrivals::Arrival;
use hapax_host::net::TcpStream;
use hapax_raft::base::call::{Call, Caller, Origin};
use hapax_raft::base::client_usage::{Usage, Used};
use hapax_raft::base::security::{Denied, Security, Stream};
use hapax_raft::shard::serve::scheduler::refusals;
use hapax_tls::Port;
use hapax_wire::client::admin::{AdminAsk, AdminRequest};
use hapax_wire::client::init::{InitAsk, InitReply, InitRequest};
use hapax_wire::client::{CHANGES, Calls, InspectAsk, ToServer};
use hapax_wire::map::Change;
use hapax_wire::version::Addition;
use hapax_wire::{Decoder, limits};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::Instant;

/// The idle timeout: a connection without a frame and without a call in flight for this long is closed.
const CONNECTION_IDLE_TIMEOUT: Duration = Duration::from_secs(900);
/// Requests for the map that one connection may have in flight.
const MAP_REQUESTS_MAX: usize = 16;
/// Requests of an archive's follower that one connection may have in flight.
const ARCHIVE_REQUESTS_MAX: usize = 32;
/// How long the next part of an export may wait for its client's rate limit, and the pause between two checks.
const EXPORT_PART_TIMEOUT: Duration = Duration::from_secs(5);
const EXPORT_PART_BACKOFF: Duration = Duration::from_millis(20);

/// The slots of a connection, held until it ends.
struct ConnectionPermits {
    _of_the_node: OwnedSemaphorePermit,
    _of_the_client: Option<Used>,
}

/// A connection whose client was accepted.
struct Opened {
    stream: Stream,
    origin: Origin,
    accepted: Accepted<ConnectionPermits>,
}

/// Serves the connection until it ends.
pub(super) async fn run<S: Service>(
    (stream, from, arrival): (TcpStream, SocketAddr, Arrival),
    shared: &Arc<Shared<S>>,
    phases: watch::Receiver<Phase>,
) {
    let opened = arrival.admit(from.ip(), Box::pin(greet(stream, from, shared))).await;
    let Some(Opened { stream, origin, accepted }) = opened else { return };
    let Accepted { decoder, name, version, caller, slot: _slot } = accepted;
    tracing::debug!(client = name.escape_debug().to_string(), "a client connected");
    let security = &shared.settings.security;
    let usage = security.usage(&caller.principal);
    let outbox = Outbox::new(shared.settings.reply_bytes_per_connection, &shared.waiting, usage.as_ref());
    let half_sent = usage.as_ref().map(Usage::bytes);
    let principal = caller.principal.clone();
    let distrusted = caller.until_distrusted(Arc::clone(security));
    let open = Arc::new(AtomicBool::new(true));
    let caller = Caller::known(principal, (origin, usage), Box::new(sink(&outbox, shared, version)), open);
    let (mut reading, writing) = tokio::io::split(stream);
    let mut reader = Reader {
        shared,
        decoder,
        version,
        caller: Arc::clone(&caller),
        outbox: Arc::clone(&outbox),
        half_sent,
        export: Arc::default(),
        watches: Arc::default(),
        map_asks: Arc::new(Semaphore::new(MAP_REQUESTS_MAX)),
        archive_asks: Arc::new(Semaphore::new(ARCHIVE_REQUESTS_MAX)),
        is_archive_audited: Arc::default(),
    };
    let write = writer::run(writing, &outbox, shared.service.as_ref());
    tokio::pin!(write);
    let end = tokio::select! {
        end = reader.run(&mut reading, phases) => Some(end),
        refusal = distrusted => Some(End::Refused(refusal)),
        // The writer failed, or has already sent the outbox's end to the client.
        () = &mut write => None,
    };
    caller.close();
    shared.in_flight.fetch_sub(outbox.forget(), Ordering::AcqRel);
    let discard = handshake::discard_for_a_while(&mut reading);
    match end {
        Some(end) => {
            if let End::Refused(refusal) = &end {
                shared.metrics.closed(refusal.code.name());
            }
            outbox.end(end);
            tokio::join!(write, discard);
        }
        None => {
            shared.metrics.closed(ErrorCode::Overloaded.name());
            discard.await;
        }
    }
}

/// Does the handshake; `None` if the client disconnects, or was refused.
async fn greet<S: Service>(stream: TcpStream, from: SocketAddr, shared: &Shared<S>) -> Option<Opened> {
    // Replies must be sent without delay; if this fails, so will the next read.
    let _broken = stream.set_nodelay(true);
    let mut stream = encrypted(stream, from, shared).await?;
    let peer = stream.peer().map(Arc::new);
    let origin = Origin { from: Some(from), certificate: peer.as_ref().map(|peer| peer.digest) };
    let table_version = || shared.service.table().version;
    let enter = |caller: &Identified| enter(shared, caller);
    let accepted =
        handshake::greet(&mut stream, (Some(from), peer.as_ref()), &shared.settings, table_version, enter)
            .await;
    match accepted {
        Ok(accepted) => Some(Opened { stream, origin, accepted }),
        Err(NoHandshake::Gone) => None,
        Err(NoHandshake::Refused(refusal)) => {
            tracing::debug!(code = refusal.code.name(), "a client's handshake was refused");
            shared.metrics.closed(refusal.code.name());
            if refusal.code == ErrorCode::Unauthenticated {
                let client = peer.as_ref().map_or("", |peer| &peer.identity.name);
                let (Origin { from, certificate }, port) = (origin, Some(Port::Client));
                let denied = Denied { client, certificate, from, port, ask: None, refusal: &refusal };
                shared.settings.security.denied(&denied);
            }
            handshake::close_with_error(stream, &refusal).await;
            None
        }
    }
}

/// Reserves a slot for an identified client.
fn enter<S>(shared: &Shared<S>, caller: &Identified) -> Result<ConnectionPermits, Refusal> {
    let full = |text: &str| Refusal::definite(ErrorCode::Overloaded, text);
    let own = match shared.settings.security.usage(&caller.principal) {
        Some(usage) => Some(
            usage
                .connect(shared.settings.connections)
                .ok_or_else(|| full("this client has half of the node's connections"))?,
        ),
        None => None,
    };
    match Arc::clone(&shared.slots).try_acquire_owned() {
        Ok(slot) => Ok(ConnectionPermits { _of_the_node: slot, _of_the_client: own }),
        Err(_) => Err(full("the node has reached its connection limit")),
    }
}

/// Starts TLS if this node uses it; `None` if the TLS handshake fails.
async fn encrypted<S: Service>(stream: TcpStream, from: SocketAddr, shared: &Shared<S>) -> Option<Stream> {
    let security = &shared.settings.security;
    let Some(tls) = security.tls() else { return Some(stream.into()) };
    let within = Duration::from_millis(limits::HANDSHAKE_MS);
    match tokio::time::timeout(within, tls.accept(Port::Client, stream)).await {
        Ok(Ok(stream)) => Some(stream),
        Ok(Err(error)) => {
            // A peer that only checks whether the port is open sends nothing.
            if error.kind() != std::io::ErrorKind::UnexpectedEof {
                shared.metrics.closed(ErrorCode::Unauthenticated.name());
                let port = Some(Port::Client);
                let refusal = Refusal::definite(ErrorCode::Unauthenticated, error.to_string());
                let denied = Denied {
                    client: "",
                    certificate: None,
                    from: Some(from),
                    port,
                    ask: None,
                    refusal: &refusal,
                };
                security.denied(&denied);
            }
            None
        }
        Err(_) => {
            shared.metrics.closed(ErrorCode::Deadline.name());
            None
        }
    }
}

/// Counts requests against the caller's rate, and returns how many are within it.
fn within_rate(security: &Security, caller: &Caller, requests: usize) -> usize {
    let Some(usage) = caller.usage() else { return requests };
    let rate = security.access().rate(caller.principal());
    rate.map_or(requests, |rate| usage.may_call(requests, rate, Instant::now()))
}

fn sink<S: Service>(outbox: &Arc<Outbox>, shared: &Arc<Shared<S>>, version: u16) -> Sink {
    let shared = Arc::clone(shared);
    let answered = move |calls| {
        shared.in_flight.fetch_sub(calls, Ordering::AcqRel);
    };
    Sink {
        outbox: Arc::clone(outbox),
        answered: Box::new(answered),
        knows_flows: Addition::Flows.is_in(version),
    }
}

/// The reading side of a connection.
struct Reader<'a, S> {
    shared: &'a Shared<S>,
    decoder: Decoder,
    /// The protocol version of the connection.
    version: u16,
    caller: Arc<Caller>,
    outbox: Arc<Outbox>,
    /// Partly received frames, counted against the limit of the client.
    half_sent: Option<Used>,
    /// The export in progress; locked while a step of a backup or a recovery runs.
    export: Arc<Mutex<Option<Export>>>,
    /// Locked while a question about the cluster is being answered.
    watches: Arc<Mutex<Watches>>,
    map_asks: Arc<Semaphore>,
    archive_asks: Arc<Semaphore>,
    is_archive_audited: Arc<AtomicBool>,
}

impl<S: Service> Reader<'_, S> {
    /// Reads until the connection ends, and returns the reason.
    async fn run(&mut self, from: &mut (impl AsyncRead + Unpin), mut phases: watch::Receiver<Phase>) -> End {
        loop {
            // Process data that arrived together with the hello first.
            if let Err(refusal) = self.take_frames() {
                return End::Refused(refusal);
            }
            let buffered = self.decoder.buffer().len();
            if self.half_sent.as_mut().is_some_and(|half_sent| !half_sent.set(buffered)) {
                let text = "this client has 256 MiB of partly sent frames and unread replies";
                return End::Refused(Refusal::indefinite(ErrorCode::Overloaded, text));
            }
            let read = tokio::select! {
                read = tokio::time::timeout(CONNECTION_IDLE_TIMEOUT, from.read_buf(self.decoder.buffer())) => read,
                _ = phases.wait_for(|phase| *phase == Phase::Closing) => {
                    return End::Refused(Refusal::indefinite(ErrorCode::Unavailable, "the node is stopping"));
                }
            };
            match read {
                Ok(Ok(0) | Err(_)) => return End::Gone,
                Ok(Ok(_)) => {}
                Err(_) if self.outbox.in_flight() > 0 => {}
                Err(_) => {
                    let text = "idle timeout";
                    return End::Refused(Refusal::definite(ErrorCode::Unavailable, text));
                }
            }
        }
    }

    /// Processes every complete frame that has arrived, and submits all their calls together.
    fn take_frames(&mut self) -> Result<(), Refusal> {
        let mut calls = Vec::new();
        loop {
            let frame = match self.decoder.poll() {
                Ok(Some(frame)) => frame,
                Ok(None) => break,
                Err(fault) => {
                    self.submit(&mut calls);
                    return Err(fault.refusal());
                }
            };
            match ToServer::take(&frame) {
                Ok(message) => self.take_message(message, &mut calls)?,
                // The frame is complete, so the next one is readable; but a peer that sends unknown messages cannot be
                // answered either.
                Err(fault) => {
                    self.submit(&mut calls);
                    return Err(fault.refusal());
                }
            }
        }
        self.submit(&mut calls);
        Ok(())
    }

    fn take_message(&self, message: ToServer, calls: &mut Vec<Call>) -> Result<(), Refusal> {
        let counted = match &message {
            ToServer::StatusAsk(ask) => Some(ask.id),
            ToServer::MapAsk(ask) => Some(ask.id),
            ToServer::ShardsAsk(ask) => Some(ask.id),
            ToServer::InspectAsk(ask) => Some(ask.id),
            // The next part of an export waits for the rate: a refusal would end the export.
            ToServer::AdminAsk(ask) if !matches!(ask.request, AdminRequest::NextPart) => Some(ask.id),
            // Calls are counted one by one. A client needs the table and pings to make any.
            _ => None,
        };
        if let Some(id) = counted
            && self.within_rate(1) == 0
        {
            self.refuse(id, refusals::over_rate());
            return Ok(());
        }
        match message {
            ToServer::Calls(frame) => self.take_calls(frame, calls),
            ToServer::Cancel(cancel) => {
                // Its call may be among those collected.
                self.submit(calls);
                self.shared.service.cancel(&self.caller, cancel.id);
            }
            ToServer::TableAsk(ask) => self.outbox.put(Item::Table(ask.id)),
            ToServer::StatusAsk(ask) => {
                let access = self.shared.settings.security.access();
                match access.check_monitor(self.caller.principal()) {
                    Ok(()) => self.outbox.put(Item::Status(ask.id, Box::new(self.shared.service.status()))),
                    Err(refusal) => self.deny(ask.id, refusal),
                }
            }
            ToServer::MapAsk(ask) => {
                let access = self.shared.settings.security.access();
                let as_admin = access.check_cluster(self.caller.principal());
                let is_admin = as_admin.is_ok();
                let permitted = if ask.changes.is_empty() && !is_admin {
                    access.check_monitor(self.caller.principal())
                } else {
                    as_admin
                };
                match permitted {
                    Ok(()) if ask.changes.len() > CHANGES => {
                        let text = format!("more than {CHANGES} changes in one request");
                        self.refuse(ask.id, Refusal::definite(ErrorCode::Invalid, text));
                    }
                    Ok(()) if !ask.changes.iter().all(Change::is_order) => {
                        let text = "only the cluster itself makes such a change";
                        self.refuse(ask.id, Refusal::definite(ErrorCode::Invalid, text));
                    }
                    Ok(()) => self.change_map(ask.id, is_admin, |it| it.map(ask.changes, &self.caller)),
                    Err(refusal) => self.deny(ask.id, refusal),
                }
            }
            ToServer::ShardsAsk(ask) => {
                match self.shared.settings.security.access().check_cluster(self.caller.principal()) {
                    Ok(()) => self.change_map(ask.id, true, |it| it.set_shards(ask.update, &self.caller)),
                    Err(refusal) => self.deny(ask.id, refusal),
                }
            }
            ToServer::AdminAsk(ask) => self.take_admin(&ask),
            ToServer::InitAsk(ask) => self.take_init(ask),
            ToServer::InspectAsk(ask) => self.take_question(&ask),
            ToServer::Ping(ping) => self.outbox.put(Item::Pong(ping.nonce)),
            ToServer::Hello(_) => {
                let refusal = Refusal::definite(ErrorCode::Invalid, "a second hello");
                return Err(Refusal { field: Some("hello".to_owned()), ..refusal });
            }
            ToServer::Error(error) => {
                tracing::debug!(code = error.refusal.code.name(), "a client gave its connection up");
            }
        }
        Ok(())
    }

    fn deny(&self, id: u64, refusal: Refusal) {
        let (client, origin) = (self.caller.principal().as_str(), *self.caller.origin());
        let (Origin { from, certificate }, port) = (origin, Some(Port::Client));
        let denied = Denied { client, certificate, from, port, ask: None, refusal: &refusal };
        self.shared.settings.security.denied(&denied);
        self.refuse(id, refusal);
    }

    fn take_admin(&self, &AdminAsk { id, request }: &AdminAsk) {
        let (access, principal) = (self.shared.settings.security.access(), self.caller.principal());
        // Checked for each part: a role that is withdrawn ends an export.
        let permitted = match request {
            AdminRequest::Export(_) | AdminRequest::NextPart => access.check_export(principal),
            AdminRequest::Inventory | AdminRequest::Halted => {
                access.check_cluster(principal).or_else(|_| access.check_export(principal))
            }
            AdminRequest::RecoverMeta(_) => access.check_cluster(principal),
            AdminRequest::Changes(_) | AdminRequest::Report(_) => access.check_archiver(principal),
        };
        if let Err(refusal) = permitted {
            return self.deny(id, refusal);
        }
        if request.is_of_archive() {
            return self.take_archive(id, request);
        }
        let Ok(mut export) = Arc::clone(&self.export).try_lock_owned() else {
            return self.refuse(
                id,
                Refusal::definite(ErrorCode::Overloaded, "the previous request is still running"),
            );
        };
        let (service, caller) = (Arc::clone(&self.shared.service), Arc::clone(&self.caller));
        let (outbox, security) = (Arc::clone(&self.outbox), Arc::clone(&self.shared.settings.security));
        hapax_host::task::spawn(async move {
            let deadline = Instant::now() + EXPORT_PART_TIMEOUT;
            while matches!(request, AdminRequest::NextPart) && within_rate(&security, &caller, 1) == 0 {
                if Instant::now() >= deadline {
                    drop(export);
                    let refusal = refusals::over_rate();
                    return outbox.put(Item::Answer(id, Answer::refused(refusal)));
                }
                tokio::time::sleep(EXPORT_PART_BACKOFF).await;
            }
            let reply = service.admin(request, &mut export, &caller).await;
            // Before the reply, which the next request follows at once.
            drop(export);
            outbox.put(match reply {
                Ok(reply) => Item::Admin(id, reply),
                Err(refusal) => Item::Answer(id, Answer::refused(refusal)),
            });
        });
    }

    fn take_archive(&self, id: u64, request: AdminRequest) {
        let Ok(turn) = Arc::clone(&self.archive_asks).try_acquire_owned() else {
            return self.refuse(
                id,
                Refusal::definite(ErrorCode::Overloaded, "too many requests of the archive are running"),
            );
        };
        let (service, caller) = (Arc::clone(&self.shared.service), Arc::clone(&self.caller));
        let (outbox, is_audited) = (Arc::clone(&self.outbox), Arc::clone(&self.is_archive_audited));
        hapax_host::task::spawn(async move {
            let reply = service.archive(request, &is_audited, &caller).await;
            drop(turn);
            outbox.put(match reply {
                Ok(reply) => Item::Admin(id, reply),
                Err(refusal) => Item::Answer(id, Answer::refused(refusal)),
            });
        });
    }

    fn take_init(&self, InitAsk { id, request }: InitAsk) {
        let (access, principal) = (self.shared.settings.security.access(), self.caller.principal());
        let permitted = match request {
            InitRequest::Identify => {
                let mut identity = self.shared.service.identity();
                if !Addition::Archive.is_in(self.version) {
                    identity.kept_ms = 0;
                }
                return self.outbox.put(Item::Init(id, InitReply::Identity(identity)));
            }
            InitRequest::Report => {
                access.check_cluster(principal).or_else(|_| access.check_monitor(principal))
            }
            _ => access.check_cluster(principal),
        };
        if let Err(refusal) = permitted {
            return self.deny(id, refusal);
        }
        let Ok(turn) = Arc::clone(&self.export).try_lock_owned() else {
            return self.refuse(
                id,
                Refusal::definite(ErrorCode::Overloaded, "the previous request is still running"),
            );
        };
        let (service, caller) = (Arc::clone(&self.shared.service), Arc::clone(&self.caller));
        let outbox = Arc::clone(&self.outbox);
        hapax_host::task::spawn(async move {
            let reply = service.init(request, &caller).await;
            drop(turn);
            outbox.put(match reply {
                Ok(reply) => Item::Init(id, reply),
                Err(refusal) => Item::Answer(id, Answer::refused(refusal)),
            });
        });
    }

    fn take_question(&self, &InspectAsk { id, ref question }: &InspectAsk) {
        let question = match inspect::parse(question.as_slice()) {
            Ok(question) => question,
            Err(refusal) => return self.refuse(id, refusal),
        };
        // Checked for each question: a role that is withdrawn ends a watch.
        let access = self.shared.settings.security.access();
        if let Err(refusal) = inspect::check(&access, self.caller.principal(), &question) {
            return self.deny(id, refusal);
        }
        let Ok(mut watches) = Arc::clone(&self.watches).try_lock_owned() else {
            let why = "the previous question is still being answered";
            return self.refuse(id, Refusal::definite(ErrorCode::Overloaded, why));
        };
        let (service, caller) = (Arc::clone(&self.shared.service), Arc::clone(&self.caller));
        let outbox = Arc::clone(&self.outbox);
        hapax_host::task::spawn(async move {
            let report = service.inspect(&question, &mut watches, &caller).await;
            drop(watches);
            outbox.put(match report {
                Ok(report) => Item::Report(id, report),
                Err(refusal) => Item::Answer(id, Answer::refused(refusal)),
            });
        });
    }

    fn change_map(&self, id: u64, is_admin: bool, change: impl FnOnce(&S) -> MapChange) {
        let Ok(slot) = Arc::clone(&self.map_asks).try_acquire_owned() else {
            return self
                .refuse(id, Refusal::definite(ErrorCode::Overloaded, "too many requests for the map"));
        };
        let changed = change(&self.shared.service);
        let knows_gaps = Addition::Gaps.is_in(self.version);
        let outbox = Arc::clone(&self.outbox);
        hapax_host::task::spawn(async move {
            let changed = changed.await.map(|map| if is_admin { map } else { map.withhold_policies() });
            let changed = changed.map(|map| if knows_gaps { map } else { map.before_gaps() });
            let changed = changed.and_then(|map| match map.to_bytes() {
                Ok(bytes) => Ok(bytes.into()),
                Err(error) => Err(Refusal::definite(ErrorCode::TooLarge, error.to_string())),
            });
            drop(slot);
            outbox.put(match changed {
                Ok(map) => Item::Map(id, map),
                Err(refusal) => Item::Answer(id, Answer::refused(refusal)),
            });
        });
    }

    fn take_calls(&self, frame: Calls, calls: &mut Vec<Call>) {
        for malformed in frame.malformed {
            self.refuse(malformed.id, malformed.refusal);
        }
        let number = calls.last().map_or(0, |last| last.frame + 1);
        let (allowed, is_overloaded) =
            (self.within_rate(frame.calls.len()), self.shared.service.is_overloaded());
        for (at, call) in frame.calls.into_iter().enumerate() {
            let limit = self.shared.settings.calls_per_connection;
            let limit = if call.request.ask.is_of_holder() { limit + limit / 4 } else { limit };
            let in_flight = self.outbox.in_flight() + calls.len();
            let is_claim = matches!(call.request.ask, hapax_core::Ask::Claim(_));
            let refusal = match () {
                () if at >= allowed => Some(refusals::over_rate()),
                () if in_flight >= limit => Some(refusals::over_calls_in_flight()),
                () => {
                    (is_overloaded && is_claim && in_flight >= throttle::CLAIMS_MIN).then(throttle::refusal)
                }
            };
            if let Some(refusal) = refusal {
                let answer = Answer::refused(refusal.clone());
                self.shared.service.refused((&call.request.ask, call.trace), &answer, &self.caller);
                self.refuse(call.id, refusal);
                continue;
            }
            calls.push(Call {
                id: call.id,
                deadline_ms: call.deadline_ms,
                frame: number,
                request: call.request,
                trace: call.trace,
            });
        }
    }

    fn within_rate(&self, calls: usize) -> usize {
        within_rate(&self.shared.settings.security, &self.caller, calls)
    }

    fn refuse(&self, id: u64, refusal: Refusal) {
        self.shared.metrics.operations.refused(&refusal);
        self.outbox.put(Item::Answer(id, Answer::refused(refusal)));
    }

    fn submit(&self, calls: &mut Vec<Call>) {
        if calls.is_empty() {
            return;
        }
        self.outbox.took(calls.len());
        self.shared.in_flight.fetch_add(calls.len(), Ordering::AcqRel);
        self.shared.service.submit(std::mem::take(calls), &self.caller);
    }
}
