//! Processes on an earlier copy of a disk: in its node's place (set back), or beside it (a clone).
//!
//! Contract: a copy is started only once all other nodes know that its node has written more; Hapax cannot detect a younger one.
//! It runs until it is refused, and is wiped then. One that its peers never refuse fails the seed.

use super::Site;
use super::operator::Use;
use crate::event::Event;
use crate::host::Role;
use crate::machine::{End, Storage};
use hapax_wire::ids::NodeId;
use hapax_wire::map::Map;

/// By how much a node's count of writes must have risen at its peers. They hear of it late, and save it later.
const AGE: u64 = 6;

/// The one copy that there is at a time.
pub(super) struct DiskCopy {
    event: Event,
    /// The machine and the node that it was taken of.
    of: (usize, NodeId),
    stage: Stage,
}

enum Stage {
    /// Not started yet. `written` is the count of writes that peers knew when it was taken.
    Aging { storage: Storage, written: u64, for_ms: u64 },
    /// It runs on a machine, until this time at least.
    Running { on: usize, until_ms: u64 },
}

impl Site<'_> {
    /// Copies a node's disk; none while there is another copy, or a node is down.
    pub(super) fn take_copy(&mut self, i: usize, event: Event, for_ms: u64) -> Option<()> {
        let Use::Member(id) = self.operator.uses[i] else { return None };
        if self.operator.copy.is_some() || self.is_partitioned() {
            return None;
        }
        let written = self.known_writes(id)?.into_iter().max()?;
        let stage = Stage::Aging { storage: self.machines[i].copy_storage(), written, for_ms };
        self.operator.copy = Some(DiskCopy { event, of: (i, id), stage });
        Some(())
    }

    /// Whether nodes are partitioned: what peers know of a node may then be far behind.
    fn is_partitioned(&self) -> bool {
        self.wires.values().any(|wire| *wire != super::Wire::default())
    }

    /// A node's count of writes as each of the others knows it; none if one of them is down or knows nothing.
    fn known_writes(&self, id: NodeId) -> Option<Vec<u64>> {
        let others = self.members().into_iter().filter(|(_, other)| *other != id);
        others
            .map(|(i, _)| Some(self.machines[i].node()?.context().boot_records.boot_record_of(id)?.written))
            .collect()
    }

    /// Starts the copy when it is old enough, and wipes it when it was refused.
    pub(super) fn tend_copy(&mut self, map: &Map) {
        let Some(mut copy) = self.operator.copy.take() else { return };
        let ((i, id), now) = (copy.of, self.now_ms());
        match copy.stage {
            Stage::Aging { .. }
                if now >= self.plan.heal_at_ms || self.operator.uses[i] != Use::Member(id) =>
            {
                return;
            }
            Stage::Aging { ref mut storage, written, for_ms } => {
                let is_old =
                    self.known_writes(id).is_some_and(|all| all.iter().all(|it| *it >= written + AGE));
                if is_old && let Some((on, role)) = self.place_copy(copy.event, i) {
                    self.refit(on, Use::Impostor, (role, std::mem::take(storage)), now);
                    copy.stage = Stage::Running { on, until_ms: now + for_ms };
                }
            }
            Stage::Running { on, until_ms }
                if until_ms <= now && (self.is_refused(on) || map.node(id).is_none()) =>
            {
                self.happened(
                    if self.is_refused(on) { "copy refused" } else { "copy of a removed node" },
                    on,
                );
                return if on == i { self.start_empty(on, now) } else { self.switch_off(on) };
            }
            Stage::Running { on, until_ms } if until_ms <= now && on != i && self.is_stranded(on, id) => {
                self.happened("clone without peers", on);
                return self.switch_off(on);
            }
            Stage::Running { .. } => {}
        }
        self.operator.copy = Some(copy);
    }

    /// The machine and the configuration for a copy of machine `i`, if there is one now.
    fn place_copy(&mut self, event: Event, i: usize) -> Option<(usize, Role)> {
        let (kind, place) = match event {
            Event::Clone => ("clone", (self.pick(&self.machines_in(Use::Spare))?, Role::CloneOf(i))),
            _ => ("set back", self.try_lose(i, self.now_ms()).then(|| (i, self.machines[i].role()))?),
        };
        self.happened(kind, i);
        Some(place)
    }

    /// Whether all peers in a clone's map are gone. No node dials a clone, so none is left to refuse it or to vote for it.
    fn is_stranded(&self, i: usize, id: NodeId) -> bool {
        let Some(map) = self.machines[i].node().map(|node| node.map()) else { return false };
        self.members().iter().all(|(_, other)| *other == id || map.node(*other).is_none())
    }

    fn is_refused(&self, i: usize) -> bool {
        let Some(node) = self.machines[i].node() else {
            return matches!(self.machines[i].end(), Some(End::Refused(why)) if why.contains("was removed"));
        };
        node.context().boot_records.is_refused() || node.context().boot_records.displacement().is_some()
    }
}
