//! Subscriptions: their filters, their bounds and their end.

use super::*;
use crate::telemetry::journal::tests::Given;
use hapax_core::Reply;

fn at(steady_ms: u64) -> Moment {
    Moment { wall_ms: 1_800_000_000_000 + steady_ms, steady_ms }
}

fn given(tenant: &str, operation: &str, key: &str, reply: Reply) -> Given {
    let mut given = Given::new(key, reply);
    given.address = hapax_client::address(tenant, operation, key).expect("an address");
    given
}

fn keys(watched: &Watched) -> String {
    watched.lines.iter().filter_map(|line| line.key.as_ref()?.text.as_deref()).collect()
}

#[test]
fn each_watcher_gets_what_its_filter_matches_once() {
    let (all, some) = (WatchFilter::default, |text: &str| Some(text.to_owned()));
    let cases = [
        (all(), "abcd"),
        (WatchFilter { tenant: some("acme"), ..all() }, "abd"),
        (WatchFilter { tenant: some("acme"), operation: some("pay"), ..all() }, "ab"),
        (WatchFilter { key_hex: some("63"), ..all() }, "c"),
        (WatchFilter { reply: some("conflict"), ..all() }, "b"),
    ];
    let answers = [
        given("acme", "pay", "a", Reply::Fenced),
        given("acme/eu", "pay", "b", Reply::Conflict),
        given("acme2", "pay", "c", Reply::Ignored),
        given("acme", "refund", "d", Reply::Fenced),
        given(".cluster", "map", "e", Reply::Fenced),
        given("acme", "pay", "f", Reply::Error(Refusal::definite(ErrorCode::NotLeader, ""))),
    ];
    let (watchers, served) = (Watchers::new("node-1", [7; 16]), answers.each_ref().map(Given::served));
    watchers.take(&served, at(0));
    for (id, (filter, _)) in (0..).zip(&cases) {
        assert_eq!(watchers.poll(id, filter, at(0)), Ok(Watched::default()));
    }
    watchers.take(&served, at(1));
    for (id, (filter, expected)) in (0..).zip(&cases) {
        assert_eq!(keys(&watchers.poll(id, filter, at(2)).unwrap()), *expected);
        assert_eq!(watchers.poll(id, filter, at(3)), Ok(Watched::default()));
    }
    watchers.take(&served, at(4));
    assert_eq!(keys(&watchers.poll(0, &cases[3].0, at(5)).unwrap()), "", "nothing from an earlier filter");
}

#[test]
fn a_wrong_filter_is_refused_by_its_field() {
    let (all, wrong) = (WatchFilter::default, || Some("No!".to_owned()));
    for (filter, field) in [
        (WatchFilter { tenant: wrong(), ..all() }, "tenant"),
        (WatchFilter { operation: wrong(), ..all() }, "operation"),
        (WatchFilter { key_hex: wrong(), ..all() }, "key"),
        (WatchFilter { reply: wrong(), ..all() }, "reply"),
    ] {
        let refusal = Watchers::new("node-1", [7; 16]).poll(1, &filter, at(0)).unwrap_err();
        assert_eq!((refusal.code, refusal.field.as_deref()), (ErrorCode::Invalid, Some(field)));
    }
}

#[test]
fn answers_beyond_the_rate_or_the_memory_are_counted() {
    let (watchers, all) = (Watchers::new("node-1", [7; 16]), WatchFilter::default());
    let (short, long) = (Given::new("k", Reply::Fenced), Given::new(&"\u{1}".repeat(255), Reply::Fenced));
    watchers.poll(1, &all, at(0)).unwrap();
    for second in 0..2 {
        watchers.take(&vec![short.served(); 1200], at(1000 * second));
        let watched = watchers.poll(1, &all, at(1000 * second)).unwrap();
        assert_eq!((watched.lines.len(), watched.dropped), (1000, 200));
    }
    watchers.take(&vec![long.served(); 1000], at(2000));
    let watched = watchers.poll(1, &all, at(2000)).unwrap();
    assert_eq!(watched.lines.len() as u64 + watched.dropped, 1000);
    assert!(watched.dropped > 0 && serde_json::to_vec(&watched).unwrap().len() < WAITING_BYTES_MAX + 4096);
}

#[test]
fn subscriptions_are_few_and_end_without_polls() {
    let (watchers, all) = (Watchers::new("node-1", [7; 16]), WatchFilter::default());
    for id in 0..8 {
        watchers.poll(id, &all, at(0)).unwrap();
    }
    assert_eq!(watchers.poll(8, &all, at(10_000)).unwrap_err().code, ErrorCode::Overloaded);
    assert_eq!(watchers.poll(8, &all, at(10_001)), Ok(Watched::default()));
    assert_eq!(watchers.poll(0, &all, at(10_002)).unwrap().missing.len(), 1, "it is told of its gap");
    assert_eq!(watchers.poll(0, &all, at(10_003)), Ok(Watched::default()));
    watchers.take(&[], at(30_000));
    assert!(!watchers.is_watched.load(Ordering::Relaxed));
}

#[test]
fn only_a_filter_with_a_key_or_a_reply_matches_imports() {
    let all = WatchFilter::default;
    let import = |key, is_dry_run| {
        let mut given = given("acme", "pay", key, Reply::Imported(hapax_core::StateKind::Completed));
        (given.verb, given.is_dry_run) = ("import", is_dry_run);
        given
    };
    let answers =
        [import("a", false), import("a", true), import("b", false), given("acme", "pay", "c", Reply::Fenced)];
    for (filter, expected) in [
        (all(), "c"),
        (WatchFilter { key_hex: Some("61".to_owned()), ..all() }, "a"),
        (WatchFilter { reply: Some("imported".to_owned()), ..all() }, "ab"),
    ] {
        let watchers = Watchers::new("node-1", [7; 16]);
        watchers.poll(1, &filter, at(0)).unwrap();
        watchers.take(&answers.each_ref().map(Given::served), at(0));
        assert_eq!(keys(&watchers.poll(1, &filter, at(1)).unwrap()), expected);
    }
}
