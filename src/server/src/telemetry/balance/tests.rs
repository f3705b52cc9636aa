//! Tests of the balance's bounds. The alarms and real nodes test its entries.

use super::*;
use crate::telemetry::report::{Group, OTHER};
use hapax_core::{Operation, PolicyTable};

const QUOTA: Entry = Entry(Group::Refused, "quota");

fn pair(tenant: &str) -> Vec<u8> {
    Address::operation_prefix(&Tenant::new(tenant).unwrap(), &Operation::new("pay").unwrap())
}

fn report(balance: &Balance, tenant: Option<&str>) -> Balances {
    let tenant = tenant.map(|it| Tenant::new(it).unwrap());
    let policies = Policies::new(&PolicyTable::default()).unwrap();
    balance.report(tenant.as_ref(), &Running::default(), &policies, Moment::default())
}

fn claims(balances: &Balances) -> u64 {
    balances.rows.iter().map(|row| row.counts.sum(&Group::OF_CLAIMS)).sum()
}

#[test]
fn among_5000_tenants_no_count_is_lost_and_a_small_one_in_trouble_comes_first() {
    let balance = Balance::new(60_000, Moment::default());
    for _ in 0..3 {
        (0..5000).for_each(|n| balance.count(&pair(&format!("t{n}")), Entry::GRANTED));
        balance.count(&pair("small"), QUOTA);
        assert!(balance.table.lock().rows.len() <= table::ROWS_MAX + 1);
        balance.end_minute();
    }

    let own = report(&balance, None);
    let all = merge([Some(&own), Some(&own)]);
    assert_eq!(claims(&all), 2 * 15_003);
    assert_eq!(
        (all.rows[0].pair.tenant.as_str(), all.rows[0].counts.get(Group::Refused, "quota")),
        ("small", 6)
    );
    assert!(all.is_partial && all.rows.last().unwrap().pair.tenant == OTHER);
    assert_eq!(balance.take_unscraped().values().map(|it| it.sum(|_| true)).sum::<u64>(), 15_003);
}

#[test]
fn a_count_leaves_the_page_after_five_minutes_and_its_tenant_after_an_hour() {
    let balance = Balance::new(60_000, Moment::default());
    ["acme", "acme/eu", "acme2"].iter().for_each(|tenant| balance.count(&pair(tenant), QUOTA));
    for minute in 0..=61 {
        assert_eq!(claims(&report(&balance, None)), if minute <= 5 { 3 } else { 0 });
        assert_eq!(claims(&report(&balance, Some("acme"))), if minute <= 60 { 2 } else { 0 });
        balance.end_minute();
    }
}

#[test]
fn a_node_without_a_balance_makes_the_sum_partial() {
    let own = Balances::default();
    assert!(!merge([Some(&own)]).is_partial && merge([Some(&own), None]).is_partial);
}

#[test]
fn a_node_that_has_just_started_does_not_shorten_the_time_but_may_have_lost_counts() {
    let [old, new] = [300_000, 3_000].map(|covers_ms| Balances { covers_ms, ..Balances::default() });
    let all = merge([Some(&old), Some(&new)]);
    assert_eq!((all.covers_ms, all.is_partial), (300_000, true));
}

#[test]
fn forbidden_names_take_no_row_from_others() {
    let balance = Balance::new(60_000, Moment::default());
    balance.count(&pair("acme"), Entry::GRANTED);
    (0..5000).for_each(|n| balance.count(&pair(&format!("t{n}")), Entry(Group::Refused, "forbidden")));
    assert_eq!(balance.table.lock().rows.len() - 1, 64);
    assert_eq!(claims(&report(&balance, Some("acme"))), 1);
}
