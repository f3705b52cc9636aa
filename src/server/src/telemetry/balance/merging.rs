//! Joins the balances of all nodes, and cuts a list of them without losing a count.

use super::entry::is_trouble;
use crate::telemetry::report::{BalanceRow, Balances, Counts, Group, OTHER, Pair, TenantReport};
use hapax_core::Mode;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

/// The rows of one report, beside `OTHER`.
pub(super) const SHOWN_MAX: usize = 250;
/// Those of parents.
const PARENTS_MAX: usize = 50;
/// The running claims of one report.
pub const OLDEST_MAX: usize = 20;
/// A node that has started later than this after another has probably restarted, and lost its counts.
const STARTS_APART_MS_MAX: u64 = 60_000;

/// The balances of the cluster; `None` stands for a node that has reported none.
#[must_use]
pub fn merge<'a>(parts: impl IntoIterator<Item = Option<&'a Balances>>) -> Balances {
    let parts: Vec<_> = parts.into_iter().collect();
    // The counts of all are added, so a node that has just started does not shorten their time.
    let covers_ms = parts.iter().flatten().map(|part| part.covers_ms).max().unwrap_or(0);
    let lacks_calls = |it: &Balances| it.is_partial || covers_ms - it.covers_ms > STARTS_APART_MS_MAX;
    let mut all = Balances {
        covers_ms,
        is_partial: parts.iter().any(|part| part.is_none_or(lacks_calls)),
        rows: sums(parts.iter().flatten().flat_map(|part| &part.rows)),
        parents: sums(parts.iter().flatten().flat_map(|part| &part.parents)),
    };

    // A parent with one tenant below it would repeat that row.
    let is_repeated = |parent: &BalanceRow, row: &BalanceRow| {
        row.pair.tenant.rsplit_once('/').is_some_and(|(above, _)| above == parent.pair.tenant)
            && (&row.pair.operation, &row.counts) == (&parent.pair.operation, &parent.counts)
    };
    all.parents.retain(|parent| !all.rows.iter().any(|row| is_repeated(parent, row)));
    keep_first(&mut all, SHOWN_MAX);
    all
}

/// One row for each pair.
fn sums<'a>(rows: impl Iterator<Item = &'a BalanceRow>) -> Vec<BalanceRow> {
    let mut sums = BTreeMap::new();
    for row in rows {
        match sums.entry(&row.pair) {
            Entry::Vacant(free) => {
                free.insert(row.clone());
            }
            Entry::Occupied(mut sum) => add(sum.get_mut(), row),
        }
    }
    sums.into_values().collect()
}

/// The report of a tenant, from those of the nodes that answered.
#[must_use]
pub fn merge_tenant(parts: Vec<TenantReport>) -> TenantReport {
    let balances = merge(parts.iter().map(|part| Some(&part.balances)));
    let mut all = TenantReport { balances, ..TenantReport::default() };
    for part in parts {
        all.minute_ms = part.minute_ms;
        all.minutes.resize_with(all.minutes.len().max(part.minutes.len()), Counts::default);
        all.minutes.iter_mut().zip(&part.minutes).for_each(|(sum, minute)| sum.add_all(minute));
        all.oldest.extend(part.oldest);
        all.doubts.extend(part.doubts);
    }
    all.oldest.sort_by_key(|claim| Reverse(claim.age_ms));
    all.oldest.truncate(OLDEST_MAX);
    all
}

/// Sorts the rows, and adds all after the first to `OTHER`. Returns whether there were any.
pub fn keep_first(balances: &mut Balances, first: usize) -> bool {
    balances.parents.sort_by_cached_key(|row| (urgency(row), row.pair.clone()));
    balances.parents.truncate(first.min(PARENTS_MAX));

    let rows = &mut balances.rows;
    rows.sort_by_cached_key(|row| (row.pair.tenant == OTHER, urgency(row), row.pair.clone()));
    let is_cut = rows.get(first).is_some_and(|row| row.pair.tenant != OTHER);
    if is_cut {
        let mut rest = empty_row(None);
        rows.drain(first..).for_each(|row| add(&mut rest, &row));
        rows.push(rest);
    }
    is_cut
}

/// A row without counts; without a pair, that of `OTHER`.
pub(super) fn empty_row(pair: Option<Pair>) -> BalanceRow {
    let pair = pair.unwrap_or_else(|| Pair { tenant: OTHER.to_owned(), operation: OTHER.to_owned() });
    BalanceRow { pair, mode: None, counts: Counts::default(), running: 0, oldest_running_ms: None }
}

fn add(sum: &mut BalanceRow, row: &BalanceRow) {
    sum.counts.add_all(&row.counts);
    sum.running = sum.running.saturating_add(row.running);
    sum.oldest_running_ms = sum.oldest_running_ms.max(row.oldest_running_ms);
}

/// By the fifths of its claims that met trouble, then by what is not enforced, whole minutes of running, and claims.
fn urgency(row: &BalanceRow) -> Reverse<(u64, bool, u64, u64)> {
    let claims = row.counts.sum(&Group::OF_CLAIMS);
    let bad_ends = row.counts.entries(Group::Ended).filter(|it| is_trouble(Group::Ended, it.0));
    let trouble = bad_ends.map(|it| it.1).sum::<u64>()
        + row.counts.sum(&[Group::Refused, Group::Unprotected, Group::HolderRefused]);
    Reverse((
        5 * trouble / (claims + 5),
        row.mode.is_some_and(|mode| mode != Mode::Enforce),
        row.oldest_running_ms.unwrap_or(0) / 60_000,
        claims,
    ))
}
