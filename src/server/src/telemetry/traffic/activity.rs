//! The names that are in use, either pairs or operations: recent figures for each, and how busy each is in the long run.
//!
//! Contract: a name with a label always has an entry, and an exact weight. Other names get entries while there is room,
//! and their weights are estimated from below, so that the error of an estimate does not cost a busier name its label.

use crate::telemetry::space_saving::SpaceSaving;
use foldhash::{HashMap, HashSet};
use std::cmp::Reverse;
use std::sync::Arc;

/// The counters for the busiest names without labels.
const COUNTERS: usize = 512;
/// The weight of one claim: large, so that decay does not round a few claims down to nothing.
const CLAIM_WEIGHT: u64 = 1000;
/// One in this many claims of names without an entry is weighed, since a new counter costs an allocation.
const SAMPLING: u64 = 8;

/// The bytes of a pair or an operation.
pub(super) type Name = Arc<[u8]>;

/// The weights of names.
pub(super) struct Weights {
    pub(super) labelled: Vec<(Name, u64)>,
    pub(super) others: Vec<(Name, u64)>,
}

struct Entry<T> {
    name: Name,
    has_label: bool,
    /// With a label, its whole weight; without, the part that is not yet in `busiest`.
    weight: u64,
    figures: T,
}

/// A bounded table of names with their figures.
pub(super) struct Activity<T> {
    /// The number of entries for names without labels.
    room: usize,
    labels: usize,
    entries: Vec<Entry<T>>,
    index_of: HashMap<Name, usize>,
    busiest: SpaceSaving,
    /// The claims that found no entry.
    turned_away: u64,
    is_crowded: bool,
}

impl<T: Default> Activity<T> {
    pub(super) fn new(room: usize) -> Self {
        let (entries, index_of, busiest) = (Vec::new(), HashMap::default(), SpaceSaving::new(COUNTERS));
        Self { room, labels: 0, entries, index_of, busiest, turned_away: 0, is_crowded: false }
    }

    /// Notes a call, and returns the figures of its name; `None` if there is no room for them.
    pub(super) fn note(&mut self, name: &[u8], has_weight: bool) -> Option<&mut T> {
        let index = match self.index_of.get(name) {
            Some(index) => *index,
            None if self.entries.len() < self.room + self.labels => self.admit(name),
            None => {
                self.turn_away(name, has_weight);
                return None;
            }
        };
        let entry = &mut self.entries[index];
        entry.weight = entry.weight.saturating_add(u64::from(has_weight) * CLAIM_WEIGHT);
        Some(&mut entry.figures)
    }

    /// Whether a name found no room since the last sweep.
    pub(super) fn is_crowded(&self) -> bool {
        self.is_crowded
    }

    pub(super) fn figures(&self) -> impl Iterator<Item = (&Name, &T)> {
        self.entries.iter().map(|entry| (&entry.name, &entry.figures))
    }

    pub(super) fn figures_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.entries.iter_mut().map(|entry| &mut entry.figures)
    }

    /// Sets the names that have labels.
    pub(super) fn set_labels(&mut self, names: &[Vec<u8>]) {
        self.flush();
        let wanted: HashSet<&[u8]> = names.iter().map(Vec::as_slice).collect();
        for entry in self.entries.iter_mut().filter(|it| it.has_label && !wanted.contains(&*it.name)) {
            // What is left of its old counter is a part of its weight already.
            entry.weight = entry.weight.saturating_sub(estimate(&self.busiest, &entry.name));
            entry.has_label = false;
        }
        for name in names {
            let index = self.index_of.get(name.as_slice()).copied().unwrap_or_else(|| self.admit(name));
            let entry = &mut self.entries[index];
            if !entry.has_label {
                (entry.has_label, entry.weight) = (true, estimate(&self.busiest, name));
            }
        }
        self.labels = names.len();
    }

    /// Removes the entries without labels whose `size` is 0. If a name found no room, it keeps only the largest and
    /// frees half of the room, so that a new busy name gets in.
    pub(super) fn sweep(&mut self, size: impl Fn(&T) -> u64) {
        self.flush();
        let sizes = self.entries.iter().enumerate().filter(|(_, entry)| !entry.has_label);
        let mut sizes: Vec<_> = sizes.map(|(index, entry)| (Reverse(size(&entry.figures)), index)).collect();
        sizes.sort_unstable();
        let mut kept = sizes.partition_point(|(Reverse(size), _)| *size > 0);
        if std::mem::take(&mut self.is_crowded) {
            kept = kept.min(self.room / 2);
        }
        let mut removed: Vec<usize> = sizes[kept..].iter().map(|(_, index)| *index).collect();
        // From the end, so that no entry moves before it is removed.
        removed.sort_unstable_by_key(|index| Reverse(*index));
        for index in removed {
            self.index_of.remove(&self.entries.swap_remove(index).name);
            if let Some(moved) = self.entries.get(index) {
                self.index_of.insert(Arc::clone(&moved.name), index);
            }
        }
    }

    /// Multiplies all weights by a factor below 1.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
    pub(super) fn decay(&mut self, factor: f64) {
        self.busiest.scale(factor);
        for entry in &mut self.entries {
            entry.weight = (entry.weight as f64 * factor) as u64;
        }
    }

    /// Adds a weight from before a restart.
    pub(super) fn restore(&mut self, name: &[u8], weight: u64) {
        if let Some(entry) = self.index_of.get(name).map(|index| &mut self.entries[*index]) {
            entry.weight = entry.weight.saturating_add(weight);
        } else {
            self.busiest.add(name, weight);
        }
    }

    /// The weights of all names with labels, and of the `others` busiest without.
    pub(super) fn weights(&mut self, others: usize) -> Weights {
        self.flush();
        let labelled = self.entries.iter().filter(|entry| entry.has_label);
        let has_label = |name| self.index_of.get(name).is_some_and(|index| self.entries[*index].has_label);
        let mut counters: Vec<_> =
            self.busiest.iter().filter(|it| it.guaranteed > 0 && !has_label(it.key)).collect();
        counters.sort_unstable_by_key(|it| (Reverse(it.guaranteed), it.key));
        Weights {
            labelled: labelled.map(|entry| (Arc::clone(&entry.name), entry.weight)).collect(),
            others: counters.iter().take(others).map(|it| (it.key.into(), it.guaranteed)).collect(),
        }
    }

    fn admit(&mut self, name: &[u8]) -> usize {
        let (name, index) = (Name::from(name), self.entries.len());
        self.index_of.insert(Arc::clone(&name), index);
        self.entries.push(Entry { name, has_label: false, weight: 0, figures: T::default() });
        index
    }

    fn turn_away(&mut self, name: &[u8], has_weight: bool) {
        self.is_crowded = true;
        if has_weight {
            self.turned_away += 1;
            // By a hash, since callers that take turns would resonate with a fixed step.
            if xxhash_rust::xxh3::xxh3_64(&self.turned_away.to_le_bytes()).is_multiple_of(SAMPLING) {
                self.busiest.add(name, SAMPLING * CLAIM_WEIGHT);
            }
        }
    }

    fn flush(&mut self) {
        for entry in self.entries.iter_mut().filter(|entry| !entry.has_label && entry.weight > 0) {
            self.busiest.add(&entry.name, std::mem::take(&mut entry.weight));
        }
    }
}

fn estimate(busiest: &SpaceSaving, name: &[u8]) -> u64 {
    busiest.get(name).map_or(0, |counter| counter.guaranteed)
}
