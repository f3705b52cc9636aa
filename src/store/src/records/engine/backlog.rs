//! Which way a batch takes into fjall, by the number of its space's tables that wait for a merge.
//!
//! Tables that do not overlap, such as those of a snapshot, count as one: a read checks only one of them.

/// With this many, large batches go through the journal too, whose writes are throttled.
pub(super) const THROTTLED_TABLES_MIN: usize = 26;

/// With this many, batches wait for merges. The journal would block its writes from 30 on, even while a merge waits for
/// disk space.
const BLOCKED_TABLES_MIN: usize = 28;

/// With this many, batches also wait for a merge that has no disk space. fjall stores the count in one byte, and does not
/// open again once that overflows.
const WAITING_TABLES_MAX: usize = 190;

/// With this many, the list of windows is not written either. It passes the batches, since it may be what frees the space.
pub(super) const LIST_TABLES_MAX: usize = 240;

/// The way of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Way {
    Table,
    Journal,
    /// None, until a merge has ended.
    Wait,
}

/// While a merge `is_short` of disk space, batches go on for as long as they can: they are what allows space to be freed.
pub(super) fn way(waiting_tables: usize, is_large: bool, is_short: bool) -> Way {
    match waiting_tables {
        ..THROTTLED_TABLES_MIN if is_large => Way::Table,
        ..THROTTLED_TABLES_MIN => Way::Journal,
        THROTTLED_TABLES_MIN..WAITING_TABLES_MAX if is_short => Way::Table,
        THROTTLED_TABLES_MIN..BLOCKED_TABLES_MIN => Way::Journal,
        _ => Way::Wait,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_takes_the_journal_before_it_waits_and_passes_a_merge_without_room() {
        let ways = |is_large, is_short| [25, 26, 28, 189, 190].map(|tables| way(tables, is_large, is_short));
        assert_eq!(ways(true, false), [Way::Table, Way::Journal, Way::Wait, Way::Wait, Way::Wait]);
        assert_eq!(ways(false, false), [Way::Journal, Way::Journal, Way::Wait, Way::Wait, Way::Wait]);
        assert_eq!(ways(false, true), [Way::Journal, Way::Table, Way::Table, Way::Table, Way::Wait]);
    }
}
