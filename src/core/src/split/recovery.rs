//! The state in which a recovered shard begins (P14).
//!
//! Contract: the map decides its slice, since its survivor may be from before any number of splits. The survivor is never ahead
//! of the map by a whole attempt: the nodes of a parent know of an attempt before its `Begin`.

use super::slice::Slice;
use super::state::{Attempt, DropCursor, FillCursor, Phase, ShardSplit, Split};
use crate::time::WallTime;

/// What the map says of a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// It has the slice of the founding, and no split runs.
    Founded,
    /// It has this narrower slice, and no split runs.
    Whole(Slice),
    /// It is the parent of a split whose child may or may not be open.
    Giving(Attempt),
    /// It is the parent of an open child, and may have leftovers.
    Dropping(Attempt),
    /// It is the child of a split that has not ended.
    Child(Attempt),
    /// It is a child that never opens.
    Discarded(Attempt),
}

impl Place {
    /// The state of a seed that is made from this survivor.
    #[must_use]
    pub fn recover(self, survivor: &ShardSplit) -> ShardSplit {
        let of = |attempt: Attempt, slice, phase| {
            Split { slice, attempt: attempt.number, phase, since: 0, lost_until: WallTime::ZERO }.into()
        };
        match self {
            Self::Founded => ShardSplit::default(),
            Self::Whole(slice) => ShardSplit::of_whole(slice),
            Self::Giving(attempt) => of(attempt, attempt.parent, Phase::Unsure),
            Self::Dropping(attempt) => of(attempt, attempt.kept(), Phase::Dropping(DropCursor::default())),
            Self::Discarded(attempt) => of(attempt, attempt.child(), Phase::Abandoned),
            Self::Child(attempt) => {
                let phase = match survivor.get().map(|it| &it.phase) {
                    None | Some(Phase::Filling(_)) => Phase::Filling(FillCursor::REFILL),
                    Some(Phase::Abandoned) => Phase::Abandoned,
                    Some(_) => Phase::Whole,
                };
                of(attempt, attempt.child(), phase)
            }
        }
    }

    /// The slice to which the records of this survivor must be cut, if it may have others that no `Drop` would remove.
    #[must_use]
    pub fn cut(self, survivor: &ShardSplit, founded: u32) -> Option<Slice> {
        let kept = match self {
            Self::Founded => return None,
            Self::Whole(slice) => slice,
            Self::Giving(attempt) | Self::Dropping(attempt) => attempt.parent,
            Self::Child(attempt) | Self::Discarded(attempt) => attempt.child(),
        };
        (survivor.quota_shares(founded) < kept.modulus()).then_some(kept)
    }
}
