//! Calls of one frame on one address take effect in the order in which they stand in it.

use super::violation;
use crate::history::{Basis, Call, Operation};
use crate::index::Index;
use crate::report::Report;

pub(super) fn scan(index: &Index<'_>, report: &mut Report) {
    for group in &index.groups {
        let mut calls: Vec<&Operation> = group.calls().filter(|operation| is_ordered(operation)).collect();
        calls.sort_by_key(|operation| (operation.batch, operation.id));
        for frame in calls.chunk_by(|one, other| one.batch == other.batch) {
            for (number, later) in frame.iter().enumerate() {
                let overtaken = |earlier: &&&Operation| {
                    // What only looks may be answered from anywhere between the commands beside it.
                    let counts = is_applied(earlier) || is_applied(later) && !waits(earlier);
                    counts && index.place(later) < index.place(earlier)
                };
                if let Some(earlier) = frame[..number].iter().find(overtaken) {
                    let what = "it took effect before what it follows";
                    report.add(violation("batch order", &[earlier, later], what));
                }
            }
        }
    }
}

/// Whether it was answered as a part of a frame; what was asked for as stale may be from before anything.
fn is_ordered(operation: &Operation) -> bool {
    let fresh = operation.witness.is_some_and(|witness| witness.basis != Basis::Stale);
    operation.batch.is_some() && operation.is_success() && fresh
}

fn is_applied(operation: &Operation) -> bool {
    operation.witness.is_some_and(|witness| witness.basis == Basis::Applied)
}

/// One that waits holds up nobody: it is answered when what it waits for has come.
fn waits(operation: &Operation) -> bool {
    match &operation.call {
        Call::Claim(claim) => claim.wait_ms > 0,
        Call::Get(get) => get.wait_ms > 0,
        _ => false,
    }
}
