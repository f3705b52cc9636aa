//! A route: a tenant prefix, its two data regions and an optional witness.

use crate::address::{Address, Tenant};
use crate::error::Invalid;
use crate::{decode_checked, tagged};
use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};

/// The maximum number of routes in a cluster.
pub const ROUTES_MAX: usize = 64;

/// One of the two data regions of a route. The tags are frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// The region in which the route was added. Its generations are odd.
    First,
    /// The other one. Its generations are even.
    Second,
}
tagged!(Side { 1 => First, 2 => Second });

impl Side {
    /// The region that a generation belongs to.
    #[must_use]
    pub fn of_generation(generation: u64) -> Self {
        if generation % 2 == 1 { Self::First } else { Self::Second }
    }

    /// The other data region.
    #[must_use]
    pub fn other(self) -> Self {
        match self {
            Self::First => Self::Second,
            Self::Second => Self::First,
        }
    }

    /// Its position in a pair.
    #[must_use]
    pub fn index(self) -> usize {
        usize::from(self == Self::Second)
    }

    /// Its first generation after `generation`.
    #[must_use]
    pub fn generation_after(self, generation: u64) -> u64 {
        generation.saturating_add(if Self::of_generation(generation) == self { 2 } else { 1 })
    }
}

/// A tenant with all tenants below it, or `*` for all tenants. The reserved tenant is never covered.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Prefix(Option<Tenant>);

impl Prefix {
    /// All tenants.
    pub const ALL: Self = Self(None);

    /// Checks the form.
    ///
    /// # Errors
    /// [`Invalid`] names `tenant`.
    pub fn new(text: &str) -> Result<Self, Invalid> {
        if text == "*" {
            return Ok(Self::ALL);
        }
        let tenant = Tenant::new(text)?;
        if tenant.is_reserved() {
            return Err(Invalid::new("tenant", "the reserved tenant cannot be routed"));
        }
        Ok(Self(Some(tenant)))
    }

    /// The tenant path, or `*`.
    #[must_use]
    pub fn as_str(&self) -> &str {
        self.0.as_ref().map_or("*", Tenant::as_str)
    }

    /// Whether a tenant is under it.
    #[must_use]
    pub fn covers_tenant(&self, tenant: &str) -> bool {
        match &self.0 {
            Some(own) => own.covers(tenant),
            None => tenant.split('/').next() != Some(crate::RESERVED_TENANT),
        }
    }

    /// Whether an address is under it.
    #[must_use]
    pub fn covers(&self, address: &Address) -> bool {
        self.covers_tenant(address.tenant())
    }

    /// Whether everything under `other` is under it.
    #[must_use]
    pub fn contains(&self, other: &Self) -> bool {
        self.0.is_none() || other.0.as_ref().is_some_and(|tenant| self.covers_tenant(tenant.as_str()))
    }

    /// Whether any tenant is under both.
    #[must_use]
    pub fn overlaps(&self, other: &Self) -> bool {
        self.contains(other) || other.contains(self)
    }

    /// The range prefixes of its addresses in a data shard, in order.
    #[must_use]
    pub fn ranges(&self) -> Vec<Vec<u8>> {
        let Some(tenant) = &self.0 else { return vec![Vec::new()] };
        std::iter::once(Address::tenant_prefix(tenant)).chain(Address::prefixes_below(tenant)).collect()
    }
}

impl TryFrom<String> for Prefix {
    type Error = Invalid;

    fn try_from(text: String) -> Result<Self, Invalid> {
        Self::new(&text)
    }
}

impl From<Prefix> for String {
    fn from(prefix: Prefix) -> Self {
        prefix.as_str().to_owned()
    }
}

impl Encode for Prefix {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        self.as_str().encode(encoder)
    }
}
decode_checked!(Prefix, String);

impl std::fmt::Display for Prefix {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The times of a route, ms.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
pub struct RouteSettings {
    /// How far ahead the home may grant without a further vote.
    pub horizon_ms: u64,
    /// How much the wall clocks of nodes and callers may differ.
    pub max_skew_ms: u64,
    /// The standby takes over by itself only if it lacks no more than this before the horizon; 0 = never.
    pub max_auto_lag_ms: u64,
    /// The standby replays results itself while it lags less than this; 0 = never.
    pub max_stale_ms: u64,
    /// No record is reclaimed within this time of its last change.
    pub grace_ms: u64,
}

impl Default for RouteSettings {
    fn default() -> Self {
        Self {
            horizon_ms: 10_000,
            max_skew_ms: 2_000,
            max_auto_lag_ms: 60_000,
            max_stale_ms: 30_000,
            grace_ms: 24 * 3_600_000,
        }
    }
}

impl RouteSettings {
    /// Checks the values.
    ///
    /// # Errors
    /// [`Invalid`] names the first one that is out of range.
    pub fn check(&self) -> Result<(), Invalid> {
        const HOUR_MS: u64 = 3_600_000;
        let rules = [
            ("horizon", (1_000..=HOUR_MS).contains(&self.horizon_ms), "not between 1 s and 1 h"),
            ("max_skew", self.max_skew_ms <= HOUR_MS, "longer than 1 h"),
            ("grace", self.grace_ms >= 2 * self.horizon_ms.min(HOUR_MS), "shorter than two horizons"),
            ("grace", self.grace_ms <= 365 * 24 * HOUR_MS, "longer than a year"),
            ("max_auto_lag", self.max_auto_lag_ms <= self.grace_ms, "longer than grace"),
            ("max_stale", self.max_stale_ms <= self.grace_ms, "longer than grace"),
        ];
        rules
            .into_iter()
            .find(|(_, holds, _)| !holds)
            .map_or(Ok(()), |(field, _, why)| Err(Invalid::new(field, why)))
    }

    /// The interval between two extensions of the horizon.
    #[must_use]
    pub fn extension_interval_ms(&self) -> u64 {
        (self.horizon_ms / 5).max(1)
    }
}

/// A route, the same in all its members. It never changes.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Route {
    /// Tells it from an earlier route with the same prefix; not 0.
    pub id: u64,
    /// Its tenants.
    pub prefix: Prefix,
    /// The names of its data regions, by [`Side`].
    pub regions: [String; 2],
    /// The name of its witness.
    pub witness: Option<String>,
    /// Its times.
    pub settings: RouteSettings,
}

impl Route {
    /// Encodes the route as the first field of a structure, with the fields that later formats have `added` to that. While
    /// they have their default, the bytes are the route's. Otherwise they come first, after a 0 in place of the id.
    ///
    /// # Errors
    /// Those of the encoder.
    pub fn encode_with<A, E>(&self, added: &A, encoder: &mut E) -> Result<(), EncodeError>
    where
        A: Encode + Default + PartialEq,
        E: Encoder,
    {
        if *added != A::default() {
            (0u64, added).encode(encoder)?;
        }
        self.encode(encoder)
    }

    /// Decodes the bytes of [`Route::encode_with`].
    ///
    /// # Errors
    /// Those of the decoder.
    pub fn decode_with<A, D>(decoder: &mut D) -> Result<(Self, A), DecodeError>
    where
        A: Decode<D::Context> + Default + PartialEq,
        D: Decoder,
    {
        let id = u64::decode(decoder)?;
        if id != 0 {
            let (prefix, regions, witness, settings) = Decode::decode(decoder)?;
            return Ok((Self { id, prefix, regions, witness, settings }, A::default()));
        }

        let (added, route): (A, Self) = Decode::decode(decoder)?;
        if added == A::default() {
            return Err(DecodeError::Other("a route without an id"));
        }
        Ok((route, added))
    }

    /// The name of a data region.
    #[must_use]
    pub fn region(&self, side: Side) -> &str {
        &self.regions[side.index()]
    }

    /// The side of a data region; `None` for the witness and for strangers.
    #[must_use]
    pub fn side_of(&self, region: &str) -> Option<Side> {
        [Side::First, Side::Second].into_iter().find(|side| self.region(*side) == region)
    }

    /// The voters other than a data region: the other data region first.
    pub fn other_voters(&self, side: Side) -> impl Iterator<Item = &str> {
        std::iter::once(self.region(side.other())).chain(self.witness.as_deref())
    }
}
