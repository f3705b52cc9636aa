//! The routes that this region has removed. A member that returns with one that was removed by force stops (rule 21), and one that
//! is founded again refuses its tenants (rule 23).
//!
//! Contract: both are stored before the route is removed. An id counts only once the route is gone.

use crate::local::LocalRegion;
use crate::register::Register;
use hapax_core::Refusal;
use hapax_core::regions::{Prefix, Route};
use std::sync::Arc;

const REGISTER: &str = "removed";
const MEMBERS: &str = "former-members";
/// The ids that are kept, the newest first.
const IDS_MAX: usize = 1024;
/// The same for members, each with its route. With the longest names they still fit a register.
const MEMBERS_MAX: usize = 512;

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

pub(super) async fn remember_members(region: &Arc<LocalRegion>, route: &Route) -> Result<(), Refusal> {
    let (mut register, members) = Register::read::<Vec<(String, Prefix)>>(region, MEMBERS).await?;
    let new: Vec<_> =
        route.regions.iter().chain(&route.witness).map(|name| (name.clone(), route.prefix.clone())).collect();
    let earlier = members.into_iter().flatten().filter(|member| !new.contains(member));
    let members: Vec<_> = new.iter().cloned().chain(earlier).take(MEMBERS_MAX).collect();
    register.write(region, Some(&members)).await
}

/// The removed routes of which a region was a member.
pub(super) async fn routes_of(region: &LocalRegion, name: &str) -> Result<Vec<Prefix>, Refusal> {
    let (_, members) = Register::read::<Vec<(String, Prefix)>>(region, MEMBERS).await?;
    Ok(members.into_iter().flatten().filter(|(member, _)| member == name).map(|(_, prefix)| prefix).collect())
}
