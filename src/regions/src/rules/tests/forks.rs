//! Feeds of shards that split (P13 of splits).

use crate::rules::fork::{Fork, fork, may_send_leftovers, passed_index, scans};
use crate::rules::{FeedCursors, WantedFeeds};
use hapax_core::regions::{Duty, Extension};
use hapax_core::split::{DropCursor, Phase, Scan, Slice, Split};
use hapax_core::{Address, Key, Operation, Tenant, Token, WallTime};
use hapax_wire::region::{self, Cursor, FeedEnd};

const SEEDED: WallTime = WallTime(7);
const SEAL: u64 = 100;

fn slice(shard: u32, modulus: u32) -> Slice {
    Slice::new(shard, modulus).unwrap()
}

fn at(index: u64) -> Cursor {
    Cursor { seeded: SEEDED, index, position: Token::from(50), ..Cursor::default() }
}

/// Shard 1 of 2, after it has split.
fn parent(phase: Phase) -> Split {
    Split { slice: slice(1, 4), attempt: 1, phase, since: SEAL, lost_until: Default::default() }
}

fn after_seal(cursor: &Cursor, phase: Phase) -> Fork {
    fork(slice(1, 2), cursor, slice(1, 4), Some(&parent(phase)), SEEDED)
}

#[test]
fn leftovers_go_only_to_a_standby_that_can_take_them() {
    let (tenant, operation) = (Tenant::new("acme").unwrap(), Operation::new("charge").unwrap());
    let record_in = |slice: Slice| {
        let mut all = (0..=u8::MAX).map(|it| Address::new(&tenant, &operation, &Key::new([it]).unwrap()));
        [(all.find(|it| slice.contains(it)).unwrap(), ())]
    };
    let (home, given) = (Duty::Home(Extension::default()), slice(3, 4));

    let cases = [(home, false), (home, true), (Duty::Standby(WallTime(1)), false)];
    let sends =
        |of| cases.map(|(duty, is_unmerged)| may_send_leftovers(duty, is_unmerged, given, &record_in(of)));
    assert_eq!(sends(given), [true, false, false]);
    assert_eq!(sends(slice(1, 4)), [true; 3], "what the parent keeps is current");
}

#[test]
fn a_feed_has_passed_the_seal_only_when_it_pulls_the_new_slice() {
    let passed = |asked, index| passed_index(asked, &at(index), Some(&parent(Phase::Sealed)));
    assert_eq!([40, SEAL, SEAL + 9].map(|index| passed(slice(1, 2), index)), [40, SEAL - 1, SEAL - 1]);
    assert_eq!(passed(slice(1, 4), SEAL), SEAL);
    assert_eq!(passed_index(slice(1, 2), &at(SEAL), None), SEAL);
}

#[test]
fn a_feed_that_keeps_up_reads_to_the_seal_and_forks_without_a_scan() {
    for phase in [Phase::Sealed, Phase::Dropping(DropCursor::default())] {
        assert_eq!(after_seal(&at(SEAL - 1), phase), Fork::Leftovers);
    }

    let kept = Cursor { slice: Some(slice(1, 4)), ..at(SEAL) };
    let given = Cursor { slice: Some(slice(3, 4)), ..at(0) };
    assert_eq!(after_seal(&at(SEAL), Phase::Whole), Fork::Feeds(vec![kept, given]));
}

#[test]
fn any_other_feed_forks_into_scans_from_its_position() {
    let scanning = Cursor { scan: Some(region::Scan { after: None, position: Token::from(90) }), ..at(SEAL) };
    let dropping = Phase::Dropping(DropCursor { doubts: Scan::Ended, ..DropCursor::default() });
    let cases = [
        (at(SEAL - 1), dropping),
        (at(SEAL - 1), Phase::Whole),
        (at(0), Phase::Sealed),
        (scanning, Phase::Sealed),
        (Cursor { seeded: WallTime(3), ..at(SEAL) }, Phase::Sealed),
    ];
    for (cursor, phase) in cases {
        let Fork::Feeds(feeds) = after_seal(&cursor, phase) else { panic!("{cursor:?}") };
        assert_eq!(Vec::from_iter(feeds.iter().map(|it| it.slice.unwrap())), [slice(1, 4), slice(3, 4)]);
        for feed in feeds {
            assert_eq!((feed.index, feed.position, feed.seeded), (0, cursor.position, cursor.seeded));
            assert!(feed.scan.is_some_and(|scan| scan.after.is_none()));
        }
    }
}

#[test]
fn a_feed_for_less_than_the_shard_has_shows_a_copy_unless_that_is_known() {
    assert_eq!(fork(slice(1, 4), &at(SEAL), slice(1, 2), None, SEEDED), Fork::SetBack);

    let joined = Cursor { seeded: SEEDED, slice: Some(slice(1, 2)), ..Cursor::default() };
    assert_eq!(fork(slice(1, 4), &at(SEAL), slice(1, 2), None, WallTime(9)), Fork::Feeds(vec![joined]));
}

#[test]
fn both_halves_must_come_to_a_seal_and_are_saved() {
    const TWO: WantedFeeds = WantedFeeds { copy: 5, shards: 2 };
    let mut cursors = FeedCursors::resume(TWO, None);
    let seal = |cursors: &mut FeedCursors, shard, sealed| {
        cursors.commit(shard, at(9), Some(FeedEnd { held_ms: 0, sealed }), WallTime(1));
        let save = cursors.begin_save();
        let saved = save.cursors.clone();
        cursors.end_save(save);
        (cursors.progress().sealed, saved)
    };
    seal(&mut cursors, 0, 3);
    seal(&mut cursors, 1, 1);

    let halves = scans(&at(9), [slice(1, 4), slice(3, 4)]);
    assert!(!cursors.replace(1, halves[..1].to_vec()), "the child's half would have no feed");
    assert!(cursors.replace(1, halves));
    assert_eq!(seal(&mut cursors, 1, 3).0, 1);
    let (sealed, saved) = seal(&mut cursors, 3, 3);
    assert_eq!((sealed, FeedCursors::resume(TWO, saved).shards()), (3, vec![0, 1, 3]));

    assert!(cursors.replace(1, vec![Cursor { slice: Some(slice(1, 2)), ..Cursor::default() }]));
    assert_eq!((cursors.shards(), cursors.progress().sealed), (vec![0, 1], 0));
}
