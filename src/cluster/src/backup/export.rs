//! Exports a shard for a backup.
//!
//! Contract: an export has everything that was acknowledged before it began. Its leader applies an entry before it
//! acknowledges it, and a quorum confirms that there is no later leader; then the records are flushed and one view of them is
//! read. An export holds one chunk in memory, and releases its view when the reader is gone or idle.

use hapax_core::split::{ShardSplit, Slice};
use hapax_core::{ErrorCode, Refusal};
use hapax_host::env::aside;
use hapax_raft::router::Router;
use hapax_raft::shard::consensus::state::ReplicaState;
use hapax_raft::shard::serve::scheduler::refusals::not_leader;
use hapax_store::records::{SnapshotChunks, StoreError};
use hapax_wire::client::admin::{AdminReply, PART_BYTES};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// How long an export waits for its reader. Its view keeps the engine from freeing space.
const READER_IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// An export in progress; dropping it ends it.
pub struct Export(mpsc::Receiver<Result<AdminReply, Refusal>>);

impl Export {
    /// Begins to export a shard that this node leads. `number` is its own, or that of a slice which includes the one that it has.
    ///
    /// # Errors
    /// `not_leader`; `overloaded` if the node runs 16 already; `unavailable` if the records cannot be read; `version` if the
    /// shard has split and no slice is named.
    pub async fn begin(router: &Router, number: u32) -> Result<Self, Refusal> {
        let slice = Slice::from_number(number);
        let shard = slice.map_or(number, Slice::shard);
        let elsewhere = || not_leader(router.leader_hint(shard));
        let replica = router.replicas().of(shard).ok_or_else(elsewhere)?;
        let state = Arc::clone(replica.state());
        let lead = state.lead().ok_or_else(elsewhere)?;
        let full = |_| Refusal::definite(ErrorCode::Overloaded, "the node runs too many exports");
        let slot = Arc::clone(&router.exports).try_acquire_owned().map_err(full)?;
        replica.leadership().confirm(lead.term).await.map_err(|_| elsewhere())?;
        state.records.flush().await.map_err(|error| unreadable(&state, &error))?;
        let view = state.records.view().map_err(|error| unreadable(&state, &error))?;
        check_slice(&state, &view.meta().split, slice)?;
        let chunks = view.chunks();
        let (parts, export) = mpsc::channel(1);
        hapax_host::task::spawn(async move {
            send(state, chunks, parts).await;
            drop(slot);
        });
        Ok(Self(export))
    }

    /// The next part, or the end.
    ///
    /// # Errors
    /// `unavailable`: the export must begin again.
    pub async fn next(&mut self) -> Result<AdminReply, Refusal> {
        let ended = || Err(Refusal::definite(ErrorCode::Unavailable, "the export has ended or timed out"));
        self.0.recv().await.unwrap_or_else(ended)
    }
}

/// P12 of splits: only a reader that names a slice looks for the records that the shard has given away.
fn check_slice(state: &ReplicaState, split: &ShardSplit, asked: Option<Slice>) -> Result<(), Refusal> {
    if split.get().is_none() && asked.is_none() {
        return Ok(());
    }
    match (split.served(state.shard, state.founded_shards), asked) {
        (Some(own), Some(asked)) if asked.includes(own) => Ok(()),
        (Some(own), None) if own.modulus() == state.founded_shards => Ok(()),
        (Some(_), None) => Err(Refusal::definite(
            ErrorCode::Version,
            "the shard has split, so this backup would lack records: use a newer `hapax`",
        )),
        _ => Err(Refusal::definite(ErrorCode::Unavailable, "the shard is being split")),
    }
}

async fn send(
    state: Arc<ReplicaState>,
    mut chunks: SnapshotChunks,
    to: mpsc::Sender<Result<AdminReply, Refusal>>,
) -> Option<()> {
    let last = loop {
        let next;
        (next, chunks) = aside(move || (chunks.next(), chunks)).await?;
        let chunk = match next {
            Some(Ok(chunk)) => chunk,
            Some(Err(error)) => break Err(unreadable(&state, &error)),
            None => break Ok(AdminReply::End),
        };
        let framed = [&u32::try_from(chunk.len()).ok()?.to_le_bytes(), chunk.as_ref()].concat();
        for part in framed.chunks(PART_BYTES) {
            to.send_timeout(Ok(AdminReply::Part(part.to_vec().into())), READER_IDLE_TIMEOUT).await.ok()?;
        }
    };
    to.send_timeout(last, READER_IDLE_TIMEOUT).await.ok()
}

fn unreadable(state: &ReplicaState, error: &StoreError) -> Refusal {
    // The replica is rebuilt, and the next attempt finds another leader.
    if error.is_damage() {
        state.damaged.raise();
    }
    Refusal::definite(ErrorCode::Unavailable, format!("the records could not be read: {error}"))
}
