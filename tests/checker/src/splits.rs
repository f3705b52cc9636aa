//! Which shard may come of which, and what a history proves about the birth of each child.
//!
//! The checker knows no hash and sees no step of a split. All that it knows of an owner comes from answers that are no
//! errors: a shard may refuse a call for an address that it does not own.

use crate::history::{Basis, Header, History, Operation, Reply, Witness};
use crate::index::Group;
use crate::model::{PLACE_MAX, place};
use std::collections::BTreeMap;

/// The tree of the shards that a cluster may have. A shard's number is above those of its ancestors.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Lineage {
    founded: u32,
    shards_max: u32,
}

impl Lineage {
    pub(crate) fn new(header: &Header) -> Self {
        Self { founded: header.shards.max(1), shards_max: header.shards_max }
    }

    pub(crate) fn has_splits(self) -> bool {
        self.shards_max > 0
    }

    pub(crate) fn may_exist(self, shard: u32) -> bool {
        shard < self.shards_max.max(self.founded)
    }

    /// The moduli at which a shard may split, rising.
    fn moduli(self) -> impl Iterator<Item = u32> {
        std::iter::successors(Some(self.founded), |modulus| modulus.checked_mul(2))
    }

    fn parent(self, shard: u32) -> Option<u32> {
        let modulus = self.moduli().take_while(|modulus| *modulus <= shard).last()?;
        (shard < self.shards_max).then_some(shard - modulus)
    }

    /// The last child that a shard may get.
    fn last_child(self, shard: u32) -> Option<u32> {
        let children = self.moduli().filter(|modulus| *modulus > shard).map(|it| it.saturating_add(shard));
        children.take_while(|child| *child < self.shards_max).last()
    }

    /// A shard, its parent, and so on.
    pub(crate) fn ancestry(self, shard: u32) -> impl Iterator<Item = u32> {
        std::iter::successors(Some(shard), move |shard| self.parent(*shard))
    }

    /// The founding shard that a shard comes from.
    pub(crate) fn root(self, shard: u32) -> u32 {
        self.ancestry(shard).last().unwrap_or(shard)
    }

    /// The child of `ancestor` on the way to `shard`; none unless `shard` descends from it.
    pub(crate) fn child_towards(self, ancestor: u32, shard: u32) -> Option<u32> {
        self.ancestry(shard).find(|child| self.parent(*child) == Some(ancestor))
    }
}

/// What is known of the children. Without splits there are none.
#[derive(Debug)]
pub(crate) struct Births<'h> {
    lineage: Lineage,
    first_answers: BTreeMap<u32, &'h Operation>,
    before_seals: BTreeMap<u32, u64>,
    lifts: BTreeMap<u32, u64>,
}

impl<'h> Births<'h> {
    pub(crate) fn new(history: &'h History, groups: &[Group<'h>]) -> Self {
        let lineage = Lineage::new(&history.header);
        let mut births = Self {
            lineage,
            first_answers: BTreeMap::new(),
            before_seals: BTreeMap::new(),
            lifts: BTreeMap::new(),
        };
        if lineage.has_splits() {
            history.operations.iter().for_each(|operation| births.note_answer(operation));
            groups.iter().for_each(|group| births.note_moves(group));
        }
        births
    }

    fn note_answer(&mut self, operation: &'h Operation) {
        let is_answered = operation.is_success() && operation.return_us.is_some();
        let Some(witness) = operation.witness.filter(|_| is_answered) else { return };
        for shard in self.lineage.ancestry(witness.shard) {
            let first = self.first_answers.entry(shard).or_insert(operation);
            if operation.return_us < first.return_us {
                *first = operation;
            }
        }

        let here = place(witness.index, witness.position);
        let lift = new_token(operation).and_then(|token| (token & PLACE_MAX).checked_sub(here));
        if let Some(lift) = lift.filter(|lift| lift.is_multiple_of(place(1, 0))) {
            self.lifts.entry(witness.shard).or_insert(lift);
        }
    }

    fn note_moves(&mut self, group: &Group<'h>) {
        let Some(last) = group.last_shard() else { return };
        for (_, witness) in group.answers() {
            if let Some(child) = self.lineage.child_towards(witness.shard, last) {
                let index = self.before_seals.entry(child).or_default();
                *index = witness.index.max(*index);
            }
        }
    }

    /// The first answer of a child or its descendants, if it had returned before a moment. The parent had sealed by then.
    pub(crate) fn served_before(&self, child: u32, moment_us: u64) -> Option<&'h Operation> {
        self.first_answers.get(&child).copied().filter(|first| first.return_us < Some(moment_us))
    }

    /// The highest index of the parent's log that is known to lie before the seal of a child.
    pub(crate) fn before_seal(&self, child: u32) -> Option<u64> {
        self.before_seals.get(&child).copied()
    }

    /// What a shard adds to a place to make its token; unknown for a child that was not seen to grant.
    pub(crate) fn lift(&self, shard: u32) -> Option<u64> {
        let is_child = self.lineage.has_splits() && shard >= self.lineage.founded;
        if is_child { self.lifts.get(&shard).copied() } else { Some(0) }
    }

    /// The lowest and the highest token, without its epoch, that a place in a shard's log may give.
    pub(crate) fn tokens_at(&self, shard: u32, place: u64) -> (u64, u64) {
        let lifted = self.lift(shard).map(|lift| place.saturating_add(lift));
        (lifted.unwrap_or(place), lifted.unwrap_or(PLACE_MAX))
    }

    /// What the answers on an address prove about its owners.
    pub(crate) fn owners(&self, group: &Group<'_>) -> Owners {
        let mut until = BTreeMap::new();
        let Some(last) = group.last_shard() else { return Owners { until } };

        let ancestry = || self.lineage.ancestry(last);
        for (child, parent) in ancestry().zip(ancestry().skip(1)) {
            until.extend(self.before_seal(child).map(|index| (parent, index)));
        }

        let last_child = self.lineage.last_child(last);
        let reach = |(operation, witness): (&Operation, Witness)| {
            let has_left_out = |child| self.served_before(child, operation.invoke_us).is_some();
            let stays = last_child.is_none_or(|child| witness.basis != Basis::Stale && has_left_out(child));
            if stays { u64::MAX } else { witness.index }
        };
        let in_last = group.answers().filter(|(_, witness)| witness.shard == last);
        until.extend(in_last.map(reach).max().map(|index| (last, index)));
        Owners { until }
    }
}

/// The shards that an address provably passed through.
#[derive(Debug)]
pub(crate) struct Owners {
    /// By shard: it owned the address from its birth up to this index at least.
    until: BTreeMap<u32, u64>,
}

impl Owners {
    /// Whether the shard of a witness owned the address there.
    pub(crate) fn include(&self, witness: &Witness) -> bool {
        self.until.get(&witness.shard).is_some_and(|index| witness.index <= *index)
    }

    /// The shard that the address can never leave.
    pub(crate) fn last(&self) -> Option<u32> {
        self.until.iter().find(|(_, index)| **index == u64::MAX).map(|(shard, _)| *shard)
    }
}

/// The token that was made for this very answer.
pub(crate) fn new_token(operation: &Operation) -> Option<u64> {
    let Reply::Granted(granted) = &operation.reply else { return None };
    (granted.token != 0 && !granted.recovered).then_some(granted.token)
}
