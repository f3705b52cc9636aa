//! What a node reports about itself: metrics, anomalies, explanations and spans, all made from one record of each answer.

pub mod anomaly;
pub mod balance;
pub mod hub;
pub mod inspect;
pub mod journal;
pub mod meaning;
pub mod metrics;
pub mod moment;
pub mod page;
pub mod pseudonyms;
pub mod report;
pub mod space_saving;
pub mod spans;
pub mod traffic;
pub mod watch;
