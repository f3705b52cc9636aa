//! One TCP connection between nodes: the handshake of both sides, and frames in and out.

use crate::base::config::NodeConfig;
use crate::base::security::{Security, Stream};
use bytes::BytesMut;
use hapax_core::Refusal;
use hapax_host::net::connect;
use hapax_wire::ids::NodeId;
use hapax_wire::peer::{Channel, PeerBody, PeerFrame, PeerHello, PeerWelcome};
use hapax_wire::version::Versions;
use hapax_wire::{ClusterId, Decoder, Frame, Message, client, kind, limits};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;

/// The identity of this node, for the handshake.
#[derive(Clone, Debug)]
pub struct Introduction {
    /// The cluster.
    pub cluster: ClusterId,
    /// This node.
    pub node: NodeId,
    /// Its name.
    pub name: String,
    /// The protocol versions that it speaks with peers.
    pub versions: Versions,
    /// Proves this identity and checks that of peers.
    pub security: Arc<Security>,
}

impl Introduction {
    /// For the node with this configuration.
    #[must_use]
    pub fn of(config: &NodeConfig) -> Self {
        let security = Arc::clone(&config.security);
        let versions = Versions { max: config.protocol_version, ..Versions::SPOKEN };
        Self { cluster: config.cluster, node: config.node, name: config.name.clone(), versions, security }
    }
}

/// The reason why a connection between nodes was not made.
#[derive(Debug, thiserror::Error)]
pub enum HandshakeError {
    /// The socket failed.
    #[error("the connection failed: {0}")]
    Io(#[from] io::Error),
    /// It did not finish in time.
    #[error("the handshake timed out")]
    Timeout,
    /// The peer sent something unexpected.
    #[error("the peer does not speak the peer protocol: {0}")]
    Garbage(String),
    /// The peer refused.
    #[error("the peer refused: {0}")]
    Refused(Refusal),
    /// The peer is not who it claims to be.
    #[error("the peer is not accepted: {0}")]
    Stranger(Refusal),
    /// Another node answered.
    #[error("expected node {expected}, found {found}")]
    WrongNode {
        /// The node that the link is for.
        expected: NodeId,
        /// The node that answered.
        found: NodeId,
    },
}

/// Dials a peer and introduces this node.
///
/// # Errors
/// [`HandshakeError`]; the connection is closed.
pub async fn dial(
    addr: &str,
    me: &Introduction,
    channel: Channel,
    within: Duration,
) -> Result<(Stream, Decoder, PeerWelcome), HandshakeError> {
    let attempt = async {
        let stream = connect(addr).await?;
        stream.set_nodelay(true)?;
        let mut stream = me.security.dial(stream).await?;
        let hello = PeerHello {
            versions: me.versions,
            cluster: Some(me.cluster),
            node: me.node.as_u64(),
            name: me.name.clone(),
            channel,
        };
        let mut out = BytesMut::new();
        hello.put(&mut out).map_err(|fault| HandshakeError::Garbage(fault.to_string()))?;
        write_out(&mut stream, &out).await?;
        let mut decoder = Decoder::new(limits::HANDSHAKE_BYTES);
        let frame = next_frame(&mut stream, &mut decoder)
            .await?
            .ok_or(io::ErrorKind::UnexpectedEof)
            .map_err(io::Error::from)?;
        if frame.kind == kind::ERROR {
            let error =
                client::Error::take(&frame).map_err(|fault| HandshakeError::Garbage(fault.to_string()))?;
            return Err(HandshakeError::Refused(error.refusal));
        }
        let welcome =
            PeerWelcome::take(&frame).map_err(|fault| HandshakeError::Garbage(fault.to_string()))?;
        let found = NodeId::from_u64(welcome.node);
        me.security
            .check_node(stream.peer().as_ref(), &welcome.name, found)
            .map_err(HandshakeError::Stranger)?;
        decoder.set_limit(limits::PEER_FRAME_BYTES);
        Ok((stream, decoder, welcome))
    };
    timeout(within, attempt).await.map_err(|_| HandshakeError::Timeout)?
}

/// Writes all bytes now: an encrypted stream holds back the end until it is flushed.
///
/// # Errors
/// When the socket fails.
pub async fn write_out(stream: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<()> {
    stream.write_all(bytes).await?;
    stream.flush().await
}

/// Reads until a whole frame has arrived; `None` at a clean end of the stream.
///
/// # Errors
/// When the socket fails, ends in the middle of a frame, or carries something other than frames.
pub async fn next_frame<R: AsyncRead + Unpin>(
    stream: &mut R,
    decoder: &mut Decoder,
) -> io::Result<Option<Frame>> {
    loop {
        if let Some(frame) =
            decoder.poll().map_err(|fault| io::Error::new(io::ErrorKind::InvalidData, fault.to_string()))?
        {
            return Ok(Some(frame));
        }
        if stream.read_buf(decoder.buffer()).await? == 0 {
            if decoder.is_midway() {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            return Ok(None);
        }
    }
}

/// Sends one request on a connection that carries nothing else, and reads its reply.
///
/// # Errors
/// Why there is no reply, for people.
pub async fn request(stream: &mut Stream, decoder: &mut Decoder, ask: PeerFrame) -> Result<PeerBody, String> {
    let mut out = BytesMut::new();
    ask.put(&mut out).map_err(|fault| fault.to_string())?;
    write_out(stream, &out).await.map_err(|error| error.to_string())?;
    let frame = next_frame(stream, decoder).await.map_err(|error| error.to_string())?;
    let frame = frame.ok_or_else(|| "it closed the connection".to_owned())?;
    PeerFrame::take(&frame).map(|reply| reply.body).map_err(|fault| fault.to_string())
}

/// Sends a refusal in the form that every version understands. The connection is about to be closed, so a failure here
/// does not matter.
pub async fn refuse(stream: &mut Stream, refusal: Refusal) {
    let mut out = BytesMut::new();
    if (client::Error { refusal }).put(&mut out).is_ok() {
        let _best_effort = timeout(Duration::from_millis(500), write_out(stream, &out)).await;
    }
}
