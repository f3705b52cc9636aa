//! The log time up to which compactions may reclaim.
//!
//! Contract: the oldest state in which a space can reopen is that of its tables, because a damaged journal is cut and
//! its changes are replayed from the log. A replayed entry must find the same records as the first time. Compactions
//! therefore reclaim only records that had ended by the log time of the tables, not those that ended later.
//!
//! There is one exception: a merge without disk space drops all records that have ended by the last durable log time,
//! because that may be what frees the space. If the journal is then damaged before the next tables are written, the
//! replica diverges.

use super::windows::Moved;
use hapax_core::LogTime;
use parking_lot::{Mutex, RwLock};
use std::sync::atomic::{AtomicU64, Ordering};

/// The log times up to which a space may be reclaimed; they never go backwards.
#[derive(Debug, Default)]
pub(super) struct Floor {
    /// The log time of the tables.
    time: AtomicU64,
    /// The log time of all durable changes.
    newest: AtomicU64,
    /// Log times not yet covered by tables, oldest first: the first since the last tables, and the newest.
    waiting: Mutex<Vec<Reached>>,
    /// The rows that windows have taken over, by a list that is in a table.
    moved: RwLock<Option<Moved>>,
}

/// A log time, and the number of the last change written by then.
#[derive(Clone, Copy, Debug)]
struct Reached {
    change: u64,
    time: LogTime,
}

impl Floor {
    pub(super) fn time(&self) -> LogTime {
        LogTime(self.time.load(Ordering::Relaxed))
    }

    /// The limit for a merge without disk space.
    pub(super) fn newest(&self) -> LogTime {
        LogTime(self.newest.load(Ordering::Relaxed))
    }

    pub(super) fn set_moved(&self, moved: Moved) {
        *self.moved.write() = Some(moved);
    }

    /// Whether the row with this key is never read again.
    pub(super) fn has_moved(&self, key: &[u8]) -> bool {
        self.moved.read().as_ref().is_some_and(|moved| moved.covers(key))
    }

    /// Records a log time by which all changes up to `change` were written.
    pub(super) fn reach(&self, change: u64, time: LogTime) {
        self.newest.fetch_max(time.0, Ordering::Relaxed);
        let mut waiting = self.waiting.lock();
        // Keep the first: even if newer ones keep arriving, the next tables are certain to include it.
        waiting.truncate(1);
        waiting.push(Reached { change, time });
    }

    /// Records that the tables contain all changes up to `change`.
    pub(super) fn tables_have(&self, change: u64) {
        self.waiting.lock().retain(|reached| {
            let waits = reached.change > change;
            if !waits {
                self.time.fetch_max(reached.time.0, Ordering::Relaxed);
            }
            waits
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_tables_have_counts() {
        let floor = Floor::default();
        for at in 1..=9 {
            floor.reach(at * 10, LogTime(at));
            floor.tables_have(9);
            assert_eq!((floor.time(), floor.newest()), (LogTime::ZERO, LogTime(at)));
        }
        floor.tables_have(40);
        assert_eq!(floor.time(), LogTime(1), "the newest is of a change that tables do not have");
        floor.reach(100, LogTime(10));
        floor.tables_have(100);
        assert_eq!(floor.time(), LogTime(10));
        floor.reach(100, LogTime(7));
        floor.tables_have(100);
        assert_eq!(floor.time(), LogTime(10), "it never goes back");
    }
}
