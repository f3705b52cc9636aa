//! The way of commands through the log: queued in a lane, proposed in an entry, answered with a reply.

use super::waiting::{CallId, Stage};
use super::{Action, AppliedEntry, EntryError, Now, Scheduler, refusals};
use crate::base::types::Proposal;
use crate::shard::serve::call::Work;
use crate::shard::serve::group_commit::Backlog;
use hapax_core::facts::Facts;
use hapax_core::regions::Admission;
use hapax_core::{
    Address, Answer, Basis, Command, ErrorCode, LogTime, Record, Refusal, Reply, Witness, limits,
};
use hapax_store::codec::batch::{BATCH_BYTES_MAX, command_bytes_max, encode_commands};
use hapax_store::log::Purpose;
use std::time::Duration;
use tokio::time::Instant;

/// Backoff after an entry that was not applied, before one is proposed only to advance log time.
const TICK_BACKOFF: Duration = Duration::from_millis(20);
/// A lane whose oldest command has waited for longer takes no new claims.
const QUEUE_DELAY_MAX: Duration = Duration::from_secs(1);

/// An entry that is not applied yet.
#[derive(Debug)]
pub(super) struct Entry {
    /// Its number in the sequence of everything that confirms leadership.
    pub(super) number: u64,
    time: LogTime,
    proposed_at: Instant,
    /// The calls of its commands, in order. Some may have been answered because their deadline has passed.
    calls: Vec<CallId>,
    /// The addresses of those answered calls.
    abandoned: Vec<Address>,
}

/// A call that waits for log time to advance.
#[derive(Debug)]
pub(super) struct Ticking {
    pub(super) id: CallId,
    /// The last confirmation that had begun when the call arrived or looked up its record. Only a later entry has the
    /// time that it needs.
    after: u64,
}

impl Scheduler {
    /// Makes a call wait until an entry has advanced log time.
    pub(super) fn wait_for_tick(&mut self, id: CallId) {
        self.ticking.push(Ticking { id, after: self.confirmations.begun() });
        self.calls.set_stage(id, Stage::Tick);
        self.is_tick_wanted = true;
    }

    /// Queues a command in its lane, unless a quota, a full disk or overload refuses it.
    pub(super) fn enqueue(&mut self, id: CallId, found: Option<&Record>, now: &Now<'_>) {
        let Some(waiting) = self.calls.get(id) else { return };
        let Work::Command { command, quota } = &waiting.call.work else { return };
        debug_assert!(self.term.is_some(), "only a leader queues commands");
        let lane = command.address.tenant_root();
        if waiting.call.is_claim() {
            if self.is_short_of_room
                && let Err(refusal) = now.replica.check_room(waiting.call.purpose())
            {
                return self.refuse(id, refusal);
            }
            if waiting.call.purpose() == Purpose::Begin && self.is_backed_up(lane, now.at) {
                return self.refuse(id, refusals::overloaded("claims wait too long in the shard's queue"));
            }
            if !quota.is_none()
                && let Some(reply) = now.replica.refuse_by_quota(
                    command,
                    found,
                    *quota,
                    self.calls.pending_claims(&command.address),
                )
            {
                return self.answer(id, Answer { reply, witness: None }, Facts::default());
            }
        }

        let mut is_first_on_address = false;
        if let Some(address) = waiting.call.ordered_address() {
            let line = self.lines.of(address);
            is_first_on_address = line.commands == 0;
            line.commands += 1;
        }

        // A holder whose renewal waits behind new claims loses its lease.
        if is_first_on_address && waiting.call.purpose() == Purpose::End && !waiting.call.is_of_cluster() {
            self.ready.push_urgent(lane, id);
        } else {
            self.ready.push(lane, id);
        }
        self.calls.set_stage(id, Stage::Queued);
    }

    /// Whether a lane has more than the next entry takes, and has been waiting for long. More claims would only wait for their deadline.
    fn is_backed_up(&self, lane: &[u8], now: Instant) -> bool {
        let oldest = || self.calls.get(*self.ready.oldest_of(lane)?);
        self.ready.len() > self.limits.entry_commands
            && oldest().is_some_and(|it| now.saturating_duration_since(it.call.arrived) > QUEUE_DELAY_MAX)
    }

    /// Proposes as many entries as the pipeline has room for.
    pub(super) fn propose(&mut self, now: &Now<'_>) {
        self.delayed_until = None;
        let Some((term, stamp)) = now.leads else { return };
        loop {
            let commands = self.ready.len().min(self.limits.entry_commands);
            let is_full = commands == self.limits.entry_commands;
            let is_due = self.report_backlog(is_full, now.at);
            let is_tick_due = self.is_tick_wanted && self.tick_retry_at.is_none_or(|at| now.at >= at);
            if commands == 0 && !is_tick_due {
                return;
            }
            if self.entries.len() >= self.limits.entries {
                return;
            }
            if !is_due && !is_tick_due && !is_full {
                return;
            }
            self.refuse_without_room(now);
            let calls = self.cut(commands, now);
            // Commands that were left out only for their size do not wait again.
            if calls.len() == commands || self.ready.is_empty() {
                self.group_commit.proposed();
                self.new_loads = 0;
            }
            if calls.is_empty() && !is_tick_due {
                continue;
            }
            self.propose_entry((term, stamp), calls, now);
        }
    }

    /// Adds this shard's calls to those of the node; returns whether its ready commands have waited enough.
    fn report_backlog(&mut self, is_full: bool, now: Instant) -> bool {
        if self.is_closed {
            return true;
        }
        // A call that waits for the disk is mostly a retry. The entry confirms its reply even if the read ends later.
        let reads = self.confirmations.replies() + self.new_loads;
        let ready = if self.ready.is_empty() { 0 } else { self.ready.len() + reads };
        let oldest = self.entries.front().map_or(Duration::ZERO, |entry| now - entry.proposed_at);
        // A shard with more than its next entry takes waits for no other, so none must wait for it.
        let backlog =
            if is_full { Backlog::default() } else { Backlog { ready, proposed: self.calls.proposed() } };
        let advice = self.group_commit.report(backlog, oldest, now);
        if advice.wakes_others {
            self.actions.push(Action::WakeShards);
        }
        self.delayed_until = advice.wake_at;
        advice.is_due
    }

    fn propose_entry(&mut self, (term, time): (u64, LogTime), calls: Vec<CallId>, now: &Now<'_>) {
        (self.is_tick_wanted, self.tick_retry_at) = (false, None);
        debug_assert!(self.term == Some(term), "only the leader proposes, and in its own term");
        debug_assert!(calls.len() <= self.limits.entry_commands, "each command's position fits its token");
        let commands: Vec<&Command> =
            calls.iter().filter_map(|id| self.calls.get(*id)?.call.command()).collect();
        let bytes = encode_commands(time, &commands);
        let number = self.confirmations.begin();
        if bytes.len() > BATCH_BYTES_MAX {
            // `cut` never takes that much. If it did, no replica could apply the entry.
            let refusal =
                Refusal::definite(ErrorCode::TooLarge, "the entry of this command would be too large");
            let freed = calls.into_iter().filter_map(|id| self.take_command(id, &refusal)).collect();
            return self.end_commands(freed, now);
        }
        debug_assert!(commands.len() == calls.len(), "replies are matched to calls by their position");
        debug_assert!(self.entries.back().is_none_or(|last| last.number < number), "entries are in order");
        let commands = commands.len();
        for id in &calls {
            self.calls.set_stage(*id, Stage::Proposed(number));
        }
        let abandoned = Vec::new();
        self.entries.push_back(Entry { number, time, proposed_at: now.at, calls, abandoned });
        self.actions.push(Action::Propose { entry: number, term, proposal: Proposal(bytes), commands });
    }

    /// Takes the commands that fit into one entry, from each lane in turn. A claim whose caller has gone is refused: it
    /// would block the key until its lease ends, and nothing would run. Every other verb does what its caller meant.
    fn cut(&mut self, commands_max: usize, now: &Now<'_>) -> Vec<CallId> {
        let (mut taken, mut bytes, mut freed) = (Vec::new(), 0, Vec::new());
        while let Some(id) = self.ready.first().copied() {
            let Some(call) = self.calls.get(id).map(|waiting| &waiting.call) else {
                self.ready.pop();
                continue;
            };
            if call.deadline <= now.at || (call.is_claim() && !call.is_wanted()) {
                self.ready.pop();
                freed.extend(self.take_command(id, &refusals::too_late(&Stage::Queued)));
                continue;
            }
            if let Admission::Nothing(refusal) = now.admission(call) {
                self.ready.pop();
                freed.extend(self.take_command(id, &refusal));
                continue;
            }
            let size = call.command().map_or(0, command_bytes_max) + self.notes.rewritten_bytes(call);
            let is_full = taken.len() == commands_max || bytes + size > limits::ENTRY_BYTES;
            if is_full && !taken.is_empty() {
                break;
            }
            bytes += size;
            taken.extend(self.ready.pop());
        }
        self.end_commands(freed, now);
        taken
    }

    /// Refuses the commands for which there is no space: first those that begin something, last those that free space.
    fn refuse_without_room(&mut self, now: &Now<'_>) {
        self.is_short_of_room = false;
        for purpose in [Purpose::Begin, Purpose::End, Purpose::Free] {
            let Err(refusal) = now.replica.check_room(purpose) else { return };
            // This also holds for the claims that are queued once those before them are refused.
            self.is_short_of_room = true;
            let calls = &self.calls;
            let has_purpose = |id: &CallId| calls.get(*id).is_some_and(|it| it.call.purpose() == purpose);
            let refused = self.ready.take(has_purpose);
            let freed = refused.into_iter().filter_map(|id| self.take_command(id, &refusal)).collect();
            self.end_commands(freed, now);
        }
    }

    /// Refuses a command that left its lane; returns its address.
    fn take_command(&mut self, id: CallId, refusal: &Refusal) -> Option<Address> {
        let address = self.calls.get(id)?.call.ordered_address().cloned();
        self.refuse(id, refusal.clone());
        address
    }

    /// Notes that the deadline of a proposed call has passed while its entry is in flight.
    pub(super) fn abandon(&mut self, entry: u64, address: Address) {
        if let Some(entry) = self.entries.iter_mut().find(|it| it.number == entry) {
            entry.abandoned.push(address);
        }
    }

    /// Ends commands on these addresses; the calls that waited for them continue.
    pub(super) fn end_commands(&mut self, addresses: Vec<Address>, now: &Now<'_>) {
        for address in addresses {
            if self.lines.end_command(&address) {
                self.advance(&address, None, now);
            }
        }
    }

    /// Whether an entry in flight advances log time to `time`.
    pub(super) fn is_time_proposed(&self, time: LogTime) -> bool {
        self.entries.iter().any(|entry| time.has_passed_at(entry.time))
    }

    /// Keeps the order after everything else was forgotten: commands in flight still come before the calls that arrive
    /// now.
    pub(super) fn keep_lines_of_entries(&mut self) {
        self.ticking.clear();
        for entry in &self.entries {
            let live = entry.calls.iter().filter_map(|id| self.calls.get(*id)?.call.ordered_address());
            for address in live.chain(&entry.abandoned) {
                self.lines.of(address).commands += 1;
            }
        }
    }

    pub(super) fn end_entry(&mut self, number: u64, result: Result<AppliedEntry, EntryError>, now: &Now<'_>) {
        let Some(position) = self.entries.iter().position(|entry| entry.number == number) else { return };
        let Some(entry) = self.entries.remove(position) else { return };
        let mut freed = entry.abandoned;
        let mut waiters = Vec::new();
        match result {
            Ok(applied) => {
                self.group_commit.applied(now.at - entry.proposed_at);
                self.confirmations.succeeded(number);
                self.answer_applied(entry.calls, applied, (&mut freed, &mut waiters), now);
                self.end_commands(freed, now);
                waiters.into_iter().for_each(|id| self.admit(id, now));
                self.end_ticks(number, now);
            }
            Err(error) => {
                let refusal = match error {
                    EntryError::NotTaken => not_taken(now),
                    EntryError::Unknown => refusals::indefinite(
                        ErrorCode::Unavailable,
                        "leadership of the shard ended before the outcome was known",
                    ),
                };
                freed.extend(entry.calls.into_iter().filter_map(|id| self.take_command(id, &refusal)));
                // The consensus may refuse the next entry just as fast.
                self.tick_retry_at = Some(now.at + TICK_BACKOFF);
                self.is_tick_wanted |= !self.ticking.is_empty();
                self.end_commands(freed, now);
            }
        }
    }

    fn answer_applied(
        &mut self,
        calls: Vec<CallId>,
        AppliedEntry { index, applied }: AppliedEntry,
        (freed, waiters): (&mut Vec<Address>, &mut Vec<CallId>),
        now: &Now<'_>,
    ) {
        let mut replies = applied.replies.into_iter();
        let mut all_facts = applied.facts.into_iter();
        for (position, id) in (0u32..).zip(calls) {
            let (reply, facts) = (replies.next(), all_facts.next().unwrap_or_default());
            let Some(waiting) = self.calls.get_mut(id) else { continue };
            waiting.call.stopwatch.lap_applied(applied.took, now.at);
            debug_assert!(
                matches!(waiting.stage(), Stage::Proposed(_)),
                "only a proposed call gets a reply of apply"
            );
            freed.extend(waiting.call.ordered_address().cloned());
            match reply {
                // The key has a holder, and the call may wait for it.
                Some(Reply::InFlight(_)) if waiting.may_wait(now.at) && self.term.is_some() => {
                    self.calls.set_stage(id, Stage::New);
                    waiters.push(id);
                }
                // After the horizon, a later home may have granted this token.
                Some(reply)
                    if waiting.call.is_complete()
                        && !matches!(
                            reply,
                            Reply::Completed(_) | Reply::AlreadyCompleted | Reply::Error(_)
                        )
                        && let Admission::OnlyComplete(refusal) | Admission::Nothing(refusal) =
                            now.admission(&waiting.call) =>
                {
                    self.refuse(id, refusal);
                }
                Some(mut reply) => {
                    now.date_doubt(&waiting.call, &mut reply);
                    self.notes.add(&waiting.call, &reply, &facts);
                    let (shard, time) = (self.shard, applied.time);
                    let witness = Witness { shard, index, position, time, basis: Basis::Applied };
                    self.answer(id, Answer { reply, witness: Some(witness) }, facts);
                }
                None => {
                    let refusal = refusals::indefinite(ErrorCode::Unavailable, "the reply is missing");
                    self.refuse(id, refusal);
                }
            }
        }
    }

    /// Continues the calls for which this entry has advanced log time.
    fn end_ticks(&mut self, number: u64, now: &Now<'_>) {
        let ticked: Vec<Ticking> = self.ticking.extract_if(.., |it| it.after < number).collect();
        for Ticking { id, .. } in ticked {
            let Some(waiting) = self.calls.get_mut(id) else { continue };
            debug_assert!(matches!(waiting.stage(), Stage::Tick), "it has waited for this time");
            waiting.is_ticked = true;
            match waiting.call.address().cloned() {
                Some(address) => self.go_on(id, &address, None, now),
                None => self.look(id, None, now),
            }
        }
    }
}

/// The refusal for an entry that the consensus did not accept: another replica leads, this one has not heard from a
/// quorum for too long, or it is about to hand over.
fn not_taken(now: &Now<'_>) -> Refusal {
    match now.replica.leader_hint() {
        Some(hint) => refusals::not_leader(Some(hint)),
        None => refusals::unconfirmed(),
    }
}
