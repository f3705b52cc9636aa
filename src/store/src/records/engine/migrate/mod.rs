//! Reads what earlier releases stored, and writes it as this one does.
//!
//! Records from before windows are converted while the node serves, by a job of the windows: see `windows::convert`.

pub(in crate::records) mod keyspace_names;
pub(super) mod sled_database;
