//! What all other folders of this crate share: types, configuration, calls, access rights, events and the current map.

pub mod atomic_file;
pub mod call;
pub mod client_usage;
pub mod cluster_history;
pub mod codec;
pub mod config;
pub mod current_map;
pub mod grant_event;
pub mod layout;
pub mod observe;
pub mod own_replicas;
pub mod policies;
pub mod read_permits;
pub mod routes;
pub mod security;
pub mod served;
pub mod split_progress;
pub mod types;
