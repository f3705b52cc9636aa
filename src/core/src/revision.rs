//! Revisions: an address names an entity, and its record orders all changes to it.
//!
//! A claim carries a [`Revision`]; the record keeps three [`Revisions`]. [`crate::record::History`] has the rules by
//! which they move, and `verbs::claim` the rows that they decide.

use crate::error::Invalid;
use bincode::{Decode, Encode};

/// The revision that a claim asks to apply, and the one that it expects to find.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Encode)]
pub struct Revision {
    number: u64,
    expect: Option<u64>,
}

impl Revision {
    /// The highest revision: it fits a signed 64-bit column.
    pub const MAX: u64 = i64::MAX.unsigned_abs();

    /// A revision that runs if it is newer, and with `expect` only directly after that one.
    ///
    /// # Errors
    /// [`Invalid`] names `revision` if it is above [`Revision::MAX`], or `expect` if that is not below it.
    pub fn new(number: u64, expect: Option<u64>) -> Result<Self, Invalid> {
        if number > Self::MAX {
            return Err(Invalid::new("revision", "above 2^63-1"));
        }
        if expect >= Some(number) {
            return Err(Invalid::new("expect", "not below the revision"));
        }
        Ok(Self { number, expect })
    }

    /// The revision of a call in which both numbers are optional.
    ///
    /// # Errors
    /// As for [`Revision::new`]; and `expect` if it comes without a revision.
    pub fn optional(number: Option<u64>, expect: Option<u64>) -> Result<Option<Self>, Invalid> {
        match (number, expect) {
            (Some(number), expect) => Self::new(number, expect).map(Some),
            (None, Some(_)) => Err(Invalid::new("expect", "needs a revision")),
            (None, None) => Ok(None),
        }
    }

    /// The revision to apply.
    #[must_use]
    pub fn number(self) -> u64 {
        self.number
    }

    /// The revision that must be the current one, if the record has one.
    #[must_use]
    pub fn expect(self) -> Option<u64> {
        self.expect
    }
}

impl TryFrom<(u64, Option<u64>)> for Revision {
    type Error = Invalid;

    fn try_from((number, expect): (u64, Option<u64>)) -> Result<Self, Invalid> {
        Self::new(number, expect)
    }
}

crate::decode_checked!(Revision, (u64, Option<u64>));

/// The three numbers of a record with revisions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Revisions {
    /// The revision of the last grant. The record's state, token and result belong to it.
    pub last: u64,
    /// The highest revision that was completed as a success. Nothing at or below it is granted.
    pub current: Option<u64>,
    /// The highest revision that gave way to another although it may have happened, or one more if that was a doubt.
    /// Nothing below it is granted.
    pub floor: Option<u64>,
}

impl Revisions {
    /// The numbers of an entity of which only `last` is known.
    #[must_use]
    pub fn first(last: u64) -> Self {
        Self { last, current: None, floor: None }
    }

    /// Whether `current` or `floor` rules this revision out.
    #[must_use]
    pub fn supersede(&self, revision: u64) -> bool {
        Some(revision) <= self.current || Some(revision) < self.floor
    }
}
