//! Linear scanners: each looks for one kind of lie, in one pass, without the model.
//!
//! They look at what the replay takes for granted: that the order and the time that the servers say agree with real
//! time, and that bytes are whose they say they are.

mod batches;
mod final_scan;
mod give_ups;
mod kinds;
mod leaks;
mod order;
mod owners;

use crate::history::Operation;
use crate::index::Index;
use crate::report::Report;
use crate::violation::{Tier, Violation, brief};

pub(crate) use final_scan::FinalScan;

/// Runs every scanner.
pub(crate) fn check(index: &Index<'_>, report: &mut Report) -> FinalScan {
    order::scan(index, report);
    if index.lineage.has_splits() {
        owners::scan(index, report);
    }
    batches::scan(index, report);
    give_ups::scan(index, report);
    for operation in &index.history.operations {
        let found = kinds::wrong(index, operation).or_else(|| leaks::wrong(index, operation));
        if let Some((rule, what)) = found {
            report.add(violation(rule, &[operation], what));
        }
    }
    FinalScan::new(index)
}

/// The rule that an operation breaks, and how.
type Found = Option<(&'static str, &'static str)>;

fn violation(rule: &'static str, involved: &[&Operation], what: &str) -> Violation {
    let address = involved.iter().find_map(|operation| operation.call.address());
    let shown: Vec<String> = involved.iter().map(|operation| brief(operation)).collect();
    Violation {
        tier: Tier::Scan,
        rule,
        about: address.map_or_else(|| "a listing".to_owned(), ToString::to_string),
        operations: involved.iter().map(|operation| operation.id).collect(),
        what: format!("{what}: {}", shown.join(", then ")),
    }
}
