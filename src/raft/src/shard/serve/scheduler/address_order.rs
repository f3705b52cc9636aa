//! The calls on each address, in the order in which they take effect.
//!
//! Contract:
//! - While a command on an address is queued or proposed, no other call looks up the record: no change can overtake a
//!   decision, and no wake-up can be missed.
//! - Claims and reads wait for the commands before them, and all later calls wait for such a call. Other commands
//!   follow one another into the log without waiting.
//! - Calls that wait for the holder of a claim block no others. They are kept in order of arrival.

use super::decide::Holder;
use super::waiting::CallId;
use hapax_core::{Address, LogTime};
use hapax_store::address_map::AddressMap;
use std::collections::{BTreeSet, VecDeque};
use tokio::time::Instant;

/// The calls on one address.
#[derive(Debug, Default)]
pub struct Line {
    /// Commands that are queued or proposed.
    pub commands: usize,
    /// The call that waits for the disk or for log time to advance.
    pub stalled: Option<CallId>,
    /// The calls that wait for all of these.
    pub blocked: VecDeque<CallId>,
    /// The calls that wait for the holder, in order of arrival.
    pub for_holder: VecDeque<(Instant, CallId)>,
    /// The holder that they wait for.
    holder: Option<Holder>,
}

impl Line {
    /// Whether a new call must wait. `looks_first` says whether it looks up the record before anything else.
    #[must_use]
    pub fn is_blocked(&self, looks_first: bool) -> bool {
        self.stalled.is_some() || !self.blocked.is_empty() || (looks_first && self.commands > 0)
    }

    /// Adds a call that waits for the holder, in order of arrival.
    pub fn wait_for_holder(&mut self, arrived: Instant, id: CallId) {
        let position = self.for_holder.partition_point(|(other, _)| *other <= arrived);
        self.for_holder.insert(position, (arrived, id));
    }

    /// Removes a call that no longer waits for the holder.
    pub fn leave_holder(&mut self, arrived: Instant, id: CallId) {
        let first = self.for_holder.partition_point(|(other, _)| *other < arrived);
        let same = self.for_holder.range(first..).position(|(_, other)| *other == id);
        if let Some(position) = same {
            self.for_holder.remove(first + position);
        }
    }

    fn is_idle(&self) -> bool {
        self.commands == 0 && self.stalled.is_none() && self.blocked.is_empty() && self.for_holder.is_empty()
    }
}

/// The lines that are not empty.
#[derive(Debug, Default)]
pub struct Lines {
    lines: AddressMap<Line>,
    /// The ends of leases that calls wait for.
    lapses: BTreeSet<(LogTime, Address)>,
}

impl Lines {
    /// The line of an address, if it has one.
    #[must_use]
    pub fn get(&self, address: &Address) -> Option<&Line> {
        self.lines.get(address)
    }

    /// The same, mutable.
    pub fn get_mut(&mut self, address: &Address) -> Option<&mut Line> {
        self.lines.get_mut(address)
    }

    /// The line of an address, created if there is none.
    pub fn of(&mut self, address: &Address) -> &mut Line {
        self.lines.entry(address.clone()).or_default()
    }

    /// Notes that a command was answered or left its lane; returns whether calls on its address may continue.
    #[must_use]
    pub fn end_command(&mut self, address: &Address) -> bool {
        let Some(line) = self.lines.get_mut(address) else { return false };
        debug_assert!(line.commands > 0, "each command ends once");
        line.commands = line.commands.saturating_sub(1);
        if line.is_idle() {
            self.tidy(address);
            return false;
        }
        line.commands == 0
    }

    /// Removes the line of an address if it is empty, and its holder if no call waits for that.
    pub fn tidy(&mut self, address: &Address) {
        let Some(line) = self.lines.get_mut(address) else { return };
        if line.for_holder.is_empty() {
            let holder = line.holder.take();
            self.forget_lapse(address, holder);
        }
        if self.lines.get(address).is_some_and(Line::is_idle) {
            self.lines.remove(address);
        }
    }

    /// Notes the holder that the calls on an address wait for.
    pub fn note_holder(&mut self, address: &Address, holder: Holder) {
        let before = self.of(address).holder.replace(holder);
        if before != Some(holder) {
            self.forget_lapse(address, before);
            self.lapses.insert((holder.lapses_at, address.clone()));
            debug_assert!(self.lapses.len() <= self.lines.len(), "a line waits for one lease at most");
        }
    }

    /// Whether the calls on an address still wait for this holder, who has at most renewed.
    #[must_use]
    pub fn still_waits_for(&mut self, address: &Address, holder: Option<Holder>) -> bool {
        let known = self.lines.get(address).and_then(|line| line.holder);
        match (known, holder) {
            (Some(known), Some(holder)) if known.token == holder.token => {
                self.note_holder(address, holder);
                true
            }
            _ => false,
        }
    }

    fn forget_lapse(&mut self, address: &Address, holder: Option<Holder>) {
        if let Some(holder) = holder {
            self.lapses.remove(&(holder.lapses_at, address.clone()));
        }
    }

    /// The earliest end of a lease that calls wait for.
    #[must_use]
    pub fn next_lapse(&self) -> Option<LogTime> {
        self.lapses.first().map(|(at, _)| *at)
    }

    /// Takes an address where calls wait for a lease that has ended.
    pub fn take_lapsed(&mut self, now: LogTime) -> Option<Address> {
        let (at, _) = self.lapses.first()?;
        if !at.has_passed_at(now) {
            return None;
        }
        let (_, address) = self.lapses.pop_first()?;
        if let Some(line) = self.lines.get_mut(&address) {
            line.holder = None;
        }
        Some(address)
    }

    /// Removes all lines.
    pub fn clear(&mut self) {
        self.lines.clear();
        self.lapses.clear();
    }
}
