//! Loops that run once for each node, over all of its replicas or all of its peers.

pub mod boot_exchange;
pub mod clock_poll;
pub mod cluster_history_exchange;
pub mod compare_digests;
pub mod confirm_leadership;
pub mod count_quotas;
pub mod health_watch;
pub mod heartbeats;
pub mod readiness;
pub mod renew_files;
pub mod scrub;
