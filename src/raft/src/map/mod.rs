//! The map of the cluster on this node: kept, changed, followed.
//!
//! | module | does |
//! |---|---|
//! | [`current`] | keeps the newest map, in memory and on disk |
//! | [`edit`] | publishes a new version |
//! | [`follow`] | asks peers for newer ones; runs the replicas that the map gives this node, and removes others |
//! | [`moves`] | moves the groups that this node leads to their rows |
//! | [`plan`], [`planner`] | what should change: lost and drained nodes, replication, even loads |
//! | [`policies`] | the policies in force |
//! | [`repair`] | replaces this node's damaged replicas |
//! | [`join`] | takes a node into the cluster |
//! | [`sites`] | finds nodes that have moved, without a quorum |

pub mod current;
pub mod edit;
pub mod follow;
pub mod join;
pub mod moves;
mod namesakes;
pub mod plan;
pub mod planner;
pub mod policies;
pub mod repair;
pub mod sites;

pub use hapax_wire::map::{
    Change, Map, MapError, MapNode, Member, Row, Seed, Settings, SettingsUpdate, Site, Standing,
};

#[cfg(test)]
mod tests;
