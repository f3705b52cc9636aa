//! For how long the holder of a lease may act, and when it renews. Both count from the first sending of its call.

use crate::env::{self, Instant};
use std::time::Duration;

/// The part of a lease in which its holder may act, in tenths: the rest covers clocks that run at different rates.
const ACT_TENTHS: u32 = 9;
const RENEWALS_PER_LEASE: u32 = 3;

/// Until when the holder of a lease that was requested at `sent` may act.
pub(crate) fn act_until(sent: Instant, lease_left_ms: u64) -> Instant {
    env::after(sent, Duration::from_millis(lease_left_ms) / 10 * ACT_TENTHS)
}

/// When its next renewal is due.
pub(crate) fn renew_at(sent: Instant, lease_left_ms: u64) -> Instant {
    env::after(sent, Duration::from_millis(lease_left_ms) / RENEWALS_PER_LEASE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_holder_acts_for_nine_tenths_of_its_lease_and_renews_after_a_third() {
        let sent = Instant::now();
        assert_eq!(act_until(sent, 30_000), sent + Duration::from_secs(27));
        assert_eq!(renew_at(sent, 30_000), sent + Duration::from_secs(10));
        assert_eq!(act_until(sent, 0), sent);
        assert!(act_until(sent, u64::MAX) > sent + Duration::from_secs(900_000_000), "no overflow");
    }
}
