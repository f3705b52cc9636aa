//! The handshake that starts a connection, and the error frame that ends one.

use super::Settings;
use crate::security::{Identified, identify};
use bytes::BytesMut;
use hapax_core::{Blob, ErrorCode, Refusal};
use hapax_raft::transport::connection::write_out;
use hapax_tls::Peer;
use hapax_wire::client::{Error, Hello, Limits, Welcome};
use hapax_wire::version::Versions;
use hapax_wire::{Decoder, Message as _, limits};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

/// How long the reason for closing a connection may take to be sent.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// How much is still read from such a connection and discarded: closing with unread data would reset it, and the peer
/// might never receive the reason.
const DISCARDED_BYTES_MAX: u64 = 4 << 20;

/// The reason why a handshake failed.
#[derive(Debug)]
pub(super) enum NoHandshake {
    /// The peer receives this refusal.
    Refused(Refusal),
    /// The peer has disconnected, or the connection is broken.
    Gone,
}

/// The result of a handshake.
pub(super) struct Accepted<P> {
    /// Contains any data that followed the hello.
    pub(super) decoder: Decoder,
    /// The client's name for itself.
    pub(super) name: String,
    /// The protocol version of this connection.
    pub(super) version: u16,
    /// The client's identity, if authentication is on.
    pub(super) caller: Identified,
    /// The slots reserved for it.
    pub(super) slot: P,
}

/// Reads the hello and replies. `enter` reserves a slot for the client, or refuses it.
pub(super) async fn greet<T: AsyncRead + AsyncWrite + Unpin, P>(
    stream: &mut T,
    (from, peer): (Option<SocketAddr>, Option<&Arc<Peer>>),
    settings: &Settings,
    table_version: impl FnOnce() -> u64,
    enter: impl FnOnce(&Identified) -> Result<P, Refusal>,
) -> Result<Accepted<P>, NoHandshake> {
    let mut decoder = Decoder::new(limits::HANDSHAKE_BYTES);
    let accepted = async {
        let hello = hello(stream, &mut decoder).await?;
        let version = check(&hello, settings).map_err(NoHandshake::Refused)?;
        let token = hello.credentials.as_ref().map(Blob::as_slice);
        let caller = identify(&settings.security, (from, peer), token).map_err(NoHandshake::Refused)?;
        let slot = enter(&caller).map_err(NoHandshake::Refused)?;
        let welcome = Welcome {
            version,
            cluster: settings.cluster,
            node: settings.node,
            node_name: settings.node_name.clone(),
            table_version: table_version(),
            limits: Limits {
                in_flight: u32::try_from(settings.calls_per_connection).unwrap_or(u32::MAX),
                ..Limits::default()
            },
        };
        let mut out = BytesMut::new();
        welcome.put(&mut out).map_err(|fault| NoHandshake::Refused(fault.refusal()))?;
        write_out(stream, &out).await.map_err(|_| NoHandshake::Gone)?;
        Ok((hello.name, version, caller, slot))
    };
    let within = Duration::from_millis(limits::HANDSHAKE_MS);
    let (name, version, caller, slot) =
        tokio::time::timeout(within, accepted).await.unwrap_or_else(|_| {
            let text = "the handshake was not completed within 2 s";
            Err(NoHandshake::Refused(Refusal::definite(ErrorCode::Deadline, text)))
        })?;
    decoder.set_limit(limits::CLIENT_FRAME_BYTES);
    Ok(Accepted { decoder, name, version, caller, slot })
}

async fn hello<T: AsyncRead + Unpin>(stream: &mut T, decoder: &mut Decoder) -> Result<Hello, NoHandshake> {
    loop {
        match decoder.poll() {
            Ok(Some(frame)) => {
                return Hello::take(&frame).map_err(|fault| NoHandshake::Refused(fault.refusal()));
            }
            Ok(None) => {}
            Err(fault) => return Err(NoHandshake::Refused(fault.refusal())),
        }
        if stream.read_buf(decoder.buffer()).await.map_err(|_| NoHandshake::Gone)? == 0 {
            return Err(NoHandshake::Gone);
        }
    }
}

fn check(hello: &Hello, settings: &Settings) -> Result<u16, Refusal> {
    let version = Versions::SPOKEN.agree(hello.versions)?;
    match hello.cluster {
        Some(meant) if meant != settings.cluster => {
            Err(Refusal::definite(ErrorCode::WrongCluster, "this node belongs to another cluster"))
        }
        _ => Ok(version),
    }
}

/// Sends the reason, and closes.
pub(super) async fn close_with_error<T: AsyncRead + AsyncWrite + Unpin>(mut stream: T, refusal: &Refusal) {
    let sending = async {
        write_out(&mut stream, &error_frame(refusal)).await?;
        stream.shutdown().await?;
        discard(&mut stream).await
    };
    // A peer that does not read is disconnected.
    let _gone = tokio::time::timeout(CLOSE_TIMEOUT, sending).await;
}

/// The last frame of a connection.
pub(super) fn error_frame(refusal: &Refusal) -> BytesMut {
    let mut out = BytesMut::new();
    if Error::from(refusal.clone()).put(&mut out).is_err() {
        // Only one of our own texts could be too long: the code alone always fits.
        let bare = Refusal::definite(refusal.code, refusal.code.name());
        let _fits = Error::from(bare).put(&mut out);
    }
    out
}

/// Reads and discards remaining data, up to a limit, until the peer closes.
pub(super) async fn discard<T: AsyncRead + Unpin>(stream: &mut T) -> std::io::Result<()> {
    tokio::io::copy(&mut stream.take(DISCARDED_BYTES_MAX), &mut tokio::io::sink()).await?;
    Ok(())
}

/// Like [`discard`], for at most as long as [`close_with_error`] takes.
pub(super) async fn discard_for_a_while<T: AsyncRead + Unpin>(stream: &mut T) {
    let _gone = tokio::time::timeout(CLOSE_TIMEOUT, discard(stream)).await;
}
