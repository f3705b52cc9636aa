//! The voters of a group.
//!
//! Only the group's own log decides that. The map says where replicas should be, and may be older or newer. While a
//! group changes from one set of voters to another, whatever needs a quorum needs a majority of each.

use crate::base::types::{RaftLogId, StoredMembership, Types};
use hapax_wire::ids::ReplicaId;
use hapax_wire::map::Row;
use openraft::async_runtime::WatchReceiver;
use openraft::storage::RaftStateMachine;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The voters of a group; empty before its first membership.
#[derive(Clone, Debug)]
pub struct Voters(Arc<StoredMembership>);

impl Voters {
    /// The voters in the newest membership of a replica's log, committed or not: those that elect.
    #[must_use]
    pub fn of<M: RaftStateMachine<Types>>(raft: &openraft::Raft<Types, M>) -> Self {
        Self(Arc::clone(&raft.server_metrics().borrow_watched().membership_config))
    }

    /// Each voter once, by id.
    pub fn iter(&self) -> impl Iterator<Item = ReplicaId> {
        self.0.voter_ids().map(ReplicaId::from_u64)
    }

    /// The voters as leaders are preferred: in the order of the row, and then those that it does not name.
    #[must_use]
    pub fn by_preference(&self, row: &Row) -> Vec<ReplicaId> {
        let named = row.by_preference();
        let others: Vec<ReplicaId> = self.iter().filter(|voter| !named.contains(voter)).collect();
        named.into_iter().filter(|replica| self.contains(*replica)).chain(others).collect()
    }

    /// Whether a replica votes.
    #[must_use]
    pub fn contains(&self, replica: ReplicaId) -> bool {
        self.ids().iter().any(|set| set.contains(&replica.as_u64()))
    }

    /// Whether the group has no voters yet.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.ids().iter().all(BTreeSet::is_empty)
    }

    /// Whether the voters for which `holds` is true are a quorum.
    #[must_use]
    pub fn is_quorum(&self, holds: impl Fn(ReplicaId) -> bool) -> bool {
        let is_majority = |set: &BTreeSet<u64>| {
            let agreeing = set.iter().filter(|voter| holds(ReplicaId::from_u64(**voter))).count();
            agreeing > set.len() / 2
        };
        !self.is_empty() && self.ids().iter().all(is_majority)
    }

    /// One set of voters, or the old and the new one while they change.
    #[must_use]
    pub fn sets(&self) -> Vec<BTreeSet<ReplicaId>> {
        self.ids().iter().map(|set| set.iter().map(|id| ReplicaId::from_u64(*id)).collect()).collect()
    }

    /// The replicas that receive the log and do not vote.
    #[must_use]
    pub fn learners(&self) -> BTreeSet<ReplicaId> {
        self.0.membership().non_write_voter_ids().map(ReplicaId::from_u64).collect()
    }

    /// The entry that set this membership.
    #[must_use]
    pub fn set_at(&self) -> Option<RaftLogId> {
        *self.0.log_id()
    }

    fn ids(&self) -> &Vec<BTreeSet<u64>> {
        self.0.membership().get_joint_config()
    }
}

impl From<StoredMembership> for Voters {
    fn from(membership: StoredMembership) -> Self {
        Self(Arc::new(membership))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::types::Membership;

    fn voters(sets: &[&[u64]]) -> Voters {
        let sets: Vec<BTreeSet<u64>> = sets.iter().map(|set| set.iter().copied().collect()).collect();
        StoredMembership::new(None, Membership::new_with_defaults(sets, [])).into()
    }

    #[test]
    fn a_quorum_is_a_majority_of_each_set_of_voters() {
        let quorum =
            |sets: &[&[u64]], agreeing: &[u64]| voters(sets).is_quorum(|it| agreeing.contains(&it.as_u64()));
        assert!(quorum(&[&[1]], &[1]));
        assert!(!quorum(&[&[1, 2, 3]], &[1]) && quorum(&[&[1, 2, 3]], &[1, 3]));
        assert!(!quorum(&[&[1, 2, 3, 4]], &[1, 2]), "half is none");
        assert!(!quorum(&[&[1, 2, 3]], &[1, 8, 9]), "others do not count");
        assert!(!quorum(&[&[1, 2, 3], &[3, 4, 5]], &[1, 2, 3]));
        assert!(quorum(&[&[1, 2, 3], &[3, 4, 5]], &[1, 3, 4]));
        assert!(!quorum(&[], &[1]), "no replica votes yet");
    }

    #[test]
    fn voters_of_both_sets_vote() {
        let changing = voters(&[&[1, 2, 3], &[2, 3, 4]]);
        assert_eq!(changing.iter().map(ReplicaId::as_u64).collect::<Vec<_>>(), [1, 2, 3, 4]);
        assert!(changing.contains(ReplicaId::from_u64(4)) && !changing.contains(ReplicaId::from_u64(5)));
    }
}
