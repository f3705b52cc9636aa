//! The replicas of this node. A module imports only those above it:
//!
//! | module | holds |
//! |---|---|
//! | [`consensus`] | one Raft member: state, storage, replication, digests |
//! | [`serve`] | the scheduler: from a call to its reply on the leader |
//! | [`health`] | the disk and the load: whether this node can serve a shard, and should lead it |
//! | [`context`] | what the replicas of a node share |
//! | [`replica`] | opens, leads, rebuilds and supervises a replica |
//! | [`tasks`] | loops over all replicas or all peers |

pub mod consensus;
pub mod context;
pub mod health;
pub mod replica;
pub mod serve;
pub mod tasks;
