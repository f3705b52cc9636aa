use super::*;
use crate::address::{Key, Operation, Tenant};
use crate::policy::{Policy, PolicyRule, PolicyTable};

const DAY: u64 = 86_400_000;

fn policies(default_days: u64, rules: &[(&str, Option<&str>, u64)]) -> Policies {
    let policy = |days: u64| Policy { memory_ms: (days - 1) * DAY, ..Policy::default() };
    let rule = |(tenant, operation, days): &(&str, Option<&str>, u64)| PolicyRule {
        tenant: (*tenant).to_owned(),
        operation: operation.map(str::to_owned),
        policy: policy(*days),
    };
    Policies::new(&PolicyTable { default: policy(default_days), rules: rules.iter().map(rule).collect() })
        .unwrap()
}

fn days(default_days: u64, rules: &[(&str, Option<&str>, u64)]) -> Memories {
    Memories::of(&policies(default_days, rules))
}

fn day(number: u64) -> WallTime {
    WallTime(number * DAY)
}

/// The day from which a request of the day `sent` may be forgotten.
fn forgotten(remembered: &Remembered, tenant: &str, operation: &str, sent: u64) -> Option<u64> {
    let address = Address::new(
        &Tenant::new(tenant).unwrap(),
        &Operation::new(operation).unwrap(),
        &Key::new("k").unwrap(),
    );
    remembered.earlier.forgotten_at(&address, day(sent).as_log_time()).map(|at| at.0 / DAY)
}

fn after(changes: &[(u64, &Memories)]) -> Remembered {
    let mut remembered = Remembered::default();
    for (at, memories) in changes {
        remembered.replace(memories, day(*at));
    }
    remembered
}

#[test]
fn memories_are_found_as_policies_are() {
    let rules = [
        ("a", Some("pay"), 30),
        ("a/b", Some("mail"), 2),
        ("a/b/c", None, 8),
        ("a-x", None, 5),
        ("a/d", Some("pay"), 8),
    ];
    let (policies, memories) = (policies(8, &rules), days(8, &rules));

    for tenant in ["a", "a/b", "a/b/c", "a/b/c/d", "a/b/e", "a-x", "a/d", "z"] {
        for operation in ["pay", "mail", "other"] {
            let policy = policies.find(tenant, operation);
            let expected = policy.retention_success_ms + policy.memory_ms;
            assert_eq!(memories.find(tenant, operation), expected, "{tenant} {operation}");
        }
    }
}

#[test]
fn only_what_was_sent_before_a_memory_grew_is_judged_by_the_old_one() {
    let remembered = after(&[(0, &days(8, &[])), (100, &days(8, &[("acme", Some("pay"), 31)]))]);

    assert_eq!(forgotten(&remembered, "acme/m1", "pay", 99), Some(107));
    assert_eq!(forgotten(&remembered, "acme/m1", "pay", 101), None);
    assert_eq!(forgotten(&remembered, "acme/m1", "mail", 99), None);
    assert_eq!(forgotten(&remembered, "beta", "pay", 99), None);
}

#[test]
fn a_short_time_between_two_long_ones_counts() {
    let (long, short) = (days(31, &[]), days(2, &[]));
    assert_eq!(after(&[(0, &long), (10, &long), (20, &short)]).earlier, EarlierMemories::default());

    let remembered = after(&[(0, &long), (20, &short), (21, &long), (30, &days(365, &[]))]);
    let found = [20, 25, 31].map(|sent| forgotten(&remembered, "acme", "pay", sent));
    assert_eq!(found, [Some(22), Some(56), None]);
}

#[test]
fn another_region_counts_under_its_prefix_and_until_its_end() {
    let (present, prefix) = (days(31, &[]), Prefix::new("acme").unwrap());
    let theirs = after(&[(0, &days(2, &[])), (10, &days(8, &[]))]);
    let mut ours = after(&[(0, &present)]);
    ours.merge(&theirs, &prefix, (day(50), Some(day(20))), &present);

    let found = [5, 15, 25].map(|sent| forgotten(&ours, "acme/m1", "pay", sent));
    assert_eq!(found, [Some(7), Some(23), None]);
    assert_eq!(forgotten(&ours, "beta", "pay", 5), None);

    let before = ours.clone();
    ours.merge(&theirs, &prefix, (day(60), Some(day(20))), &present);
    ours.merge(&before.under(&prefix, &present), &prefix, (day(60), None), &present);
    assert_eq!(ours, before);
}

#[test]
fn many_changes_and_rules_are_bounded_without_forgetting_later() {
    let tables: Vec<Memories> = (2..42).map(|memory| days(memory, &[])).collect();
    let remembered = after(&(0..).step_by(10).zip(&tables).collect::<Vec<_>>());
    assert_eq!(remembered.earlier.0.len(), TABLES_MAX);
    for (sent, memory) in (5..).step_by(10).zip(2..41) {
        assert!(forgotten(&remembered, "acme", "pay", sent).unwrap() <= sent + memory);
    }

    let tenants: Vec<String> = (0..2_000).map(|number| format!("m{number}")).collect();
    let mut rules: Vec<_> = tenants.iter().map(|tenant| (tenant.as_str(), None, 20)).collect();
    let before = days(8, &rules);
    assert_eq!(after(&[(0, &before), (5, &before)]).earlier, EarlierMemories::default());
    rules[7].2 = 31;
    let remembered = after(&[(0, &before), (10, &days(8, &rules))]);
    assert!(forgotten(&remembered, "m7", "pay", 5).unwrap() <= 25);
}
