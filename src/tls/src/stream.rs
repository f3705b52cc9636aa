//! A byte stream, encrypted or not.

use crate::tls::Peer;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _, BufReader, ReadBuf};
use tokio_rustls::TlsStream;

/// The read buffer size of an encrypted connection. The TLS library reads only 4 KiB at a time.
const READ_BYTES: usize = 16 << 10;

/// A connection. Written data may be buffered until it is flushed.
pub enum Stream<T> {
    /// Unencrypted.
    Plain(T),
    /// Encrypted.
    Tls(Box<TlsStream<BufReader<T>>>),
}

impl<T> From<T> for Stream<T> {
    fn from(stream: T) -> Self {
        Self::Plain(stream)
    }
}

impl<T: AsyncRead> Stream<T> {
    /// The identity of the peer, if it has presented a certificate.
    pub fn peer(&self) -> Option<Peer> {
        match self {
            Self::Plain(_) => None,
            Self::Tls(stream) => Peer::new(stream.get_ref().1.peer_certificates()),
        }
    }

    /// The underlying connection.
    pub fn get_ref(&self) -> &T {
        match self {
            Self::Plain(stream) => stream,
            Self::Tls(stream) => stream.get_ref().0.get_ref(),
        }
    }
}

/// Adds a read buffer for the TLS library.
pub(crate) fn buffered<T: AsyncRead>(stream: T) -> BufReader<T> {
    BufReader::with_capacity(READ_BYTES, stream)
}

/// How long a refused client may go on sending.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(1);

/// Discards what a refused client still sends. Closing with unread bytes would reset the connection, and the client could lose
/// the alert that distinguishes a wrong setting from an outage.
pub(crate) async fn close_after_alert(mut stream: impl AsyncRead + AsyncWrite + Unpin) {
    let discarding = async {
        stream.shutdown().await?;
        tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
    };
    let _gone_or_slow = tokio::time::timeout(DISCARD_TIMEOUT, discarding).await;
}

macro_rules! either {
    ($stream:expr, $call:ident ( $($argument:expr),* )) => {
        match $stream.get_mut() {
            Stream::Plain(stream) => Pin::new(stream).$call($($argument),*),
            Stream::Tls(stream) => Pin::new(stream.as_mut()).$call($($argument),*),
        }
    };
}

impl<T: AsyncRead + AsyncWrite + Unpin> AsyncRead for Stream<T> {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        either!(self, poll_read(context, buffer))
    }
}

impl<T: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Stream<T> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        either!(self, poll_write(context, bytes))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        either!(self, poll_write_vectored(context, bytes))
    }

    fn is_write_vectored(&self) -> bool {
        match self {
            Self::Plain(stream) => stream.is_write_vectored(),
            Self::Tls(stream) => stream.is_write_vectored(),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        either!(self, poll_flush(context))
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        either!(self, poll_shutdown(context))
    }
}

impl<T: AsyncRead + std::fmt::Debug> std::fmt::Debug for Stream<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let name = if matches!(self, Self::Plain(_)) { "Plain" } else { "Tls" };
        f.debug_tuple(name).field(self.get_ref()).finish()
    }
}
