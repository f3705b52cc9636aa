//! The splits that this node drives, and the next one, as rows of the cluster's state.

use super::parts::quote;
use crate::telemetry::report::SplitRow;
use hapax_cluster::node::Node;
use hapax_cluster::planner::split_obstacle;

/// Those that it drives; on the planner's node also the next one, if that waits.
pub(super) fn rows(node: &Node) -> Vec<SplitRow> {
    let map = node.map();
    let running = node.context().splits.lock().running.clone();
    let driven = running.into_iter().map(|(shard, progress)| SplitRow {
        shard,
        child: shard + map.modulus(),
        activity: Some(progress.activity.name().to_owned()),
        percent: progress.percent,
        left_ms: progress.left.and_then(|left| u64::try_from(left.as_millis()).ok()),
        waits_for: progress.waits_for.as_deref().map(quote),
    });

    let next = node.leads(hapax_core::META_SHARD).then(|| split_obstacle(node.context(), &map)).flatten();
    let next = next.map(|(shard, obstacle)| SplitRow {
        shard,
        child: shard + map.modulus(),
        activity: None,
        percent: None,
        left_ms: None,
        waits_for: Some(obstacle.to_string()),
    });
    driven.chain(next).collect()
}
