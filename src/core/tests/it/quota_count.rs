//! Counting what holds quotas while records change, and what a leader answers meanwhile.

use crate::world::*;
use hapax_core::command::{Command, ForgetMode};
use hapax_core::policy::Mode;
use hapax_core::quota::{NextPage, Usage};
use hapax_core::{
    Address, ErrorCode, LogTime, Operation, QuotaLimits, Quotas, Record, Reply, Step, Tenant, Token,
};
use proptest::prelude::*;
use std::ops::Bound;
use std::sync::Arc;

const PAGE: usize = 3;

/// What a store gives for a page: its records, and where it ends unless that was the last one.
type Rows = (Vec<(Address, Arc<Record>)>, Option<Vec<u8>>);

fn read(world: &World, page: &NextPage) -> Rows {
    let from = page.after.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
    let rows = world.records.0.range::<[u8], _>((from, Bound::Unbounded)).take(PAGE);
    let rows: Vec<_> = rows.map(|(address, record)| (address.clone(), Arc::clone(record))).collect();
    let end = rows.last().filter(|_| rows.len() == PAGE).map(|(address, _)| address.canonical().to_vec());
    (rows, end)
}

fn add(quotas: &mut Quotas, page: &NextPage, (rows, end): Rows) {
    quotas.add_page(page, rows.iter().map(|(address, record)| (address, &**record)), end);
}

fn count_all(world: &World, quotas: &mut Quotas) {
    while let Some(page) = quotas.next_page() {
        add(quotas, &page, read(world, &page));
    }
}

fn names(tenant: &str) -> (Tenant, Operation) {
    (Tenant::new(tenant).unwrap(), Operation::new("pay").unwrap())
}

fn at(tenant: &str, key: &str, command: Command) -> Command {
    Command { address: address_of(tenant, "pay", key), ..command }
}

fn count(quotas: &mut Quotas, step: &Step<'_>) {
    quotas.advance(step.at.time);
    if let Some(after) = crate::quotas::record_after(step) {
        quotas.replace(&step.command.address, step.found, after);
    }
}

/// Runs a command with what follows beside it.
fn follow(world: &mut World, quotas: &mut Quotas, time: u64, command: Command) -> Reply {
    world.batch(time, vec![command], |step| count(quotas, &step)).remove(0)
}

/// One entry of a shard, or one step of a count.
#[derive(Clone, Debug)]
enum Act {
    Command {
        key: u8,
        verb: u8,
        ms: u64,
    },
    Ask,
    Read,
    Add,
    Replace,
    /// From what was stored.
    Restart,
}

fn act() -> impl Strategy<Value = Act> {
    let ms = prop_oneof![4 => 0u64..100, 1 => 0u64..60_000];
    prop_oneof![
        12 => (0u8..12, 0u8..6, ms).prop_map(|(key, verb, ms)| Act::Command { key, verb, ms }),
        3 => Just(Act::Ask),
        3 => Just(Act::Read),
        3 => Just(Act::Add),
        1 => Just(Act::Replace),
        2 => Just(Act::Restart),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 512, failure_persistence: None, ..ProptestConfig::default() })]

    /// Whatever changes while pages are read, at the end the count is that of a ledger which followed every change.
    #[test]
    fn a_count_beside_changes_misses_none_and_counts_none_twice(acts in prop::collection::vec(act(), 1..120)) {
        let (mut world, mut ledger, mut now) = (World::new(), Quotas::empty(), 1000);
        let mut quotas = Quotas::uncounted(LogTime(now));
        let (mut asked, mut got): (Option<NextPage>, Option<Rows>) = (None, None);
        let mut stored = std::collections::BTreeMap::new();
        for act in acts {
            match act {
                Act::Command { key, verb, ms } => {
                    now += ms;
                    let (tenant, key) = (["acme/m1", "zeta"][usize::from(key % 2)], format!("k{key}"));
                    let found = world.records.0.get(&address_of(tenant, "pay", &key));
                    let token = found.map_or(Token::from(9), |record| record.token);
                    let command = match verb {
                        0 | 1 => claim(verb + 1),
                        2 => complete(token),
                        3 => release(token),
                        4 => mark(token, now),
                        _ => forget(token, ForgetMode::Reset, true),
                    };
                    world.batch(now, vec![at(tenant, &key, command)], |step| {
                        count(&mut ledger, &step);
                        count(&mut quotas, &step);
                    });
                }
                Act::Ask => (asked, got) = (quotas.next_page(), None),
                Act::Read => got = asked.as_ref().map(|page| read(&world, page)),
                // The same page may come again, also where the records were replaced since.
                Act::Add => {
                    if let (Some(page), Some(rows)) = (&asked, got.take()) {
                        add(&mut quotas, page, rows);
                    }
                }
                Act::Replace => {
                    let old = std::mem::replace(&mut quotas, Quotas::uncounted(LogTime(now)));
                    quotas.follow(&old);
                    stored.clear();
                }
                Act::Restart => {
                    let sections = quotas.take_changed().into_iter();
                    stored.extend(sections.map(|it| ((it.scope.clone(), it.counted, it.number), it)));
                    quotas = Quotas::stored(quotas.now(), quotas.covered());
                    stored.values().for_each(|section| quotas.restore(section));
                    (asked, got) = (None, None);
                }
            }
        }
        count_all(&world, &mut quotas);
        for tenant in ["acme/m1", "zeta"] {
            let (tenant, operation) = names(tenant);
            prop_assert_eq!(quotas.usage(&tenant, &operation), ledger.usage(&tenant, &operation));
        }
    }
}

#[test]
fn a_page_beside_which_too_much_changed_is_read_again() {
    let (mut world, mut quotas) = (World::new(), Quotas::uncounted(LogTime(1000)));
    follow(&mut world, &mut quotas, 1000, at("acme", "first", claim(1)));
    let page = quotas.next_page().unwrap();
    let rows = read(&world, &page);
    for n in 0..20_000 {
        follow(&mut world, &mut quotas, 1000, at("acme", &format!("k{n}"), claim(1)));
    }
    add(&mut quotas, &page, rows);
    assert_eq!(quotas.next_page().unwrap().after, None);
    count_all(&world, &mut quotas);
    let (tenant, operation) = names("acme");
    assert_eq!(quotas.usage(&tenant, &operation), Some(Usage { inflight: 20_001, records: 20_001 }));
}

#[test]
fn until_all_is_counted_only_what_counts_against_a_quota_is_refused() {
    let (mut world, mut quotas) = (World::new(), Quotas::uncounted(LogTime(1000)));
    follow(&mut world, &mut quotas, 1000, at("acme", "running", claim(1)));
    let token = granted(&follow(&mut world, &mut quotas, 1000, at("acme", "open", claim(1)))).token;
    follow(&mut world, &mut quotas, 1000, at("acme", "open", release(token)));
    let none = QuotaLimits::default();
    let inflight = QuotaLimits { max_inflight: Some(9), ..none };
    let records = QuotaLimits { max_records: Some(9), ..none };
    let ask = |quotas: &mut Quotas, key: &str, limits, mode| {
        let command = at("acme", key, claim_with(2, |claim| claim.terms.mode = mode));
        let found = world.records.0.get(&command.address).map(|record| &**record);
        quotas.refuse(&command, found, limits, 1, 0, LogTime(1010))
    };
    let is_passing = |reply: Option<Reply>| match reply {
        Some(Reply::Error(refusal)) => refusal.code == ErrorCode::Unavailable && refusal.definite,
        other => panic!("{other:?}"),
    };
    for limits in [inflight, records] {
        assert!(is_passing(ask(&mut quotas, "new", limits, Mode::Enforce)));
        assert_eq!(ask(&mut quotas, "running", limits, Mode::Enforce), None);
        assert_eq!(ask(&mut quotas, "new", limits, Mode::Observe), None);
        assert_eq!(ask(&mut quotas, "new", limits, Mode::Off), None);
    }
    assert!(is_passing(ask(&mut quotas, "open", inflight, Mode::Enforce)), "a takeover begins a run");
    assert_eq!(ask(&mut quotas, "open", records, Mode::Enforce), None, "but makes no record");
    assert_eq!(ask(&mut quotas, "new", none, Mode::Enforce), None);
    count_all(&world, &mut quotas);
    assert_eq!(ask(&mut quotas, "new", inflight, Mode::Enforce), None);
    let full = QuotaLimits { max_inflight: Some(1), ..none };
    assert!(matches!(
        ask(&mut quotas, "new", full, Mode::Enforce),
        Some(Reply::Error(refusal)) if refusal.code == ErrorCode::Quota
    ));
}

#[test]
fn a_quota_that_is_full_by_half_of_the_count_is_full() {
    let (mut world, mut quotas) = (World::new(), Quotas::uncounted(LogTime(1000)));
    for n in 0..PAGE + 1 {
        follow(&mut world, &mut quotas, 1000, at("acme", &format!("k{n}"), claim(1)));
    }
    let page = quotas.next_page().unwrap();
    add(&mut quotas, &page, read(&world, &page));
    assert!(!quotas.is_counted());
    let limits = QuotaLimits { max_inflight: Some(PAGE as u64), max_records: None };
    let refused = quotas.refuse(&at("acme", "new", claim(2)), None, limits, 1, 0, LogTime(1010));
    assert!(matches!(refused, Some(Reply::Error(refusal)) if refusal.code == ErrorCode::Quota));
}
