//! The balances of tenants and operations as text.

use super::figures::{age, compact, counted, known};
use super::grid::Column::{Figure, Text};
use super::grid::Grid;
use super::reports;
use super::sheet::{Sheet, Span, Tone};
use hapax_core::Mode;
use hapax_server::telemetry::report::{BalanceRow, Balances, Group};

const PARENTS_MAX: usize = 5;

/// Adds a table of the first parents and the first rows, and a line for each of them that has more to say.
pub(crate) fn add_table(sheet: &mut Sheet, balances: &Balances, limit: usize) {
    let starred = |row: &BalanceRow| {
        let mut row = row.clone();
        row.pair.tenant.push_str("/*");
        row
    };
    let parents = balances.parents.iter().take(limit.min(PARENTS_MAX)).map(starred);
    let shown: Vec<BalanceRow> = parents.chain(balances.rows.iter().take(limit).cloned()).collect();
    if shown.is_empty() {
        return;
    }

    let columns = [
        Text("TENANT"),
        Text("OPERATION"),
        Figure("GRANTED"),
        Figure("SUCCEEDED"),
        Figure("RUNNING"),
        Figure("OLDEST"),
    ];
    let cells = |row: &BalanceRow| {
        [
            row.pair.tenant.clone(),
            row.pair.operation.clone(),
            compact(row.counts.get(Group::Granted, "new")),
            compact(row.counts.get(Group::Ended, "succeeded")),
            compact(row.running),
            known(row.oldest_running_ms, age),
        ]
        .map(Span::from)
    };
    Grid::new(&columns, shown.iter().map(cells)).add_to(sheet);

    sheet.blank();
    for row in &shown {
        let troubles = troubles(row);
        if !troubles.is_empty() {
            sheet.headline(reports::pair(&row.pair).into(), &troubles.join(", "));
        }
    }
    add_not_enforced(sheet, balances, limit);
    let partial = if balances.is_partial { "; some calls may be missing, or under OTHER" } else { "" };
    sheet
        .say(format!("the balance of the last {}, those in trouble first{partial}", age(balances.covers_ms)));
}

/// Adds a line for each of the first pairs whose policy is not enforced.
pub(crate) fn add_not_enforced(sheet: &mut Sheet, balances: &Balances, limit: usize) {
    let line = |row: &BalanceRow| {
        let (mode, noun) = match row.mode? {
            Mode::Enforce => return None,
            Mode::Observe => ("observe", "duplicate"),
            Mode::Off => ("off", "claim"),
        };
        let passed = counted(row.counts.get(Group::Unprotected, mode), noun);
        let pair = reports::pair(&row.pair);
        Some(format!("{pair} has the mode {mode}: {passed} let through in {}", age(balances.covers_ms)))
    };
    let lines: Vec<String> = balances.rows.iter().filter_map(line).collect();
    lines.iter().take(limit).for_each(|line| sheet.headline(Tone::Warning.of("not enforced"), line));
    if lines.len() > limit {
        sheet.say(format!("{} more are not enforced: see `hapax policy show`", lines.len() - limit));
    }
}

/// All that did not succeed, the commonest first.
fn troubles(row: &BalanceRow) -> Vec<String> {
    let leads = [
        (Group::Ended, ""),
        (Group::Refused, "refused as "),
        (Group::HolderRefused, "refused after the grant as "),
        (Group::Unprotected, "unprotected: "),
        (Group::Late, "late: "),
    ];
    let mut all = Vec::new();
    for (group, lead) in leads {
        let entries =
            row.counts.entries(group).filter(|(entry, _)| (group, *entry) != (Group::Ended, "succeeded"));
        all.extend(entries.map(|(entry, count)| (count, format!("{} {lead}{entry}", compact(count)))));
    }
    let unanswered =
        row.counts.get(Group::Stopped, "spent") + row.counts.get(Group::Stopped, "without_result");
    all.extend(
        (unanswered > 0).then(|| (unanswered, format!("{} retries got no result", compact(unanswered)))),
    );
    all.sort_by_key(|(count, _)| std::cmp::Reverse(*count));
    all.into_iter().map(|(_, text)| text).collect()
}
