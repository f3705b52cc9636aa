//! The scheduler of a shard: the one owner of every unanswered call. It decides what happens to each, and when.
//!
//! Pure: events go in, and actions come out, which [`crate::shard::serve::run`] carries out. With the other shards of its node it
//! shares only the count of waiting calls and the [`GroupCommit`]. A call is in one [`Stage`] at a time:
//!
//! ```text
//!  New ─▶ Loading (its record from the disk) ─┐
//!   ▲ ▲                                       ▼
//!   │ └── Tick (log time advances) ◀─── look at the record ─▶ Leadership (a quorum confirms it) ─▶ answer
//!   └──── Holder (another caller runs) ◀──────┤                                                      ▲
//!                                             └─▶ Queued ─▶ Proposed (in an entry) ──────────────────┘
//! ```
//!
//! Contract:
//! - Every call is answered once, by its deadline. A refusal is definite unless the call was proposed.
//! - Calls on one address take effect in order ([`address_order`]). A call looks up its record once for each state that it
//!   sees; the reply is kept until it may be sent.
//! - A reply without an entry is sent only once leadership is confirmed (`reads`).
//! - When leadership ends, or its term changes, all calls that are not in an entry are refused.

pub mod address_order;
pub mod decide;
mod entries;
mod protection;
mod reads;
pub mod refusals;
pub mod waiting;

use crate::base::types::{Applied, Proposal};
use crate::shard::consensus::leadership::Unconfirmed;
use crate::shard::serve::call::{QueuedCall, RangeRead, Work};
use crate::shard::serve::group_commit::{GroupCommit, Member};
use crate::shard::serve::lanes::Lanes;
use address_order::Lines;
use decide::{Decision, Holder, Seen, decide};
use entries::{Entry, Ticking};
use hapax_core::facts::Facts;
use hapax_core::quota::QuotaLimits;
use hapax_core::regions::{Admission, Gap};
use hapax_core::seen_doubt::GapsOver;
use hapax_core::{
    Address, Answer, Basis, Command, ErrorCode, LeaderHint, LogTime, Record, Refusal, Reply, Witness,
};
use hapax_store::address_map::AddressSet;
use hapax_store::log::Purpose;
use hapax_store::records::StoreError;
use parking_lot::Mutex;
use protection::Notes;
use reads::Confirmations;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::time::Duration;
use tokio::time::Instant;
use waiting::{CallId, Calls, Stage};

/// How far the stamp may lag behind the clock that is used to wait for the end of a lease.
const STAMP_LAG_MAX: Duration = Duration::from_millis(5);

/// A record that was read from the disk.
pub type Loaded = Result<Seen, StoreError>;

/// An input of the scheduler.
pub enum Event {
    /// The calls of one frame, in order.
    Arrived(Vec<QueuedCall>),
    /// A call's record was read; `None` if that could not begin before the deadline.
    RecordLoaded(CallId, Address, Option<Loaded>),
    /// A listing's page was read.
    PageLoaded(CallId, Result<(Reply, Witness), Refusal>),
    /// A round to confirm leadership has ended.
    RoundEnded(u64, Result<(), Unconfirmed>),
    /// A split has taken addresses away, so their holders end elsewhere.
    Narrowed,
    /// An entry was applied, or has failed.
    EntryEnded(u64, Result<AppliedEntry, EntryError>),
}

/// An applied entry.
#[derive(Debug)]
pub struct AppliedEntry {
    /// Its index.
    pub index: u64,
    /// Its replies, and its log time.
    pub applied: Applied,
}

/// The reason why an entry has no replies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryError {
    /// It did not reach the log, and never will.
    NotTaken,
    /// It may still be applied.
    Unknown,
}

/// An output of the scheduler.
#[expect(clippy::large_enum_variant, reason = "most actions are answers")]
pub enum Action {
    /// Send this answer.
    Answer(QueuedCall, Answer, Facts),
    /// Read a call's record from disk, unless that cannot begin before its deadline.
    LoadRecord(CallId, Address, Instant),
    /// Read a page of a listing from disk.
    LoadPage(CallId, Box<RangeRead>, Instant),
    /// Ask a quorum whether this replica still leads in this term.
    ConfirmLeadership(u64, u64),
    /// Wake the schedulers of the node that are delayed: their commands share the sync of the next entry.
    WakeShards,
    /// Propose an entry in this term.
    Propose {
        /// Identifies it in [`Event::EntryEnded`].
        entry: u64,
        /// The term.
        term: u64,
        /// Its commands and its time.
        proposal: Proposal,
        /// How many commands it has.
        commands: usize,
    },
}

/// The scheduler's view of its replica. No method waits.
pub trait ReplicaView {
    /// The record of an address, as of the last applied entry; `None` if the shard owns it, and it is only on disk.
    fn look(&self, address: &Address) -> Option<Seen>;
    /// The last applied entry and its log time.
    fn applied(&self) -> (u64, LogTime);
    /// What the shard has lost when it was last recovered or restored, if ever.
    fn lost(&self) -> Option<Gap> {
        None
    }
    /// That, and the gaps of routes over an address.
    fn gaps(&self, _: &Address) -> GapsOver {
        GapsOver::default()
    }
    /// Which calls the shard's routes let it serve for an address, by this stamp and by the wall clock.
    fn admission(&self, _: &Address, _stamp: LogTime) -> Admission {
        Admission::All
    }
    /// Whether the shard's routes let only apply answer a command.
    fn must_apply(&self, _: &Command) -> bool {
        false
    }
    /// The reply to a claim that a quota refuses; `None` if it is within its quota, after the `pending` claims before it.
    fn refuse_by_quota(
        &self,
        command: &Command,
        found: Option<&Record>,
        quota: QuotaLimits,
        pending: u64,
    ) -> Option<Reply>;
    /// Whether the log and the record store have space for calls of this class.
    ///
    /// # Errors
    /// The refusal of such calls if they do not.
    fn check_room(&self, purpose: Purpose) -> Result<(), Refusal>;
    /// Whether this replica's own vote is still for itself, in this term.
    fn has_own_vote(&self, term: u64) -> bool;
    /// The current leader's node, as far as this one knows.
    fn leader_hint(&self) -> Option<LeaderHint>;
    /// When log time will reach `time`, by this machine's clock; `None` if that is unknown.
    fn instant_of(&self, time: LogTime) -> Option<Instant>;
}

/// The current time and leadership.
#[derive(Clone, Copy)]
pub struct Now<'a> {
    /// By this machine's clock.
    pub at: Instant,
    /// The term in which this replica leads and may propose, and log time by its clock.
    pub leads: Option<(u64, LogTime)>,
    /// The replica.
    pub replica: &'a dyn ReplicaView,
}

impl Now<'_> {
    fn stamp(&self) -> LogTime {
        self.leads.map(|(_, stamp)| stamp).unwrap_or_default()
    }

    /// A doubt is reported as no older than the gaps that may hide its last attempts.
    fn date_doubt(&self, call: &QueuedCall, reply: &mut Reply) {
        if let Some(address) = call.address() {
            hapax_core::seen_doubt::date_doubt(reply, || self.replica.gaps(address));
        }
    }

    /// Whether the routes let a call be served. Apply checks a command again, but not against the horizon.
    fn admission(&self, call: &QueuedCall) -> Admission {
        match call.address().map(|address| self.replica.admission(address, self.stamp())) {
            None | Some(Admission::All) => Admission::All,
            Some(_) if call.is_of_cluster() => Admission::All,
            Some(Admission::OnlyComplete(refusal)) if !call.is_complete() => Admission::Nothing(refusal),
            Some(admission) => admission,
        }
    }
}

/// Limits on a shard's calls.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Calls that have yet to be proposed or answered.
    pub queued: usize,
    /// Entries in flight.
    pub entries: usize,
    /// Commands in one entry; at most [`hapax_core::limits::ENTRY_COMMANDS`].
    pub entry_commands: usize,
    /// Calls that wait for the holder of one key.
    pub waiters_per_address: usize,
    /// Calls that wait for a holder, on the whole node.
    pub waiters_per_node: usize,
}

/// The scheduler of one shard.
pub struct Scheduler {
    shard: u32,
    limits: Limits,
    /// The term in which the replica leads.
    term: Option<u64>,
    is_closed: bool,
    calls: Calls,
    lines: Lines,
    /// The commands in stage [`Stage::Queued`].
    ready: Lanes<CallId>,
    /// The entries that are not applied yet, the oldest first.
    entries: VecDeque<Entry>,
    group_commit: Member,
    /// About how many records are being read for calls that came since the last entry. A slow read must not count as a
    /// caller of every wave.
    new_loads: usize,
    /// Whether an entry must be proposed even without commands, to advance log time.
    is_tick_wanted: bool,
    /// No entry is proposed only for that before this time.
    tick_retry_at: Option<Instant>,
    /// The calls in stage [`Stage::Tick`].
    ticking: Vec<Ticking>,
    /// Until when the ready commands wait for others to share their entry.
    delayed_until: Option<Instant>,
    confirmations: Confirmations,
    /// Whether the last entry had no space for some commands.
    is_short_of_room: bool,
    notes: Notes,
    actions: Vec<Action>,
}

impl Scheduler {
    /// Without calls. `node_waiters` counts the calls that wait for a holder, over all shards of the node, which also
    /// share `group_commit`.
    #[must_use]
    pub fn new(
        shard: u32,
        limits: Limits,
        node_waiters: Arc<AtomicUsize>,
        group_commit: Arc<Mutex<GroupCommit>>,
    ) -> Self {
        Self {
            shard,
            limits,
            term: None,
            is_closed: false,
            calls: Calls::new(node_waiters),
            lines: Lines::default(),
            ready: Lanes::default(),
            entries: VecDeque::new(),
            group_commit: Member::new(shard, group_commit),
            new_loads: 0,
            is_tick_wanted: false,
            tick_retry_at: None,
            ticking: Vec::new(),
            delayed_until: None,
            confirmations: Confirmations::default(),
            is_short_of_room: false,
            notes: Notes::new(),
            actions: Vec::new(),
        }
    }

    /// Handles events, and returns the actions to carry out now.
    #[must_use]
    pub fn handle(&mut self, events: impl IntoIterator<Item = Event>, now: &Now<'_>) -> Vec<Action> {
        self.calls.set_time(now.at);
        let term = now.leads.map(|(term, _)| term);
        if term != self.term {
            self.term = term;
            self.refuse_unproposed(|_| refusals::not_leader(now.replica.leader_hint()));
        }
        for event in events {
            match event {
                Event::Arrived(calls) => self.take_in(calls, now),
                Event::RecordLoaded(id, address, loaded) => {
                    self.record_loaded(id, &address, loaded.as_ref(), now)
                }
                Event::PageLoaded(id, page) => self.page_loaded(id, page, now),
                Event::RoundEnded(round, result) => self.round_ended(round, result, now),
                Event::Narrowed => self.look_for_all_waiters(now),
                Event::EntryEnded(entry, result) => self.end_entry(entry, result, now),
            }
        }
        self.end_late(now);
        if self.term.is_some() {
            self.end_lapsed_waits(now);
            self.queue_notes(now);
            self.propose(now);
            self.give_confirmed(now);
        }

        debug_assert!(self.entries.len() <= self.limits.entries, "the pipeline is bounded");
        debug_assert!(self.ready.len() <= self.calls.queued(), "no answered command stays in a lane");
        debug_assert!(
            self.calls.proposed() == 0 || !self.entries.is_empty(),
            "a proposed call has its entry"
        );
        debug_assert!(
            self.term.is_some() || self.load() == (0, 0),
            "a follower keeps only what is in the log"
        );
        std::mem::take(&mut self.actions)
    }

    /// Refuses all calls that are not in an entry, and every later one.
    #[must_use]
    pub fn close(&mut self) -> Vec<Action> {
        self.is_closed = true;
        self.refuse_unproposed(|_| refusals::stopping());
        std::mem::take(&mut self.actions)
    }

    /// Whether all calls are answered.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.calls.is_empty()
    }

    /// Whether it waits for more commands: [`Action::WakeShards`] of another shard must wake it.
    #[must_use]
    pub fn is_delayed(&self) -> bool {
        self.delayed_until.is_some()
    }

    /// Calls that have yet to be proposed or answered, and calls that wait for a holder.
    #[must_use]
    pub fn load(&self) -> (usize, usize) {
        (self.calls.queued(), self.calls.for_holder())
    }

    /// When the scheduler must run again even if there are no events.
    #[must_use]
    pub fn next_wake(&self, now: &Now<'_>) -> Option<Instant> {
        let lapse = self.lines.next_lapse().filter(|lapse| !self.is_time_proposed(*lapse));
        let lapse = lapse.and_then(|lapse| now.replica.instant_of(lapse));
        let soon = now.at + STAMP_LAG_MAX;
        // A retry that is already due waits for a slot in the pipeline: the end of an entry wakes the task.
        let tick = self.tick_retry_at.filter(|at| self.is_tick_wanted && *at > now.at);
        [
            self.calls.next_end(),
            self.delayed_until,
            self.next_round(now.at),
            tick,
            lapse.map(|at| at.max(soon)),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    fn take_in(&mut self, calls: Vec<QueuedCall>, now: &Now<'_>) {
        for call in calls {
            let refusal = match self.term {
                _ if self.is_closed => refusals::stopping(),
                None => refusals::not_leader(now.replica.leader_hint()),
                Some(_) if self.has_its_part(&call) => {
                    refusals::overloaded("this tenant has too many calls in the shard's queue")
                }
                Some(_) => {
                    let id = self.calls.insert(call, self.confirmations.begun());
                    self.admit(id, now);
                    continue;
                }
            };
            self.actions.push(refuse(call, refusal));
        }
    }

    /// Whether a call's tenant has more calls in the queue, of any verb, than there is space left: others need that.
    fn has_its_part(&self, call: &QueuedCall) -> bool {
        let queued = self.calls.queued();
        let room = call.queue_limit(self.limits.queued).saturating_sub(queued);
        queued > room && self.calls.queued_of(call.tenant()) > room
    }

    /// Finds a call's position among those on its address.
    fn admit(&mut self, id: CallId, now: &Now<'_>) {
        let Some(waiting) = self.calls.get(id) else { return };
        let looks_first = waiting.call.looks_first();
        debug_assert!(matches!(waiting.stage(), Stage::New), "a call waits in one place");
        let line = waiting.call.address().and_then(|address| self.lines.get_mut(address));
        match line {
            Some(line) if line.is_blocked(looks_first) => line.blocked.push_back(id),
            Some(line) if line.commands > 0 => self.enqueue(id, None, now),
            _ => self.look(id, None, now),
        }
    }

    /// Looks up a call's record and decides. No command on its address is queued or in flight.
    fn look(&mut self, id: CallId, loaded: Option<&Loaded>, now: &Now<'_>) {
        let Some(waiting) = self.calls.get(id) else { return };
        match now.admission(&waiting.call) {
            // Even if it finds nothing here, the record may be in a gap: only apply knows.
            Admission::All
                if waiting.call.command().is_some_and(|command| now.replica.must_apply(command)) =>
            {
                return self.enqueue(id, None, now);
            }
            Admission::All => {}
            Admission::OnlyComplete(_) => return self.enqueue(id, None, now),
            Admission::Nothing(refusal) => return self.refuse(id, refusal),
        }
        let seen = match waiting.call.address() {
            None => {
                let (index, time) = now.replica.applied();
                Seen { found: None, index, time, is_owned: true }
            }
            Some(address) => match (now.replica.look(address), loaded) {
                (Some(seen), _) => seen,
                (None, Some(Ok(seen))) => seen.clone(),
                (None, Some(Err(_))) => {
                    let text = "the record could not be read";
                    return self.refuse(id, Refusal::definite(ErrorCode::Unavailable, text));
                }
                (None, None) => {
                    let (address, deadline) = (address.clone(), waiting.call.deadline);
                    self.lines.of(&address).stalled = Some(id);
                    self.actions.push(Action::LoadRecord(id, address, deadline));
                    self.new_loads += 1;
                    self.calls.set_stage(id, Stage::Loading);
                    return;
                }
            },
        };
        if !seen.is_owned {
            return self.refuse(id, hapax_core::split::moved());
        }
        match decide(waiting, &seen, now.stamp(), now.at, now.replica) {
            Decision::Reply(mut reply, facts) => {
                now.date_doubt(&waiting.call, &mut reply);
                if self.notes.add(&waiting.call, &reply, &facts)
                    && let Some(waiting) = self.calls.get_mut(id)
                {
                    // A call that has waited is confirmed already, and would leave before its note.
                    waiting.came_after = self.confirmations.begun();
                }
                let witness = self.read_witness(&seen);
                self.keep_until_confirmed(id, Answer { reply, witness: Some(witness) }, facts, now);
            }
            Decision::Propose => self.enqueue(id, seen.found.as_deref(), now),
            Decision::WaitForHolder(holder) => self.wait_for_holder(id, holder),
            Decision::Tick => {
                if let Some(address) = waiting.call.address() {
                    self.lines.of(address).stalled = Some(id);
                }
                self.wait_for_tick(id);
            }
            Decision::Page => {
                if let Work::List(ask) = &waiting.call.work {
                    self.actions.push(Action::LoadPage(id, ask.clone(), waiting.call.deadline));
                }
                self.calls.set_stage(id, Stage::Loading);
            }
        }
    }

    fn read_witness(&self, seen: &Seen) -> Witness {
        debug_assert!(seen.is_owned, "a shard answers only for its own slice");
        Witness { shard: self.shard, index: seen.index, position: 0, time: seen.time, basis: Basis::Read }
    }

    fn record_loaded(&mut self, id: CallId, address: &Address, loaded: Option<&Loaded>, now: &Now<'_>) {
        self.new_loads = self.new_loads.saturating_sub(1);
        // A record that was read during an earlier leadership may have changed since.
        if self.lines.get(address).is_some_and(|line| line.stalled == Some(id)) {
            self.go_on(id, address, loaded, now);
        }
    }

    /// Continues a call that has what it waited for, and then the calls after it.
    fn go_on(&mut self, id: CallId, address: &Address, loaded: Option<&Loaded>, now: &Now<'_>) {
        self.lines.of(address).stalled = None;
        self.look(id, loaded, now);
        self.advance(address, loaded, now);
    }

    /// Continues the calls on an address that have nothing left to wait for.
    fn advance(&mut self, address: &Address, loaded: Option<&Loaded>, now: &Now<'_>) {
        self.look_for_waiters(address, loaded, now);
        while let Some(line) = self.lines.get_mut(address) {
            let Some(id) = line.blocked.front().copied() else { break };
            let Some(waiting) = self.calls.get(id) else {
                line.blocked.pop_front();
                continue;
            };
            let looks_first = waiting.call.looks_first();
            if line.stalled.is_some() || (looks_first && line.commands > 0) {
                break;
            }
            line.blocked.pop_front();
            if line.commands > 0 {
                self.enqueue(id, None, now);
            } else {
                self.look(id, loaded, now);
            }
        }
        self.lines.tidy(address);
    }

    /// Continues the calls that wait for a key's holder if the holder has changed: the lowest revision first, which a
    /// higher one would supersede, and then the oldest. Once one of them claims the key, the claims after it keep waiting:
    /// they would only find it running.
    fn look_for_waiters(&mut self, address: &Address, loaded: Option<&Loaded>, now: &Now<'_>) {
        if self.lines.get(address).is_none_or(|line| line.for_holder.is_empty()) {
            return;
        }
        let holder = now.replica.look(address).and_then(|seen| Holder::of(&seen, now.stamp()));
        if self.lines.still_waits_for(address, holder) {
            return;
        }
        let mut waiters = Vec::from(std::mem::take(&mut self.lines.of(address).for_holder));
        waiters.sort_by_key(|(_, id)| self.calls.get(*id).and_then(|waiting| waiting.call.revision()));
        for (arrived, id) in waiters {
            let Some(waiting) = self.calls.get(id) else { continue };
            let is_claim = waiting.call.is_claim();
            let line = self.lines.of(address);
            // The disk is not read either while a command is in flight.
            let must_stay = line.commands > 0 && (is_claim || now.replica.look(address).is_none());
            if line.stalled.is_some() || must_stay {
                line.wait_for_holder(arrived, id);
            } else if waiting.call.is_wanted() {
                self.look(id, loaded, now);
            } else {
                self.refuse(id, refusals::gave_up());
            }
        }
    }

    fn look_for_all_waiters(&mut self, now: &Now<'_>) {
        let waiters = self.calls.iter().filter(|(_, waiting)| matches!(waiting.stage(), Stage::Holder));
        let addresses: Vec<Address> =
            waiters.filter_map(|(_, waiting)| waiting.call.address().cloned()).collect();
        addresses.iter().for_each(|address| self.advance(address, None, now));
    }

    /// Makes a call wait for another caller's claim to end, unless too many calls do.
    fn wait_for_holder(&mut self, id: CallId, holder: Holder) {
        let begun = self.confirmations.begun();
        let Some(waiting) = self.calls.get(id) else { return };
        let Some(address) = waiting.call.address().cloned() else { return };
        if !waiting.call.is_wanted() {
            return self.refuse(id, refusals::gave_up());
        }
        if !matches!(waiting.stage(), Stage::Holder) && !self.has_slot_to_wait(id, &address) {
            return self.refuse(id, refusals::overloaded("too many callers are waiting"));
        }
        let Some(waiting) = self.calls.get_mut(id) else { return };
        waiting.came_after = begun;
        let arrived = waiting.call.arrived;
        self.lines.of(&address).wait_for_holder(arrived, id);
        self.lines.note_holder(&address, holder);
        self.calls.set_stage(id, Stage::Holder);
    }

    fn has_slot_to_wait(&mut self, id: CallId, address: &Address) -> bool {
        let waiters = |lines: &Lines| lines.get(address).map_or(0, |line| line.for_holder.len());
        if waiters(&self.lines) >= self.limits.waiters_per_address {
            self.drop_unwanted(address);
        }
        let max = self.limits.waiters_per_node;
        if waiters(&self.lines) >= self.limits.waiters_per_address || self.calls.for_holder_on_node() >= max {
            return false;
        }
        let Some(waiting) = self.calls.get_mut(id) else { return false };
        // A call that waited before still has its slot.
        if let (Some(usage), None) = (waiting.call.caller.usage(), &waiting.client_slot) {
            waiting.client_slot = usage.wait(max);
            return waiting.client_slot.is_some();
        }
        true
    }

    /// Frees slots on an address by refusing the calls whose callers have gone. Even these get their one answer.
    fn drop_unwanted(&mut self, address: &Address) {
        let Some(line) = self.lines.get_mut(address) else { return };
        let is_wanted = |id| self.calls.get(id).is_some_and(|waiting| waiting.call.is_wanted());
        let (kept, gone) =
            std::mem::take(&mut line.for_holder).into_iter().partition(|(_, id)| is_wanted(*id));
        line.for_holder = kept;
        let gone: VecDeque<(Instant, CallId)> = gone;
        for (_, id) in gone {
            self.refuse(id, refusals::gave_up());
        }
    }

    /// Continues the calls that wait for a lease which has ended. If it has ended only by the leader's clock, log time
    /// is advanced first.
    fn end_lapsed_waits(&mut self, now: &Now<'_>) {
        let Some(lapse) = self.lines.next_lapse() else { return };
        let (_, applied) = now.replica.applied();
        while let Some(address) = self.lines.take_lapsed(applied) {
            self.advance(&address, None, now);
        }
        if lapse.has_passed_at(now.stamp()) && !lapse.has_passed_at(applied) && !self.is_time_proposed(lapse)
        {
            self.is_tick_wanted = true;
        }
    }

    /// Ends the waits for a holder that have reached their limit, and refuses the calls whose deadline has passed.
    fn end_late(&mut self, now: &Now<'_>) {
        if self.calls.next_end().is_none_or(|at| at > now.at) {
            return;
        }
        let (mut dequeued, mut unstalled, mut lines) = (Vec::new(), Vec::new(), AddressSet::default());
        let mut is_any_dequeued = false;
        while let Some(id) = self.calls.next_late(now.at) {
            let Some(waiting) = self.calls.get(id) else { continue };
            if matches!(waiting.stage(), Stage::Holder) && waiting.call.deadline > now.at {
                self.end_wait(id, now);
                continue;
            }
            let refusal = refusals::too_late(waiting.stage());
            is_any_dequeued |= matches!(waiting.stage(), Stage::Queued);
            match (waiting.stage(), waiting.call.ordered_address().cloned()) {
                (Stage::Queued, Some(address)) => dequeued.push(address),
                (Stage::Proposed(entry), Some(address)) => {
                    let entry = *entry;
                    self.abandon(entry, address);
                }
                (Stage::Tick, Some(address)) => unstalled.push(address),
                (Stage::New | Stage::Holder, Some(address)) => {
                    lines.insert(address);
                }
                _ => {}
            }
            self.refuse(id, refusal);
        }
        let calls = &self.calls;
        self.ticking.retain(|ticking| calls.get(ticking.id).is_some());
        if is_any_dequeued {
            let _refused = self.ready.take(|id| calls.get(*id).is_none());
        }
        for address in lines {
            if let Some(line) = self.lines.get_mut(&address) {
                line.blocked.retain(|id| calls.get(*id).is_some());
                line.for_holder.retain(|(_, id)| calls.get(*id).is_some());
            }
            self.lines.tidy(&address);
        }
        for address in unstalled {
            self.lines.of(&address).stalled = None;
            self.advance(&address, None, now);
        }
        self.end_commands(dequeued, now);
    }

    /// Ends a call's wait for a holder: it is answered from the current state.
    fn end_wait(&mut self, id: CallId, now: &Now<'_>) {
        let begun = self.confirmations.begun();
        let Some(waiting) = self.calls.get_mut(id) else { return };
        (waiting.call.wait_until, waiting.came_after) = (None, begun);
        let (arrived, address) = (waiting.call.arrived, waiting.call.address().cloned());
        self.calls.set_stage(id, Stage::New);
        if let Some(address) = address {
            if let Some(line) = self.lines.get_mut(&address) {
                line.leave_holder(arrived, id);
            }
            self.lines.tidy(&address);
        }
        self.admit(id, now);
    }

    /// Refuses all calls that are in no entry, and forgets what they waited for.
    fn refuse_unproposed(&mut self, refusal: impl Fn(&Stage) -> Refusal) {
        let is_proposed = |waiting: &waiting::Waiting| matches!(waiting.stage(), Stage::Proposed(_));
        let mut refused: Vec<CallId> =
            self.calls.iter().filter(|(_, waiting)| !is_proposed(waiting)).map(|(id, _)| id).collect();
        // In order of arrival: a node that forwarded calls sends them to the next leader in the order of the refusals.
        refused.sort_unstable();
        for id in refused {
            let refusal = self.calls.get(id).map(|waiting| refusal(waiting.stage()));
            self.refuse(id, refusal.unwrap_or_else(refusals::stopping));
        }
        let _refused = self.ready.take(|_| true);
        self.lines.clear();
        self.keep_lines_of_entries();
        debug_assert!(self.load() == (0, 0), "only the calls in entries are left");
        self.confirmations.forget();
        self.notes.forget();
        self.group_commit.leave();
        self.new_loads = 0;
        (self.is_tick_wanted, self.tick_retry_at, self.delayed_until) = (false, None, None);
    }

    fn answer(&mut self, id: CallId, answer: Answer, facts: Facts) {
        if let Some(waiting) = self.calls.remove(id) {
            self.notes.end(&waiting.call);
            self.actions.push(Action::Answer(waiting.call, answer, facts));
        }
    }

    fn refuse(&mut self, id: CallId, refusal: Refusal) {
        debug_assert!(
            refusal.definite || self.calls.get(id).is_none_or(|it| matches!(it.stage(), Stage::Proposed(_))),
            "a refusal is definite unless the call was proposed"
        );
        self.answer(id, Answer::refused(refusal), Facts::default());
    }
}

fn refuse(call: QueuedCall, refusal: Refusal) -> Action {
    debug_assert!(refusal.definite, "a call that was not taken in has had no effect");
    Action::Answer(call, Answer::refused(refusal), Facts::default())
}
