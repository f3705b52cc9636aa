//! Decides whether a replica that is being opened gets a seed.
//!
//! Contract: a recovery is carried out once. A second seed would lead alone, and grant the shard's keys again. A map that waits
//! for the seed is not enough, since an old copy of the directory can get such a map from a peer that was away:
//! - For a data shard, the meta shard must prove that the map is the newest.
//! - For the meta shard, this directory must have made the map.

use crate::base::own_replicas::Placement;
use crate::shard::context::Context;
use crate::shard::replica::open_error::OpenError;
use crate::shard::replica::restore;
use hapax_core::META_SHARD;
use hapax_host::env::blocking;
use hapax_store::log::GroupLog;
use hapax_wire::map::Origin;

/// Writes the replica's first state, if it is a seed that the map still waits for. Any other replica without a log starts empty
/// and without a membership, as it does on an old copy of the directory.
pub(super) async fn write(context: &Context, placement: &Placement, own: &GroupLog) -> Result<(), OpenError> {
    // The vote is written last.
    if !own.state().is_ok_and(|state| state.vote.is_none()) {
        return Ok(());
    }
    let shard = placement.shard;
    let (log, records) = (&context.log, &context.records);
    loop {
        let map = context.map.now();
        let Some((seed, origin)) = map.due_seed(shard).filter(|(seed, _)| seed.replica == placement.replica)
        else {
            return Ok(());
        };
        let counting = context.counting(shard);
        match origin {
            // It grants nothing until its parent opens it.
            Origin::Split(attempt) => {
                return Ok(restore::begin_child(log, records, attempt, seed, counting).await?);
            }
            Origin::Recovery if shard == META_SHARD => {
                if blocking(|| context.map.ordered_seed()).map_err(OpenError::Order)? != Some(seed) {
                    return Err(OpenError::NotOrdered);
                }
            }
            Origin::Recovery => match (context.prove_map)(map.version).await {
                Ok(()) => {}
                Err(_) if context.map.now().version > map.version => continue,
                Err(why) => return Err(OpenError::Unproven(why)),
            },
        }
        let may_have_routes = context.config.region.is_some() && shard != META_SHARD;
        return Ok(restore::recover(log, records, &map, shard, seed, may_have_routes, counting).await?);
    }
}
