//! Counts quota usage from the records, for replicas that do not know it.
//!
//! Every replica updates its quota ledger with each entry that it applies, so that a new leader has it at once. After a
//! start, and after a snapshot has replaced the records, usage is first counted from the records, in the background.
//! One task does that for all replicas of a node, a page at a time, so that it never takes more than one thread.
//! Leaders go first: until their count is complete, they refuse new keys under a quota.
//!
//! Replicas keep a ledger only while a policy has a quota. The same task adds and drops it when the policies change.

use crate::shard::consensus::state::ReplicaState;
use crate::shard::replica::Replica;
use crate::shard::replica::replicas::Replicas;
use hapax_core::{META_SHARD, Quotas};
use hapax_host::env;
use hapax_host::stop::Stopping;
use hapax_store::records::StoreError;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// Records per page: a page is added under the lock of the applied state, which takes some ten microseconds.
const PAGE_ROWS_MAX: usize = 256;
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
    let mut applied = replica.applied.lock();
    if !has_quotas || replica.shard == META_SHARD {
        applied.quotas = None;
    } else if applied.quotas.is_none() {
        applied.quotas = Some(Quotas::switched_on(applied.state.time));
    }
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
    let Some(page) = shard.applied.lock().quotas.as_mut().and_then(Quotas::next_page) else {
        return Ok(false);
    };
    let (records, after) = (Arc::clone(&shard.records), page.after.clone());
    let read = env::aside(move || records.scan(&[], after.as_deref(), PAGE_ROWS_MAX)).await;
    let read = read.unwrap_or(Err(StoreError::Closed)).inspect_err(|error| {
        tracing::warn!(shard = shard.shard, %error, "could not count the records for quotas");
        shard.note(error);
    })?;
    let mut applied = shard.applied.lock();
    if let Some(quotas) = &mut applied.quotas {
        quotas.add_page(&page, read.rows.iter().map(|(address, record)| (address, &**record)), read.next);
        if quotas.is_counted() {
            tracing::info!(shard = shard.shard, "the records are counted for quotas");
        }
    }
    Ok(true)
}
