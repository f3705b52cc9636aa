//! The answered operations of an address in the order of its logs, and the stretches of log between them.

use crate::history::Witness;
use crate::index::{Group, Index, Touch};
use crate::splits::Lineage;

/// The highest index that a token can name.
const INDEX_MAX: u64 = (1 << 44) - 1;

/// Stands for any shard that an address may have moved to since its last answer. Nothing is known of its log.
const ANY_SHARD: u32 = u32::MAX;

/// An entry of a shard's log.
#[derive(Clone, Copy)]
pub(super) struct Entry {
    pub(super) shard: u32,
    pub(super) index: u64,
}

/// What lies before a reply: between which entries, and until which log time.
#[derive(Clone, Copy)]
pub(super) struct Gap {
    from: Entry,
    pub(super) to: Entry,
    pub(super) until: u64,
}

/// The part of a gap that lies in one log.
#[derive(Clone, Copy)]
pub(super) struct Leg {
    pub(super) shard: u32,
    pub(super) between: (u64, u64),
    /// The child that the address goes to within the gap.
    pub(super) child: Option<u32>,
}

impl Gap {
    /// Its parts, the last one first.
    pub(super) fn legs(self, lineage: Lineage) -> impl Iterator<Item = Leg> {
        let shards = lineage.ancestry(self.to.shard).take_while(move |shard| *shard >= self.from.shard);
        shards.scan(None, move |later: &mut Option<u32>, shard| {
            let child = later.replace(shard);
            let first = if shard == self.from.shard { self.from.index } else { 0 };
            let last = if child.is_some() { INDEX_MAX } else { self.to.index };
            Some(Leg { shard, between: (first, last), child })
        })
    }

    /// What lies after the last reply.
    pub(super) fn tail(index: &Index<'_>, group: &Group<'_>, known: &[(Touch<'_>, Self)]) -> Self {
        let from = known.last().map_or(Entry { shard: 0, index: 0 }, |(_, gap)| gap.to);
        let shard = index.births.owners(group).last().unwrap_or(ANY_SHARD);
        Self { from, to: Entry { shard, index: INDEX_MAX }, until: u64::MAX }
    }
}

/// The answered operations of an address, and what lies before each.
pub(super) fn known<'h>(index: &Index<'h>, group: &Group<'h>) -> Vec<(Touch<'h>, Gap)> {
    let answered = |touch: &&Touch<'h>| touch.operation.is_success() && touch.operation.witness.is_some();
    let mut known: Vec<Touch<'h>> = group.touches.iter().filter(answered).copied().collect();
    known.sort_by_key(|touch| index.place(touch.operation));

    let shard = |witness: &Witness| match index.lineage.has_splits() {
        true => witness.shard,
        false => group.shard.unwrap_or_default(),
    };
    let mut from = Entry { shard: 0, index: 0 };
    let with_gap = |touch: Touch<'h>| {
        let witness = touch.operation.witness?;
        let to = Entry { shard: shard(&witness), index: witness.index };
        let gap = Gap { from, to, until: witness.log_time_ms };
        from = to;
        Some((touch, gap))
    };
    known.into_iter().filter_map(with_gap).collect()
}
