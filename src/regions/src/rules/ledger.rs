//! What a region stores about its routes: its votes, and how far it has come in each change. Pure.
//!
//! Contract: the encoding is frozen. The shards' table is a function of the ledger alone. Outside `rules`, it can only be read.

use super::entry::{Entry, Phase};
use bincode::{Decode, Encode};
use hapax_core::regions::{Duty, Extension, Gap, Prefix, RouteTable};
use hapax_core::{Token, WallTime};

/// All routes of a region.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Ledger {
    /// Drawn anew whenever votes may have been lost.
    pub(super) origin: u64,
    /// Rises with each change.
    pub(super) version: u64,
    /// When the meta shard was last recovered or restored, as far as this ledger has seen.
    pub(super) meta_seeded: WallTime,
    /// The same for the data shards.
    pub(super) data_seeded: WallTime,
    /// No token of a data shard is below this one.
    pub(super) floor: Token,
    /// The floor that a route is about to need. All ceilings stay above it.
    pub(super) next_floor: Token,
    /// By prefix.
    pub(super) entries: Vec<Entry>,
    pub(super) lasting_gaps: Vec<(Prefix, Gap)>,
}

impl Ledger {
    /// That of a meta shard which has stored none.
    pub(crate) fn empty(origin: u64, meta_seeded: WallTime) -> Self {
        Self { origin, version: 1, meta_seeded, ..Self::default() }
    }

    /// By prefix.
    pub(crate) fn entries(&self) -> &[Entry] {
        &self.entries
    }

    pub(crate) fn lasting_gaps(&self) -> &[(Prefix, Gap)] {
        &self.lasting_gaps
    }

    /// The route with exactly this prefix.
    pub(crate) fn by_prefix(&self, prefix: &Prefix) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.route.prefix == *prefix)
    }

    pub(crate) fn entry(&self, id: u64) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.route.id == id)
    }

    pub(super) fn entry_mut(&mut self, id: u64) -> Option<&mut Entry> {
        self.entries.iter_mut().find(|entry| entry.route.id == id)
    }

    /// Changes a route, if it is still there.
    pub(super) fn change_entry(&mut self, id: u64, change: impl FnOnce(&mut Entry)) {
        if let Some(entry) = self.entry_mut(id) {
            change(entry);
        }
    }

    /// A route that shares a tenant with this prefix.
    pub(super) fn overlapping(&self, prefix: &Prefix) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.route.prefix.overlaps(prefix))
    }

    pub(super) fn insert(&mut self, entry: Entry) {
        debug_assert!(self.overlapping(&entry.route.prefix).is_none(), "a tenant has one route");
        self.entries.push(entry);
        self.entries.sort_by(|a, b| a.route.prefix.cmp(&b.route.prefix));
    }

    /// Removes a route. Rule 17: its gap stays, unless this region keeps none of its records.
    pub(super) fn remove(&mut self, id: u64) {
        let removed: Vec<Entry> = self.entries.extract_if(.., |entry| entry.route.id == id).collect();
        for entry in removed.into_iter().filter(|entry| !matches!(entry.phase, Phase::Retired { .. })) {
            // Rule 26: no member can confirm its start any more.
            let start =
                entry.added.start.filter(|_| matches!(entry.phase, Phase::Home(_)) && !entry.is_removing);
            for gap in entry.gap.into_iter().chain(start.map(|start| start.gap)) {
                self.floor = self.floor.max(gap.floor);
                self.next_floor = self.next_floor.max(gap.floor);
                self.add_lasting_gap(&entry.route.prefix, gap);
            }
        }
    }

    /// Ends a route of which this region has no records. It goes on refusing the tenants if they may have some elsewhere.
    pub(super) fn leave_empty(&mut self, id: u64) {
        match self.entry_mut(id) {
            Some(entry) if entry.added.was_retired || entry.vote.is_enrolled || entry.has_lost_votes => {
                entry.phase = Phase::Retired { is_empty: true };
            }
            _ => self.remove(id),
        }
    }

    pub(super) fn add_lasting_gap(&mut self, prefix: &Prefix, gap: Gap) {
        match self.lasting_gaps.iter_mut().find(|(own, _)| own == prefix) {
            Some((_, own)) => *own = own.join(gap),
            None => self.lasting_gaps.push((prefix.clone(), gap)),
        }
    }

    /// Rule 4: a meta shard that was recovered or restored may have lost votes, and takes no further part in any.
    pub(super) fn start(&mut self, origin: u64, meta_seeded: WallTime, now: WallTime) {
        if std::mem::replace(&mut self.meta_seeded, meta_seeded) != meta_seeded {
            self.origin = origin;
            for entry in &mut self.entries {
                // Rule 26: no member can confirm its start any more.
                if entry.added.start.is_some() {
                    entry.set_back(now);
                }
                entry.lose_votes(now);
            }
        }
    }

    /// Whether a shard with this table would refuse the ledger's as an old one.
    fn is_behind(&self, table: &RouteTable) -> bool {
        table.version >= self.version && !table.says_the_same(&self.table())
    }

    /// Whether a shard's table may have something that the ledger lacks.
    pub(crate) fn must_adopt(&self, table: &RouteTable) -> bool {
        self.is_behind(table) || (table.origin != 0 && table.origin != self.origin)
    }

    /// Rule 18: takes in what a shard has from a ledger that was lost, and moves past its version.
    pub(super) fn adopt(&mut self, table: &RouteTable, now: WallTime) {
        if !self.must_adopt(table) {
            return;
        }
        self.version = self.version.max(table.version) + u64::from(self.is_behind(table));
        if table.origin == self.origin {
            return;
        }

        self.floor = self.floor.max(table.floor);
        table.lasting_gaps.iter().for_each(|(prefix, gap)| self.add_lasting_gap(prefix, *gap));
        for found in &table.routes {
            if self.overlapping(&found.route.prefix).is_none() {
                let mut entry = Entry::new(
                    found.route.clone(),
                    (found.duty != Duty::Witness).then_some(found.side),
                    Extension::default(),
                    now,
                );
                entry.lose_votes(now);
                if found.duty == Duty::Retired {
                    entry.phase = Phase::Retired { is_empty: false };
                }
                self.insert(Entry { gap: found.gap, ..entry });
            }
            if let Some(entry) = self.entry_mut(found.route.id) {
                entry.observe(found.generation, now);
                entry.raise_format(found.format);
                entry.added.set_back_at = entry.added.set_back_at.max(found.set_back_at);
                if found.is_unconfirmed {
                    entry.set_back(now);
                }
                entry.vote.learn(Extension {
                    generation: found.generation,
                    horizon: WallTime::ZERO,
                    ceiling: found.ceiling,
                });
            }
        }
    }

    /// The table of the data shards.
    pub(crate) fn table(&self) -> RouteTable {
        RouteTable {
            origin: self.origin,
            version: self.version,
            floor: self.floor,
            routes: self.entries.iter().filter_map(Entry::in_shards).collect(),
            lasting_gaps: self.lasting_gaps.clone(),
            is_unknown: false,
        }
    }
}
