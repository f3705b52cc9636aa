//! The work on routes that waits for shards and for other regions. A task changes the ledger only by giving the coordinator an event.

pub(super) mod archive_reports;
pub(super) mod archive_source;
pub(super) mod ballots;
pub(super) mod changes;
pub(super) mod descriptions;
pub(super) mod feed_pull;
pub(super) mod feed_source;
pub(super) mod founding;
pub(super) mod gaps;
mod log_walk;
pub(super) mod publish;
pub(super) mod removed;
pub(super) mod start_check;
pub(super) mod status;
pub(super) mod sweeps;
pub(super) mod time_check;
pub(super) mod voter;
