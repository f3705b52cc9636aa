//! Reports of a node's own certificates that expire soon, or have expired.
//!
//! Contract: the first report comes 30 days before the expiry. It is repeated each day, and each hour from the last day
//! on.

use crate::text::times::{span, utc};

const HOUR_S: u64 = 3600;
const DAY_S: u64 = 24 * HOUR_S;
/// The beginning of every report.
const BEGINNING: &str = "the certificate in";

/// Whether a warning of a node is such a report.
#[must_use]
pub fn is_expiry_warning(warning: &str) -> bool {
    warning.starts_with(BEGINNING)
}

/// A certificate that expires soon, or has expired.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Report {
    /// The text for the log.
    pub(super) text: String,
    /// Whether it has expired.
    pub(super) is_expired: bool,
    /// Changes when the report is due again.
    pub(super) period: (u64, bool, u64),
}

/// The report for the certificate in `file`; `None` until the first one is due.
pub(super) fn report(file: &str, expires_s: u64, now_s: u64) -> Option<Report> {
    let (distance_s, is_expired, end) = (expires_s.abs_diff(now_s), now_s > expires_s, utc(expires_s * 1000));
    let text = match is_expired {
        true => format!("{BEGINNING} {file} expired at {end}: replace it"),
        false if distance_s > hapax_tls::EXPIRY_WARNING_S => return None,
        false => {
            format!("{BEGINNING} {file} expires in {}, at {end}: renew it", span(distance_s * 1000))
        }
    };
    let step_s = if is_expired || distance_s < DAY_S { HOUR_S } else { DAY_S };
    Some(Report { text, is_expired, period: (expires_s, is_expired, distance_s - distance_s % step_s) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_end_is_reported_ahead_then_daily_then_hourly() {
        let end_s = 100 * DAY_S;
        let readings = (0..end_s + 2 * HOUR_S).step_by(600);
        let mut reports: Vec<Report> = readings.filter_map(|now_s| report("own.crt", end_s, now_s)).collect();
        reports.dedup_by_key(|report| report.period);
        assert_eq!(reports.len(), 30 + 24 + 2);
        assert!(reports[0].text.contains("own.crt expires in 30 d, at 1970-04-11"), "{:?}", reports[0]);
        let first_expired = reports.iter().find(|report| report.is_expired).unwrap();
        assert!(first_expired.text.contains("own.crt expired at 1970-04-11"), "{first_expired:?}");
    }
}
