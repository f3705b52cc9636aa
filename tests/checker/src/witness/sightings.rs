//! Rows of merged listings, and their absences, of which no witness says where they were read.
//!
//! Such a row must fit a state that the replay passes through while its listing is under way. Until then the state
//! *owes* it. A row teaches the replay nothing: it binds no token and no time, and two rows are not ordered.

use super::{Gap, Possible, Replay, bit};
use crate::history::{Basis, ClockBounds, Operation};
use crate::index::Touch;
use crate::model::Instant;
use std::collections::HashMap;

/// The number of a set of sightings; 0 is the empty one.
pub(super) type Owed = usize;

struct Sighting<'h> {
    touch: Touch<'h>,
    /// The first and the last gap in which it may have been read, by the number of the reply that follows.
    gaps: (usize, usize),
    time: Instant,
}

/// The sightings of one address.
pub(super) struct Sightings<'h> {
    /// By their first gap.
    all: Vec<Sighting<'h>>,
    sets: Vec<Vec<usize>>,
    numbers: HashMap<Vec<usize>, Owed>,
}

impl<'h> Sightings<'h> {
    pub(super) fn new(touches: &[Touch<'h>], known: &[(Touch<'h>, Gap)], clock: &ClockBounds) -> Self {
        let mut all: Vec<_> =
            touches.iter().filter_map(|touch| Sighting::new(*touch, known, clock)).collect();
        all.sort_by_key(|sighting| sighting.gaps.0);
        Self { all, sets: vec![Vec::new()], numbers: HashMap::new() }
    }

    /// One that is owed, and cannot have been read after the reply of this number.
    pub(super) fn due(&self, owed: Owed, reply: usize) -> Option<Touch<'h>> {
        self.sets[owed]
            .iter()
            .map(|number| &self.all[*number])
            .find(|it| it.gaps.1 <= reply)
            .map(|it| it.touch)
    }

    /// What is owed on entering the gap before a reply.
    fn entering(&self, owed: Owed, reply: usize) -> Vec<usize> {
        let from = self.all.partition_point(|it| it.gaps.0 < reply);
        let to = self.all.partition_point(|it| it.gaps.0 <= reply);
        self.sets[owed].iter().copied().chain(from..to).collect()
    }

    fn number(&mut self, set: Vec<usize>) -> Owed {
        if set.is_empty() {
            return 0;
        }
        *self.numbers.entry(set).or_insert_with_key(|set| {
            self.sets.push(set.clone());
            self.sets.len() - 1
        })
    }
}

impl<'h> Sighting<'h> {
    fn new(touch: Touch<'h>, known: &[(Touch<'h>, Gap)], clock: &ClockBounds) -> Option<Self> {
        let listing = touch.operation;
        let returned_us = listing.return_us?;
        let operations = || known.iter().map(|(touch, _)| touch.operation);
        let is_before = |it: &Operation| it.return_us.is_some_and(|at| at < listing.invoke_us);
        let basis = |it: &Operation| it.witness.map(|witness| witness.basis);

        // Reads of one index stand in any order, so the last gap can come out before the first.
        let first = operations().rposition(is_before).map_or(0, |last| last + 1);
        let after = operations().position(|it| it.invoke_us > returned_us && basis(it) != Some(Basis::Stale));
        let last = after.unwrap_or(known.len()).max(first);

        // The witness of a merged page has the lowest log time of its parts.
        let lo = listing.witness?.log_time_ms;
        let is_command = |it: &&Operation| basis(it) == Some(Basis::Applied) && it.call.address().is_some();
        let command = operations().take(first).rfind(is_command);
        let hi = command.and_then(|it| latest_time(clock, it, returned_us)).unwrap_or(u64::MAX);
        Some(Self { touch, gaps: (first, last), time: Instant::between(lo, hi) })
    }
}

/// The highest log time that an address can have at a moment, wherever it has moved since a command.
fn latest_time(clock: &ClockBounds, command: &Operation, moment_us: u64) -> Option<u64> {
    let windows = clock.jumps.iter().filter(|it| it.from_us <= moment_us && it.to_us >= command.invoke_us);
    let start_ms = command.witness?.log_time_ms.saturating_add(clock.slack_ms);
    let jumped_ms = windows.fold(start_ms, |sum, window| sum.saturating_add(window.by_ms));

    let passed_ms = u32::try_from(moment_us.saturating_sub(command.invoke_us).div_ceil(1000)).ok()?;
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
    let run_ms = (f64::from(passed_ms) * clock.rate_max).ceil() as u64;
    Some(jumped_ms.saturating_add(run_ms))
}

impl<'h> Replay<'_, 'h> {
    /// Takes from what states in the gap before a reply owe all that they can have shown. If they have just `entered`
    /// it, they first come to owe what begins there.
    pub(super) fn sight(&mut self, states: &mut [Possible<'h>], reply: usize, gap: Gap, entered: bool) {
        if self.sightings.all.is_empty() {
            return;
        }
        for state in states {
            let mut owed = match entered {
                true => self.sightings.entering(state.owed, reply),
                false => self.sightings.sets[state.owed].clone(),
            };
            owed.retain(|number| !self.can_show(state, *number, gap));
            state.owed = self.sightings.number(owed);
        }
    }

    fn can_show(&mut self, state: &Possible<'h>, number: usize, gap: Gap) -> bool {
        let Sighting { touch, time, .. } = self.sightings.all[number];
        let now = Instant::between(time.lo.max(state.at), time.hi.min(gap.until));
        let is_too_late = |(number, loose): (usize, &super::Loose<'_>)| {
            state.used & bit(number) != 0 && Some(loose.operation.invoke_us) > touch.operation.return_us
        };
        if now.lo > now.hi || self.loose.iter().enumerate().any(is_too_late) {
            return false;
        }

        let event = self.event(&touch, false, (0, 0));
        self.steps.clear();
        self.model.step(&state.cell, &event, now, &mut self.steps);
        !self.steps.is_empty()
    }
}
