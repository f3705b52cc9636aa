//! Counts quota usage from the records, for replicas that do not know it.
//!
//! Every replica updates its quota ledger with each entry that it applies, so that a new leader has it at once, and stores
//! it with the records. Where none is stored, usage is first counted from the records, in the background.
//! One task does that for all replicas of a node, a page at a time, so that it never takes more than one thread.
//! Leaders go first: until their count is complete, they refuse new keys under a quota.
//!
//! Replicas keep a ledger only while a policy has a quota. The same task adds and drops it when the policies change.

use crate::shard::consensus::state::ReplicaState;
use crate::shard::replica::Replica;
use crate::shard::replica::replicas::Replicas;
use hapax_core::META_SHARD;
use hapax_host::env;
use hapax_host::stop::Stopping;
use hapax_store::records::{Counting, StoreError};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// Pages counted for a leader per page of any other replica.
const PAGES_IF_LEADS: usize = 32;
/// The pause after a page that could not be read.
const READ_BACKOFF: Duration = Duration::from_secs(1);

/// Counts until `stop`, whenever there is something to count.
pub async fn run(replicas: Arc<Replicas>, mut stop: Stopping) {
    let mut maps = replicas.context().map.subscribe();
    loop {
        let has_quotas = replicas.context().map.policies().has_quotas;
        let (replicas, uncounted) = (replicas.running(), &replicas.context().uncounted);
        replicas.iter().for_each(|replica| switch(replica.state(), has_quotas));
        let next = async {
            match count(replicas).await {
                Ok(true) => {}
                Ok(false) => tokio::select! {
                    () = uncounted.notified() => {}
                    Ok(()) = maps.changed() => {}
                },
                Err(_) => sleep(READ_BACKOFF).await,
            }
        };
        tokio::select! {
            () = next => {}
            () = stop.wait() => return,
        }
    }
}

/// Adds or drops a replica's ledger.
fn switch(replica: &ReplicaState, has_quotas: bool) {
    let counts = has_quotas && replica.shard != META_SHARD;
    replica.records.count_quotas(if counts { Counting::FromNow } else { Counting::Off });
}

/// Counts some pages of each replica; returns whether there may be more.
async fn count(replicas: Vec<Arc<Replica>>) -> Result<bool, StoreError> {
    let (mut has_more, mut failed) = (false, None);
    for replica in replicas {
        let pages = if replica.state().lead().is_some() { PAGES_IF_LEADS } else { 1 };
        for _ in 0..pages {
            match count_page(replica.state()).await {
                Ok(true) => has_more = true,
                Ok(false) => break,
                Err(error) => {
                    failed = Some(error);
                    break;
                }
            }
        }
    }
    failed.map_or(Ok(has_more), Err)
}

/// Counts one page; returns whether there was one.
async fn count_page(shard: &Arc<ReplicaState>) -> Result<bool, StoreError> {
    let is_counted = || shard.records.with_quotas(|quotas| quotas.is_counted());
    if is_counted() != Some(false) {
        return Ok(false);
    }
    let records = Arc::clone(&shard.records);
    let counted = env::aside(move || records.count_page()).await;
    let had_page = counted.unwrap_or(Err(StoreError::Closed)).inspect_err(|error| {
        tracing::warn!(shard = shard.shard, %error, "could not count the records for quotas");
        shard.note(error);
    })?;
    if is_counted() == Some(true) {
        tracing::info!(shard = shard.shard, "the records are counted for quotas");
    }
    Ok(had_page)
}
