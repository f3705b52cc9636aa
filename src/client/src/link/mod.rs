//! One connection to a node.
//!
//! Callers put calls on a bounded queue and wait. One task writes all queued calls as one frame in one write, and
//! returns answers as they arrive, in any order. The number of calls in flight is limited: one more is refused as
//! `overloaded`, definite. Verbs that end or extend a claim have [`call_slots`] of their own.
//!
//! **If the connection ends**, a call not yet passed to the socket definitely had no effect; the outcome of any other
//! call is unknown. [`pending`] tracks the difference per call.
//!
//! A call whose caller has disconnected is cancelled at the node. It keeps its slot until it is answered (or
//! its deadline is long past), since the node counts it until then.

mod call_slots;
mod dial;
mod origin;
mod owned;
mod pending;
mod reader;
mod writer;

pub(crate) use call_slots::Purpose;
pub(crate) use dial::{ask_init, dial};
pub(crate) use origin::Origin;

use crate::env::{self, Env, Instant, Task};
use crate::error::Error;
use crate::routes::Routes;
use crate::throttle;
use call_slots::CallSlots;
use hapax_core::{Answer, ErrorCode, Reply, Request, TraceParent};
use hapax_wire::client::admin::{AdminReply, AdminRequest};
use hapax_wire::client::{ShardTable, ToClient};
use hapax_wire::map::{Change, Map, ShardsUpdate};
use hapax_wire::status::NodeStatus;
use hapax_wire::version::{Addition, format_of};
use pending::{Pending, Waiting};
use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// A request, and the trace that it belongs to.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) request: Request,
    pub(crate) trace: Option<TraceParent>,
}

/// An entry of the writer's queue.
#[derive(Debug)]
enum Outgoing {
    Call { id: u64, deadline: Instant, call: Arc<Call> },
    Cancel { id: u64 },
    TableAsk { id: u64 },
    StatusAsk { id: u64 },
    MapAsk { id: u64, changes: Vec<Change> },
    ShardsAsk { id: u64, update: ShardsUpdate },
    AdminAsk { id: u64, request: AdminRequest },
    Ping { nonce: u64 },
}

/// The timeouts and limits of a connection.
#[derive(Clone, Copy, Debug)]
struct Bounds {
    call_slots: CallSlots,
    ping_after: Duration,
    ping_timeout: Duration,
}

/// The state shared by the callers and the connection's task.
#[derive(Debug)]
struct Shared {
    pending: Pending,
    queue: mpsc::WeakSender<Outgoing>,
    bounds: Bounds,
    routes: Arc<Routes>,
    env: Env,
}

/// A connection after its handshake. It closes when the last handle is dropped.
#[derive(Debug)]
pub(crate) struct Link {
    queue: mpsc::Sender<Outgoing>,
    shared: Arc<Shared>,
    /// The newest command format that the node supports.
    format: u8,
    /// That of the client's [`Origin`] when the node was admitted.
    pub(crate) successions: u64,
    _task: Task,
}

impl Link {
    /// Whether it still accepts calls.
    pub(crate) fn is_open(&self) -> bool {
        self.shared.pending.is_open()
    }

    /// Sends one call and waits for its answer until `deadline`.
    ///
    /// # Errors
    /// Definite if the call was not passed to the socket, indefinite otherwise.
    pub(crate) async fn call(&self, call: &Arc<Call>, deadline: Instant) -> Result<Answer, Error> {
        let call = &match call.request.in_format(self.format) {
            Cow::Borrowed(_) => Arc::clone(call),
            Cow::Owned(request) => Arc::new(Call { request, trace: call.trace }),
        };
        if call.request.ask.format() > self.format {
            let text = "the node runs an older version that does not support this call";
            return Err(Error::definite(ErrorCode::Version, text));
        }
        let make = |id| Outgoing::Call { id, deadline, call: Arc::clone(call) };
        match self.ask(Purpose::of(&call.request.ask), make, deadline).await? {
            ToClient::Answer(answer) => Ok(answer.answer),
            _ => Err(unexpected()),
        }
    }

    /// Requests the shard table.
    pub(crate) async fn table(&self, deadline: Instant) -> Result<ShardTable, Error> {
        match self.ask(Purpose::Question, |id| Outgoing::TableAsk { id }, deadline).await? {
            ToClient::Table(table) => Ok(table.table),
            _ => Err(unexpected()),
        }
    }

    /// Requests the node's status.
    pub(crate) async fn status(&self, deadline: Instant) -> Result<NodeStatus, Error> {
        match self.ask(Purpose::Question, |id| Outgoing::StatusAsk { id }, deadline).await? {
            ToClient::Status(status) => Ok(status.status),
            ToClient::Answer(answer) => Err(refused(answer.answer)),
            _ => Err(unexpected()),
        }
    }

    /// Makes changes to the map of the cluster, if any, and returns it.
    pub(crate) async fn map(&self, changes: Vec<Change>, deadline: Instant) -> Result<Map, Error> {
        self.ask_for_map(|id| Outgoing::MapAsk { id, changes }, deadline).await
    }

    /// Changes what the cluster's splits aim at, and returns its map.
    pub(crate) async fn set_shards(&self, update: ShardsUpdate, deadline: Instant) -> Result<Map, Error> {
        self.ask_for_map(|id| Outgoing::ShardsAsk { id, update }, deadline).await
    }

    async fn ask_for_map(&self, make: impl FnOnce(u64) -> Outgoing, deadline: Instant) -> Result<Map, Error> {
        match self.ask(Purpose::Question, make, deadline).await? {
            ToClient::MapIs(is) => Map::from_bytes(is.map.as_slice())
                .map_err(|error| Error::definite(ErrorCode::Version, error.to_string())),
            ToClient::Answer(answer) => Err(refused(answer.answer)),
            _ => Err(unexpected()),
        }
    }

    /// Sends a step of a backup or a recovery.
    pub(crate) async fn admin(&self, request: AdminRequest, deadline: Instant) -> Result<AdminReply, Error> {
        if request.is_of_archive() && self.format < format_of(Addition::Archive.version()) {
            return Err(Error::definite(
                ErrorCode::Version,
                "an archive needs all nodes upgraded, and none held",
            ));
        }
        match self.ask(Purpose::Question, |id| Outgoing::AdminAsk { id, request }, deadline).await? {
            ToClient::AdminAnswer(answer) => Ok(answer.reply),
            ToClient::Answer(answer) => Err(refused(answer.answer)),
            _ => Err(unexpected()),
        }
    }

    async fn ask(
        &self,
        purpose: Purpose,
        make: impl FnOnce(u64) -> Outgoing,
        deadline: Instant,
    ) -> Result<ToClient, Error> {
        let mut waiting = self.enter(purpose, make, deadline)?;
        match env::by(deadline, waiting.answer()).await {
            Some(answer) => {
                if let Ok(ToClient::Answer(it)) = &answer
                    && matches!(&it.answer.reply, Reply::Error(refusal) if refusal.field.as_deref() == Some(throttle::FIELD))
                {
                    self.shared.pending.note_overload(waiting.claims, self.shared.env.now());
                }
                answer
            }
            None => waiting.late(),
        }
    }

    fn enter(
        &self,
        purpose: Purpose,
        make: impl FnOnce(u64) -> Outgoing,
        deadline: Instant,
    ) -> Result<Waiting<'_>, Error> {
        let times = (self.shared.env.now(), deadline);
        let waiting =
            self.shared.pending.enter((purpose, self.shared.bounds.call_slots), &self.queue, times)?;
        match self.queue.try_send(make(waiting.id())) {
            Ok(()) => Ok(waiting),
            // Dropping `waiting` removes the entry: it was never queued.
            Err(mpsc::error::TrySendError::Full(_)) => Err(overloaded()),
            Err(mpsc::error::TrySendError::Closed(_)) => Err(self.shared.pending.reason()),
        }
    }
}

/// The error of a refused table or status request.
fn refused(answer: Answer) -> Error {
    match answer.reply {
        Reply::Error(refusal) => refusal.into(),
        _ => unexpected(),
    }
}

fn overloaded() -> Error {
    Error::definite(ErrorCode::Overloaded, "too many calls in flight on the connection")
}

fn unexpected() -> Error {
    Error::indefinite(ErrorCode::Version, "the node answered with another kind of message")
}

/// Reads and writes until one of the two ends; all pending calls then fail with its error.
async fn drive(shared: Arc<Shared>, mut queue: mpsc::Receiver<Outgoing>, opened: dial::Opened) {
    let closing = Closing(Arc::clone(&shared));
    let (mut read, mut write) = tokio::io::split(opened.stream);
    let error = tokio::select! {
        error = reader::run(&shared, &mut read, opened.decoder) => error,
        error = writer::run(&shared, &mut write, &mut queue) => error,
    };
    shared.pending.close(error);
    drop(closing);
}

/// Closes the pending table even if the task is aborted.
struct Closing(Arc<Shared>);

impl Drop for Closing {
    fn drop(&mut self) {
        self.0.pending.close(Error::definite(ErrorCode::Unavailable, "this client closed the connection"));
    }
}
