//! The rules, without a cluster.

mod cursors;
mod homes;
mod invariants;
mod stories;
mod world;
