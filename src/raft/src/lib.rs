//! One Raft group per shard, over the store and the wire.
//!
//! A folder imports only those above it:
//!
//! | folder | holds |
//! |---|---|
//! | [`base`] | types, configuration, calls, access rights, events, the current map |
//! | [`boot_record`] | detects a data directory that was set back |
//! | [`founding_record`] | decides which of two clusters with one id continues |
//! | [`transport`] | connections and links to peers; no openraft |
//! | [`log_time`] | stamps, clock readings, the clock file |
//! | [`shard`] | the replicas of this node: consensus, serving, health, supervision |
//! | [`router`] | which node answers a call, and forwarding |
//! | [`map_edit`] | publishes a new version of the map |
//! | [`membership`] | moves the groups that this node leads to their rows in the map |
//! | [`status`] | the status of this node and its replicas |
//! | [`rpc`] | answers the entries, heartbeats, votes and snapshots of peers |
//!
//! openraft stays inside this crate: its types are named in [`base::types`], and its bytes never reach a disk or a peer.

pub mod base;
pub mod boot_record;
pub mod founding_record;
pub mod log_time;
pub mod map_edit;
pub mod membership;
mod migrate;
pub mod router;
pub mod rpc;
pub mod shard;
pub mod status;
pub mod transport;
