//! Divides the time of a call among its stages. Pure: the caller supplies the time.

use crate::base::served::{Stage, Timing};
use std::time::Duration;
use tokio::time::Instant;

/// The time of one call. Every moment since its arrival counts in exactly one stage, or as held.
#[derive(Clone, Copy, Debug)]
pub struct Stopwatch {
    /// The end of the time that is counted.
    until: Instant,
    timing: Timing,
}

impl Stopwatch {
    /// Starts at a call's arrival.
    #[must_use]
    pub fn start(arrived: Instant) -> Self {
        Self { until: arrived, timing: Timing::default() }
    }

    /// Counts the time since the last lap in this stage.
    pub fn lap(&mut self, stage: Stage, now: Instant) {
        let us = self.take_us(now);
        let sum = &mut self.timing.stages_us[stage as usize];
        *sum = sum.saturating_add(us);
        self.timing.is_write |= stage == Stage::Replicate;
    }

    /// Counts the time since the last lap as held for another caller's run.
    pub fn lap_held(&mut self, now: Instant) {
        self.timing.held_us = self.timing.held_us.saturating_add(self.take_us(now));
    }

    /// Ends the wait for an entry, of which the last part was spent in apply.
    pub fn lap_applied(&mut self, apply: Duration, now: Instant) {
        self.lap(Stage::Replicate, now.checked_sub(apply).unwrap_or(now));
        self.lap(Stage::Apply, now);
    }

    /// The time counted so far.
    #[must_use]
    pub fn timing(&self) -> Timing {
        self.timing
    }

    fn take_us(&mut self, now: Instant) -> u32 {
        if now <= self.until {
            return 0;
        }
        let elapsed = now - std::mem::replace(&mut self.until, now);
        u32::try_from(elapsed.as_micros()).unwrap_or(u32::MAX)
    }
}
