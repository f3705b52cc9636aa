//! Judges a recorded history of a Hapax cluster by the protocol alone.
//!
//! The crate depends on no other crate of Hapax, so that it cannot share a mistake with what it
//! judges. A [`history::History`] is recorded by whoever runs a workload; [`check`] runs two tiers over
//! it, both of which must be content:
//!
//! - **scanners**, linear: whether the order and the time that the servers say agree with real time (`scan`);
//! - **witness replay**, in that order, through a reference model (`witness`); for a flow, through that of its journal (`flows`).
//!
//! A history that cannot be decided, or that proves nothing since its faults were not proved or its
//! phases too thin, is rejected as well.
//!
//! Where shards split, both tiers follow an address from the log of a shard into those of its descendants (`splits`).
//!
//! Taken for granted: at the beginning of a history every address is absent.

mod flows;
pub mod generate;
pub mod history;
mod index;
mod marks;
mod model;
mod report;
mod scan;
mod splits;
mod verdict;
mod violation;
mod witness;

pub use marks::{Executions, Marks};
pub use verdict::{Options, Verdict, check};
pub use violation::{Tier, Violation};
