//! Proposes the [note](hapax_core::protect) that a record's value was protected, beside the reply that stopped a second run.
//!
//! Contract:
//! - A note commutes with every command. So it is in no address's line: it waits for no call, and blocks none.
//! - A reply that needs no entry of its own is confirmed by its note's entry. If leadership ends first, both are refused,
//!   and the caller's retry makes the note at the next leader.
//! - If that entry is slow or refused, such as on a full disk, a round confirms the reply. Then only a later duplicate
//!   makes the note again.

use super::{Now, Scheduler};
use crate::base::call::{Caller, ReplySink};
use crate::shard::serve::call::{QueuedCall, Work};
use crate::shard::serve::stopwatch::Stopwatch;
use hapax_core::facts::Facts;
use hapax_core::quota::QuotaLimits;
use hapax_core::{Answer, Command, Principal, Reply, protect};
use hapax_store::address_map::AddressMap;
use std::sync::Arc;
use std::time::Duration;

/// How long a note may wait for its entry.
const NOTE_TIMEOUT: Duration = Duration::from_secs(10);

/// The notes that are not applied yet, at most one for each address.
pub(super) struct Notes {
    /// Those that this turn has found necessary.
    commands: Vec<Command>,
    /// For these and the queued and proposed ones, about how large the record is.
    record_bytes: AddressMap<usize>,
    caller: Arc<Caller>,
}

impl Notes {
    pub(super) fn new() -> Self {
        let caller = Caller::new(Principal::of_cluster(), Box::new(Unheard));
        Self { commands: Vec::new(), record_bytes: AddressMap::default(), caller }
    }

    /// Drops the notes of this turn, whose replies were refused.
    pub(super) fn forget(&mut self) {
        for command in self.commands.drain(..) {
            self.record_bytes.remove(&command.address);
        }
    }

    /// Adds a note if this reply needs one that is not under way; returns whether it did.
    pub(super) fn add(&mut self, call: &QueuedCall, reply: &Reply, facts: &Facts) -> bool {
        let (Work::Command { command, .. }, Some(event)) = (&call.work, &facts.event) else { return false };
        let note = event.prevented().and_then(|it| protect::command(&command.address, it, command.format));
        let Some(note) = note.filter(|note| !self.record_bytes.contains_key(&note.address)) else {
            return false;
        };
        let bytes = match reply {
            Reply::Replayed(it) => it.result.size_bytes() + it.metadata.size_bytes(),
            _ => 0,
        };
        self.record_bytes.insert(note.address.clone(), bytes);
        self.commands.push(note);
        true
    }

    /// What a call's command writes beyond its own bytes: a note writes its whole record again.
    pub(super) fn rewritten_bytes(&self, call: &QueuedCall) -> usize {
        let address = call.address().filter(|_| call.is_note());
        address.and_then(|address| self.record_bytes.get(address)).copied().unwrap_or(0)
    }

    /// Notes that a call was answered.
    pub(super) fn end(&mut self, call: &QueuedCall) {
        if let Some(address) = call.address().filter(|_| call.is_note()) {
            self.record_bytes.remove(address);
        }
    }
}

/// The value is counted when the note is applied, so nothing waits for its answer.
struct Unheard;

impl ReplySink for Unheard {
    fn deliver(&self, _: Vec<(u64, Answer)>) {}
}

impl Scheduler {
    /// Queues the notes of this turn.
    pub(super) fn queue_notes(&mut self, now: &Now<'_>) {
        if self.is_closed {
            self.notes.forget();
        }
        for command in std::mem::take(&mut self.notes.commands) {
            let call = QueuedCall {
                caller: Arc::clone(&self.notes.caller),
                id: 0,
                verb: command.verb.name(),
                arrived: now.at,
                deadline: now.at + NOTE_TIMEOUT,
                wait_until: None,
                share: None,
                trace: None,
                stopwatch: Stopwatch::start(now.at),
                work: Work::Command { command: Box::new(command), quota: QuotaLimits::default() },
            };
            let id = self.calls.insert(call, self.confirmations.begun());
            self.enqueue(id, None, now);
        }
    }
}
