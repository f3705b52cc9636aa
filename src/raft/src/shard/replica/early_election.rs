//! Early elections when the leader's node is gone.
//!
//! A follower stands for election after a silence that is partly random, since a silent leader may only be slow. A
//! process that ends closes its connections. Then there is nothing to wait for but the lease, during which no replica
//! votes. So a follower whose connection to its leader breaks and does not come back asks for a pre-vote right after
//! the lease. The followers take turns, so that they do not split the votes. A wrong guess costs nothing: replicas that
//! still hear from the leader refuse, and no new term begins.

use crate::base::own_replicas::Placement;
use crate::shard::consensus::election::Election;
use crate::shard::consensus::roles::Roles;
use crate::shard::consensus::state::ReplicaState;
use crate::shard::consensus::state_machine::RaftGroup;
use crate::shard::consensus::voters::Voters;
use crate::shard::context::Context;
use hapax_host::stop::Stopping;
use hapax_wire::ids::ReplicaId;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// Added to the lease so that it has expired on every follower: the leader's last message reached them all within this
/// time.
const LEASE_SKEW_MAX: Duration = Duration::from_millis(20);
/// Time between the turns of two followers: for a vote, which is synced, and the news of it.
const TURN_INTERVAL: Duration = Duration::from_millis(60);

/// Follows the group's leaders until `stop`.
pub async fn watch(
    context: Arc<Context>,
    placement: Placement,
    raft: RaftGroup,
    mut roles: Roles,
    shard: Arc<ReplicaState>,
    mut stop: Stopping,
) {
    let lease = Duration::from_millis(Election::of(&context.config.timing).timeout_max);
    loop {
        let (leader, term) = {
            let roles = roles.borrow();
            (roles.current_leader, roles.vote.leader_id.term)
        };
        let leader = leader.map(ReplicaId::from_u64).filter(|leader| *leader != placement.replica);
        let link = leader.and_then(|leader| context.links.get(leader.node()));
        let (Some(leader), Some(link)) = (leader, link) else {
            tokio::select! {
                changed = roles.changed() => if changed.is_err() { return },
                () = stop.wait() => return,
            }
            continue;
        };
        let mut breaks = link.breaks();
        breaks.mark_unchanged();
        if link.is_up() {
            tokio::select! {
                broken = breaks.changed() => if broken.is_err() { return },
                changed = roles.changed() => {
                    if changed.is_err() { return }
                    continue;
                }
                () = stop.wait() => return,
            }
        }
        let order = context.map.row(placement.shard).map(|row| Voters::of(&raft).by_preference(&row));
        let order = order.unwrap_or_default();
        let pause = lease + LEASE_SKEW_MAX + TURN_INTERVAL * turn(&order, placement.replica, leader);
        tokio::select! {
            () = sleep(pause) => {}
            () = stop.wait() => return,
        }
        let is_vacant = {
            let roles = roles.borrow();
            roles.current_leader == Some(leader.as_u64()) && roles.vote.leader_id.term == term
        };
        // Where this one would not take every claim another follower's turn comes, or the ordinary timeout.
        let is_left =
            context.health.yields(&Voters::of(&raft), &context.links, Some(leader), shard.has_counted());
        if is_vacant && !link.is_up() && !is_left {
            tracing::info!(shard = placement.shard, %leader, "the leader's node is gone: standing for election");
            if raft.trigger().elect(true).await.is_err() {
                return;
            }
        }
        // Once for each broken connection; if the election fails, the ordinary timeout applies.
        tokio::select! {
            changed = roles.changed() => if changed.is_err() { return },
            broken = breaks.changed() => if broken.is_err() { return },
            () = stop.wait() => return,
        }
    }
}

/// How many followers take their turn before this one, in the order of the voters after the leader.
fn turn(voters: &[ReplicaId], me: ReplicaId, leader: ReplicaId) -> u32 {
    let position = |of: ReplicaId| voters.iter().position(|voter| *voter == of);
    let (Some(first), Some(mine)) = (position(leader), position(me)) else { return 0 };
    let distance = (mine + voters.len() - first) % voters.len();
    u32::try_from(distance.saturating_sub(1)).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_wire::ids::NodeId;

    #[test]
    fn followers_take_turns_after_the_leader() {
        let voters: Vec<ReplicaId> = (1..=3).map(|n| NodeId::from_u64(n << 20).replica(0)).collect();
        let turn_of = |mine: usize, leader: usize| turn(&voters, voters[mine], voters[leader]);
        assert_eq!([turn_of(1, 0), turn_of(2, 0)], [0, 1]);
        assert_eq!([turn_of(2, 1), turn_of(0, 1)], [0, 1]);
        assert_eq!([turn_of(0, 2), turn_of(1, 2)], [0, 1]);
    }
}
