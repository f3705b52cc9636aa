//! How long commands that are ready wait for others to share their log entry.
//!
//! An entry costs its nodes as much as many commands in it do. Callers that wait for answers come in waves: those
//! answered by one entry call again together, a moment later. Proposing whatever is ready at once would split them into
//! groups that take turns, with entries of a fraction of the size. So an entry waits until two thirds of the known
//! callers have arrived, but at most [`DELAY_MAX`]. The wave is also over if no entry is in flight and no command has come
//! for [`QUIET`]: the missing callers have gone to other shards.
//!
//! Contract: fewer than [`FEW`] commands never wait, nor does a command after a wait that brought no others. The known
//! callers are the calls that were in flight when an entry was last proposed. Their number decays while fewer arrive,
//! and is reset after a wait in vain. Pure.

use std::time::Duration;
use tokio::time::Instant;

/// The longest time that the oldest command waits. If this were shorter than the round trip of an entry on a loaded
/// machine, the wait would end before the callers of the entry in flight are back, and split them again.
pub const DELAY_MAX: Duration = Duration::from_millis(4);

/// The pause that ends a wave. The runtime's timer rounds it up to its next millisecond.
pub const QUIET: Duration = Duration::from_micros(100);

/// Fewer commands in flight than this never wait.
pub const FEW: usize = 5;

/// An estimate of how many callers there are.
#[derive(Debug, Default)]
pub struct GroupCommit {
    /// The known callers.
    callers: usize,
    /// Absent while no command is ready.
    wait: Option<Wait>,
}

/// What a shard has to do at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backlog {
    /// The commands that are ready, and the replies that wait for their entry.
    pub ready: usize,
    /// Whether an entry is in flight: its callers will call again.
    pub has_entry: bool,
}

/// The wait of the commands that are ready.
#[derive(Debug)]
struct Wait {
    /// When the oldest of them was first seen.
    since: Instant,
    backlog: Backlog,
    /// When `backlog` last changed.
    changed_at: Instant,
}

impl Wait {
    fn until(&self) -> Instant {
        let latest = self.since + DELAY_MAX;
        if self.backlog.has_entry { latest } else { latest.min(self.changed_at + QUIET) }
    }
}

impl GroupCommit {
    /// Until when the ready commands wait for more; `None` if they should be proposed now.
    pub fn delay_until(&mut self, backlog: Backlog, now: Instant) -> Option<Instant> {
        if backlog.ready == 0 {
            self.wait = None;
            return None;
        }
        let wait = self.wait.get_or_insert(Wait { since: now, backlog, changed_at: now });
        if wait.backlog != backlog {
            (wait.backlog, wait.changed_at) = (backlog, now);
        }
        let until = wait.until();
        let enough = self.callers < FEW || backlog.ready >= self.callers - self.callers / 3;
        (!enough && now < until).then_some(until)
    }

    /// Notes that an entry is proposed while `in_flight` commands are ready or not answered yet.
    pub fn proposed(&mut self, in_flight: usize, now: Instant) {
        let in_vain = self.wait.take().is_some_and(|wait| now >= wait.until());
        let faded = if in_vain { 0 } else { self.callers - self.callers / 8 };
        self.callers = in_flight.max(faded);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn busy(ready: usize) -> Backlog {
        Backlog { ready, has_entry: true }
    }

    #[test]
    fn without_an_entry_in_flight_a_pause_ends_the_wait() {
        let (mut commit, now) = (GroupCommit::default(), Instant::now());
        let idle = |ready| Backlog { ready, has_entry: false };
        commit.proposed(30, now);
        assert_eq!(commit.delay_until(busy(1), now), Some(now + DELAY_MAX));
        assert_eq!(
            commit.delay_until(idle(1), now + ms(1)),
            Some(now + ms(1) + QUIET),
            "its callers get time"
        );
        assert_eq!(commit.delay_until(idle(9), now + ms(2)), Some(now + ms(2) + QUIET), "they are coming");
        assert_eq!(commit.delay_until(idle(9), now + ms(3)), None);
        commit.proposed(9, now + ms(3));
        assert_eq!(commit.delay_until(busy(6), now + ms(4)), None, "only those that came are known");
    }

    #[test]
    fn few_commands_never_wait() {
        let (mut commit, mut now) = (GroupCommit::default(), Instant::now());
        for in_flight in [1, 4, 2, 3, 4] {
            assert_eq!(commit.delay_until(busy(1), now), None);
            commit.proposed(in_flight, now);
            now += ms(1);
        }
    }

    #[test]
    fn an_entry_waits_for_two_thirds_of_the_callers() {
        let (mut commit, now) = (GroupCommit::default(), Instant::now());
        assert_eq!(commit.delay_until(busy(30), now), None, "no caller is known yet");
        commit.proposed(30, now);
        assert_eq!(commit.delay_until(busy(1), now + ms(1)), Some(now + ms(1) + DELAY_MAX));
        assert_eq!(
            commit.delay_until(busy(19), now + ms(2)),
            Some(now + ms(1) + DELAY_MAX),
            "counted from the oldest"
        );
        assert_eq!(commit.delay_until(busy(20), now + ms(3)), None);
        commit.proposed(30, now + ms(3));
        // The next entry has a wait of its own.
        assert_eq!(commit.delay_until(busy(1), now + ms(9)), Some(now + ms(9) + DELAY_MAX));
    }

    #[test]
    fn a_wait_ends_and_is_not_repeated_after_it_was_in_vain() {
        let (mut commit, mut now) = (GroupCommit::default(), Instant::now());
        commit.proposed(1000, now);
        assert!(commit.delay_until(busy(6), now).is_some());
        now += DELAY_MAX;
        assert_eq!(commit.delay_until(busy(6), now), None);
        commit.proposed(6, now);
        // Six callers are known, and four of them are enough.
        assert!(commit.delay_until(busy(3), now).is_some());
        assert_eq!(commit.delay_until(busy(4), now), None);
    }

    #[test]
    fn callers_who_leave_are_forgotten_gradually() {
        let (mut commit, now) = (GroupCommit::default(), Instant::now());
        commit.proposed(80, now);
        let entries = (0..).take_while(|_| {
            commit.proposed(6, now);
            commit.delay_until(busy(6), now).is_some()
        });
        assert_eq!(entries.take(100).count(), 19, "six are two thirds of nine, an eighth less each time");
    }

    #[test]
    fn dropped_commands_leave_no_wait_behind() {
        let (mut commit, now) = (GroupCommit::default(), Instant::now());
        commit.proposed(10, now);
        assert!(commit.delay_until(busy(1), now).is_some());
        assert_eq!(commit.delay_until(busy(0), now + ms(1)), None);
        assert_eq!(commit.delay_until(busy(1), now + ms(9)), Some(now + ms(9) + DELAY_MAX));
    }
}
