//! The gateway's port: accepts connections, and hands each request to the front.
//!
//! Contract: the number of connections, the size of heads and the time for both are limited. A client is disconnected
//! if it is idle for 75 s, or reads nothing of its answer for 60 s. If the connection limit is reached, the oldest
//! connection is closed for a new one, as soon as its request has been answered. After a stop, no further connections
//! or requests are accepted; running requests continue.

use super::front::Front;
use crate::ingress::monitor::Figures as _;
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

/// The time limit for idle clients, and for the head of a request.
const IDLE: Duration = Duration::from_secs(75);
/// How long a client may read nothing of its answer, ms.
const STALLED_MS: u32 = 60_000;
/// The maximum size of a request's head, bytes.
const HEAD_BYTES: usize = 32 << 10;
/// The read and write buffer size of one connection, bytes.
const BUFFER_BYTES: usize = 64 << 10;
/// How long one connection may take to yield to a new one, before another is asked.
const YIELD_WITHIN: Duration = Duration::from_millis(20);
/// How long a connection that should yield may take to send its first request.
const FIRST_WITHIN: Duration = Duration::from_secs(1);
/// The pause after a failed accept, for example when file descriptors run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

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

/// Accepts connections until the gateway is stopped. `places` are the connection slots.
pub(super) async fn accept(
    listener: TcpListener,
    front: Arc<Front>,
    places: Arc<Semaphore>,
    mut stopped: watch::Receiver<bool>,
) {
    loop {
        let next = async {
            match listener.accept().await {
                Ok((stream, _)) => Some(Ok((place(&places, &front).await?, stream))),
                Err(error) => Some(Err(error)),
            }
        };
        let accepted = tokio::select! {
            accepted = next => accepted,
            _ = stopped.wait_for(|stopped| *stopped) => return,
        };
        match accepted {
            Some(Ok((permit, stream))) => {
                let open = front.metrics.connections("client");
                open.inc();
                let place = Arc::new(ConnectionSlot { open, _permit: permit });
                hapax_host::task::spawn(serve(stream, Arc::clone(&front), place, stopped.clone()));
            }
            Some(Err(error)) => {
                tracing::warn!(%error, "a connection could not be accepted");
                sleep(ACCEPT_PAUSE).await;
            }
            None => return,
        }
    }
}

/// A slot for a new connection; `None` once the gateway has gone.
async fn place(places: &Arc<Semaphore>, front: &Front) -> Option<OwnedSemaphorePermit> {
    if let Ok(place) = Arc::clone(places).try_acquire_owned() {
        return Some(place);
    }
    tracing::warn!("limits.connections is reached: closing the oldest connection for a new one");
    loop {
        front.crowded.notify_one();
        if let Ok(place) = timeout(YIELD_WITHIN, Arc::clone(places).acquire_owned()).await {
            return place.ok();
        }
    }
}

/// Serves one connection until it ends.
async fn serve(
    stream: TcpStream,
    front: Arc<Front>,
    place: Arc<ConnectionSlot>,
    mut stopped: watch::Receiver<bool>,
) {
    if let Err(error) = prepare(&stream) {
        tracing::debug!(%error, "a connection was gone before its first request");
        return;
    }
    let (kept, begun) = (Arc::clone(&place), Arc::new(Notify::new()));
    let crowded = Arc::clone(&front);
    let has_begun = Arc::clone(&begun);
    let service = service_fn(move |request| {
        has_begun.notify_one();
        let (front, place) = (Arc::clone(&front), Arc::clone(&place));
        async move { Ok::<_, Infallible>(front.answer(request, place).await) }
    });
    let mut builder = Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(IDLE);
    builder.max_header_size(HEAD_BYTES).max_buf_size(BUFFER_BYTES);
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
            () = sleep(FIRST_WITHIN) => None,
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
    sockopt::set_tcp_keepidle(stream, IDLE)?;
    sockopt::set_tcp_user_timeout(stream, STALLED_MS)?;
    Ok(())
}
