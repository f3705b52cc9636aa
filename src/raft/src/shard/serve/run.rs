//! The task that serves a shard's calls: it passes events to the scheduler and carries out its actions.
//!
//! Contract: it never waits for the disk, for a quorum or for a connection. Slow work runs in a task of its own and
//! reports its end as an event. When the replica stops, calls in entries are still answered once their outcome is
//! known; all others are refused at once.

use crate::base::routes::NodeRoutes;
use crate::base::types::{CommittedLeader, Proposal, Responder, Types};
use crate::shard::consensus::leadership::Leadership;
use crate::shard::consensus::state::ReplicaState;
use crate::shard::consensus::state_machine::RaftGroup;
use crate::shard::serve::LeaderHints;
use crate::shard::serve::disk_loads::{load_page, load_records};
use crate::shard::serve::outbox::Outbox;
use crate::shard::serve::queue::CallQueue;
use crate::shard::serve::scheduler::decide::Seen;
use crate::shard::serve::scheduler::{Action, AppliedEntry, EntryError, Event, Now, ReplicaView, Scheduler};
use hapax_core::quota::QuotaLimits;
use hapax_core::regions::{Admission, Duty, Gap};
use hapax_core::seen_doubt::GapsOver;
use hapax_core::{Address, Basis, Command, ErrorCode, LeaderHint, LogTime, Record, Refusal, Reply};
use hapax_host::stop::Stopping;
use hapax_store::log::{Log, Purpose};
use hapax_store::records::Look;
use openraft::errors::ClientWriteError;
use openraft::raft::ClientWriteResult;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender};
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

/// Maximum number of events that the scheduler handles in one turn.
const EVENTS_PER_TURN_MAX: usize = 1024;

/// The running replica, as the scheduler sees it.
pub struct LiveReplica {
    /// Its shared state.
    pub shard: Arc<ReplicaState>,
    /// Confirms whether it leads.
    pub leadership: Arc<Leadership>,
    /// The node's log, to check its free space.
    pub log: Log,
    /// The known leaders.
    pub hints: LeaderHints,
    /// The node's view of the routes.
    pub routes: Arc<NodeRoutes>,
}

impl ReplicaView for LiveReplica {
    fn lost(&self) -> Option<Gap> {
        self.shard.lost()
    }

    fn gaps(&self, address: &Address) -> GapsOver {
        self.shard.gaps(address)
    }

    fn look(&self, address: &Address) -> Option<Seen> {
        match self.shard.records.look_at(address) {
            (Look::Known(found), at) => Some(Seen::at(&at, address, found)),
            // P2 of splits: a read that began before the seal also serves the calls that arrive after it.
            (Look::OnDisk, at) => Some(Seen::at(&at, address, None)).filter(|seen| !seen.is_owned),
        }
    }

    fn applied(&self) -> (u64, LogTime) {
        let applied = self.shard.applied.lock();
        (applied.state.index, applied.state.time)
    }

    fn admission(&self, address: &Address, stamp: LogTime) -> Admission {
        let Some(table) = self.shard.routes.table() else { return Admission::All };

        // Rule 20 of the regions: the table may be that of an old copy, and so may the records.
        let unchecked = &self.routes.unchecked;
        if !unchecked.is_empty()
            && let Some(it) = table.find(address).filter(|it| matches!(it.duty, Duty::Home(_)))
            && unchecked.contains(it.route.id)
        {
            let text =
                format!("route {}: this region has started, and asks the others first", it.route.prefix);
            return Admission::Nothing(Refusal::definite(ErrorCode::Unavailable, text));
        }
        table.admission(address, self.routes.confirmed.time_of_horizons(stamp, &self.shard.env))
    }

    fn must_apply(&self, command: &Command) -> bool {
        // An import may end a claim from before a declared loss.
        let is_import = matches!(command.verb, hapax_core::command::Verb::Import(_));
        (is_import && !self.shard.applied.lock().routes.lift.declared.is_none())
            || self.shard.routes.table().is_some_and(|table| table.must_apply(command))
    }

    fn refuse_by_quota(
        &self,
        command: &Command,
        found: Option<&Record>,
        quota: QuotaLimits,
        pending: u64,
    ) -> Option<Reply> {
        let stamp = self.shard.stamp().unwrap_or_default();
        let shares = self.shard.applied.lock().split.quota_shares(self.shard.founded_shards);
        self.shard
            .records
            .with_quotas(|quotas| quotas.refuse(command, found, quota, shares, pending, stamp))?
    }

    fn check_room(&self, purpose: Purpose) -> Result<(), Refusal> {
        if let Err(error) = self.log.check_room(purpose) {
            return Err(Refusal::definite(ErrorCode::Unavailable, error.to_string()));
        }
        if !self.shard.records.has_room(purpose) {
            return Err(Refusal::definite(ErrorCode::Overloaded, "the record store cannot keep up"));
        }
        Ok(())
    }

    fn has_own_vote(&self, term: u64) -> bool {
        self.leadership.follows(self.shard.replica.as_u64(), term)
    }

    fn leader_hint(&self) -> Option<LeaderHint> {
        (self.hints)(self.shard.shard)
    }

    fn instant_of(&self, time: LogTime) -> Option<Instant> {
        let now = self.shard.clock.lock().at_rate_one(self.shard.env.clock.boot_ms())?;
        Some(Instant::now() + Duration::from_millis(time.left_at(now)))
    }
}

impl LiveReplica {
    fn now(&self) -> Now<'_> {
        let leads = self.shard.lead().and_then(|lead| Some((lead.term, self.shard.stamp()?)));
        Now { at: Instant::now(), leads, replica: self }
    }
}

/// The task that serves one shard.
pub struct Server {
    /// The replica.
    pub replica: LiveReplica,
    /// Its consensus.
    pub raft: RaftGroup,
    /// Decides what happens to each call.
    pub scheduler: Scheduler,
    /// The queue that calls come from.
    pub queue: CallQueue,
    /// Receives the ends of loads, rounds and entries.
    pub events: UnboundedSender<Event>,
    /// Changes when a wait of the node's group commit ends.
    pub waves: watch::Sender<()>,
}

impl Server {
    /// Runs until `stop`.
    pub async fn run(mut self, mut events: UnboundedReceiver<Event>, mut stop: Stopping) {
        let mut lead = self.replica.shard.lead.subscribe();
        let mut waves = self.waves.subscribe();
        let mut batch = Vec::new();
        let mut wake = None;
        let mut sleep = std::pin::pin!(sleep_until(Instant::now()));
        loop {
            tokio::select! {
                biased;
                () = stop.wait() => break,
                _ = events.recv_many(&mut batch, EVENTS_PER_TURN_MAX) => {
                    // Events that other tasks have ready by now can share the entry.
                    tokio::task::yield_now().await;
                    while batch.len() < EVENTS_PER_TURN_MAX && let Ok(event) = events.try_recv() {
                        batch.push(event);
                    }
                }
                changed = lead.changed() => if changed.is_err() { break },
                _ = waves.changed(), if self.scheduler.is_delayed() => {}
                () = &mut sleep, if wake.is_some() => {}
            }
            waves.mark_unchanged();
            wake = self.turn(&mut batch).await;
            if let Some(at) = wake.filter(|at| *at != sleep.deadline() || sleep.is_elapsed()) {
                sleep.as_mut().reset(at);
            }
        }
        let refused = self.scheduler.close();
        self.carry_out(refused).await;
        hapax_host::task::spawn(self.finish(events));
    }

    /// Answers the calls that are in entries, and refuses those that still arrive.
    async fn finish(mut self, mut events: UnboundedReceiver<Event>) {
        let mut batch = Vec::new();
        while let wake = self.turn(&mut batch).await
            && !self.scheduler.is_idle()
        {
            let wake = wake.unwrap_or_else(|| Instant::now() + Duration::from_secs(1));
            tokio::select! {
                _ = events.recv_many(&mut batch, EVENTS_PER_TURN_MAX) => {}
                () = sleep_until(wake) => {}
            }
        }
        events.close();
        while let Some(event) = events.recv().await {
            batch.push(event);
        }
        self.turn(&mut batch).await;
    }

    /// Lets the scheduler decide and carries out its actions; returns when it wants to run again.
    async fn turn(&mut self, batch: &mut Vec<Event>) -> Option<Instant> {
        let (actions, wake) = self.decide(batch);
        self.carry_out(actions).await;
        wake
    }

    fn decide(&mut self, batch: &mut Vec<Event>) -> (Vec<Action>, Option<Instant>) {
        let arrived = |event: &Event| if let Event::Arrived(calls) = event { calls.len() } else { 0 };
        let arrived: usize = batch.iter().map(arrived).sum();
        let now = self.replica.now();
        let actions = self.scheduler.handle(batch.drain(..), &now);
        let wake = self.scheduler.next_wake(&now);
        let (queued, for_holder) = self.scheduler.load();
        let load = self.queue.load();
        load.queued.store(queued, Ordering::Relaxed);
        load.for_holder.store(for_holder, Ordering::Relaxed);
        load.arriving.fetch_sub(arrived, Ordering::Relaxed);
        (actions, wake)
    }

    /// Carries out actions. Proposals are sent first and replicated while the answers are delivered.
    async fn carry_out(&self, actions: Vec<Action>) {
        let shard = &self.replica.shard;
        let mut outbox = Outbox::new(shard.shard, &*shard.observer);
        let mut records = Vec::new();
        for action in actions {
            match action {
                Action::Answer(call, answer, facts) => {
                    // Apply has counted what happened there, whether or not its caller still waits.
                    let is_read = answer.witness.is_some_and(|witness| witness.basis == Basis::Read);
                    let event = facts.event.filter(|event| is_read || event.prevented().is_some());
                    let stopped_duplicate = event.is_some_and(|event| shard.count(&event));
                    outbox.answer(call, answer, facts, stopped_duplicate);
                }
                Action::Propose { entry, term, proposal, commands } => {
                    shard.observer.proposed(shard.shard, commands);
                    self.propose(entry, term, proposal).await;
                }
                Action::WakeShards => self.waves.send_replace(()),
                Action::ConfirmLeadership(round, term) => self.confirm_leadership(round, term),
                Action::LoadRecord(id, address, deadline) => records.push((id, address, deadline)),
                Action::LoadPage(id, ask, deadline) => load_page(shard, (id, deadline), ask, &self.events),
            }
        }
        load_records(shard, records, &self.events);
    }

    async fn propose(&self, entry: u64, term: u64, proposal: Proposal) {
        let events = self.events.clone();
        let responder = Responder::new(move |result: Option<ClientWriteResult<Types>>| {
            let result = match result {
                Some(Ok(done)) => Ok(AppliedEntry { index: done.log_id.index, applied: done.data }),
                Some(Err(ClientWriteError::ForwardToLeader(_))) => Err(EntryError::NotTaken),
                Some(Err(_)) | None => Err(EntryError::Unknown),
            };
            let _stopped = events.send(Event::EntryEnded(entry, result));
        });
        let leader = CommittedLeader::new(term);
        // If the consensus has stopped, it drops the responder, which reports that.
        let _reported = self.raft.write(proposal).responder(responder).with_leader(leader).await;
    }

    fn confirm_leadership(&self, round: u64, term: u64) {
        let (leadership, events) = (Arc::clone(&self.replica.leadership), self.events.clone());
        hapax_host::task::spawn(async move {
            let result = leadership.confirm(term).await;
            let _stopped = events.send(Event::RoundEnded(round, result));
        });
    }
}
