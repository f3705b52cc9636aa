//! When the progress of feeds counts.

use crate::rules::{FeedCursors, WantedFeeds};
use hapax_core::WallTime;
use hapax_wire::region::{Cursor, FeedEnd};

const TWO: WantedFeeds = WantedFeeds { copy: 5, shards: 2 };

fn commit(cursors: &mut FeedCursors, shard: u32, index: u64, sealed: u64) {
    let end = FeedEnd { held_ms: 1, sealed };
    cursors.commit(shard, Cursor { index, ..Cursor::default() }, Some(end), WallTime(index * 10));
}

fn save(cursors: &mut FeedCursors) {
    let save = cursors.begin_save();
    cursors.end_save(save);
}

#[test]
fn the_slowest_feed_is_the_progress() {
    let mut cursors = FeedCursors::resume(TWO, None);
    commit(&mut cursors, 0, 7, 3);
    save(&mut cursors);
    assert_eq!((cursors.progress().sealed, cursors.progress().reached), (0, WallTime::ZERO));

    cursors.commit(1, Cursor { index: 2, ..Cursor::default() }, None, WallTime(20));
    assert_eq!(cursors.progress().reached, WallTime::ZERO, "that batch was not the last");

    commit(&mut cursors, 1, 4, 1);
    save(&mut cursors);
    assert_eq!((cursors.progress().sealed, cursors.progress().reached), (1, WallTime(41)));
}

#[test]
fn a_seal_counts_only_after_a_save_that_began_after_it() {
    let mut cursors = FeedCursors::resume(TWO, None);
    commit(&mut cursors, 0, 7, 1);
    commit(&mut cursors, 1, 3, 0);
    assert!(!cursors.must_save());

    let early = cursors.begin_save();
    commit(&mut cursors, 1, 4, 1);
    cursors.end_save(early);
    assert!(cursors.must_save() && cursors.progress().sealed == 0);

    let late = cursors.begin_save();
    assert!(late.cursors.is_some() && cursors.progress().sealed == 0);
    cursors.end_save(late);
    assert!(!cursors.must_save() && cursors.progress().sealed == 1);
    assert!(cursors.begin_save().cursors.is_none());
}

#[test]
fn saved_cursors_are_only_for_their_own_copy_and_shards() {
    let mut cursors = FeedCursors::resume(TWO, None);
    commit(&mut cursors, 1, 4, 1);
    let saved = cursors.begin_save().cursors;
    let resumed = |wanted| FeedCursors::resume(wanted, saved.clone()).of(1).clone();
    assert_eq!((resumed(TWO).cursor.index, resumed(TWO).sealed), (4, 0));
    assert_eq!(resumed(WantedFeeds { copy: 6, ..TWO }).cursor.index, 0);
    assert_eq!(resumed(WantedFeeds { shards: 3, ..TWO }).cursor.index, 0);
}

#[test]
fn saved_cursors_have_their_golden_bytes() {
    let mut cursors = FeedCursors::resume(TWO, None);
    commit(&mut cursors, 1, 4, 1);
    let bytes = bincode::encode_to_vec(cursors.begin_save().cursors.unwrap(), bincode::config::standard());
    assert_eq!(bytes.unwrap(), [5, 2, 0, 0, 0, 0, 0, 0, 4, 0, 0, 0]);
}
