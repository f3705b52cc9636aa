//! How many claims may be under way to a node that lacks processor time.
//!
//! Refusing a claim costs a good part of what granting it does, so a node cannot refuse its way out of a tenfold load. The surplus
//! must wait before it: in this client, or unread on a connection of the HTTP API.
//!
//! Contract: pure. There is no limit until the node is overloaded. It then falls by a quarter in each interval with overload, and rises
//! by an eighth in each other one.

use hapax_core::{ErrorCode, Refusal};
use std::time::Duration;
use tokio::time::Instant;

/// The field of a refusal by a node that lacks processor time.
pub const FIELD: &str = "load";
/// The lowest limit.
pub const CLAIMS_MIN: usize = 16;
/// The limit while there is none.
pub const CLAIMS_MAX: usize = 1 << 17;
/// How often the limit changes.
const CHANGE_INTERVAL: Duration = Duration::from_millis(500);

/// The refusal of a claim that the node has no processor time for.
#[must_use]
pub fn refusal() -> Refusal {
    let refusal = Refusal::definite(ErrorCode::Overloaded, "the node lacks processor time for more claims");
    Refusal { field: Some(FIELD.to_owned()), ..refusal }
}

/// The limit on claims.
#[derive(Debug, Default)]
pub struct Throttle {
    /// The limit, and when it has last changed.
    limit: Option<(usize, Instant)>,
    lowered_at: Option<Instant>,
}

impl Throttle {
    /// Notes that the node is overloaded while so many claims are `running`.
    pub fn note_overload(&mut self, running: usize, now: Instant) {
        if self.lowered_at.is_none_or(|at| now >= at + CHANGE_INTERVAL) {
            let limit = self.limit(now).min(running);
            (self.limit, self.lowered_at) = (Some(((limit - limit / 4).max(CLAIMS_MIN), now)), Some(now));
        }
    }

    /// How many claims may be under way.
    pub fn limit(&mut self, now: Instant) -> usize {
        // Not within the interval after a fall, in which overload changes nothing.
        while let Some((limit, at)) = self.limit.filter(|(_, at)| now >= *at + 2 * CHANGE_INTERVAL) {
            self.limit =
                Some((limit + limit / 8, at + CHANGE_INTERVAL)).filter(|(limit, _)| *limit < CLAIMS_MAX);
        }
        self.limit.map_or(CLAIMS_MAX, |(limit, _)| limit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_falls_once_in_an_interval_and_is_gone_a_minute_after_the_overload() {
        let (mut throttle, start) = (Throttle::default(), Instant::now());
        let mut after = |ms, running: Option<usize>| {
            let now = start + Duration::from_millis(ms);
            running.into_iter().for_each(|running| throttle.note_overload(running, now));
            throttle.limit(now)
        };
        assert_eq!(after(0, None), CLAIMS_MAX);
        assert_eq!([after(0, Some(400)), after(499, Some(400)), after(500, Some(400))], [300, 300, 225]);
        assert_eq!([after(1_499, None), after(1_500, None), after(2_000, None)], [225, 253, 284]);
        assert_eq!([after(2_000, Some(0)), after(62_000, None)], [CLAIMS_MIN, CLAIMS_MAX]);
    }
}
