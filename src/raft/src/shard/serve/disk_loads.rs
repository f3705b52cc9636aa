//! Reads records and pages that are only on disk, on blocking threads.
//!
//! Contract: each read needs a permit ([`crate::base::read_permits`]). A read always runs to its end and keeps its permit until
//! then, whether its call still waits or not; the scheduler enforces the deadline. Every read reports its end.

use crate::shard::consensus::state::ReplicaState;
use crate::shard::serve::call::RangeRead;
use crate::shard::serve::list;
use crate::shard::serve::scheduler::decide::Seen;
use crate::shard::serve::scheduler::waiting::{CallId, Stage};
use crate::shard::serve::scheduler::{Event, Loaded, refusals};
use hapax_core::Address;
use hapax_host::env;
use std::sync::Arc;
use tokio::sync::mpsc::UnboundedSender;
use tokio::time::{Instant, timeout_at};

/// Records that one thread reads in a row: a read from the kernel's cache takes less time than switching to a thread.
const RECORDS_PER_READ: usize = 4;

/// A call, the address of its record, and its deadline.
pub type Wanted = (CallId, Address, Instant);

/// Reads the records of calls. This also fills the cache, where applying an entry finds them.
pub fn load_records(shard: &Arc<ReplicaState>, mut wanted: Vec<Wanted>, events: &UnboundedSender<Event>) {
    while !wanted.is_empty() {
        let some = wanted.split_off(wanted.len().saturating_sub(RECORDS_PER_READ));
        let (shard, events) = (Arc::clone(shard), events.clone());
        hapax_host::task::spawn(async move {
            let (of, addresses) = (Arc::clone(&shard), some.clone());
            let read = move || addresses.iter().map(|(_, address, _)| load_record(&of, address)).collect();
            let latest = some.iter().map(|(.., deadline)| *deadline).max();
            let loaded: Option<Vec<Loaded>> = on_thread(&shard, latest, read).await;
            let mut loaded = loaded.into_iter().flatten();
            for (id, address, _) in some {
                let _stopped = events.send(Event::RecordLoaded(id, address, loaded.next()));
            }
        });
    }
}

fn load_record(shard: &ReplicaState, address: &Address) -> Loaded {
    let found = shard.records.get_at(address).inspect_err(|error| {
        tracing::error!(shard = shard.shard, %error, "a record could not be read");
        shard.note(error);
    });
    let (found, at) = found?;
    Ok(Seen::at(&at, address, found))
}

/// Reads a page of a listing or an export.
pub fn load_page(
    shard: &Arc<ReplicaState>,
    (id, deadline): (CallId, Instant),
    ask: Box<RangeRead>,
    events: &UnboundedSender<Event>,
) {
    let (shard, events) = (Arc::clone(shard), events.clone());
    hapax_host::task::spawn(async move {
        let of = Arc::clone(&shard);
        let page = on_thread(&shard, Some(deadline), move || list::page(&of, &ask)).await;
        let page = page.unwrap_or_else(|| Err(refusals::too_late(&Stage::Loading)));
        let _stopped = events.send(Event::PageLoaded(id, page));
    });
}

/// Runs a call that may wait for the disk on a thread; `None` if there was no permit for it before the deadline.
async fn on_thread<T: Send + 'static>(
    shard: &ReplicaState,
    deadline: Option<Instant>,
    call: impl FnOnce() -> T + Send + 'static,
) -> Option<T> {
    let permit =
        timeout_at(deadline.unwrap_or_else(Instant::now), shard.disk_reads.acquire()).await.ok()??;
    env::aside(move || {
        let result = call();
        drop(permit);
        result
    })
    .await
}
