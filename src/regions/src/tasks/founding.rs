//! Finds out whether a new cluster is a member of a route that has lost its disks (rule 23).

use super::ballots::VOTE_TIMEOUT;
use super::removed;
use crate::coordinator::Coordinator;
use crate::local::LocalRegion;
use crate::refusals::{invalid, unavailable};
use crate::rules::{Entry, Phase};
use futures_util::future::join_all;
use hapax_core::regions::Prefix;
use hapax_core::{ErrorCode, Refusal};
use hapax_raft::shard::tasks::cluster_history_exchange;
use hapax_wire::region::Memberships;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// The pause after a region has not answered.
const ASK_BACKOFF: Duration = Duration::from_millis(100);

/// Asks each region that has not answered, until it has. Any node may.
pub(crate) async fn ask_regions(region: Arc<LocalRegion>) {
    let peers = region.config().into_iter().flat_map(|config| config.peers.keys());
    join_all(peers.map(|name| ask(&region, name))).await;
}

async fn ask(region: &LocalRegion, name: &str) {
    let cluster_history = &region.context().cluster_history;
    let mut news = cluster_history.subscribe();
    let mut has_failed = false;
    // A node that joins hears of it later.
    while news
        .wait_for(|it| {
            it.cluster_history.shared.blocked().any(|blocked| blocked.region == name && !blocked.is_named)
        })
        .await
        .is_ok()
    {
        let Some(links) = region.links(name) else { return };
        match links.votes.routes(VOTE_TIMEOUT).await {
            Ok(Memberships { present, former }) => {
                let routes = [present, former].concat();
                for route in routes
                    .iter()
                    .filter(|route| !cluster_history.now().cluster_history.shared.is_freed(route))
                {
                    tracing::warn!(
                        region = name,
                        %route,
                        "a route names this new cluster, or did so: it refuses those tenants until it joins a route for them"
                    );
                }
                cluster_history.change(|known| known.cluster_history.shared.answer(name, routes));
            }
            Err(refusal) => {
                if !std::mem::replace(&mut has_failed, true) {
                    tracing::info!(
                        region = name,
                        why = refusal.text,
                        "this new cluster refuses the tenants that it shares with a region until that answers"
                    );
                }
                sleep(ASK_BACKOFF).await;
            }
        }
    }
}

/// The routes that name a region. One that is being added has no records there.
pub(crate) async fn routes_of(coordinator: &Coordinator, name: &str) -> Result<Memberships, Refusal> {
    // After a restore, the routes are in the shards alone.
    if !coordinator.wait_for_shards(VOTE_TIMEOUT / 2, |_| true).await {
        return Err(unavailable("not all its shards have a leader"));
    }

    let names_it = |entry: &&Entry| {
        let is_member =
            entry.route().side_of(name).is_some() || entry.route().witness.as_deref() == Some(name);
        is_member && !matches!(entry.phase(), Phase::Adding | Phase::Retired { .. })
    };
    let ledger = coordinator.committed();
    let present = ledger.entries().iter().filter(names_it).map(|it| it.route().prefix.clone()).collect();
    Ok(Memberships { present, former: removed::routes_of(&coordinator.region, name).await? })
}

/// Frees the tenants of each route that all shards have: their tables decide from then on. Until it is enrolled, it may be taken back.
pub(crate) fn free_routed(coordinator: &Coordinator) {
    let cluster_history = &coordinator.region.context().cluster_history;
    for entry in coordinator.committed().entries() {
        let route = entry.route();
        if entry.vote().is_enrolled
            && cluster_history.now().cluster_history.shared.blocks_under(&route.prefix)
            && coordinator.is_in_all_shards(route.id)
        {
            cluster_history.change(|known| known.cluster_history.shared.free(&route.prefix));
        }
    }
}

/// Frees tenants without a route, on an operator's word; returns whether this cluster has ever blocked them.
pub(super) async fn free(region: &LocalRegion, prefix: &Prefix) -> Result<bool, Refusal> {
    let context = region.context();
    let known = context.cluster_history.now();
    if !known.cluster_history.shared.blocks_under(prefix) && !known.cluster_history.shared.is_freed(prefix) {
        return Ok(false);
    }

    // As for a forced removal, only silent regions are skipped.
    let peers = region.config().into_iter().flat_map(|config| config.peers.keys());
    let asked = peers
        .map(|name| async move { Some((name, region.links(name)?.votes.routes(VOTE_TIMEOUT).await.ok()?)) });
    for (name, routes) in join_all(asked).await.into_iter().flatten() {
        if let Some(route) = routes.present.iter().find(|route| route.overlaps(prefix)) {
            return Err(invalid(format!(
                "the region {name} has the route {route}, which names this one: remove it in its home first"
            )));
        }
    }

    context.cluster_history.change(|known| known.cluster_history.shared.free(prefix));
    let unsaved = |error| {
        Refusal::indefinite(ErrorCode::Unavailable, format!("the file `past` could not be saved: {error}"))
    };
    cluster_history_exchange::spread(context).await.map(|()| true).map_err(unsaved)
}
