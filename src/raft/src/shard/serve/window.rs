//! Limits how many commands of a shard may be in flight.
//!
//! Waiting commands take turns by tenant ([`crate::shard::serve::lanes`]), but commands in flight cannot be overtaken. A
//! tenant with thousands of callers would keep the pipeline full, and the calls of every other tenant would wait for
//! all of it.
//!
//! Contract: while one tenant uses the shard, only the number of entries in flight is limited. While several do, each
//! also has a share: it may have as many commands in flight as a shard handles in one round trip without queueing. An
//! entry takes the part of the pipeline that its largest tenant takes of its share, so small ones do not wait for each
//! other, and many busy tenants fill an entry as one alone does. Pure.

use hapax_core::limits::ENTRY_COMMANDS;
use std::time::Duration;
use tokio::time::Instant;

/// How long a tenant counts as active; also the period of the shortest round trip.
const MEASUREMENT_INTERVAL: Duration = Duration::from_secs(10);
/// The smallest share. A lower one costs throughput and no longer shortens the wait of others
/// (docs/operating/performance.md).
const SHARE_MIN: usize = 24;
/// The commands that a shard handles at least.
const COMMANDS_PER_MS: u128 = 24;

/// The active tenants of a shard, and its round trips.
#[derive(Debug, Default)]
pub struct Window {
    /// The tenant of the last commands.
    tenant: Vec<u8>,
    shared_until: Option<Instant>,
    /// The shortest round trip of this period, with the start of the period, and that of the previous period.
    shortest: Option<(Duration, Instant)>,
    previous: Option<Duration>,
}

impl Window {
    /// Notes the tenants whose commands are ready.
    pub fn seen<'a>(&mut self, tenants: impl Iterator<Item = &'a [u8]>, now: Instant) {
        // Two are enough to know that the shard is shared.
        for tenant in tenants.take(2) {
            if tenant != self.tenant.as_slice() {
                if !self.tenant.is_empty() {
                    self.shared_until = Some(now + MEASUREMENT_INTERVAL);
                }
                self.tenant.clear();
                self.tenant.extend_from_slice(tenant);
            }
        }
    }

    /// Notes the round trip of an entry.
    pub fn applied(&mut self, round_trip: Duration, now: Instant) {
        match &mut self.shortest {
            Some((shortest, since)) if now < *since + MEASUREMENT_INTERVAL => {
                *shortest = round_trip.min(*shortest)
            }
            old => self.previous = old.replace((round_trip, now)).map(|(shortest, _)| shortest),
        }
    }

    /// How many commands a tenant may have in flight; `None` for no limit.
    #[must_use]
    pub fn share(&self, now: Instant) -> Option<usize> {
        if self.shared_until.is_none_or(|until| now >= until) {
            return None;
        }
        let shortest = self.shortest.map(|(shortest, _)| shortest).into_iter().chain(self.previous).min();
        let handled = shortest.unwrap_or_default().as_millis() * COMMANDS_PER_MS;
        Some(usize::try_from(handled).unwrap_or(usize::MAX).max(SHARE_MIN))
    }
}

/// The size of the next entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NextEntry {
    /// How many commands it takes, from each lane in turn.
    pub commands: usize,
    /// Whether waiting for more commands is pointless, because it cannot take all that are ready.
    pub is_full: bool,
    /// How many commands, from lanes like these, fill the pipeline; `None` for no limit.
    window: Option<usize>,
}

impl NextEntry {
    /// For lanes of these lengths, with `ready` commands in all.
    #[must_use]
    pub fn new(ready: usize, lanes: impl Iterator<Item = usize>, share: Option<usize>) -> Self {
        let (mut commands, mut window) = (ready, None);
        if let Some(share) = share {
            // No further lane has a turn in this entry.
            let parts = lanes.take(ENTRY_COMMANDS).map(|length| length.min(share));
            let (sum, largest) = parts.fold((0, 1), |(sum, largest), part| (sum + part, part.max(largest)));
            (commands, window) = (sum, Some(share.saturating_mul(sum.max(1)) / largest));
        }
        let commands = commands.min(ENTRY_COMMANDS);
        Self { commands, is_full: commands < ready || commands == ENTRY_COMMANDS, window }
    }

    /// The part of a pipeline with `slots` slots that it takes if it gets so many commands.
    #[must_use]
    pub fn slots(&self, commands: usize, slots: usize) -> usize {
        self.window.map_or(1, |window| (slots * commands).div_ceil(window).clamp(1, slots))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shared(now: Instant) -> Window {
        let mut window = Window::default();
        window.seen([b"noisy".as_slice(), b"quiet"].into_iter(), now);
        window
    }

    #[test]
    fn one_tenant_has_the_whole_pipeline() {
        let (mut window, now) = (Window::default(), Instant::now());
        for _ in 0..3 {
            window.seen([b"acme".as_slice()].into_iter(), now);
            window.applied(Duration::from_millis(1), now);
        }
        assert_eq!(window.share(now), None);
    }

    #[test]
    fn a_shared_shard_has_few_commands_in_flight() {
        let now = Instant::now();
        let mut window = shared(now);
        assert_eq!(window.share(now), Some(SHARE_MIN));
        // Even if their commands are never ready at the same time.
        window.seen([b"noisy".as_slice()].into_iter(), now + MEASUREMENT_INTERVAL / 2);
        assert_eq!(window.share(now + MEASUREMENT_INTERVAL), Some(SHARE_MIN));
        window.seen([b"noisy".as_slice()].into_iter(), now + MEASUREMENT_INTERVAL);
        assert_eq!(window.share(now + MEASUREMENT_INTERVAL * 2), None);
    }

    #[test]
    fn the_bound_grows_with_the_round_trip() {
        let mut now = Instant::now();
        let mut window = shared(now);
        for ms in [60, 10, 300] {
            window.applied(Duration::from_millis(ms), now);
        }
        assert_eq!(window.share(now), Some(240), "by the shortest round trip: the others had a queue");
        // Round trips older than two periods no longer count.
        for _ in 0..2 {
            now += MEASUREMENT_INTERVAL;
            window.seen([b"noisy".as_slice(), b"quiet"].into_iter(), now);
            window.applied(Duration::from_millis(100), now);
        }
        assert_eq!(window.share(now), Some(2400));
    }

    /// The commands of the next entry, and its slots out of four.
    fn next(lanes: &[usize], share: Option<usize>) -> (usize, usize) {
        let next = NextEntry::new(lanes.iter().sum(), lanes.iter().copied(), share);
        (next.commands, next.slots(next.commands, 4))
    }

    #[test]
    fn an_entry_takes_a_share_of_each_tenant_at_most() {
        assert_eq!(next(&[4000, 1], Some(24)), (25, 4));
        assert_eq!(next(&[4000, 1, 1, 2], Some(24)), (28, 4), "quiet tenants add nothing to its share");
        assert_eq!(next(&[100; 8], Some(24)), (192, 4), "busy tenants fill it together");
        assert_eq!(next(&[1; 10_000], Some(24)), (ENTRY_COMMANDS, 1));
        assert_eq!(next(&[4000], None), (ENTRY_COMMANDS, 1));
    }

    #[test]
    fn an_entry_takes_its_part_of_the_pipeline() {
        assert_eq!([0, 1, 6, 7, 24].map(|length| next(&[length], Some(24)).1), [1, 1, 1, 2, 4]);
        assert_eq!(next(&[4000, 1], Some(2400)), (ENTRY_COMMANDS, 1), "long round trips are pipelined");
    }
}
