//! Runs a driver for each split whose parent this node leads. `docs/internals/splits.md` has the protocol.

pub mod child;
mod conditions;
mod driver;
mod estimate;
mod pause;

use driver::Driver;
use hapax_core::split::Attempt;
use hapax_host::stop::Stopping;
use hapax_raft::router::Router;
use hapax_raft::shard::replica::Replica;
use hapax_wire::map::{MapSplit, SplitStage};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::sleep;

/// How often a split without a driver is looked for, and one that waits is tried again.
const SPLIT_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Drives splits until `stop`.
pub async fn run(router: Arc<Router>, mut stop: Stopping) {
    let mut drivers: BTreeMap<u32, JoinHandle<()>> = BTreeMap::new();
    let mut maps = router.context().map.subscribe();
    loop {
        drivers.retain(|_, task| !task.is_finished());
        let map = Arc::clone(&maps.borrow_and_update());
        for attempt in map.splits().filter(is_running).map(|split| split.order.attempt) {
            let parent = attempt.parent().shard();
            if router.leads(parent) {
                drivers
                    .entry(parent)
                    .or_insert_with(|| hapax_host::task::spawn(drive(Arc::clone(&router), attempt)));
            }
        }

        tokio::select! {
            () = sleep(SPLIT_CHECK_INTERVAL), if map.shards() > map.modulus() => {}
            Ok(()) = maps.changed() => {}
            () = stop.wait() => break,
        }
    }
    drivers.values().for_each(JoinHandle::abort);
}

fn is_running(split: &MapSplit) -> bool {
    matches!(split.stage, SplitStage::Filling | SplitStage::Open)
}

/// Takes the steps of an attempt while this node leads its parent.
async fn drive(router: Arc<Router>, attempt: Attempt) {
    let shard = attempt.parent().shard();
    let mut driver = Driver::new(Arc::clone(&router), attempt);
    while let Some(split) = router.context().map.now().split_of(shard).filter(is_running)
        && split.order.attempt == attempt
        && let Some(parent) = router.replicas().of(shard).filter(|_| router.leads(shard))
    {
        if !driver.advance(&parent, split).await {
            sleep(SPLIT_CHECK_INTERVAL).await;
        }
    }
    router.context().splits.lock().running.remove(&shard);
}

/// How many records a replica has.
pub(super) fn records(replica: &Replica) -> u64 {
    let time = replica.state().applied.lock().state.time;
    replica.state().records.stats_at(time).counts.total()
}
