//! Anomaly detection: an early signal that traffic has changed.
//!
//! Contract: the shares of operations that were a mismatch, a takeover or fenced are each compared with their own
//! recent history, once per bucket. The score is the number of standard deviations above that history, including
//! sampling noise, so that a single mismatch on a quiet system raises no alarm. Pure: time is counted in buckets, and
//! the caller supplies the counts.

mod detector;
mod watch;

pub use detector::{Detector, Settings};
pub use watch::{Counts, Finding, Signal, Watch};
