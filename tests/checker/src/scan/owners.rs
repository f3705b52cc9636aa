//! S9 where shards split: an address has one owner at a time, and moves only from a shard to its descendants.

use super::violation;
use crate::history::{Basis, Call, Operation, Reply, Witness};
use crate::index::{Group, Index};
use crate::report::Report;
use std::collections::HashSet;

const SHARD: &str = "S9 shard";

pub(super) fn scan(index: &Index<'_>, report: &mut Report) {
    for operation in &index.history.operations {
        if let Some((rule, what)) = wrong(index, operation) {
            report.add(violation(rule, &[operation], what));
        }
    }
    for group in &index.groups {
        scan_moves(index, group, report);
        scan_roots(index, group, report);
    }
}

fn wrong(index: &Index<'_>, operation: &Operation) -> super::Found {
    let shard = operation.witness?.shard;
    if !index.lineage.may_exist(shard) {
        return Some((SHARD, "a shard that the cluster cannot have"));
    }

    let (Call::List(list), Reply::Page { rows, .. }) = (&operation.call, &operation.reply) else {
        return None;
    };
    if index.lineage.root(shard) != list.shard {
        return Some((SHARD, "a page from a shard that does not come from the listed one"));
    }
    let mut named = HashSet::new();
    let is_twice = rows.iter().any(|row| !named.insert(&row.address));
    is_twice.then_some(("listed twice", "one address in two rows of a page"))
}

/// Every answer comes from the last owner, or from an ancestor that had not yet given the address away.
fn scan_moves(index: &Index<'_>, group: &Group<'_>, report: &mut Report) {
    let Some((latest, last)) = group.answers().max_by_key(|(_, witness)| witness.shard) else { return };
    for (operation, witness) in group.answers().filter(|(_, witness)| witness.shard != last.shard) {
        let Some(child) = index.lineage.child_towards(witness.shard, last.shard) else {
            let what = "one address in two shards of which neither comes from the other";
            report.add(violation(SHARD, &[operation, latest], what));
            continue;
        };
        let served = index.births.served_before(child, operation.invoke_us);
        if let Some(served) = served.filter(|_| witness.basis != Basis::Stale) {
            let what = "a shard answered for an address that it had given to a child that serves";
            report.add(violation("S9 two owners", &[latest, served, operation], what));
        }
    }
}

/// Errors and rows name no owner, but they too stay with one founding shard.
fn scan_roots(index: &Index<'_>, group: &Group<'_>, report: &mut Report) {
    let root = |witness: Witness| index.lineage.root(witness.shard);
    let operations = group.touches.iter().chain(&group.sightings).map(|touch| touch.operation);
    let mut roots = operations.filter_map(|operation| Some((operation, root(operation.witness?))));
    let Some((first, home)) = roots.next() else { return };
    if let Some((other, _)) = roots.find(|(_, root)| *root != home) {
        report.add(violation(SHARD, &[first, other], "one address under two founding shards"));
    }
}
