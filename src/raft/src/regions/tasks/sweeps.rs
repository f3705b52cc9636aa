//! Work on all records of a route: dropping a copy, and ending the doubts of a gap that has closed.
//!
//! Contract: a shard works only while its own table asks for it, so no record of the kind is made behind a sweep. The ledger
//! notes the end only after all shards; an interrupted sweep begins again.

use crate::regions::coordinator::Coordinator;
use crate::regions::ledger::{Entry, Phase};
use crate::regions::{Regions, leaders, unavailable, unexpected_reply};
use crate::shard::replica::Replica;
use hapax_core::regions::{Duty, Prefix, RegionVerb};
use hapax_core::{Address, Refusal};
use hapax_store::records::PageSize;
use hapax_wire::peer::routes::{Chore, RoutesReply, Sweep, Task};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// The records of one page.
const PAGE: PageSize = PageSize { rows: 1024, bytes: 4 << 20 };
/// The pause after a sweep has failed.
const SWEEP_BACKOFF: Duration = Duration::from_millis(200);

fn due(entry: &Entry) -> Option<Chore> {
    match entry.phase {
        Phase::Emptying | Phase::Retired { is_empty: false } => Some(Chore::Drop(entry.route.id)),
        Phase::Home(_) if entry.must_clear && entry.is_drained() => Some(Chore::Clear(entry.route.id)),
        _ => None,
    }
}

/// Runs for one route until it is removed.
pub(crate) async fn run(coordinator: Arc<Coordinator>, id: u64) {
    let mut ledger = coordinator.ledger.subscribe();
    while ledger.wait_for(|ledger| ledger.entry(id).and_then(due).is_some()).await.is_ok() {
        let Some((chore, before)) = coordinator.entry(id).and_then(|entry| Some((due(&entry)?, entry)))
        else {
            continue;
        };
        let finish = |entry: &mut Entry| match entry.phase {
            // Records may have come in between.
            _ if due(entry) != Some(chore) || entry.stood != before.stood => {}
            Phase::Emptying => {
                entry.restart_copy(coordinator.regions.now());
                (entry.phase, entry.copy.must_empty, entry.gap) = (Phase::Standby, false, None);
            }
            Phase::Retired { .. } => entry.phase = Phase::Retired { is_empty: true },
            _ => entry.must_clear = false,
        };
        let swept = sweep(&coordinator.regions, &before.route.prefix, chore).await;
        if swept.is_err() || coordinator.update_entry(id, finish).await.is_err() {
            sleep(SWEEP_BACKOFF).await;
        }
    }
}

/// Whether any record is under a prefix.
pub(crate) async fn has_records(regions: &Arc<Regions>, prefix: &Prefix) -> Result<bool, Refusal> {
    sweep(regions, prefix, Chore::Find).await
}

/// Works through all shards; returns whether there was a record to work on.
async fn sweep(regions: &Arc<Regions>, prefix: &Prefix, chore: Chore) -> Result<bool, Refusal> {
    let mut has_found = false;
    for shard in 0..regions.context().shards {
        let mut after = None;
        loop {
            let task = Task::Sweep(Sweep { prefix: prefix.clone(), after, chore });
            let RoutesReply::Swept((found, next)) = regions.ask_again(shard, task).await? else {
                return Err(unexpected_reply());
            };
            has_found |= found;
            if has_found && chore == Chore::Find {
                return Ok(true);
            }
            after = next;
            if after.is_none() {
                break;
            }
        }
    }
    Ok(has_found)
}

/// Works on one page of a shard that this node leads.
pub(crate) async fn sweep_page(
    regions: &Regions,
    replica: &Replica,
    Sweep { prefix, after, chore }: Sweep,
) -> Result<(bool, Option<Address>), Refusal> {
    leaders::confirm(replica).await?;
    let state = Arc::clone(replica.state());
    let (page, meta) = leaders::read(move || {
        let (ranges, after) = (prefix.ranges(), after.as_ref().map(Address::canonical));
        let page = match chore {
            Chore::Clear(_) => state.records.scan_all_doubts(&ranges, after, PAGE.rows),
            Chore::Find | Chore::Drop(_) => state.records.scan_page(&ranges, after, PAGE),
        };
        page.inspect_err(|error| state.note(error)).map_err(|error| error.to_string())
    })
    .await?;
    let route = |id| meta.routes.table.as_ref()?.by_id(id);
    let (rows, next) =
        (page.rows.into_iter(), page.next.as_deref().map(Address::from_canonical).transpose()?);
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
        Chore::Drop(_) | Chore::Clear(_) => {
            return Err(unavailable("the shard does not have the newest routes yet"));
        }
    };
    let has_found = !commands.is_empty();
    if has_found {
        leaders::commit_here(regions, replica, commands).await?;
    }
    Ok((has_found, next))
}
