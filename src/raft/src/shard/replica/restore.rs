//! Writes a seed: the first replica of a new group, made from a backup or from what is left of an old group.
//!
//! Contract:
//! - Its tokens are above all that the old group can have granted: it has the next epoch. Its log begins at an index that
//!   follows the clock, so two seeds from the same backup do not repeat each other's tokens either.
//! - A claim that runs in the saved records may have been completed since. It gets the no-return mark, so that it ends in
//!   doubt instead of running again.
//! - The source is only read. The vote is saved last: a seed without one has never run, and is written again.

use crate::base::codec;
use crate::base::types::{Membership, Payload, Proposal, StoredMembership, Vote, log_id};
use hapax_core::regions::{RegionVerb, RouteTable};
use hapax_core::split::{Attempt, Place, ShardSplit, Slice, SplitVerb};
use hapax_core::{
    Address, ClockLag, LogTime, Record, Records as _, ShardState, State, Token, Verb, WallTime,
};
use hapax_host::env::blocking;
use hapax_store::codec::batch::decode_batch;
use hapax_store::log::{GroupId, GroupLog, Log, LogEntry, LogError, LogPosition, Purpose};
use hapax_store::records::{
    AppliedMeta, Counting, PageSize, RecordStore, ShardRecords, SnapshotSink, StoreError,
};
use hapax_wire::client::archive::{Row, ShardSummary};
use hapax_wire::map::{Map, Seed};
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

/// No shard makes this many entries a millisecond for long.
const ENTRIES_PER_MS: u64 = 4;
/// Indexes that a seed must have left: eight years at that rate.
const INDEXES_LEFT: u64 = 1 << 40;
/// Bytes of the old log that are applied between two flushes.
const READ_BYTES: usize = 4 << 20;
/// The records whose deadlines are moved between two flushes.
const MOVED: PageSize = PageSize { rows: 16_384, bytes: READ_BYTES };

/// The reason why a seed was not written.
#[derive(Debug, thiserror::Error)]
pub enum SeedError {
    /// The log failed.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The records cannot be read or written.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The source cannot be read.
    #[error(transparent)]
    Source(#[from] io::Error),
    /// The time of the seed leaves no room for tokens.
    #[error("the clock is far in the future: the shard's token space would be exhausted")]
    Clock,
}

/// A seed that is being written.
pub struct SeedWriter {
    seed: Seed,
    log: GroupLog,
    records: Arc<ShardRecords>,
    /// The addresses that may have a running claim.
    claimed: BTreeSet<Address>,
}

impl SeedWriter {
    /// Begins a seed without records; `None` if it is complete already.
    ///
    /// # Errors
    /// [`SeedError`].
    pub fn begin(log: &Log, store: &RecordStore, shard: u32, seed: Seed) -> Result<Option<Self>, SeedError> {
        let log = log.group(GroupId { shard, replica: seed.replica.as_u64() });
        if log.state()?.vote.is_some() {
            return Ok(None);
        }
        let records = store.shard_from(log.id(), None)?;
        Ok(Some(Self { seed, log, records, claimed: BTreeSet::new() }))
    }

    /// Replaces its records with those of a snapshot.
    ///
    /// # Errors
    /// [`SeedError`].
    pub async fn copy<C: AsRef<[u8]>, E: Into<SeedError>>(
        &mut self,
        chunks: impl Iterator<Item = Result<C, E>>,
    ) -> Result<(), SeedError> {
        self.install(self.records.install()?, chunks).await
    }

    /// The same with only those of a slice, from a snapshot of the shard `source`.
    ///
    /// # Errors
    /// [`SeedError`].
    pub async fn copy_part<C: AsRef<[u8]>, E: Into<SeedError>>(
        &mut self,
        source: u32,
        slice: Slice,
        chunks: impl Iterator<Item = Result<C, E>>,
    ) -> Result<(), SeedError> {
        let mut sink = self.records.install()?;
        sink.take_part(source, slice);
        self.install(sink, chunks).await
    }

    /// Sets which addresses it owns.
    pub fn set_split(&mut self, split: ShardSplit) {
        let meta = self.records.applied();
        if split != meta.split {
            let format = meta.format.max(hapax_core::split::FORMAT);
            self.records.begin().commit(AppliedMeta { split, format, ..meta });
        }
    }

    async fn install<C: AsRef<[u8]>, E: Into<SeedError>>(
        &mut self,
        mut sink: SnapshotSink,
        mut chunks: impl Iterator<Item = Result<C, E>>,
    ) -> Result<(), SeedError> {
        while let Some(chunk) = blocking(|| chunks.next()).transpose().map_err(Into::into)? {
            let note = |address: &Address, record: &Record| {
                if matches!(record.state, State::Claimed(_)) {
                    self.claimed.insert(address.clone());
                }
            };
            blocking(|| sink.write_with(chunk.as_ref(), note))?;
            // A node that is stopped does not wait for the whole shard.
            tokio::task::yield_now().await;
        }
        blocking(|| sink.finish())?;
        Ok(())
    }

    /// Stores changes that are newer than its records.
    ///
    /// # Errors
    /// [`SeedError`].
    pub async fn change(&mut self, rows: Vec<Row>) -> Result<(), SeedError> {
        for (address, record) in &rows {
            if record.as_ref().is_some_and(|record| matches!(record.state, State::Claimed(_))) {
                self.claimed.insert(address.clone());
            } else {
                self.claimed.remove(address);
            }
        }
        blocking(|| self.records.overwrite(rows))?;
        if !self.records.has_room(Purpose::Begin) {
            self.records.flush().await?;
        }
        Ok(())
    }

    /// Takes what the shard had beside its records after those changes.
    pub fn summarise(&mut self, summary: &ShardSummary) {
        let meta = self.records.applied();
        let (time, format) = (meta.time.max(summary.time), meta.format.max(summary.format));
        self.records.begin().commit(AppliedMeta { time, format, routes: summary.routes.clone(), ..meta });
    }

    /// Moves the deadlines of all records to the wall clock, from a log time that was held.
    ///
    /// # Errors
    /// [`SeedError`].
    pub async fn undo_lag(&mut self, lag: ClockLag) -> Result<(), SeedError> {
        let mut after = None;
        loop {
            after = blocking(|| self.move_page(after.as_deref(), lag))?;
            self.records.flush().await?;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    /// Returns where the next page begins.
    fn move_page(&self, after: Option<&[u8]>, lag: ClockLag) -> Result<Option<Vec<u8>>, StoreError> {
        let (page, meta) = self.records.scan_page(&[Vec::new()], after, MOVED)?;
        let mut changes = self.records.begin();
        for (address, record) in page.rows {
            let moved = record.retained(meta.time).map(|it| it.into_owned().by_wall_clock(lag));
            if let Some(moved) = moved.filter(|it| *it != *record) {
                changes.put(&address, Some(Arc::new(moved)))?;
            }
        }
        changes.commit(meta);
        Ok(page.next)
    }

    /// Applies the entries of an old log that follow the records, whether they are known to be committed or not: the lost
    /// leader may have acknowledged them.
    ///
    /// # Errors
    /// [`SeedError`].
    pub async fn replay(&mut self, old: &GroupLog) -> Result<(), SeedError> {
        let end = old.state()?.last.map_or(0, |last| last.index + 1);
        loop {
            let applied = self.records.applied().position;
            let next = applied.map_or(0, |applied| applied.index + 1);
            let entries = if next < end { blocking(|| old.read(next, end, READ_BYTES))? } else { Vec::new() };
            // Entries of an earlier term than the records were replaced by a later leader.
            if entries.first().is_none_or(|first| Some(first.position()) < applied) {
                return Ok(());
            }
            blocking(|| entries.iter().try_for_each(|entry| self.apply(entry)))?;
            self.records.flush().await?;
        }
    }

    fn apply(&mut self, entry: &LogEntry) -> io::Result<()> {
        let (mut meta, mut changes) = (self.records.applied(), self.records.begin());
        if let Payload::Normal(proposal) = codec::decode_payload(&entry.payload)? {
            let batch = decode_batch(&proposal.0).map_err(io::Error::other)?;
            // In the old epoch: holders have the tokens that the old group made of these entries.
            let mut state = ShardState {
                time: meta.time,
                digest: meta.digest,
                ..ShardState::new(self.log.id().shard, meta.epoch)
            };
            hapax_core::apply_entry(
                &mut state,
                &mut meta.routes,
                &mut meta.split,
                &batch,
                entry.index,
                &mut changes,
                |_, _| (),
            )
            .map_err(|error| io::Error::other(error.to_string()))?;
            (meta.time, meta.digest) = (state.time, state.digest);
            for (address, record) in SplitVerb::of(&batch).into_iter().flat_map(SplitVerb::rows) {
                if record.is_some_and(|record| matches!(record.state, State::Claimed(_))) {
                    self.claimed.insert(address.clone());
                }
            }
            for command in batch.commands {
                meta.format = meta.format.max(command.format);
                if matches!(command.verb, Verb::Claim(_) | Verb::Region(RegionVerb::Merge(_))) {
                    self.claimed.insert(command.address);
                }
            }
        }
        changes.commit(AppliedMeta { position: Some(entry.position()), ..meta });
        Ok(())
    }

    /// Makes it a group of its own, durably. Its first entry advances log time to `time`, if there is one. Returns the number
    /// of running claims.
    ///
    /// # Errors
    /// [`SeedError`].
    pub async fn finish(self, time: Option<LogTime>) -> Result<usize, SeedError> {
        let (meta, me) = (self.records.applied(), self.seed.replica.as_u64());
        let start = start_of(meta.position, self.seed.at)?;
        let running = blocking(|| self.rebase(start))?;
        self.records.flush().await?;
        // An earlier attempt may have left its first entry.
        self.log.truncate_after(None).await?;
        self.log.purge_to(start).await?;
        // A cold start needs a stamped entry in the log.
        let tick = Payload::Normal(Proposal::tick(meta.time.max(time.unwrap_or_default())));
        let first =
            LogEntry { term: start.term, index: start.index + 1, payload: codec::encode_payload(&tick) };
        self.log.append_into_reserve(vec![first], Box::new(drop)).await?;
        self.log.save_vote(codec::encode_vote(&Vote::new(start.term, me))).await?;
        Ok(running)
    }

    /// Moves the records to their new position, epoch and membership, and marks the running claims.
    fn rebase(&self, start: LogPosition) -> Result<usize, StoreError> {
        let (meta, mut changes, mut running) = (self.records.applied(), self.records.begin(), 0);
        for address in &self.claimed {
            let found = changes.get(address)?;
            let Some(mut record) = found.as_deref().and_then(|record| record.settle(meta.time)) else {
                continue;
            };
            if let State::Claimed(claimed) = &mut record.to_mut().state {
                claimed.marked = true;
                running += 1;
                changes.put(address, Some(Arc::new(record.into_owned())))?;
            }
        }
        let me = self.seed.replica.as_u64();
        let alone = Membership::new_with_defaults(vec![BTreeSet::from([me])], [me]);
        let membership = codec::encode_membership(&StoredMembership::new(Some(log_id(start)), alone)).into();
        let epoch = self.seed.epoch.max(meta.epoch);
        changes.commit(AppliedMeta { position: Some(start), epoch, membership, ..meta });
        Ok(running)
    }
}

/// The position after which the log of a seed begins.
fn start_of(last: Option<LogPosition>, at: WallTime) -> Result<LogPosition, SeedError> {
    let last = last.unwrap_or(LogPosition { term: 1, index: 0 });
    let index = last.index.saturating_add(1).max(at.0.saturating_mul(ENTRIES_PER_MS));
    if index > Token::INDEX_MAX - INDEXES_LEFT {
        return Err(SeedError::Clock);
    }
    Ok(LogPosition { term: last.term, index })
}

/// The records of an old replica that a seed can be made from, and its log unless that is damaged.
///
/// # Errors
/// [`SeedError`] if the node does not have them, or they are damaged.
pub fn source(
    log: &Log,
    store: &RecordStore,
    id: GroupId,
) -> Result<(Arc<ShardRecords>, Option<GroupLog>), SeedError> {
    // Opening records that are not there would create empty ones.
    if !store.replicas().contains(&id) {
        return Err(io::Error::other("the node has no records of the old replica").into());
    }
    let log = log.group(id);
    match store.needed(&log) {
        Ok(needed) => Ok((store.shard_from(id, needed)?, Some(log))),
        Err(LogError::Quarantined { .. }) => Ok((store.shard_from(id, None)?, None)),
        Err(error) => Err(error.into()),
    }
}

/// Writes the empty seed of a split's child, unless it is complete already.
///
/// # Errors
/// [`SeedError`].
pub async fn begin_child(
    log: &Log,
    store: &RecordStore,
    attempt: Attempt,
    seed: Seed,
    counting: Counting,
) -> Result<(), SeedError> {
    let Some(mut writer) = SeedWriter::begin(log, store, attempt.child().shard(), seed)? else {
        return Ok(());
    };
    writer.records.count_quotas(counting);
    writer.set_split(ShardSplit::of_new_child(attempt));
    writer.finish(None).await.map(drop)
}

/// Gives a parent of which nothing is left the records that its unopened child has on this node. That child will be abandoned.
async fn take_back(writer: &mut SeedWriter, store: &RecordStore, attempt: Attempt) -> Result<(), SeedError> {
    let child = attempt.child();
    let mut copies = Vec::new();
    for id in store.replicas().into_iter().filter(|id| id.shard == child.shard()) {
        let records = store.shard_from(id, None)?;
        let split = records.applied().split;
        if !split.is_open() && split.get().is_some_and(|it| it.attempt == attempt.number()) {
            copies.push(records);
        }
    }
    let Some(newest) = copies.iter().max_by_key(|it| it.applied().position) else { return Ok(()) };

    newest.flush().await?;
    writer.copy_part(child.shard(), child, newest.view()?.chunks()).await?;

    // The child may have been recovered more often than its parent.
    let meta = AppliedMeta { epoch: writer.seed.epoch, ..writer.records.applied() };
    writer.records.begin().commit(meta);
    Ok(())
}

/// Writes the seed of a recovery, unless it is complete already. Its source must be stopped. If its shard may have
/// routes, it serves nothing until it has got them again: its source may lack the newest.
///
/// # Errors
/// [`SeedError`].
pub async fn recover(
    log: &Log,
    store: &RecordStore,
    map: &Map,
    shard: u32,
    seed: Seed,
    may_have_routes: bool,
    counting: Counting,
) -> Result<(), SeedError> {
    let Some(mut writer) = SeedWriter::begin(log, store, shard, seed)? else { return Ok(()) };
    tracing::warn!(shard, replica = %seed.replica, "recovering the shard: writing its first replica");
    writer.records.count_quotas(counting);
    if let Some(from) = seed.from {
        let (records, old) = source(log, store, GroupId { shard, replica: from.as_u64() })?;
        records.flush().await?;
        writer.copy(records.view()?.chunks()).await?;
        if let Some(old) = old {
            writer.replay(&old).await?;
        }
    }

    // P14 of splits.
    let place = map.place(shard);
    if let (None, Place::Giving(attempt)) = (seed.from, place) {
        match take_back(&mut writer, store, attempt).await {
            Err(SeedError::Store(error)) if error.is_damage() => {
                tracing::warn!(shard, %error, "the new shard's copy is damaged, and is not used");
            }
            taken => taken?,
        }
    }
    let survivor = if seed.from.is_some() { writer.records.applied().split } else { ShardSplit::default() };
    if let Some(slice) = place.cut(&survivor, map.founded_shards()).filter(|_| seed.from.is_some()) {
        writer.records.flush().await?;
        writer.copy_part(shard, slice, writer.records.view()?.chunks()).await?;
    }
    writer.set_split(place.recover(&survivor));

    if may_have_routes {
        let mut meta = writer.records.applied();
        let table = meta.routes.table.as_deref().cloned().unwrap_or_default();
        meta.routes.table = Some(Arc::new(RouteTable { is_unknown: true, version: 0, ..table }));
        writer.records.begin().commit(meta);
    }
    let running = writer.finish(None).await?;
    tracing::warn!(shard, epoch = seed.epoch, running, "recovered the shard");
    Ok(())
}
