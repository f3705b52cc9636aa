//! What a driver waits for before `Begin`, and before the first `Drop`.

use futures_util::future::join_all;
use hapax_core::formats::FormatRules;
use hapax_core::regions::{Duty, ShardRoute};
use hapax_core::split::Attempt;
use hapax_raft::shard::consensus::retained_log::ARCHIVE_FEED;
use hapax_raft::shard::context::Context;
use hapax_raft::shard::replica::Replica;
use hapax_wire::ids::NodeId;
use hapax_wire::peer::{PeerBody, SplitAsk, SplitTask};
use std::time::Duration;

/// How long a node may take to confirm its map.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(1);

/// The routes over which the other data region pulls this shard's changes.
fn fed_routes(parent: &Replica) -> Vec<ShardRoute> {
    let table = parent.state().routes.table();
    let routes = table.iter().flat_map(|table| &table.routes);
    routes
        .filter(|it| !matches!(it.duty, Duty::Retired | Duty::Inheriting | Duty::Witness))
        .cloned()
        .collect()
}

/// What keeps an attempt from beginning, if anything.
pub(super) async fn before_begin(
    context: &Context,
    parent: &Replica,
    attempt: Attempt,
) -> Result<(), String> {
    // P13: an earlier release could not follow the fork of its feed.
    if let Some(it) = fed_routes(parent).iter().find(|it| !FormatRules::of(it.format).feeds_follow_splits()) {
        return Err(format!("the upgrade of the region {}", it.route.region(it.side.other())));
    }

    // P15: later members are named by later maps, so whichever replica survives, its node knows of the child.
    let map = context.map.now();
    let members = map.row(attempt.parent().shard()).into_iter().flat_map(|row| &row.members);
    let nodes: Vec<NodeId> =
        members.map(|it| it.replica.node()).filter(|it| *it != context.config.node).collect();
    let answers = join_all(nodes.iter().map(|node| has_map(context, *node, attempt))).await;
    match nodes.iter().zip(answers).find(|(_, has_map)| !has_map) {
        Some((node, _)) => Err(format!("an answer of {}", map.node(*node).map_or("a node", |it| &it.name))),
        None => Ok(()),
    }
}

async fn has_map(context: &Context, node: NodeId, attempt: Attempt) -> bool {
    let Some(link) = context.links.get(node) else {
        return false;
    };
    let ask = SplitAsk { attempt, task: SplitTask::ConfirmMap };
    matches!(link.ask(ask, 64, CONFIRM_TIMEOUT).await, Ok(PeerBody::MapReply(_)))
}

/// Whose feed still needs the leftovers, if one does. Without them it must read both shards again (P13).
pub(super) fn unforked_feed(parent: &Replica) -> Option<String> {
    let split = parent.state().applied.lock().split.get().filter(|it| it.has_all_leftovers()).cloned()?;
    let is_behind =
        |feed| parent.state().retained_log.of_feed(feed).is_some_and(|kept| kept + 1 < split.since);
    match fed_routes(parent).iter().find(|it| is_behind(it.route.id)) {
        Some(it) => Some(format!("the region {}", it.route.region(it.side.other()))),
        None => is_behind(ARCHIVE_FEED).then(|| "the archive".to_owned()),
    }
}
