//! The sending side of the archive's feed: the next changes of one shard.
//!
//! Contract: unlike the feed of a route it has every tenant, and removals. A scan would show no removals, so where a route's feed
//! scans, this one is broken. The source keeps nothing about it but the log after what the archive has stored.

use super::log_walk::{AppliedLog, Walked, has_records_of, index_of};
use crate::leaders;
use crate::local::LocalRegion;
use crate::refusals::unavailable;
use crate::rules::fork::{self, Fork};
use hapax_core::{Address, Command, Refusal, WallTime};
use hapax_raft::shard::consensus::retained_log::ARCHIVE_FEED;
use hapax_raft::shard::consensus::state::ReplicaState;
use hapax_raft::shard::serve::scheduler::refusals::not_leader;
use hapax_store::records::AppliedMeta;
use hapax_wire::client::archive::{
    Changes, ChangesAsk, ChangesReply, FeedPosition, ShardSummary, encode_row,
};
use hapax_wire::region::Cursor;
use std::sync::Arc;

/// The bytes of rows in one reply, unless a single row is larger. Either fits a client's frame.
const ROWS_BYTES_MAX: usize = 768 << 10;
/// The bytes of log that are read for one reply.
const LOG_BYTES_MAX: usize = 1 << 20;

/// The next changes, from a shard that this node leads.
pub(crate) async fn changes(region: &LocalRegion, ask: ChangesAsk) -> Result<ChangesReply, Refusal> {
    let shard = ask.slice.shard();
    let replica = region.router.replicas().of(shard).ok_or_else(|| not_leader(None))?;
    leaders::confirm(&replica).await?;

    let state = Arc::clone(replica.state());
    let meta = state.records.applied();
    let log = region.context().log.group(replica.placement().log_group());
    let source = Source {
        log: AppliedLog { log, last: index_of(&meta), bytes_max: LOG_BYTES_MAX },
        seeded: region.last_loss(shard),
        map_version: region.context().map.now().version,
        state,
        meta,
        ask,
    };
    leaders::read(move || source.reply()).await?.ok_or_else(|| unavailable("the shard is being split"))
}

/// A shard as of one applied position.
struct Source {
    state: Arc<ReplicaState>,
    log: AppliedLog,
    meta: AppliedMeta,
    seeded: WallTime,
    map_version: u64,
    ask: ChangesAsk,
}

impl Source {
    /// `None` if a split is in the way for now.
    fn reply(&self) -> Result<Option<ChangesReply>, String> {
        let (asked, split) = (self.ask.slice, self.meta.split.get());
        let Some(own) = self.meta.split.served(self.state.shard, self.state.founded_shards) else {
            return Ok(None);
        };
        let opened_at = split.filter(|it| it.slice == asked).map_or(0, |it| it.since);
        let cursor = match self.ask.after {
            None if own == asked => Cursor { seeded: self.seeded, index: self.log.last, ..Cursor::default() },
            None => return Ok(None),
            Some(after) if after.seeded != self.seeded => return Ok(Some(ChangesReply::Broken)),
            Some(FeedPosition { index: 0, .. }) if opened_at == 0 => return Ok(Some(ChangesReply::Broken)),
            Some(FeedPosition { seeded, index, skip, entry }) => {
                let index = if index == 0 { opened_at } else { index };
                Cursor { seeded, index, skip, entry, ..Cursor::default() }
            }
        };
        if self.log.lacks(&cursor)? {
            return Ok(Some(ChangesReply::SetBack));
        }

        // A follower that is killed goes on from what it has stored. For a child that is its `Open`, at first.
        let stored_index = if self.ask.after.is_some() { self.ask.stored_index } else { cursor.index };
        let needed = if stored_index == 0 { opened_at } else { stored_index };
        self.state.retained_log.feed(ARCHIVE_FEED, needed.saturating_sub(1));

        match fork::fork(asked, &cursor, own, split, self.seeded) {
            Fork::Own => self.changes_after(cursor, true),
            Fork::Leftovers => self.changes_after(cursor, false),
            Fork::SetBack => Ok(Some(ChangesReply::SetBack)),
            Fork::Feeds(cursors) if cursors.iter().any(|it| it.scan.is_some()) => {
                Ok(Some(ChangesReply::Broken))
            }
            Fork::Feeds(cursors) => {
                let feeds = cursors.iter().filter_map(|it| Some((it.slice?, position_of(it))));
                Ok(Some(ChangesReply::Feeds(feeds.collect())))
            }
        }
    }

    /// `serves` is false if a child has a part of the slice by now.
    fn changes_after(&self, mut cursor: Cursor, serves: bool) -> Result<Option<ChangesReply>, String> {
        let mut rows = Vec::new();
        let is_wanted = |it: &Command| !it.address.is_reserved() && self.ask.slice.contains(&it.address);
        let take = |address: Address| {
            let stored = self.state.record(&address).map_err(|error| error.to_string())?;
            let record = stored.as_deref().and_then(|record| record.retained(self.meta.time));
            let row = encode_row(&address, record.as_deref()).map_err(|error| error.to_string())?;
            let has_room = rows.is_empty() || rows.len() + row.len() <= ROWS_BYTES_MAX;
            if has_room {
                rows.extend(row);
            }
            Ok(has_room)
        };
        let walked = self.log.walk(&mut cursor, is_wanted, take)?;
        if walked == Walked::Purged {
            return Ok(Some(ChangesReply::Broken));
        }

        // P13 of splits: a record that was read after a `Drop` would pass for removed.
        if !has_records_of(&self.state.records.applied().split, self.ask.slice) {
            return Ok(None);
        }

        cursor.entry = self.log.entry_at(cursor.index)?;
        let summary = ShardSummary {
            time: self.meta.time,
            lag_ms: self.state.lag().unwrap_or_default().ms,
            next_token: self.meta.routes.token_after(self.meta.epoch, self.log.last),
            format: self.meta.format,
            routes: self.meta.routes.clone(),
        };
        Ok(Some(ChangesReply::Changes(Box::new(Changes {
            rows: rows.into(),
            next: position_of(&cursor),
            is_all: serves && walked == Walked::All,
            summary,
            map_version: self.map_version,
        }))))
    }
}

fn position_of(&Cursor { seeded, index, skip, entry, .. }: &Cursor) -> FeedPosition {
    FeedPosition { seeded, index, skip, entry }
}
