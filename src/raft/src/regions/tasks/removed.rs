//! The routes that this region has removed by force. A member that returns with one of them stops (rule 21).
//!
//! Contract: an id is stored before its route is removed, and counts only once the route is gone.

use crate::regions::local::LocalRegion;
use crate::regions::register::Register;
use hapax_core::Refusal;
use std::sync::Arc;

const REGISTER: &str = "removed";
/// The ids that are kept, the newest first.
const IDS_MAX: usize = 1024;

pub(super) async fn remember(region: &Arc<LocalRegion>, id: u64) -> Result<(), Refusal> {
    let (mut register, ids) = Register::read::<Vec<u64>>(region, REGISTER).await?;
    let earlier = ids.into_iter().flatten().filter(|other| *other != id);
    let ids: Vec<u64> = std::iter::once(id).chain(earlier).take(IDS_MAX).collect();
    register.write(region, Some(&ids)).await
}

pub(super) async fn contains(region: &LocalRegion, id: u64) -> Result<bool, Refusal> {
    let (_, ids) = Register::read::<Vec<u64>>(region, REGISTER).await?;
    Ok(ids.is_some_and(|ids| ids.contains(&id)))
}
