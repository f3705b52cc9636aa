//! Finds the replicas that can prove that their processes were started after an entry was made.
//!
//! Log time may jump only if no quorum has been running since the last stamped entry. A replica that received that
//! entry when it was made knows the time. One that does not know the time proves that it was started later by what its
//! log held at its start. Once one replica has proved that, so has every replica that was started after it. A replica
//! that can prove neither may have been running all the time in a network partition, and counts as if it had.

use hapax_store::log::LogPosition;
use hapax_wire::ids::ReplicaId;
use hapax_wire::peer::ProcessStart;

/// Whether a replica's log held the entry at `last` when its process was started.
#[must_use]
pub fn had_entry(begun: &ProcessStart, last: LogPosition) -> bool {
    (begun.term, begun.index) >= (last.term, last.index)
}

/// The replicas that were certainly started after the entry at `last`. Their uptimes were read within `read_ms`; boot
/// clocks may run up to a twentieth too fast or too slow.
#[must_use]
pub fn started_after(last: LogPosition, all: &[(ReplicaId, ProcessStart)], read_ms: u64) -> Vec<ReplicaId> {
    let had_entry = |begun: &ProcessStart| had_entry(begun, last);
    let longest = all.iter().map(|(_, begun)| begun).filter(|it| had_entry(it)).map(|it| it.up_ms).max();
    let is_younger = |begun: &ProcessStart| {
        let at_most = begun.up_ms.saturating_add(read_ms);
        longest.is_some_and(|longest| at_most.saturating_add(at_most / 8) <= longest)
    };
    let started = all.iter().filter(|(_, begun)| had_entry(begun) || is_younger(begun));
    started.map(|(replica, _)| *replica).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const LAST: LogPosition = LogPosition { term: 3, index: 40 };

    fn begun(term: u64, index: u64, up_ms: u64) -> ProcessStart {
        ProcessStart { term, index, up_ms }
    }

    /// The number of replicas found.
    fn started_after(last: LogPosition, all: &[ProcessStart], read_ms: u64) -> usize {
        let all: Vec<_> = (1..).map(ReplicaId::from_u64).zip(all.iter().copied()).collect();
        super::started_after(last, &all, read_ms).len()
    }

    #[test]
    fn a_log_that_held_the_entry_proves_it() {
        assert_eq!(started_after(LAST, &[begun(3, 40, 9), begun(3, 41, 9), begun(4, 7, 9)], 0), 3);
        assert_eq!(started_after(LAST, &[begun(3, 39, 9), begun(2, 90, 9), begun(0, 0, 9)], 0), 0);
    }

    #[test]
    fn a_start_after_that_of_a_replica_that_held_it_proves_it() {
        let held = begun(3, 40, 9_000);
        assert_eq!(started_after(LAST, &[held, begun(3, 39, 8_000)], 0), 2);
        assert_eq!(started_after(LAST, &[held, begun(3, 39, 8_001)], 0), 1, "clocks differ");
        assert_eq!(started_after(LAST, &[held, begun(3, 39, 7_900)], 100), 2);
        assert_eq!(started_after(LAST, &[held, begun(3, 39, 7_900)], 101), 1, "the answers took too long");
        assert_eq!(started_after(LAST, &[begun(3, 39, 100), begun(3, 38, 1)], 0), 0, "no replica held it");
    }
}
