use super::super::ends::{Collector, RowEnd};
use super::super::list::Moved;
use super::*;

const CONFIG: WindowConfig =
    WindowConfig { head_bytes: 4_000, head_age_ms: 100, part_bytes: 1_000, linger_ms: 400 };

/// A part of 1000 bytes, of which the results are `result_bytes`. They expire during `results`, and the rest ends at `end`.
fn part(results: Range<u64>, result_bytes: usize, end: u64) -> Entry {
    let mut ends = Collector::default();
    let each = result_bytes / results.clone().count().max(1);
    results.for_each(|at| ends.add(RowEnd { result: Some((LogTime(at), each)), rest: None }, each));
    ends.add(RowEnd::at(LogTime(end)), 1_000 - result_bytes);
    Entry { bytes: 1_000, ends: ends.finish(), ..Entry::default() }
}

fn lasting() -> Entry {
    part(0..0, 0, u64::MAX)
}

fn list(windows: Vec<Vec<Entry>>) -> List {
    List { windows, opened_at: LogTime(1_000), ..List::default() }
}

fn facts(list: &List, now: u64) -> Facts<'_> {
    let head = Head::default();
    Facts { config: &CONFIG, list, head, now: LogTime(now), room_bytes: u64::MAX, spare_bytes: u64::MAX }
}

fn reclaim(window: usize, parts: Range<usize>) -> Option<Job> {
    Some(Job::Reclaim { window, parts })
}

#[test]
fn a_head_is_sealed_when_it_is_large_or_old_or_would_be_merged() {
    let list = list(Vec::new());
    let seals = |bytes, tables, now| {
        Facts { head: Head { bytes, tables, is_sealing: false }, ..facts(&list, now) }.next()
            == Some(Job::Seal)
    };
    assert_eq!([seals(3_999, 0, 1_000), seals(4_000, 0, 1_000)], [false, true]);
    assert_eq!([seals(1, 0, 1_099), seals(1, 0, 1_100), seals(0, 0, 9_000)], [false, true, false]);
    assert_eq!([seals(250, 11, 1_000), seals(249, 12, 1_000), seals(250, 12, 1_000)], [false, false, true]);
}

#[test]
fn a_part_waits_for_its_last_result_but_not_beyond_the_linger() {
    let with = |part| list(vec![vec![lasting(); 50], vec![lasting(), part, lasting()]]);
    let soon = with(part(10..20, 300, u64::MAX));
    assert_eq!([18, 19].map(|now| facts(&soon, now).next()), [None, reclaim(1, 1..2)]);
    let tiny = with(part(10..11, 1, u64::MAX));
    assert_eq!([409, 410].map(|now| facts(&tiny, now).next()), [None, reclaim(1, 1..2)]);
    let erased = with(Entry { erased_at: Some(LogTime(10)), ..lasting() });
    assert_eq!([409, 410].map(|now| facts(&erased, now).next()), [None, reclaim(1, 1..2)]);
}

#[test]
fn waste_beyond_a_tenth_is_reclaimed_where_it_is_densest() {
    let wasted = |superseded_bytes| Entry { superseded_bytes, ..lasting() };
    let with =
        |last| list(vec![vec![lasting(); 16], vec![wasted(200)], vec![wasted(700), wasted(800), last]]);
    assert_eq!(facts(&with(wasted(300)), 5).next(), None);
    assert_eq!(facts(&with(wasted(301)), 5).next(), reclaim(2, 0..2));
}

#[test]
fn a_full_disk_only_drops_what_has_wholly_ended() {
    let list = List {
        moved: Moved { sealed: 0, unconverted_after: Some(Vec::new()) },
        ..list(vec![vec![part(1..2, 900, 50)], vec![part(1..2, 900, 7), part(1..2, 900, 50)]])
    };
    let head = Head { bytes: 9_000, ..Head::default() };
    let full = |now| Facts { head, room_bytes: 0, spare_bytes: 0, ..facts(&list, now) }.next();
    assert_eq!([6, 7].map(full), [None, reclaim(1, 0..1)]);
}

#[test]
fn a_full_disk_begins_with_the_oldest_part_and_with_none_that_is_half_alive() {
    let twice_counted = Entry { superseded_bytes: 500, ..part(1..2, 500, 50) };
    let list = list(vec![vec![twice_counted], vec![part(1..2, 900, 7)], vec![part(1..2, 900, 7)]]);
    assert_eq!(Facts { room_bytes: 0, spare_bytes: 0, ..facts(&list, 7) }.next(), reclaim(1, 0..1));
}

/// Seals windows of one size, and drops each once it is a life old.
#[test]
fn a_row_is_joined_about_twice_at_any_size() {
    for (life, joins_max) in [(64, 1.1), (256, 1.6), (2_000, 2.6)] {
        let mut list = list(Vec::new());
        let mut joined_bytes = 0;
        for now in 1..=3 * life {
            list.windows.push(vec![part(0..0, 0, now + life)]);
            list.windows.retain(|parts| parts[0].ends.ended_bytes(LogTime(now)) == 0);
            while let Some(Job::Join(run)) = facts(&list, now).join() {
                let bytes = list.windows[run.clone()].iter().map(|parts| parts[0].bytes).sum();
                let newest = list.windows[run.end - 1][0].clone();
                list.windows.splice(run, [vec![Entry { bytes, ..newest }]]);
                joined_bytes += if now > life { bytes } else { 0 };
            }
            assert!(list.windows.len() <= WINDOWS_MAX || now < 64, "{} windows at {now}", list.windows.len());
        }
        let joins = joined_bytes as f64 / (2_000 * life) as f64;
        assert!(joins <= joins_max, "{joins} joins with {life} windows in a life");
    }
}
