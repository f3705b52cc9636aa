//! The addresses of one data shard.

use crate::address::Address;
use crate::error::Invalid;
use crate::{decode_checked, limits};
use bincode::Encode;
use std::collections::BTreeSet;

/// The addresses whose placement hash, divided by a modulus, leaves the shard's number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode)]
pub struct Slice {
    shard: u32,
    modulus: u32,
}
decode_checked!(Slice, (u32, u32));

impl Slice {
    /// The slice of `shard` among `modulus` shards.
    ///
    /// # Errors
    /// [`Invalid`] if no cluster can have it.
    pub fn new(shard: u32, modulus: u32) -> Result<Self, Invalid> {
        if shard >= modulus || modulus > limits::SHARDS {
            return Err(Invalid::new("slice", "no cluster has such a shard"));
        }
        Ok(Self { shard, modulus })
    }

    /// The number by which a listing asks for exactly this slice. No shard has such a number.
    #[must_use]
    pub fn to_number(self) -> u32 {
        (self.modulus << 16) | self.shard
    }

    /// The slice of such a number; `None` for the number of a shard.
    #[must_use]
    pub fn from_number(number: u32) -> Option<Self> {
        Self::new(number & 0xffff, number >> 16).ok()
    }

    /// Its number in a request. A slice of the founding has that of its shard, which earlier releases know.
    #[must_use]
    pub fn to_request(self, founded: u32) -> u32 {
        if self.modulus == founded { self.shard } else { self.to_number() }
    }

    /// The slice that such a number asks for; `None` for the meta shard.
    #[must_use]
    pub fn of_request(number: u32, founded: u32) -> Option<Self> {
        Self::from_number(number).or_else(|| Self::new(number, founded).ok())
    }

    /// The slices of a cluster with this many equal shards.
    pub fn all(modulus: u32) -> impl Iterator<Item = Self> {
        (0..modulus).map_while(move |shard| Self::new(shard, modulus).ok())
    }

    /// Whether these slices of a cluster have each address exactly once (P12).
    pub fn cover(slices: impl IntoIterator<Item = Self>, founded: u32) -> bool {
        let mut left: BTreeSet<Self> = BTreeSet::new();
        if !slices.into_iter().all(|slice| left.insert(slice)) {
            return false;
        }

        let mut wanted: Vec<Self> = Self::all(founded).collect();
        while let Some(slice) = wanted.pop() {
            if !left.remove(&slice) {
                let Some(halves) = slice.halves() else { return false };
                wanted.extend(halves);
            }
        }
        left.is_empty()
    }

    /// Whether it has all addresses of another one.
    #[must_use]
    pub fn includes(self, other: Self) -> bool {
        other.modulus.is_multiple_of(self.modulus) && other.shard % self.modulus == self.shard
    }

    /// Whether two slices of one cluster share an address.
    #[must_use]
    pub fn overlaps(self, other: Self) -> bool {
        self.includes(other) || other.includes(self)
    }

    /// The half that its shard keeps in a split, and the child's; `None` if no cluster can have them.
    #[must_use]
    pub fn halves(self) -> Option<[Self; 2]> {
        self.can_split().then(|| [self.kept(), self.given()])
    }

    /// The shard that has it.
    #[must_use]
    pub fn shard(self) -> u32 {
        self.shard
    }

    /// How many slices of this size cover all addresses.
    #[must_use]
    pub fn modulus(self) -> u32 {
        self.modulus
    }

    /// Whether an address is in it. Those of the reserved tenant are in none.
    #[must_use]
    pub fn contains(self, address: &Address) -> bool {
        address.shard(self.modulus) == self.shard
    }

    /// Whether a cluster can have its halves.
    pub(super) fn can_split(self) -> bool {
        self.modulus <= limits::SHARDS / 2
    }

    /// The half that a parent keeps.
    pub(super) fn kept(self) -> Self {
        Self { shard: self.shard, modulus: 2 * self.modulus }
    }

    /// The half that its child gets.
    pub(super) fn given(self) -> Self {
        Self { shard: self.shard + self.modulus, modulus: 2 * self.modulus }
    }
}

impl TryFrom<(u32, u32)> for Slice {
    type Error = Invalid;

    fn try_from((shard, modulus): (u32, u32)) -> Result<Self, Invalid> {
        Self::new(shard, modulus)
    }
}

impl std::fmt::Display for Slice {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} of {}", self.shard, self.modulus)
    }
}
