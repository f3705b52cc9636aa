//! What a node reports about itself: metrics, and anomalies in its traffic.

pub mod anomaly;
pub mod metrics;
mod observer;
