//! Times and durations for people.

use chrono::{DateTime, Datelike as _};
use std::time::Duration;

/// The calendar repeats after 400 years.
const CYCLE_MS: u64 = 146_097 * 86_400_000;

/// A point in time, ms since 1970, as UTC: `2026-11-24T06:07:08.009Z`.
pub fn utc(ms: u64) -> String {
    // chrono's years end long before those of a `u64`, which a caller may send.
    let time = DateTime::UNIX_EPOCH + Duration::from_millis(ms % CYCLE_MS);
    let year = u64::from(time.year().unsigned_abs()) + ms / CYCLE_MS * 400;
    format!("{year}-{}", time.format("%m-%dT%H:%M:%S%.3fZ"))
}

/// A duration for people: `980 ms`, `29.9 s`, `5 min`, `2.5 h`, `7 d`.
pub fn span(ms: u64) -> String {
    let (unit_ms, unit) = match ms {
        0..1_000 => return format!("{ms} ms"),
        1_000..120_000 => (1_000, "s"),
        120_000..7_200_000 => (60_000, "min"),
        7_200_000..172_800_000 => (3_600_000, "h"),
        _ => (86_400_000, "d"),
    };
    match (ms / unit_ms, ms % unit_ms * 10 / unit_ms) {
        (whole, 0) => format!("{whole} {unit}"),
        (whole, tenths) => format!("{whole}.{tenths} {unit}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates() {
        assert_eq!(utc(0), "1970-01-01T00:00:00.000Z");
        assert_eq!(utc(951_782_400_000), "2000-02-29T00:00:00.000Z");
        assert_eq!(utc(1_795_500_428_009), "2026-11-24T06:07:08.009Z");
        assert_eq!(utc(4_107_542_399_999), "2100-02-28T23:59:59.999Z");
        assert_eq!(utc(4_107_542_400_000), "2100-03-01T00:00:00.000Z");
        assert_eq!(utc(253_402_300_800_000), "10000-01-01T00:00:00.000Z");
        assert_eq!(utc(u64::MAX), "584556019-04-03T14:25:51.615Z");
    }

    #[test]
    fn spans() {
        assert_eq!(span(0), "0 ms");
        assert_eq!(span(999), "999 ms");
        assert_eq!(span(29_990), "29.9 s");
        assert_eq!(span(30_000), "30 s");
        assert_eq!(span(300_000), "5 min");
        assert_eq!(span(9_000_000), "2.5 h");
        assert_eq!(span(604_800_000), "7 d");
    }
}
