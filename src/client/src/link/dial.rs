//! Opening a connection: the socket, then the handshake (hello and welcome).

use super::owned::Owned;
use super::places::Places;
use super::{Bounds, Link, Shared, drive};
use crate::config::ClientConfig;
use crate::env::{self, Env, Instant, Stream};
use crate::error::Error;
use crate::link::pending::Pending;
use crate::routes::Routes;
use bytes::BytesMut;
use hapax_core::ErrorCode;
use hapax_wire::client::{Hello, ToClient, Welcome};
use hapax_wire::version::format_of;
use hapax_wire::{ClusterId, Decoder, Frame, Message, Versions, limits};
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

/// Connects to `addr` before `deadline`, as a client of `cluster` if it is known.
///
/// # Errors
/// Always definite: only the handshake was sent. A refusal of the node keeps its code.
pub(crate) async fn dial(
    env: &Env,
    config: &ClientConfig,
    routes: &Arc<Routes>,
    addr: &str,
    cluster: Option<ClusterId>,
    deadline: Instant,
) -> Result<(Link, Welcome), Error> {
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
    let (opened, welcome) =
        greeted.ok_or_else(|| unreachable("timed out waiting for the welcome message".to_owned()))??;
    let in_flight = usize::try_from(welcome.limits.in_flight).unwrap_or(usize::MAX).min(limits::IN_FLIGHT);
    let places = Places::new(in_flight, config.max_in_flight);
    let bounds = Bounds { places, ping_after: config.ping_after, ping_timeout: config.ping_timeout };
    let (queue, taken) = mpsc::channel(places.queued());
    let shared = Arc::new(Shared {
        pending: Pending::default(),
        queue: queue.downgrade(),
        bounds,
        routes: Arc::clone(routes),
        env: env.clone(),
    });
    let task = env.spawn(drive(Arc::clone(&shared), taken, opened));
    Ok((
        Link { queue, shared, format: format_of(welcome.version), version: welcome.version, _task: task },
        welcome,
    ))
}

async fn greet(
    stream: Box<dyn Stream>,
    config: &ClientConfig,
    cluster: Option<ClusterId>,
) -> Result<(Opened, Welcome), Error> {
    // A node that rejects this client's certificate reports it only now.
    let failed = |error: std::io::Error| match hapax_tls::refusal_of(&error) {
        Some(why) => Error::definite(ErrorCode::Unauthenticated, why),
        None => Error::definite(
            ErrorCode::Unavailable,
            format!("the handshake with the node failed: {}", error.kind()),
        ),
    };
    let mut stream = Owned::new(stream);
    let hello = Hello { versions: Versions::SPOKEN, cluster, name: config.name.clone(), credentials: None };
    let mut out = BytesMut::new();
    hello.put(&mut out).map_err(|fault| Error::from(fault.refusal()))?;
    stream.write_all(&out).await.map_err(failed)?;
    stream.flush().await.map_err(failed)?;

    let mut decoder = Decoder::new(limits::HANDSHAKE_BYTES);
    let frame = loop {
        match decoder.poll().map_err(|_| stranger())? {
            Some(frame) => break frame,
            None if stream.read_buf(decoder.buffer()).await.map_err(failed)? == 0 => {
                return Err(closed(decoder.buffer()));
            }
            None => {}
        }
    };
    let welcome = welcomed(&frame, cluster)?;
    decoder.set_limit(limits::CLIENT_FRAME_BYTES);
    Ok((Opened { stream, decoder }, welcome))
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
