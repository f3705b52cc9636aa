//! Takes the steps of one attempt, on the leader of its parent.
//!
//! Contract: each step is decided from the states of both groups, so a driver can end between any two lines. What it remembers
//! only serves progress: how long to pause calls, and since when it has waited.

use super::estimate::Estimate;
use super::pause::Pause;
use super::{child, conditions, records};
use hapax_core::WallTime;
use hapax_core::split::{Attempt, Child, Next, Order, Scan, SplitStep, SplitVerb, WaitsFor};
use hapax_raft::map_edit::edit_with;
use hapax_raft::router::Router;
use hapax_raft::shard::replica::{Replica, split_step};
use hapax_wire::map::{Map, MapSplit, Row, SplitChange, SplitStage};
use hapax_wire::peer::SplitReply;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// How long one step may take.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);
/// The longest rest after a page.
const REST_MAX: Duration = Duration::from_millis(250);
/// A child that lacks at most this many entries is close to its parent.
const CLOSE_ENTRIES_MAX: u64 = 32;
/// How long a child may be silent before anything is copied. Afterwards it has the time of a lost node.
const EMPTY_CHILD_TIMEOUT: Duration = Duration::from_secs(10);
/// What each replica id that earlier children have used adds to that, so that failing attempts do not use them all up.
const USED_ID_BACKOFF: Duration = Duration::from_millis(20);
/// How long the leftovers are kept for the feeds of other regions.
const FORK_TIMEOUT: Duration = Duration::from_secs(600);

/// Why a step was not taken, as the rest of "it waits for".
type Waits = String;

pub(super) struct Driver {
    router: Arc<Router>,
    attempt: Attempt,
    /// The child's last answer, unless it must be asked again.
    child: Option<SplitReply>,
    /// Its records in the last answer of all.
    child_records: u64,
    silent_since: Option<Instant>,
    unforked_since: Option<Instant>,
    pause: Pause,
    estimate: Estimate,
}

impl Driver {
    pub(super) fn new(router: Arc<Router>, attempt: Attempt) -> Self {
        Self {
            router,
            attempt,
            child: None,
            child_records: 0,
            silent_since: None,
            unforked_since: None,
            pause: Pause::default(),
            estimate: Estimate::default(),
        }
    }

    /// Takes one step, and shows the progress. Returns whether the next one may follow at once.
    pub(super) async fn advance(&mut self, parent: &Replica, split: MapSplit) -> bool {
        let taken = timeout(STEP_TIMEOUT, self.step(parent, split)).await;
        let waits_for = taken.unwrap_or_else(|_| Err("a step that has timed out".to_owned())).err();
        let shard = self.attempt.parent().shard();
        if let Some(reason) = &waits_for {
            tracing::debug!(shard, reason, "a split waits");
            self.child = None;
        }

        let own = parent.state().applied.lock().split.clone();
        let phase = own.get().filter(|it| it.attempt == self.attempt.number()).map(|it| &it.phase);
        let mut progress = self.estimate.next(phase, records(parent), self.child_records, Instant::now());
        let is_taken = waits_for.is_none();
        progress.waits_for = waits_for;
        self.router.context().splits.lock().running.insert(shard, progress);
        is_taken
    }

    async fn step(&mut self, parent: &Replica, split: MapSplit) -> Result<(), Waits> {
        let map = self.router.context().map.now();
        let order =
            Order { is_wanted: split.order.is_wanted && !self.is_child_lost(&map, parent), ..split.order };

        // Its silence is no reason to wait: a cancellation needs no child.
        let silence = if self.child.is_none() { self.ask_child(None).await.err() } else { None };
        let known = |it: &SplitReply| Child::Known { split: it.split.clone(), has_voters: it.has_voters };
        let child = self.child.as_ref().map_or(Child::Silent, known);
        let began = Instant::now();
        let next = split_step::next(self.router.context(), parent, order, child).await;
        let reading = began.elapsed();
        let step = match next.map_err(|error| format!("its shard: {error}"))? {
            Next::Propose(verb) => verb.step,
            Next::Wait(reason) => return Err(silence.unwrap_or_else(|| text_of(reason).to_owned())),
            Next::Discard => return self.report(parent, SplitStage::Discarded).await,
            Next::Done => return self.report(parent, SplitStage::Done).await,
        };

        let applied = parent.state().applied.lock().state.index;
        let mut is_page = false;
        match &step {
            SplitStep::Begin => conditions::before_begin(self.router.context(), parent, self.attempt).await?,
            SplitStep::Fill(fill) if fill.to.scan != Scan::Ended => is_page = fill.to.scan != fill.from.scan,
            SplitStep::Fill(fill) if fill.to.is_refill() || fill.to.index + CLOSE_ENTRIES_MAX < applied => {}
            SplitStep::Fill(_) | SplitStep::Seal(_) => {
                self.router.pause(self.attempt, self.pause.until(Instant::now()))
            }
            // P14: the order must be from a map that knows of the child's last recovery.
            SplitStep::Resume(until) if !self.is_child_as_in_map(*until) => {
                return Err(text_of(WaitsFor::Order).to_owned());
            }
            SplitStep::BeginDrop => parent.queue().wake_waiters(),
            SplitStep::Drop(_) if split.stage == SplitStage::Filling => {
                return self.report(parent, SplitStage::Open).await;
            }
            // P11: a recovered child begins as one replica.
            SplitStep::Drop(_) if self.child.as_ref().is_none_or(|it| !it.has_voters) => {
                return Err(text_of(WaitsFor::Voters).to_owned());
            }
            SplitStep::Drop(_) => {
                self.wait_for_feeds(parent)?;
                is_page = true;
            }
            _ => {}
        }
        self.commit(parent, step).await?;

        // A page also leaves time to callers while it waits for its commit.
        if is_page {
            sleep(reading.min(REST_MAX)).await;
        }
        Ok(())
    }

    async fn commit(&mut self, parent: &Replica, step: SplitStep) -> Result<(), Waits> {
        let verb = SplitVerb { attempt: self.attempt, step };
        let rows = verb.rows().count() as u64;
        if verb.shard() == self.attempt.parent().shard() {
            // P11: each page waits for a new answer of the child, so that a lost one finds the rest of the leftovers.
            if matches!(verb.step, SplitStep::Drop(_)) {
                self.child = None;
            }
            let committed = split_step::commit(self.router.context(), parent, verb).await;
            committed.map_err(|error| format!("its shard: {error}"))?;
            self.router.context().splits.lock().dropped += rows;
            return Ok(());
        }

        let paused_since = self.pause.began().filter(|_| matches!(verb.step, SplitStep::Open(_)));
        self.ask_child(Some(verb.step)).await?;
        let mut figures = self.router.context().splits.lock();
        figures.copied += rows;
        figures.pause_max = figures.pause_max.max(paused_since.map(|at| at.elapsed()).unwrap_or_default());
        Ok(())
    }

    async fn ask_child(&mut self, step: Option<SplitStep>) -> Result<(), Waits> {
        self.silent_since.get_or_insert_with(Instant::now);
        let reply = child::ask(&self.router, self.attempt, step).await;
        let reply = reply.map_err(|refusal| format!("the new shard: {}", refusal.text))?;
        self.silent_since = None;
        self.child_records = reply.records;
        self.child = Some(reply);
        Ok(())
    }

    /// Whether the map names the group that has last answered, and this time as that of its seed.
    fn is_child_as_in_map(&self, seeded: WallTime) -> bool {
        let map = self.router.context().map.now();
        let seed = map.row(self.attempt.child().shard()).and_then(|row| row.lineage.seed);
        seed.zip(self.child.as_ref())
            .is_some_and(|(seed, child)| seed.at == seeded && seed.epoch >= child.epoch)
    }

    /// Whether the attempt should make way for one with another child. After the seal that changes nothing.
    fn is_child_lost(&self, map: &Map, parent: &Replica) -> bool {
        let has_begun = parent.state().applied.lock().split.log_needed_after().is_some();
        let used_ids = map.row(self.attempt.child().shard()).map_or(0, |row| row.next);
        let patience = if has_begun {
            Duration::from_millis(map.settings.lost_after_ms)
        } else {
            EMPTY_CHILD_TIMEOUT + USED_ID_BACKOFF * used_ids.into()
        };
        self.silent_since.is_some_and(|since| since.elapsed() >= patience)
    }

    fn wait_for_feeds(&mut self, parent: &Replica) -> Result<(), Waits> {
        match conditions::unforked_feed(parent) {
            Some(whose) if self.unforked_since.get_or_insert_with(Instant::now).elapsed() < FORK_TIMEOUT => {
                Err(format!("the feed of {whose}"))
            }
            _ => Ok(()),
        }
    }

    async fn report(&self, parent: &Replica, stage: SplitStage) -> Result<(), Waits> {
        let shard = self.attempt.parent().shard();
        let child = self.attempt.child().shard();
        let parent_epoch = parent.state().applied.lock().state.epoch;
        let child_epoch = self.child.as_ref().map(|it| it.epoch);

        // P14: a seed takes its state from the stage, so what was found of an earlier group must not change that.
        let is_current = |map: &Map| {
            let epoch = |shard| map.row(shard).map(Row::epoch);
            epoch(shard) <= Some(parent_epoch)
                && (stage == SplitStage::Discarded || epoch(child) <= child_epoch)
        };
        let change = SplitChange::Reached(self.attempt, stage);
        let next = |map: &Map| if is_current(map) { map.with_split(change) } else { Ok(None) };
        let map = edit_with(&self.router, &next, STEP_TIMEOUT)
            .await
            .map_err(|error| format!("the map: {error}"))?;
        if map.split_of(shard).is_some_and(|it| it.order.attempt == self.attempt && it.stage < stage) {
            return Err("the recovery of a shard".to_owned());
        }

        tracing::info!(shard, child, ?stage, "a split has reached a stage");
        Ok(())
    }
}

fn text_of(reason: WaitsFor) -> &'static str {
    match reason {
        WaitsFor::Order => "a newer map",
        WaitsFor::Child => "the new shard",
        WaitsFor::Voters => "the replicas of the new shard",
        WaitsFor::Apply => "its leader to apply the log",
    }
}
