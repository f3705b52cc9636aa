//! A group's part of the shared log, as openraft's log storage.
//!
//! Appends return once they are queued; openraft learns of the fsync through its callback. Votes and truncations go
//! through the same queue, in order, and return when they are durable. The group sends and answers no heartbeat
//! meanwhile, so a purge is only queued. The committed position is only a hint and is never fsynced: state is restored from the record store.

use crate::base::codec::{self, from_stored, to_stored};
use crate::base::types::{Entry, Payload, Proposal, RaftLogId, Types, Vote, log_id, position};
use crate::shard::consensus::state::ReplicaState;
use futures_util::stream;
use hapax_core::LogTime;
use hapax_store::log::{GroupLog, LogEntry as StoredEntry, LogError, LogPosition};
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, Range, RangeBounds};
use std::sync::Arc;
use tokio::time::Instant;

/// Payload bytes that one read loads before they are passed on.
const READ_BYTES: usize = 4 << 20;
/// Limit of the payload bytes in one append to a peer, unless a single entry is larger.
const REPLICATE_BYTES: usize = 1 << 20;
/// How many entries beyond the applied one may wait for apply with their commands in memory.
const READ_AHEAD_MAX: u64 = 16;

/// How many entries are searched for a stamped one. Those of new leaders and of membership changes have no stamp.
const UNSTAMPED_MAX: u64 = 1_000;

/// The log of one group.
#[derive(Clone)]
pub struct LogStore {
    log: GroupLog,
    shard: Arc<ReplicaState>,
}

impl LogStore {
    /// For the group's part of the node's log.
    #[must_use]
    pub fn new(log: GroupLog, shard: Arc<ReplicaState>) -> Self {
        Self { log, shard }
    }

    /// Notes the log time of the newest entry received, so that a follower that becomes leader continues from there. (A
    /// leader's own stamps already come from its clock.) Only an entry of the current term gives the current time: its
    /// leader is alive and has just stamped it. Entries of earlier terms, sent by a new leader, say nothing about the
    /// current time. If they were used as the current time after an outage of all replicas, log time would lag by the
    /// whole outage. They only replace what was known from earlier leaders.
    fn note_log_time(&self, entries: &[Entry]) {
        let newest = entries.iter().rev().find_map(|entry| match &entry.payload {
            Payload::Normal(proposal) => {
                let time = hapax_store::codec::batch::batch_time(&proposal.0)?;
                Some((entry.log_id.leader_id.term, time))
            }
            _ => None,
        });
        let Some((term, time)) = newest else { return };
        let vote = self.log.state().ok().and_then(|state| codec::decode_vote(&state.vote?).ok());
        let is_present = vote.is_some_and(|vote| vote.leader_id.term == term);
        if self.shard.lead().is_none() {
            self.shard.update_clock(|clock| {
                if is_present || clock.anchor().is_some() {
                    clock.note_entry_time(term, time, self.shard.env.clock.boot_ms());
                }
            });
        }
    }

    /// The entries in `[from, to)` that the log has, read in parts of bounded size.
    fn read_all(&self, from: u64, to: u64) -> io::Result<Vec<Entry>> {
        let mut entries = Vec::new();
        let mut next = from;
        while next < to {
            let read = self.read(next, to, READ_BYTES)?;
            let Some(last) = read.last() else { break };
            next = last.log_id.index + 1;
            entries.extend(read);
        }
        Ok(entries)
    }

    fn read(&self, from: u64, to: u64, bytes_max: usize) -> io::Result<Vec<Entry>> {
        let stored = self.log.read(from, to, bytes_max).map_err(to_io)?;
        stored.into_iter().map(|entry| from_stored(entry).map_err(io::Error::from)).collect()
    }

    /// Returns an entry of [`RaftLogReader::entries_stream`] with its commands.
    pub(super) fn with_commands(&self, entry: Entry) -> io::Result<Entry> {
        if entry.payload != Payload::Normal(Proposal::IN_LOG) {
            return Ok(entry);
        }
        let id = entry.log_id;
        let found = self.read(id.index, id.index + 1, 0)?.pop().filter(|found| found.log_id == id);
        found.ok_or_else(|| io::Error::other(format!("the committed entry {id} is not in the log")))
    }

    /// Clamps a range to what the log holds.
    fn bounds(&self, range: &impl RangeBounds<u64>) -> io::Result<(u64, u64)> {
        let state = self.log.state().map_err(to_io)?;
        let end_of_log = state.last.map_or(0, |last| last.index + 1);
        let from = match range.start_bound() {
            Bound::Included(&from) => from,
            Bound::Excluded(&from) => from + 1,
            Bound::Unbounded => 0,
        };
        let to = match range.end_bound() {
            Bound::Included(&to) => to + 1,
            Bound::Excluded(&to) => to,
            Bound::Unbounded => end_of_log,
        };
        let first = self.log.first_index().map_err(to_io)?.unwrap_or(end_of_log);
        Ok((from.max(first), to.min(end_of_log)))
    }
}

/// The log time of an entry, if it is stamped.
fn stamp_of(entry: &StoredEntry) -> Option<LogTime> {
    match codec::decode_payload(&entry.payload).ok()? {
        Payload::Normal(proposal) => hapax_store::codec::batch::batch_time(&proposal.0),
        _ => None,
    }
}

/// The last stamped entry of a log, among its last thousand.
///
/// # Errors
/// When the log cannot be read.
pub fn newest_stamped(log: &GroupLog) -> Result<Option<LogPosition>, LogError> {
    Ok(find_last(log, |entry| stamp_of(entry).is_some())?.map(|entry| entry.position()))
}

/// The index of the last entry that was stamped at or before `time`, if the log still has one.
///
/// # Errors
/// When the log cannot be read.
pub fn last_stamped_by(log: &GroupLog, time: LogTime) -> Result<Option<u64>, LogError> {
    let (Some(mut from), Some(last)) = (log.first_index()?, log.state()?.last) else { return Ok(None) };
    let mut end = last.index + 1;
    let mut found = None;
    while from < end {
        let middle = from.midpoint(end);
        match first_stamped(log, middle..end)? {
            Some((index, stamp)) if stamp <= time => {
                found = Some(index);
                from = index + 1;
            }
            _ => end = middle,
        }
    }
    Ok(found)
}

/// The index and the log time of the first stamped entry among the first thousand of some.
fn first_stamped(log: &GroupLog, indexes: Range<u64>) -> Result<Option<(u64, LogTime)>, LogError> {
    for index in indexes.start..indexes.end.min(indexes.start + UNSTAMPED_MAX) {
        if let Some(stamp) = log.read(index, index + 1, 0)?.first().and_then(stamp_of) {
            return Ok(Some((index, stamp)));
        }
    }
    Ok(None)
}

/// The term of the last entry before `term`, among the log's last thousand.
///
/// # Errors
/// When the log cannot be read.
pub fn term_before(log: &GroupLog, term: u64) -> Result<Option<u64>, LogError> {
    Ok(find_last(log, |entry| entry.term < term)?.map(|entry| entry.term))
}

/// The last entry that is wanted, among the log's last thousand.
fn find_last(log: &GroupLog, wanted: impl Fn(&StoredEntry) -> bool) -> Result<Option<StoredEntry>, LogError> {
    let (Some(first), Some(last)) = (log.first_index()?, log.state()?.last) else { return Ok(None) };
    for index in (first.max(last.index.saturating_sub(UNSTAMPED_MAX))..=last.index).rev() {
        if let Some(found) = log.read(index, index + 1, 0)?.into_iter().find(&wanted) {
            return Ok(Some(found));
        }
    }
    Ok(None)
}

/// openraft represents storage errors as I/O errors.
fn to_io(error: LogError) -> io::Error {
    io::Error::other(error)
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, io::Error> {
        let (from, to) = self.bounds(&range)?;
        self.read_all(from, to)
    }

    /// Used only by apply. openraft collects all of it, and bounds no backlog in bytes. So entries whose turn is far off have
    /// [`Proposal::IN_LOG`] in place of their commands.
    async fn entries_stream<RB>(
        &mut self,
        range: RB,
    ) -> impl futures_util::Stream<Item = Result<Entry, io::Error>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let bounds = self.bounds(&range);
        let log = self.clone();
        let last_loaded = self.shard.applied.lock().state.index + READ_AHEAD_MAX;
        let (next, to, failed) = match bounds {
            Ok((from, to)) => (from, to, None),
            Err(error) => (0, 0, Some(error)),
        };
        let state = (log, next, to, Vec::<Entry>::new().into_iter(), failed);
        stream::unfold(state, move |(log, mut next, to, mut ready, failed)| async move {
            if let Some(error) = failed {
                return Some((Err(error), (log, to, to, ready, None)));
            }
            loop {
                if let Some(mut entry) = ready.next() {
                    if let Payload::Normal(commands) = &mut entry.payload
                        && entry.log_id.index > last_loaded
                    {
                        *commands = Proposal::IN_LOG;
                    }
                    return Some((Ok(entry), (log, next, to, ready, None)));
                }
                if next >= to {
                    return None;
                }
                match log.read(next, to, READ_BYTES) {
                    Ok(read) => {
                        next = read.last().map_or(to, |last| last.log_id.index + 1);
                        ready = read.into_iter();
                    }
                    Err(error) => return Some((Err(error), (log, to, to, ready, None))),
                }
            }
        })
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<Entry>, io::Error> {
        self.read(start, end, REPLICATE_BYTES)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        let state = self.log.state().map_err(to_io)?;
        Ok(state.vote.map(|bytes| codec::decode_vote(&bytes)).transpose()?)
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types>, io::Error> {
        let state = self.log.state().map_err(to_io)?;
        Ok(LogState { last_purged_log_id: state.purged.map(log_id), last_log_id: state.last.map(log_id) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        let (elections, began) = (&self.shard.elections, Instant::now());
        elections.begin_vote(vote.leader_id.term, vote.committed);
        let saved = self.log.save_vote(codec::encode_vote(vote)).await;
        elections.end_vote(began, Instant::now());
        saved.map_err(to_io)
    }

    async fn save_committed(&mut self, committed: Option<RaftLogId>) -> Result<(), io::Error> {
        self.log.save_committed(committed.as_ref().map(position)).map_err(to_io)
    }

    async fn read_committed(&mut self) -> Result<Option<RaftLogId>, io::Error> {
        Ok(self.log.state().map_err(to_io)?.committed.map(log_id))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<Entry> = entries.into_iter().collect();
        self.note_log_time(&entries);
        self.shard.clock_lags.ensure_saved(self.shard.shard)?;
        let entries: Vec<_> = entries.iter().map(to_stored).collect();
        let (appends, last) = (self.shard.appends.clone(), entries.last().map_or(0, |entry| entry.index));
        appends.note_appended(last, Instant::now());
        let done = Box::new(move |result: Result<(), LogError>| {
            callback.io_completed(result.map_err(to_io));
            appends.note_synced(last);
        });
        // An append that is refused here ends the group's consensus. So the leader checks the disk reserve before it
        // proposes, and what was proposed may use that reserve.
        self.log.append_into_reserve(entries, done).await.map_err(to_io)
    }

    async fn truncate_after(&mut self, last_log_id: Option<RaftLogId>) -> Result<(), io::Error> {
        self.log.truncate_after(last_log_id.map(|id| id.index)).await.map_err(to_io)
    }

    async fn purge(&mut self, log_id: RaftLogId) -> Result<(), io::Error> {
        self.log.queue_purge(position(&log_id)).await.map_err(to_io)
    }
}
