//! Exports of shards, recovery of shards without a quorum, and checks of the data of a stopped node.

pub mod export;
pub mod recovery;
pub mod verify;
