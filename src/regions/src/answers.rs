//! Carries out the tasks for a shard that this node leads.

use super::leaders::{check_slice, commit_here, confirm, read};
use super::local::LocalRegion;
use super::refusals::unavailable;
use super::rules::Event;
use super::supervisor::Supervisor;
use super::tasks::{changes, feed_source, founding, status, sweeps, voter};
use hapax_core::regions::{Prefix, RegionVerb, RouteTable};
use hapax_core::split::Slice;
use hapax_core::{Address, Refusal};
use hapax_raft::shard::consensus::state::ReplicaState;
use hapax_raft::shard::replica::Replica;
use hapax_raft::shard::serve::scheduler::refusals::not_leader;
use hapax_wire::peer::routes::{Conflict, ConflictsAsk, RoutesAsk, RoutesReply, ShardFacts, Task};
use hapax_wire::region::RegionReply;
use std::sync::Arc;

/// The most conflicts in one page.
const CONFLICTS_MAX: u32 = 1000;

pub(super) async fn carry_out(
    region: &Arc<LocalRegion>,
    supervisor: &Supervisor,
    RoutesAsk { shard: number, task }: RoutesAsk,
) -> Result<RoutesReply, Refusal> {
    let shard = Slice::from_number(number).map_or(number, Slice::shard);
    let replica = region.router.replicas().of(shard).filter(|_| region.router.leads(shard));
    let replica = replica.ok_or_else(|| not_leader(region.router.leader_hint(shard)))?;
    Ok(match task {
        Task::Commit(commands) => RoutesReply::Replies(commit_here(region, &replica, commands).await?),
        Task::Publish(table) => publish(region, &replica, table).await?,
        Task::Pull(pull) => feed_source::batch(region, &replica, pull).await?,
        Task::Sweep(sweep) => RoutesReply::Swept(sweeps::sweep_page(region, &replica, number, sweep).await?),
        Task::Conflicts(ask) => RoutesReply::Conflicts(conflicts(&replica, number, ask).await?),
        Task::Region((from, request)) => {
            RoutesReply::Region(Box::pin(voter::answer(&supervisor.coordinator()?, &from, request)).await?)
        }
        Task::Status => RoutesReply::Status(status::of(&*supervisor.coordinator()?)),
        Task::Unchecked => RoutesReply::Unchecked(supervisor.coordinator()?.unchecked()),
        Task::Time => RoutesReply::Time(
            supervisor.coordinator()?.confirmed_time().ok_or_else(|| unavailable("no other region votes"))?,
        ),
        Task::RoutesOf(name) => RoutesReply::Region(RegionReply::Routes(
            founding::routes_of(&*supervisor.coordinator()?, &name).await?,
        )),
        Task::SetBack(id) => {
            let coordinator = supervisor.coordinator()?;
            coordinator.apply(Event::SetBack { id }).await?;
            RoutesReply::Status(status::of(&coordinator))
        }
        Task::Change((route, change)) => {
            let coordinator = supervisor.coordinator()?;
            Box::pin(changes::carry_out(&coordinator, &route, change)).await?;
            RoutesReply::Status(status::of(&coordinator))
        }
    })
}

async fn publish(
    region: &LocalRegion,
    replica: &Replica,
    table: Option<Arc<RouteTable>>,
) -> Result<RoutesReply, Refusal> {
    if let Some(table) = table {
        let command = RegionVerb::SetRoutes(table).on(RegionVerb::register("routes")?);
        commit_here(region, replica, vec![command]).await?;
    }
    let records = &replica.state().records;
    let meta = records.applied();

    // P12 of splits: a child that is not open gets its table from its parent, and a recovered parent cannot speak for its child.
    let founded = region.context().shards;
    let slice = meta.split.served(replica.state().shard, founded);
    let slice = slice.ok_or_else(|| unavailable("the shard is being split"))?;

    let (table, now) =
        (meta.routes.table.clone().unwrap_or_default(), replica.state().stamp().unwrap_or(meta.time));
    let counts = table.routes.iter().map(|it| records.doubts_and_conflicts(&it.route.prefix, now));
    let counts = counts.map(|(doubts, conflicts)| (doubts as u64, conflicts as u64)).collect();
    let next_token = meta.routes.token_after(meta.epoch, meta.position.map_or(0, |position| position.index));
    let facts = ShardFacts { table, next_token, counts };
    Ok(if slice.modulus() == founded {
        RoutesReply::Facts(facts)
    } else {
        RoutesReply::SliceFacts((slice, facts))
    })
}

async fn conflicts(replica: &Replica, number: u32, ask: ConflictsAsk) -> Result<Vec<Conflict>, Refusal> {
    confirm(replica).await?;
    let slice = check_slice(replica, &replica.state().records.applied().split, number)?;
    let state = Arc::clone(replica.state());
    let conflicts = read(move || {
        let (addresses, has_outcomes): (Vec<Address>, bool) = match ask {
            ConflictsAsk::One(address) => (vec![address], true),
            ConflictsAsk::Page((prefix, after, limit)) => {
                (listed(&state, &prefix, slice, after, limit.min(CONFLICTS_MAX) as usize), false)
            }
        };
        let (now, mut conflicts) = (state.stamp().unwrap_or_default(), Vec::new());
        for address in addresses {
            let stored = state.record(&address).map_err(|error| error.to_string())?;
            let Some(record) = stored.as_deref().and_then(|record| record.settle(now)) else { continue };
            let (mut kept, Some(mut others)) = (record.run(), record.conflicts().cloned()) else { continue };
            if !has_outcomes {
                kept.outcome = None;
                others.erase();
            }
            conflicts.push(Conflict { address, kept, others });
        }
        Ok(conflicts)
    })
    .await?;

    // P2 of splits: the records were read at several positions, and a slice only narrows.
    check_slice(replica, &replica.state().records.applied().split, number)?;
    Ok(conflicts)
}

/// The first addresses of a slice that have a conflict. Leftovers take no place in the page.
fn listed(
    state: &ReplicaState,
    prefix: &Prefix,
    slice: Slice,
    mut after: Option<Address>,
    limit: usize,
) -> Vec<Address> {
    let mut addresses = Vec::new();
    while addresses.len() < limit {
        let page = state.records.conflicts(prefix, after.as_ref(), limit - addresses.len());
        let Some(last) = page.last().cloned() else { break };
        after = Some(last);
        addresses.extend(page.into_iter().filter(|address| slice.contains(address)));
    }
    addresses
}
