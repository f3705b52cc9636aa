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
//! | [`cluster`] | formation, changes of the map, moves, status |
//! | [`backup`] | export, recovery without a quorum, checks of stored data |
//! | [`regions`] | votes and feeds between clusters |
//! | [`inbound`] | the peer port: serves the requests of peers |
//! | [`node`] | starts and stops all of it |
//!
//! openraft stays inside this crate: its types are named in [`base::types`], and its bytes never reach a disk or a peer.

pub mod backup;
pub mod base;
pub mod boot_record;
pub mod cluster;
pub mod founding_record;
pub mod inbound;
pub mod log_time;
pub mod node;
pub mod regions;
pub mod router;
pub mod shard;
pub mod transport;
