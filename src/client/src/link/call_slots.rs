//! Slots for calls in flight on a connection.
//!
//! Claims and reads may wait at the node for a minute, and a service may have thousands of them. Verbs that end or
//! extend a claim must get through meanwhile, or the outcome of a charge would not be recorded: they have slots of
//! their own, and so have requests for cluster state. All of them together stay within the node's limit.

use hapax_core::Ask;

/// The number of slots reserved for verbs that end or extend a claim.
const HOLDER_SLOTS_RESERVED: usize = 512;
/// The limit of concurrent questions; the node does not count them.
const QUESTIONS_IN_FLIGHT_MAX: usize = 64;

/// The purpose of a slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// A claim.
    Claim,
    /// A read or an operator verb.
    Call,
    /// A verb that ends or extends a claim.
    Holder,
    /// A request for the shard table or the node's status.
    Question,
}

impl Purpose {
    pub(crate) fn of(ask: &Ask) -> Self {
        match ask {
            Ask::Claim(_) => Self::Claim,
            _ if ask.is_of_holder() => Self::Holder,
            _ => Self::Call,
        }
    }
}

/// The available slots.
#[derive(Clone, Copy, Debug)]
pub(super) struct CallSlots {
    /// For calls.
    calls: usize,
    /// For calls and holders together.
    all: usize,
}

impl CallSlots {
    /// The slots for a node that accepts `in_flight` calls on a connection, from a client that wants at most `calls`
    /// besides those of its holders.
    pub(super) fn new(in_flight: usize, calls: usize) -> Self {
        let reserved = HOLDER_SLOTS_RESERVED.min(in_flight / 8).max(1);
        // A node that accepts one call at a time leaves nothing to reserve.
        Self { calls: calls.min(in_flight.saturating_sub(reserved)).max(1), all: in_flight.max(1) }
    }

    /// The queue length needed if each slot has a call and its cancel queued, plus some pings.
    pub(super) fn queued(self) -> usize {
        2 * (self.all + QUESTIONS_IN_FLIGHT_MAX) + 16
    }
}

/// The slots in use.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Taken {
    pub(super) claims: usize,
    calls: usize,
    holders: usize,
    questions: usize,
}

impl Taken {
    pub(super) fn has_room(&self, purpose: Purpose, call_slots: CallSlots) -> bool {
        let within_all = self.claims + self.calls + self.holders < call_slots.all;
        match purpose {
            Purpose::Claim | Purpose::Call => within_all && self.claims + self.calls < call_slots.calls,
            Purpose::Holder => within_all,
            Purpose::Question => self.questions < QUESTIONS_IN_FLIGHT_MAX,
        }
    }

    pub(super) fn take(&mut self, purpose: Purpose) {
        *self.count(purpose) += 1;
    }

    pub(super) fn give_back(&mut self, purpose: Purpose) {
        *self.count(purpose) -= 1;
    }

    fn count(&mut self, purpose: Purpose) -> &mut usize {
        match purpose {
            Purpose::Claim => &mut self.claims,
            Purpose::Call => &mut self.calls,
            Purpose::Holder => &mut self.holders,
            Purpose::Question => &mut self.questions,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fill(taken: &mut Taken, purpose: Purpose, call_slots: CallSlots) -> usize {
        let mut count = 0;
        while taken.has_room(purpose, call_slots) {
            taken.take(purpose);
            count += 1;
        }
        count
    }

    #[test]
    fn calls_leave_room_for_holders_within_what_the_node_takes() {
        for (in_flight, wanted, calls, holders) in
            [(4096, 4096, 3584, 512), (4096, 8, 8, 4088), (8, 4096, 7, 1), (2, 4096, 1, 1), (1, 4096, 1, 0)]
        {
            let call_slots = CallSlots::new(in_flight, wanted);
            let mut taken = Taken::default();
            assert_eq!(fill(&mut taken, Purpose::Call, call_slots), calls, "{call_slots:?}");
            assert_eq!(fill(&mut taken, Purpose::Holder, call_slots), holders, "{call_slots:?}");
            assert_eq!(fill(&mut taken, Purpose::Question, call_slots), QUESTIONS_IN_FLIGHT_MAX);
            taken.give_back(Purpose::Call);
            assert!(taken.has_room(Purpose::Holder, call_slots));
        }
    }
}
