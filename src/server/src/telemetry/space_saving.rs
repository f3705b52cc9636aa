//! The heavy hitters of a stream, in bounded memory: the space-saving algorithm.
//!
//! Contract: there are at most `capacity` counters. When all are taken, a new key takes over the smallest one and its
//! count. A key's true weight is therefore between [`Counter::guaranteed`] and [`Counter::count`], and every key with
//! more than the total weight divided by `capacity` has a counter. An update takes O(log capacity) steps, and allocates
//! only for a key without a counter. The result depends on the updates alone, not on a hash.

use foldhash::HashMap;
use std::sync::Arc;

/// Counts the heaviest keys, each with a value.
#[derive(Clone, Debug)]
pub struct SpaceSaving<V = ()> {
    capacity: usize,
    slots: Vec<Slot<V>>,
    slot_of: HashMap<Arc<[u8]>, usize>,
    /// A binary heap of counts with their slots, the smallest first.
    heap: Vec<(u64, usize)>,
}

#[derive(Clone, Debug)]
struct Slot<V> {
    key: Arc<[u8]>,
    guaranteed: u64,
    in_heap: usize,
    value: V,
}

/// One key with its counter.
#[derive(Debug)]
pub struct Counter<'a, V = ()> {
    /// The key.
    pub key: &'a [u8],
    /// Its weight, at most.
    pub count: u64,
    /// Its weight, at least: what was added since it got this counter.
    pub guaranteed: u64,
    /// Its value, since it got this counter.
    pub value: &'a V,
}

impl<V> SpaceSaving<V> {
    /// An empty table of at most `capacity` counters (at least 1).
    #[must_use]
    pub fn new(capacity: usize) -> Self {
        Self { capacity: capacity.max(1), slots: Vec::new(), slot_of: HashMap::default(), heap: Vec::new() }
    }

    /// Adds weight to a key, and returns its value, which is the default if the key had no counter.
    pub fn add(&mut self, key: &[u8], weight: u64) -> &mut V
    where
        V: Default,
    {
        let index = self.slot_of.get(key).copied().unwrap_or_else(|| self.admit(key));
        let slot = &mut self.slots[index];
        slot.guaranteed = slot.guaranteed.saturating_add(weight);
        let at = slot.in_heap;
        self.heap[at].0 = self.heap[at].0.saturating_add(weight);
        self.sink(at);
        &mut self.slots[index].value
    }

    /// The counter of a key, if it has one.
    #[must_use]
    pub fn get(&self, key: &[u8]) -> Option<Counter<'_, V>> {
        self.slot_of.get(key).map(|index| self.counter(&self.slots[*index]))
    }

    /// All counters, in no order of weight.
    pub fn iter(&self) -> impl Iterator<Item = Counter<'_, V>> {
        self.slots.iter().map(|slot| self.counter(slot))
    }

    /// Multiplies all weights by `factor`, rounding down, so that old weight counts less.
    pub fn scale(&mut self, factor: f64) {
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
        let scaled = |weight: u64| (weight as f64 * factor) as u64;
        // The function is monotonic, so the heap stays in order.
        for (count, index) in &mut self.heap {
            *count = scaled(*count);
            self.slots[*index].guaranteed = scaled(self.slots[*index].guaranteed);
        }
    }

    /// Forgets all keys.
    pub fn clear(&mut self) {
        self.slots.clear();
        self.slot_of.clear();
        self.heap.clear();
    }

    fn counter<'a>(&self, slot: &'a Slot<V>) -> Counter<'a, V> {
        let count = self.heap[slot.in_heap].0;
        Counter { key: &slot.key, count, guaranteed: slot.guaranteed, value: &slot.value }
    }

    /// Gives a key a free counter, or else the smallest one, and returns its slot.
    fn admit(&mut self, key: &[u8]) -> usize
    where
        V: Default,
    {
        let key: Arc<[u8]> = key.into();
        let slot = |in_heap| Slot { key: Arc::clone(&key), guaranteed: 0, in_heap, value: V::default() };
        let index = if self.slots.len() < self.capacity {
            let index = self.slots.len();
            self.slots.push(slot(index));
            self.heap.push((0, index));
            // No count is smaller than 0.
            let mut at = index;
            while at > 0 {
                self.swap(at, (at - 1) / 2);
                at = (at - 1) / 2;
            }
            index
        } else {
            let index = self.heap[0].1;
            let replaced = std::mem::replace(&mut self.slots[index], slot(0));
            self.slot_of.remove(&replaced.key);
            index
        };
        self.slot_of.insert(key, index);
        index
    }

    /// Restores the order of the heap after the count at `at` has grown.
    fn sink(&mut self, mut at: usize) {
        while 2 * at + 1 < self.heap.len() {
            let (left, right) = (2 * at + 1, 2 * at + 2);
            let is_right_smaller = right < self.heap.len() && self.heap[right].0 < self.heap[left].0;
            let child = if is_right_smaller { right } else { left };
            if self.heap[at].0 <= self.heap[child].0 {
                return;
            }
            self.swap(at, child);
            at = child;
        }
    }

    fn swap(&mut self, a: usize, b: usize) {
        self.heap.swap(a, b);
        self.slots[self.heap[a].1].in_heap = a;
        self.slots[self.heap[b].1].in_heap = b;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    fn weights<V>(table: &SpaceSaving<V>, key: &[u8]) -> Option<(u64, u64)> {
        table.get(key).map(|counter| (counter.guaranteed, counter.count))
    }

    #[test]
    fn a_new_key_takes_the_smallest_counter_with_a_fresh_value() {
        let mut table = SpaceSaving::<u32>::new(2);
        *table.add(b"a", 5) += 1;
        *table.add(b"b", 2) += 1;
        assert_eq!(*table.add(b"a", 1), 1);
        assert_eq!(*table.add(b"c", 1), 0);
        assert_eq!([b"a", b"b", b"c"].map(|key| weights(&table, key)), [Some((6, 6)), None, Some((1, 3))]);
        table.scale(0.5);
        assert_eq!([b"a", b"c"].map(|key| weights(&table, key)), [Some((3, 3)), Some((0, 1))]);
        table.clear();
        assert_eq!(table.iter().count(), 0);
    }

    #[test]
    fn true_weights_are_within_the_bounds_and_no_heavy_key_is_missed() {
        let (mut table, mut truth) = (SpaceSaving::<()>::new(64), BTreeMap::<[u8; 8], u64>::new());
        for step in 0..20_000u64 {
            let random = xxhash_rust::xxh3::xxh3_64(&step.to_be_bytes());
            let (key, weight) =
                ((5000 / (1 + random % 5000) + random % 2 * step).to_be_bytes(), 1 + step % 3);
            table.add(&key, weight);
            *truth.entry(key).or_default() += weight;
        }
        let total: u64 = truth.values().sum();
        assert_eq!((table.iter().count(), table.iter().map(|it| it.count).sum()), (64, total));
        assert!(truth.values().any(|weight| *weight > total / 64));
        for (key, weight) in &truth {
            match weights(&table, key) {
                Some((least, most)) => assert!((least..=most).contains(weight), "{key:?}"),
                None => assert!(*weight <= total / 64, "{key:?}"),
            }
        }
    }
}
