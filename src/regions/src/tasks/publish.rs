//! Keeps a data shard's table equal to the ledger's, and collects what the shard reports.
//!
//! Contract: a shard's table is read before it is replaced. What it has from a ledger that was lost is adopted first, so a
//! restore or a recovery never turns a routed tenant into an unrouted one (rule 18).

use crate::coordinator::Coordinator;
use crate::leaders::TASK_TIMEOUT;
use crate::refusals::unexpected_reply;
use crate::rules::Event;
use hapax_core::Refusal;
use hapax_core::regions::RouteTable;
use hapax_core::split::Slice;
use hapax_wire::map::Map;
use hapax_wire::peer::routes::{RoutesReply, Task};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

/// The longest time between two reports of a shard.
const FACTS_INTERVAL: Duration = Duration::from_secs(2);
/// The pause after a shard has not answered.
const PUBLISH_BACKOFF: Duration = Duration::from_millis(100);

/// Runs for one shard until the coordinator ends.
pub(crate) async fn run(coordinator: Arc<Coordinator>, shard: u32) {
    let mut tables = coordinator.watch_table();
    let mut maps = coordinator.region.context().map.subscribe();
    let mut has = None::<Arc<RouteTable>>;
    loop {
        let map = Arc::clone(&maps.borrow_and_update());
        let wanted = Arc::clone(&tables.borrow_and_update());
        let is_due = match &has {
            // Without a ledger, only the other shards can say whether there were routes.
            Some(has) if has.is_unknown => {
                coordinator.is_stored().await || coordinator.facts.borrow().is_whole()
            }
            Some(has) => !has.says_the_same(&wanted),
            None => false,
        };
        match exchange(&coordinator, shard, is_due.then(|| Arc::new(coordinator.committed().table()))).await {
            Ok(table) => {
                if table.says_the_same(&wanted) || tables.has_changed().unwrap_or(false) {
                    tokio::select! {
                        _either = timeout(FACTS_INTERVAL, tables.changed()) => {}
                        () = place_changed(&mut maps, &map, shard) => {}
                    }
                } else if has.is_some() {
                    sleep(PUBLISH_BACKOFF).await;
                }
                has = Some(table);
            }
            Err(_) if shard >= map.shards() || map.unopened(shard).is_some() => {
                let _either = timeout(FACTS_INTERVAL, place_changed(&mut maps, &map, shard)).await;
            }
            Err(refusal) => {
                tracing::debug!(shard, %refusal, "a shard did not take the routes");
                sleep(PUBLISH_BACKOFF).await;
            }
        }
    }
}

/// Waits until a split of this shard has come further than in the map `before`.
async fn place_changed(maps: &mut watch::Receiver<Arc<Map>>, before: &Map, shard: u32) {
    let place = |map: &Map| (map.place(shard), map.unopened(shard));
    let _ends_with_the_node = maps.wait_for(|map| place(map) != place(before)).await.is_ok();
}

/// Sends a table, if there is one; returns the one that the shard has then.
async fn exchange(
    coordinator: &Coordinator,
    shard: u32,
    table: Option<Arc<RouteTable>>,
) -> Result<Arc<RouteTable>, Refusal> {
    let region = &coordinator.region;
    let (slice, facts) = match region.ask(shard, Task::Publish(table), TASK_TIMEOUT).await? {
        RoutesReply::Facts(facts) => (Slice::new(shard, region.context().shards)?, facts),
        RoutesReply::SliceFacts(facts) => facts,
        _ => return Err(unexpected_reply()),
    };

    let has = Arc::clone(&facts.table);
    if coordinator.committed().must_adopt(&has) {
        coordinator.apply(Event::FoundTable(Arc::clone(&has))).await?;
    }
    coordinator.facts.send_modify(|all| all.note(slice, facts));
    Ok(has)
}
