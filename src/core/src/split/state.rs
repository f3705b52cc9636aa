//! Which addresses a shard owns, and how far its split is: part of its applied state (P3).

use super::slice::Slice;
use crate::address::Address;
use crate::error::{ErrorCode, Invalid, Refusal};
use crate::reply::Reply;
use crate::time::{LogTime, WallTime};
use crate::{decode_checked, tagged};
use bincode::{Decode, Encode};
use std::sync::Arc;

/// One attempt to split a slice. It has one child, which no other attempt uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode)]
pub struct Attempt {
    pub(super) parent: Slice,
    pub(super) number: u64,
}
decode_checked!(Attempt, (Slice, u64));

impl Attempt {
    /// An attempt on a parent's whole slice. Its `number` must be above that of every earlier attempt that involved this shard.
    ///
    /// # Errors
    /// [`Invalid`] if the number is 0, or the cluster would have too many shards.
    pub fn new(parent: Slice, number: u64) -> Result<Self, Invalid> {
        if number == 0 {
            return Err(Invalid::new("attempt", "its number is 0"));
        }
        if !parent.can_split() {
            return Err(Invalid::new("attempt", "the cluster would have too many shards"));
        }
        Ok(Self { parent, number })
    }

    /// Its number.
    #[must_use]
    pub fn number(self) -> u64 {
        self.number
    }

    /// The slice of its parent before the seal.
    #[must_use]
    pub fn parent(self) -> Slice {
        self.parent
    }

    /// The slice of its parent after the seal.
    #[must_use]
    pub fn kept(self) -> Slice {
        self.parent.kept()
    }

    /// The slice of its child.
    #[must_use]
    pub fn child(self) -> Slice {
        self.parent.given()
    }
}

impl TryFrom<(Slice, u64)> for Attempt {
    type Error = Invalid;

    fn try_from((parent, number): (Slice, u64)) -> Result<Self, Invalid> {
        Self::new(parent, number)
    }
}

/// How far a scan in address order is. The tags are frozen.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scan {
    /// It has not begun.
    #[default]
    Start,
    /// It has passed this address.
    After(Address),
    /// It has passed all.
    Ended,
}
tagged!(Scan { 1 => Start, 2 => After(Address), 3 => Ended });

impl Scan {
    pub(super) fn has_passed(&self, address: &Address) -> bool {
        match self {
            Self::Start => false,
            Self::After(last) => address <= last,
            Self::Ended => true,
        }
    }
}

/// What a child has: each scanned address, as of this place in the parent's log or a later one.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct FillCursor {
    /// The last entry that is copied whole.
    pub index: u64,
    /// How many commands of the next entry are copied. The records that one entry names may not fit into one entry.
    pub commands: u32,
    /// The scan of the parent's records.
    pub scan: Scan,
}

impl FillCursor {
    /// Where a recovered child begins if no survivor was open. It takes only leftovers, which no entry changes any more.
    pub(super) const REFILL: Self = Self { index: u64::MAX, commands: 0, scan: Scan::Start };

    /// Whether it is that of such a child.
    #[must_use]
    pub fn is_refill(&self) -> bool {
        self.index == Self::REFILL.index
    }
}

/// How far a parent has removed its leftovers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct DropCursor {
    /// The scan of the index of doubts. It comes first, since a doubt counts in both shards meanwhile.
    pub doubts: Scan,
    /// The scan of all records.
    pub records: Scan,
}

/// What a parent notes while its child is filled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Giving {
    /// The last entry that changed a record of the child's slice, or else that of `Begin`.
    pub changed: u64,
    /// The child needs no entry up to this one.
    pub copied: u64,
    /// When that was logged.
    pub copied_at: LogTime,
}

impl Giving {
    /// Whether a child with this cursor has all of its slice (P6).
    pub(super) fn is_copied(&self, cursor: &FillCursor) -> bool {
        cursor.scan == Scan::Ended && self.changed <= cursor.index
    }
}

/// Where a shard is in a split. The tags are frozen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Phase {
    /// It serves its slice, and no attempt runs.
    Whole,
    /// A parent that still serves both halves.
    Giving(Giving),
    /// A parent that has given one half away. It still has those records, the *leftovers*.
    Sealed,
    /// A parent whose child is open.
    Dropping(DropCursor),
    /// A recovered parent, which may have lost its seal. It serves only the half that it keeps in any case.
    Unsure,
    /// A child that is not open yet.
    Filling(FillCursor),
    /// A child that never opens.
    Abandoned,
}
tagged!(Phase {
    1 => Whole, 2 => Giving(Giving), 3 => Sealed, 4 => Dropping(DropCursor), 5 => Unsure, 6 => Filling(FillCursor),
    7 => Abandoned,
});

/// The state of a shard that has taken part in an attempt.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Split {
    /// Its slice.
    pub slice: Slice,
    /// The number of its last attempt.
    pub attempt: u64,
    /// Its phase.
    pub phase: Phase,
    /// The entry that gave it this slice: a parent's `Seal`, or a child's `Open`. It is 0 if its log has no such entry.
    pub since: u64,
    /// Until when a lost child may have served addresses that this shard, or an ancestor, has resumed (P14).
    pub lost_until: WallTime,
}

impl Split {
    /// Whether it has every record of its slice before the last seal, as it was then.
    #[must_use]
    pub fn has_all_leftovers(&self) -> bool {
        self.phase == Phase::Sealed || self.phase == Phase::Dropping(DropCursor::default())
    }
}

/// A shard's [`Split`]. Without one it has the slice that it was founded with, and owns all that is routed to it. Cheap to clone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct ShardSplit(Option<Arc<Split>>);

impl From<Split> for ShardSplit {
    fn from(split: Split) -> Self {
        Self(Some(Arc::new(split)))
    }
}

impl ShardSplit {
    /// The state with which the child of an attempt begins.
    #[must_use]
    pub fn of_new_child(attempt: Attempt) -> Self {
        let phase = Phase::Filling(FillCursor::default());
        Split { slice: attempt.child(), attempt: attempt.number, phase, since: 0, lost_until: WallTime::ZERO }
            .into()
    }

    /// The state of a shard that begins with all of a slice.
    #[must_use]
    pub fn of_whole(slice: Slice) -> Self {
        Self::default().or_whole(slice).into()
    }

    /// `None` if the shard has taken part in no attempt.
    #[must_use]
    pub fn get(&self) -> Option<&Split> {
        self.0.as_deref()
    }

    /// The same, with `founded` as the slice of a shard that has taken part in none.
    pub(super) fn or_whole(&self, founded: Slice) -> Split {
        self.get().cloned().unwrap_or(Split {
            slice: founded,
            attempt: 0,
            phase: Phase::Whole,
            since: 0,
            lost_until: WallTime::ZERO,
        })
    }

    /// False for a child before its `Open`.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.get().is_none_or(|split| !matches!(split.phase, Phase::Filling(_) | Phase::Abandoned))
    }

    /// Whether it serves all of its slice.
    #[must_use]
    pub fn serves_its_slice(&self) -> bool {
        self.is_open() && self.get().is_none_or(|split| split.phase != Phase::Unsure)
    }

    /// The slice of this shard, if it serves all of that (P12). The meta shard has none.
    #[must_use]
    pub fn served(&self, shard: u32, founded: u32) -> Option<Slice> {
        match self.get() {
            None => Slice::new(shard, founded).ok(),
            Some(split) => self.serves_its_slice().then_some(split.slice),
        }
    }

    /// Whether it may read and change the record of an address. A reserved address stands for the shard itself.
    #[must_use]
    pub fn owns(&self, address: &Address) -> bool {
        let Some(split) = self.get() else { return true };
        let served = match split.phase {
            Phase::Filling(_) | Phase::Abandoned => return false,
            Phase::Unsure => split.slice.kept(),
            Phase::Whole | Phase::Giving(_) | Phase::Sealed | Phase::Dropping(_) => split.slice,
        };
        served.contains(address) || address.is_reserved()
    }

    /// Into how many shares a quota is divided for this shard. Leftovers count, so a parent keeps its share until they are gone.
    #[must_use]
    pub fn quota_shares(&self, founded: u32) -> u32 {
        match self.get() {
            None => founded,
            Some(Split { slice, phase: Phase::Sealed | Phase::Dropping(_), .. }) => slice.modulus() / 2,
            Some(split) => split.slice.modulus(),
        }
    }

    /// The index after which a child needs this shard's log, if one does.
    #[must_use]
    pub fn log_needed_after(&self) -> Option<u64> {
        let Phase::Giving(giving) = self.get()?.phase else { return None };
        Some(giving.copied)
    }

    /// Notes that the entry at `index` has changed a record.
    pub(crate) fn note_change(&mut self, address: &Address, index: u64) {
        if let Some(split) = &mut self.0
            && let Phase::Giving(giving) = split.phase
            && giving.changed < index
            && split.slice.given().contains(address)
        {
            Arc::make_mut(split).phase = Phase::Giving(Giving { changed: index, ..giving });
        }
    }
}

/// The answer of a shard that does not own an address. Its code is one that every node and client retries.
#[must_use]
pub fn moved() -> Refusal {
    let refusal = Refusal::definite(ErrorCode::NotLeader, "the shard does not own this address");
    Refusal { field: Some("moved".to_owned()), ..refusal }
}

/// Whether a reply is [`moved`].
#[must_use]
pub fn is_moved(reply: &Reply) -> bool {
    matches!(reply, Reply::Error(it) if it.code == ErrorCode::NotLeader && it.definite && it.field.as_deref() == Some("moved"))
}
