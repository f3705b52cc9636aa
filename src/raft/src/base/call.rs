//! A client's call, and the connection that waits for its reply.

use crate::base::client_usage::Usage;
use crate::base::served::{Served, Timing, address_hash};
use hapax_core::facts::Facts;
use hapax_core::{Answer, Ask, Principal, Request, TraceParent};
use std::collections::HashSet;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use tokio::sync::Notify;

/// Cancelled calls remembered for one connection: more than may be in flight on it.
const CANCELLED_MAX: usize = 2 * hapax_wire::limits::IN_FLIGHT;

/// A call as its caller sent it.
#[derive(Debug)]
pub struct Call {
    /// The caller's id for it, unique on its connection.
    pub id: u64,
    /// The time until the caller stops waiting, ms, as of the call's arrival.
    pub deadline_ms: u32,
    /// The frame that it came in, among those submitted together. Calls of one frame on one address take effect in its
    /// order, so those that go to one node are never separated.
    pub frame: u64,
    /// The verb.
    pub request: Request,
    /// The caller's trace.
    pub trace: Option<TraceParent>,
}

/// Receives replies. Implementations are bounded and never block: a connection that does not read its replies is
/// closed.
pub trait ReplySink: Send + Sync + 'static {
    /// Delivers replies; called once per call id, in any order.
    fn deliver(&self, answers: Vec<(u64, Answer)>);
}

/// The origin of a caller's connection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Origin {
    /// The other end of the connection.
    pub from: Option<SocketAddr>,
    /// The SHA-256 of its certificate.
    pub certificate: Option<[u8; 32]>,
}

/// A connection with an identity, shared by all calls that arrived on it.
pub struct Caller {
    principal: Principal,
    origin: Origin,
    trace_state: Option<String>,
    /// The resources that its client uses on this node; absent if clients are not identified.
    usage: Option<Arc<Usage>>,
    sink: Box<dyn ReplySink>,
    /// Whether the sink receives answers even after the connection is gone.
    outlives_connection: bool,
    /// Whether another region has forwarded its calls: they are not forwarded to a region again.
    is_of_region: bool,
    open: Arc<AtomicBool>,
    given_up: Arc<parking_lot::Mutex<GivenUp>>,
}

/// The calls of a connection that were given up.
#[derive(Default)]
struct GivenUp {
    calls: HashSet<u64>,
    is_all: bool,
    /// Notified when a caller gives up.
    watchers: Vec<Weak<Notify>>,
}

impl GivenUp {
    fn notify(&self) {
        self.watchers.iter().filter_map(Weak::upgrade).for_each(|watcher| watcher.notify_one());
    }
}

impl Caller {
    /// For a connection of `principal`, which is empty in a cluster without security.
    #[must_use]
    pub fn new(principal: Principal, sink: Box<dyn ReplySink>) -> Arc<Self> {
        Self::known(principal, (Origin::default(), None), sink, Arc::new(AtomicBool::new(true)))
    }

    /// One of several callers that are gone together, once `open` is false; with its origin and its client's usage.
    #[must_use]
    pub fn known(
        principal: Principal,
        (origin, usage): (Origin, Option<Arc<Usage>>),
        sink: Box<dyn ReplySink>,
        open: Arc<AtomicBool>,
    ) -> Arc<Self> {
        Arc::new(Self::of(principal, (origin, usage), sink, open))
    }

    /// The same for the calls of one HTTP request, which may have a `tracestate`.
    #[must_use]
    pub fn traced(
        principal: Principal,
        from: (Origin, Option<Arc<Usage>>),
        sink: Box<dyn ReplySink>,
        open: Arc<AtomicBool>,
        trace_state: Option<String>,
    ) -> Arc<Self> {
        Arc::new(Self { trace_state, ..Self::of(principal, from, sink, open) })
    }

    /// The same for a client whose calls another region has forwarded.
    #[must_use]
    pub fn of_region(
        principal: Principal,
        from: (Origin, Option<Arc<Usage>>),
        sink: Box<dyn ReplySink>,
        open: Arc<AtomicBool>,
    ) -> Arc<Self> {
        Arc::new(Self { is_of_region: true, ..Self::of(principal, from, sink, open) })
    }

    fn of(
        principal: Principal,
        (origin, usage): (Origin, Option<Arc<Usage>>),
        sink: Box<dyn ReplySink>,
        open: Arc<AtomicBool>,
    ) -> Self {
        let (outlives_connection, is_of_region, given_up) = (false, false, Arc::default());
        Self {
            principal,
            origin,
            trace_state: None,
            usage,
            sink,
            outlives_connection,
            is_of_region,
            open,
            given_up,
        }
    }

    /// Whether another region has forwarded its calls.
    #[must_use]
    pub fn is_of_region(&self) -> bool {
        self.is_of_region
    }

    /// The same caller with another sink, which receives answers even after the connection is gone. Calls that are
    /// given up are given up for both.
    #[must_use]
    pub fn with_sink(&self, sink: Box<dyn ReplySink>) -> Arc<Self> {
        Arc::new(Self {
            principal: self.principal.clone(),
            origin: self.origin,
            trace_state: self.trace_state.clone(),
            usage: self.usage.clone(),
            sink,
            outlives_connection: true,
            is_of_region: self.is_of_region,
            open: Arc::clone(&self.open),
            given_up: Arc::clone(&self.given_up),
        })
    }

    /// The resources that its client uses on this node; absent if clients are not identified.
    #[must_use]
    pub fn usage(&self) -> Option<&Arc<Usage>> {
        self.usage.as_ref()
    }

    /// The `tracestate` of its calls.
    #[must_use]
    pub fn trace_state(&self) -> Option<&str> {
        self.trace_state.as_deref()
    }

    /// The origin of its connection.
    #[must_use]
    pub fn origin(&self) -> &Origin {
        &self.origin
    }

    /// Its identity.
    #[must_use]
    pub fn principal(&self) -> &Principal {
        &self.principal
    }

    /// The record of an answer to one of its calls that did not go through a shard's queue on this node.
    #[must_use]
    pub fn served<'a>(
        &'a self,
        shard: u32,
        (ask, trace): (&'a Ask, Option<TraceParent>),
        answer: &'a Answer,
    ) -> Served<'a> {
        let of_claim = if let Ask::Claim(claim) = ask { claim.trace.as_ref() } else { None };
        Served {
            shard,
            verb: ask.name(),
            address: ask.address(),
            address_hash: ask.address().map_or(0, address_hash),
            claim: None,
            token: None,
            answer,
            facts: Facts::default(),
            stopped_duplicate: false,
            is_dry_run: matches!(ask, Ask::Import(import) if import.dry_run),
            principal: &self.principal,
            from: self.origin.from.map(|from| from.ip()),
            trace: trace.or_else(|| TraceParent::parse(of_claim?.as_str())),
            trace_state: self.trace_state(),
            timing: Timing::default(),
        }
    }

    /// Marks the connection as gone: its waiting calls are never granted.
    pub fn close(&self) {
        // Before taking the lock: a later subscriber sees it at its first check.
        self.open.store(false, Ordering::Release);
        self.given_up.lock().notify();
    }

    /// Notes that the caller has cancelled a call. The call's answer removes the cancellation. One that comes after the
    /// answer stays, so all are cleared when there are too many.
    pub fn cancel(&self, id: u64) {
        let mut given_up = self.given_up.lock();
        if given_up.calls.len() >= CANCELLED_MAX {
            given_up.calls.clear();
        }
        given_up.calls.insert(id);
        given_up.notify();
    }

    /// Marks all of its calls as given up. Unlike after [`Caller::close`], they are still answered.
    pub fn cancel_all(&self) {
        let mut given_up = self.given_up.lock();
        given_up.is_all = true;
        given_up.notify();
    }

    /// Notifies `watcher`, for as long as it lives, whenever [`Caller::wants`] may have changed for a call.
    pub fn watch(&self, watcher: &Arc<Notify>) {
        let watchers = &mut self.given_up.lock().watchers;
        if watchers.len() == watchers.capacity() {
            watchers.retain(|watcher| watcher.strong_count() > 0);
            watchers.reserve(watchers.len());
        }
        watchers.push(Arc::downgrade(watcher));
    }

    /// Whether the caller still waits for the reply to this call.
    #[must_use]
    pub fn wants(&self, id: u64) -> bool {
        let given_up = self.given_up.lock();
        self.open.load(Ordering::Acquire) && !given_up.is_all && !given_up.calls.contains(&id)
    }

    /// Delivers replies, and removes the cancellations of their calls.
    pub fn deliver(&self, answers: Vec<(u64, Answer)>) {
        {
            let calls = &mut self.given_up.lock().calls;
            if !calls.is_empty() {
                for (id, _) in &answers {
                    calls.remove(id);
                }
            }
        }
        if self.outlives_connection || self.open.load(Ordering::Acquire) {
            self.sink.deliver(answers);
        }
    }
}
