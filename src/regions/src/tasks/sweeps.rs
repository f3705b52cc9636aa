//! Work on all records of a route: dropping a copy, and ending the doubts of a gap that has closed.
//!
//! Contract: a shard works only while its own table asks for it, so no record of the kind is made behind a sweep. The ledger
//! notes the end only after all shards; an interrupted sweep begins again.

use crate::coordinator::Coordinator;
use crate::leaders::{self, OfSlice};
use crate::local::LocalRegion;
use crate::refusals::{unavailable, unexpected_reply};
use crate::rules::{Entry, Event};
use hapax_core::regions::{Admission, Duty, Losses, Prefix, RegionVerb};
use hapax_core::split::Slice;
use hapax_core::{Address, Record, Refusal};
use hapax_raft::shard::replica::Replica;
use hapax_store::records::PageSize;
use hapax_wire::peer::routes::{Chore, RoutesReply, Sweep, Task};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// The records of one page.
const PAGE: PageSize = PageSize { rows: 1024, bytes: 4 << 20 };
/// The pause after a sweep has failed.
const SWEEP_BACKOFF: Duration = Duration::from_millis(200);

/// Runs for one route until it is removed.
pub(crate) async fn run(coordinator: Arc<Coordinator>, id: u64) {
    let mut ledger = coordinator.watch_ledger();
    while ledger.wait_for(|ledger| ledger.entry(id).and_then(Entry::chore).is_some()).await.is_ok() {
        let Some(entry) = coordinator.entry(id) else { continue };
        let Some(chore) = entry.chore() else { continue };

        let swept = sweep(&coordinator.region, &entry.route().prefix, chore).await;
        let event = Event::Swept { id, chore, stood: entry.stood() };
        if swept.is_err() || coordinator.apply(event).await.is_err() {
            sleep(SWEEP_BACKOFF).await;
        }
    }
}

/// Whether any record is under a prefix.
pub(super) async fn has_records(region: &Arc<LocalRegion>, prefix: &Prefix) -> Result<bool, Refusal> {
    sweep(region, prefix, Chore::Find).await
}

/// Works through all shards; returns whether there was a record to work on.
pub(super) async fn sweep(region: &Arc<LocalRegion>, prefix: &Prefix, chore: Chore) -> Result<bool, Refusal> {
    let mut has_found = false;
    let mut left: Vec<(Slice, Option<Address>)> =
        region.context().map.now().slices().map(|it| (it, None)).collect();
    while let Some((slice, after)) = left.pop() {
        let task = Task::Sweep(Sweep { prefix: prefix.clone(), after: after.clone(), chore });
        match region.ask_slice(slice, task).await? {
            OfSlice::Halves(halves) => left.extend(halves.map(|half| (half, after.clone()))),
            OfSlice::Reply(RoutesReply::Swept((true, _))) if chore == Chore::Find => return Ok(true),
            OfSlice::Reply(RoutesReply::Swept((found, next))) => {
                has_found |= found;
                left.extend(next.map(|next| (slice, Some(next))));
            }
            OfSlice::Reply(_) => return Err(unexpected_reply()),
        }
    }
    Ok(has_found)
}

/// Works on one page of a shard that this node leads.
pub(crate) async fn sweep_page(
    region: &LocalRegion,
    replica: &Replica,
    number: u32,
    Sweep { prefix, after, chore }: Sweep,
) -> Result<(bool, Option<Address>), Refusal> {
    leaders::confirm(replica).await?;
    let state = Arc::clone(replica.state());
    let (page, meta) = leaders::read(move || {
        let (ranges, after) = (prefix.ranges(), after.as_ref().map(Address::canonical));
        let page = match chore {
            Chore::Clear(_) | Chore::ClearImported(_) => {
                state.records.scan_all_doubts(&ranges, after, PAGE.rows)
            }
            Chore::Find | Chore::Drop(_) => state.records.scan_page(&ranges, after, PAGE),
        };
        page.inspect_err(|error| state.note(error)).map_err(|error| error.to_string())
    })
    .await?;
    let route = |id| meta.routes.table.as_ref()?.by_id(id);
    let slice = leaders::check_slice(replica, &meta.split, number)?;
    let rows = page.rows.into_iter().filter(|(address, _)| slice.contains(address));
    let next = page.next.as_deref().map(Address::from_canonical).transpose()?;
    let commands: Vec<_> = match chore {
        Chore::Find => {
            let now = replica.state().stamp().unwrap_or(meta.time);
            return Ok((rows.into_iter().any(|(_, record)| record.retained(now).is_some()), next));
        }
        Chore::Drop(id) if route(id).is_some_and(|it| matches!(it.duty, Duty::Emptying | Duty::Retired)) => {
            rows.map(|(address, _)| RegionVerb::Drop(id).on(address)).collect()
        }
        Chore::Clear(id)
            if route(id).is_some_and(|it| matches!(it.duty, Duty::Home(_)) && it.gap.is_none()) =>
        {
            let doubts =
                rows.filter(|(_, record)| record.gap_doubt().is_some_and(|suspect| suspect.route == id));
            doubts.map(|(address, record)| RegionVerb::Clear(record.token).on(address)).collect()
        }
        Chore::ClearImported(version) if region.context().map.now().version >= version => {
            let table = meta.routes.table.as_deref();
            let is_imported = |(address, record): &(Address, Arc<Record>)| {
                let is_home =
                    table.is_none_or(|table| table.admission(address, region.now()) == Admission::All);
                let known = replica.state().known_gaps(address);
                let may_lack = known.is_some_and(|it| it.may_lack(table, address));
                record.is_only_suspect() && is_home && !may_lack
            };
            let doubts = rows.filter(is_imported);
            let clear = doubts.map(|(address, record)| RegionVerb::ClearImported(record.token).on(address));

            // A later leader may have an older map.
            let declared = region.context().map.now().losses().and_then(Losses::declared);
            let declared = declared.filter(|gap| gap.floor > meta.routes.lift.declared);
            let register = RegionVerb::register("routes")?;
            declared
                .map(|gap| RegionVerb::DeclareLoss(gap.floor).on(register))
                .into_iter()
                .chain(clear)
                .collect()
        }
        Chore::Drop(_) | Chore::Clear(_) | Chore::ClearImported(_) => {
            return Err(unavailable("the shard does not have the newest routes or map yet"));
        }
    };
    let has_found = !commands.is_empty();
    if has_found {
        leaders::commit_here(region, replica, commands).await?;

        // A child that was sealed off meanwhile lacks what the shard noted for itself, so each half must be asked.
        leaders::check_slice(replica, &replica.state().applied.lock().split, number)?;
    }
    Ok((has_found, next))
}
