//! Opening a connection: the socket, then the handshake (hello, welcome, and which founding the node belongs to).

use super::call_slots::CallSlots;
use super::owned::Owned;
use super::{Bounds, Link, Origin, Shared, drive};
use crate::client::Client;
use crate::config::ClientConfig;
use crate::env::{self, Env, Instant, Stream};
use crate::error::Error;
use crate::inspect::Inspector;
use crate::link::pending::Pending;
use crate::routes::Routes;
use bytes::BytesMut;
use hapax_core::ErrorCode;
use hapax_wire::client::init::{Identity, InitAsk, InitReply, InitRequest};
use hapax_wire::client::{Hello, ToClient, Welcome};
use hapax_wire::version::format_of;
use hapax_wire::{ClusterId, Decoder, Frame, Message, MessageFault, Versions, limits};
use parking_lot::RwLock;
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::mpsc;

/// The first bytes of a TLS port's answer to a client without TLS.
const TLS_ALERT: &[u8] = &[0x15, 0x03];

/// A stream after its handshake, with the bytes already read after it.
pub(super) struct Opened {
    pub(super) stream: Owned,
    pub(super) decoder: Decoder,
}

/// Connects to `addr` before `deadline`, as a client of `origin`, which the first node that serves completes.
///
/// # Errors
/// Always definite: only the handshake was sent. A refusal of the node keeps its code.
pub(crate) async fn dial(
    env: &Env,
    config: &ClientConfig,
    routes: &Arc<Routes>,
    addr: &str,
    origin: &RwLock<Origin>,
    deadline: Instant,
) -> Result<Link, Error> {
    let cluster = origin.read().cluster;
    let (mut opened, welcome) = open(env, config, addr, cluster, deadline).await?;
    let identity = opened.identify(deadline).await?;
    let successions = {
        let mut origin = origin.write();
        origin.admit(&welcome, &identity, routes.table().as_deref())?;
        origin.successions
    };
    let in_flight = usize::try_from(welcome.limits.in_flight).unwrap_or(usize::MAX).min(limits::IN_FLIGHT);
    let call_slots = CallSlots::new(in_flight, config.max_in_flight);
    let bounds = Bounds { call_slots, ping_after: config.ping_after, ping_timeout: config.ping_timeout };
    let (queue, taken) = mpsc::channel(call_slots.queued());
    let shared = Arc::new(Shared {
        pending: Pending::default(),
        queue: queue.downgrade(),
        bounds,
        routes: Arc::clone(routes),
        env: env.clone(),
    });
    let task = env.spawn(drive(Arc::clone(&shared), taken, opened));
    Ok(Link { queue, shared, format: format_of(welcome.version), successions, _task: task })
}

/// Sends one request on a connection of its own, to a node of any founding or of none.
///
/// # Errors
/// The node's refusal, or `unavailable`.
pub(crate) async fn ask_init(
    env: &Env,
    config: &ClientConfig,
    addr: &str,
    request: InitRequest,
    deadline: Instant,
) -> Result<(Welcome, InitReply), Error> {
    let connected_by = deadline.min(env::after(env.now(), config.connect_timeout));
    let (mut opened, welcome) = open(env, config, addr, config.cluster, connected_by).await?;
    let reply = opened.ask(request, deadline).await?;
    Ok((welcome, reply))
}

impl Inspector {
    /// Connects to a node of the client's cluster.
    ///
    /// # Errors
    /// As for [`dial`].
    pub(crate) async fn dial(client: &Client, addr: &str, deadline: Instant) -> Result<Self, Error> {
        let inner = client.inner();
        let (env, mut origin) = (inner.env.clone(), inner.pool.origin());
        let deadline = deadline.min(env::after(env.now(), inner.config.connect_timeout));
        let (mut opened, welcome) = open(&env, &inner.config, addr, origin.cluster, deadline).await?;
        let identity = opened.identify(deadline).await?;
        origin.admit(&welcome, &identity, inner.routes.table().as_deref())?;
        let Opened { stream, decoder } = opened;
        Ok(Self { stream: Box::new(stream), decoder, env, timeout: client.timeout(), id: 0 })
    }
}

async fn open(
    env: &Env,
    config: &ClientConfig,
    addr: &str,
    cluster: Option<ClusterId>,
    deadline: Instant,
) -> Result<(Opened, Welcome), Error> {
    let unreachable = |why: String| Error::definite(ErrorCode::Unavailable, format!("node {addr}: {why}"));
    let stream = env::by(deadline, env.connect(addr)).await;
    let stream = stream
        .ok_or_else(|| unreachable("timed out connecting".to_owned()))?
        // A failed name lookup has no error kind of its own.
        .map_err(|error| match error.raw_os_error() {
            None if error.kind() == std::io::ErrorKind::PermissionDenied => {
                Error::invalid("security", format!("node {addr}: {error}"))
            }
            None if hapax_tls::is_expiry(&error) => Error::expired_node(format!("node {addr}: {error}")),
            Some(_) => unreachable(error.kind().to_string()),
            None => unreachable(error.to_string()),
        })?;
    let greeted = env::by(deadline, greet(stream, config, cluster)).await;
    greeted.ok_or_else(|| unreachable("timed out waiting for the welcome message".to_owned()))?
}

impl Opened {
    /// Asks which founding the node belongs to, and whether it serves.
    async fn identify(&mut self, deadline: Instant) -> Result<Identity, Error> {
        match self.ask(InitRequest::Identify, deadline).await {
            Ok(InitReply::Identity(identity)) => Ok(identity),
            Ok(InitReply::Report(_)) => Err(stranger()),
            Err(error) => Err(error.made_definite()),
        }
    }

    /// Sends a request before the connection carries anything else.
    async fn ask(&mut self, request: InitRequest, deadline: Instant) -> Result<InitReply, Error> {
        let mut out = BytesMut::new();
        InitAsk { id: 0, request }.put(&mut out).map_err(|fault| Error::from(fault.refusal()))?;
        let exchange = async {
            self.stream.write_all(&out).await.map_err(failed)?;
            self.stream.flush().await.map_err(failed)?;
            loop {
                match ToClient::take(&self.next_frame().await?) {
                    Ok(ToClient::InitAnswer(answer)) => return Ok(answer.reply),
                    Ok(ToClient::Answer(answer)) => return Err(super::refused(answer.answer)),
                    Ok(ToClient::Error(error)) => return Err(error.refusal.into()),
                    // A table may be of a cluster that is not this client's.
                    Ok(ToClient::Table(_) | ToClient::ChildTable(_))
                    | Err(MessageFault::UnknownKind { .. }) => {}
                    _ => return Err(stranger()),
                }
            }
        };
        let late =
            || Err(Error::indefinite(ErrorCode::Unavailable, "timed out waiting for the node's reply"));
        env::by(deadline, exchange).await.unwrap_or_else(late)
    }

    async fn next_frame(&mut self) -> Result<Frame, Error> {
        loop {
            match self.decoder.poll().map_err(|_| stranger())? {
                Some(frame) => return Ok(frame),
                None if self.stream.read_buf(self.decoder.buffer()).await.map_err(failed)? == 0 => {
                    return Err(closed(self.decoder.buffer()));
                }
                None => {}
            }
        }
    }
}

/// The error for a socket that fails during the handshake. A node that rejects this client's certificate reports it only then.
fn failed(error: std::io::Error) -> Error {
    match hapax_tls::refusal_of(&error) {
        Some(why) => Error::definite(ErrorCode::Unauthenticated, why),
        None => Error::definite(
            ErrorCode::Unavailable,
            format!("the handshake with the node failed: {}", error.kind()),
        ),
    }
}

async fn greet(
    stream: Box<dyn Stream>,
    config: &ClientConfig,
    cluster: Option<ClusterId>,
) -> Result<(Opened, Welcome), Error> {
    let mut stream = Owned::new(stream);
    let hello = Hello { versions: Versions::SPOKEN, cluster, name: config.name.clone(), credentials: None };
    let mut out = BytesMut::new();
    hello.put(&mut out).map_err(|fault| Error::from(fault.refusal()))?;
    stream.write_all(&out).await.map_err(failed)?;
    stream.flush().await.map_err(failed)?;

    let mut opened = Opened { stream, decoder: Decoder::new(limits::HANDSHAKE_BYTES) };
    let welcome = welcomed(&opened.next_frame().await?, cluster)?;
    opened.decoder.set_limit(limits::CLIENT_FRAME_BYTES);
    Ok((opened, welcome))
}

/// Checks the first frame of a node.
fn welcomed(frame: &Frame, cluster: Option<ClusterId>) -> Result<Welcome, Error> {
    let welcome = match ToClient::take(frame) {
        Ok(ToClient::Welcome(welcome)) => welcome,
        Ok(ToClient::Error(error)) => {
            // Before the welcome, nothing can have had an effect, even if the node's error says otherwise.
            return Err(Error::definite(error.refusal.code, error.refusal.text));
        }
        _ => return Err(stranger()),
    };
    if !Versions::SPOKEN.contains(welcome.version) {
        return Err(Error::definite(
            ErrorCode::Version,
            "the node chose a protocol version that this client does not support",
        ));
    }
    if cluster.is_some_and(|cluster| cluster != welcome.cluster) {
        return Err(Error::definite(ErrorCode::WrongCluster, "the node belongs to another cluster"));
    }
    Ok(welcome)
}

/// The error for a peer that is no node, or not a client port. Another address may work.
fn stranger() -> Error {
    Error::definite(ErrorCode::Unavailable, "the peer does not speak the client protocol")
}

/// The error for a connection that the node closed during the handshake.
fn closed(heard: &[u8]) -> Error {
    if heard.starts_with(TLS_ALERT) {
        let why = "the node requires a certificate: set a security directory (--security-dir; created by `hapax cert client`)";
        return Error::invalid("security", why.to_owned());
    }
    Error::definite(ErrorCode::Unavailable, "the node closed the connection")
}
