//! Whether the cluster has live calls beside an import.
//!
//! Contract: pure. A live write shows as a position in a log entry that none of the import's answers names. Whatever else leaves
//! such a hole, as a retry or a late answer does, only makes the import more careful.

use hapax_core::{Basis, Witness};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// A cluster counts as idle after it has shown no live call for this long from the start, and after one.
const FIRST_QUIET_MIN: Duration = Duration::from_secs(1);
const QUIET_MIN: Duration = Duration::from_secs(10);
/// The answers of an entry arrive in any order, but within this time.
const ANSWERS_SPREAD_MAX: Duration = Duration::from_millis(500);
/// Answers that needed no write show nothing, so a cluster counts as idle only this long after a write.
const WRITE_AGE_MAX: Duration = Duration::from_secs(1);

/// What the answers so far show.
#[derive(Debug)]
pub(super) struct LiveCalls {
    /// The entries that may get more answers, by shard and index.
    entries: BTreeMap<(u32, u64), Entry>,
    idle_from: Instant,
    idle_until: Instant,
}

#[derive(Debug)]
struct Entry {
    first_answer: Instant,
    /// The import's commands in it, and the least that it has in all.
    own: u32,
    all: u32,
}

impl LiveCalls {
    pub(super) fn new(now: Instant) -> Self {
        Self { entries: BTreeMap::new(), idle_from: now + FIRST_QUIET_MIN, idle_until: now }
    }

    pub(super) fn answered(&mut self, witness: Witness, now: Instant) {
        if witness.basis != Basis::Applied {
            return;
        }
        let new = Entry { first_answer: now, own: 0, all: 0 };
        let entry = self.entries.entry((witness.shard, witness.index)).or_insert(new);
        entry.own += 1;
        entry.all = entry.all.max(witness.position.saturating_add(1));
        self.idle_until = now + WRITE_AGE_MAX;
    }

    /// Also forgets the entries that have all their answers.
    pub(super) fn is_idle(&mut self, now: Instant) -> bool {
        let whole = self.entries.extract_if(.., |_, it| it.first_answer + ANSWERS_SPREAD_MAX <= now);
        if whole.filter(|(_, it)| it.own < it.all).count() > 0 {
            self.idle_from = now + QUIET_MIN;
        }
        (self.idle_from..self.idle_until).contains(&now)
    }
}
