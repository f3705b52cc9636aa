//! The log time of one shard. Pure: the clocks are arguments.
//!
//! The stamp is the last entry's time plus the boot time that has passed here since that entry was received or stamped,
//! at a rate between 0.95 and 1.05 towards the median wall clock of a quorum; without such a median, at rate 1. It
//! never goes back. It jumps only at a cold start, when so many replicas were started after the last entry that no
//! quorum has been running since, and by at most seven days. Instead of any other jump, log time continues at rate 1
//! and an alarm is raised, since early expiry is the one thing that runs an operation twice.
//!
//! A replica that did not receive the last entry continues from an older one. Leaders may have slewed since then, so it
//! advances at the slowest rate only: otherwise log time would jump when this replica, or one that asked it, leads. A
//! leader that knew less than others, which it could not ask, may have started late. From its first entry on, its time
//! is the shard's, and every replica that receives it drops what it knew from earlier leaders. Otherwise the leases
//! that this leader granted would be cut short by the difference, once a replica leads that remembers.
//!
//! A caller may read the boot clock and then wait for a lock, while another one moves the anchor forward. A reading
//! from before the anchor counts as the anchor's own moment, so that no time is counted twice.

use hapax_core::LogTime;
use hapax_store::log::LogPosition;
use hapax_wire::peer::ProcessStart;

/// The longest jump that a cold start may make by itself, ms.
pub const JUMP_MAX_MS: u64 = 7 * 24 * 3600 * 1000;

/// The end of a log without a stamped entry.
const NO_POSITION: LogPosition = LogPosition { term: 0, index: 0 };

/// A known point: this log time was current at this boot time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Anchor {
    /// The log time.
    pub time: LogTime,
    /// The boot clock of this machine then, ms.
    pub boot_ms: u64,
}

/// The log time of one shard as this replica knows it.
#[derive(Clone, Debug, Default)]
pub struct ShardClock {
    anchor: Option<Anchor>,
    /// The term of the leader whose time the anchor is.
    term: u64,
    slew_carry: u64,
    /// The last stamped entry that the log held when this process first opened it.
    begun: Option<LogPosition>,
}

/// The result of a cold start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ColdStart {
    /// Log time continues from the wall clocks.
    Jumped {
        /// By how much, ms.
        by_ms: u64,
    },
    /// A quorum may have been running since the last entry: log time continues from there.
    Held,
    /// The wall clocks require a jump of more than seven days: log time continues from the last entry.
    TooLong {
        /// The jump that they require, ms.
        asked_ms: u64,
    },
}

impl ShardClock {
    /// Restores what an earlier process on this machine knew. Leaders may have slewed since then.
    pub fn restore(&mut self, term: u64, then: Anchor, boot_ms: u64) {
        (self.anchor, self.term) = (Some(then), term);
        self.anchor = self.at_least(boot_ms).map(|time| Anchor { time, boot_ms });
    }

    /// The replica was opened, and `newest` is the last stamped entry in its log. What was known from leaders before
    /// that one is dropped.
    pub fn open(&mut self, newest: Option<LogPosition>) {
        let newest = newest.unwrap_or(NO_POSITION);
        self.begun.get_or_insert(newest);
        if newest.term > self.term {
            self.anchor = None;
        }
    }

    /// The start of this process, which has been running for `up_ms`.
    #[must_use]
    pub fn begun(&self, up_ms: u64) -> ProcessStart {
        let held = self.begun.unwrap_or(NO_POSITION);
        ProcessStart { term: held.term, index: held.index, up_ms }
    }

    /// The term of the leader whose time the anchor is.
    #[must_use]
    pub fn term(&self) -> u64 {
        self.term
    }

    /// The anchor, if an entry was received or stamped since the machine booted, as far as that is known.
    #[must_use]
    pub fn anchor(&self) -> Option<Anchor> {
        self.anchor
    }

    /// Notes the time of an entry of `term` that was just received. The entry may have been made long ago: within a
    /// term, what was known before still holds; a later term's time replaces that of an earlier one.
    pub fn note_entry_time(&mut self, term: u64, time: LogTime, boot_ms: u64) {
        if term < self.term {
            return;
        }
        let boot_ms = self.not_before_anchor(boot_ms);
        let least = if term == self.term { self.at_least(boot_ms) } else { None };
        let time = least.map_or(time, |least| least.max(time));
        (self.anchor, self.term) = (Some(Anchor { time, boot_ms }), term);
    }

    /// Notes the time that the leader of `term` reported between `sent_boot_ms` and now. Unlike an entry's time it is
    /// current, so a clock that runs faster than the leader's gains nothing on it for longer than that. A term of which
    /// no entry was received yet does not count: its leader may still have to ask what is known here.
    pub fn note_leader_time(&mut self, term: u64, time: LogTime, sent_boot_ms: u64, boot_ms: u64) {
        match self.anchor {
            Some(_) if term != self.term => {}
            Some(anchor) if anchor.boot_ms < sent_boot_ms => self.anchor = Some(Anchor { time, boot_ms }),
            _ => self.note_entry_time(term, time, boot_ms),
        }
    }

    /// Drops what is known: the shard has no clock yet.
    pub fn unset(&mut self) {
        self.anchor = None;
    }

    /// From now on this replica stamps entries, as the leader of `term`.
    pub fn lead(&mut self, term: u64) {
        self.term = term;
    }

    /// Notes the time that another replica knows. That is as good as what is known here: the later one counts.
    pub fn known_elsewhere(&mut self, time: LogTime, boot_ms: u64) {
        let boot_ms = self.not_before_anchor(boot_ms);
        let shown = self.at_rate_one(boot_ms);
        let time = shown.map_or(time, |shown| shown.max(time));
        self.anchor = Some(Anchor { time, boot_ms });
    }

    /// Prepares for leading: all entries are applied, the last one with the time `last`. If that is later than what is
    /// known here, the entry was not received when it was made.
    pub fn catch_up(&mut self, last: LogTime, boot_ms: u64) {
        let boot_ms = self.not_before_anchor(boot_ms);
        let behind = self.anchor.is_some_and(|anchor| anchor.time < last);
        if let (true, Some(least)) = (behind, self.at_least(boot_ms)) {
            self.anchor = Some(Anchor { time: least.max(last), boot_ms });
        }
    }

    /// The earliest time that it can be now, whatever leaders have slewed since the anchor.
    #[must_use]
    pub fn at_least(&self, boot_ms: u64) -> Option<LogTime> {
        let elapsed = |anchor: Anchor| boot_ms.saturating_sub(anchor.boot_ms);
        self.anchor.map(|anchor| anchor.time.after(elapsed(anchor) - elapsed(anchor).div_ceil(20)))
    }

    /// The time now at rate 1, without stamping anything.
    #[must_use]
    pub fn at_rate_one(&self, boot_ms: u64) -> Option<LogTime> {
        self.anchor.map(|anchor| anchor.time.after(boot_ms.saturating_sub(anchor.boot_ms)))
    }

    /// The time that a leader reports to others, which must not get ahead of it while it slews back and makes no
    /// entries. It is a stamp like any other. If it were only a preview, the next stamp could be made without the
    /// median that this one was slewed towards, and be earlier than what was reported.
    pub fn shown(&mut self, boot_ms: u64, median_wall_ms: Option<u64>) -> Option<LogTime> {
        self.stamp(boot_ms, median_wall_ms)
    }

    /// Stamps an entry: advances by the boot time that has passed, slewed towards `median_wall_ms`. Returns `None`
    /// while there is no anchor; see [`ShardClock::cold_start`].
    pub fn stamp(&mut self, boot_ms: u64, median_wall_ms: Option<u64>) -> Option<LogTime> {
        let anchor = self.anchor?;
        let boot_ms = self.not_before_anchor(boot_ms);
        let elapsed = boot_ms.saturating_sub(anchor.boot_ms);
        let even = anchor.time.after(elapsed);
        // A twentieth of the elapsed time may be slewed. The remainder below 20 ms is carried over, so that many short
        // steps slew as much as one long one.
        let budget = elapsed + self.slew_carry;
        let allowed = budget / 20;
        let time = match median_wall_ms {
            None => even,
            Some(wall) if wall > even.0 => even.after(allowed.min(wall - even.0)),
            Some(wall) => LogTime(even.0 - allowed.min(even.0 - wall).min(elapsed)),
        };
        self.slew_carry = budget % 20;
        self.anchor = Some(Anchor { time, boot_ms });
        Some(time)
    }

    fn not_before_anchor(&self, boot_ms: u64) -> u64 {
        self.anchor.map_or(boot_ms, |anchor| anchor.boot_ms.max(boot_ms))
    }

    /// Continues log time from the last entry: a quorum may have been running since, for an unknown time.
    pub fn hold(&mut self, last: LogTime, boot_ms: u64) -> ColdStart {
        self.anchor = Some(Anchor { time: last, boot_ms });
        ColdStart::Held
    }

    /// Sets the first anchor of a shard whose replicas have all been down since `last`, the time of its last entry.
    pub fn cold_start(&mut self, last: LogTime, median_wall_ms: u64, boot_ms: u64) -> ColdStart {
        let asked = median_wall_ms.saturating_sub(last.0);
        // A shard that never had an entry has no past to expire.
        if last == LogTime::ZERO || asked <= JUMP_MAX_MS {
            self.anchor = Some(Anchor { time: last.max(LogTime(median_wall_ms)), boot_ms });
            return ColdStart::Jumped { by_ms: asked };
        }
        self.anchor = Some(Anchor { time: last, boot_ms });
        ColdStart::TooLong { asked_ms: asked }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn anchored(time: u64, boot_ms: u64) -> ShardClock {
        let mut clock = ShardClock::default();
        clock.note_entry_time(1, LogTime(time), boot_ms);
        clock
    }

    #[test]
    fn without_a_median_it_runs_at_rate_one() {
        let mut clock = anchored(1_000, 50);
        assert_eq!(clock.stamp(1_050, None), Some(LogTime(2_000)));
    }

    #[test]
    fn it_slews_at_most_a_twentieth_either_way() {
        let mut ahead = anchored(0, 0);
        assert_eq!(ahead.stamp(10_000, Some(3_600_000)), Some(LogTime(10_500)));
        let mut behind = anchored(3_600_000, 0);
        assert_eq!(behind.stamp(10_000, Some(0)), Some(LogTime(3_609_500)));
    }

    #[test]
    fn many_short_steps_slew_as_much_as_a_long_one_and_never_go_back() {
        let mut clock = anchored(1_000_000, 0);
        let mut last = LogTime::ZERO;
        for boot_ms in 1..=10_000 {
            let time = clock.stamp(boot_ms, Some(0)).unwrap();
            assert!(time >= last);
            last = time;
        }
        assert_eq!(last, LogTime(1_009_500));
    }

    #[test]
    fn it_stops_slewing_at_the_median() {
        let mut clock = anchored(1_000, 0);
        assert_eq!(clock.stamp(1_000, Some(2_010)), Some(LogTime(2_010)));
        assert_eq!(clock.stamp(2_000, Some(2_990)), Some(LogTime(2_990)));
    }

    #[test]
    fn a_boot_clock_that_stands_still_gives_the_same_stamp_again() {
        let mut clock = anchored(1_000, 7);
        assert_eq!(clock.stamp(7, Some(9_999)), Some(LogTime(1_000)));
        assert_eq!(clock.stamp(3, Some(9_999)), Some(LogTime(1_000)));
    }

    #[test]
    fn a_reading_from_before_the_anchor_counts_no_time_twice() {
        let late = |reads: fn(&mut ShardClock)| {
            let mut clock = anchored(1_000, 0);
            assert_eq!(clock.stamp(2_500, None), Some(LogTime(3_500)));
            // It was read before that stamp, and waited for the lock.
            reads(&mut clock);
            clock.stamp(2_600, None)
        };
        let right = Some(LogTime(3_600));
        assert_eq!(late(|clock| _ = clock.shown(10, None)), right);
        assert_eq!(late(|clock| _ = clock.stamp(10, Some(9_999_999))), right);
        assert_eq!(late(|clock| clock.note_entry_time(1, LogTime(1_010), 10)), right);
        assert_eq!(late(|clock| clock.note_leader_time(1, LogTime(1_010), 5, 10)), right);
        assert_eq!(late(|clock| clock.known_elsewhere(LogTime(1_010), 10)), right);
        assert_eq!(late(|clock| clock.catch_up(LogTime(3_500), 10)), right);
        // What is new in the reading still counts, from the anchor's moment on.
        assert_eq!(late(|clock| clock.note_entry_time(1, LogTime(4_000), 10)), Some(LogTime(4_100)));
        assert_eq!(late(|clock| clock.note_entry_time(2, LogTime(3_000), 10)), Some(LogTime(3_100)));
        assert_eq!(late(|clock| clock.known_elsewhere(LogTime(4_000), 10)), Some(LogTime(4_100)));
        assert_eq!(late(|clock| clock.catch_up(LogTime(4_000), 10)), Some(LogTime(4_100)));
    }

    #[test]
    fn an_older_time_moves_it_back_by_no_more_than_a_leader_may_have_slewed() {
        let mut clock = anchored(5_000, 0);
        clock.note_entry_time(1, LogTime(1_000), 100);
        assert_eq!(clock.at_rate_one(100), Some(LogTime(5_095)));
    }

    #[test]
    fn a_leader_reports_what_it_would_stamp() {
        let mut clock = anchored(3_600_000, 0);
        assert_eq!(clock.shown(10_000, Some(0)), Some(LogTime(3_609_500)));
        assert_eq!(clock.stamp(10_000, Some(0)), Some(LogTime(3_609_500)));
        // It stays valid, even if the wall clocks cannot be read any more.
        let mut clock = anchored(0, 0);
        assert_eq!(clock.shown(10_000, Some(3_600_000)), Some(LogTime(10_500)));
        assert_eq!(clock.stamp(10_000, None), Some(LogTime(10_500)));
    }

    #[test]
    fn a_follower_does_not_stay_ahead_of_a_leader_that_slews_back() {
        let hour = 3_600_000;
        let (mut leader, mut follower) = (anchored(hour, 0), anchored(hour, 0));
        for boot_ms in (100..=100_000).step_by(100) {
            let stamp = leader.stamp(boot_ms, Some(boot_ms)).unwrap();
            follower.note_entry_time(1, stamp, boot_ms + 1);
        }
        let stamp = leader.stamp(100_100, Some(100_100)).unwrap();
        assert_eq!(stamp, LogTime(hour + 95_095));
        assert!(follower.stamp(100_101, Some(100_101)).unwrap() <= stamp.after(5));
    }

    #[test]
    fn a_replica_that_missed_the_last_entries_does_not_get_ahead_of_them() {
        // A leader ran at 0.95 for 20 s. A replica that was away for that time receives its last entry afterwards.
        let mut away = anchored(100_000, 0);
        away.note_entry_time(1, LogTime(119_000), 20_000);
        assert_eq!(away.at_rate_one(20_000), Some(LogTime(119_000)));
        // The same if that entry was only applied, as one from a snapshot is.
        let mut applied = anchored(100_000, 0);
        applied.catch_up(LogTime(118_900), 20_000);
        assert_eq!(applied.stamp(20_000, Some(0)), Some(LogTime(119_000)));
        // A replica that has received it continues from it at the full rate.
        let mut present = anchored(119_000, 20_000);
        present.catch_up(LogTime(119_000), 20_500);
        assert_eq!(present.at_rate_one(20_500), Some(LogTime(119_500)));
    }

    #[test]
    fn what_a_deposed_leader_stamped_gives_way_to_the_time_of_its_successor() {
        let mut clock = anchored(100_000, 0);
        clock.lead(2);
        assert_eq!(clock.stamp(10_000, Some(200_000)), Some(LogTime(110_500)));
        clock.note_entry_time(3, LogTime(109_500), 10_000);
        assert_eq!(clock.at_rate_one(10_000), Some(LogTime(109_500)));
    }

    #[test]
    fn a_replica_adopts_the_time_of_a_leader_that_started_late() {
        let mut remembers = anchored(100_000, 0);
        remembers.note_entry_time(2, LogTime(107_600), 10_000);
        assert_eq!(remembers.stamp(10_500, None), Some(LogTime(108_100)));
        // An entry of the earlier term that arrives late is ignored.
        remembers.note_entry_time(1, LogTime(110_400), 10_600);
        assert_eq!(remembers.stamp(10_600, None), Some(LogTime(108_200)));
    }

    #[test]
    fn a_fast_clock_gains_nothing_on_the_time_that_the_leader_reports() {
        let mut fast = anchored(0, 0);
        for second in 1..=100 {
            // The leader slews back, this clock is 5 % fast, and entries arrive between the leader's reports.
            fast.note_entry_time(1, LogTime(950 * second - 475), 1_050 * second - 525);
            fast.note_leader_time(1, LogTime(950 * second), 1_050 * second - 10, 1_050 * second);
        }
        assert_eq!(fast.at_rate_one(105_000), Some(LogTime(95_000)));
        // An entry that arrived while the report was in flight is not undone by it.
        fast.note_entry_time(1, LogTime(95_500), 105_400);
        fast.note_leader_time(1, LogTime(95_300), 105_300, 105_500);
        assert_eq!(fast.at_rate_one(105_500), Some(LogTime(95_595)));
    }

    #[test]
    fn a_restored_anchor_is_the_least_that_it_can_be_and_of_its_term() {
        let mut clock = ShardClock::default();
        clock.restore(3, Anchor { time: LogTime(1_000), boot_ms: 500 }, 20_500);
        assert_eq!(clock.at_rate_one(20_500), Some(LogTime(20_000)));
        clock.open(Some(LogPosition { term: 3, index: 8 }));
        assert_eq!(clock.stamp(20_600, None), Some(LogTime(20_100)));
        // A leader after the known one may have started late.
        clock.open(Some(LogPosition { term: 4, index: 9 }));
        assert_eq!(clock.stamp(20_700, None), None);
        assert_eq!(clock.begun(5), ProcessStart { term: 3, index: 8, up_ms: 5 }, "when the process began");
    }

    #[test]
    fn a_held_jump_continues_from_the_last_entry() {
        let mut clock = ShardClock::default();
        assert_eq!(clock.hold(LogTime(5_000), 100), ColdStart::Held);
        assert_eq!(clock.stamp(1_100, Some(3_600_000)), Some(LogTime(6_050)));
    }

    #[test]
    fn a_cold_start_jumps_a_week_at_most() {
        let day = 24 * 3600 * 1000;
        let mut clock = ShardClock::default();
        assert_eq!(clock.stamp(5, Some(5)), None);
        assert_eq!(clock.cold_start(LogTime(day), 8 * day, 5), ColdStart::Jumped { by_ms: 7 * day });
        assert_eq!(clock.stamp(5, None), Some(LogTime(8 * day)));
        let mut clock = ShardClock::default();
        assert_eq!(
            clock.cold_start(LogTime(day), 8 * day + 1, 5),
            ColdStart::TooLong { asked_ms: 7 * day + 1 }
        );
        assert_eq!(clock.stamp(5, None), Some(LogTime(day)));
    }

    #[test]
    fn a_cold_start_never_goes_back_and_a_new_shard_takes_the_wall_clock() {
        let mut clock = ShardClock::default();
        clock.cold_start(LogTime(9_000), 4_000, 0);
        assert_eq!(clock.stamp(0, None), Some(LogTime(9_000)));
        let mut clock = ShardClock::default();
        clock.cold_start(LogTime::ZERO, 1_800_000_000_000, 0);
        assert_eq!(clock.stamp(0, None), Some(LogTime(1_800_000_000_000)));
    }
}
