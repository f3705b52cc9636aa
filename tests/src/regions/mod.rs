//! Clusters of real processes as regions, and a shop whose ledger judges them.

pub mod drill;
mod ledger;
mod orders;
mod shop;
mod world;

pub use orders::{ROUTE, WITHIN};
pub use world::{AP, EU, NAMES, US, World, opposite};
