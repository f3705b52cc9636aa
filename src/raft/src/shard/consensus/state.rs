//! State shared by all parts of one replica: its applied state, its clock, and whether it leads.
//!
//! **Lock order**: `applied` before `clock`. Neither is held across an await.

use crate::base::observe::Observer;
use crate::base::read_permits::ShardReadPermits;
use crate::base::routes::{AppliedRoutes, NodeRoutes};
use crate::base::types::StoredMembership;
use crate::log_time::clock_lag_file::ClockLagFile;
use crate::log_time::readings::Readings;
use crate::log_time::stamp::ShardClock;
use crate::shard::consensus::counted_calls::CountedCalls;
use crate::shard::consensus::deferred_apply::Appends;
use crate::shard::consensus::digests::DigestRing;
use crate::shard::consensus::dispute::Dispute;
use crate::shard::consensus::election_gate::ElectionGate;
use crate::shard::consensus::retained_log::RetainedLog;
use crate::shard::consensus::running_claims::RunningClaims;
use hapax_core::facts::Facts;
use hapax_core::prevented::Event;
use hapax_core::regions::{Gap, KnownGaps, Losses, ShardRoutes};
use hapax_core::seen_doubt::GapsOver;
use hapax_core::split::ShardSplit;
use hapax_core::{
    Address, Ahead, Change, ClockLag, Command, ErrorCode, LogTime, Record, Refusal, Reply, ShardState, State,
    Step, Verb, WallTime, protect,
};
use hapax_host::env::Env;
use hapax_host::stop::StopFlag;
use hapax_store::log::LogPosition;
use hapax_store::records::{ShardRecords, StoreError};
use hapax_wire::ids::{NodeId, ReplicaId};
use hapax_wire::map::Map;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

/// The state after the last applied entry.
pub struct AppliedState {
    /// Log time, index and digest.
    pub state: ShardState,
    /// Its routes.
    pub routes: ShardRoutes,
    /// Which addresses it owns.
    pub split: ShardSplit,
    /// The last applied entry.
    pub position: Option<LogPosition>,
    /// The membership as of that entry.
    pub membership: StoredMembership,
    /// The newest command format applied so far.
    pub format: u8,
    /// Set when the replica has stopped. Entries that are still in its apply worker must then not be applied: the
    /// replica that replaces it applies them.
    pub is_retired: bool,
    /// Recent digests, to compare with those of the peers.
    pub digests: DigestRing,
    /// The claims that are running.
    pub running: RunningClaims,
}

/// Leadership of this replica, ready to stamp and propose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lead {
    /// The leader's term.
    pub term: u64,
}

/// The shared state of one replica.
pub struct ReplicaState {
    /// The shard.
    pub shard: u32,
    /// How many data shards the cluster was founded with.
    pub founded_shards: u32,
    /// The id of this replica.
    pub replica: ReplicaId,
    /// Clocks and randomness.
    pub env: Env,
    /// The records, overlay and engine.
    pub records: Arc<ShardRecords>,
    /// The applied state; locked for one entry at a time.
    pub applied: Mutex<AppliedState>,
    /// Log time as this node knows it. It outlives the replica.
    pub clock: Arc<Mutex<ShardClock>>,
    /// Where the lag of that time outlives a reboot.
    pub clock_lags: Arc<ClockLagFile>,
    /// The wall clocks of all nodes.
    pub readings: Arc<Mutex<Readings>>,
    /// Set while this replica leads and may propose.
    pub lead: watch::Sender<Option<Lead>>,
    /// The last term in which this replica has led since it was opened; 0 if it has not.
    pub led_term: AtomicU64,
    /// Whether it takes part in a new election.
    pub elections: Arc<ElectionGate>,
    /// The last applied entry, for readers that must not wait for an apply.
    pub last_applied: Arc<Mutex<Option<LogPosition>>>,
    /// Whether there has been no sign of the leader for too long. Updated regularly, for the router.
    pub is_orphaned: AtomicBool,
    /// Raised when stored data was found damaged: the replica must stop and be rebuilt.
    pub damaged: StopFlag,
    /// Held while a received snapshot is being installed.
    pub installing: tokio::sync::Mutex<()>,
    /// The log that followers need after their snapshots.
    pub retained_log: Arc<RetainedLog>,
    /// Raised when the peers' digests show that this replica is or may be wrong: it must stop.
    pub differs: StopFlag,
    /// Open while it is undecided whether this replica is wrong: it must give no snapshot.
    pub dispute: Arc<Dispute>,
    /// How far the log is appended and synced.
    pub appends: Appends,
    /// The calls whose prevented value was counted recently.
    pub counted: Mutex<CountedCalls>,
    /// Limits this shard's reads from the engine.
    pub disk_reads: ShardReadPermits,
    /// Notified when the records of a replica of this node must be counted for quotas.
    pub uncounted: Arc<Notify>,
    /// The table of the applied state, for readers that do not take its lock.
    pub routes: AppliedRoutes,
    /// When its group was recovered or restored, and the epoch of its tokens since.
    pub seeded: Option<(WallTime, u8)>,
    /// The newest map of this node.
    pub map: watch::Receiver<Arc<Map>>,
    /// The table over all replicas of this node.
    pub node_routes: Arc<NodeRoutes>,
    /// Metrics.
    pub observer: Arc<dyn Observer>,
}

impl ReplicaState {
    /// The lower median of the voters' wall clocks, if a quorum of them is fresh. While the last applied membership is joint,
    /// the lower of both sets' medians.
    #[must_use]
    pub fn median_wall_ms(&self) -> Option<u64> {
        let nodes = |set: &BTreeSet<u64>| set.iter().map(|id| ReplicaId::from_u64(*id).node()).collect();
        let sets: Vec<Vec<NodeId>> =
            self.applied.lock().membership.membership().get_joint_config().iter().map(nodes).collect();
        let (boot_ms, wall_ms) = (self.env.clock.boot_ms(), self.env.clock.wall_ms());
        let readings = self.readings.lock();
        // A set without a median is the minimum.
        sets.iter().map(|set| readings.lower_median(self.replica.node(), wall_ms, set, boot_ms)).min()?
    }

    /// A leader's stamp now; absent until its clock is set. The time of a child that is not open stands still (P9 of splits).
    #[must_use]
    pub fn stamp(&self) -> Option<LogTime> {
        let median = self.median_wall_ms();
        let by_clock = || self.clock.lock().stamp(self.env.clock.boot_ms(), median);
        by_clock().or_else(|| {
            // `Open` starts the clock under this lock, perhaps since the first look.
            let applied = self.applied.lock();
            if applied.split.is_open() { by_clock() } else { Some(applied.state.time) }
        })
    }

    /// How far log time is behind the median wall clock, or without one behind this node's; absent until the clock is set.
    #[must_use]
    pub fn lag(&self) -> Option<ClockLag> {
        self.times().map(|(now, wall)| ClockLag::between(now, wall))
    }

    /// How far it is ahead of that clock.
    #[must_use]
    pub fn ahead(&self) -> Option<Ahead> {
        self.times().map(|(now, wall)| Ahead::between(now, wall))
    }

    /// The same, for moving the deadlines of records that arrive.
    ///
    /// # Errors
    /// `unavailable` while only this node's clock says that it is far: a wrong one would keep them for as long as its error.
    pub fn confirmed_ahead(&self) -> Result<Ahead, Refusal> {
        let median = self.median_wall_ms();
        let ahead = self.times_by(median).map(|(now, wall)| Ahead::between(now, wall)).unwrap_or_default();
        if median.is_none() && ahead.is_far() {
            let why = "the leader's clock is behind log time, and the other nodes have not told theirs";
            return Err(Refusal::definite(ErrorCode::Unavailable, why));
        }
        Ok(ahead)
    }

    /// How far it is ahead of every node's clock that is known, if that is far.
    ///
    /// # Errors
    /// As for [`ReplicaState::confirmed_ahead`].
    pub fn far_ahead(&self) -> Result<Option<Ahead>, Refusal> {
        let ahead = self.confirmed_ahead()?;
        if !ahead.is_far() {
            return Ok(None);
        }
        let now = ahead.wall.after(ahead.ms).as_log_time();
        let nodes: Vec<NodeId> = self.map.borrow().nodes.iter().map(|node| node.id).collect();
        let (boot_ms, wall_ms) = (self.env.clock.boot_ms(), self.env.clock.wall_ms());
        let latest = self.readings.lock().fresh(self.replica.node(), wall_ms, &nodes, boot_ms).max();
        Ok(latest.map(|latest| Ahead::between(now, WallTime(latest))).filter(|ahead| ahead.is_far()))
    }

    fn times(&self) -> Option<(LogTime, WallTime)> {
        self.times_by(self.median_wall_ms())
    }

    fn times_by(&self, median: Option<u64>) -> Option<(LogTime, WallTime)> {
        let wall_ms = median.unwrap_or_else(|| self.env.clock.wall_ms());

        // A copy is stamped: an idle shard slews only with its next stamp, and looking must not make one.
        let mut clock = self.clock.lock().clone();
        Some((clock.stamp(self.env.clock.boot_ms(), Some(wall_ms))?, WallTime(wall_ms)))
    }

    /// Saves the lag for a cold start; may wait for the disk. This node's clock alone does not lower it.
    pub fn note_lag(&self) {
        let least_ms = if self.median_wall_ms().is_some() { 0 } else { self.clock_lags.lag_ms(self.shard) };
        if let Some(lag) = self.lag().filter(|lag| lag.ms >= least_ms) {
            self.clock_lags.note(self.shard, lag.ms);
        }
    }

    /// Saves that a child which is not open may have any lag; may wait for the disk. `Open` gives it that of its parent, and it
    /// answers at once.
    pub fn note_unknown_lag(&self) {
        self.clock_lags.note(self.shard, u64::MAX);
    }

    /// Updates the clock with a time from a leader, and logs when it is the first one. A new leader's lag is saved before any of
    /// its entries is acknowledged.
    pub fn update_clock(&self, take: impl FnOnce(&mut ShardClock)) {
        // P9 of splits.
        let is_unset = self.clock.lock().anchor().is_none();
        if is_unset && !self.applied.lock().split.is_open() {
            return self.note_unknown_lag();
        }

        let (is_first, is_new_leader) = {
            let mut clock = self.clock.lock();
            let (is_first, term) = (clock.anchor().is_none(), clock.term());
            take(&mut clock);
            (is_first && clock.anchor().is_some(), clock.term() != term)
        };
        if is_first || is_new_leader {
            self.note_lag();
        }
        if is_first {
            tracing::info!(shard = self.shard, "the replica knows the log time");
        }
    }

    /// Shows the routes of the applied state to the scheduler and the router. Called under its lock, so before any record
    /// of a later entry is visible.
    pub fn show_routes(&self, routes: &ShardRoutes) {
        if let Some(table) = &routes.table {
            self.routes.offer(table);
            self.node_routes.applied.offer(table);
        }
    }

    /// What its group has lost when it was last recovered or restored, or by a loss that an operator has declared.
    #[must_use]
    pub fn lost(&self) -> Option<Gap> {
        let seeded = self.seeded.map(|(end, epoch)| {
            let applied = self.applied.lock();
            let end = applied.split.get().map_or(end, |split| end.max(split.lost_until));
            Gap::assumed(end, applied.routes.token_after(epoch, 0))
        });
        let declared = self.map.borrow().losses().and_then(Losses::declared);
        seeded.into_iter().chain(declared).reduce(Gap::join)
    }

    /// What a claim on an address must know of gaps; `None` if it can meet none.
    #[must_use]
    pub fn known_gaps(&self, address: &Address) -> Option<KnownGaps> {
        let lost = self.lost().filter(|_| !address.is_reserved());
        let is_in_table = self.routes.table().is_some_and(|table| table.gaps(address).next().is_some());
        if lost.is_none() && !is_in_table {
            return None;
        }

        let wall = WallTime(self.env.clock.wall_ms());
        let known = self.map.borrow().losses().unwrap_or(&Losses::default()).over(address, lost, wall);
        (is_in_table || known.lost.is_some() || !known.floor.is_none()).then_some(known)
    }

    /// That, and the gaps of routes over an address.
    #[must_use]
    pub fn gaps(&self, address: &Address) -> GapsOver {
        let table = self.routes.table();
        let of_routes = table.iter().flat_map(|table| table.gaps(address)).map(|(_, gap)| gap);
        GapsOver { gaps: of_routes.chain(self.lost()).collect(), ahead: self.ahead().unwrap_or_default() }
    }

    /// Notes that this follower received something from its leader.
    pub fn note_leader_contact(&self) {
        self.elections.note_leader_contact(Instant::now());
    }

    /// This replica's leadership, if it leads and may propose.
    #[must_use]
    pub fn lead(&self) -> Option<Lead> {
        *self.lead.borrow()
    }

    /// Whether enough of the quota usage is known. Until then a leader refuses new keys under a quota.
    #[must_use]
    pub fn has_counted(&self) -> bool {
        self.records.with_quotas(|quotas| quotas.is_ready()).unwrap_or(true)
    }

    /// Counts what a command that this replica proposed has done, and returns the facts for its answer. A prevented run is
    /// counted with the answer instead: the call may go on to wait, and be granted after all.
    pub fn report(&self, Step { at, command, found, reply, change }: &Step<'_>) -> Facts {
        if let Change::Put(record) = change
            && let Some(value) = record.value.filter(|_| protect::is_note(command))
        {
            self.observer.protected(&command.address, value);
        }
        log_release(self.shard, *found, command, reply);
        let facts = Facts::of(*found, command, reply, at.time);
        if facts.event == Some(Event::Corrected) {
            log_correction(self.shard, command);
        }
        if let Some(event) = facts.event.filter(|event| event.prevented().is_none()) {
            self.count(&event);
        }
        facts
    }

    /// Counts an event; returns whether it is the first that prevented its logical call from running.
    pub fn count(&self, event: &Event) -> bool {
        let first = event.prevented().is_some_and(|prevented| self.counted.lock().count(prevented));
        self.observer.event(self.shard, event, first);
        first
    }

    /// The stored record of an address. Damage stops the replica.
    ///
    /// # Errors
    /// [`StoreError`].
    pub fn record(&self, address: &Address) -> Result<Option<Arc<Record>>, StoreError> {
        self.records.get(address).inspect_err(|error| {
            tracing::error!(shard = self.shard, %error, "a record could not be read");
            self.note(error);
        })
    }

    /// Stops the replica if an error of the record store means damage.
    pub fn note(&self, error: &StoreError) {
        if error.is_damage() {
            self.damaged.raise();
        }
    }
}

/// Logs a correction on the leader's node, in addition to what the record keeps: replays before and after it differ,
/// which nothing else may cause.
fn log_correction(shard: u32, command: &Command) {
    let Verb::Resolve(resolve) = &command.verb else { return };
    tracing::warn!(
        shard,
        tenant = command.address.tenant(),
        operation = command.address.operation(),
        token = %resolve.token,
        principal = %command.principal,
        reason = resolve.reason.as_str(),
        "the outcome of an earlier resolve was replaced"
    );
}

/// Logs the reason of a release that ends a running claim.
fn log_release(shard: u32, found: Option<&Record>, command: &Command, reply: &Reply) {
    let (Verb::Release(release) | Verb::ReleaseUnknown(release), Reply::Released) = (&command.verb, reply)
    else {
        return;
    };
    let is_running = found.is_some_and(|record| matches!(record.state, State::Claimed(_)));
    let Some(reason) = release.reason.as_ref().filter(|_| is_running) else { return };
    tracing::info!(
        shard,
        tenant = command.address.tenant(),
        operation = command.address.operation(),
        token = %release.token,
        in_doubt = matches!(command.verb, Verb::ReleaseUnknown(_)),
        reason = reason.as_str(),
        "a claim was released"
    );
}
