//! One Raft group per shard, over the store and the wire.
//!
//! | module | holds |
//! |---|---|
//! | [`node`] | starts and stops a node |
//! | [`router`], [`replicas`] | which node answers a call; the replicas of this one |
//! | [`formation`], [`layout`] | how a cluster is founded, and where its shards are then |
//! | [`founding`] | which of two clusters with one id goes on |
//! | [`map`] | the nodes, and where the replicas of each shard should be |
//! | [`export`], [`seed`], [`recovery`] | a shard for a backup; a new group from saved records; shards without a quorum |
//! | [`verify`] | checks the data of a stopped node |
//! | [`lives`] | whether data directories are the newest that their nodes had |
//! | [`replica`] | one replica: opening, leading, applying, snapshots, upkeep |
//! | [`serve`] | from a call to its reply on the leader: batching, reads, waiting |
//! | [`health`] | whether this node can serve a shard, and should lead it |
//! | [`log_time`] | log time: stamps, wall clocks, what survives a restart |
//! | [`task`] | starting tasks |
//! | [`atomic_file`] | small files, replaced as a whole |
//! | [`security`] | authentication and access rights |
//! | [`arrivals`], [`greetings`], [`usage`] | limits for connections and clients |
//! | [`peer`] | communication between nodes: links, the acceptor, openraft's network |
//! | [`mod@env`] | the only access to clocks, randomness and sockets |
//!
//! openraft stays inside this crate: its types are named in [`types`], and its bytes never reach a disk or a peer.

pub mod arrivals;
pub mod atomic_file;
pub mod call;
pub mod codec;
pub mod config;
pub mod context;
pub mod env;
pub mod export;
pub mod formation;
pub mod founding;
pub mod greetings;
pub mod health;
pub mod layout;
pub mod lives;
pub mod log_time;
pub mod map;
pub mod node;
pub mod observe;
pub mod peer;
pub mod placement;
pub mod recovery;
pub mod replica;
pub mod replicas;
pub mod router;
pub mod security;
pub mod seed;
pub mod serve;
pub mod status;
pub mod stop;
pub mod task;
pub mod types;
pub mod usage;
pub mod verify;

pub use hapax_wire::ids;
