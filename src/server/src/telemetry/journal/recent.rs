//! The lines of the last minute, in memory.
//!
//! Contract: the same answer to the same client and key within a minute of the first is counted in one line. A line is
//! due to be written when it is new, whenever its count has doubled, and when it is retired. Each time it has its whole
//! count and the same id, so a reader keeps the highest count of an id. Memory is bounded even if nothing is written.

use super::line::{Line, describe, time_of};
use super::loss::{Cause, Loss, Losses};
use super::priority::{ImportCredit, Priority};
use crate::telemetry::moment::Moment;
use foldhash::quality::FixedState;
use hapax_core::Address;
use hapax_raft::base::served::Served;
use std::collections::{HashMap, VecDeque};
use std::hash::BuildHasher as _;
use std::sync::Arc;

/// The most new lines in a second; further ones are dropped and counted. Ordinary grants of revisions get half of them.
pub(super) const LINES_PER_SECOND_MAX: u32 = 5000;
/// How long equal answers are counted in one line, ms.
const COUNTING_MS: u64 = 60_000;
/// The most lines that stay after a write. Older ones are retired before their minute is over.
const LINES_KEPT_MAX: usize = 8192;
/// The most lines in all: enough for a write that is two seconds late.
pub(super) const LINES_MAX: usize = LINES_KEPT_MAX + 3 * LINES_PER_SECOND_MAX as usize;

/// A line with the number of its answers so far.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Counted {
    /// Identifies the line among all of this node, over restarts.
    pub(super) id: u64,
    /// The first answer.
    pub(super) line: Arc<Line>,
    pub(super) count: u64,
    /// The time of the last answer.
    pub(super) until_ms: u64,
}

/// A line in memory.
#[derive(Clone)]
pub(super) struct Held {
    pub(super) address: Address,
    pub(super) counted: Counted,
    /// Its count when it was last due.
    written: u64,
    /// The hash that equal answers share.
    sameness: u64,
    began_steady_ms: u64,
}

impl Held {
    /// What is lost if it is not written.
    pub(super) fn unwritten(&self) -> Loss {
        let Counted { count, until_ms, .. } = self.counted;
        Loss { answers: count - self.written, from_ms: self.counted.line.at_ms, until_ms }
    }

    fn is_over(&self, now: Moment) -> bool {
        now.steady_ms.saturating_sub(self.began_steady_ms) >= COUNTING_MS
    }
}

/// What is to be written.
pub(super) struct Due {
    pub(super) lines: Vec<Held>,
    pub(super) dropped: Losses,
}

/// The lines that still count answers, or are not written yet.
pub(super) struct Recent {
    /// The oldest first; their ids are consecutive, and wrap around.
    lines: VecDeque<Held>,
    first_id: u64,
    /// The id of the newest line of each sameness.
    ids: HashMap<u64, u64, FixedState>,
    /// The current second of the steady clock, and the new lines in it.
    second: (u64, u32),
    dropped: Losses,
    imports: ImportCredit,
    /// Reused, so that a repeated answer allocates no text.
    detail: String,
}

impl Recent {
    /// Both numbers are random.
    pub(super) fn new(seed: u64, first_id: u64) -> Self {
        let ids = HashMap::with_hasher(FixedState::with_seed(seed));
        let (lines, dropped, detail) = Default::default();
        Self { lines, first_id, ids, second: (0, 0), dropped, imports: ImportCredit::full(), detail }
    }

    /// Counts an answer in its line, begins a line for it, or counts it as dropped.
    pub(super) fn add(&mut self, served: &Served<'_>, priority: Priority, now: Moment) {
        let Some(address) = served.address else { return };
        let is_import = matches!(priority, Priority::Import | Priority::ImportTrouble);
        // The room above `LINES_KEPT_MAX` is for live calls.
        if is_import && !(self.lines.len() < LINES_KEPT_MAX && self.imports.spend(priority)) {
            return;
        }
        describe(served, &mut self.detail);
        let answer = (served.verb, served.token, served.answer.reply.name(), &self.detail);
        let sameness = self.ids.hasher().hash_one((address, answer, served.principal, served.from));
        let at_ms = time_of(served, now);
        let position =
            self.ids.get(&sameness).and_then(|id| usize::try_from(id.wrapping_sub(self.first_id)).ok());
        if let Some(held) = position.and_then(|position| self.lines.get_mut(position))
            && !held.is_over(now)
        {
            held.counted.count += 1;
            held.counted.until_ms = held.counted.until_ms.max(at_ms);
            return;
        }
        if !is_import && let Err(cause) = self.admit(priority, now) {
            return self.dropped.add(cause, Loss { answers: 1, from_ms: at_ms, until_ms: at_ms });
        }
        let id = self.first_id.wrapping_add(self.lines.len() as u64);
        let counted = Counted { id, line: Arc::new(Line::of(served, now)), count: 1, until_ms: at_ms };
        let (address, began_steady_ms) = (address.clone(), now.steady_ms);
        self.ids.insert(sameness, id);
        self.lines.push_back(Held { address, counted, written: 0, sameness, began_steady_ms });
    }

    fn admit(&mut self, priority: Priority, now: Moment) -> Result<(), Cause> {
        // Shards read the clock before they take the lock, so their moments may be out of order.
        if now.steady_ms / 1000 > self.second.0 {
            self.second = (now.steady_ms / 1000, 0);
        }
        let most =
            if priority == Priority::Revision { LINES_PER_SECOND_MAX / 2 } else { LINES_PER_SECOND_MAX };
        if self.second.1 >= most {
            return Err(Cause::Flood);
        }
        if self.lines.len() >= LINES_MAX {
            return Err(Cause::Disk);
        }
        self.second.1 += 1;
        self.imports.earn();
        Ok(())
    }

    /// Returns what is due, and retires old lines; all of them if `is_last`.
    pub(super) fn take_due(&mut self, is_last: bool, now: Moment) -> Due {
        let mut lines = Vec::new();
        let kept_max = if is_last { 0 } else { LINES_KEPT_MAX };
        while (self.lines.len() > kept_max || self.lines.front().is_some_and(|held| held.is_over(now)))
            && let Some(held) = self.lines.pop_front()
        {
            self.first_id = self.first_id.wrapping_add(1);
            if self.ids.get(&held.sameness) == Some(&held.counted.id) {
                self.ids.remove(&held.sameness);
            }
            lines.extend((held.counted.count > held.written).then_some(held));
        }
        for held in self.lines.iter_mut().filter(|held| held.counted.count >= 2 * held.written) {
            lines.push(held.clone());
            held.written = held.counted.count;
        }
        Due { lines, dropped: std::mem::take(&mut self.dropped) }
    }

    /// The lines for an address, and what was dropped since the last write.
    pub(super) fn of(&self, address: &Address) -> (Vec<Counted>, Losses) {
        let lines = self.lines.iter().filter(|held| held.address == *address);
        (lines.map(|held| held.counted.clone()).collect(), self.dropped)
    }
}
