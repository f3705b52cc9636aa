//! The cluster as a whole: how a node enters it, how its map changes, and how replicas follow the map.
//!
//! | module | does |
//! |---|---|
//! | [`formation`], [`join`] | brings a node into its cluster at each start; admits a new node |
//! | [`founding`] | looks for a second cluster with the same id |
//! | [`map_edit`] | publishes a new version of the map |
//! | [`map_follow`] | asks peers for newer maps; runs the replicas that the map gives this node, and removes others |
//! | [`plan`], [`planner`] | what should change: lost and drained nodes, replication, even loads |
//! | [`moves`], [`voter_changes`] | moves the groups that this node leads to their rows |
//! | [`splits`] | splits the shards that this node leads |
//! | [`replace_damaged`] | replaces this node's damaged replicas |
//! | [`moved_nodes`] | finds nodes that have moved, without a quorum |
//! | [`peer_state`] | what this node shares with its peers, from before the cluster is formed |
//! | [`status`] | the status of this node and its replicas |

pub mod formation;
pub mod founding;
pub mod join;
pub mod map_edit;
pub mod map_follow;
pub mod moved_nodes;
pub mod moves;
mod namesakes;
pub mod peer_state;
pub mod plan;
pub mod planner;
pub mod replace_damaged;
pub mod splits;
pub mod status;
#[cfg(test)]
mod tests;
pub mod voter_changes;
