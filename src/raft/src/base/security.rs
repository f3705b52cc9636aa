//! Authentication of connections, and access rights of clients.
//!
//! Contract: there is one per node. Without TLS every connection is accepted and may do everything. With TLS, a
//! connection between nodes is accepted only if both certificates belong to nodes of the configuration, each with the
//! name in its hello and the id that the cluster knows under that name. A client may do what the access table grants to
//! its name. Both can change while the node runs: connections that would no longer be accepted are closed.

use crate::base::call::{Caller, Origin};
use crate::base::client_usage::Usage;
use hapax_core::{Access, Ask, ErrorCode, Principal, Refusal};
use hapax_host::net::TcpStream;
use hapax_tls::{Peer, Port, Tls};
use hapax_wire::ids::NodeId;
use hapax_wire::map::Change;
use parking_lot::{Mutex, RwLock};
use std::collections::{BTreeMap, HashMap};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

/// A connection, encrypted or not. Written bytes may stay here until a flush.
pub type Stream = hapax_tls::Stream<TcpStream>;

/// Maximum interval between checks of the certificates of open connections: they expire by the wall clock.
const CERTIFICATE_CHECK_INTERVAL: Duration = Duration::from_secs(60);

/// A refused connection or request.
#[derive(Debug)]
pub struct Denied<'a> {
    /// The client's name; empty if it has none.
    pub client: &'a str,
    /// The SHA-256 of its certificate.
    pub certificate: Option<[u8; 32]>,
    /// Where it connected from, if that is known.
    pub from: Option<SocketAddr>,
    /// The port; absent for a call.
    pub port: Option<Port>,
    /// The call; absent if the connection was refused, or a request of another kind.
    pub ask: Option<&'a Ask>,
    /// The refusal that it received.
    pub refusal: &'a Refusal,
}

/// Receives refusals, and the nodes that were let in. Never blocks.
pub trait Denials: Send + Sync + 'static {
    /// Handles one refusal.
    fn denied(&self, denied: &Denied<'_>);
    /// Handles a node that was added to the map with this change.
    fn joined(&self, name: &str, change: &Change);
}

/// For those who keep no audit log.
pub struct NoDenials;

impl Denials for NoDenials {
    fn denied(&self, _: &Denied<'_>) {}
    fn joined(&self, _: &str, _: &Change) {}
}

/// A node's certificates and access table.
pub struct Security {
    tls: Option<Arc<Tls>>,
    access: RwLock<Arc<Access>>,
    denials: Arc<dyn Denials>,
    /// The nodes of the configuration, with their ids once the cluster is formed.
    known_nodes: RwLock<BTreeMap<NodeId, String>>,
    changes: watch::Sender<()>,
    usage: Mutex<InUse>,
}

/// The resources that clients use, as long as that matters.
#[derive(Default)]
struct InUse {
    clients: HashMap<String, Arc<Usage>>,
    /// The number of clients at which idle ones are removed.
    full: usize,
}

impl Security {
    /// No security: every caller may do everything.
    #[must_use]
    pub fn open() -> Arc<Self> {
        Self::with(None, Access::open(), Arc::new(NoDenials))
    }

    /// Every caller must prove its identity.
    #[must_use]
    pub fn new(tls: Arc<Tls>, access: Access, denials: Arc<dyn Denials>) -> Arc<Self> {
        Self::with(Some(tls), access, denials)
    }

    fn with(tls: Option<Arc<Tls>>, access: Access, denials: Arc<dyn Denials>) -> Arc<Self> {
        let (access, changes) = (RwLock::new(Arc::new(access)), watch::Sender::new(()));
        Arc::new(Self {
            tls,
            access,
            denials,
            known_nodes: RwLock::default(),
            changes,
            usage: Mutex::default(),
        })
    }

    /// The node's side of TLS; `None` without security.
    #[must_use]
    pub fn tls(&self) -> Option<&Arc<Tls>> {
        self.tls.as_ref()
    }

    /// The current access rights of clients.
    #[must_use]
    pub fn access(&self) -> Arc<Access> {
        Arc::clone(&self.access.read())
    }

    /// Replaces the access rights of clients, and has every open connection checked again.
    pub fn set_access(&self, access: Access) {
        *self.access.write() = Arc::new(access);
        self.judge_again();
    }

    /// Has every open connection checked again, as after a change of the trusted authorities.
    pub fn judge_again(&self) {
        self.changes.send_replace(());
    }

    /// Notifies when open connections must be checked again.
    #[must_use]
    pub fn changes(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }

    /// The resources that a client uses on this node; `None` if clients are not identified.
    #[must_use]
    pub fn usage(&self, principal: &Principal) -> Option<Arc<Usage>> {
        if principal.is_empty() {
            return None;
        }
        let InUse { clients, full } = &mut *self.usage.lock();
        if let Some(usage) = clients.get(principal.as_str()) {
            return Some(Arc::clone(usage));
        }
        if clients.len() >= *full {
            // Calls of the current second count, whether or not a connection is left.
            let now = Instant::now();
            clients.retain(|_, usage| Arc::strong_count(usage) > 1 || !usage.is_over(now));
            *full = 2 * clients.len() + 16;
        }
        let usage: Arc<Usage> = Arc::default();
        clients.insert(principal.as_str().to_owned(), Arc::clone(&usage));
        Some(usage)
    }

    /// Reports a refusal to the audit.
    pub fn denied(&self, denied: &Denied<'_>) {
        self.denials.denied(denied);
    }

    /// Reports the refusal of a call.
    pub fn denied_call(&self, caller: &Caller, ask: &Ask, refusal: &Refusal) {
        let (client, Origin { from, certificate }) = (caller.principal().as_str(), *caller.origin());
        self.denials.denied(&Denied { client, certificate, from, port: None, ask: Some(ask), refusal });
    }

    /// Reports a node that was added to the map.
    pub fn joined(&self, name: &str, change: &Change) {
        self.denials.joined(name, change);
    }

    /// Sets the names under which the cluster knows its nodes.
    pub fn set_ids<'a>(&self, nodes: impl Iterator<Item = (NodeId, &'a str)>) {
        *self.known_nodes.write() = nodes.map(|(id, name)| (id, name.to_owned())).collect();
    }

    /// Accepts a connection from a peer.
    pub async fn accept(&self, stream: TcpStream) -> io::Result<Stream> {
        match &self.tls {
            Some(tls) => tls.accept(Port::Peer, stream).await,
            None => Ok(stream.into()),
        }
    }

    /// Secures a new connection to a peer.
    pub(crate) async fn dial(&self, stream: TcpStream) -> io::Result<Stream> {
        match &self.tls {
            Some(tls) => tls.dial(Port::Peer, stream).await,
            None => Ok(stream.into()),
        }
    }

    /// Whether the node at the other end is the one that its first frame names.
    pub fn check_node(&self, peer: Option<&Peer>, name: &str, node: NodeId) -> Result<(), Refusal> {
        if self.tls.is_none() {
            return Ok(());
        }
        let refused = |why: &str| Err(Refusal::definite(ErrorCode::Unauthenticated, why));
        let Some(peer) = peer else { return refused("a node needs a certificate") };
        if !peer.identity.is_node(name) {
            return refused("the certificate belongs to another node than the one that connects");
        }
        if self.access().is_revoked(&peer.digest) {
            return refused("the certificate was revoked");
        }
        // A node's certificate is its permit to join, also with an empty disk and thus a new id. No node may speak for
        // another one.
        match self.known_nodes.read().get(&node) {
            Some(owner) if owner != name => refused("the cluster knows this id under another name"),
            _ => Ok(()),
        }
    }

    /// Whether a node of another region is accepted now; without TLS every one is.
    pub fn accepts_region(&self, peer: Option<&Peer>) -> bool {
        let is_trusted =
            |tls: &Tls, peer: &Peer| tls.still_trusts_region(peer) && !self.access().is_revoked(&peer.digest);
        self.tls.as_ref().is_none_or(|tls| peer.is_some_and(|peer| is_trusted(tls, peer)))
    }

    /// Ends when a node of another region would no longer be accepted.
    pub async fn until_region_refused(&self, peer: Option<Peer>) {
        let mut changes = self.changes();
        while self.accepts_region(peer.as_ref()) {
            let _changed = timeout(CERTIFICATE_CHECK_INTERVAL, changes.changed()).await;
        }
    }

    /// Ends when the node at the other end would no longer be accepted; never without TLS.
    pub async fn until_refused(&self, peer: Option<Peer>) {
        let (Some(tls), Some(peer)) = (&self.tls, peer) else { return std::future::pending().await };
        let mut changes = self.changes();
        while tls.still_trusts(&peer) && !self.access().is_revoked(&peer.digest) {
            // Whichever comes first.
            let _changed = timeout(CERTIFICATE_CHECK_INTERVAL, changes.changed()).await;
        }
        tracing::warn!(node = peer.identity.name, "the certificate of a node is no longer accepted");
    }
}

impl std::fmt::Debug for Security {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Security").field(&self.tls).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_calls_of_a_client_count_beyond_its_connections() {
        let security = Security::open();
        let calls = |name: &str| {
            let usage = security.usage(&Principal::new(name).unwrap()).unwrap();
            usage.may_call(10, 10, Instant::now())
        };
        assert_eq!(calls("ann"), 10);
        // Other clients arrive in the meantime, so that idle ones are removed.
        assert!((0..100).all(|n| calls(&format!("c{n}")) == 10));
        assert_eq!(calls("ann"), 0);
        tokio::time::advance(Duration::from_secs(2)).await;
        assert_eq!(calls("ann"), 10);
        assert!((0..1000).all(|n| calls(&format!("d{n}")) == 10));
        tokio::time::advance(Duration::from_secs(2)).await;
        assert!((0..1100).all(|n| calls(&format!("e{n}")) == 10));
        assert!(security.usage.lock().clients.len() < 2500, "idle clients are removed");
    }
}
