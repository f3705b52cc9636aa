//! Applies committed entries to the records.
//!
//! The pure core decides; this module gives it its input and stores the result. Changes go to the record store's
//! overlay, and a background writer moves them on to the engine; apply waits for it only when the overlay is full. An
//! entry is applied under the lock of the applied state, so that readers see all of it or none. The records that it
//! changes are read before the lock is taken, since they may be only on disk; nothing else changes records in the
//! meantime.
//!
//! A deterministic refusal is a reply. Anything else (bytes that do not decode, an engine that fails) is an error, on
//! which openraft stops this replica rather than let it differ from its peers.

use crate::base::codec;
use crate::base::grant_event::GrantEvent;
use crate::base::routes::RouteCount;
use crate::base::types::{
    Applied, Entry, Payload, Proposal, SnapshotMeta, StoredMembership, Types, log_id, position,
};
use crate::shard::consensus::log_store::LogStore;
use crate::shard::consensus::snapshot::{SnapshotBuilder, SnapshotData};
use crate::shard::consensus::state::{AppliedState, ReplicaState};
use futures_util::{Stream, TryStreamExt};
use hapax_core::split::SplitVerb;
use hapax_core::{Address, Batch, Record, Records, Verb};
use hapax_host::env;
use hapax_store::address_map::AddressMap;
use hapax_store::log::LogPosition;
use hapax_store::records::{AppliedMeta, Change, Look};
use openraft::OptionalSend;
use openraft::storage::{EntryResponder, RaftStateMachine, Snapshot};
use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

/// Interval between checks of a backlogged record store.
const BACKLOG_CHECK_INTERVAL: Duration = Duration::from_millis(5);

/// One group's consensus.
pub type RaftGroup = openraft::Raft<Types, StateMachine>;

/// The state machine of one replica.
pub struct StateMachine {
    shard: Arc<ReplicaState>,
    log: LogStore,
    /// Closes the receiver when openraft's worker has dropped the state machine.
    _in_use: mpsc::Sender<Infallible>,
}

impl StateMachine {
    /// For one replica. The receiver closes when the state machine is no longer in use.
    #[must_use]
    pub fn new(shard: Arc<ReplicaState>, log: LogStore) -> (Self, mpsc::Receiver<Infallible>) {
        let (in_use, released) = mpsc::channel(1);
        (Self { shard, log, _in_use: in_use }, released)
    }

    /// Delays apply while the changes that the engine has not written yet take too much memory.
    async fn wait_for_engine(&self) -> io::Result<()> {
        while self.shard.records.is_backlogged() {
            if self.shard.applied.lock().is_retired {
                return Err(io::Error::other("the replica has stopped"));
            }
            sleep(BACKLOG_CHECK_INTERVAL).await;
        }
        Ok(())
    }

    /// Reads what an entry's commands need.
    fn prepare(&self, proposal: &Proposal) -> io::Result<Prepared> {
        let batch = hapax_store::codec::batch::decode_batch(&proposal.0).map_err(io::Error::other)?;
        let (mut view, mut cold) = (View::default(), Vec::new());
        let of_split =
            SplitVerb::of(&batch).into_iter().flat_map(SplitVerb::rows).map(|(address, _)| address);
        for address in batch.commands.iter().map(|command| &command.address).chain(of_split) {
            match self.shard.records.look(address) {
                Look::Known(found) => view.see(address, found),
                Look::OnDisk => cold.push(address),
            }
        }
        if !cold.is_empty() {
            env::blocking(|| {
                cold.iter().try_for_each(|address| {
                    view.see(address, self.shard.record(address).map_err(io::Error::other)?);
                    Ok::<_, io::Error>(())
                })
            })?;
        }
        Ok(Prepared { batch, view })
    }

    fn apply_entry(&self, entry: &Entry) -> io::Result<Applied> {
        let at = position(&entry.log_id);
        let prepared = match &entry.payload {
            Payload::Normal(proposal) => Some(self.prepare(proposal)?),
            Payload::Blank | Payload::Membership(_) => None,
        };
        let mut applied = self.shard.applied.lock();
        if applied.is_retired {
            return Err(io::Error::other("the replica has stopped"));
        }
        debug_assert!(applied.position.is_none_or(|last| last.index < at.index), "an entry is applied once");
        let mut changes = Vec::new();
        let mut result = Applied::default();
        match prepared {
            Some(prepared) => (result, changes) = self.apply_commands(&mut applied, at, prepared)?,
            None => applied.state.skip_to(at.index),
        }
        if let Payload::Membership(membership) = &entry.payload {
            applied.membership = StoredMembership::new(Some(entry.log_id), membership.clone());
        }
        applied.position = Some(at);
        let digest = applied.state.digest.to_le_bytes();
        applied.digests.note(at.index, digest);
        self.shard.records.apply(changes, meta_of(&applied));
        *self.shard.last_applied.lock() = Some(at);
        Ok(result)
    }

    fn apply_commands(
        &self,
        applied: &mut AppliedState,
        at: LogPosition,
        Prepared { batch, mut view }: Prepared,
    ) -> io::Result<(Applied, Vec<(Address, Change)>)> {
        // No other replica leads in this term, and a replica that is opened again has led in none: so each entry is
        // reported at most once, even if leadership has moved on since it was proposed.
        let is_own = self.shard.led_term.load(Ordering::Relaxed) == at.term;
        let mut facts = Vec::with_capacity(if is_own { batch.commands.len() } else { 0 });
        let mut grants = Vec::with_capacity(facts.capacity());
        let AppliedState { state, format, routes, split, running, .. } = applied;
        let version = routes.table.as_ref().map(|table| table.version);
        let was_open = split.is_open();
        let replies =
            hapax_core::apply_entry(state, routes, split, &batch, at.index, &mut view, |step, table| {
                if is_own {
                    facts.push(self.shard.report(&step));
                    // The other region counts the grants that it has made.
                    if !matches!(step.command.verb, Verb::Region(_)) {
                        let address = &batch.commands[step.at.position as usize].address;
                        let events = running.lapse_before(&step).into_iter().chain(GrantEvent::of(&step));
                        grants.extend(events.map(|event| (address, event)));
                    }
                    if let Some((route, reply)) =
                        table.and_then(|table| hapax_core::regions::gap_reply(&step, table))
                    {
                        self.shard.node_routes.count(route, RouteCount::Gap(reply), 1);
                    }
                    if let Some(route) = table.and_then(|table| table.find(&step.command.address)) {
                        self.shard.node_routes.count_grant(&route.route.prefix, &step);
                    }
                }
            })
            .map_err(|error| io::Error::other(error.to_string()))?;
        if routes.table.as_ref().map(|table| table.version) != version {
            self.shard.show_routes(routes);
        }

        // P9 of splits. Another replica may apply `Open` long afterwards: it hears the time from its leader.
        if is_own && !was_open && split.is_open() {
            self.shard.clock.lock().hold(state.time, self.shard.env.clock.boot_ms());
        }
        *format = batch.commands.iter().map(|command| command.format).fold(*format, u8::max);

        let changes = view.into_changes();
        for (address, change) in &changes {
            running.follow(address, change.after.as_ref(), state.time);
        }
        if !grants.is_empty() {
            self.shard.observer.grants(&grants);
        }
        Ok((Applied { replies, time: state.time, facts, took: Duration::ZERO }, changes))
    }
}

/// The metadata that the record store keeps with the records.
#[must_use]
pub fn meta_of(applied: &AppliedState) -> AppliedMeta {
    AppliedMeta {
        position: applied.position,
        time: applied.state.time,
        digest: applied.state.digest,
        epoch: applied.state.epoch,
        membership: codec::encode_membership(&applied.membership).into(),
        format: applied.format,
        routes: applied.routes.clone(),
        split: applied.split.clone(),
    }
}

/// An entry's commands, and the records at their addresses.
struct Prepared {
    batch: Batch,
    view: View,
}

/// The records as one entry sees them: their state before it, and its own earlier changes.
#[derive(Default)]
struct View(AddressMap<Seen>);

struct Seen {
    record: Option<Arc<Record>>,
    /// The record before the entry, once the entry has changed it.
    replaced: Option<Replaced>,
}

struct Replaced(Option<Arc<Record>>);

impl View {
    fn see(&mut self, address: &Address, record: Option<Arc<Record>>) {
        self.0.insert(address.clone(), Seen { record, replaced: None });
    }

    fn into_changes(self) -> Vec<(Address, Change)> {
        let change = |(address, Seen { record: after, replaced })| {
            replaced.map(|Replaced(before)| (address, Change { before, after }))
        };
        self.0.into_iter().filter_map(change).collect()
    }
}

/// An entry addresses a record that was not read for it. Treating it as absent would make replicas diverge.
#[derive(Debug)]
struct Unread;

impl Records for View {
    type Error = Unread;

    fn get(&mut self, address: &Address) -> Result<Option<Arc<Record>>, Unread> {
        self.0.get(address).map(|seen| seen.record.clone()).ok_or(Unread)
    }

    fn put(&mut self, address: &Address, record: Option<Arc<Record>>) -> Result<(), Unread> {
        let seen = self.0.get_mut(address).ok_or(Unread)?;
        let before = std::mem::replace(&mut seen.record, record);
        seen.replaced.get_or_insert(Replaced(before));
        Ok(())
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(
        &mut self,
    ) -> Result<(Option<openraft::alias::LogIdOf<Types>>, StoredMembership), io::Error> {
        let applied = self.shard.applied.lock();
        Ok((applied.position.map(log_id), applied.membership.clone()))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<Types>, io::Error>> + Unpin + OptionalSend,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            if responder.is_none() && self.shard.lead().is_none() {
                self.shard.appends.wait_for_next(entry.log_id.index).await;
            }
            self.wait_for_engine().await?;
            let entry = self.log.with_commands(entry)?;
            let began = Instant::now();
            let result = self.apply_entry(&entry)?;
            if let Some(responder) = responder {
                responder.send(Applied { took: began.elapsed(), ..result });
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder::new(Arc::clone(&self.shard))
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: SnapshotData,
    ) -> Result<(), io::Error> {
        hapax_host::env::blocking(|| crate::shard::consensus::snapshot::install(&self.shard, meta, snapshot))
    }

    async fn get_current_snapshot(
        &mut self,
    ) -> Result<Option<openraft::alias::SnapshotOf<Types, SnapshotData>>, io::Error> {
        let source = self.shard.records.view().map_err(io::Error::other)?;
        let meta = crate::shard::consensus::snapshot::meta_of(&source)?;
        Ok(meta.last_log_id.is_some().then_some(Snapshot { meta, snapshot: SnapshotData::Source(source) }))
    }
}
