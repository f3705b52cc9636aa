//! Converts between log time and wall time: single times, and the records that leave or enter a shard.
//!
//! A shard that is behind dates its deadlines in the past, and any other would end them early by its lag. One that is ahead would end
//! all that it gets early.
//!
//! Contract: no deadline of a record moves back, and none comes before the moment at which the shard itself would reach it. The times
//! of past events stay, unless a deadline or the age of a doubt counts from them.

use crate::record::{Record, State};
use crate::time::{LogTime, WallTime};

impl LogTime {
    /// The same number. It is too early by the shard's [`ClockLag`], or too late by its [`Ahead`]: the caller must be safe either way.
    #[must_use]
    pub fn as_wall_time(self) -> WallTime {
        WallTime(self.0)
    }
}

impl WallTime {
    /// The same number. It is too late by the shard's [`ClockLag`], or too early by its [`Ahead`]: the caller must be safe either way.
    #[must_use]
    pub fn as_log_time(self) -> LogTime {
        LogTime(self.0)
    }
}

/// How far a shard's log time is behind the wall clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClockLag {
    /// Its log time.
    pub now: LogTime,
    /// The wall clocks minus that; 0 if they are not ahead.
    pub ms: u64,
}

impl ClockLag {
    /// Log time that trails by less is not held: elections and slow answers cost that much, and slewing makes it up.
    pub const HELD_MIN_MS: u64 = 5_000;

    /// That of a shard whose log time is `now` while the wall clocks show `wall`.
    #[must_use]
    pub fn between(now: LogTime, wall: WallTime) -> Self {
        Self { now, ms: wall.0.saturating_sub(now.0) }
    }

    /// A lag of `ms` while the wall clocks show `wall`.
    #[must_use]
    pub fn of(ms: u64, wall: WallTime) -> Self {
        Self { now: wall.before(ms).as_log_time(), ms }
    }

    /// The lag, if log time is held.
    #[must_use]
    pub fn held_ms(self) -> Option<u64> {
        Some(self.ms).filter(|ms| *ms >= Self::HELD_MIN_MS)
    }

    /// The greatest lag that a shard that was not held may have had when the wall clocks showed `then`. Absent once all
    /// deadlines that it moves have passed, at `now`.
    #[must_use]
    pub fn unnoticed(then: WallTime, now: WallTime) -> Option<Self> {
        let ms = Self::HELD_MIN_MS - 1;
        let lag = Self::of(ms, then);
        (lag.left_at(Self::of(ms, now).now) > 0).then_some(lag)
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
    pub wall: WallTime,
    /// Its log time minus that; 0 if it is not ahead.
    pub ms: u64,
}

impl Ahead {
    /// Stamps and readings of clocks differ by less than this without any fault.
    pub const NOTICED_MIN_MS: u64 = 1_000;

    /// That of a shard whose log time is `now` while the wall clocks show `wall`.
    #[must_use]
    pub fn between(now: LogTime, wall: WallTime) -> Self {
        Self { wall, ms: now.0.saturating_sub(wall.0) }
    }

    /// Whether a wrong clock must be the cause.
    #[must_use]
    pub fn is_noticed(self) -> bool {
        self.ms >= Self::NOTICED_MIN_MS
    }

    /// Whether it is as far ahead as a log time that is held is behind.
    #[must_use]
    pub fn is_far(self) -> bool {
        self.ms >= ClockLag::HELD_MIN_MS
    }

    /// The earliest that the wall clocks may have shown at a past log time. The shard was further ahead then: it loses 1 ms in
    /// each 19 of its own.
    #[must_use]
    pub fn earliest_wall_time(self, past: LogTime) -> WallTime {
        let age_ms = self.wall.after(self.ms).left_at(past.as_wall_time());
        past.as_wall_time().before(if self.is_noticed() { self.ms + age_ms / 19 } else { 0 })
    }

    /// The latest that log time may have shown at a wall time. It stays the same while the shard falls back.
    #[must_use]
    pub fn latest_log_time(self, then: WallTime) -> LogTime {
        then.as_log_time().after(if self.is_noticed() { self.ms + self.wall.left_at(then) / 20 } else { 0 })
    }
}

impl Record {
    /// This record, whose deadlines are by the wall clocks, with them by the log time of a shard.
    #[must_use]
    pub fn by_log_time(self, ahead: Ahead) -> Self {
        // Seen from that shard, the wall clocks lag. They catch up faster than a shard does, so no deadline comes early.
        self.by_wall_clock(ClockLag { now: ahead.wall.as_log_time(), ms: ahead.ms })
    }

    /// This record with its deadlines by the wall clocks.
    #[must_use]
    pub fn by_wall_clock(mut self, lag: ClockLag) -> Self {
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
        if let Some(flow) = &mut self.flow {
            flow.resumed.iter_mut().for_each(|resumed| lag.redate(&mut resumed.at, held_ms));
            flow.open_step_mut().into_iter().for_each(|open| lag.redate(&mut open.left_at, held_ms));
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
