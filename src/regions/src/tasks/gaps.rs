//! An operator closes gaps, or declares a loss.
//!
//! Contract: the order is stored in the map first. It returns once every shard's leader has that map, a declared loss is in
//! every shard's log, and the doubts of imported gaps have ended. An order that was interrupted can be repeated.

use super::sweeps;
use crate::local::LocalRegion;
use crate::refusals::{invalid, unexpected_reply};
use hapax_core::formats::FormatRules;
use hapax_core::regions::{Closing, GapStatus, Losses, Prefix};
use hapax_core::{ErrorCode, Refusal, Token};
use hapax_raft::map_edit::{EditError, MAP_CHANGE_TIMEOUT, edit_with, read_newest};
use hapax_wire::peer::routes::{Chore, RoutesReply, ShardFacts, Task};
use std::sync::Arc;

/// The gaps that are not imported, as far as this node knows.
pub(crate) fn known(region: &LocalRegion) -> Vec<GapStatus> {
    let (map, table) = (region.context().map.now(), region.context().routes.applied.table());
    map.losses().unwrap_or(&Losses::default()).gaps(table.as_deref())
}

/// A standby does not hear of this cluster's open gaps, and would grant undated keys after a handover.
pub(super) fn check_closed(region: &LocalRegion, prefix: &Prefix) -> Result<(), Refusal> {
    if known(region).iter().any(|gap| gap.is_open && gap.tenants.overlaps(prefix)) {
        return Err(invalid("a gap over these tenants is open: close it first, as `hapax status` says"));
    }
    Ok(())
}

/// Closes the gaps over the tenants under a prefix; returns them as they were.
pub(crate) async fn close(
    region: &Arc<LocalRegion>,
    under: &Prefix,
    how: Closing,
) -> Result<Vec<GapStatus>, Refusal> {
    // A node without replicas has no table of its own.
    let table = if region.is_involved() { Some(facts(region, 0).await?.table) } else { None };
    let map = read_newest(&region.router).await;
    let mut gaps = map.losses().unwrap_or(&Losses::default()).gaps(table.as_deref());
    gaps.retain(|gap| gap.tenants.overlaps(under) && (gap.is_open || how == Closing::Imported));

    // Only these: the operator has not seen a gap that opens from now on.
    order(region, under, |losses| gaps.iter().for_each(|gap| losses.close(gap, under, how))).await?;
    Ok(gaps)
}

/// Declares that any shard may have lost records until now. All later tokens have a higher epoch than the present ones, and than
/// `seen`.
pub(crate) async fn declare(region: &Arc<LocalRegion>, seen: Token) -> Result<(), Refusal> {
    let map = read_newest(&region.router).await;
    let mut highest = map.losses().and_then(Losses::declared).map_or(seen, |gap| gap.floor.max(seen));
    for slice in Vec::from_iter(map.slices()) {
        highest = highest.max(facts(region, slice.shard()).await?.next_token);
    }

    let floor = highest.next_epoch().ok_or_else(|| invalid("the cluster has used all token epochs"))?;
    let now = region.now();
    order(region, &Prefix::ALL, |losses| losses.declare(now, floor)).await
}

async fn facts(region: &Arc<LocalRegion>, shard: u32) -> Result<ShardFacts, Refusal> {
    match region.ask_again(shard, Task::Publish(None)).await {
        Ok(RoutesReply::Facts(facts) | RoutesReply::SliceFacts((_, facts))) => Ok(facts),
        Ok(_) => Err(unexpected_reply()),
        Err(refusal) => Err(Refusal { definite: true, ..refusal }),
    }
}

async fn order(
    region: &Arc<LocalRegion>,
    under: &Prefix,
    change: impl Fn(&mut Losses) + Sync,
) -> Result<(), Refusal> {
    if !FormatRules::of(region.context().format()).every_loss_is_a_gap() {
        return Err(Refusal::definite(
            ErrorCode::Version,
            "this command needs all nodes upgraded, and none held",
        ));
    }

    let edited = edit_with(&region.router, &|map| map.with_losses(&change), MAP_CHANGE_TIMEOUT).await;
    let map = edited.map_err(|error| match error {
        EditError::Rule(_) | EditError::OldNode => invalid(error.to_string()),
        EditError::Unavailable(_) | EditError::Disk(_) => {
            Refusal::indefinite(ErrorCode::Unavailable, error.to_string())
        }
    })?;

    let swept = sweeps::sweep(region, under, Chore::ClearImported(map.version)).await;
    swept.map(drop).map_err(|refusal| {
        let why =
            format!("it is stored, but a shard has not followed ({}): run the command again", refusal.text);
        Refusal::indefinite(ErrorCode::Unavailable, why)
    })
}
