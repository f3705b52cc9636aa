//! The calls whose prevented run has been counted, so that a retry of one does not count again.
//!
//! Contract: memory is bounded, and the oldest call is forgotten first. Only metrics depend on it.

use hapax_core::prevented::Prevented;
use hapax_core::{Nonce, Token};
use hapax_store::address_map::MapHash;
use std::collections::{HashSet, VecDeque};

/// Recently counted calls, by incarnation and nonce.
#[derive(Debug)]
pub struct CountedCalls {
    capacity: usize,
    calls: HashSet<(Token, Nonce), MapHash>,
    order: VecDeque<(Token, Nonce)>,
}

impl CountedCalls {
    /// Remembers at most `capacity` calls (at least 1).
    #[must_use]
    pub fn new(capacity: usize) -> Self {
        Self { capacity: capacity.max(1), calls: HashSet::default(), order: VecDeque::new() }
    }

    /// Whether to count this call: true only the first time.
    pub fn count(&mut self, prevented: &Prevented) -> bool {
        let call = (prevented.incarnation, prevented.nonce);
        if !self.calls.insert(call) {
            return false;
        }
        self.order.push_back(call);
        if self.order.len() > self.capacity
            && let Some(oldest) = self.order.pop_front()
        {
            self.calls.remove(&oldest);
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn prevented(incarnation: u64, nonce: u8) -> Prevented {
        let nonce = Nonce::try_from([nonce; 16]).unwrap();
        Prevented { incarnation: Token::from(incarnation), nonce, value: None, is_protected: false }
    }

    #[test]
    fn a_call_is_counted_once_within_bounded_memory() {
        let mut counted = CountedCalls::new(2);
        let (a, b, c) = (prevented(1, 1), prevented(1, 2), prevented(2, 1));
        assert!(counted.count(&a) && counted.count(&b));
        assert!(!counted.count(&a) && !counted.count(&b));
        // The oldest is forgotten for the newest, not the lately counted.
        assert!(counted.count(&c));
        assert!(!counted.count(&b) && !counted.count(&c));
        assert!(counted.count(&a));
        let mut least = CountedCalls::new(0);
        assert!(least.count(&a) && !least.count(&a));
    }
}
