//! The receiving side of Raft: entries, heartbeats, votes and snapshots from peers, and the replies to them.

pub mod append_worker;
pub mod heartbeats;
pub mod replies;
pub mod snapshot_in;
pub mod votes;
