//! How this node's wall clock, and the log time of its shards, differ from the wall clocks of a quorum.

use hapax_cluster::node::Node;
use hapax_raft::shard::replica::Replica;
use hapax_wire::ids::NodeId;
use hapax_wire::map::Standing;

/// This node's wall clock minus the lower median of all nodes'; `None` without fresh readings of a majority.
pub(super) fn offset_ms(node: &Node) -> Option<i64> {
    let (context, map) = (node.context(), node.map());
    let counted = map.nodes.iter().filter(|it| it.standing != Standing::Leaves);
    let nodes: Vec<NodeId> = counted.map(|it| it.id).collect();
    let (wall_ms, boot_ms) = (context.env.clock.wall_ms(), context.env.clock.boot_ms());
    let median = context.readings.lock().lower_median(context.config.node, wall_ms, &nodes, boot_ms)?;
    i64::try_from(i128::from(wall_ms) - i128::from(median)).ok()
}

/// How far log time is held behind the wall clocks, in the worst of the shards that this node leads.
pub(super) fn held_ms(node: &Node) -> Option<u64> {
    node.replicas().running().iter().filter_map(|it| behind_ms(it)).max()
}

/// How far it is ahead of them, likewise.
pub(super) fn ahead_ms(node: &Node) -> Option<u64> {
    let replicas = node.replicas().running();
    let led = replicas
        .iter()
        .map(|it| it.state())
        .filter(|it| it.lead().is_some() && it.median_wall_ms().is_some());
    led.filter_map(|it| it.ahead()).filter(|ahead| ahead.is_far()).map(|ahead| ahead.ms).max()
}

fn behind_ms(replica: &Replica) -> Option<u64> {
    let state = replica.state();
    state.lead()?;
    state.median_wall_ms()?;
    state.lag()?.held_ms()
}
