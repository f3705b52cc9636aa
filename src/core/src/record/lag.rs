//! Records that leave a shard whose log time is behind the wall clocks, or enter one whose log time is ahead.
//!
//! The first dates its deadlines in the past, and any other would end them early by its lag. The second would end all that it gets early.
//!
//! Contract: no deadline moves back, and none comes before the moment at which the shard itself would reach it. The times of past
//! events stay, unless a deadline or the age of a doubt counts from them.

use super::{Record, State};
use crate::time::LogTime;

/// How far a shard's log time is behind the wall clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lag {
    /// Its log time.
    pub now: LogTime,
    /// The wall clocks minus that; 0 if they are not ahead.
    pub ms: u64,
}

impl Lag {
    /// Log time that trails by less is not held: elections and slow answers cost that much, and slewing makes it up.
    pub const HELD_MIN_MS: u64 = 5_000;

    /// The lag, if log time is held.
    #[must_use]
    pub fn held_ms(self) -> Option<u64> {
        Some(self.ms).filter(|ms| *ms >= Self::HELD_MIN_MS)
    }

    /// The greatest lag that a shard that was not held may have had when the wall clocks showed `then`. Absent once all
    /// deadlines that it moves have passed, at `now`.
    #[must_use]
    pub fn unnoticed(then: LogTime, now: LogTime) -> Option<Self> {
        let ms = Self::HELD_MIN_MS - 1;
        let lag = Self { now: LogTime(then.0.saturating_sub(ms)), ms };
        (lag.left_at(LogTime(now.0.saturating_sub(ms))) > 0).then_some(lag)
    }

    /// What is left of the lag when log time reaches `end`: it gains 1 ms in each 21 of its own.
    fn left_at(self, end: LogTime) -> u64 {
        self.ms.saturating_sub(end.left_at(self.now) / 21)
    }

    /// A start that is still to come was dated by the wall clock, in another region.
    fn redate(self, start: &mut LogTime, by_ms: u64) {
        if start.has_passed_at(self.now) {
            *start = start.after(by_ms);
        }
    }

    /// Zero stands for no deadline.
    fn delay(self, end: &mut LogTime) {
        if *end != LogTime::ZERO {
            *end = end.after(self.left_at(*end));
        }
    }
}

/// How far a shard's log time is ahead of the wall clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Ahead {
    /// What the wall clocks show.
    pub wall_ms: u64,
    /// Its log time minus that; 0 if it is not ahead.
    pub ms: u64,
}

impl Record {
    /// This record, whose deadlines are by the wall clocks, with them by the log time of a shard.
    #[must_use]
    pub fn by_log_time(self, ahead: Ahead) -> Self {
        // Seen from that shard, the wall clocks lag. They catch up faster than a shard does, so no deadline comes early.
        self.by_wall_clock(Lag { now: LogTime(ahead.wall_ms), ms: ahead.ms })
    }

    /// This record with its deadlines by the wall clocks.
    #[must_use]
    pub fn by_wall_clock(mut self, lag: Lag) -> Self {
        if lag.ms == 0 {
            return self;
        }

        let next = self.next_deadline(lag.now).unwrap_or(lag.now);
        let held_ms = lag.held_ms().unwrap_or(0);
        match &mut self.state {
            State::Claimed(claimed) => {
                lag.redate(&mut claimed.claimed_at, held_ms);
                lag.delay(&mut claimed.deadline);
            }
            State::Open(open) => lag.redate(&mut open.since, lag.left_at(next)),
            State::InDoubt(doubt) => lag.redate(&mut doubt.since, held_ms),
            State::Completed(completed) => lag.delay(&mut completed.expires_at),
            State::Spent(spent) => lag.delay(&mut spent.forgotten_at),
        }
        if let Some(history) = &mut self.history {
            lag.delay(&mut history.kept_until);
        }
        if let Some(ancestry) = &mut self.routed {
            lag.delay(&mut ancestry.kept_until);
            let runs = ancestry.conflicts.iter_mut().flat_map(|it| &mut it.losers);
            runs.filter_map(|run| run.detail.expires_at.as_mut()).for_each(|end| lag.delay(end));
        }
        self
    }
}
