//! The rules, without a cluster.

mod cursors;
mod forks;
mod homes;
mod invariants;
mod starts;
mod stories;
mod world;
