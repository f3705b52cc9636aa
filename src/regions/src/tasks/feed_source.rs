//! The sending side of a feed: the next batch of one shard, for the other data region.
//!
//! Contract: the source keeps nothing about a feed but the log that it may need. A batch has the current record of each address
//! that this region has changed after the cursor, found in the log or, if that is purged, by a scan. It reports a seal only once
//! every change before that is sent. A feed for another slice than the shard has is [forked](crate::rules::fork).

use super::log_walk::{AppliedLog, Walked, has_records_of, index_of};
use crate::leaders;
use crate::local::{LocalRegion, millis};
use crate::refusals::unavailable;
use crate::rules::fork::{self, Fork};
use hapax_core::formats::FormatRules;
use hapax_core::regions::{RegionVerb, ShardRoute, Side};
use hapax_core::split::Slice;
use hapax_core::{
    Address, ClockLag, Command, ErrorCode, LogTime, META_SHARD, Record, Refusal, Token, Verb, WallTime,
    protect,
};
use hapax_raft::shard::consensus::state::ReplicaState;
use hapax_raft::shard::replica::Replica;
use hapax_store::records::{AppliedMeta, PageSize};
use hapax_wire::peer::routes::{FeedPull, RoutesReply, Task};
use hapax_wire::region::{Cursor, FeedBatch, FeedEnd, RegionReply, Scan};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The bounds of a batch: it ends with the record that reaches one of them.
const BATCH: PageSize = PageSize { rows: 2048, bytes: 2 << 20 };
/// The bytes of log that are read for one batch.
const LOG_BYTES_MAX: usize = 4 << 20;
/// How long an idle feed waits before it sends an empty batch, which keeps the lag under a second.
const IDLE_INTERVAL: Duration = Duration::from_millis(400);
/// How long changes collect for a batch, unless many are waiting. A claim and its completion are then sent as one.
const COLLECT_INTERVAL: Duration = Duration::from_millis(50);
/// With more entries than this, a batch is sent at once.
const COLLECT_ENTRIES_MAX: u64 = 256;
/// The bytes that one scan sends in a second.
const SCAN_BYTES_PER_S: u64 = 16 << 20;

/// The approximate size of a record in a batch.
pub(super) fn size_bytes((address, record): &(Address, Record)) -> usize {
    256 + address.canonical().len() + record.payload_bytes()
}

/// The next batch, from a shard that this node leads.
pub(crate) async fn batch(
    region: &Arc<LocalRegion>,
    replica: &Replica,
    ask: FeedPull,
) -> Result<RoutesReply, Refusal> {
    let (began, state) = (Instant::now(), Arc::clone(replica.state()));
    let pull = &ask.pull;
    let founded = state.founded_shards;
    let asked = pull.cursor.slice.or_else(|| Slice::new(pull.shard, founded).ok());
    let asked = asked.filter(|it| it.shard() == state.shard);
    let asked = asked.ok_or_else(|| Refusal::definite(ErrorCode::Invalid, "the shard has no such slice"))?;
    while began.elapsed() < IDLE_INTERVAL && pull.cursor.scan.is_none() {
        let meta = state.records.applied();
        let waiting = index_of(&meta).saturating_sub(pull.cursor.index);
        let is_due = waiting > COLLECT_ENTRIES_MAX
            || pull.cursor.skip > 0
            || meta.split.served(state.shard, founded) != Some(asked)
            || (waiting > 0 && began.elapsed() >= COLLECT_INTERVAL);
        if route_in(&meta, &ask).is_ok_and(|route| is_due || route.reported_seal() > pull.sealed) {
            break;
        }
        sleep(COLLECT_INTERVAL).await;
    }
    let held_ms = millis(began.elapsed());
    leaders::confirm(replica).await?;
    let meta = state.records.applied();
    let route = route_in(&meta, &ask)?.clone();
    let seeded = region.last_loss(state.shard).max(route.set_back_at.unwrap_or_default());

    let own =
        meta.split.served(state.shard, founded).ok_or_else(|| unavailable("the shard is being split"))?;
    let fork = fork::fork(asked, &pull.cursor, own, meta.split.get(), seeded);
    if fork != Fork::Own && !FormatRules::of(route.format).feeds_follow_splits() {
        return Err(Refusal::definite(ErrorCode::Version, "the shards have split: upgrade the standby"));
    }

    let generation = route.generation;
    let end = FeedEnd { held_ms, sealed: route.reported_seal() };
    let log = region.context().log.group(replica.placement().log_group());
    let log = AppliedLog { log, last: index_of(&meta), bytes_max: LOG_BYTES_MAX };
    let is_unmerged = pull.may_scan && pull.cursor.scan.is_none();
    let lag = state.lag().unwrap_or_default();
    let source = Source { state: Arc::clone(&state), log, meta, lag, route, seeded, asked, is_unmerged };
    let cursor = source.placed(&pull.cursor);
    let is_scan = fork == Fork::Own && cursor.scan.is_some() && pull.may_scan;
    let _slot = if is_scan { region.scans.acquire().await.ok() } else { None };

    // With the entry at the cursor, which shows its history.
    let passed = fork::passed_index(asked, &cursor, source.meta.split.get());
    state.retained_log.feed(ask.route, passed.saturating_sub(1));
    let part = leaders::read(move || source.part_after(cursor, fork, is_scan)).await?;

    match part {
        Part::Records { records, next, is_all } => {
            // P13 of splits: a record that was read after a `Drop` would pass for absent.
            if !has_records_of(&state.records.applied().split, asked) {
                return Err(unavailable("the shard has just split"));
            }
            if is_scan {
                let bytes: usize = records.iter().map(size_bytes).sum();
                sleep(Duration::from_millis(bytes as u64 * 1000 / SCAN_BYTES_PER_S)).await;
            }
            let next = Cursor { slice: pull.cursor.slice, ..next };
            Ok(RoutesReply::Batch(FeedBatch { generation, records, next, end: is_all.then_some(end) }))
        }
        Part::Feeds(cursors) => {
            let by_scan = cursors.iter().any(|it| it.scan.is_some());
            tracing::info!(shard = state.shard, route = %ask.prefix, by_scan, "a feed follows a split");
            Ok(RoutesReply::Region(RegionReply::Feeds(cursors)))
        }

        // Rule 20.
        Part::SetBack => {
            region.ask(META_SHARD, Task::SetBack(ask.route), leaders::TASK_TIMEOUT).await?;
            Err(unavailable("the shard was set back to a copy of its disk"))
        }
    }
}

/// The route that is pulled, once the shard has seen the generation of the request.
fn route_in<'a>(meta: &'a AppliedMeta, ask: &FeedPull) -> Result<&'a ShardRoute, Refusal> {
    use hapax_core::regions::Duty;
    match meta.routes.table.as_ref().and_then(|table| table.by_id(ask.route)) {
        Some(it) if it.route.region(it.side.other()) != ask.from || it.route.prefix != ask.prefix => {
            Err(Refusal::definite(ErrorCode::Forbidden, "the sender is no data region of the route"))
        }
        Some(it)
            if it.generation >= ask.generation
                && !matches!(it.duty, Duty::Retired | Duty::Inheriting | Duty::Witness) =>
        {
            Ok(it)
        }
        _ => Err(unavailable("the shard does not have the route in this generation")),
    }
}

/// Records, the cursor after them, and whether nothing is left.
type Changes = (Vec<(Address, Record)>, Cursor, bool);

/// The next part of a feed.
enum Part {
    Records {
        records: Vec<(Address, Record)>,
        next: Cursor,
        is_all: bool,
    },
    /// Other feeds replace it.
    Feeds(Vec<Cursor>),
    /// Its cursor is beyond the end of the log, or on another history of it.
    SetBack,
}

/// A shard as of one applied position. Its records may be newer, which does no harm.
struct Source {
    state: Arc<ReplicaState>,
    log: AppliedLog,
    meta: AppliedMeta,
    lag: ClockLag,
    route: ShardRoute,
    seeded: WallTime,
    /// The addresses that the feed is for.
    asked: Slice,
    /// Whether the other region has refused this batch, until a record of it is merged here.
    is_unmerged: bool,
}

impl Source {
    fn next_position(&self) -> Token {
        self.meta.routes.token_after(self.meta.epoch, index_of(&self.meta))
    }

    /// The cursor of a scan for the changes from `position` on. The log has what changes while it runs.
    fn scan_from(&self, position: Token) -> Cursor {
        let scan = Some(Scan { after: None, position: self.next_position() });
        Cursor { seeded: self.seeded, index: index_of(&self.meta), position, scan, ..Cursor::default() }
    }

    /// The cursor on this shard's log.
    fn placed(&self, cursor: &Cursor) -> Cursor {
        let opened_at = self.meta.split.get().filter(|it| it.slice == self.asked).map_or(0, |it| it.since);
        match cursor {
            Cursor { seeded, .. } if *seeded != self.seeded => self.scan_from(Token::NONE),
            Cursor { index: 1.., .. } => cursor.clone(),
            Cursor { scan: None, position, .. } if opened_at > 0 && !position.is_none() => {
                Cursor { index: opened_at, ..cursor.clone() }
            }
            Cursor { position, .. } => self.scan_from(*position),
        }
    }

    fn part_after(&self, cursor: Cursor, fork: Fork, is_scan: bool) -> Result<Part, String> {
        if self.log.lacks(&cursor)? {
            return Ok(Part::SetBack);
        }

        let (records, mut next, is_all) = match (fork, &cursor.scan) {
            (Fork::SetBack, _) => return Ok(Part::SetBack),
            (Fork::Feeds(cursors), _) => return Ok(Part::Feeds(cursors)),

            // P13 of splits: the child's tokens and seals are its own.
            (Fork::Leftovers, _) => {
                let (records, next, _) = self.follow_log(cursor.clone())?;
                let halves @ [_, given] = self.asked.halves().ok_or("the slice has no halves")?;
                let may_send = fork::may_send_leftovers(self.route.duty, self.is_unmerged, given, &records);
                if next.scan.is_some() || !may_send {
                    return Ok(Part::Feeds(fork::scans(&cursor, halves)));
                }
                (records, Cursor { position: cursor.position, ..next }, false)
            }
            (Fork::Own, None) => self.follow_log(cursor)?,
            (Fork::Own, Some(_)) if is_scan => self.scan(cursor)?,
            (Fork::Own, Some(_)) => (Vec::new(), cursor, false),
        };
        next.entry = self.entry_at(next.index)?;
        Ok(Part::Records { records, next, is_all })
    }

    /// The term and the time of an entry; `None` if it is purged, or the other region cannot take them (rule 19).
    fn entry_at(&self, index: u64) -> Result<Option<(u64, LogTime)>, String> {
        if !self.route.feeds_positions() {
            return Ok(None);
        }
        self.log.entry_at(index)
    }

    fn side(&self) -> Side {
        self.route.side
    }

    /// The record as it is sent, if this region has changed it at `position` or later.
    fn changed_since(&self, record: &Record, position: Token) -> Option<Record> {
        let is_changed = record.ancestry().vector.of(self.side()) >= position;
        let record = is_changed.then(|| record.retained(self.meta.time)).flatten()?.into_owned();
        self.route.outgoing(record.by_wall_clock(self.lag))
    }

    fn scan(&self, cursor: Cursor) -> Result<Changes, String> {
        let Some(Scan { after, position }) = &cursor.scan else { return Ok((Vec::new(), cursor, false)) };
        let page = self.state.records.scan_page(
            &self.route.route.prefix.ranges(),
            after.as_ref().map(Address::canonical),
            BATCH,
        );
        let (page, _) =
            page.inspect_err(|error| self.state.note(error)).map_err(|error| error.to_string())?;
        let changed = |(address, record): (Address, Arc<Record>)| {
            Some((address, self.changed_since(&record, cursor.position)?))
        };
        let rows = page.rows.into_iter().filter(|(address, _)| self.asked.contains(address));
        let records = rows.filter_map(changed).collect();
        let next = match page
            .next
            .as_deref()
            .map(Address::from_canonical)
            .transpose()
            .map_err(|error| error.to_string())?
        {
            Some(after) => Cursor { scan: Some(Scan { after: Some(after), position: *position }), ..cursor },
            None => Cursor { position: *position, scan: None, ..cursor },
        };
        Ok((records, next, false))
    }

    fn may_change(&self, command: &Command) -> bool {
        let is_own = !matches!(command.verb, Verb::Region(RegionVerb::Drop(_))) && !protect::is_note(command);
        is_own && self.route.route.prefix.covers(&command.address) && self.asked.contains(&command.address)
    }

    fn follow_log(&self, mut cursor: Cursor) -> Result<Changes, String> {
        let (mut records, mut bytes, position) = (Vec::new(), 0, cursor.position);
        let take = |address: Address| {
            if records.len() >= BATCH.rows || bytes >= BATCH.bytes {
                return Ok(false);
            }
            let stored = self.state.record(&address).map_err(|error| error.to_string())?;
            // Most merges are no change of this region, and neither is a refused command.
            if let Some(record) = stored.and_then(|record| self.changed_since(&record, position)) {
                records.push((address, record));
                bytes += records.last().map_or(0, size_bytes);
            }
            Ok(true)
        };

        match self.log.walk(&mut cursor, |command| self.may_change(command), take)? {
            Walked::All => Ok((records, Cursor { position: self.next_position(), ..cursor }, true)),
            Walked::Part => Ok((records, cursor, false)),
            Walked::Purged => {
                let (shard, route) = (self.state.shard, &self.route.route.prefix);
                tracing::info!(shard, %route, "the log is purged past the cursor of a feed, which scans the records");
                Ok((Vec::new(), self.scan_from(position), false))
            }
        }
    }
}
