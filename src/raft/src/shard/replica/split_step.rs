//! Reads the next step of a split from the parent's leader, and commits one: the effects around [`hapax_core::split::next`].
//!
//! Contract: only a confirmed leader whose records are not disputed returns a step.

use crate::base::codec::decode_payload;
use crate::base::types::{CommittedLeader, Payload, Proposal, Responder, Types};
use crate::shard::consensus::state::ReplicaState;
use crate::shard::context::Context;
use crate::shard::replica::Replica;
use hapax_core::split::{self, Child, Next, Order, Page, Parent, Source, SplitStep, SplitVerb};
use hapax_core::{Address, Record, limits};
use hapax_host::env;
use hapax_store::codec::batch::{decode_batch, encode_batch};
use hapax_store::log::{GroupLog, LogEntry, LogError, Purpose};
use hapax_store::records::{AppliedMeta, PageSize, ScanPage, StoreError};
use openraft::raft::ClientWriteResult;
use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// The records that one step scans. About half of them are the child's, and fill an entry.
const PAGE: PageSize = PageSize { rows: 2 * limits::ENTRY_COMMANDS, bytes: 4 * limits::ENTRY_BYTES };
/// The bytes of log that one step reads.
const LOG_BYTES_MAX: usize = 1 << 20;

/// The reason why a replica returns or commits no step.
#[derive(Debug, thiserror::Error)]
pub enum StepError {
    /// Another replica may lead.
    #[error("leadership of the shard is not confirmed")]
    NotLeader,
    /// Its records may be wrong.
    #[error("the replica's records differ from those of a peer")]
    Disputed,
    /// Its log or its record store has no room.
    #[error("the replica has no room for the step")]
    Full,
    /// Its log or its records cannot be read.
    #[error(transparent)]
    Unreadable(#[from] io::Error),
}

/// The next step of an order, on a replica of its parent.
///
/// # Errors
/// [`StepError`].
pub async fn next(
    context: &Context,
    replica: &Replica,
    order: Order,
    child: Child,
) -> Result<Next, StepError> {
    let shard = replica.state();
    let lead = shard.lead().ok_or(StepError::NotLeader)?;
    let stamp = shard.stamp().ok_or(StepError::NotLeader)?;

    // P5: the position is taken before any record is read.
    let parent = {
        let applied = shard.applied.lock();
        Parent { state: applied.state, routes: applied.routes.clone(), split: applied.split.clone(), stamp }
    };

    // P7: a follower may apply the seal while its leader still answers reads of both halves.
    replica.leadership().confirm(lead.term).await.map_err(|_| StepError::NotLeader)?;

    let source = Stored { shard: Arc::clone(shard), log: context.log.group(replica.placement().log_group()) };
    let next = env::aside(move || split::next(order, &parent, &child, &source)).await;
    if shard.dispute.is_open(Instant::now()) {
        return Err(StepError::Disputed);
    }
    Ok(next.ok_or(StepError::NotLeader)??)
}

/// Commits a step on the leader of its shard, and waits until it is applied.
///
/// # Errors
/// [`StepError`]. The step may still take effect.
pub async fn commit(context: &Context, replica: &Replica, verb: SplitVerb) -> Result<(), StepError> {
    let shard = replica.state();
    let leader = CommittedLeader::new(shard.lead().ok_or(StepError::NotLeader)?.term);
    let stamp = shard.stamp().ok_or(StepError::NotLeader)?;

    let purpose = if matches!(verb.step, SplitStep::Fill(_)) { Purpose::Begin } else { Purpose::Free };
    if context.log.check_room(purpose).is_err() || !shard.records.has_room(purpose) {
        return Err(StepError::Full);
    }

    let (sender, applied) = oneshot::channel();
    let responder = Responder::new(move |result: Option<ClientWriteResult<Types>>| drop(sender.send(result)));
    let proposal = Proposal(encode_batch(&verb.into_entry(stamp)));
    let _reported = replica.raft().write(proposal).responder(responder).with_leader(leader).await;
    if matches!(applied.await, Ok(Some(Ok(_)))) { Ok(()) } else { Err(StepError::NotLeader) }
}

/// The log and the records of a replica. Reads may wait for the disk.
struct Stored {
    shard: Arc<ReplicaState>,
    log: GroupLog,
}

impl Source for Stored {
    type Error = io::Error;

    fn logged(&self, entries: RangeInclusive<u64>) -> io::Result<Option<Vec<Vec<Address>>>> {
        match self.log.read(*entries.start(), entries.end() + 1, LOG_BYTES_MAX) {
            Err(LogError::Purged { .. }) => Ok(None),
            Err(error) => Err(io::Error::other(error)),
            Ok(read) if read.first().is_none_or(|first| first.index != *entries.start()) => Ok(None),
            Ok(read) => read.iter().map(addresses).collect::<io::Result<_>>().map(Some),
        }
    }

    fn record(&self, address: &Address) -> io::Result<Option<Arc<Record>>> {
        self.shard.record(address).map_err(io::Error::other)
    }

    fn records(&self, after: Option<&Address>) -> io::Result<Page> {
        self.page(self.shard.records.scan_page(&[Vec::new()], after.map(Address::canonical), PAGE))
    }

    fn doubts(&self, after: Option<&Address>) -> io::Result<Page> {
        self.page(self.shard.records.scan_all_doubts(&[Vec::new()], after.map(Address::canonical), PAGE.rows))
    }
}

impl Stored {
    fn page(&self, scanned: Result<(ScanPage, AppliedMeta), StoreError>) -> io::Result<Page> {
        let (page, _) = scanned.inspect_err(|error| self.shard.note(error)).map_err(io::Error::other)?;
        let next = page.next.as_deref().map(Address::from_canonical).transpose().map_err(io::Error::other)?;
        Ok(Page { rows: page.rows, next })
    }
}

fn addresses(entry: &LogEntry) -> io::Result<Vec<Address>> {
    let Payload::Normal(proposal) = decode_payload(&entry.payload)? else { return Ok(Vec::new()) };
    let batch = decode_batch(&proposal.0).map_err(io::Error::other)?;
    Ok(batch.commands.into_iter().map(|command| command.address).collect())
}
