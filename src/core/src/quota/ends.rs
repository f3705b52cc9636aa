//! Counts by the slot of time in which they end, and the sections in which they are stored.

use crate::time::LogTime;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// The slot width for running claims, ms.
pub(super) const RUNNING_SLOT_MS: u64 = 1000;
/// The slot width for records, ms.
const RECORD_SLOT_MS: u64 = 10 * 60 * 1000;
/// The slot of what never ends. No log time reaches it.
const NEVER: u64 = u64::MAX;

/// The number of slots in a [`Section`]. A changed count is stored with its whole section, and each section with its key.
pub const SECTION_SLOTS: usize = 32;

/// What is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Counted {
    /// Running claims.
    Running,
    /// Records that are not absent.
    Records,
}

/// The counts of a tenant's operation in neighbouring slots.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Section {
    /// The range prefix of the operation.
    pub scope: Box<[u8]>,
    /// What is counted.
    pub counted: Counted,
    /// Its first slot, divided by [`SECTION_SLOTS`].
    pub number: u64,
    /// How many end in each slot.
    pub counts: [u64; SECTION_SLOTS],
}

/// The sections of one scope that have changed, and whether each had any count before.
pub(super) type Touched = BTreeMap<(Counted, u64), bool>;

/// Counts by end time.
#[derive(Clone, Debug)]
pub(super) struct Ends {
    counted: Counted,
    total: u64,
    /// By the slot in which they end; none is 0.
    slots: BTreeMap<u64, u64>,
}

impl Ends {
    pub(super) fn new(counted: Counted) -> Self {
        Self { counted, total: 0, slots: BTreeMap::new() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    pub(super) fn add(&mut self, end: Option<LogTime>, now: LogTime, touched: &mut Touched) {
        let Some(slot) = self.slot_of(end, now) else { return };
        self.touch(slot, touched);
        self.total += 1;
        *self.slots.entry(slot).or_default() += 1;
    }

    pub(super) fn remove(&mut self, end: Option<LogTime>, now: LogTime, touched: &mut Touched) {
        let Some(slot) = self.slot_of(end, now) else { return };
        self.touch(slot, touched);
        let Some(count) = self.slots.get_mut(&slot) else { return };
        *count -= 1;
        self.total -= 1;
        if *count == 0 {
            self.slots.remove(&slot);
        }
    }

    /// The number that have not ended.
    pub(super) fn left_at(&self, now: LogTime) -> u64 {
        self.total - self.slots.range(..=now.0 / self.slot_ms()).map(|(_, count)| count).sum::<u64>()
    }

    pub(super) fn drop_ended(&mut self, now: LogTime, touched: &mut Touched) {
        while let Some((&slot, &count)) = self.slots.first_key_value()
            && slot <= now.0 / self.slot_ms()
        {
            self.touch(slot, touched);
            self.slots.remove(&slot);
            self.total -= count;
        }
    }

    /// The counts of a section.
    pub(super) fn section(&self, number: u64) -> [u64; SECTION_SLOTS] {
        let mut counts = [0; SECTION_SLOTS];
        for (count, slot) in counts.iter_mut().zip(slots_of(number)) {
            *count = self.slots.get(&slot).copied().unwrap_or(0);
        }
        counts
    }

    /// Adds the counts of a section.
    pub(super) fn restore(&mut self, section: &Section) {
        for (slot, count) in slots_of(section.number).zip(section.counts).filter(|(_, count)| *count > 0) {
            self.total += count;
            *self.slots.entry(slot).or_default() += count;
        }
    }

    /// Must be called before a slot changes.
    fn touch(&self, slot: u64, touched: &mut Touched) {
        let number = slot / SECTION_SLOTS as u64;
        touched
            .entry((self.counted, number))
            .or_insert_with(|| self.slots.range(slots_of(number)).next().is_some());
    }

    fn slot_ms(&self) -> u64 {
        match self.counted {
            Counted::Running => RUNNING_SLOT_MS,
            Counted::Records => RECORD_SLOT_MS,
        }
    }

    /// The first slot that starts at or after the end time; `None` if it has begun.
    fn slot_of(&self, end: Option<LogTime>, now: LogTime) -> Option<u64> {
        let slot = end.map_or(NEVER, |end| end.0.div_ceil(self.slot_ms()));
        (slot > now.0 / self.slot_ms()).then_some(slot)
    }
}

fn slots_of(number: u64) -> RangeInclusive<u64> {
    let first = number.saturating_mul(SECTION_SLOTS as u64);
    first..=first.saturating_add(SECTION_SLOTS as u64 - 1)
}
