//! Answers another region's request about a route.
//!
//! Contract: a vote is stored before it is reported (rule 4). A region that sees a higher generation seals all its shards before it
//! acts on the request (rule 8).

use super::changes::{self, CHANGE_TIMEOUT};
use super::{removed, sweeps};
use crate::coordinator::{Coordinator, SEAL_TIMEOUT};
use crate::refusals::{invalid, removed_by_force, unavailable};
use crate::rules::{Entry, Event, Ledger, Phase, Sender};
use hapax_core::formats::FormatRules;
use hapax_core::regions::{RouteTable, Side};
use hapax_core::{ErrorCode, Refusal};
use hapax_wire::region::{Ballot, Join, RegionAsk, RegionReply, RouteRequest};
use std::sync::Arc;
use std::time::Duration;

/// How long a new standby waits until its shards refuse the prefix.
const JOIN_TIMEOUT: Duration = Duration::from_secs(5);

/// Answers a request of the region `from`, which may share its prefix.
pub(crate) async fn answer(
    coordinator: &Arc<Coordinator>,
    from: &str,
    request: RouteRequest,
) -> Result<RegionReply, Refusal> {
    let RouteRequest { route: id, prefix, generation, ask } = request;
    let ask = match ask {
        RegionAsk::Join(join) if join.route.id == id && join.route.prefix == prefix => {
            return Box::pin(self::join(coordinator, from, join)).await;
        }
        other => other,
    };
    let Some(entry) = coordinator.entry(id).filter(|entry| entry.route().prefix == prefix) else {
        if ask != RegionAsk::Leave && removed::contains(&coordinator.region, id).await? {
            return Err(removed_by_force());
        }
        let unknown = || {
            let advice = if coordinator
                .region
                .context()
                .cluster_history
                .now()
                .cluster_history
                .shared
                .blocks_under(&prefix)
            {
                "It was founded again, and refuses those tenants: remove the route and add it again"
            } else {
                "If it was wiped, it grants those keys by itself: keep callers away from it"
            };
            unavailable(format!("it does not have this route {prefix}. {advice}"))
        };
        return (ask == RegionAsk::Leave).then_some(RegionReply::Done).ok_or_else(unknown);
    };
    let side = entry.route().side_of(from).filter(|side| Some(*side) != entry.side());
    let side = side.ok_or_else(|| {
        Refusal::definite(ErrorCode::Forbidden, "the sender is no data region of the route")
    })?;
    let sender = Sender { side, generation };

    // Also if the request is then refused.
    coordinator.observe(id, generation).await?;
    match ask {
        RegionAsk::Vote(ballot) => vote(coordinator, id, sender, ballot).await,
        RegionAsk::Leave => {
            coordinator.apply(Event::AskedToLeave { id, sender }).await.map(|_| RegionReply::Done)
        }
        RegionAsk::TakeOver => {
            changes::take_over(coordinator, id, CHANGE_TIMEOUT).await.map(|()| RegionReply::Done)
        }
        // They come here only for their generation.
        RegionAsk::Pull(_) | RegionAsk::Calls(_) => Ok(RegionReply::Done),
        RegionAsk::Join(_) => Err(invalid("the route is not the one that the request names")),
    }
}

async fn vote(
    coordinator: &Coordinator,
    id: u64,
    sender: Sender,
    ballot: Ballot,
) -> Result<RegionReply, Refusal> {
    let ledger = coordinator.apply(Event::AskedToVote { id, sender, ballot: Box::new(ballot) }).await?;
    let entry = ledger.entry(id).ok_or_else(|| unavailable("the route was removed"))?;

    if let Some(generation) = entry.must_seal() {
        let is_sealed =
            |table: &RouteTable| table.by_id(id).is_some_and(|route| route.sealed() >= generation);
        if !coordinator.wait_for_shards(SEAL_TIMEOUT, is_sealed).await {
            return Err(unavailable("not all its shards are sealed yet"));
        }
    }

    // Rule 28.
    let report = coordinator.report(entry);
    Ok(entry
        .reported_start()
        .map_or(RegionReply::Voted(report), |at| RegionReply::VotedAfterStart((report, at))))
}

async fn join(coordinator: &Coordinator, from: &str, join: Join) -> Result<RegionReply, Refusal> {
    let region = &coordinator.region;
    let id = join.route.id;
    let prefix = join.route.prefix.clone();
    let side = side_in(coordinator, from, &join)?;

    // P13 of splits: an earlier release could not follow this region's feeds once it is the standby.
    if side.is_some() && coordinator.entry(id).is_none() && region.context().map.now().grows() {
        let home = region.links_to(from, &prefix)?.votes.describe(&prefix, JOIN_TIMEOUT / 2).await?;
        if !FormatRules::of(home.format).feeds_follow_splits() {
            return Err(invalid(format!("its shards split: upgrade the region {from} first")));
        }
    }

    // Before its shards refuse the prefix, which would interrupt the callers of those records.
    let has_records = || {
        invalid(format!(
            "it has records under {prefix}; a standby or a witness must begin without any: use a new cluster"
        ))
    };
    if coordinator.entry(id).is_none() {
        let is_dropping = |it: &Entry| {
            it.phase() == Phase::Retired { is_empty: false } && it.route().prefix.overlaps(&prefix)
        };
        let has_dropped = |ledger: &Ledger| (!ledger.entries().iter().any(is_dropping)).then_some(());
        let drops = || unavailable("it is still dropping its copy of the last route");
        coordinator.wait_for(JOIN_TIMEOUT / 2, has_dropped).await.ok_or_else(drops)?;
        if sweeps::has_records(region, &prefix).await? {
            return Err(has_records());
        }
    }
    coordinator.apply(Event::AskedToJoin { join: Box::new(join), side }).await?;

    // And afterwards, since a caller may have made one in between.
    if side.is_some() {
        if !coordinator.wait_for_shards(JOIN_TIMEOUT, |table| table.by_id(id).is_some()).await {
            return Err(unavailable("not all its shards have a leader"));
        }
        if sweeps::has_records(region, &prefix).await? {
            return Err(has_records());
        }
    }
    let entry = coordinator.entry(id).ok_or_else(|| unavailable("the route was removed"))?;
    Ok(RegionReply::Voted(coordinator.report(&entry)))
}

/// Checks a new route against the configuration; returns this region's side, which a witness lacks.
fn side_in(coordinator: &Coordinator, from: &str, join: &Join) -> Result<Option<Side>, Refusal> {
    let route = &join.route;
    let own = coordinator.region.config().map_or("", |config| &config.name);
    let side = route.side_of(own);
    let is_member = side == Some(Side::Second) || (side.is_none() && route.witness.as_deref() == Some(own));
    if !is_member || route.region(Side::First) != from || join.extension.generation != 1 {
        return Err(invalid(format!(
            "its name is {own}, which is neither the standby nor the witness of the route"
        )));
    }

    route.settings.check()?;
    // A witness hears from both data regions.
    coordinator.region.peer(route.region(side.map_or(Side::Second, Side::other)), &route.prefix)?;
    Ok(side)
}
