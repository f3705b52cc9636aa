//! What a shard does with a feed for another slice than its own (P13 of splits).
//!
//! Contract: a feed for the slice before a seal never ends, and its position stays below all tokens of the child. It is replaced by
//! feeds that together miss no change. A cursor at index 0 with a position is on no log yet: it scans for the changes from that
//! position if it has a scan, and otherwise follows its shard's log from `Open`.

use hapax_core::regions::Duty;
use hapax_core::split::{Slice, Split};
use hapax_core::{Address, Token, WallTime};
use hapax_wire::region::{Cursor, Scan};

/// How a pull is answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Fork {
    /// The shard has the slice.
    Own,
    /// It has just given half of it away, and sends what has changed up to then from its leftovers.
    Leftovers,
    /// These feeds replace it.
    Feeds(Vec<Cursor>),
    /// The feed has seen a seal that this history of the log lacks.
    SetBack,
}

/// Decides for a shard that serves `own`, and was last recovered or restored at `seeded`.
pub(crate) fn fork(
    asked: Slice,
    cursor: &Cursor,
    own: Slice,
    split: Option<&Split>,
    seeded: WallTime,
) -> Fork {
    let is_same_log = cursor.seeded == seeded;
    let unplaced = |slice, position, scan| Cursor {
        seeded: cursor.seeded,
        position,
        scan,
        slice: Some(slice),
        ..Cursor::default()
    };

    let halves = asked.halves().filter(|_| asked.modulus() < own.modulus());
    let Some([kept, given]) = halves else {
        return match (asked == own, is_same_log) {
            (true, _) => Fork::Own,
            (false, true) => Fork::SetBack,
            (false, false) => Fork::Feeds(vec![unplaced(own, Token::NONE, None)]),
        };
    };

    let follows_log = is_same_log && cursor.index > 0 && cursor.scan.is_none();
    match split.filter(|it| follows_log && own == kept && it.since > 0) {
        Some(split) if cursor.index >= split.since => Fork::Feeds(vec![
            Cursor { slice: Some(kept), ..cursor.clone() },
            unplaced(given, cursor.position, None),
        ]),
        Some(split) if split.has_all_leftovers() => Fork::Leftovers,
        _ => Fork::Feeds(scans(cursor, [kept, given])),
    }
}

/// The index up to which a feed needs neither log nor leftovers.
///
/// A pull is sent while the batch before it commits. If that fails, a feed that has reached the seal comes back from before it. So
/// only a pull for the new slice shows that it has forked.
pub(crate) fn passed_index(asked: Slice, cursor: &Cursor, split: Option<&Split>) -> u64 {
    let before_seal = split.filter(|it| it.slice != asked).and_then(|it| it.since.checked_sub(1));
    cursor.index.min(before_seal.unwrap_or(u64::MAX))
}

/// Whether these records may be sent from a parent whose child may have changed them since.
///
/// A standby takes one version after the other. But a new home merges each with its own, and would list a conflict for a claim
/// that has long ended in the child. And a standby that has changed one of them too waits for the merged version, which only the
/// child will have: `is_unmerged` says that it has refused this batch before.
pub(crate) fn may_send_leftovers<R>(
    duty: Duty,
    is_unmerged: bool,
    given: Slice,
    records: &[(Address, R)],
) -> bool {
    (matches!(duty, Duty::Home(_)) && !is_unmerged) || !records.iter().any(|(it, _)| given.contains(it))
}

/// Feeds that scan both halves for what a cursor lacks.
pub(crate) fn scans(cursor: &Cursor, halves: [Slice; 2]) -> Vec<Cursor> {
    let scan = |slice| Cursor {
        seeded: cursor.seeded,
        position: cursor.position,
        scan: Some(Scan { after: None, position: cursor.position }),
        slice: Some(slice),
        ..Cursor::default()
    };
    halves.map(scan).into()
}
