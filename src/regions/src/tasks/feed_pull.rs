//! The receiving side of the feeds of a route: one for each shard of the other data region.
//!
//! Contract: [`FeedCursors`] hears of a batch only after all its records have committed, and of a save only after it is stored.

use super::descriptions;
use super::feed_source::size_bytes;
use crate::coordinator::Coordinator;
use crate::local::LocalRegion;
use crate::refusals::{unavailable, unexpected_reply};
use crate::register::Register;
use crate::rules::{Entry, Event, Feed, FeedCursors, Ledger, SavedCursors, WantedFeeds};
use futures_util::future::{join, join_all, select_all};
use hapax_core::regions::verb::Merge;
use hapax_core::regions::{RegionVerb, Route};
use hapax_core::{Address, Command, Record, Refusal, Reply, WallTime};
use hapax_raft::base::routes::RouteCount;
use hapax_wire::region::{Cursor, FeedBatch, Pull, RegionAsk, RegionReply, RouteRequest};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, OwnedSemaphorePermit};
use tokio::time::{sleep, timeout};

/// How long the other region may take for a batch.
const PULL_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause after a batch has failed.
const PULL_BACKOFF: Duration = Duration::from_millis(100);
/// How often cursors are saved.
const SAVE_INTERVAL: Duration = Duration::from_secs(2);

fn register_name(route: u64) -> String {
    format!("cursors-{route:016x}")
}

/// Removes the cursors of a route that is gone. If that fails, they only take up their bytes.
pub(crate) async fn remove_cursors(region: Arc<LocalRegion>, route: u64) {
    if let Ok((mut register, Some::<SavedCursors>(_))) = Register::read(&region, &register_name(route)).await
    {
        let _left_at_worst = register.write(&region, None::<&SavedCursors>).await;
    }
}

/// Runs the feeds of a route whenever the ledger wants them.
pub(crate) async fn run(coordinator: Arc<Coordinator>, id: u64) {
    let wanted = |ledger: &Ledger| ledger.entry(id).and_then(Entry::feeds);
    let mut ledger = coordinator.watch_ledger();
    while ledger.wait_for(|ledger| wanted(ledger).is_some()).await.is_ok() {
        let Some(entry) = coordinator.entry(id) else { continue };
        let Some(running) = entry.feeds() else { continue };
        tokio::select! {
            biased;
            () = async { drop(ledger.wait_for(|ledger| wanted(ledger) != Some(running)).await) } => {}
            _failed = Box::pin(follow_all(&coordinator, &entry, running)) => sleep(PULL_BACKOFF).await,
        }
    }
}

async fn follow_all(coordinator: &Coordinator, entry: &Entry, wanted: WantedFeeds) -> Result<(), Refusal> {
    let route = entry.route();
    let from = route.region(entry.side().ok_or_else(unexpected_reply)?.other());
    let (register, saved) = Register::read(&coordinator.region, &register_name(route.id)).await?;
    let cursors = FeedCursors::resume(wanted, saved);

    let feeds = Feeds { coordinator, route, from, cursors: Mutex::new(cursors), must_save: Notify::new() };
    tokio::select! {
        failed = feeds.save(register) => failed,
        () = feeds.follow_all() => Ok(()),
    }
}

/// The feeds of one copy.
struct Feeds<'a> {
    coordinator: &'a Coordinator,
    route: &'a Route,
    from: &'a str,
    cursors: Mutex<FeedCursors>,
    /// Notified when a seal waits for a save.
    must_save: Notify,
}

/// A batch, and when it was asked for.
type Pulled = (FeedBatch, WallTime);

/// Why a feed does not go on.
enum Break {
    Failed(Refusal),
    /// A record has changed in both regions, and the batch must come again with the version that the home has merged.
    Unmerged,
    /// Its shard has another slice, for which these are the cursors.
    Replaced(Vec<Cursor>),
}

impl From<Refusal> for Break {
    fn from(refusal: Refusal) -> Self {
        Self::Failed(refusal)
    }
}

impl Feeds<'_> {
    /// Saves the cursors until that fails.
    async fn save(&self, mut register: Register) -> Result<(), Refusal> {
        loop {
            let _either = timeout(SAVE_INTERVAL, self.must_save.notified()).await;
            let save = self.cursors.lock().begin_save();

            // Rule 24: no gap covers a generation once it is drained.
            if let Some(entry) = self.coordinator.entry(self.route.id).filter(|it| it.drained() < save.sealed)
                && let Err(refusal) = descriptions::learn_memories(self.coordinator, &entry).await
            {
                tracing::debug!(%refusal, "the other region has not said for how long it remembers keys");
                sleep(PULL_BACKOFF).await;
                continue;
            }

            if let Some(cursors) = &save.cursors {
                register.write(&self.coordinator.region, Some(cursors)).await?;
            }
            self.cursors.lock().end_save(save);
            self.report();
        }
    }

    /// Follows all feeds. When some are replaced, the others continue from what they have committed.
    async fn follow_all(&self) {
        loop {
            let shards = self.cursors.lock().shards();
            select_all(shards.into_iter().map(|shard| Box::pin(self.follow(shard)))).await;
            self.coordinator.live.lock().entry(self.route.id).or_default().feed_errors.clear();
            self.report();
        }
    }

    /// Follows one feed until it is replaced.
    async fn follow(&self, shard: u32) {
        let mut is_unmerged = false;
        loop {
            let Err(end) = Box::pin(self.follow_until_break(shard, is_unmerged)).await;
            is_unmerged = matches!(end, Break::Unmerged);
            let refusal = match end {
                Break::Failed(refusal) => refusal,
                Break::Unmerged => {
                    unavailable("a record has changed in both regions, and the home has yet to merge it")
                }
                Break::Replaced(cursors) => {
                    if self.cursors.lock().replace(shard, cursors) {
                        return;
                    }
                    unexpected_reply()
                }
            };
            self.coordinator
                .live
                .lock()
                .entry(self.route.id)
                .or_default()
                .feed_errors
                .insert(shard, refusal.text);
            sleep(PULL_BACKOFF).await;
        }
    }

    /// Pulls each batch while the one before it commits.
    async fn follow_until_break(&self, shard: u32, is_unmerged: bool) -> Result<Infallible, Break> {
        let Feed { cursor, mut sealed, .. } = self.cursors.lock().of(shard).clone();
        let mut seeded = cursor.seeded;
        let mut scan = None;
        let mut pulled = self.pull(shard, cursor, sealed, is_unmerged, &mut scan).await?;
        loop {
            let next = pulled.0.next.clone();
            if std::mem::replace(&mut seeded, next.seeded) != next.seeded {
                let position = next.scan.as_ref().map_or(next.position, |scan| scan.position);
                self.coordinator
                    .apply(Event::SourceSeeded { id: self.route.id, at: seeded, position })
                    .await?;
            }
            sealed = pulled.0.end.map_or(sealed, |end| end.sealed);
            let (committed, ahead) =
                join(self.commit(shard, pulled), self.pull(shard, next, sealed, false, &mut scan)).await;
            committed?;
            pulled = ahead?;
        }
    }

    async fn pull(
        &self,
        shard: u32,
        cursor: Cursor,
        sealed: u64,
        is_unmerged: bool,
        scan: &mut Option<OwnedSemaphorePermit>,
    ) -> Result<Pulled, Break> {
        let (coordinator, route) = (self.coordinator, self.route);
        if cursor.scan.is_none() {
            *scan = None;
        } else if scan.is_none() {
            *scan = Arc::clone(&coordinator.scans).acquire_owned().await.ok();
        }
        let generation = coordinator.promised(route.id);
        let may_scan = if cursor.scan.is_some() { scan.is_some() } else { is_unmerged };
        let ask = RegionAsk::Pull(Pull { shard, cursor, sealed, may_scan });
        let request = RouteRequest { route: route.id, prefix: route.prefix.clone(), generation, ask };
        let asked_at = coordinator.region.now();
        match coordinator.region.links_to(self.from, &route.prefix)?.feed.ask(request, PULL_TIMEOUT).await? {
            RegionReply::Batch(batch) => Ok((batch, asked_at)),
            RegionReply::Feeds(cursors) => Err(Break::Replaced(cursors)),
            _ => Err(unexpected_reply().into()),
        }
    }

    async fn commit(&self, shard: u32, (batch, asked_at): Pulled) -> Result<(), Break> {
        let FeedBatch { generation, records, next, end } = batch;
        self.coordinator.observe(self.route.id, generation).await?;
        self.merge(records).await?;

        // Rule 13.
        self.cursors.lock().commit(shard, next, end, asked_at);
        self.coordinator.live.lock().entry(self.route.id).or_default().feed_errors.remove(&shard);
        self.report();
        Ok(())
    }

    /// Tells the coordinator how far all feeds have come.
    fn report(&self) {
        let cursors = self.cursors.lock();
        if cursors.must_save() {
            self.must_save.notify_one();
        }

        let progress = cursors.progress();
        let before = self.coordinator.live.lock().entry(self.route.id).or_default().fed.replace(progress);
        if before.map(|it| it.sealed) != Some(progress.sealed) {
            self.coordinator.wake.notify_one();
        }
    }

    /// Commits records in the shards that they belong to here.
    async fn merge(&self, records: Vec<(Address, Record)>) -> Result<(), Break> {
        let (region, route) = (&self.coordinator.region, self.route);
        let bytes: usize = records.iter().map(size_bytes).sum();
        region.context().routes.count(&route.prefix, RouteCount::FeedBytes, bytes as u64);

        // If a split has moved an address, the batch fails, and comes again under a newer map.
        let map = region.context().map.now();
        let mut by_shard: BTreeMap<u32, Vec<Command>> = BTreeMap::new();
        for (address, record) in records {
            if !route.prefix.covers(&address)
                || record.payload_bytes() > hapax_core::regions::ancestry::PAYLOAD_BYTES_MAX
            {
                let why = "the other region sent a record that is outside the route, or too large";
                return Err(unavailable(why).into());
            }
            let merge = RegionVerb::Merge(Merge { route: route.id, record: Box::new(record) });
            by_shard.entry(map.owner(&address).0).or_default().push(merge.on(address));
        }
        let commit = async |(shard, commands)| {
            // Rule 15: a shard that still takes itself for the home would merge what only the new home may.
            self.coordinator.wait_for_generation(route.id, shard).await?;
            region.commit(shard, commands).await
        };
        for replies in join_all(by_shard.into_iter().map(commit)).await {
            if replies?.contains(&Reply::Changed) {
                return Err(Break::Unmerged);
            }
        }
        Ok(())
    }
}
