//! Asks the other data region of a route what it is like, whenever that may have changed.
//!
//! Contract: its policies are stored, so that they can be compared with this region's when it no longer answers.

use super::ballots::VOTE_TIMEOUT;
use crate::coordinator::{Compared, Coordinator};
use crate::local::LocalRegion;
use crate::refusals::{unavailable, unexpected_reply};
use crate::register::Register;
use crate::rules::{Entry, Event, Phase};
use hapax_core::{Policies, Refusal};
use hapax_raft::shard::tasks::cluster_history_exchange;
use hapax_wire::map::PackedPolicies;
use hapax_wire::region::Description;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// The pause between two looks at whether a description is due.
const LOOK_INTERVAL: Duration = Duration::from_millis(250);
/// Stands for the settings that may be weaker, when the other region has changed its policies and then not sent them.
const UNKNOWN: &str = "a change of which it has not heard the rest";

fn register_name(route: u64) -> String {
    format!("policies-{route:016x}")
}

/// Removes the stored policies of a route that is gone. If that fails, they only take up their bytes.
pub(crate) async fn remove_policies(region: Arc<LocalRegion>, route: u64) {
    if let Ok((mut register, Some::<PackedPolicies>(_))) =
        Register::read(&region, &register_name(route)).await
    {
        let _left_at_worst = register.write(&region, None::<&PackedPolicies>).await;
    }
}

/// The settings in which this region protects less, once the present policies are compared; `None` if that takes too long.
pub(super) async fn weaker(coordinator: &Coordinator, entry: &Entry) -> Option<BTreeSet<&'static str>> {
    let compared = async {
        loop {
            if let Some(weaker) = coordinator.weaker(entry) {
                return weaker;
            }
            sleep(LOOK_INTERVAL).await;
        }
    };
    tokio::time::timeout(2 * VOTE_TIMEOUT + 2 * LOOK_INTERVAL, compared).await.ok()
}

/// Runs for one route until it is removed.
pub(crate) async fn run(coordinator: Arc<Coordinator>, id: u64) {
    while let Err(refusal) = Box::pin(follow(&coordinator, id)).await {
        tracing::debug!(%refusal, "the policies of the other data region could not be read or stored");
        sleep(LOOK_INTERVAL).await;
    }
}

async fn follow(coordinator: &Coordinator, id: u64) -> Result<(), Refusal> {
    let region = &coordinator.region;
    let (mut register, mut theirs) = Register::read::<PackedPolicies>(region, &register_name(id)).await?;
    let mut compared = None;
    while let Some(entry) = coordinator.entry(id) {
        let reported = coordinator.known_route(&entry).their_policies(&entry);
        let stored = theirs.as_ref().map(PackedPolicies::checksum);
        let is_outdated = reported.is_some() && reported != stored;

        // Before it asks, since a region that is lost lets it wait.
        if compared != stored || coordinator.weaker(&entry).is_none() {
            let ours = region.context().map.policies();
            let weaker = compare(coordinator, &entry, theirs.as_ref(), reported);
            coordinator.live.lock().entry(id).or_default().compared =
                Some(Compared { ours, reported, weaker });
            compared = stored;
        }

        let is_due = is_outdated || entry.format() < region.context().links.format();
        if is_due
            && let Ok(Some(policies)) = learn(coordinator, &entry).await
            && theirs.as_ref() != Some(&policies)
        {
            register.write(region, Some(&policies)).await?;
            theirs = Some(policies);
            continue;
        }
        sleep(LOOK_INTERVAL).await;
    }
    Ok(())
}

/// The settings in which this region protects less. `reported` is the checksum in the other region's last vote. A region of an
/// earlier version sends no policies, and none of its settings counts.
fn compare(
    coordinator: &Coordinator,
    entry: &Entry,
    theirs: Option<&PackedPolicies>,
    reported: Option<u32>,
) -> BTreeSet<&'static str> {
    if reported == Some(coordinator.report(entry).policies) {
        return BTreeSet::new();
    }

    if theirs.is_none() && entry.format() == hapax_core::regions::FORMAT {
        return BTreeSet::new();
    }

    let last = theirs.filter(|packed| reported.is_none_or(|it| it == packed.checksum()));
    let table = last.and_then(|packed| packed.unpack().ok());
    match table.and_then(|table| Policies::new(&table).ok()) {
        Some(theirs) => {
            coordinator.region.context().map.policies().index.weaker_than(&theirs, &entry.route().prefix)
        }
        None => BTreeSet::from([UNKNOWN]),
    }
}

/// Asks once, and stores the format. Returns the policies, if the other region sends them.
pub(super) async fn learn(
    coordinator: &Coordinator,
    entry: &Entry,
) -> Result<Option<PackedPolicies>, Refusal> {
    let description = describe(coordinator, entry).await?;

    // Rule 19.
    let format = description.format.min(coordinator.region.context().links.format());
    coordinator.apply(Event::BothSupport { id: entry.route().id, format }).await?;
    Ok(description.policies)
}

/// Rule 24: learns for how long the other region has remembered keys. Returns once the nodes of this one know it.
pub(super) async fn learn_memories(coordinator: &Coordinator, entry: &Entry) -> Result<(), Refusal> {
    let (region, route, theirs) = (&coordinator.region, entry.route(), entry.theirs());
    // Only a home knows that the other region has stopped.
    let is_home = matches!(entry.phase(), Phase::Home(_));
    if is_home && theirs.generation == 0 {
        return Ok(());
    }
    let description = describe(coordinator, entry).await?;

    let now = region.now().after(route.settings.max_skew_ms);
    let end = is_home.then(|| theirs.gap(route.settings.max_skew_ms).end);
    let cluster_history = &region.context().cluster_history;
    let is_news =
        cluster_history.change(|known| known.hear_region(&description.remembered, &route.prefix, now, end));
    let saved = if is_news {
        cluster_history_exchange::spread(region.context()).await
    } else {
        cluster_history.save().await
    };
    saved.map_err(|error| unavailable(format!("the file `past` could not be saved: {error}")))
}

async fn describe(coordinator: &Coordinator, entry: &Entry) -> Result<Description, Refusal> {
    let route = entry.route();
    let other = route.region(entry.side().ok_or_else(unexpected_reply)?.other());
    coordinator.region.links_to(other, &route.prefix)?.votes.describe(&route.prefix, VOTE_TIMEOUT).await
}
