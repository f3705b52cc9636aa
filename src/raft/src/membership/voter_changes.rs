//! How a group gets from the voters that it has to those that its row names.
//!
//! Contract: [`next`] compares what is with what should be, and names the one thing to do next. No step is remembered, so a
//! leader that dies at any moment needs no clean-up: the next one continues from the group's own membership. Pure.
//!
//! Why no record is lost on the way:
//! - A new replica gets its vote once it has all that was committed a moment before, and only while a majority of the new
//!   voters answers.
//! - Voters change in two steps, by openraft's joint consensus. Each step is made on the very membership that was looked
//!   at, in the same term, or not at all.
//! - A leader that is to leave hands over first: gone in the middle of the change, it might leave no replica that can win.

use hapax_wire::ids::ReplicaId;
use std::collections::BTreeSet;

/// What a leader knows of its group at one moment.
#[derive(Clone, Debug, Default)]
pub struct Group {
    /// The leader.
    pub me: ReplicaId,
    /// The voters: one set, or the old and the new one while they change.
    pub voters: Vec<BTreeSet<ReplicaId>>,
    /// The replicas that receive the log and do not vote.
    pub learners: BTreeSet<ReplicaId>,
    /// Whether this membership is committed.
    pub is_committed: bool,
    /// The replicas that answer and have all that was committed at the previous look; the leader is one.
    pub caught_up: BTreeSet<ReplicaId>,
    /// The voters that missed the last heartbeats, and may have just frozen.
    pub silent: BTreeSet<ReplicaId>,
}

/// The next thing to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Look again later.
    Wait(Waiting),
    /// End the change of voters that is under way.
    Finish,
    /// Stop sending the log to these learners.
    Remove(BTreeSet<ReplicaId>),
    /// Send the log to these replicas.
    Add(BTreeSet<ReplicaId>),
    /// Hand leadership to this one: the leader is about to lose its vote.
    HandOver(ReplicaId),
    /// Make these the voters.
    Vote(BTreeSet<ReplicaId>),
    /// The group is as its row.
    Done,
}

/// What a group waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Waiting {
    /// Its membership is not committed yet.
    Commit,
    /// These replicas do not have the whole log yet.
    Learners(BTreeSet<ReplicaId>),
    /// Too few of the voters to be answer.
    Quorum,
    /// Its leader has lost its vote, and is about to step down.
    Leader,
}

/// The next step towards these voters.
#[must_use]
pub fn next(wanted: &BTreeSet<ReplicaId>, group: &Group) -> Step {
    if !group.is_committed {
        return Step::Wait(Waiting::Commit);
    }
    let Some(target) = group.voters.last() else { return Step::Wait(Waiting::Commit) };
    if group.voters.len() > 1 {
        return group.successor_in(target).map_or(Step::Finish, Step::HandOver);
    }
    // openraft would still take a change from it, against an assertion of its own.
    if !target.contains(&group.me) && (target != wanted || !group.learners.is_empty()) {
        return Step::Wait(Waiting::Leader);
    }
    let unwanted: BTreeSet<ReplicaId> = group.learners.difference(wanted).copied().collect();
    if !unwanted.is_empty() {
        return Step::Remove(unwanted);
    }
    let missing = |it: &&ReplicaId| !target.contains(it) && !group.learners.contains(it);
    let missing: BTreeSet<ReplicaId> = wanted.iter().filter(missing).copied().collect();
    if !missing.is_empty() {
        return Step::Add(missing);
    }
    if target == wanted {
        return Step::Done;
    }
    let behind: BTreeSet<ReplicaId> =
        wanted.difference(target).filter(|it| !group.caught_up.contains(it)).copied().collect();
    if !behind.is_empty() {
        return Step::Wait(Waiting::Learners(behind));
    }
    if wanted.intersection(&group.caught_up).count() <= wanted.len() / 2 {
        return Step::Wait(Waiting::Quorum);
    }
    group.successor_in(wanted).map_or_else(|| Step::Vote(wanted.clone()), Step::HandOver)
}

impl Group {
    /// Who should lead instead, if the leader is not among the next voters and one that votes now is ready. A silent one
    /// is the last resort: a distant replica may always look silent, and the move must end.
    fn successor_in(&self, next: &BTreeSet<ReplicaId>) -> Option<ReplicaId> {
        let votes = |replica: &ReplicaId| self.voters.iter().all(|set| set.contains(replica));
        let ready = |replica: &&ReplicaId| votes(replica) && self.caught_up.contains(replica);
        let best = next.iter().filter(ready).min_by_key(|replica| self.silent.contains(replica));
        best.filter(|_| !next.contains(&self.me)).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(ids: &[u64]) -> BTreeSet<ReplicaId> {
        ids.iter().map(|id| ReplicaId::from_u64(*id)).collect()
    }

    fn group(voters: &[&[u64]], learners: &[u64], caught_up: &[u64]) -> Group {
        Group {
            me: ReplicaId::from_u64(1),
            voters: voters.iter().map(|ids| set(ids)).collect(),
            learners: set(learners),
            is_committed: true,
            caught_up: set(caught_up),
            silent: BTreeSet::new(),
        }
    }

    #[test]
    fn a_replica_is_exchanged_step_by_step() {
        let wanted = set(&[1, 2, 4]);
        let step = |group: Group| next(&wanted, &group);
        assert_eq!(step(group(&[&[1, 2, 3]], &[], &[1, 2, 3])), Step::Add(set(&[4])));
        let behind = group(&[&[1, 2, 3]], &[4], &[1, 2, 3]);
        assert_eq!(step(behind), Step::Wait(Waiting::Learners(set(&[4]))));
        assert_eq!(step(group(&[&[1, 2, 3]], &[4], &[1, 2, 4])), Step::Vote(wanted.clone()));
        assert_eq!(step(group(&[&[1, 2, 3], &[1, 2, 4]], &[], &[1, 2, 4])), Step::Finish);
        assert_eq!(step(group(&[&[1, 2, 4]], &[], &[1])), Step::Done);
    }

    #[test]
    fn nothing_is_done_on_a_membership_that_may_not_last() {
        let uncommitted = Group { is_committed: false, ..group(&[&[1, 2, 3]], &[], &[1, 2, 3]) };
        assert_eq!(next(&set(&[1, 2]), &uncommitted), Step::Wait(Waiting::Commit));
        assert_eq!(next(&set(&[1, 2]), &Group::default()), Step::Wait(Waiting::Commit));
    }

    #[test]
    fn a_leader_that_leaves_hands_over_first_if_another_voter_can_lead() {
        let wanted = set(&[2, 3, 4]);
        let ready = group(&[&[1, 2, 3]], &[4], &[1, 3, 4]);
        assert_eq!(next(&wanted, &ready), Step::HandOver(ReplicaId::from_u64(3)));
        let joint = group(&[&[1, 2, 3], &[2, 3, 4]], &[], &[1, 3, 4]);
        assert_eq!(next(&wanted, &joint), Step::HandOver(ReplicaId::from_u64(3)));
        // A single replica moves: there is none to hand over to.
        assert_eq!(next(&set(&[4]), &group(&[&[1]], &[4], &[1, 4])), Step::Vote(set(&[4])));
        assert_eq!(next(&set(&[4]), &group(&[&[1], &[4]], &[], &[1, 4])), Step::Finish);
    }

    #[test]
    fn a_leader_that_has_left_begins_no_further_change() {
        let left = group(&[&[2, 3, 4]], &[], &[1, 2, 3, 4]);
        assert_eq!(next(&set(&[2, 3, 5]), &left), Step::Wait(Waiting::Leader));
        assert_eq!(next(&set(&[2, 3, 4]), &left), Step::Done);
    }

    #[test]
    fn a_silent_voter_is_handed_leadership_only_if_no_other_is_ready() {
        let step = |silent: &[u64]| {
            next(
                &set(&[2, 3, 4]),
                &Group { silent: set(silent), ..group(&[&[1, 2, 3]], &[4], &[1, 2, 3, 4]) },
            )
        };
        assert_eq!(step(&[2]), Step::HandOver(ReplicaId::from_u64(3)));
        assert_eq!(step(&[2, 3]), Step::HandOver(ReplicaId::from_u64(2)));
    }

    #[test]
    fn voters_change_only_while_most_of_the_new_ones_answer() {
        let wanted = set(&[1, 2, 3, 4, 5]);
        let two = group(&[&[1, 2, 3]], &[4, 5], &[4, 5]);
        assert_eq!(next(&wanted, &two), Step::Wait(Waiting::Quorum));
        assert_eq!(next(&wanted, &group(&[&[1, 2, 3]], &[4, 5], &[1, 4, 5])), Step::Vote(wanted.clone()));
    }

    #[test]
    fn a_learner_that_is_no_longer_wanted_is_dropped() {
        assert_eq!(next(&set(&[1, 2, 3]), &group(&[&[1, 2, 3]], &[4], &[1, 2])), Step::Remove(set(&[4])));
    }
}
