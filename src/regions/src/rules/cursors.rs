//! How far the feeds of one copy have come: what is committed, and what of that is saved.
//!
//! Contract: a cursor, and the seal and time that go with it, count only after every record of its batch has committed here
//! (rule 13). Cursors are saved later still: a batch that comes again within the route's grace changes nothing. A seal counts only
//! once the cursors after it are saved, so that no record of a drained generation comes again, when its tombstone may have ended
//! (rule 14).

use super::entry::WantedFeeds;
use super::known::FeedProgress;
use bincode::{Decode, Encode};
use hapax_core::WallTime;
use hapax_core::split::Slice;
use hapax_wire::region::{Cursor, FeedEnd};
use std::collections::BTreeMap;

/// What outlasts a coordinator. The encoding is frozen.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct SavedCursors {
    /// The number of the copy.
    copy: u64,
    /// In the order of the source shards. Each shard of the founding has one, so the place of a cursor without a slice is its shard.
    cursors: Vec<Cursor>,
}

/// The slice of a cursor of this source shard.
fn slice_of(shard: u32, cursor: &Cursor, founded: u32) -> Option<Slice> {
    cursor.slice.or_else(|| Slice::new(shard, founded).ok())
}

/// P12 of splits: whether these feeds have each address of the source exactly once.
fn cover(feeds: &BTreeMap<u32, Feed>, founded: u32) -> bool {
    let slices = feeds.iter().map(|(shard, feed)| slice_of(*shard, &feed.cursor, founded));
    slices.collect::<Option<Vec<_>>>().is_some_and(|slices| Slice::cover(slices, founded))
}

/// What one feed has committed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Feed {
    pub(crate) cursor: Cursor,
    pub(crate) sealed: u64,
    reached: WallTime,
}

/// The cursors at one moment, with the seal that all of them are past.
#[derive(Debug)]
pub(crate) struct Save {
    /// `None` if these are saved already.
    pub(crate) cursors: Option<SavedCursors>,
    pub(crate) sealed: u64,
}

/// All feeds of one copy.
#[derive(Debug)]
pub(crate) struct FeedCursors {
    /// By source shard.
    committed: BTreeMap<u32, Feed>,
    /// How many data shards the source was founded with.
    founded: u32,
    saved: SavedCursors,
    /// The seal that all saved cursors are past.
    saved_seal: u64,
}

impl FeedCursors {
    /// Continues from what was saved for the same feeds, or else from their beginning.
    pub(crate) fn resume(wanted: WantedFeeds, saved: Option<SavedCursors>) -> Self {
        let founded = wanted.shards.min(hapax_core::limits::SHARDS);
        let feeds = |saved: &SavedCursors| {
            let feed = |(place, cursor): (u32, &Cursor)| {
                (cursor.slice.map_or(place, Slice::shard), Feed { cursor: cursor.clone(), ..Feed::default() })
            };
            (0..).zip(&saved.cursors).map(feed).collect::<BTreeMap<_, _>>()
        };

        let beginning =
            || SavedCursors { copy: wanted.copy, cursors: vec![Cursor::default(); founded as usize] };
        let saved =
            saved.filter(|it| it.copy == wanted.copy && cover(&feeds(it), founded)).unwrap_or_else(beginning);
        Self { committed: feeds(&saved), founded, saved, saved_seal: 0 }
    }

    /// The source shards.
    pub(crate) fn shards(&self) -> Vec<u32> {
        self.committed.keys().copied().collect()
    }

    pub(crate) fn of(&self, shard: u32) -> &Feed {
        &self.committed[&shard]
    }

    /// Replaces the feed of a shard that has another slice, and all that the new ones overlap. Returns false, and changes nothing,
    /// if an address would be left without a feed.
    pub(crate) fn replace(&mut self, shard: u32, cursors: Vec<Cursor>) -> bool {
        let founded = self.founded;
        let old = self.of(shard).clone();
        let mut feeds = self.committed.clone();
        for cursor in cursors {
            let Some(new) = cursor.slice else { return false };

            // Only a part of a feed has come as far as that feed.
            let is_part = slice_of(shard, &old.cursor, founded).is_some_and(|it| it.includes(new));
            let feed = Feed { cursor, ..if is_part { old.clone() } else { Feed::default() } };
            feeds.retain(|shard, it| {
                !slice_of(*shard, &it.cursor, founded).is_some_and(|it| it.overlaps(new))
            });
            feeds.insert(new.shard(), feed);
        }

        let is_whole = cover(&feeds, founded);
        if is_whole {
            self.committed = feeds;
        }
        is_whole
    }

    /// Notes that all records of a batch, which was asked for at `asked_at`, have committed.
    pub(crate) fn commit(&mut self, shard: u32, next: Cursor, end: Option<FeedEnd>, asked_at: WallTime) {
        let Some(feed) = self.committed.get_mut(&shard) else { return };
        feed.cursor = Cursor { slice: feed.cursor.slice, ..next };
        if let Some(end) = end {
            feed.sealed = end.sealed;
            feed.reached = asked_at.after(end.held_ms);
        }
    }

    /// Whether all feeds have come to a seal that does not count yet.
    pub(crate) fn must_save(&self) -> bool {
        self.saved_seal < self.committed_seal()
    }

    pub(crate) fn begin_save(&self) -> Save {
        debug_assert!(
            self.committed.is_empty() || cover(&self.committed, self.founded),
            "each address has one feed"
        );
        let cursors = self.committed.values().map(|feed| feed.cursor.clone()).collect();
        let now = SavedCursors { copy: self.saved.copy, cursors };
        Save { cursors: (now != self.saved).then_some(now), sealed: self.committed_seal() }
    }

    /// Notes that the cursors of a save are stored. The feeds may have moved on since it began.
    pub(crate) fn end_save(&mut self, save: Save) {
        self.saved_seal = save.sealed;
        if let Some(cursors) = save.cursors {
            debug_assert!(cursors.copy == self.saved.copy, "cursors belong to one copy");
            self.saved = cursors;
        }
    }

    pub(crate) fn progress(&self) -> FeedProgress {
        FeedProgress {
            copy: self.saved.copy,
            sealed: self.committed_seal().min(self.saved_seal),
            reached: self.committed.values().map(|feed| feed.reached).min().unwrap_or_default(),
        }
    }

    fn committed_seal(&self) -> u64 {
        self.committed.values().map(|feed| feed.sealed).min().unwrap_or(0)
    }
}
