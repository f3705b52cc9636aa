//! Decides whether this node can serve a shard now. Nothing else decides that.
//!
//! Readiness, metrics, status, routing and the placement of leadership all follow [`serving`]. A leader counts as one
//! only while a quorum confirms it, and a follower has a leader only while it hears from it: after a crash of the other
//! nodes, both would otherwise keep believing in it.

use super::disk::Disk;
use hapax_wire::ids::ReplicaId;
use std::fmt;
use std::time::Duration;

/// The state of a running replica at one moment.
#[derive(Clone, Copy, Debug)]
pub struct Facts {
    /// The replica.
    pub me: ReplicaId,
    /// The leader, according to the consensus.
    pub leader: Option<ReplicaId>,
    /// The age of the last sign of life: a quorum's confirmation for the leader, a message from the leader for a
    /// follower.
    pub last_sign: Option<Duration>,
    /// Whether this replica leads and its clock is set.
    pub may_propose: bool,
    /// Whether this node has a connection of its own to the leader's. It may hear a leader to which it cannot forward.
    pub reaches_leader: bool,
    /// The node's disk.
    pub disk: Disk,
}

/// How a shard is served through this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Serving {
    /// The leader; `None` if that is uncertain.
    pub leader: Option<ReplicaId>,
    /// The reason why no calls are served, or not all of them.
    pub trouble: Option<Trouble>,
}

impl Serving {
    /// Whether the consensus still names a leader that shows no sign of life.
    #[must_use]
    pub fn is_orphaned(&self) -> bool {
        matches!(self.trouble, Some(Trouble::NoQuorum | Trouble::LeaderSilent))
    }
}

/// The reason why a shard is not served, or not fully.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    /// An election is in progress, or cannot be won.
    NoLeader,
    /// This node leads it, but no quorum answers.
    NoQuorum,
    /// Its leader does not answer.
    LeaderSilent,
    /// Its leader is heard, but calls cannot be forwarded to it.
    LeaderUnreachable,
    /// This replica was elected, but does not stamp entries yet.
    TakesOver,
    /// This node leads it, but the disk does not accept everything.
    Disk(Disk),
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoLeader => "no leader is known",
            Self::NoQuorum => "this node leads it, but a majority of its replicas does not answer",
            Self::LeaderSilent => "its leader does not answer",
            Self::LeaderUnreachable => "this node cannot connect to its leader",
            Self::TakesOver => "its new leader is not ready yet",
            Self::Disk(_) => "this node leads it, but its disk does not accept everything",
        })
    }
}

/// Decides how a shard is served. It has no leader if the last sign of life is older than `patience`.
#[must_use]
pub fn serving(facts: &Facts, patience: Duration) -> Serving {
    let none = |trouble| Serving { leader: None, trouble: Some(trouble) };
    let Some(leader) = facts.leader else { return none(Trouble::NoLeader) };
    let leads = leader == facts.me;
    if leads && !facts.may_propose {
        return none(Trouble::TakesOver);
    }
    if facts.last_sign.is_none_or(|age| age > patience) {
        return none(if leads { Trouble::NoQuorum } else { Trouble::LeaderSilent });
    }
    let trouble = if leads {
        (facts.disk != Disk::Writes).then_some(Trouble::Disk(facts.disk))
    } else {
        (!facts.reaches_leader).then_some(Trouble::LeaderUnreachable)
    };
    Serving { leader: Some(leader), trouble }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_wire::ids::NodeId;

    #[test]
    fn a_shard_is_served_while_its_leader_shows_signs_of_a_quorum_and_has_room() {
        let [me, other] = [1, 2].map(|n| NodeId::from_u64(n << 20).replica(0));
        let [fresh, old] = [Some(1_900), Some(2_100)];
        // The leader, the age of the last sign of life, whether it may propose, the disk; then the resulting leader and
        // trouble.
        let table = [
            (Some(me), fresh, true, Disk::Writes, Some(me), None),
            (Some(other), fresh, false, Disk::Writes, Some(other), None),
            (None, fresh, false, Disk::Writes, None, Some(Trouble::NoLeader)),
            // Two of three nodes are down: the last one led, or followed, or was started afterwards.
            (Some(me), old, true, Disk::Writes, None, Some(Trouble::NoQuorum)),
            (Some(other), old, false, Disk::Writes, None, Some(Trouble::LeaderSilent)),
            (Some(other), None, false, Disk::Writes, None, Some(Trouble::LeaderSilent)),
            (Some(me), None, true, Disk::Writes, None, Some(Trouble::NoQuorum)),
            (Some(me), None, false, Disk::Writes, None, Some(Trouble::TakesOver)),
            (Some(me), fresh, false, Disk::Writes, None, Some(Trouble::TakesOver)),
            // A disk in trouble affects the shards that this node leads. It keeps leading, to end running claims.
            (Some(me), fresh, true, Disk::Short, Some(me), Some(Trouble::Disk(Disk::Short))),
            (Some(me), fresh, true, Disk::Stalled, Some(me), Some(Trouble::Disk(Disk::Stalled))),
            (Some(other), fresh, false, Disk::Full, Some(other), None),
            (Some(me), old, true, Disk::Full, None, Some(Trouble::NoQuorum)),
        ];
        for (row, (leader, sign_ms, may_propose, disk, counts, trouble)) in table.into_iter().enumerate() {
            let last_sign = sign_ms.map(Duration::from_millis);
            let facts = Facts { me, leader, last_sign, may_propose, reaches_leader: true, disk };
            let decided = serving(&facts, Duration::from_secs(2));
            assert_eq!(decided, Serving { leader: counts, trouble }, "row {row}: {facts:?}");
        }
    }
}
