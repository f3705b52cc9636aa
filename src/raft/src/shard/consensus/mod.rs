//! One Raft member: its applied state, and openraft's storage and network over the store and the links.

pub mod choose_leader;
pub mod convert;
pub mod counted_calls;
pub mod deferred_apply;
pub mod digests;
pub mod dispute;
pub mod election;
pub mod election_gate;
pub mod halts;
mod late_beats;
pub mod leadership;
pub mod log_store;
pub mod network;
pub mod pace;
mod pipeline;
pub mod retained_log;
pub mod roles;
pub mod running_claims;
pub mod snapshot;
pub mod snapshot_out;
pub mod state;
pub mod state_machine;
pub mod voters;
