//! The unanswered calls of a shard, each with its stage.

use crate::base::client_usage::Used;
use crate::base::served;
use crate::shard::serve::call::{QueuedCall, Work};
use hapax_core::facts::Facts;
use hapax_core::{Address, Answer};
use slab::Slab;
use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::time::Instant;

/// Answered calls are not removed from `Calls::ends` while it has fewer entries than this.
const ENDS_MIN: usize = 1024;

/// Identifies a call for as long as the scheduler runs. Ids are never reused, and are in order of arrival.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId {
    serial: u64,
    slot: usize,
}

/// The stage of a call: what it waits for.
#[derive(Debug)]
pub enum Stage {
    /// The calls before it on its address, or its record to be looked up in this turn.
    New,
    /// The disk, for its record or its page.
    Loading,
    /// Log time to advance: its answer depends on a deadline that has passed only by the leader's clock.
    Tick,
    /// Room in an entry.
    Queued,
    /// The entry with this number to be applied.
    Proposed(u64),
    /// A quorum to confirm leadership; the answer is ready.
    Leadership(Box<(Answer, Facts)>),
    /// Another caller's claim to end.
    Holder,
}

impl Stage {
    /// Whether a call in this stage takes space in the shard's queue.
    fn is_queued(&self) -> bool {
        !matches!(self, Self::Proposed(_) | Self::Holder)
    }
}

/// How many calls each name has.
#[derive(Default)]
struct Counts(HashMap<Box<[u8]>, usize>);

impl Counts {
    fn of(&self, name: &[u8]) -> usize {
        self.0.get(name).copied().unwrap_or(0)
    }

    fn add(&mut self, name: &[u8]) {
        match self.0.get_mut(name) {
            Some(count) => *count += 1,
            None => drop(self.0.insert(name.into(), 1)),
        }
    }

    fn subtract(&mut self, name: &[u8]) {
        debug_assert!(self.of(name) > 0, "only what was counted is subtracted");
        match self.0.get_mut(name) {
            Some(count @ 2..) => *count -= 1,
            _ => drop(self.0.remove(name)),
        }
    }
}

/// A call and its stage.
pub struct Waiting {
    /// The call.
    pub call: QueuedCall,
    pub(super) stage: Stage,
    /// The last confirmation of leadership that began before the call arrived, or before it began to wait for a holder.
    /// Only a later one counts for it.
    pub came_after: u64,
    /// Whether log time was advanced for it.
    pub is_ticked: bool,
    /// Its slot among its client's calls that wait for a holder, from its first such wait until it is answered.
    pub client_slot: Option<Used>,
    serial: u64,
}

impl Waiting {
    /// Its stage.
    #[must_use]
    pub fn stage(&self) -> &Stage {
        &self.stage
    }

    /// The tenant and operation whose quota it is about to use.
    fn pending_under(&self) -> Option<&[u8]> {
        let Work::Command { command, quota } = &self.call.work else { return None };
        let is_pending = !quota.is_none() && matches!(self.stage, Stage::Queued | Stage::Proposed(_));
        (is_pending && self.call.is_claim()).then(|| command.address.pair_bytes())
    }

    /// Counts the time up to `now` in its stage.
    fn lap(&mut self, now: Instant) {
        let stopwatch = &mut self.call.stopwatch;
        match self.stage {
            Stage::New | Stage::Queued => stopwatch.lap(served::Stage::Queue, now),
            Stage::Loading => stopwatch.lap(served::Stage::Load, now),
            Stage::Tick | Stage::Leadership(_) => stopwatch.lap(served::Stage::Confirm, now),
            Stage::Proposed(_) => stopwatch.lap(served::Stage::Replicate, now),
            Stage::Holder => stopwatch.lap_held(now),
        }
    }

    /// When it stops waiting, whatever its stage.
    #[must_use]
    pub fn ends_at(&self) -> Instant {
        match (&self.stage, self.call.wait_until) {
            (Stage::Holder, Some(until)) => until.min(self.call.deadline),
            _ => self.call.deadline,
        }
    }

    /// Whether it may wait for another caller's claim to end.
    #[must_use]
    pub fn may_wait(&self, now: Instant) -> bool {
        self.call.wait_until.is_some_and(|until| until > now)
    }
}

/// All unanswered calls of a shard.
pub struct Calls {
    calls: Slab<Waiting>,
    /// When calls end, the earliest first. Calls that were answered earlier are removed when their time comes, or when
    /// they are most of the heap.
    ends: BinaryHeap<Reverse<(Instant, CallId)>>,
    serial: u64,
    /// The time of the current turn.
    now: Option<Instant>,
    for_holder: usize,
    proposed: usize,
    /// The calls in the shard's queue, by tenant.
    tenants: Counts,
    /// The claims under a quota that are queued or proposed, by tenant and operation.
    pending: Counts,
    /// The calls of this node that wait for a holder, over all shards.
    node_waiters: Arc<AtomicUsize>,
}

impl Calls {
    /// Without calls.
    #[must_use]
    pub fn new(node_waiters: Arc<AtomicUsize>) -> Self {
        Self {
            calls: Slab::new(),
            ends: BinaryHeap::new(),
            serial: 0,
            now: None,
            for_holder: 0,
            proposed: 0,
            tenants: Counts::default(),
            pending: Counts::default(),
            node_waiters,
        }
    }

    /// Sets the time at which calls change their stage from now on.
    pub fn set_time(&mut self, now: Instant) {
        self.now = Some(now);
    }

    /// Adds a new call.
    pub fn insert(&mut self, call: QueuedCall, came_after: u64) -> CallId {
        self.serial += 1;
        let serial = self.serial;
        self.tenants.add(call.tenant());
        let waiting =
            Waiting { call, stage: Stage::New, came_after, is_ticked: false, client_slot: None, serial };
        let ends_at = waiting.ends_at();
        let id = CallId { slot: self.calls.insert(waiting), serial };
        self.note_end(ends_at, id);
        id
    }

    fn note_end(&mut self, ends_at: Instant, id: CallId) {
        if self.ends.len() > ENDS_MIN + 4 * self.calls.len() {
            let calls = &self.calls;
            self.ends.retain(|Reverse((_, id))| calls.get(id.slot).is_some_and(|it| it.serial == id.serial));
        }
        self.ends.push(Reverse((ends_at, id)));
    }

    /// When the next call ends, unless it was answered before.
    #[must_use]
    pub fn next_end(&self) -> Option<Instant> {
        self.ends.peek().map(|Reverse((at, _))| *at)
    }

    /// The next call whose time has come.
    pub fn next_late(&mut self, now: Instant) -> Option<CallId> {
        while self.next_end()? <= now {
            let Reverse((_, id)) = self.ends.pop()?;
            // A call that waits for a holder has two entries: the end of its wait, and its deadline.
            if self.get(id).is_some_and(|waiting| waiting.ends_at() <= now) {
                return Some(id);
            }
        }
        None
    }

    /// A call, unless it was answered.
    #[must_use]
    pub fn get(&self, id: CallId) -> Option<&Waiting> {
        self.calls.get(id.slot).filter(|waiting| waiting.serial == id.serial)
    }

    /// The same, mutable.
    pub fn get_mut(&mut self, id: CallId) -> Option<&mut Waiting> {
        self.calls.get_mut(id.slot).filter(|waiting| waiting.serial == id.serial)
    }

    /// Moves a call to another stage; returns the previous one.
    pub fn set_stage(&mut self, id: CallId, stage: Stage) -> Option<Stage> {
        self.count(&stage, 1);
        let Some(waiting) = self.calls.get_mut(id.slot).filter(|waiting| waiting.serial == id.serial) else {
            self.count(&stage, -1);
            return None;
        };
        debug_assert!(
            matches!(waiting.stage, Stage::Queued) == matches!(stage, Stage::Proposed(_)),
            "the way into an entry is the queue, and the queue leads nowhere else"
        );
        debug_assert!(
            !matches!(waiting.stage, Stage::Proposed(_)) || matches!(stage, Stage::New),
            "an applied call is answered, or begins again"
        );
        debug_assert!(
            !matches!(waiting.stage, Stage::Leadership(_)),
            "a reply that is ready is not decided again"
        );
        self.now.into_iter().for_each(|now| waiting.lap(now));
        if matches!(stage, Stage::Holder) {
            // After a wait, the caller may be about to give up.
            waiting.call.drop_mark();
        }
        waiting.pending_under().into_iter().for_each(|pair| self.pending.subtract(pair));
        let left = std::mem::replace(&mut waiting.stage, stage);
        waiting.pending_under().into_iter().for_each(|pair| self.pending.add(pair));
        match (left.is_queued(), waiting.stage.is_queued()) {
            (true, false) => self.tenants.subtract(waiting.call.tenant()),
            (false, true) => self.tenants.add(waiting.call.tenant()),
            _ => {}
        }
        let wait_ends_at = matches!(waiting.stage, Stage::Holder).then(|| waiting.ends_at());
        self.count(&left, -1);
        if let Some(ends_at) = wait_ends_at {
            self.note_end(ends_at, id);
        }
        Some(left)
    }

    /// Removes a call that is answered now.
    pub fn remove(&mut self, id: CallId) -> Option<Waiting> {
        self.get(id)?;
        let mut waiting = self.calls.remove(id.slot);
        self.now.into_iter().for_each(|now| waiting.lap(now));
        self.count(&waiting.stage, -1);
        waiting.pending_under().into_iter().for_each(|pair| self.pending.subtract(pair));
        if waiting.stage.is_queued() {
            self.tenants.subtract(waiting.call.tenant());
        }

        debug_assert!(self.proposed + self.for_holder <= self.calls.len(), "a call counts in one stage");
        debug_assert!(
            !self.calls.is_empty() || (self.tenants.0.is_empty() && self.pending.0.is_empty()),
            "no count outlasts its calls"
        );
        Some(waiting)
    }

    /// All calls, in no particular order.
    pub fn iter(&self) -> impl Iterator<Item = (CallId, &Waiting)> {
        self.calls.iter().map(|(slot, waiting)| (CallId { slot, serial: waiting.serial }, waiting))
    }

    /// Whether all calls are answered.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.calls.is_empty()
    }

    /// Calls that wait for another caller's claim to end.
    #[must_use]
    pub fn for_holder(&self) -> usize {
        self.for_holder
    }

    /// Calls that wait for another caller's claim to end, on all shards of the node.
    #[must_use]
    pub fn for_holder_on_node(&self) -> usize {
        self.node_waiters.load(Ordering::Relaxed)
    }

    /// Commands in entries that are not applied yet.
    #[must_use]
    pub fn proposed(&self) -> usize {
        self.proposed
    }

    /// Calls that the shard has yet to propose or answer.
    #[must_use]
    pub fn queued(&self) -> usize {
        self.calls.len() - self.for_holder - self.proposed
    }

    /// Those of one tenant.
    #[must_use]
    pub fn queued_of(&self, tenant: &[u8]) -> usize {
        self.tenants.of(tenant)
    }

    /// The claims under the quota of an address that are queued or proposed.
    #[must_use]
    pub fn pending_claims(&self, address: &Address) -> u64 {
        self.pending.of(address.pair_bytes()) as u64
    }

    fn count(&mut self, stage: &Stage, change: isize) {
        match stage {
            Stage::Proposed(_) => self.proposed = self.proposed.wrapping_add_signed(change),
            Stage::Holder => {
                self.for_holder = self.for_holder.wrapping_add_signed(change);
                let count = change.unsigned_abs();
                if change > 0 {
                    self.node_waiters.fetch_add(count, Ordering::Relaxed);
                } else {
                    self.node_waiters.fetch_sub(count, Ordering::Relaxed);
                }
            }
            _ => {}
        }
    }
}

impl Drop for Calls {
    /// The node's count must not include the calls of a shard that is gone.
    fn drop(&mut self) {
        self.node_waiters.fetch_sub(self.for_holder, Ordering::Relaxed);
    }
}
