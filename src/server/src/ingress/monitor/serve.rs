//! Limited, short-lived connections.
//!
//! Contract: the number of connections and the duration of each, including its TLS handshake, are limited. If all slots
//! are taken, the oldest connection is closed: clients that send nothing must not block a liveness probe.

use super::HttpLimits;
use crate::security::identify;
use axum::Router;
use axum::body::Body;
use axum::http::{HeaderMap, Request, header};
use hapax_core::{ErrorCode, Principal, Refusal};
use hapax_host::listener::next_connection;
use hapax_host::net::{TcpListener, TcpStream};
use hapax_raft::base::security::{Denied, Security};
use hapax_tls::{Peer, Port};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use prometheus::IntGauge;
use std::collections::VecDeque;
use std::future::Future;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::timeout;

/// The refusal of a request that a web page may have sent.
const PUBLIC_HOST: &str = "requests with a public Host name on a loopback address are refused: use localhost";

/// The sender of a request; on a node without security the name is empty.
#[derive(Clone)]
pub(super) struct Sender(pub(super) Result<Principal, Refusal>);

/// What the port serves.
#[derive(Clone)]
pub(super) struct Routes {
    pub(super) router: Router,
    /// The paths that refuse whoever is no monitor.
    pub(super) guarded: &'static [&'static str],
    /// Whether only the loopback address keeps others out, so that a request must not name a public host.
    pub(super) checks_host: bool,
}

/// The bearer token of a request.
pub(crate) fn token<B>(request: &Request<B>) -> Option<&[u8]> {
    let value = request.headers().get(header::AUTHORIZATION)?.as_bytes();
    let (scheme, token) = value.split_at_checked("bearer ".len())?;
    scheme.eq_ignore_ascii_case(b"bearer ").then_some(token)
}

/// Whether the request names a public host. A web page can make its own host name resolve to this machine, and the
/// browser then treats this port as the page's own server (DNS rebinding).
pub(crate) fn is_rebound(headers: &HeaderMap) -> bool {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let name = host.rsplit_once(':').map_or(host, |(name, _)| name).trim_end_matches('.');
    let is_private = ["localhost", "internal", "local"].iter().any(|end| name.ends_with(&format!(".{end}")));
    name.contains('.') && !is_private && name.parse::<std::net::Ipv4Addr>().is_err()
}

/// Serves until `stop` completes.
pub(super) async fn serve(
    listener: TcpListener,
    limits: HttpLimits,
    security: Arc<Security>,
    (routes, open): (Routes, IntGauge),
    stop: impl Future<Output = ()> + Send,
) {
    let mut slots = MonitorSlots::new(limits.connections);
    tokio::pin!(stop);
    while let Some((stream, from)) = next_connection(&listener, "http", &mut stop).await {
        let (slot, needed) = slots.take().await;
        let (security, routes, open) = (Arc::clone(&security), routes.clone(), open.clone());
        hapax_host::task::spawn(async move {
            open.inc();
            tokio::select! {
                _ = timeout(limits.connection, connection((stream, from), security, routes)) => {}
                Ok(()) = needed => {}
            }
            open.dec();
            drop(slot);
        });
    }
}

async fn connection((stream, from): (TcpStream, SocketAddr), security: Arc<Security>, routes: Routes) {
    let stream = match security.tls() {
        Some(tls) => tls.accept(Port::Http, stream).await,
        None => Ok(stream.into()),
    };
    let Ok(stream) = stream else { return };
    let peer = stream.peer().map(Arc::new);
    let Routes { router, guarded, checks_host } = routes;
    let router = TowerToHyperService::new(router);
    let service = service_fn(move |request: Request<Incoming>| {
        use hyper::service::Service as _;
        let mut request = request.map(Body::new);
        let sender = if checks_host && is_rebound(request.headers()) {
            Sender(Err(Refusal::definite(ErrorCode::Forbidden, PUBLIC_HOST)))
        } else {
            sender(&security, (from, peer.as_ref()), &request, guarded)
        };
        request.extensions_mut().insert(sender);
        router.call(request)
    });
    if let Err(error) = http1::Builder::new().serve_connection(TokioIo::new(stream), service).await {
        tracing::debug!(%error, "an HTTP connection ended early");
    }
}

fn sender<B>(
    security: &Security,
    (from, peer): (SocketAddr, Option<&Arc<Peer>>),
    request: &Request<B>,
    guarded: &[&str],
) -> Sender {
    let checked = identify(security, (Some(from), peer), token(request))
        .and_then(|caller| security.access().check_monitor(&caller.principal).map(|()| caller.principal));
    // The other paths have an answer for everyone.
    if let Err(refusal) = &checked
        && guarded.contains(&request.uri().path())
    {
        let (client, certificate) =
            (peer.map_or("", |peer| &peer.identity.name), peer.map(|peer| peer.digest));
        security.denied(&Denied {
            client,
            certificate,
            from: Some(from),
            port: Some(Port::Http),
            ask: None,
            refusal,
        });
    }
    Sender(checked)
}

/// The connection slots.
struct MonitorSlots {
    free: Arc<Semaphore>,
    /// Closes an open connection when sent; the oldest first.
    ends: VecDeque<oneshot::Sender<()>>,
}

impl MonitorSlots {
    fn new(count: usize) -> Self {
        Self { free: Arc::new(Semaphore::new(count)), ends: VecDeque::new() }
    }

    /// A slot, and a notification when it is needed for another connection.
    async fn take(&mut self) -> (Option<OwnedSemaphorePermit>, oneshot::Receiver<()>) {
        self.ends.retain(|end| !end.is_closed());
        let slot = match Arc::clone(&self.free).try_acquire_owned() {
            Ok(slot) => Some(slot),
            Err(_) => {
                if let Some(oldest) = self.ends.pop_front() {
                    let _ended_by_itself = oldest.send(());
                }
                // The semaphore is never closed.
                Arc::clone(&self.free).acquire_owned().await.ok()
            }
        };
        let (end, needed) = oneshot::channel();
        self.ends.push_back(end);
        (slot, needed)
    }
}
