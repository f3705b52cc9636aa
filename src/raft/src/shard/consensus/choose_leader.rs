//! Which replica of a group should lead.
//!
//! Usually the one that its row prefers. There are two exceptions:
//! - The leaders of a small cluster **gather** on one node. Their entries then share that node's syncs and frames, which is most
//!   of what an entry costs. They spread while any node is busy or is configured so. Only the gathering node judges that:
//!   nodes that see different peers would pass leaderships back and forth.
//! - A replica on a slow node does not lead while another one is faster. A node reports the same after its
//!   start, until its Bloom filters are complete.
//!
//! Contract: pure. Nodes with the same map and the same reports choose the same replica, so leadership comes to rest.

use hapax_wire::ids::{NodeId, ReplicaId};
use hapax_wire::map::{Map, Standing};
use hapax_wire::peer::Load;
use std::collections::BTreeMap;

/// Leaders do not gather in a cluster with more shards: the loss of their node would start too many elections at once.
const GATHERED_SHARDS_MAX: u32 = 32;

/// The load of each node that can lead now, this one included; `None` for one that has not reported it.
pub type Loads = BTreeMap<NodeId, Option<Load>>;

/// The node on which leaders gather, if the cluster is small: it has few shards, and each has a replica on every node.
#[must_use]
pub fn gathering_node(map: &Map) -> Option<NodeId> {
    let is_small = map.shards() <= GATHERED_SHARDS_MAX
        && map.nodes.iter().all(|node| node.standing == Standing::Serves)
        && map
            .rows
            .iter()
            .filter(|row| map.unopened(row.shard).is_none())
            .all(|row| !row.is_moving() && row.members.len() == map.nodes.len());
    is_small.then_some(map.rows.first()?.members.first()?.replica.node())
}

/// The replica that should lead a group that `leader` leads now. `voters` are in the order of preference.
#[must_use]
pub fn choose(
    voters: &[ReplicaId],
    leader: ReplicaId,
    gathering: Option<NodeId>,
    loads: &Loads,
) -> ReplicaId {
    let load = |replica: &ReplicaId| loads.get(&replica.node()).copied();
    let can_lead = |replica: &&ReplicaId| load(replica).is_some();
    let has_slow_syncs = |replica: &&ReplicaId| load(replica).flatten().is_some_and(|it| it.has_slow_syncs);
    // Where all are slow, none is worse than another, and a hand-over costs most. But one node must not do the work of all.
    let are_all_slow = voters.iter().chain([&leader]).filter(can_lead).all(|it| has_slow_syncs(&it));
    let is_crowded =
        Some(leader.node()) == gathering && load(&leader).flatten().is_some_and(|load| load.wants_spread);
    if are_all_slow && !is_crowded && voters.contains(&leader) {
        return leader;
    }
    let is_fit = |replica: &&ReplicaId| can_lead(replica) && (are_all_slow || !has_slow_syncs(replica));
    // A node that has not reported its load yet may hand back what it is given.
    let mut reporting = voters.iter().filter(|it| load(it).flatten().is_some());
    let gathers = |it: &&ReplicaId| load(it).flatten().is_some_and(|load| !load.wants_spread);
    let gathered = reporting.clone().find(|it| Some(it.node()) == gathering).filter(gathers);
    let usual = [gathered, voters.first(), Some(&leader)].into_iter().flatten().find(is_fit);
    usual.or_else(|| reporting.find(is_fit)).copied().unwrap_or(leader)
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_wire::ClusterId;

    const CALM: Option<Load> = Some(Load { wants_spread: false, has_slow_syncs: false });
    const BUSY: Option<Load> = Some(Load { wants_spread: true, has_slow_syncs: false });
    const SLOW: Option<Load> = Some(Load { wants_spread: false, has_slow_syncs: true });
    const STARVED: Option<Load> = Some(Load { wants_spread: true, has_slow_syncs: true });
    const UNREPORTED: Option<Load> = None;

    fn node(n: usize) -> NodeId {
        NodeId::from_u64((n as u64 + 1) << 20)
    }

    /// The choice among the nodes 1, 2, 0, by preference. Leaders gather on 0, and nodes without a load cannot lead.
    fn chosen(leader: usize, loads: &[(usize, Option<Load>)]) -> usize {
        let voters = [1, 2, 0].map(|n| node(n).replica(0));
        let loads = loads.iter().map(|(n, load)| (node(*n), *load)).collect();
        let chosen = choose(&voters, node(leader).replica(0), Some(node(0)), &loads);
        (0..3).find(|n| node(*n) == chosen.node()).expect("a voter")
    }

    #[test]
    fn leaders_gather_unless_their_node_asks_to_spread_them() {
        assert_eq!(chosen(1, &[(0, CALM), (1, CALM), (2, CALM)]), 0);
        assert_eq!(chosen(1, &[(0, CALM), (1, CALM)]), 0, "the third node is down");
        assert_eq!(chosen(0, &[(0, BUSY), (1, CALM), (2, CALM)]), 1);
        assert_eq!(chosen(0, &[(0, CALM), (1, CALM), (2, BUSY)]), 0, "only the gathering node judges");
        assert_eq!(chosen(2, &[(0, UNREPORTED), (1, CALM), (2, CALM)]), 1);
        assert_eq!(chosen(2, &[(1, CALM), (2, CALM)]), 1, "the gathering node is down");
        assert_eq!(chosen(2, &[(0, BUSY), (2, CALM)]), 2, "the preferred node is down");
    }

    #[test]
    fn a_slow_node_leads_only_if_none_is_faster() {
        assert_eq!(chosen(0, &[(0, SLOW), (1, CALM), (2, CALM)]), 1);
        assert_eq!(chosen(1, &[(0, BUSY), (1, SLOW), (2, CALM)]), 2);
        assert_eq!(chosen(0, &[(0, BUSY), (1, SLOW), (2, CALM)]), 0, "no reason to move");
        assert_eq!(chosen(1, &[(0, SLOW), (1, SLOW), (2, SLOW)]), 1);
        assert_eq!(chosen(0, &[(0, SLOW), (1, SLOW)]), 0);
        assert_eq!(chosen(0, &[(0, STARVED), (1, STARVED), (2, SLOW)]), 1, "they share the work");
        assert_eq!(chosen(1, &[(1, SLOW), (2, UNREPORTED)]), 1, "the silent node might hand it back");
    }

    #[test]
    fn the_chosen_leader_chooses_itself() {
        let states = [None, Some(CALM), Some(BUSY), Some(SLOW), Some(STARVED), Some(UNREPORTED)];
        for number in 0..216 {
            let state = |n: usize| Some((n, states[number / [1, 6, 36][n] % 6]?));
            let loads: Vec<_> = (0..3).filter_map(state).collect();
            for (leader, _) in &loads {
                let next = chosen(*leader, &loads);
                assert_eq!(chosen(next, &loads), next, "{leader} {loads:?}");
            }
        }
    }

    #[test]
    fn only_a_cluster_with_few_shards_on_all_nodes_is_small() {
        let gathering = |nodes: usize, shards: usize| {
            let named: Vec<_> = (0..nodes).map(|n| (node(n), format!("node-{n}"))).collect();
            let row = |shard: usize| (1..=3).map(|n| node((shard + n) % nodes).replica(0)).collect();
            gathering_node(&Map::founded(
                ClusterId([1; 16]),
                3,
                &named,
                &Vec::from_iter((0..shards).map(row)),
            ))
        };
        assert_eq!([gathering(3, 1), gathering(3, 32)], [Some(node(1)); 2]);
        assert_eq!([gathering(3, 33), gathering(5, 5)], [None; 2]);
    }
}
