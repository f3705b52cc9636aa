//! One connection to each node, opened on first use and reopened when lost.

use crate::backoff::Backoff;
use crate::config::ClientConfig;
use crate::env::{self, Env, Instant};
use crate::error::Error;
use crate::fork::Home;
use crate::link::{Link, Origin, dial};
use crate::routes::{Addr, Routes};
use hapax_core::ErrorCode;
use parking_lot::RwLock;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::{Mutex, OwnedMutexGuard, oneshot};

/// The maximum number of addresses: a cluster has at most 256 nodes, and the seeds may list them under other names.
const NODES_MAX: usize = 1024;

/// The connections of a client.
pub(crate) struct Pool {
    shared: Arc<Shared>,
    nodes: RwLock<HashMap<Addr, Arc<Node>>>,
    home: Home,
}

/// The shared state needed to open connections.
struct Shared {
    env: Env,
    config: Arc<ClientConfig>,
    routes: Arc<Routes>,
    /// The cluster from the configuration or the first node that served.
    origin: RwLock<Origin>,
    /// That of `origin`, for each call.
    successions: AtomicU64,
    connects: AtomicU64,
}

struct Node {
    link: RwLock<Option<Arc<Link>>>,
    /// Held while connecting to the node; other callers that need it wait for the result.
    dial: Arc<Mutex<Dial>>,
}

struct Dial {
    pause: Backoff,
    /// The time before which no attempt is made, and why the last one failed.
    not_before: Option<(Instant, Error)>,
}

impl Pool {
    pub(crate) fn new(
        env: Env,
        config: Arc<ClientConfig>,
        routes: Arc<Routes>,
        (origin, home): (Origin, Home),
    ) -> Self {
        let successions = AtomicU64::new(origin.successions);
        let (origin, connects) = (RwLock::new(origin), AtomicU64::new(0));
        let shared = Arc::new(Shared { env, config, routes, origin, successions, connects });
        Self { shared, nodes: RwLock::default(), home }
    }

    /// Returns the connection to `addr`, or opens one before `deadline`.
    ///
    /// # Errors
    /// Always definite. `unavailable` at once during the backoff after a failed attempt; `invalid` in a runtime
    /// inherited through a fork.
    pub(crate) async fn link(&self, addr: &Addr, deadline: Instant) -> Result<Arc<Link>, Error> {
        let node = self.node(addr)?;
        if let Some(link) = node.open(&self.shared) {
            return Ok(link);
        }
        self.home.check_runtime()?;
        let late = |code| Error::definite(code, format!("node {addr}: timed out connecting"));
        let dial = Arc::clone(&node.dial).lock_owned();
        let Some(dialling) = env::by(deadline, dial).await else { return Err(late(ErrorCode::Deadline)) };
        if let Some(link) = node.open(&self.shared) {
            return Ok(link);
        }
        if let Some((_, why)) = dialling.not_before.as_ref().filter(|(at, _)| self.shared.env.now() < *at) {
            if why.field() == Some("certificate") {
                return Err(why.clone());
            }
            let why = why.text().strip_prefix(&format!("node {addr}: ")).unwrap_or(why.text());
            let text = format!("node {addr}: unreachable: {why}");
            return Err(Error::definite(ErrorCode::Unavailable, text));
        }
        // In a task of its own: a caller with a short deadline, or one that disconnects, must not interrupt what others
        // need.
        let (sender, result) = oneshot::channel();
        let connecting = Arc::clone(&self.shared).connect(node, Arc::clone(addr), dialling);
        let _runs_to_its_end = self.shared.env.start(async move {
            let _caller_may_be_gone = sender.send(connecting.await);
        });
        match env::by(deadline, result).await {
            Some(Ok(connected)) => connected,
            _ => Err(late(ErrorCode::Unavailable)),
        }
    }

    /// The addresses with an open connection.
    pub(crate) fn connected(&self) -> Vec<Addr> {
        let nodes = self.nodes.read();
        nodes
            .iter()
            .filter(|(_, node)| node.open(&self.shared).is_some())
            .map(|(addr, _)| Arc::clone(addr))
            .collect()
    }

    /// The cluster, as far as it is known.
    pub(crate) fn origin(&self) -> Origin {
        *self.shared.origin.read()
    }

    /// The number of connections opened so far.
    pub(crate) fn connects(&self) -> u64 {
        self.shared.connects.load(Ordering::Relaxed)
    }

    fn node(&self, addr: &Addr) -> Result<Arc<Node>, Error> {
        if let Some(node) = self.nodes.read().get(addr) {
            return Ok(Arc::clone(node));
        }
        crate::config::check_addr(addr)?;
        let mut nodes = self.nodes.write();
        if nodes.len() >= NODES_MAX {
            nodes.retain(|_, node| node.open(&self.shared).is_some());
        }
        if nodes.len() >= NODES_MAX {
            return Err(Error::definite(ErrorCode::Unavailable, "too many node addresses"));
        }
        let fresh = || {
            let dial = Dial { pause: Backoff::new(self.shared.config.connect_backoff), not_before: None };
            Arc::new(Node { link: RwLock::new(None), dial: Arc::new(Mutex::new(dial)) })
        };
        Ok(Arc::clone(nodes.entry(Arc::clone(addr)).or_insert_with(fresh)))
    }
}

impl Shared {
    /// Connects to a node within the configuration's `connect_timeout`.
    async fn connect(
        self: Arc<Self>,
        node: Arc<Node>,
        addr: Addr,
        mut dialling: OwnedMutexGuard<Dial>,
    ) -> Result<Arc<Link>, Error> {
        let by = self.env.now() + self.config.connect_timeout;
        match dial(&self.env, &self.config, &self.routes, &addr, &self.origin, by).await {
            Ok(link) => {
                dialling.pause.reset();
                dialling.not_before = None;
                self.connects.fetch_add(1, Ordering::Relaxed);
                self.successions.fetch_max(link.successions, Ordering::Relaxed);
                let link = Arc::new(link);
                *node.link.write() = Some(Arc::clone(&link));
                Ok(link)
            }
            Err(error) => {
                dialling.not_before = Some((self.env.now() + dialling.pause.next(&self.env), error.clone()));
                Err(error)
            }
        }
    }
}

impl Node {
    /// Its connection, unless that is to a cluster which the client has left for a successor.
    fn open(&self, shared: &Shared) -> Option<Arc<Link>> {
        let successions = shared.successions.load(Ordering::Relaxed);
        self.link.read().as_ref().filter(|link| link.is_open() && link.successions >= successions).cloned()
    }
}
