//! Closes connections whose peer is idle or slow for too long.
//!
//! Contract: a connection without requests in flight or answers being sent may be idle for 75 s. The head of an
//! HTTP/1.1 request must arrive within 10 s of its first byte, and a write must make progress within 30 s. While a
//! request waits for its answer, nothing is expected of the peer.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep};

const CONNECTION_IDLE_TIMEOUT: Duration = Duration::from_secs(75);
const REQUEST_HEAD_TIMEOUT: Duration = Duration::from_secs(10);
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);

/// The maximum size of what HTTP/2 writes to a peer without requests.
const ACKNOWLEDGEMENT_BYTES: usize = 32;

/// The start of the HTTP/2 preface; no HTTP/1.1 method starts like this.
const HTTP_2: &[u8] = b"PRI";

/// The requests of one connection.
#[derive(Debug, Default)]
pub(super) struct Requests {
    in_flight: AtomicUsize,
    begun: AtomicUsize,
}

/// A request in flight, for as long as this value exists.
#[derive(Debug)]
pub(super) struct InFlight(Arc<Requests>);

impl Requests {
    /// Counts a new request.
    pub(super) fn begin(self: &Arc<Self>) -> InFlight {
        self.in_flight.fetch_add(1, Ordering::AcqRel);
        self.begun.fetch_add(1, Ordering::AcqRel);
        InFlight(Arc::clone(self))
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        self.0.in_flight.fetch_sub(1, Ordering::AcqRel);
    }
}

/// What the peer is expected to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// Wait for an answer.
    Waiting,
    /// Start a request eventually.
    Idle,
    /// Send the rest of a request's head.
    Head,
}

/// A stream with these time limits.
pub(super) struct TimedStream<S> {
    stream: S,
    requests: Arc<Requests>,
    /// The number of requests started when the phase was last checked.
    seen: usize,
    phase: Phase,
    is_http_2: Option<bool>,
    /// When the phase times out, if it does.
    until: Instant,
    /// Set to that time when a read has to wait.
    reading: Pin<Box<Sleep>>,
    /// The timeout of a write that makes no progress.
    writing: Option<Pin<Box<Sleep>>>,
}

impl<S> TimedStream<S> {
    pub(super) fn new(stream: S, requests: Arc<Requests>) -> Self {
        let reading = Box::pin(sleep(CONNECTION_IDLE_TIMEOUT));
        let until = reading.deadline();
        Self { stream, requests, seen: 0, phase: Phase::Idle, is_http_2: None, until, reading, writing: None }
    }

    fn enter(&mut self, phase: Phase) {
        self.phase = phase;
        self.until = Instant::now()
            + if phase == Phase::Head { REQUEST_HEAD_TIMEOUT } else { CONNECTION_IDLE_TIMEOUT };
    }

    /// Updates the phase after a read: `arrived` is empty if nothing has arrived.
    fn read(&mut self, arrived: &[u8]) {
        let begun = self.requests.begun.load(Ordering::Acquire);
        if begun != self.seen {
            self.seen = begun;
            self.phase = Phase::Waiting;
        }
        if !arrived.is_empty() {
            self.is_http_2.get_or_insert(arrived.starts_with(HTTP_2));
        }
        if self.requests.in_flight.load(Ordering::Acquire) > 0 {
            self.phase = Phase::Waiting;
        } else if !arrived.is_empty() && self.is_http_2 == Some(false) && self.phase != Phase::Head {
            self.enter(Phase::Head);
        } else if self.phase == Phase::Waiting {
            self.enter(Phase::Idle);
        }
    }

    /// The result of a write: an error if it has made no progress for too long.
    fn wrote<T>(&mut self, context: &mut Context<'_>, written: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if written.is_ready() {
            self.writing = None;
            return written;
        }
        let end = self.writing.get_or_insert_with(|| Box::pin(sleep(WRITE_TIMEOUT)));
        end.as_mut().poll(context).map(|()| Err(io::ErrorKind::TimedOut.into()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for TimedStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let read = Pin::new(&mut self.stream).poll_read(context, buffer);
        self.read(&buffer.filled()[before..]);
        if read.is_ready() || self.phase == Phase::Waiting {
            return read;
        }
        let until = self.until;
        if self.reading.deadline() != until {
            self.reading.as_mut().reset(until);
        }
        self.reading.as_mut().poll(context).map(|()| Err(io::ErrorKind::TimedOut.into()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for TimedStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(context, bytes);
        if matches!(written, Poll::Ready(Ok(bytes)) if bytes > ACKNOWLEDGEMENT_BYTES)
            && self.phase == Phase::Idle
        {
            // A long answer to a slow client.
            self.enter(Phase::Idle);
        }
        self.wrote(context, written)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.stream).poll_flush(context);
        self.wrote(context, flushed)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let closed = Pin::new(&mut self.stream).poll_shutdown(context);
        self.wrote(context, closed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};

    /// How long a read waits until it times out, s.
    async fn waits(stream: &mut (impl AsyncRead + Unpin)) -> u64 {
        let begun = Instant::now();
        let error = stream.read_u8().await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
        begun.elapsed().as_secs()
    }

    #[tokio::test(start_paused = true)]
    async fn idle_and_slow_callers_are_let_go() {
        let (mut other, stream) = duplex(64);
        let mut stream = TimedStream::new(stream, Arc::default());
        assert_eq!(waits(&mut stream).await, 75);
        let (mut slow, stream) = duplex(64);
        let mut stream = TimedStream::new(stream, Arc::default());
        slow.write_all(b"G").await.unwrap();
        assert_eq!(stream.read_u8().await.unwrap(), b'G');
        assert_eq!(waits(&mut stream).await, 10);
        other.shutdown().await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn a_caller_that_waits_is_not_idle() {
        let (mut other, stream) = duplex(64);
        let requests = Arc::new(Requests::default());
        let mut stream = TimedStream::new(stream, Arc::clone(&requests));
        other.write_all(b"G").await.unwrap();
        assert_eq!(stream.read_u8().await.unwrap(), b'G');
        let in_flight = requests.begin();
        let waited = tokio::time::timeout(Duration::from_secs(600), stream.read_u8()).await;
        assert!(waited.is_err(), "{waited:?}");
        drop(in_flight);
        assert_eq!(waits(&mut stream).await, 75);
        // A client that reads nothing.
        let written = stream.write_all(&[0; 100]).await;
        assert_eq!(written.unwrap_err().kind(), io::ErrorKind::TimedOut);
    }
}
