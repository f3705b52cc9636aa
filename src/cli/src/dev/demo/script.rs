//! What the made-up shop does at each tick.
//!
//! Contract: a pure function of the run and the tick. Every tenant is below [`TENANT`], and the keys of ordinary orders
//! differ from run to run. The troubles return in each cycle, and are sized for the alarms' shortened minute.

use std::ops::Range;
use std::time::Duration;

/// The tenant above all of the shop's.
pub(super) const TENANT: &str = "demo-shop";
/// The time between two ticks.
pub(super) const TICK_INTERVAL: Duration = Duration::from_millis(100);
/// `anomaly.minute_ms` of the demo's nodes: they know what is usual after three minutes.
pub(in crate::dev) const MINUTE_MS: u64 = 3_000;
/// The key that gets several different answers at the start, for `hapax explain`. Its line is [`CHARGES`].
pub(super) const EXPLAINED_KEY: &str = "order-991";

/// Ticks in a second.
const SECOND: u64 = 10;
const CYCLE: u64 = 300 * SECOND;
const CONSTANT_KEY: Range<u64> = 8 * SECOND..23 * SECOND;
/// The claims of the constant key at each tick: a hot key needs 120 in a minute.
const CONSTANT_KEY_CLAIMS: u64 = 7;
const WORKER_DIES: u64 = 45 * SECOND;
const RESOLVED: u64 = 90 * SECOND;
/// It begins once the nodes know the usual share of duplicates.
const STORM: Range<u64> = 200 * SECOND..225 * SECOND;
/// The earlier ticks whose charges the storm repeats at each tick.
const STORM_SPEED: u64 = 4;

/// An operation of one tenant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Line {
    pub(super) tenant: &'static str,
    pub(super) operation: &'static str,
    /// What its keys begin with.
    noun: &'static str,
    /// `None` if it moves no money.
    pub(super) currency: Option<[u8; 3]>,
}

const fn line(
    tenant: &'static str,
    operation: &'static str,
    noun: &'static str,
    currency: Option<[u8; 3]>,
) -> Line {
    Line { tenant, operation, noun, currency }
}

pub(super) const CHARGES: Line = line("demo-shop/berlin", "payments.charge", "order", Some(*b"EUR"));
const CHARGES_IN_YEN: Line = line("demo-shop/osaka", "payments.charge", "order", Some(*b"JPY"));
const REFUNDS: Line = line("demo-shop/austin", "payments.refund", "refund", Some(*b"USD"));

/// Each line with its share of the orders, in percent.
const LINES: [(Line, u64); 7] = [
    (CHARGES, 28),
    (line("demo-shop/austin", "payments.charge", "order", Some(*b"USD")), 18),
    (CHARGES_IN_YEN, 10),
    (line("demo-shop/berlin", "emails.receipt", "receipt", None), 16),
    (line("demo-shop/austin", "emails.receipt", "receipt", None), 10),
    (line("demo-shop/berlin", "shipping.label", "parcel", None), 12),
    (REFUNDS, 6),
];

/// One request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Order {
    pub(super) line: Line,
    pub(super) key: String,
    /// In minor units of the line's currency.
    pub(super) amount: u64,
}

/// Something that the shop does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Job {
    /// Sends an order once.
    Once(Order),
    /// Sends it again after its answer, as if that had been lost.
    Retried(Order),
    /// Sends it again while it runs, and once more afterwards.
    Impatient(Order),
    /// The same, and then its key with another amount.
    Changed(Order),
    /// Its worker sets the mark and is never heard of again.
    Abandoned(Order),
    /// Resolves all of the shop's claims in doubt.
    Resolve,
}

/// The jobs that begin at a tick.
pub(super) fn jobs(run: u32, tick: u64) -> Vec<Job> {
    let at = tick % CYCLE;
    let mut jobs = vec![match dice(run, tick, 0) % 100 {
        0..3 => Job::Retried(order(run, tick)),
        3..5 => Job::Impatient(order(run, tick)),
        _ => Job::Once(order(run, tick)),
    }];
    if tick == 0 {
        jobs.push(Job::Changed(Order { line: CHARGES, key: EXPLAINED_KEY.to_owned(), amount: 1234 }));
    }
    // At the start for what a killed run has left.
    if at == 0 || at == RESOLVED {
        jobs.push(Job::Resolve);
    }
    if at == WORKER_DIES {
        jobs.push(Job::Abandoned(Order {
            line: REFUNDS,
            key: format!("return-{run:x}-{tick}"),
            amount: 4999,
        }));
    }
    if CONSTANT_KEY.contains(&at) {
        jobs.extend((0..CONSTANT_KEY_CLAIMS).map(|claim| {
            let amount = 500 + dice(run, tick, 3 + claim) % 20_000;
            Job::Once(Order { line: CHARGES_IN_YEN, key: "order-0".to_owned(), amount })
        }));
    }
    if STORM.contains(&at) {
        let first = tick - at + (at - STORM.start) * STORM_SPEED;
        let earlier = (first..first + STORM_SPEED).map(|earlier| order(run, earlier));
        jobs.extend(earlier.filter(|order| order.line == CHARGES).map(Job::Once));
    }
    jobs
}

/// The ordinary order of a tick.
fn order(run: u32, tick: u64) -> Order {
    let mut percents = LINES.iter().flat_map(|(line, share)| (0..*share).map(move |_| *line));
    let line = percents.nth((dice(run, tick, 1) % 100) as usize).unwrap_or(CHARGES);
    Order { line, key: format!("{}-{run:x}-{tick}", line.noun), amount: 499 + dice(run, tick, 2) % 120 * 100 }
}

/// A number that looks random: the finalizer of SplitMix64.
fn dice(run: u32, tick: u64, throw: u64) -> u64 {
    let mut bits = (u64::from(run) << 40 ^ tick << 4 ^ throw).wrapping_add(0x9e37_79b9_7f4a_7c15);
    bits = (bits ^ bits >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ bits >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ bits >> 31
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    fn orders(run: u32, ticks: Range<u64>) -> Vec<Order> {
        let order = |job| match job {
            Job::Once(it) | Job::Retried(it) | Job::Impatient(it) | Job::Changed(it) | Job::Abandoned(it) => {
                Some(it)
            }
            Job::Resolve => None,
        };
        ticks.flat_map(|tick| jobs(run, tick)).filter_map(order).collect()
    }

    #[test]
    fn every_line_gets_orders_and_all_are_below_one_tenant() {
        assert_eq!(LINES.iter().map(|(_, share)| share).sum::<u64>(), 100);
        let orders = orders(7, 0..CYCLE);
        assert!(LINES.iter().all(|(line, _)| orders.iter().any(|order| order.line == *line)));
        for Order { line, key, .. } in orders {
            assert!(line.tenant.starts_with(&format!("{TENANT}/")), "{}", line.tenant);
            hapax_client::address(line.tenant, line.operation, key).unwrap();
        }
    }

    #[test]
    fn two_runs_share_only_the_keys_that_are_meant_to_repeat() {
        let keys = |run| orders(run, 0..CYCLE).into_iter().map(|it| it.key).collect::<BTreeSet<_>>();
        assert_eq!(Vec::from_iter(&keys(1) & &keys(2)), ["order-0", EXPLAINED_KEY]);
    }

    #[test]
    fn a_node_takes_every_key() {
        for order in orders(1, 0..CYCLE) {
            assert!(!hapax_core::missing_id::lacks_id(order.key.as_bytes()), "{}", order.key);
        }
    }

    #[test]
    fn the_storm_repeats_earlier_orders_exactly_in_every_cycle() {
        for start in [0, CYCLE] {
            let before = orders(7, start..start + STORM.start);
            let mut during = orders(7, start + STORM.start..start + STORM.end);
            during.retain(|order| order.line == CHARGES);
            let repeated = during.iter().filter(|order| before.contains(order)).count();
            assert!(repeated * 3 > during.len() * 2, "{repeated} of {}", during.len());
        }
    }
}
