//! Changes of a group's vote, leader and members, for the tasks that wait for them.
//!
//! openraft's own channel also changes with each message from the leader, and would wake all of those tasks each time.

use crate::base::types::Types;
use crate::shard::consensus::state_machine::RaftGroup;
use openraft::async_runtime::WatchReceiver as _;
use openraft::metrics::RaftServerMetrics;
use tokio::sync::watch;

/// The roles in a group. It closes when the consensus has ended.
pub type Roles = watch::Receiver<RaftServerMetrics<Types>>;

/// Starts to follow the roles in a group.
#[must_use]
pub fn follow(raft: &RaftGroup) -> Roles {
    let without_contact =
        |all: &RaftServerMetrics<Types>| RaftServerMetrics { last_leader_contact: None, ..all.clone() };
    let mut metrics = raft.server_metrics();
    let (changes, roles) = watch::channel(without_contact(&metrics.borrow_watched()));

    hapax_host::task::spawn(async move {
        while metrics.changed().await.is_ok() {
            let now = without_contact(&metrics.borrow_watched());
            changes.send_if_modified(|known| std::mem::replace(known, now) != *known);
        }
    });
    roles
}
