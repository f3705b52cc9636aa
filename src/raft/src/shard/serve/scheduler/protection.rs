//! Proposes the [note](hapax_core::protect) that a record's value was protected, beside the reply that stopped a second run.
//!
//! The note is queued in the turn that decides the reply, so its entry is what confirms leadership for that reply: if
//! leadership ends first, both are refused, and the caller's retry makes the note at the next leader. If only the note is
//! refused, such as on a full disk, the reply is still given.

use super::{Now, Scheduler};
use crate::base::call::{Caller, ReplySink};
use crate::shard::serve::call::{QueuedCall, Work};
use crate::shard::serve::stopwatch::Stopwatch;
use hapax_core::facts::Facts;
use hapax_core::quota::QuotaLimits;
use hapax_core::{Answer, Command, Principal, protect};
use hapax_store::address_map::AddressSet;
use std::sync::Arc;
use std::time::Duration;

/// How long a note may wait for its entry.
const NOTE_TIMEOUT: Duration = Duration::from_secs(10);

/// The notes that a turn has found necessary.
pub(super) struct Notes {
    commands: Vec<Command>,
    caller: Arc<Caller>,
}

impl Notes {
    pub(super) fn new() -> Self {
        Self { commands: Vec::new(), caller: Caller::new(Principal::of_cluster(), Box::new(Unheard)) }
    }

    /// Drops the notes, whose replies were refused.
    pub(super) fn forget(&mut self) {
        self.commands.clear();
    }

    /// Adds a note if the answer to this call needs one.
    pub(super) fn add(&mut self, call: &QueuedCall, facts: &Facts) {
        if let (Work::Command { command, .. }, Some(event)) = (&call.work, &facts.event)
            && let Some(prevented) = event.prevented()
        {
            self.commands.extend(protect::command(&command.address, prevented, command.format));
        }
    }
}

/// The value is counted when the note is applied, so nothing waits for its answer.
struct Unheard;

impl ReplySink for Unheard {
    fn deliver(&self, _: Vec<(u64, Answer)>) {}
}

impl Scheduler {
    /// Queues the notes of this turn, one for each address.
    pub(super) fn queue_notes(&mut self, now: &Now<'_>) {
        if self.notes.commands.is_empty() {
            return;
        }
        let mut noted = AddressSet::default();
        for command in std::mem::take(&mut self.notes.commands) {
            if self.is_closed || !noted.insert(command.address.clone()) {
                continue;
            }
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
            // It commutes with every other command, so it need not wait for the calls on its address.
            let id = self.calls.insert(call, self.confirmations.begun());
            self.enqueue(id, None, now);
        }
    }
}
