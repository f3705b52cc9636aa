//! The port of the HTTP API: HTTP/1.1, and HTTP/2 by the TLS handshake or with prior knowledge.
//!
//! Contract: beyond the limit of connections, a new one serves one call of a holder, or gets an error; see [`super::connection_slots`]. Each
//! connection has at most 128 concurrent requests, and heads of at most 16 KiB; see [`super::timeouts`] for the time
//! limits. A shutdown lets running requests finish. A response repeats the `Hapax-Call` of its request.

use super::body::Room;
use super::connection_slots::{Connection, ConnectionSlots};
use super::timeouts::{Requests, TimedStream};
use super::waiters::Waiters;
use super::{Api, Backend, answer, router};
use crate::telemetry::metrics::Metrics;
use axum::Router;
use axum::body::Body;
use axum::http::{HeaderName, Request};
use hapax_host::env::Env;
use hapax_host::listener::arrivals::{Arrival, Arrivals, PortLimits};
use hapax_host::listener::next_connection;
use hapax_host::net::{TcpListener, TcpStream};
use hapax_raft::base::security::{Security, Stream};
use hapax_tls::Port as Secured;
use hapax_wire::limits;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use hyper_util::service::TowerToHyperService;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, oneshot, watch};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{sleep, timeout};

/// The header by which a caller tells its own answer from one that a proxy has doubled or mixed up.
const CALL: HeaderName = HeaderName::from_static("hapax-call");
/// The maximum number of concurrent requests on an HTTP/2 connection.
const STREAMS_MAX: u32 = 128;
/// The maximum size of a request's head, bytes.
const HEAD_BYTES_MAX: u32 = 16 << 10;
/// The time limit for a TLS handshake.
const TLS_HANDSHAKE_TIMEOUT: Duration = Duration::from_millis(limits::HANDSHAKE_MS);
/// How long a connection beyond the limit may take to send its request.
const SPARE_CONNECTION_TIMEOUT: Duration = Duration::from_secs(1);

/// The port of a node's HTTP API.
pub struct Port {
    stop: watch::Sender<bool>,
    task: JoinHandle<()>,
}

impl Port {
    /// Starts to serve `listener` on the current runtime.
    #[must_use]
    pub fn start(
        (listener, limits): (TcpListener, PortLimits),
        backend: Arc<dyn Backend>,
        metrics: Arc<Metrics>,
        env: Env,
        security: Arc<Security>,
    ) -> Self {
        let is_local = listener.local_addr().is_ok_and(|address| address.ip().is_loopback());
        let room = Room::new();
        let api = Arc::new(Api {
            backend,
            metrics,
            env,
            room,
            intake: super::Intake::new(),
            waiters: Waiters::new(limits.connections),
            places: hapax_client::http_rules::SeenPlaces::default(),
            security,
            is_local,
        });
        Self::serving(listener, api, limits)
    }

    /// Like [`Port::start`], with the state of its requests given.
    pub(super) fn serving(listener: TcpListener, api: Arc<Api>, limits: PortLimits) -> Self {
        let (stop, stopped) = watch::channel(false);
        Self { stop, task: hapax_host::task::spawn(accept(listener, api, limits, stopped)) }
    }

    /// Accepts no new connections or requests; running requests are completed.
    pub fn drain(&self) {
        self.stop.send_replace(true);
    }

    /// Waits until every connection has ended, at most `within`; returns false if some have not.
    pub async fn drained(&mut self, within: Duration) -> bool {
        self.drain();
        self.task.is_finished() || timeout(within, &mut self.task).await.is_ok()
    }

    /// Like [`Port::drained`], then closes the remaining connections.
    pub async fn close(mut self, within: Duration) {
        if !self.drained(within).await {
            tracing::warn!("some connections of the HTTP API did not close in time");
        }
    }
}

impl Drop for Port {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn accept(
    listener: TcpListener,
    api: Arc<Api>,
    limits: PortLimits,
    mut stopped: watch::Receiver<bool>,
) {
    let slots = Arc::new(ConnectionSlots::new(limits.connections));
    // The sockets without a connection slot are handshakes with TLS, and spare connections. In the kernel's queue, a holder's
    // connection would wait behind all that are to be refused.
    let spare_count =
        if api.security.tls().is_some() { limits.arrivals.div_ceil(2) } else { limits.arrivals };
    let mut arrivals = Arrivals::new(limits.arrivals - spare_count);
    let spare = Arc::new(Semaphore::new(spare_count));
    let (router, gauge) = (router(Arc::clone(&api)), api.metrics.connections("api"));
    let mut open = JoinSet::new();
    while let Some((stream, from)) = next_connection(&listener, "api", stopped.wait_for(|it| *it)).await {
        while open.try_join_next().is_some() {}

        // Answers must be sent without delay; if this fails, so will the next read.
        let _broken = stream.set_nodelay(true);
        let (api, router) = (Arc::clone(&api), router.clone());
        let (stopped, gauge, slots) = (stopped.clone(), gauge.clone(), Arc::clone(&slots));
        if api.security.tls().is_some() {
            let arrival = arrivals.take().await;
            let spare = Arc::clone(&spare);
            open.spawn(async move {
                gauge.inc();
                secure((stream, from, arrival), api, router, (&slots, spare), stopped).await;
                gauge.dec();
            });
            continue;
        }
        let (slot, connection) = tokio::select! {
            biased;
            slot = slots.next_free() => (slot, Connection::new(from, None, slots.count)),
            slot = Arc::clone(&spare).acquire_owned() => (slot.ok(), Connection::spare(from, None)),
        };
        open.spawn(async move {
            gauge.inc();
            serve(stream.into(), connection, api, router, stopped).await;
            gauge.dec();
            drop(slot);
        });
    }
    drop(listener);
    while open.join_next().await.is_some() {}
}

/// Serves one TLS connection: it needs a handshake slot first, and then a connection slot.
async fn secure(
    (stream, from, arrival): (TcpStream, SocketAddr, Arrival),
    api: Arc<Api>,
    router: Router,
    (slots, spare): (&ConnectionSlots, Arc<Semaphore>),
    stopped: watch::Receiver<bool>,
) {
    let handshake = async {
        let tls = api.security.tls()?;
        timeout(TLS_HANDSHAKE_TIMEOUT, tls.accept(Secured::Api, stream)).await.ok()?.ok()
    };
    let admission = async {
        let stream = handshake.await?;
        let connection = Connection::new(from, stream.peer(), slots.count);
        if let Some(slot) = slots.take(&connection).await {
            return Some((slot, stream, connection));
        }

        let (connection, (_, never_needed)) = (Connection::spare(from, stream.peer()), oneshot::channel());
        Some(((spare.acquire_owned().await.ok()?, never_needed), stream, connection))
    };
    let Some(((_slot, needed), stream, connection)) = arrival.admit(from.ip(), Box::pin(admission)).await
    else {
        return;
    };
    tokio::select! {
        () = serve(stream, connection, api, router, stopped) => {}
        Ok(()) = needed => {}
    }
}

/// Serves one connection until it ends.
async fn serve(
    stream: Stream,
    connection: Arc<Connection>,
    api: Arc<Api>,
    router: Router,
    mut stopped: watch::Receiver<bool>,
) {
    let (requests, is_spare) = (Arc::new(Requests::default()), connection.is_spare);
    let io = TokioIo::new(TimedStream::new(stream, Arc::clone(&requests)));
    let router = TowerToHyperService::new(router);
    let service = service_fn(move |request: Request<Incoming>| {
        let in_flight = requests.begin();
        let call = request.headers().get(CALL).cloned();
        let answer =
            answer(Arc::clone(&api), router.clone(), Arc::clone(&connection), request.map(Body::new));
        async move {
            let mut answer = answer.await;
            drop(in_flight);
            if let (Ok(response), Some(call)) = (&mut answer, call) {
                response.headers_mut().insert(CALL, call);
            }
            answer
        }
    });
    let mut builder = Builder::new(TokioExecutor::new());
    let head_bytes = usize::try_from(HEAD_BYTES_MAX).unwrap_or(usize::MAX);
    // hyper's own timeout for heads would include the time between two requests.
    builder.http1().timer(TokioTimer::new()).header_read_timeout(None).max_buf_size(head_bytes);
    builder
        .http2()
        .timer(TokioTimer::new())
        .max_concurrent_streams(STREAMS_MAX)
        .max_header_list_size(HEAD_BYTES_MAX);
    let connection = builder.serve_connection(io, service);
    tokio::pin!(connection);
    let is_stopped = async { stopped.wait_for(|stopped| *stopped).await.is_ok() };
    let ended = tokio::select! {
        ended = &mut connection => Some(ended),
        _ = is_stopped => None,
        () = sleep(SPARE_CONNECTION_TIMEOUT), if is_spare => None,
    };
    let ended = match ended {
        Some(ended) => ended,
        None => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = ended {
        tracing::debug!(%error, "a connection of the HTTP API ended early");
    }
}
