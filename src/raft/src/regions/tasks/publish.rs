//! Keeps a data shard's table equal to the ledger's, and collects what the shard reports.
//!
//! Contract: a shard's table is read before it is replaced. What it has from a ledger that was lost is adopted first, so a
//! restore or a recovery never turns a routed tenant into an unrouted one.

use crate::regions::coordinator::Coordinator;
use crate::regions::{TASK_TIMEOUT, unexpected_reply};
use hapax_core::Refusal;
use hapax_core::regions::RouteTable;
use hapax_wire::peer::routes::{RoutesReply, Task};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// The longest time between two reports of a shard.
const FACTS_INTERVAL: Duration = Duration::from_secs(2);
/// The pause after a shard has not answered.
const PUBLISH_BACKOFF: Duration = Duration::from_millis(100);

/// Runs for one shard until the coordinator ends.
pub(crate) async fn run(coordinator: Arc<Coordinator>, shard: u32) {
    let (mut tables, mut has) = (coordinator.table.subscribe(), None::<Arc<RouteTable>>);
    loop {
        let wanted = Arc::clone(&tables.borrow_and_update());
        let is_due = match &has {
            // Without a ledger, only the other shards can say whether there were routes.
            Some(has) if has.is_unknown => {
                coordinator.is_stored().await || coordinator.has_all_facts(&coordinator.facts.borrow())
            }
            Some(has) => !has.says_the_same(&wanted),
            None => false,
        };
        match exchange(&coordinator, shard, is_due.then(|| Arc::new(coordinator.committed().table()))).await {
            Ok(table) => {
                if table.says_the_same(&wanted) || tables.has_changed().unwrap_or(false) {
                    let _either = timeout(FACTS_INTERVAL, tables.changed()).await;
                } else if has.is_some() {
                    sleep(PUBLISH_BACKOFF).await;
                }
                has = Some(table);
            }
            Err(refusal) => {
                tracing::debug!(shard, %refusal, "a shard did not take the routes");
                sleep(PUBLISH_BACKOFF).await;
            }
        }
    }
}

/// Sends a table, if there is one; returns the one that the shard has then.
async fn exchange(
    coordinator: &Coordinator,
    shard: u32,
    table: Option<Arc<RouteTable>>,
) -> Result<Arc<RouteTable>, Refusal> {
    let regions = &coordinator.regions;
    let RoutesReply::Facts(facts) = regions.ask(shard, Task::Publish(table), TASK_TIMEOUT).await? else {
        return Err(unexpected_reply());
    };
    let (has, ledger) = (Arc::clone(&facts.table), coordinator.committed());
    // The shard would refuse the ledger's table as an old one.
    let is_ahead = has.version >= ledger.version && !has.says_the_same(&ledger.table());
    if is_ahead || (has.origin != 0 && has.origin != ledger.origin) {
        let adopt = |ledger: &mut crate::regions::ledger::Ledger| {
            ledger.adopt(&has, regions.now());
            ledger.version += u64::from(is_ahead);
            Ok(())
        };
        coordinator.update(adopt).await?;
    }
    coordinator.facts.send_modify(|all| drop(all.insert(shard, facts)));
    Ok(has)
}
