//! The rules, without a cluster.

mod cursors;
mod homes;
mod invariants;
mod starts;
mod stories;
mod world;
