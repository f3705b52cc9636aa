//! Log time, which leaders stamp on their entries.

pub mod clock_file;
pub mod clock_lag_file;
pub mod process_start;
pub mod readings;
pub mod stamp;
