//! The calls in flight on a connection, and their results.

use super::call_slots::{CallSlots, Purpose, Taken};
use super::{Outgoing, overloaded, unexpected};
use crate::env::Instant;
use crate::error::Error;
use crate::throttle::{self, Throttle};
use hapax_core::ErrorCode;
use hapax_wire::client::ToClient;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// How long an abandoned call keeps its slot after its deadline: a node that has not answered by then never will.
const ABANDONED_CALL_TIMEOUT: Duration = Duration::from_secs(10);

type AnswerResult = Result<ToClient, Error>;

/// The table of calls that wait for an answer.
#[derive(Debug, Default)]
pub(super) struct Pending {
    table: Mutex<Table>,
}

#[derive(Debug, Default)]
struct Table {
    last_id: u64,
    entries: HashMap<u64, Entry>,
    taken: Taken,
    throttle: Throttle,
    closed: Option<Error>,
}

#[derive(Debug)]
struct Entry {
    purpose: Purpose,
    /// Whether it was passed to the socket: from then on, only its answer shows its outcome.
    sent: bool,
    deadline: Instant,
    /// `None` once the caller has disconnected.
    caller: Option<oneshot::Sender<AnswerResult>>,
}

impl Pending {
    pub(super) fn is_open(&self) -> bool {
        self.table.lock().closed.is_none()
    }

    /// Takes a call slot, if one is free.
    pub(super) fn enter<'a>(
        &'a self,
        (purpose, call_slots): (Purpose, CallSlots),
        queue: &'a mpsc::Sender<Outgoing>,
        (now, deadline): (Instant, Instant),
    ) -> Result<Waiting<'a>, Error> {
        let mut table = self.table.lock();
        if let Some(reason) = &table.closed {
            return Err(reason.clone());
        }
        if !table.taken.has_room(purpose, call_slots) {
            table.drop_abandoned(now);
        }
        if !table.taken.has_room(purpose, call_slots) {
            return Err(overloaded());
        }
        if purpose == Purpose::Claim && table.taken.claims >= table.throttle.limit(now) {
            return Err(throttle::refusal().into());
        }
        table.last_id += 1;
        let id = table.last_id;
        let (caller, answer) = oneshot::channel();
        table.taken.take(purpose);
        table.entries.insert(id, Entry { purpose, sent: false, deadline, caller: Some(caller) });
        Ok(Waiting { pending: self, queue, id, claims: table.taken.claims, answer, done: false })
    }

    /// Notes that the node has refused a claim for lack of processor time, while so many were under way.
    pub(super) fn note_overload(&self, claims: usize, now: Instant) {
        self.table.lock().throttle.note_overload(claims, now);
    }

    /// Notes that the writer is about to pass `id` to the socket. Returns false if its caller has disconnected: the
    /// call is then not sent.
    pub(super) fn send(&self, id: u64) -> bool {
        match self.table.lock().entries.get_mut(&id) {
            Some(entry) => {
                entry.sent = true;
                true
            }
            None => false,
        }
    }

    /// Ends a call with an error of this client.
    pub(super) fn fail(&self, id: u64, error: Error) {
        self.deliver([(id, Err(error))]);
    }

    /// Delivers answers to their callers. Ignores unknown ids: a node may send a second, late answer.
    pub(super) fn deliver(&self, answers: impl IntoIterator<Item = (u64, AnswerResult)>) {
        let mut table = self.table.lock();
        for (id, answer) in answers {
            if let Some(Entry { caller: Some(caller), .. }) = table.remove(id) {
                let _caller_may_be_gone = caller.send(answer);
            }
        }
    }

    /// Ends all calls; the first reason given applies.
    pub(super) fn close(&self, reason: Error) {
        let mut table = self.table.lock();
        if table.closed.is_some() {
            return;
        }
        for (_, entry) in table.entries.drain() {
            if let Some(caller) = entry.caller {
                let _caller_may_be_gone = caller.send(Err(lost(entry.sent, &reason)));
            }
        }
        table.closed = Some(reason);
    }

    /// The reason why the connection is closed.
    pub(super) fn reason(&self) -> Error {
        let closed = self.table.lock().closed.clone();
        closed.unwrap_or_else(|| Error::definite(ErrorCode::Unavailable, "the connection is closing"))
    }

    /// Ends the wait for `id`. One lock decides whether it was sent and whether it may still be sent: after this
    /// returned [`Left::Unsent`], [`Pending::send`] refuses to send it.
    fn leave(&self, id: u64) -> Left {
        let mut table = self.table.lock();
        match table.entries.get_mut(&id) {
            Some(entry) if entry.sent => {
                entry.caller = None;
                Left::Sent
            }
            Some(_) => {
                table.remove(id);
                Left::Unsent
            }
            None => Left::Answered,
        }
    }
}

impl Table {
    fn remove(&mut self, id: u64) -> Option<Entry> {
        let entry = self.entries.remove(&id)?;
        self.taken.give_back(entry.purpose);
        Some(entry)
    }

    /// Removes calls that have no caller and that the node will no longer answer.
    fn drop_abandoned(&mut self, now: Instant) {
        let Self { entries, taken, .. } = self;
        entries.retain(|_, entry| {
            let is_kept = entry.caller.is_some() || now < entry.deadline + ABANDONED_CALL_TIMEOUT;
            if !is_kept {
                taken.give_back(entry.purpose);
            }
            is_kept
        });
    }
}

/// The state of a call when its caller stopped waiting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Left {
    /// Not passed to the socket, and never will be.
    Unsent,
    /// Passed to the socket: the node may execute it.
    Sent,
    /// Its answer arrived at the same moment.
    Answered,
}

/// The error of a call whose connection ended.
fn lost(sent: bool, reason: &Error) -> Error {
    if sent {
        Error::indefinite(ErrorCode::Unavailable, format!("the connection ended: {}", reason.text()))
    } else {
        reason.clone()
    }
}

/// A call in flight; cancelled if dropped unanswered.
pub(super) struct Waiting<'a> {
    pending: &'a Pending,
    queue: &'a mpsc::Sender<Outgoing>,
    id: u64,
    /// How many claims were under way when it began.
    pub(super) claims: usize,
    answer: oneshot::Receiver<AnswerResult>,
    done: bool,
}

impl Waiting<'_> {
    pub(super) fn id(&self) -> u64 {
        self.id
    }

    pub(super) async fn answer(&mut self) -> AnswerResult {
        let answer = (&mut self.answer).await;
        self.done = true;
        answer.unwrap_or_else(|_| Err(unexpected()))
    }

    /// Gives up after the deadline. Returns the answer if it arrived at the same moment.
    pub(super) fn late(mut self) -> AnswerResult {
        match self.leave() {
            Left::Unsent => Err(Error::late(false)),
            Left::Sent => Err(Error::late(true)),
            Left::Answered => self.answer.try_recv().unwrap_or_else(|_| Err(Error::late(true))),
        }
    }

    fn leave(&mut self) -> Left {
        self.done = true;
        let left = self.pending.leave(self.id);
        if left == Left::Sent {
            // A full queue means that the node does not read; it will notice the missing caller when the call's own
            // deadline passes.
            let _best_effort = self.queue.try_send(Outgoing::Cancel { id: self.id });
        }
        left
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        if !self.done {
            self.leave();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::hint::spin_loop;
    use std::sync::atomic::{AtomicU64, Ordering};

    /// The writer of these tests: sends every queued call at once.
    fn write(pending: &Pending, next: &AtomicU64, was_sent: &AtomicU64) {
        let mut last = 0;
        loop {
            match next.load(Ordering::Acquire) {
                u64::MAX => return,
                id if id == last => std::thread::yield_now(),
                id => {
                    last = id;
                    was_sent.store(id * 2 + u64::from(pending.send(id)), Ordering::Release);
                }
            }
        }
    }

    fn call_slots() -> (Purpose, CallSlots) {
        (Purpose::Call, CallSlots::new(usize::MAX, usize::MAX))
    }

    #[test]
    fn what_is_called_unsent_is_never_sent() {
        const CALLS: u64 = 20_000;
        let pending = Pending::default();
        let (queue, _taken) = mpsc::channel(1);
        let (next, was_sent) = (AtomicU64::new(0), AtomicU64::new(0));
        std::thread::scope(|scope| {
            scope.spawn(|| write(&pending, &next, &was_sent));
            let mut wrongly = 0;
            for call in 0..CALLS {
                let now = Instant::now();
                let waiting = pending.enter(call_slots(), &queue, (now, now)).expect("there is room");
                let id = waiting.id();
                next.store(id, Ordering::Release);
                // Moves the end of the wait over the moment of the sending.
                (0..call % 400).for_each(|_| spin_loop());
                let error = waiting.late().expect_err("nobody answers");
                while was_sent.load(Ordering::Acquire) / 2 != id {
                    std::thread::yield_now();
                }
                let sent = was_sent.load(Ordering::Acquire) % 2 == 1;
                wrongly += u64::from(error.is_definite() == sent);
            }
            next.store(u64::MAX, Ordering::Release);
            assert_eq!(wrongly, 0, "calls were refused as unsent and sent, or the other way round");
        });
    }

    #[test]
    fn an_answer_that_comes_with_the_deadline_is_taken() {
        let pending = Pending::default();
        let (queue, _taken) = mpsc::channel(1);
        let now = Instant::now();
        let waiting = pending.enter(call_slots(), &queue, (now, now)).expect("there is room");
        assert!(pending.send(waiting.id()));
        let answer = ToClient::Pong(hapax_wire::client::Pong { nonce: 5 });
        pending.deliver([(waiting.id(), Ok(answer.clone()))]);
        assert_eq!(waiting.late(), Ok(answer));
    }
}
