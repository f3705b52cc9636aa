//! How long the calls for a child's slice are paused, so that the child can catch up. Pure.

use std::time::Duration;
use tokio::time::Instant;

/// The first pause. Each that ends without a seal doubles the next.
const PAUSE_MIN: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(4);
/// Between two pauses, calls are served this many times as long as they were paused.
const SERVED_PER_PAUSED: u32 = 4;

/// The end and the length of the last pause.
#[derive(Default)]
pub(super) struct Pause(Option<(Instant, Duration)>);

impl Pause {
    /// Until when calls are paused, now that the child is close. That may be in the past.
    pub(super) fn until(&mut self, now: Instant) -> Instant {
        let length = match self.0 {
            None => PAUSE_MIN,
            Some((end, length)) if now < end + SERVED_PER_PAUSED * length => return end,
            Some((_, length)) => (2 * length).min(PAUSE_MAX),
        };
        self.0 = Some((now + length, length));
        now + length
    }

    /// When the last pause began.
    pub(super) fn began(&self) -> Option<Instant> {
        self.0.map(|(end, length)| end - length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_are_served_between_pauses_that_grow_to_a_bound() {
        let began = Instant::now();
        let mut pause = Pause::default();
        let ends = [0, 400, 2_499, 2_500, 7_500, 17_500, 37_500]
            .map(|ms| (pause.until(began + Duration::from_millis(ms)) - began).as_millis());
        assert_eq!(ends, [500, 500, 500, 3_500, 9_500, 21_500, 41_500]);
    }
}
