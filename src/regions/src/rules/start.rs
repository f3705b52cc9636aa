//! A start of a region that its members have not confirmed yet (rules 26 and 27). Pure.
//!
//! A crash and a copy leave the same disks. Until each member that could tell them apart has voted, the region counts all that
//! was requested before its start as a gap.

use bincode::{Decode, Encode};
use hapax_core::WallTime;
use hapax_core::regions::{Extension, Gap, Side, Vote};

/// An unconfirmed start. The encoding is frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub(super) struct Start {
    /// When its first coordinator began.
    pub(super) at: WallTime,
    /// What a copy would lack.
    pub(super) gap: Gap,
    /// Whether the region has opened that gap, or that of an earlier unconfirmed start, to serve without a member.
    pub(super) is_open: bool,
    /// Set while the other data region is sent no extension, since it has not voted (rule 25).
    pub(super) withheld: Option<Withheld>,
}

/// The extensions that the other data region has not been sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub(super) struct Withheld {
    /// The one before them.
    pub(super) limit: Extension,
    /// The horizon of the first.
    pub(super) first_horizon: WallTime,
}

impl Withheld {
    /// Whether the other data region has an extension of `side` that can only come from a lost history. It may have learned a
    /// withheld one: as a candidate from the witness, or from a report if there is no witness.
    pub(super) fn is_contradicted_by(self, vote: Vote, side: Side, has_witness: bool) -> bool {
        let theirs = vote.of(side);
        let could_learn = !has_witness || vote.promised != self.limit.generation;
        self.limit.join(theirs) != self.limit && (theirs.horizon < self.first_horizon || !could_learn)
    }
}
