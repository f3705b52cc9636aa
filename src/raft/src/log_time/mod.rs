//! Log time, which leaders stamp on their entries.

pub mod begun;
pub mod clock_file;
pub mod held_file;
pub mod readings;
pub mod stamp;
