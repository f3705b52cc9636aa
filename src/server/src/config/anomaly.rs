//! The section for anomalies. Its doc comments are the text of docs/reference/config.md.

use super::check::Errors;
use serde::{Deserialize, Serialize};

/// Detection of unusual rates of mismatches, takeovers and fenced verbs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AnomalySection {
    /// Rates are measured in buckets of this length, in milliseconds: 100 to 3600000.
    pub bucket_ms: u64,
    /// The moving average covers about this many buckets: 10 to 100000.
    pub history_buckets: u32,
    /// A rate is an anomaly if it is this many standard deviations above its moving average: 1 or more.
    pub threshold: f64,
    /// The windows of all alarms are counted in minutes of this length, in milliseconds: 50 to 60000. Shorten it only for a
    /// drill or a demonstration.
    pub minute_ms: u64,
}

impl Default for AnomalySection {
    fn default() -> Self {
        Self { bucket_ms: 10_000, history_buckets: 360, threshold: 4.0, minute_ms: 60_000 }
    }
}

impl AnomalySection {
    pub(super) fn check(&self, errors: &mut Errors) {
        errors.between("anomaly.bucket_ms", self.bucket_ms, 100, 3_600_000);
        errors.between("anomaly.history_buckets", self.history_buckets, 10, 100_000);
        let is_valid = self.threshold.is_finite() && self.threshold >= 1.0;
        errors.that(is_valid, "anomaly.threshold", "is not a number of at least 1");
        errors.between("anomaly.minute_ms", self.minute_ms, 50, 60_000);
    }
}
