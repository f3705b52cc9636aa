//! The process of a node or a gateway: its log, panics, signals and open files.

pub mod file_budget;
mod log_rate_limit;
pub mod logging;
pub mod panic;
pub mod signals;
