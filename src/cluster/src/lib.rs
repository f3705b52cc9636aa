//! The cluster as a whole: how a node enters it, how its map changes, and how replicas follow the map.
//!
//! | module | does |
//! |---|---|
//! | [`formation`], [`join`] | brings a node into its cluster at each start; admits a new node |
//! | [`founding`] | looks for a second cluster with the same id |
//! | [`map_follow`] | asks peers for newer maps; runs the replicas that the map gives this node, and removes others |
//! | [`hash_ring`] | where replicas are placed when a cluster is founded |
//! | [`plan`], [`planner`] | what should change: lost and drained nodes, replication, even loads |
//! | [`splits`] | splits the shards that this node leads |
//! | [`replace_damaged`] | replaces this node's damaged replicas |
//! | [`moved_nodes`] | finds nodes that have moved, without a quorum |
//! | [`peer_state`] | what this node shares with its peers, from before the cluster is formed |
//! | [`backup`] | export, recovery without a quorum, checks of stored data |
//! | [`inbound`] | the peer port: serves the requests of peers |
//! | [`node`] | starts and stops all of it |

pub mod backup;
pub mod formation;
pub mod founding;
pub mod hash_ring;
pub mod inbound;
pub mod join;
pub mod map_follow;
pub mod moved_nodes;
mod namesakes;
pub mod node;
pub mod peer_state;
pub mod plan;
pub mod planner;
pub mod replace_damaged;
pub mod splits;
#[cfg(test)]
mod tests;
