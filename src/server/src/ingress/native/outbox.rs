//! The queue of replies for a connection's writer.

use crate::service::{REPLY_BYTES, payload_bytes};
use hapax_core::{Answer, Blob, Refusal, Reply};
use hapax_raft::base::call::ReplySink;
use hapax_raft::base::client_usage::{Usage, Used};
use hapax_wire::client::admin::{AdminReply, PART_BYTES};
use hapax_wire::client::archive::ChangesReply;
use hapax_wire::client::init::InitReply;
use hapax_wire::status::NodeStatus;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::sync::Notify;

/// This much may be queued for any connection, however much is queued for others.
const SMALL_BYTES: usize = 16 << 10;

/// An item to be written.
#[derive(Debug)]
pub(super) enum Item {
    /// The answer to a call.
    Answer(u64, Answer),
    /// The reply to a request for the shard table; 0 if there was no request.
    Table(u64),
    /// The reply to a request for the node's status.
    Status(u64, Box<NodeStatus>),
    /// The map of the cluster.
    Map(u64, Blob),
    /// The result of a step of a backup or a recovery.
    Admin(u64, AdminReply),
    /// The reply to a request about the founding.
    Init(u64, InitReply),
    /// The report for a question about the whole cluster.
    Report(u64, Blob),
    /// The reply to a ping.
    Pong(u64),
}

/// The end of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// The peer receives this refusal.
    Refused(Refusal),
    /// The peer has gone.
    Gone,
}

/// The total size of replies queued on all connections.
#[derive(Debug)]
pub(super) struct Waiting {
    bytes: AtomicUsize,
    connections: AtomicUsize,
    limit_bytes: usize,
}

impl Waiting {
    /// An empty count with this limit.
    pub(super) fn new(limit_bytes: usize) -> Arc<Self> {
        Arc::new(Self { bytes: AtomicUsize::new(0), connections: AtomicUsize::new(0), limit_bytes })
    }

    /// Whether a connection with `own` queued bytes must be closed. From half of the limit on, this applies to
    /// connections with at least the average, and at the limit to any that adds to it. A connection with small replies
    /// is never closed.
    fn is_too_much(&self, own: usize) -> bool {
        let (all, connections) =
            (self.bytes.load(Ordering::Relaxed), self.connections.load(Ordering::Relaxed));
        let is_average = own.saturating_mul(connections) >= all;
        own > SMALL_BYTES && (all > self.limit_bytes || is_average && all > self.limit_bytes / 2)
    }
}

/// The queue between answering tasks and the writer. Limited by size; never blocks.
pub(super) struct Outbox {
    state: Mutex<State>,
    changed: Notify,
    limit_bytes: usize,
    all: Arc<Waiting>,
    in_flight: AtomicUsize,
}

#[derive(Default)]
struct State {
    /// The same bytes, counted against the limit of this client.
    used: Option<Used>,
    items: Vec<Item>,
    bytes: usize,
    /// The size of the items being written.
    writing_bytes: usize,
    end: Option<End>,
}

/// The writer's next step.
pub(super) enum Next {
    /// Write these items.
    Items(Vec<Item>),
    /// Send the reason, and close.
    End(End),
}

impl Outbox {
    pub(super) fn new(limit_bytes: usize, all: &Arc<Waiting>, usage: Option<&Arc<Usage>>) -> Arc<Self> {
        all.connections.fetch_add(1, Ordering::Relaxed);
        Arc::new(Self {
            state: Mutex::new(State { used: usage.map(Usage::bytes), ..State::default() }),
            changed: Notify::new(),
            limit_bytes,
            all: Arc::clone(all),
            in_flight: AtomicUsize::new(0),
        })
    }

    /// The number of unanswered calls.
    pub(super) fn in_flight(&self) -> usize {
        self.in_flight.load(Ordering::Acquire)
    }

    /// Counts calls that are about to be submitted.
    pub(super) fn took(&self, calls: usize) {
        self.in_flight.fetch_add(calls, Ordering::AcqRel);
    }

    /// Abandons the calls in flight; returns their number.
    pub(super) fn forget(&self) -> usize {
        self.in_flight.swap(0, Ordering::AcqRel)
    }

    /// Queues an item.
    pub(super) fn put(&self, item: Item) {
        let bytes = weight(&item);
        self.add(std::iter::once(item), bytes);
    }

    /// Ends the connection after the queued items have been written. Only the first reason counts.
    pub(super) fn end(&self, end: End) {
        self.state.lock().end.get_or_insert(end);
        self.changed.notify_one();
    }

    /// Waits for the next step.
    pub(super) async fn next(&self) -> Next {
        loop {
            if let Some(next) = self.take() {
                return next;
            }
            self.changed.notified().await;
            // Replies that arrive now can be sent in the same write.
            tokio::task::yield_now().await;
        }
    }

    /// Must be called when the last items have been written.
    pub(super) fn wrote(&self) {
        let written = {
            let mut state = self.state.lock();
            let (written, left) = (std::mem::take(&mut state.writing_bytes), state.bytes);
            // Reducing the usage never exceeds the limit.
            let _fits = state.used.as_mut().is_none_or(|used| used.set(left));
            written
        };
        self.all.bytes.fetch_sub(written, Ordering::Relaxed);
    }

    fn take(&self) -> Option<Next> {
        let mut state = self.state.lock();
        if state.end == Some(End::Gone) {
            return Some(Next::End(End::Gone));
        }
        if !state.items.is_empty() {
            state.writing_bytes += std::mem::take(&mut state.bytes);
            return Some(Next::Items(std::mem::take(&mut state.items)));
        }
        state.end.clone().map(Next::End)
    }

    fn add(&self, items: impl Iterator<Item = Item>, bytes: usize) {
        {
            let mut state = self.state.lock();
            if state.end.is_some() {
                return;
            }
            let own = state.bytes + state.writing_bytes + bytes;
            self.all.bytes.fetch_add(bytes, Ordering::Relaxed);
            let is_over = state.used.as_mut().is_some_and(|used| !used.set(own));
            if is_over || own > self.limit_bytes || self.all.is_too_much(own) {
                self.all.bytes.fetch_sub(own, Ordering::Relaxed);
                // The queued items would never be read; drop them, so that the reason can be sent.
                *state = State { end: Some(End::Refused(too_slow())), ..State::default() };
            } else {
                state.items.extend(items);
                state.bytes += bytes;
            }
        }
        self.changed.notify_one();
    }
}

impl Drop for Outbox {
    fn drop(&mut self) {
        let state = self.state.get_mut();
        self.all.bytes.fetch_sub(state.bytes + state.writing_bytes, Ordering::Relaxed);
        self.all.connections.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Delivers answers to a connection.
pub(super) struct Sink {
    pub(super) outbox: Arc<Outbox>,
    /// Called with the number of answered calls, for the count over all connections.
    pub(super) answered: Box<dyn Fn(usize) + Send + Sync>,
    /// Whether the client can read a flow and a holder in a view.
    pub(super) knows_flows: bool,
}

impl ReplySink for Sink {
    fn deliver(&self, mut answers: Vec<(u64, Answer)>) {
        for (_, answer) in answers.iter_mut().filter(|_| !self.knows_flows) {
            match &mut answer.reply {
                Reply::State(view) => view.drop_flow(),
                Reply::Page(page) => page.rows.iter_mut().for_each(|row| row.view.drop_flow()),
                _ => {}
            }
        }

        let count = answers.len();
        let bytes = answers.iter().map(|(_, answer)| REPLY_BYTES + payload_bytes(answer)).sum();
        self.outbox.add(answers.into_iter().map(|(id, answer)| Item::Answer(id, answer)), bytes);
        // Once the connection has abandoned its calls, they are not counted again.
        let left = |calls: usize| calls.checked_sub(count);
        if self.outbox.in_flight.try_update(Ordering::AcqRel, Ordering::Acquire, left).is_ok() {
            (self.answered)(count);
        }
    }
}

fn too_slow() -> Refusal {
    let text = "replies were not read fast enough; calls in flight may have had their effect";
    Refusal::indefinite(hapax_core::ErrorCode::Overloaded, text)
}

fn weight(item: &Item) -> usize {
    REPLY_BYTES
        + match item {
            Item::Answer(_, answer) => payload_bytes(answer),
            // A table or a status has about so much for each of up to a thousand shards.
            Item::Table(_) | Item::Status(..) | Item::Map(..) => 64 * 1024,
            Item::Admin(_, AdminReply::Changes(ChangesReply::Changes(changes))) => changes.rows.len(),
            Item::Admin(..) | Item::Init(_, InitReply::Report(_)) => PART_BYTES,
            Item::Init(_, InitReply::Identity(_)) => 0,
            Item::Report(_, report) => report.len(),
            Item::Pong(_) => 0,
        }
}
