//! Puts the lines of all nodes into one order.
//!
//! Contract: lines that are close in time are ordered by log index, which no clock can distort, and then by time. A line
//! without a witness has no index, and keeps the position that its time gives it. Across a longer pause time alone
//! decides, because the log of a restored or recovered shard counts anew.

use crate::telemetry::report::{AnswerLine, Explanation, Lines};

/// Lines are close in time until there is a pause of more than this, ms.
const PAUSE_MS: u64 = 60_000;

/// The lines of all nodes as one explanation; the caller adds the nodes that are missing.
#[must_use]
pub fn merge(lines: Vec<Lines>) -> Explanation {
    let mut all = Explanation::default();
    for Lines { lines, reach } in lines {
        all.lines.extend(lines);
        all.reach.push(reach);
    }
    all.reach.sort_by(|one, other| one.node.cmp(&other.node));
    all.lines.sort_by_key(|line| line.at_ms);
    all.lines.chunk_by_mut(|one, next| next.at_ms - one.at_ms <= PAUSE_MS).for_each(order_by_index);
    all
}

/// Sorts the lines that have an index among themselves. The sort is stable, so time decides between equal ones.
fn order_by_index(lines: &mut [AnswerLine]) {
    let mut indexed: Vec<_> = lines.iter().filter(|line| line.index.is_some()).cloned().collect();
    indexed.sort_by_key(|line| line.index);
    for (slot, line) in lines.iter_mut().filter(|line| line.index.is_some()).zip(indexed) {
        *slot = line;
    }
}
