//! What the data shards have last reported to the coordinator. Pure.
//!
//! Contract: each report names its slice, and holds for all shards that this has split into since, because a child inherits its
//! table. The reports are whole only if they have each address exactly once (P12 of splits).

use hapax_core::split::Slice;
use hapax_wire::peer::routes::ShardFacts;
use std::collections::BTreeMap;

pub(super) struct Facts {
    /// How many data shards the cluster was founded with.
    founded: u32,
    /// By shard.
    reports: BTreeMap<u32, (Slice, ShardFacts)>,
    is_whole: bool,
}

impl Facts {
    pub(super) fn new(founded: u32) -> Self {
        Self { founded, reports: BTreeMap::new(), is_whole: false }
    }

    /// Takes a report in place of all that it overlaps.
    pub(super) fn note(&mut self, slice: Slice, facts: ShardFacts) {
        let before = self.reports.insert(slice.shard(), (slice, facts));
        if before.is_none_or(|(before, _)| before != slice) {
            self.reports.retain(|_, (other, _)| *other == slice || !other.overlaps(slice));
            self.is_whole = Slice::cover(self.reports.values().map(|(slice, _)| *slice), self.founded);
        }
    }

    /// Whether all shards have reported.
    pub(super) fn is_whole(&self) -> bool {
        self.is_whole
    }

    pub(super) fn of(&self, shard: u32) -> Option<&ShardFacts> {
        self.reports.get(&shard).map(|(_, facts)| facts)
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &ShardFacts> {
        self.reports.values().map(|(_, facts)| facts)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_are_whole_only_while_their_slices_cover_all_addresses() {
        let mut facts = Facts::new(2);
        let mut note = |shard, modulus| {
            let report = ShardFacts { table: Default::default(), next_token: 0.into(), counts: Vec::new() };
            facts.note(Slice::new(shard, modulus).unwrap(), report);
            (facts.is_whole(), facts.values().count())
        };

        assert_eq!([note(0, 2), note(1, 2)], [(false, 1), (true, 2)]);
        assert_eq!([note(0, 4), note(2, 4)], [(false, 2), (true, 3)], "the parent reports first");
        assert_eq!([note(3, 4), note(1, 4)], [(false, 3), (true, 4)], "the child reports first");
        assert_eq!(note(1, 2), (true, 3), "a recovered parent has kept both halves");
    }
}
