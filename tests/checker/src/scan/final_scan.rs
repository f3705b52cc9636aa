//! After healing, every acknowledged key is read from every node.
//!
//! That what is read is right is checked by the replay; here, that it was read.

use crate::history::{Call, Operation, Phase, Reply};
use crate::index::Index;
use std::collections::BTreeSet;

/// How far the final scan reached.
#[derive(Clone, Debug, Default)]
pub(crate) struct FinalScan {
    /// Whether there was one at all.
    pub(crate) was_made: bool,
    /// Addresses with an acknowledged outcome or import.
    pub(crate) acknowledged: u64,
    /// Of those, the ones read from every node that took part.
    pub(crate) scanned: u64,
    /// One that was missed.
    pub(crate) missed: Option<String>,
}

fn is_acknowledged(operation: &Operation) -> bool {
    match (&operation.call, &operation.reply) {
        (Call::Import(import), Reply::Imported { .. }) => !import.dry_run,
        (_, reply) => matches!(reply, Reply::Completed { .. }),
    }
}

impl FinalScan {
    pub(super) fn new(index: &Index<'_>) -> Self {
        let is_final = |operation: &&Operation| operation.phase == Phase::Final;
        let nodes: BTreeSet<_> =
            index.history.operations.iter().filter(is_final).map(|operation| operation.node).collect();
        let mut scan = Self { was_made: !nodes.is_empty(), ..Self::default() };
        for group in &index.groups {
            if !group.calls().any(is_acknowledged) {
                continue;
            }
            scan.acknowledged += 1;
            let reads = group.calls().filter(is_final).filter(|operation| {
                matches!(operation.call, Call::Get(_) | Call::Claim(_)) && operation.is_success()
            });
            if reads.map(|operation| operation.node).collect::<BTreeSet<_>>() == nodes {
                scan.scanned += 1;
            } else {
                scan.missed.get_or_insert_with(|| group.address.to_string());
            }
        }
        scan
    }
}
