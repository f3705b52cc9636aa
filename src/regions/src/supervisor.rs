//! Runs a coordinator, and the tasks of each route, whenever this node leads the meta shard.

use super::coordinator::Coordinator;
use super::local::LocalRegion;
use super::refusals::unavailable;
use super::rules::Event;
use super::spawn::{StopOnDrop, spawn_until};
use super::tasks::{ballots, descriptions, feed_pull, founding, publish, start_check, sweeps, time_check};
use hapax_core::{META_SHARD, Refusal};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// The longest time between two steps, and between two looks at who leads.
const STEP_INTERVAL: Duration = Duration::from_millis(100);

/// Holds the coordinator while this node leads the meta shard of a cluster that has to do with regions.
#[derive(Default)]
pub(super) struct Supervisor {
    coordinator: Mutex<Option<Arc<Coordinator>>>,
}

impl Supervisor {
    pub(super) fn coordinator(&self) -> Result<Arc<Coordinator>, Refusal> {
        let running = self.coordinator.lock().clone().filter(|it| !it.stop.is_up());
        running.ok_or_else(|| unavailable("the leader of the meta shard has not read its routes yet"))
    }

    /// Runs until the node stops.
    pub(super) async fn run(&self, region: &Arc<LocalRegion>) {
        spawn_until(&region.stop, founding::ask_regions(Arc::clone(region)));
        spawn_until(&region.stop, start_check::run(Arc::clone(region)));
        spawn_until(&region.stop, time_check::run(Arc::clone(region)));

        let mut changes = region.context().leader_changes.subscribe();
        while !region.stop.is_up() {
            if region.is_involved() && region.router.leads(META_SHARD) {
                match Coordinator::read(region).await {
                    Ok(coordinator) => Box::pin(self.lead(coordinator)).await,
                    Err(refusal) => tracing::debug!(%refusal, "the routes could not be read"),
                }
            }

            let pause = if region.is_involved() { STEP_INTERVAL } else { 10 * STEP_INTERVAL };
            tokio::select! {
                () = region.stop.raised() => {}
                _either = timeout(pause, changes.changed()) => {}
            }
        }
    }

    /// Runs one coordinator until it ends.
    async fn lead(&self, coordinator: Arc<Coordinator>) {
        let region = &coordinator.region;
        let _stop = StopOnDrop(coordinator.stop.clone());
        *self.coordinator.lock() = Some(Arc::clone(&coordinator));

        let mut routes = BTreeMap::new();
        let mut published = 0;
        while !coordinator.stop.is_up() && !region.stop.is_up() && region.router.leads(META_SHARD) {
            while published < region.context().map.now().shards() {
                spawn_until(&coordinator.stop, publish::run(Arc::clone(&coordinator), published));
                published += 1;
            }

            // Before the tasks of routes, so that no feed begins on a copy that must be dropped.
            if coordinator.apply(Event::Tick).await.is_err() {
                break;
            }
            run_tasks(&coordinator, &mut routes);
            founding::free_routed(&coordinator);
            let _either = timeout(STEP_INTERVAL, coordinator.wake.notified()).await;
        }
        *self.coordinator.lock() = None;
    }
}

/// Ends the tasks of removed routes, and starts those of new ones.
fn run_tasks(coordinator: &Arc<Coordinator>, routes: &mut BTreeMap<u64, StopOnDrop>) {
    let ledger = coordinator.committed();
    for (id, _stop) in routes.extract_if(.., |id, _| ledger.entry(*id).is_none()) {
        coordinator.live.lock().remove(&id);
        spawn_until(&coordinator.stop, feed_pull::remove_cursors(Arc::clone(&coordinator.region), id));
        spawn_until(&coordinator.stop, descriptions::remove_policies(Arc::clone(&coordinator.region), id));
    }

    for entry in ledger.entries() {
        let Some(side) = entry.side() else { continue };
        let id = entry.route().id;
        routes.entry(id).or_insert_with(|| {
            let stop = StopOnDrop::default();
            for voter in entry.route().other_voters(side) {
                spawn_until(&stop.0, ballots::run(Arc::clone(coordinator), id, voter.to_owned()));
            }
            spawn_until(&stop.0, descriptions::run(Arc::clone(coordinator), id));
            spawn_until(&stop.0, feed_pull::run(Arc::clone(coordinator), id));
            spawn_until(&stop.0, sweeps::run(Arc::clone(coordinator), id));
            stop
        });
    }
}
