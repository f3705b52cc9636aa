//! How far the feeds of one copy have come: what is committed, and what of that is saved.
//!
//! Contract: a cursor, and the seal and time that go with it, count only after every record of its batch has committed here
//! (rule 13). Cursors are saved later still: a batch that comes again within the route's grace changes nothing. A seal counts only
//! once the cursors after it are saved, so that no record of a drained generation comes again, when its tombstone may have ended
//! (rule 14).

use super::entry::WantedFeeds;
use super::known::FeedProgress;
use bincode::{Decode, Encode};
use hapax_core::LogTime;
use hapax_wire::region::{Cursor, FeedEnd};

/// What outlasts a coordinator. The encoding is frozen.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct SavedCursors {
    /// The number of the copy.
    copy: u64,
    /// By source shard.
    cursors: Vec<Cursor>,
}

/// What one feed has committed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Feed {
    pub(crate) cursor: Cursor,
    pub(crate) sealed: u64,
    reached: LogTime,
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
    committed: Vec<Feed>,
    saved: SavedCursors,
    /// The seal that all saved cursors are past.
    saved_seal: u64,
}

impl FeedCursors {
    /// Continues from what was saved for the same feeds, or else from their beginning.
    pub(crate) fn resume(wanted: WantedFeeds, saved: Option<SavedCursors>) -> Self {
        let shards = wanted.shards.min(hapax_core::limits::SHARDS) as usize;
        let beginning = || SavedCursors { copy: wanted.copy, cursors: vec![Cursor::default(); shards] };
        let saved =
            saved.filter(|it| it.copy == wanted.copy && it.cursors.len() == shards).unwrap_or_else(beginning);

        let feed = |cursor: &Cursor| Feed { cursor: cursor.clone(), ..Feed::default() };
        Self { committed: saved.cursors.iter().map(feed).collect(), saved, saved_seal: 0 }
    }

    /// The source shards.
    pub(crate) fn shards(&self) -> Vec<u32> {
        (0..).take(self.committed.len()).collect()
    }

    pub(crate) fn of(&self, shard: u32) -> &Feed {
        &self.committed[shard as usize]
    }

    /// Notes that all records of a batch, which was asked for at `asked_at`, have committed.
    pub(crate) fn commit(&mut self, shard: u32, next: Cursor, end: Option<FeedEnd>, asked_at: LogTime) {
        let feed = &mut self.committed[shard as usize];
        feed.cursor = next;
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
        let cursors = self.committed.iter().map(|feed| feed.cursor.clone()).collect();
        let now = SavedCursors { copy: self.saved.copy, cursors };
        Save { cursors: (now != self.saved).then_some(now), sealed: self.committed_seal() }
    }

    /// Notes that the cursors of a save are stored. The feeds may have moved on since it began.
    pub(crate) fn end_save(&mut self, save: Save) {
        self.saved_seal = save.sealed;
        if let Some(cursors) = save.cursors {
            self.saved = cursors;
        }
    }

    pub(crate) fn progress(&self) -> FeedProgress {
        FeedProgress {
            copy: self.saved.copy,
            sealed: self.committed_seal().min(self.saved_seal),
            reached: self.committed.iter().map(|feed| feed.reached).min().unwrap_or_default(),
        }
    }

    fn committed_seal(&self) -> u64 {
        self.committed.iter().map(|feed| feed.sealed).min().unwrap_or(0)
    }
}
