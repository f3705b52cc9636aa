//! What the page and `hapax top` see. Nothing here scrapes.

use super::*;
use crate::telemetry::report::{Heavy, HeavyPair};

#[test]
fn real_names_and_rates_are_there_without_a_list() {
    let mut node = Node::new(100, &[]);
    node.pass(4000);
    let claim = |reply| Answered::claim("acme", "pay", reply).queued_us(1500);
    for (times, reply) in [(10, grant(None)), (20, in_flight()), (2, mismatch()), (8, unclear())] {
        node.take(times, &claim(reply));
    }
    let merged = node.merged();
    let ([operation], [row]) = (&merged.operations[..], &merged.pairs[..]) else { panic!("{merged:?}") };
    assert_eq!((merged.claims_per_second, row.claims_per_second, row.stopped_per_second), (10.0, 10.0, 5.0));
    assert_eq!((&row.pair, row.is_labelled), (&pair("acme", "pay"), false));
    assert_eq!((row.stopped, row.mismatch, row.errors), (Some(0.625), Some(0.05), Some(8)));
    assert!(row.p99_ms.is_some_and(|ms| (ms - 1.99).abs() < 1e-9), "{row:?}");
    assert_eq!((operation.operation.as_str(), operation.stopped, operation.errors), ("pay", Some(0.625), 8));
    node.relabel(false);
    assert!(node.merged().pairs[0].is_labelled);
}

#[test]
fn the_minute_and_the_hour_slide() {
    let mut node = Node::new(100, &[]);
    for _ in 0..185 {
        node.take(3, &Answered::granted("acme", "pay"));
        node.pass(1000);
    }
    let merged = node.merged();
    assert_eq!((merged.claims_per_second, merged.operations[0].last_hour.len()), (3.0, 60));
    assert_eq!(merged.operations[0].last_hour[55..], [0, 180, 180, 180, 15]);
    node.pass(MINUTE_MS);
    let merged = node.merged();
    let row = &merged.operations[0];
    assert_eq!((row.claims_per_second, row.stopped, row.p99_ms, merged.pairs.len()), (0.0, None, None, 0));
    assert_eq!(row.last_hour[55..], [180, 180, 180, 15, 0]);
    node.pass(HOUR_MS);
    assert_eq!(node.merged().operations, []);
}

#[test]
fn rates_are_added_and_the_percentile_is_that_of_all_calls() {
    let (mut old, mut young) = (Node::new(100, &[]), Node::new(100, &[]));
    old.take(995, &Answered::granted("acme", "pay").queued_us(400));
    young.take(5, &Answered::granted("acme", "pay").queued_us(900_000));
    old.protect("acme", "pay", money(5, "EUR"));
    young.protect("acme", "pay", money(7, "EUR"));
    old.pass(5000);
    young.pass(1000);
    let sent = |node: &Node| serde_json::to_string(&node.traffic.report(node.now)).unwrap();
    let merged = merge(&[&old, &young].map(|node| serde_json::from_str(&sent(node)).unwrap()), &[]);
    assert_eq!(
        (merged.claims_per_second, merged.day.claims, merged.day.protected[0].minor_units),
        (204.0, 1000, 12)
    );
    assert!(merged.pairs[0].p99_ms.is_some_and(|ms| ms < 0.5), "{merged:?}");
    assert_eq!(merged.operations[0].p99_ms, merged.pairs[0].p99_ms);
}

#[test]
fn the_smallest_of_5000_tenants_is_named_when_it_retries() {
    let mut node = Node::new(100, &[]);
    let crowd = |node: &Node| {
        for n in 0..4999 {
            node.take(if n < 600 { 100 } else { 1 }, &Answered::granted(&format!("t{n}"), "pay"));
        }
    };
    crowd(&node);
    node.relabel(false);
    crowd(&node);
    node.take(150, &Answered::claim("smallest", "pay", in_flight()));
    node.pass(5000);
    let (smallest, reports) = (pair("smallest", "pay"), [node.traffic.report(node.now)]);
    let hitter = HeavyPair { pair: smallest.clone(), per_second: 30.0, stopped_per_second: 30.0 };
    let heavy = [Heavy { pairs: vec![hitter], keys: Vec::new() }];
    let merged = merge(&reports, &heavy);
    let row = merged.pairs.iter().find(|row| row.pair == smallest).unwrap();
    assert_eq!((row.is_labelled, row.stopped_per_second, row.stopped, row.errors), (false, 30.0, None, None));
    assert_eq!(merged.claims_per_second, f64::from(2 * (600 * 100 + 4399) + 150) / 5.0);

    // After the next sweep it has figures of its own, and is reported although 600 others are busier.
    node.pass(5000);
    node.take(150, &Answered::claim("smallest", "pay", in_flight()));
    let merged = node.merged();
    assert_eq!(merged.pairs.iter().find(|row| row.pair == smallest).unwrap().stopped, Some(1.0));
    assert!(merged.pairs.is_sorted_by(|a, b| a.claims_per_second >= b.claims_per_second));
}

#[test]
fn heavy_hitters_do_not_change_exact_figures() {
    let mut node = Node::new(0, &[]);
    node.take(10, &Answered::claim("acme", "pay", in_flight()));
    node.pass(5000);
    let hitter = HeavyPair { pair: pair("acme", "pay"), per_second: 9.0, stopped_per_second: 9.0 };
    let merged = merge(&[node.traffic.report(node.now)], &[Heavy { pairs: vec![hitter], keys: Vec::new() }]);
    assert_eq!(merged, node.merged());
}

#[test]
fn operations_without_room_add_up_as_other() {
    let mut node = Node::new(100, &[]);
    for n in 0..300 {
        node.take(2, &Answered::granted("acme", &format!("o{n}")));
    }
    node.pass(10_000);
    node.take(400, &Answered::granted("acme", "pay"));
    let rows = node.merged().operations;
    let busiest: Vec<_> = rows[..2].iter().map(|row| (row.operation.as_str(), row.last_hour[59])).collect();
    assert_eq!((busiest, rows.len()), (vec![("OTHER", 600 - 63 * 2), ("pay", 400)], 65));
}

#[test]
fn the_day_ages_by_the_steady_clock() {
    let mut node = Node::new(100, &[]);
    node.take(2, &Answered::claim("acme", "pay", in_flight()));
    node.protect("acme", "pay", money(5, "EUR"));
    node.pass(12 * HOUR_MS);
    node.take(1, &Answered::granted("acme", "pay"));
    assert_eq!(node.merged().day.since_ms, START.wall_ms);
    for wall_ms in [START.wall_ms + 1000 * HOUR_MS, 7, node.now.wall_ms] {
        node.now.wall_ms = wall_ms;
        let day = node.merged().day;
        assert_eq!((day.claims, day.duplicates_stopped, day.protected.len()), (3, 2, 1));
    }
    node.pass(12 * HOUR_MS - 1);
    assert_eq!(node.merged().day.claims, 3);
    node.pass(1);
    let day = node.merged().day;
    assert_eq!((day.claims, day.duplicates_stopped, day.protected.len()), (1, 0, 0));
    assert_eq!(day.since_ms, START.wall_ms + 15 * MINUTE_MS);
}

#[test]
fn the_day_survives_a_restart_and_ages_meanwhile() {
    let mut node = Node::new(100, &[]);
    node.take(1, &Answered::granted("acme", "pay"));
    node.pass(20 * HOUR_MS);
    node.take(2, &Answered::granted("acme", "pay"));
    node.protect("acme", "pay", money(u64::MAX, "EUR"));
    node.protect("acme", "pay", money(u64::MAX, "EUR"));
    let saved = node.traffic.save(node.now);
    let restarted = |wall_ms| {
        let again = Node::at(node.section.clone(), Moment { wall_ms, steady_ms: 0 });
        again.take(10, &Answered::granted("acme", "pay"));
        assert!(again.traffic.restore(&saved, again.now));
        again.merged().day
    };
    let (before, day) = (node.merged().day, restarted(node.now.wall_ms + HOUR_MS));
    assert_eq!((day.claims, day.since_ms, day.protected), (13, START.wall_ms, before.protected));
    assert_eq!([5, 25].map(|hours| restarted(node.now.wall_ms + hours * HOUR_MS).claims), [12, 10]);
    assert_eq!(restarted(START.wall_ms - HOUR_MS).claims, 13, "the wall clock went back");
}

#[test]
fn a_damaged_file_changes_nothing() {
    let node = Node::new(100, &[]);
    node.take(1, &Answered::granted("acme", "pay"));
    let (saved, again) = (node.traffic.save(node.now), Node::new(100, &[]));
    for at in 0..saved.len() {
        let mut flipped = saved.clone();
        flipped[at] ^= 1;
        assert!(
            !again.traffic.restore(&flipped, again.now) && !again.traffic.restore(&saved[..at], again.now)
        );
    }
    assert_eq!(again.merged().day.claims, 0);
}

#[test]
fn what_nodes_send_is_under_300_kb_with_the_longest_names() {
    let node = Node::new(500, &[]);
    let segment = "t".repeat(64);
    let longest = |n: usize| {
        let tenant = format!("{segment}/{segment}/{segment}/{n:064}");
        Answered::granted(&tenant, &format!("{:0128}", n % 200))
    };
    for first in (0..800).step_by(100) {
        (first..first + 100).for_each(|n| node.take(10, &longest(n)));
        node.relabel(false);
    }
    currency::listed().for_each(|(it, _)| node.protect("acme", "pay", money(u64::MAX, it.name())));
    (0..40).for_each(|n| node.protect("acme", "pay", money(u64::MAX, &unlisted(n))));
    let (list, candidates) = (node.traffic.labels(), node.traffic.candidates(node.now));
    assert_eq!((list.pairs.len(), candidates.pairs.len(), candidates.operations.len()), (500, 600, 128));
    // As if every count had this many digits.
    let grown = |json: String, digits: usize| {
        let counts = json.split([',', '[', ']', '}', ':']).filter(|it| it.parse::<u64>().is_ok());
        json.len() + counts.map(|count| digits.saturating_sub(count.len())).sum::<usize>()
    };
    let bytes = [
        grown(serde_json::to_string(&list).unwrap(), 20),
        grown(serde_json::to_string(&candidates).unwrap(), 20),
        grown(serde_json::to_string(&node.traffic.report(node.now)).unwrap(), 8),
    ];
    assert!(bytes.iter().all(|bytes| *bytes < 300_000), "{bytes:?}");
}
