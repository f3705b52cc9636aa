//! Chaos on machines that are bad, but not dead: wrong clocks, slow disks and processors, one-way links, and filled disks.
//!
//! Contract: each trial starts its own cluster of `program`, and has two judges. No acknowledged result or running claim is lost. And
//! after the first seconds, a cluster that could serve does ([`traffic::Traffic::finish`]).

pub mod clocks;
pub mod disks;
pub mod links;
pub mod slowness;
pub mod traffic;
