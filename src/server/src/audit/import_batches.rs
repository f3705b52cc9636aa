//! The imports of one frame in the audit log: a line for each tenant and operation, with counts, and none for each key.

use super::Entry;
use hapax_core::request::ImportAsk;
use hapax_core::{Principal, Reply};
use hapax_raft::base::call::Origin;
use std::collections::{BTreeMap, HashMap};

/// The batches of a frame whose answers are still to come.
#[derive(Default)]
pub(crate) struct ImportBatches {
    batches: Vec<Batch>,
    /// The batch of each call without an answer, by the call's id.
    unanswered: HashMap<u64, usize>,
}

struct Batch {
    asked: Entry,
    left: usize,
    replies: BTreeMap<&'static str, u64>,
}

impl ImportBatches {
    /// Groups a caller's imports, each after the id of its call.
    pub(crate) fn new<'a>(
        principal: &Principal,
        origin: &Origin,
        imports: impl Iterator<Item = (u64, &'a ImportAsk)>,
    ) -> Self {
        let mut groups: BTreeMap<_, (&ImportAsk, Vec<u64>)> = BTreeMap::new();
        for (id, ask) in imports {
            groups.entry((ask.address.pair_bytes(), ask.dry_run)).or_insert((ask, Vec::new())).1.push(id);
        }
        let mut all = Self::default();
        for (position, (ask, ids)) in groups.into_values().enumerate() {
            let asked = Entry::imports(principal, origin, ask, ids.len() as u64);
            all.batches.push(Batch { asked, left: ids.len(), replies: BTreeMap::new() });
            all.unanswered.extend(ids.into_iter().map(|id| (id, position)));
        }
        all
    }

    /// The lines that must be on disk before the imports run.
    pub(crate) fn asked(&self) -> impl Iterator<Item = Entry> {
        self.batches.iter().map(|batch| batch.asked.clone())
    }

    /// Counts the reply to a call, if that is one of the imports. Returns the line of a batch that is now answered.
    pub(crate) fn answer(&mut self, id: u64, reply: &Reply) -> Option<Entry> {
        let batch = self.batches.get_mut(self.unanswered.remove(&id)?)?;
        let name = match reply {
            Reply::Exists(exists) if !exists.same => "differs",
            Reply::Error(refusal) => refusal.code.name(),
            reply => reply.name(),
        };
        *batch.replies.entry(name).or_default() += 1;
        batch.left -= 1;
        (batch.left == 0).then(|| Entry::imported(batch.asked.clone(), std::mem::take(&mut batch.replies)))
    }
}
