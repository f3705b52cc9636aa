//! The addresses of one data shard.

use crate::address::Address;
use crate::error::Invalid;
use crate::{decode_checked, limits};
use bincode::Encode;

/// The addresses whose placement hash, divided by a modulus, leaves the shard's number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode)]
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
