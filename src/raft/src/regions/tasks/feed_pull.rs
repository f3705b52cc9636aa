//! The receiving side of the feeds of a route: one for each shard of the other data region.
//!
//! Contract: a cursor, and the seal and time that go with it, count only after every record of its batch has committed here.
//! Cursors are saved later still: a batch that comes again within the route's grace changes nothing. A seal counts only once the
//! cursors after it are saved, so that no record of a drained generation comes again, when its tombstone may have ended.

use crate::base::routes::RouteCount;
use crate::regions::coordinator::Coordinator;
use crate::regions::feed_source::size_bytes;
use crate::regions::ledger::{Entry, Ledger};
use crate::regions::plan::FeedProgress;
use crate::regions::register::Register;
use crate::regions::{Regions, unavailable, unexpected_reply};
use futures_util::future::{join, join_all};
use hapax_core::regions::verb::Merge;
use hapax_core::regions::{Extension, RegionVerb, Route};
use hapax_core::{Address, Command, LogTime, Record, Refusal, Reply};
use hapax_wire::region::{Cursor, FeedBatch, Pull, RegionAsk, RegionReply, RouteRequest};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::{Notify, OwnedSemaphorePermit};
use tokio::time::{sleep, timeout};

/// How long the other region may take for a batch.
pub(crate) const PULL_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause after a batch has failed.
const PULL_BACKOFF: Duration = Duration::from_millis(100);
/// How often cursors are saved.
const SAVE_INTERVAL: Duration = Duration::from_secs(2);

/// The number of a copy, and its cursors by source shard.
type Saved = (u64, Vec<Cursor>);

fn register_name(route: u64) -> String {
    format!("cursors-{route:016x}")
}

/// Removes the cursors of a route that is gone. If that fails, they only take up their bytes.
pub(crate) async fn remove_cursors(regions: Arc<Regions>, route: u64) {
    if let Ok((mut register, Some::<Saved>(_))) = Register::read(&regions, &register_name(route)).await {
        let _left_at_worst = register.write(&regions, None::<&Saved>).await;
    }
}

/// Runs the feeds of a route whenever the ledger wants them.
pub(crate) async fn run(coordinator: Arc<Coordinator>, id: u64) {
    let wanted =
        |ledger: &Ledger| ledger.entry(id).filter(|it| it.pulls()).map(|it| (it.copy.number, it.peer_shards));
    let mut ledger = coordinator.ledger.subscribe();
    while ledger.wait_for(|ledger| wanted(ledger).is_some()).await.is_ok() {
        let Some(entry) = coordinator.entry(id).filter(Entry::pulls) else { continue };
        let running = Some((entry.copy.number, entry.peer_shards));
        tokio::select! {
            biased;
            () = async { drop(ledger.wait_for(|ledger| wanted(ledger) != running).await) } => {}
            _failed = Box::pin(follow_all(&coordinator, &entry)) => sleep(PULL_BACKOFF).await,
        }
    }
}

async fn follow_all(coordinator: &Coordinator, entry: &Entry) -> Result<(), Refusal> {
    let (regions, copy) = (&coordinator.regions, entry.copy.number);
    let shards = entry.peer_shards.min(hapax_core::limits::SHARDS);
    let (mut register, saved) = Register::read::<Saved>(regions, &register_name(entry.route.id)).await?;
    let saved = saved.filter(|(number, cursors)| *number == copy && cursors.len() == shards as usize);
    let mut saved = saved.unwrap_or_else(|| (copy, vec![Cursor::default(); shards as usize]));
    let progress = saved
        .1
        .iter()
        .map(|cursor| (cursor.clone(), FeedProgress { copy, ..FeedProgress::default() }))
        .collect();
    let from = entry.route.region(entry.side.ok_or_else(unexpected_reply)?.other());
    let (progress, saved_seal, must_save) = (Mutex::new(progress), AtomicU64::new(0), Notify::new());
    let feeds = Feeds { coordinator, route: &entry.route, from, progress, saved_seal, must_save };
    let save = async {
        loop {
            let _either = timeout(SAVE_INTERVAL, feeds.must_save.notified()).await;
            let (cursors, fed): (Vec<Cursor>, Vec<FeedProgress>) =
                feeds.progress.lock().iter().cloned().unzip();
            if cursors != saved.1 {
                saved.1 = cursors;
                register.write(regions, Some(&saved)).await?;
            }
            feeds.saved_seal.store(fed.iter().map(|fed| fed.sealed).min().unwrap_or(0), Ordering::Relaxed);
            feeds.report();
        }
    };
    tokio::select! {
        failed = save => failed,
        _never = join_all((0..shards).map(|shard| feeds.follow(shard))) => Ok(()),
    }
}

/// The feeds of one copy.
struct Feeds<'a> {
    coordinator: &'a Coordinator,
    route: &'a Route,
    from: &'a str,
    /// What is committed, by source shard.
    progress: Mutex<Vec<(Cursor, FeedProgress)>>,
    /// The seal that all saved cursors are past.
    saved_seal: AtomicU64,
    /// Notified when all feeds have come to a later one.
    must_save: Notify,
}

/// A batch, and when it was asked for.
type Pulled = (FeedBatch, LogTime);

impl Feeds<'_> {
    async fn follow(&self, shard: u32) {
        loop {
            let Err(refusal) = Box::pin(self.follow_until_failure(shard)).await;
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
    async fn follow_until_failure(&self, shard: u32) -> Result<std::convert::Infallible, Refusal> {
        let ((cursor, fed), mut scan) = (self.progress.lock()[shard as usize].clone(), None);
        let (mut sealed, mut seeded) = (fed.sealed, cursor.seeded);
        let mut pulled = self.pull(shard, (cursor, sealed), &mut scan).await?;
        loop {
            let next = pulled.0.next.clone();
            if std::mem::replace(&mut seeded, next.seeded) != next.seeded {
                self.note_loss(seeded).await?;
            }
            sealed = pulled.0.end.map_or(sealed, |end| end.sealed);
            let (committed, ahead) =
                join(self.commit(shard, pulled), self.pull(shard, (next, sealed), &mut scan)).await;
            committed?;
            pulled = ahead?;
        }
    }

    async fn pull(
        &self,
        shard: u32,
        (cursor, sealed): (Cursor, u64),
        scan: &mut Option<OwnedSemaphorePermit>,
    ) -> Result<Pulled, Refusal> {
        let (coordinator, route) = (self.coordinator, self.route);
        if cursor.scan.is_none() {
            *scan = None;
        } else if scan.is_none() {
            *scan = Arc::clone(&coordinator.scans).acquire_owned().await.ok();
        }
        let generation = coordinator.ledger.borrow().entry(route.id).map_or(0, |entry| entry.vote.promised);
        let ask = RegionAsk::Pull(Pull { shard, cursor, sealed, may_scan: scan.is_some() });
        let request = RouteRequest { route: route.id, prefix: route.prefix.clone(), generation, ask };
        let asked_at = coordinator.regions.now();
        match coordinator.regions.links_to(self.from, &route.prefix)?.feed.ask(request, PULL_TIMEOUT).await? {
            RegionReply::Batch(batch) => Ok((batch, asked_at)),
            _ => Err(unexpected_reply()),
        }
    }

    /// The source shard was recovered or restored at `seeded`. What it had not shipped by then may be lost for ever, although
    /// its feed will end with a seal.
    async fn note_loss(&self, seeded: LogTime) -> Result<(), Refusal> {
        let note = |ledger: &mut Ledger| {
            if let Some(theirs) =
                ledger.entry(self.route.id).filter(|entry| !entry.is_drained()).map(Entry::theirs)
            {
                // If this region is home, the other one has stopped at its horizon.
                let is_home = ledger.entry(self.route.id).is_some_and(|entry| entry.gap.is_some());
                let horizon = if is_home { theirs.horizon.min(seeded) } else { seeded };
                let gap = Extension { horizon, ..theirs }.gap(self.route.settings.max_skew_ms);
                ledger.add_lasting_gap(&self.route.prefix, gap);
            }
            Ok(())
        };
        self.coordinator.update(note).await
    }

    async fn commit(&self, shard: u32, (batch, asked_at): Pulled) -> Result<(), Refusal> {
        let FeedBatch { generation, records, next, end } = batch;
        self.coordinator.observe(self.route.id, generation).await?;
        self.merge(records).await?;
        {
            let mut progress = self.progress.lock();
            let (cursor, fed) = &mut progress[shard as usize];
            *cursor = next;
            if let Some(end) = end {
                (fed.sealed, fed.reached) = (end.sealed, asked_at.after(end.held_ms));
            }
        }
        self.coordinator.live.lock().entry(self.route.id).or_default().feed_errors.remove(&shard);
        self.report();
        Ok(())
    }

    /// Tells the coordinator how far all feeds have come.
    fn report(&self) {
        let lower = |a: FeedProgress, b: FeedProgress| FeedProgress {
            sealed: a.sealed.min(b.sealed),
            reached: a.reached.min(b.reached),
            ..a
        };
        let Some(least) = self.progress.lock().iter().map(|(_, fed)| *fed).reduce(lower) else { return };
        let sealed = least.sealed.min(self.saved_seal.load(Ordering::Relaxed));
        if sealed < least.sealed {
            self.must_save.notify_one();
        }
        let mut live = self.coordinator.live.lock();
        let before = live.entry(self.route.id).or_default().fed.replace(FeedProgress { sealed, ..least });
        if before.map(|fed| fed.sealed) != Some(sealed) {
            self.coordinator.wake.notify_one();
        }
    }

    /// Commits records in the shards that they belong to here.
    async fn merge(&self, records: Vec<(Address, Record)>) -> Result<(), Refusal> {
        let (regions, route) = (&self.coordinator.regions, self.route);
        let bytes: usize = records.iter().map(size_bytes).sum();
        regions.context().routes.count(&route.prefix, RouteCount::FeedBytes, bytes as u64);
        let mut by_shard: BTreeMap<u32, Vec<Command>> = BTreeMap::new();
        for (address, record) in records {
            if !route.prefix.covers(&address)
                || record.payload_bytes() > hapax_core::regions::ancestry::PAYLOAD_BYTES_MAX
            {
                return Err(unavailable(
                    "the other region sent a record that is outside the route, or too large",
                ));
            }
            let merge = RegionVerb::Merge(Merge { route: route.id, record: Box::new(record) });
            by_shard.entry(address.shard(regions.context().shards)).or_default().push(merge.on(address));
        }
        let commit = async |(shard, commands)| {
            // A shard that still takes itself for the home would merge what only the new home may.
            self.coordinator.wait_for_generation(route.id, shard).await?;
            regions.commit(shard, commands).await
        };
        for replies in join_all(by_shard.into_iter().map(commit)).await {
            if replies?.contains(&Reply::Changed) {
                return Err(unavailable(
                    "a record has changed in both regions, and the home has yet to merge it",
                ));
            }
        }
        Ok(())
    }
}
