//! The retention that a caller asks for with an outcome.

/// Added to the milliseconds of a lower bound.
const AT_LEAST: u64 = 1 << 63;

/// How long a result is to be kept, ms. The policy's limits apply to both kinds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retention {
    /// For this long.
    Exactly(u64),
    /// For this long, or for the policy's usual time if that is longer.
    AtLeast(u64),
}

impl Retention {
    /// What the `retention_ms` of a request means.
    #[must_use]
    pub fn of_request(retention_ms: u64) -> Self {
        retention_ms.checked_sub(AT_LEAST).map_or(Self::Exactly(retention_ms), Self::AtLeast)
    }

    /// The `retention_ms` of a request that asks for it.
    #[must_use]
    pub fn to_request(self) -> u64 {
        match self {
            Self::Exactly(ms) => ms.min(AT_LEAST - 1),
            Self::AtLeast(ms) => ms.saturating_add(AT_LEAST),
        }
    }
}
