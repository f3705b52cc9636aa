//! Answers another region's request about a route.
//!
//! Contract: a vote is stored before it is reported. A region that sees a higher generation seals all its shards before it
//! acts on the request.

use crate::regions::changes::{self, CHANGE_TIMEOUT};
use crate::regions::coordinator::{Coordinator, SEAL_TIMEOUT};
use crate::regions::ledger::{Entry, Ledger, Phase};
use crate::regions::{invalid, sweeps, unavailable};
use hapax_core::regions::route::ROUTES_MAX;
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
    let Some(entry) = coordinator.entry(id).filter(|entry| entry.route.prefix == prefix) else {
        let unknown = || {
            unavailable(format!(
                "it does not have this route {prefix}. If it was wiped, it grants those keys by itself: keep callers away from it"
            ))
        };
        return (ask == RegionAsk::Leave).then_some(RegionReply::Done).ok_or_else(unknown);
    };
    let sender = entry.route.side_of(from).filter(|side| Some(*side) != entry.side);
    let sender = sender.ok_or_else(|| {
        Refusal::definite(ErrorCode::Forbidden, "the sender is no data region of the route")
    })?;
    coordinator.observe(id, generation).await?;
    match ask {
        RegionAsk::Vote(ballot) => vote(coordinator, id, (sender, generation), ballot).await,
        RegionAsk::Leave => coordinator.update(|ledger| leave(ledger, id, (sender, generation))).await,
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
    (sender, generation): (Side, u64),
    ballot: Ballot,
) -> Result<RegionReply, Refusal> {
    let extension = ballot
        .extension
        .filter(|it| it.generation == generation && Side::of_generation(generation) == sender);
    let accept = |ledger: &mut Ledger| {
        let entry = ledger.entry_mut(id).ok_or_else(|| unavailable("the route was removed"))?;
        if entry.has_lost_votes {
            return Err(unavailable(
                "it was restored or recovered, and has lost its votes: remove the route and add it again",
            ));
        }
        if matches!(entry.phase, Phase::Adding | Phase::Retired { .. } | Phase::Inheriting(_)) {
            return Err(unavailable("it is adding or removing the route"));
        }
        if let Some(extension) = extension.filter(|it| it.generation >= entry.vote.promised) {
            entry.vote.accept(extension);
            entry.vote.is_enrolled |= ballot.report.vote.is_enrolled;
        }
        Ok(entry.clone())
    };
    let entry = coordinator.update(accept).await?;
    let is_sealed = |table: &RouteTable| table.by_id(id).is_some_and(|route| route.sealed() >= entry.stood);
    let must_seal = entry.vote.promised > entry.stood && !entry.has_shipped();
    if must_seal && !coordinator.wait_for_shards(SEAL_TIMEOUT, is_sealed).await {
        return Err(unavailable("not all its shards are sealed yet"));
    }
    Ok(RegionReply::Voted(coordinator.report(&entry)))
}

fn leave(ledger: &mut Ledger, id: u64, (sender, generation): (Side, u64)) -> Result<RegionReply, Refusal> {
    let Some(entry) = ledger.entry_mut(id) else { return Ok(RegionReply::Done) };
    let is_home = entry.vote.promised == generation && Side::of_generation(generation) == sender;
    // The home has never served the route, so nothing was copied.
    let is_unused = entry.theirs().generation == 1
        && entry.peer_shards == 0
        && !entry.vote.is_enrolled
        && !entry.has_lost_votes;
    match entry.phase {
        Phase::Retired { .. } => {}
        Phase::Standby if is_home && (entry.side.is_none() || is_unused) => ledger.remove(id),
        Phase::Standby | Phase::Emptying if is_home => entry.phase = Phase::Retired { is_empty: false },
        _ => return Err(unavailable("the sender is no longer the home of the route")),
    }
    Ok(RegionReply::Done)
}

async fn join(
    coordinator: &Coordinator,
    from: &str,
    Join { route, extension, lasting_gaps }: Join,
) -> Result<RegionReply, Refusal> {
    let (regions, id, prefix) = (&coordinator.regions, route.id, route.prefix.clone());
    let own = regions.config().map_or("", |config| &config.name);
    let side = route.side_of(own);
    let is_member = side == Some(Side::Second) || (side.is_none() && route.witness.as_deref() == Some(own));
    if !is_member || route.region(Side::First) != from || extension.generation != 1 {
        return Err(invalid(format!(
            "its name is {own}, which is neither the standby nor the witness of the route"
        )));
    }
    route.settings.check()?;
    // A witness hears from both data regions.
    regions.peer(route.region(side.map_or(Side::Second, Side::other)), &prefix)?;
    let has_records = || {
        invalid(format!(
            "it has records under {prefix}; a standby or a witness must begin without any: use a new cluster"
        ))
    };
    let is_new = coordinator.entry(id).is_none();
    // Before its shards refuse the prefix, which would interrupt the callers of those records.
    if is_new && sweeps::has_records(regions, &prefix).await? {
        return Err(has_records());
    }
    let add = |ledger: &mut Ledger| {
        if let Some(entry) = ledger.entry_mut(id) {
            entry.vote.accept(extension);
            return Ok(());
        }
        let is_replaced =
            |it: &Entry| it.phase == Phase::Retired { is_empty: true } && prefix.contains(&it.route.prefix);
        ledger.entries.retain(|entry| !is_replaced(entry));
        changes::check_room(ledger, &prefix)?;
        for (under, gap) in lasting_gaps.iter().filter(|(under, _)| prefix.contains(under)).take(ROUTES_MAX) {
            ledger.add_lasting_gap(under, *gap);
        }
        ledger.data_seeded = ledger.data_seeded.max(if ledger.entries.is_empty() {
            coordinator.data_seeded()
        } else {
            Default::default()
        });
        ledger.insert(Entry::new(route, side, extension, regions.now()));
        Ok(())
    };
    coordinator.update(add).await?;
    if side.is_some() {
        if !coordinator.wait_for_shards(JOIN_TIMEOUT, |table| table.by_id(id).is_some()).await {
            return Err(unavailable("not all its shards have a leader"));
        }
        if sweeps::has_records(regions, &prefix).await? {
            return Err(has_records());
        }
    }
    let entry = coordinator.entry(id).ok_or_else(|| unavailable("the route was removed"))?;
    Ok(RegionReply::Voted(coordinator.report(&entry)))
}
