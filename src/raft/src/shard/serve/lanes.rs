//! Commands that wait for an entry, in lanes that take turns.
//!
//! Contract: each first segment of a tenant path has its own lane, so that a tenant with many calls delays the others
//! only until it is their turn. In a lane, the urgent commands go first; each kind keeps its order. Pure.

use std::collections::{HashMap, VecDeque};

/// The urgent items of a lane, and the others.
type Lane<T> = [VecDeque<T>; 2];
const URGENT: usize = 0;
const USUAL: usize = 1;

/// All lanes of a shard.
#[derive(Debug)]
pub struct Lanes<T> {
    lanes: HashMap<Box<[u8]>, Lane<T>>,
    /// The names of the lanes that are not empty, in the order of their turns.
    turns: VecDeque<Box<[u8]>>,
    len: usize,
}

impl<T> Default for Lanes<T> {
    fn default() -> Self {
        Self { lanes: HashMap::new(), turns: VecDeque::new(), len: 0 }
    }
}

impl<T> Lanes<T> {
    /// The number of items in all lanes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether all lanes are empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The number of items in one lane.
    #[must_use]
    pub fn len_of(&self, lane: &[u8]) -> usize {
        self.lanes.get(lane).map_or(0, |[urgent, usual]| urgent.len() + usual.len())
    }

    /// The oldest item of a lane that is not urgent.
    #[must_use]
    pub fn oldest_of(&self, lane: &[u8]) -> Option<&T> {
        self.lanes.get(lane)?[USUAL].front()
    }

    /// Appends an item to a lane.
    pub fn push(&mut self, lane: &[u8], item: T) {
        self.push_as(USUAL, lane, item);
    }

    /// Puts an item before all of its lane that are not urgent.
    pub fn push_urgent(&mut self, lane: &[u8], item: T) {
        self.push_as(URGENT, lane, item);
    }

    fn push_as(&mut self, kind: usize, lane: &[u8], item: T) {
        self.len += 1;
        if let Some(lane) = self.lanes.get_mut(lane) {
            return lane[kind].push_back(item);
        }
        let name: Box<[u8]> = lane.into();
        self.turns.push_back(name.clone());
        self.lanes.entry(name).or_default()[kind].push_back(item);
    }

    /// The item whose turn is next.
    #[must_use]
    pub fn first(&self) -> Option<&T> {
        self.lanes.get(self.turns.front()?)?.iter().find_map(VecDeque::front)
    }

    /// Takes that item; the next turn goes to another lane.
    pub fn pop(&mut self) -> Option<T> {
        debug_assert!(self.turns.len() == self.lanes.len(), "each lane has one turn");
        let turn = self.turns.pop_front()?;
        let lane = self.lanes.get_mut(&turn)?;
        let item = lane.iter_mut().find_map(VecDeque::pop_front)?;
        self.len -= 1;
        if lane.iter().all(VecDeque::is_empty) {
            self.lanes.remove(&turn);
        } else {
            self.turns.push_back(turn);
        }
        Some(item)
    }

    /// Takes out all items for which `is_out` is true. The others keep their order.
    pub fn take(&mut self, mut is_out: impl FnMut(&T) -> bool) -> Vec<T> {
        let mut taken = Vec::new();
        for lane in self.lanes.values_mut().flatten() {
            let (out, rest): (Vec<_>, Vec<_>) = lane.drain(..).partition(&mut is_out);
            taken.extend(out);
            lane.extend(rest);
        }
        self.len -= taken.len();
        self.lanes.retain(|_, lane| !lane.iter().all(VecDeque::is_empty));
        self.turns.retain(|name| self.lanes.contains_key(name));
        debug_assert!(self.is_empty() == self.turns.is_empty(), "every item has a turn");
        taken
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn order(lanes: &mut Lanes<u32>) -> Vec<u32> {
        std::iter::from_fn(|| lanes.pop()).collect()
    }

    #[test]
    fn one_tenant_is_served_in_order_of_arrival() {
        let mut lanes = Lanes::default();
        (1..=4).for_each(|number| lanes.push(b"acme", number));
        assert_eq!(lanes.first(), Some(&1));
        assert_eq!(order(&mut lanes), [1, 2, 3, 4]);
    }

    #[test]
    fn tenants_take_turns_and_keep_their_own_order() {
        let mut lanes = Lanes::default();
        (0..1000).for_each(|number| lanes.push(b"noisy", number));
        (5000..5003).for_each(|number| lanes.push(b"quiet", number));
        lanes.push(b"acme", 6000);
        assert_eq!((lanes.len(), lanes.len_of(b"noisy")), (1004, 1000));
        let order = order(&mut lanes);
        assert_eq!(order[..9], [0, 5000, 6000, 1, 5001, 2, 5002, 3, 4]);
        assert!(lanes.is_empty() && lanes.first().is_none());
    }

    #[test]
    fn what_is_taken_out_leaves_no_gap() {
        let mut lanes = Lanes::default();
        (0..6).for_each(|number| lanes.push(if number % 2 == 0 { b"even" } else { b"odd_" }, number));
        let mut taken = lanes.take(|number| number % 2 == 0 || *number == 3);
        taken.sort_unstable();
        assert_eq!(taken, [0, 2, 3, 4]);
        assert_eq!(lanes.len(), 2);
        assert_eq!(order(&mut lanes), [1, 5]);
    }

    #[test]
    fn an_urgent_item_overtakes_only_its_own_lane() {
        let mut lanes = Lanes::default();
        lanes.push(b"a", 1);
        lanes.push(b"b", 2);
        lanes.push(b"b", 3);
        lanes.push_urgent(b"b", 4);
        assert_eq!(lanes.oldest_of(b"b"), Some(&2));
        assert_eq!(Vec::from_iter(std::iter::from_fn(|| lanes.pop())), [1, 4, 2, 3]);
    }
}
