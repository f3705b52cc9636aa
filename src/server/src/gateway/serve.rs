//! The gateway's port: accepts connections, and hands each request to the front.
//!
//! Contract: the number of connections, the size of heads and the time for both are limited. A client is disconnected
//! if it is idle for 75 s, or reads nothing of its answer for 60 s. If the connection limit is reached, the oldest
//! connection is closed for a new one, as soon as its request has been answered. After a stop, no further connections
//! or requests are accepted; running requests continue.

use super::dispatch::Front;
use crate::ingress::monitor::Figures as _;
use hapax_host::listener::next_connection;
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use prometheus::IntGauge;
use rustix::net::sockopt;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{sleep, timeout};

/// After this silence the kernel asks whether a client is still there.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(75);
/// How long a client may read nothing of its answer, ms.
const STALLED_READ_TIMEOUT_MS: u32 = 60_000;
/// The maximum size of a request's head, bytes.
const HEAD_BYTES_MAX: usize = 32 << 10;
/// The read and write buffer size of one connection, bytes.
const BUFFER_BYTES: usize = 64 << 10;
/// How long one connection may take to yield to a new one, before another is asked.
const SLOT_YIELD_TIMEOUT: Duration = Duration::from_millis(20);
/// How long a connection that should yield may take to send its first request.
const FIRST_REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

/// The slot of one connection.
pub(super) struct ConnectionSlot {
    open: IntGauge,
    _permit: OwnedSemaphorePermit,
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        self.open.dec();
    }
}

/// Accepts connections, each with one of the `slots`, until the gateway is stopped.
pub(super) async fn accept(
    listener: TcpListener,
    front: Arc<Front>,
    slots: Arc<Semaphore>,
    mut stopped: watch::Receiver<bool>,
) {
    while let Some((stream, _)) = next_connection(&listener, "gateway", stopped.wait_for(|it| *it)).await {
        let permit = tokio::select! {
            permit = slot(&slots, &front) => permit,
            _ = stopped.wait_for(|it| *it) => None,
        };
        let Some(permit) = permit else { return };

        let open = front.metrics.connections("client");
        open.inc();
        let slot = Arc::new(ConnectionSlot { open, _permit: permit });
        hapax_host::task::spawn(serve(stream, Arc::clone(&front), slot, stopped.clone()));
    }
}

/// A slot for a new connection; `None` once the gateway has gone.
async fn slot(slots: &Arc<Semaphore>, front: &Front) -> Option<OwnedSemaphorePermit> {
    if let Ok(slot) = Arc::clone(slots).try_acquire_owned() {
        return Some(slot);
    }
    tracing::warn!("limits.connections is reached: closing the oldest connection for a new one");
    loop {
        front.crowded.notify_one();
        if let Ok(slot) = timeout(SLOT_YIELD_TIMEOUT, Arc::clone(slots).acquire_owned()).await {
            return slot.ok();
        }
    }
}

/// Serves one connection until it ends.
async fn serve(
    stream: TcpStream,
    front: Arc<Front>,
    slot: Arc<ConnectionSlot>,
    mut stopped: watch::Receiver<bool>,
) {
    if let Err(error) = prepare(&stream) {
        tracing::debug!(%error, "a connection was gone before its first request");
        return;
    }
    let (kept, begun) = (Arc::clone(&slot), Arc::new(Notify::new()));
    let (crowded, idle) = (Arc::clone(&front), front.idle);
    let has_begun = Arc::clone(&begun);
    let service = service_fn(move |request| {
        has_begun.notify_one();
        let (front, slot) = (Arc::clone(&front), Arc::clone(&slot));
        async move { Ok::<_, Infallible>(front.answer(request, slot).await) }
    });
    let mut builder = Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(idle).max_headers(super::proxy::HEADERS_MAX);
    builder.max_header_size(HEAD_BYTES_MAX).max_buf_size(BUFFER_BYTES);
    let connection = builder.serve_connection(TokioIo::new(stream), service).with_upgrades();
    tokio::pin!(connection);
    let is_stopped = async { stopped.wait_for(|stopped| *stopped).await.is_ok() };
    let mut ended = tokio::select! {
        ended = &mut connection => Some(ended),
        _ = is_stopped => None,
        // hyper would close a new connection although its first request is already on its way.
        () = crowded.crowded.notified() => tokio::select! {
            ended = &mut connection => Some(ended),
            () = begun.notified() => None,
            () = sleep(FIRST_REQUEST_TIMEOUT) => None,
        },
    };
    if ended.is_none() {
        connection.as_mut().graceful_shutdown();
        ended = Some(connection.await);
    }
    if let Some(Err(error)) = ended {
        tracing::debug!(error = &error as &dyn std::error::Error, "a connection ended early");
    }
    drop(kept);
}

/// A client that has disappeared, or does not read, must not keep its slot for ever.
fn prepare(stream: &TcpStream) -> std::io::Result<()> {
    stream.set_nodelay(true)?;
    sockopt::set_socket_keepalive(stream, true)?;
    sockopt::set_tcp_keepidle(stream, KEEPALIVE_INTERVAL)?;
    sockopt::set_tcp_user_timeout(stream, STALLED_READ_TIMEOUT_MS)?;
    Ok(())
}
