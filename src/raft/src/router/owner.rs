//! Which shard a call goes to. A wrong choice costs time, never a record: a shard answers `moved` for what it does not own.

use super::{Router, Turn};
use hapax_core::Ask;
use hapax_core::split::{Attempt, Slice};
use hapax_wire::map::Map;
use tokio::time::Instant;

/// The shard of a call by this map, and the attempt that may have taken its address from there.
pub(super) fn by_map(map: &Map, ask: &Ask) -> (u32, Option<Attempt>) {
    match (ask.range(), ask.address()) {
        (Some(range), _) => (Slice::from_number(range.shard).map_or(range.shard, Slice::shard), None),
        (None, address) => address.map_or((0, None), |address| map.owner(address)),
    }
}

impl Router {
    /// The shard of a call, by this node's map.
    pub(super) fn shard_of(&self, ask: &Ask) -> u32 {
        by_map(&self.context().map.now(), ask).0
    }

    /// Keeps the calls for the child's slice from this node's replica of the parent, until this time.
    pub fn pause(&self, attempt: Attempt, until: Instant) {
        self.paused_until.lock().insert(attempt.child().shard(), until);
    }

    /// The shard for an address that an attempt is moving; `None` while its calls are paused.
    pub(super) fn during(&self, attempt: Attempt, turn: Option<Turn>) -> Option<u32> {
        let child = attempt.child().shard();
        let is_open = self.replicas.of(child).is_some_and(|replica| {
            // A replica that waits for its first snapshot has no slice yet.
            let split = &replica.state().applied.lock().split;
            split.get().is_some() && split.is_open()
        });

        // A child that opens between two calls of a frame would serve only the later one.
        if is_open || (turn == Some(Turn::Child) && !self.leads(child)) {
            return Some(child);
        }

        (!self.is_paused(attempt)).then_some(attempt.parent().shard())
    }

    /// Whether the changes of an attempt's slice are kept from this node's replica of the parent now.
    pub fn is_paused(&self, attempt: Attempt) -> bool {
        self.paused_until.lock().get(&attempt.child().shard()).is_some_and(|until| Instant::now() < *until)
    }
}
