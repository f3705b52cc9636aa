//! How long ready commands wait for others, to share their entry and their sync. One decision for all shards that a node leads.
//!
//! An entry costs as much as many commands in it do, and entries that are proposed together share one sync on each node.
//! Callers that wait for answers come in waves: those answered together call again together, each on any shard. Proposing
//! at once would split them into groups that wait for each other's syncs. So commands wait until one of these holds:
//! - Two thirds of the known callers have come. If the node leads all of several shards, the rest cannot have gone elsewhere
//!   and is only answered a moment later. Then it is waited for too: while commands are in flight, and for
//!   [`WAVE_REST_TIMEOUT`] more. Callers that are independent of each other never complete a wave. So where the rest often
//!   fails to come, it is no longer waited for, except to try again now and then.
//! - No command is in flight, and none has come for [`QUIET_TIMEOUT`].
//! - The oldest has waited for [`DELAY_MAX`].
//!
//! A large wave takes longer to come back. While all of it is waited for, `WAVE_REST_TIMEOUT` and `QUIET_TIMEOUT` grow by
//! [`CALLER_INTERVAL`].
//!
//! Contract: with fewer than [`WAITING_CALLERS_MIN`] known callers nothing waits. The known callers are the calls that were
//! ready or in flight when the last wait ended. Their number decays while fewer come, and is reset after a wait in vain. A
//! slow shard decides alone ([`Member`]). Only latency depends on this module: each waiting shard has a timer of its own.
//! No I/O and no clock.

use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The longest time that the oldest command waits. If this were shorter than the round trip of an entry on a loaded
/// machine, the wait would end before the callers of the entry in flight are back, and split them again.
pub const DELAY_MAX: Duration = Duration::from_millis(4);

/// The pause that ends a wave. The runtime's timer rounds it up to its next millisecond.
pub const QUIET_TIMEOUT: Duration = Duration::from_micros(100);

/// How long the last third of a wave is waited for.
/// It has no timer: the next command ends the wait, or the timer of [`QUIET_TIMEOUT`] does.
pub const WAVE_REST_TIMEOUT: Duration = Duration::from_micros(300);

/// About what a caller's client needs to take an answer and send the next call.
pub const CALLER_INTERVAL: Duration = Duration::from_micros(5);

/// The most that [`CALLER_INTERVAL`] adds up to.
const SLACK_MAX: Duration = Duration::from_micros(700);

/// An entry as old as this hangs: its callers will not be back soon.
const ENTRY_HANG_TIMEOUT: Duration = Duration::from_millis(100);

/// Fewer callers than this never wait.
pub const WAITING_CALLERS_MIN: usize = 5;

/// The calls of all shards that a node leads, and an estimate of how many callers there are.
#[derive(Debug, Default)]
pub struct GroupCommit {
    /// The known callers.
    callers: usize,
    /// How many data shards the cluster has, and those that take part here.
    cluster_shards: u32,
    members: BTreeSet<u32>,
    /// The shards that have calls, and the sum of their backlogs.
    shards: BTreeMap<u32, Part>,
    total: Backlog,
    /// Absent while no command is ready.
    wait: Option<Wait>,
    backoff: Backoff,
}

/// Suspends the wait for a wave's last third while that does not pay.
#[derive(Debug, Default)]
struct Backoff {
    /// Rises by [`Self::MISS`] when the last third comes late, and falls by one when it comes in time.
    penalty: u8,
    /// For how many more waits it is not waited for.
    waits_left: u16,
}

impl Backoff {
    /// So the penalty grows if more than one in four is late. Measured: 7 % with callers that wait, 55 % with independent ones.
    const MISS: u8 = 3;
    /// A few stalls of the machine must not reach this.
    const PENALTY_MAX: u8 = 8 * Self::MISS;
    /// A few seconds: long enough that trying again costs little.
    const WAITS: u16 = 2_000;

    fn is_on(&self) -> bool {
        self.waits_left > 0
    }

    /// Notes the end of a wait. `came_in_time` is absent if no grace had begun.
    fn note(&mut self, came_in_time: Option<bool>) {
        self.waits_left = self.waits_left.saturating_sub(1);
        match came_in_time {
            Some(true) => self.penalty = self.penalty.saturating_sub(1),
            Some(false) => self.penalty += Self::MISS,
            None => {}
        }
        if self.penalty >= Self::PENALTY_MAX {
            *self = Self { penalty: 0, waits_left: Self::WAITS };
        }
    }
}

/// What a shard, or a node, has to do at one moment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Backlog {
    /// The commands that are ready, and the reads that their entry will confirm.
    pub ready: usize,
    /// The commands in flight: their callers will call again.
    pub proposed: usize,
}

impl Backlog {
    /// The same calls, once all are proposed.
    fn as_proposed(self) -> Self {
        Self { ready: 0, proposed: self.ready + self.proposed }
    }
}

/// One shard's part of the node's backlog.
#[derive(Debug, Default)]
struct Part {
    backlog: Backlog,
    /// Whether its wait has ended. Its commands count as proposed until they are.
    is_due: bool,
}

/// What a shard must do.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Advice {
    /// Whether it proposes its ready commands now.
    pub is_due: bool,
    /// Whether the wait of other shards has just ended: they must be woken.
    pub wakes_others: bool,
    /// When it must report again.
    pub wake_at: Option<Instant>,
}

/// The callers that a wait expects.
#[derive(Clone, Copy, Debug)]
struct Wave {
    callers: usize,
    waits_for_all: bool,
}

impl Wave {
    fn two_thirds(self) -> usize {
        self.callers - self.callers / 3
    }

    /// What its size adds to [`WAVE_REST_TIMEOUT`] and [`QUIET_TIMEOUT`].
    fn slack(self) -> Duration {
        let callers = if self.waits_for_all { u32::try_from(self.callers).unwrap_or(u32::MAX) } else { 0 };
        (CALLER_INTERVAL * callers).min(SLACK_MAX)
    }
}

/// The wait of the commands that are ready.
#[derive(Debug)]
struct Wait {
    /// When the oldest of them was first seen.
    since: Instant,
    backlog: Backlog,
    /// When `backlog` last changed.
    changed_at: Instant,
    /// Since when no command is in flight and two thirds of the callers are here.
    nearly_over_at: Option<Instant>,
    /// The shard that saw the pause begin. It keeps the time, since the waiting shards may have set their timers earlier.
    changed_by: u32,
}

impl Wait {
    fn new(shard: u32, now: Instant) -> Self {
        Self {
            since: now,
            backlog: Backlog::default(),
            changed_at: now,
            nearly_over_at: None,
            changed_by: shard,
        }
    }

    fn until(&self, wave: Wave) -> Instant {
        let latest = self.since + DELAY_MAX;
        if self.backlog.proposed > 0 {
            latest
        } else {
            latest.min(self.changed_at + QUIET_TIMEOUT + wave.slack())
        }
    }

    fn note(&mut self, shard: u32, backlog: Backlog, wave: Wave, now: Instant) {
        if self.backlog != backlog {
            (self.backlog, self.changed_at, self.changed_by) = (backlog, now, shard);
        }
        let is_nearly_over = backlog.proposed == 0 && backlog.ready >= wave.two_thirds();
        self.nearly_over_at = is_nearly_over.then(|| self.nearly_over_at.unwrap_or(now));
    }

    /// Whether the last third came within its grace; `None` if its grace has not begun before now.
    fn came_in_time(&self, wave: Wave, now: Instant) -> Option<bool> {
        let at = self.nearly_over_at.filter(|at| *at < now)?;
        Some(self.backlog.ready >= wave.callers && now < at + WAVE_REST_TIMEOUT + wave.slack())
    }

    /// Whether enough callers have come.
    fn has_enough(&self, wave: Wave, now: Instant) -> bool {
        let needed = if wave.waits_for_all { wave.callers } else { wave.two_thirds() };
        wave.callers < WAITING_CALLERS_MIN
            || self.backlog.ready >= needed
            || self.nearly_over_at.is_some_and(|at| now >= at + WAVE_REST_TIMEOUT + wave.slack())
    }
}

impl GroupCommit {
    /// For a node of a cluster with this many data shards.
    #[must_use]
    pub fn new(cluster_shards: u32) -> Self {
        Self { cluster_shards, ..Self::default() }
    }

    /// Follows the number of data shards that serve.
    pub fn set_shards(&mut self, cluster_shards: u32) {
        self.cluster_shards = cluster_shards;
    }

    /// Notes a shard's backlog, and decides whether the wait is over.
    pub fn report(&mut self, shard: u32, backlog: Backlog, now: Instant) -> Advice {
        self.members.extend(Some(shard).filter(|shard| *shard != hapax_core::META_SHARD));
        let leads_all = self.members.len() > 1 && self.members.len() == self.cluster_shards as usize;
        let wave = Wave { callers: self.callers, waits_for_all: leads_all && !self.backoff.is_on() };
        let is_due = self.set(shard, backlog);
        if self.total.ready == 0 {
            self.wait = None;
            return Advice { is_due, ..Advice::default() };
        }
        let wait = self.wait.get_or_insert(Wait::new(shard, now));
        wait.note(shard, self.total, wave, now);
        let until = wait.until(wave);
        if !wait.has_enough(wave, now) && now < until {
            let keeps_time = wait.changed_by == shard && self.total.proposed == 0;
            let wake_at = ((backlog.ready > 0 && !is_due) || keeps_time).then_some(until);
            return Advice { is_due, wakes_others: false, wake_at };
        }
        let wakes_others = self.shards.iter().any(|(other, part)| *other != shard && part.backlog.ready > 0);
        self.backoff.note(wait.came_in_time(wave, now));
        self.end_wait(now >= until);
        Advice { is_due: backlog.ready > 0, wakes_others, wake_at: None }
    }

    /// Notes that a shard has proposed an entry: its further commands wait again.
    pub fn proposed(&mut self, shard: u32) {
        if let Some(part) = self.shards.get_mut(&shard) {
            part.is_due = false;
        }
    }

    /// Forgets a shard until it reports again.
    pub fn leave(&mut self, shard: u32) {
        self.members.remove(&shard);
        self.set(shard, Backlog::default());
        if self.total.ready == 0 {
            self.wait = None;
        }
    }

    /// Replaces a shard's backlog; returns whether the shard is due.
    fn set(&mut self, shard: u32, backlog: Backlog) -> bool {
        let old = self.shards.remove(&shard).unwrap_or_default();
        let is_due = old.is_due && backlog.ready > 0;
        let backlog = if is_due { backlog.as_proposed() } else { backlog };
        self.total.ready = self.total.ready - old.backlog.ready + backlog.ready;
        self.total.proposed = self.total.proposed - old.backlog.proposed + backlog.proposed;
        if backlog != Backlog::default() {
            self.shards.insert(shard, Part { backlog, is_due });
        }
        is_due
    }

    /// Makes all shards with ready commands due.
    fn end_wait(&mut self, was_in_vain: bool) {
        if was_in_vain {
            // A shard whose entries hang reports nothing more, and must not be waited for again.
            self.members.retain(|shard| self.shards.get(shard).is_none_or(|part| part.backlog.ready > 0));
            self.shards.retain(|_, part| part.backlog.ready > 0 || part.is_due);
            for part in self.shards.values_mut().filter(|part| part.is_due) {
                part.backlog = Backlog::default();
            }
        }
        self.total = Backlog::default();
        for part in self.shards.values_mut() {
            part.is_due |= part.backlog.ready > 0;
            part.backlog = part.backlog.as_proposed();
            self.total.proposed += part.backlog.proposed;
        }
        let faded = if was_in_vain { 0 } else { self.callers - self.callers.div_ceil(8) };
        (self.callers, self.wait) = (self.total.proposed.max(faded), None);
    }
}

/// One shard's access to the group commit of its node.
///
/// A shard whose entries take longer than [`DELAY_MAX`], or hang, decides alone: the others would always wait for it in vain.
#[derive(Debug)]
pub struct Member {
    shard: u32,
    node: Arc<Mutex<GroupCommit>>,
    /// Present while the shard decides alone.
    own: Option<GroupCommit>,
    /// The moving average of its entries' round trips.
    round_trip: Duration,
}

impl Member {
    /// For a shard of this node.
    #[must_use]
    pub fn new(shard: u32, node: Arc<Mutex<GroupCommit>>) -> Self {
        Self { shard, node, own: None, round_trip: Duration::ZERO }
    }

    /// As [`GroupCommit::report`]. `oldest` is the age of the shard's oldest entry in flight.
    pub fn report(&mut self, backlog: Backlog, oldest: Duration, now: Instant) -> Advice {
        // A shard near the limit must not change sides with each entry.
        let limit = if self.own.is_some() { DELAY_MAX * 3 / 4 } else { DELAY_MAX };
        if self.round_trip <= limit && oldest < ENTRY_HANG_TIMEOUT {
            self.own = None;
            return self.node.lock().report(self.shard, backlog, now);
        }
        let own = self.own.get_or_insert_with(|| {
            self.node.lock().leave(self.shard);
            GroupCommit::default()
        });
        own.report(self.shard, backlog, now)
    }

    /// As [`GroupCommit::proposed`].
    pub fn proposed(&mut self) {
        match &mut self.own {
            Some(own) => own.proposed(self.shard),
            None => self.node.lock().proposed(self.shard),
        }
    }

    /// Notes the round trip of an entry. It is capped, so that one stall does not make the shard slow.
    pub fn applied(&mut self, round_trip: Duration) {
        self.round_trip = (self.round_trip * 7 + round_trip.min(DELAY_MAX * 3)) / 8;
    }

    /// Forgets the shard's calls, when its leadership ends.
    pub fn leave(&mut self) {
        self.own = None;
        self.node.lock().leave(self.shard);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WAITS: (bool, bool) = (false, false);
    const GOES: (bool, bool) = (true, false);
    const GOES_WITH_OTHERS: (bool, bool) = (true, true);

    /// A group commit with a clock in microseconds.
    struct Node {
        commit: GroupCommit,
        start: Instant,
    }

    impl Node {
        /// Leads all three shards, and has just proposed the commands of this many callers on shard 0.
        fn with_callers(callers: usize) -> Self {
            let mut node = Self { commit: GroupCommit::new(3), start: Instant::now() };
            assert_eq!([1, 2].map(|shard| node.says(0, shard, (0, 0))), [WAITS; 2]);
            assert_eq!(node.says(0, 0, (callers, 0)), GOES, "no caller is known yet");
            node.propose(0, 0, callers);
            node
        }

        fn report(&mut self, us: u64, shard: u32, (ready, proposed): (usize, usize)) -> Advice {
            self.commit.report(shard, Backlog { ready, proposed }, self.start + Duration::from_micros(us))
        }

        fn says(&mut self, us: u64, shard: u32, backlog: (usize, usize)) -> (bool, bool) {
            let advice = self.report(us, shard, backlog);
            (advice.is_due, advice.wakes_others)
        }

        fn wakes_at(&mut self, us: u64, shard: u32, backlog: (usize, usize)) -> Option<u128> {
            self.report(us, shard, backlog).wake_at.map(|at| (at - self.start).as_micros())
        }

        fn propose(&mut self, us: u64, shard: u32, in_flight: usize) {
            self.commit.proposed(shard);
            self.report(us, shard, (0, in_flight));
        }
    }

    #[test]
    fn few_callers_never_wait() {
        let mut node = Node::with_callers(1);
        for in_flight in [3, 1, 2, 3, 0] {
            assert_eq!(node.says(0, 0, (1, in_flight)), GOES);
            node.propose(0, 0, in_flight + 1);
        }
    }

    #[test]
    fn shards_propose_together_once_all_callers_are_back() {
        let mut node = Node::with_callers(8);
        assert_eq!(node.says(1_000, 0, (2, 0)), WAITS);
        assert_eq!(node.says(1_050, 1, (5, 0)), WAITS);
        assert_eq!(node.says(1_100, 2, (1, 0)), GOES_WITH_OTHERS);
        node.propose(1_100, 2, 1);
        assert_eq!(node.says(1_110, 0, (3, 0)), GOES, "with a command that came meanwhile");
        node.propose(1_110, 0, 3);
        assert_eq!(node.says(1_120, 0, (1, 3)), WAITS, "the next command has a wait of its own");
        assert_eq!(node.says(1_130, 1, (5, 0)), GOES, "a shard stays due until it can propose");
    }

    #[test]
    fn commands_in_flight_are_waited_for_but_not_for_long() {
        let mut node = Node::with_callers(30);
        assert_eq!(node.wakes_at(1_000, 1, (1, 0)), Some(5_000));
        assert_eq!(node.wakes_at(2_000, 1, (29, 0)), Some(5_000), "counted from the oldest");
        assert_eq!(node.says(5_000, 1, (29, 0)), GOES);
    }

    #[test]
    fn the_last_third_gets_only_a_grace() {
        let mut node = Node::with_callers(30);
        assert_eq!(node.says(500, 0, (19, 0)), WAITS);
        assert_eq!(node.says(1_000, 0, (20, 0)), WAITS);
        assert_eq!(node.says(1_449, 0, (21, 0)), WAITS);
        assert_eq!(node.says(1_450, 0, (22, 0)), GOES);
    }

    #[test]
    fn a_larger_wave_may_pause_for_longer_if_all_of_it_is_waited_for() {
        for (callers, pause) in [(10, 150), (100, 600), (1_000, 800)] {
            let mut node = Node::with_callers(callers);
            assert_eq!(node.wakes_at(0, 0, (1, 0)), Some(pause));
            node.commit.leave(2);
            assert_eq!(node.wakes_at(0, 0, (1, 0)), Some(100));
        }
    }

    #[test]
    fn a_pause_ends_the_wait_and_the_shard_that_saw_it_begin_keeps_the_time() {
        let mut node = Node::with_callers(30);
        assert_eq!(node.wakes_at(0, 1, (6, 0)), Some(4_000));
        assert_eq!(node.wakes_at(500, 2, (0, 0)), None, "nothing has changed for an idle shard");
        assert_eq!(node.wakes_at(1_000, 0, (0, 0)), Some(1_250), "the last entry is answered");
        assert_eq!(node.wakes_at(1_050, 0, (0, 0)), Some(1_250), "another event does not cancel the timer");
        assert_eq!(node.says(1_250, 0, (0, 0)), (false, true));
        assert_eq!(node.says(1_250, 1, (6, 0)), GOES);
        node.propose(1_250, 1, 6);
        assert_eq!(node.says(2_000, 1, (6, 0)), GOES, "only those that came are known");
    }

    #[test]
    fn a_shard_that_reports_nothing_more_delays_the_others_once() {
        for has_full_pipeline in [false, true] {
            let mut node = Node::with_callers(1_000);
            if has_full_pipeline {
                assert_eq!(node.says(0, 0, (1_000, 1_000)), GOES, "but it cannot propose");
            }
            assert_eq!(node.says(0, 1, (1, 0)), WAITS);
            assert_eq!(node.says(4_000, 1, (1, 0)), GOES);
            node.propose(4_000, 1, 1);
            assert_eq!(node.says(5_000, 1, (1, 0)), GOES);
            assert!(!node.commit.members.contains(&0));
        }
    }

    #[test]
    fn a_shard_that_leaves_takes_its_calls_and_its_wait_along() {
        let mut node = Node::with_callers(10);
        assert_eq!(node.says(0, 1, (1, 0)), WAITS);
        node.commit.leave(1);
        assert_eq!(node.wakes_at(9_000, 2, (1, 0)), Some(13_000));
        node.commit.leave(0);
        node.commit.leave(2);
        assert!(node.commit.shards.is_empty() && node.commit.total == Backlog::default());
    }

    #[test]
    fn two_thirds_are_enough_where_callers_may_have_gone_elsewhere() {
        let mut node = Node::with_callers(30);
        node.commit.leave(2);
        assert_eq!(node.says(10, 1, (19, 0)), WAITS);
        assert_eq!(node.says(20, 1, (20, 0)), GOES);
    }

    #[test]
    fn a_last_third_that_often_comes_late_is_not_waited_for_until_the_next_try() {
        let (mut node, mut us) = (Node::with_callers(30), 0);
        // A wave of 30 calls whose last ten come so much later. Returns whether they were waited for.
        let mut wave = |later: u64| {
            (node.commit.callers, us) = (30, us + 1_000);
            let waits = node.says(us, 0, (20, 0)) == WAITS;
            assert_eq!(node.says(us + later, 0, (30, 0)), GOES);
            node.propose(us + later, 0, 30);
            waits
        };
        for _try in 0..2 {
            assert_eq!([450; 7].map(&mut wave), [true; 7]);
            assert_eq!([449; 5].map(&mut wave), [true; 5], "these make up for less than two misses");
            assert_eq!([0; 9].map(&mut wave), [true; 9], "these took no waiting, and prove nothing");
            assert_eq!([450; 3].map(&mut wave), [true; 3]);
            assert!((0..Backoff::WAITS).all(|_| !wave(449)));
        }
    }

    #[test]
    fn a_last_third_that_never_comes_is_a_miss() {
        let mut node = Node::with_callers(30);
        assert_eq!(node.says(0, 0, (20, 0)), WAITS);
        assert_eq!(node.says(250, 0, (20, 0)), GOES, "the pause ends the wait, within the grace");
        assert_eq!(node.commit.backoff.penalty, Backoff::MISS);
    }

    #[test]
    fn callers_who_leave_are_forgotten_gradually() {
        let mut node = Node::with_callers(80);
        node.commit.leave(2);
        // Seven eighths of 80 are 70, and two thirds of those are 47.
        for needed in [54, 47, 41] {
            assert_eq!(node.says(0, 0, (needed - 1, 0)), WAITS);
            assert_eq!(node.says(0, 0, (needed, 0)), GOES);
            node.propose(0, 0, needed);
        }
    }

    #[test]
    fn a_slow_shard_decides_alone_until_it_is_fast_again() {
        let (node, now) = (Arc::new(Mutex::new(GroupCommit::new(2))), Instant::now());
        let mut member = Member::new(0, Arc::clone(&node));
        let is_counted = |member: &mut Member| {
            member.report(Backlog { ready: 0, proposed: 9 }, Duration::ZERO, now);
            node.lock().total.proposed == 9
        };
        member.applied(Duration::from_secs(1));
        assert!(is_counted(&mut member), "one stall proves nothing");
        (0..10).for_each(|_| member.applied(DELAY_MAX * 2));
        assert!(!is_counted(&mut member));
        (0..10).for_each(|_| member.applied(DELAY_MAX / 4));
        assert!(is_counted(&mut member));
    }

    /// Calls come at a fixed rate whatever is answered, after a burst that made the node expect many callers.
    #[test]
    fn independent_callers_wait_less_than_one_round_trip() {
        const ROUND_TRIP: u64 = 1_000;
        for every in [10, 50, 90, 200] {
            let mut node = Node::with_callers(1_000);
            let (mut ready, mut entries, mut waits) = (Vec::new(), Vec::new(), Vec::new());
            let mut timer = None;
            for us in (0..200_000).step_by(10) {
                let has_call = us % every == 0;
                let ended =
                    entries.extract_if(.., |(proposed_at, _)| us >= *proposed_at + ROUND_TRIP).count();
                if !has_call && ended == 0 && timer != Some(u128::from(us)) {
                    continue;
                }
                ready.extend(has_call.then_some(us));
                let proposed = entries.iter().map(|(_, commands)| commands).sum();
                let advice = node.report(us, 0, (ready.len(), proposed));
                // The runtime's timers end at whole milliseconds.
                timer = advice.wake_at.map(|at| (at - node.start).as_micros().next_multiple_of(1_000));
                if advice.is_due {
                    node.propose(us, 0, proposed + ready.len());
                    entries.push((us, ready.len()));
                    waits.extend(ready.drain(..).filter(|came| *came > 100_000).map(|came| us - came));
                }
            }
            let mean = waits.iter().sum::<u64>() / waits.len() as u64;
            assert!(mean < ROUND_TRIP, "a call every {every} µs waits {mean} µs");
        }
    }
}
