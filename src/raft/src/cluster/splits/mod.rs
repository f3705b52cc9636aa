//! Drives the splits of the shards that this node leads. `docs/internals/splits.md` has the protocol.
//!
//! Contract: each step is decided from the states of both groups, so a driver can end between any two lines. All that it
//! remembers is how long to hold calls, which only serves progress.

pub mod child;
mod hold;

use super::map_edit::edit_with;
use super::moves::StepError;
use crate::router::Router;
use crate::shard::replica::{Replica, split_step};
use hapax_core::split::{Attempt, Child, Next, Scan, SplitStep, SplitVerb};
use hapax_host::stop::Stopping;
use hapax_wire::map::{MapSplit, SplitChange, SplitStage};
use hapax_wire::peer::SplitAsk;
use hold::Hold;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

/// How often a split without a driver is looked for, and one that waits is tried again.
const SPLIT_CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// How long one step may take.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);
/// The longest rest after a page.
const REST_MAX: Duration = Duration::from_millis(250);
/// A child that lacks at most this many entries is close to its parent.
const CLOSE_ENTRIES_MAX: u64 = 32;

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
    let mut driver = Driver { router: &router, attempt, child: Child::Silent, hold: Hold::default() };
    while let Some(split) = router.context().map.now().split_of(shard).filter(is_running)
        && split.order.attempt == attempt
        && let Some(parent) = router.replicas().of(shard).filter(|_| router.leads(shard))
    {
        let taken = timeout(STEP_TIMEOUT, driver.step(&parent, split)).await;
        if let Err(error) = taken.unwrap_or_else(|late| Err(late.into())) {
            tracing::debug!(shard, %error, "a step of a split is tried again");
            driver.child = Child::Silent;
            sleep(SPLIT_CHECK_INTERVAL).await;
        }
    }
}

struct Driver<'a> {
    router: &'a Arc<Router>,
    attempt: Attempt,
    /// Its last answer.
    child: Child,
    hold: Hold,
}

impl Driver<'_> {
    async fn step(&mut self, parent: &Replica, split: MapSplit) -> Result<(), StepError> {
        let began = Instant::now();
        let step =
            match split_step::next(self.router.context(), parent, split.order, self.child.clone()).await? {
                Next::Propose(verb) => verb.step,
                Next::Wait(_) if matches!(self.child, Child::Silent) => return self.ask_child(None).await,
                Next::Wait(reason) => return Err(format!("it waits for {reason:?}").into()),
                Next::Discard => return self.report(SplitStage::Discarded).await,
                Next::Done => return self.report(SplitStage::Done).await,
            };

        let applied = parent.state().applied.lock().state.index;
        let mut is_page = false;
        match &step {
            SplitStep::Fill(fill) if fill.to.scan != Scan::Ended => is_page = fill.to.scan != fill.from.scan,
            SplitStep::Fill(fill) if fill.to.index + CLOSE_ENTRIES_MAX < applied => {}
            SplitStep::Fill(_) | SplitStep::Seal(_) => {
                self.router.hold(self.attempt, self.hold.until(Instant::now()))
            }
            SplitStep::BeginDrop => parent.queue().wake_waiters(),
            SplitStep::Drop(_) if split.stage == SplitStage::Filling => {
                return self.report(SplitStage::Open).await;
            }
            SplitStep::Drop(_) => is_page = true,
            _ => {}
        }

        let verb = SplitVerb { attempt: self.attempt, step };
        if verb.shard() == self.attempt.parent().shard() {
            split_step::commit(self.router.context(), parent, verb).await?;
        } else {
            self.ask_child(Some(verb.step)).await?;
        }

        // Pages leave half of the time to callers.
        if is_page {
            sleep(began.elapsed().min(REST_MAX)).await;
        }
        Ok(())
    }

    async fn ask_child(&mut self, step: Option<SplitStep>) -> Result<(), StepError> {
        let reply =
            child::ask(self.router, SplitAsk { attempt: self.attempt, step: step.map(Box::new) }).await?;
        self.child = Child::Known { split: reply.split, has_voters: reply.has_voters };
        Ok(())
    }

    async fn report(&self, stage: SplitStage) -> Result<(), StepError> {
        let change = SplitChange::Reached(self.attempt, stage);
        edit_with(self.router, &|map| map.with_split(change), STEP_TIMEOUT).await?;

        let shard = self.attempt.parent().shard();
        tracing::info!(shard, child = self.attempt.child().shard(), ?stage, "a split has reached a stage");
        Ok(())
    }
}
