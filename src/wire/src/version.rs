//! Protocol versions: two sides use the highest that both support.
//!
//! The frame format, [`crate::client::Hello`], [`crate::peer::PeerHello`] and [`crate::client::Error`] have the same
//! bytes in every version, so that two sides without a common version can still report this to each other.
//!
//! | version | what it added |
//! |---|---|
//! | 5 | everything not named below, with command format 4 (see [`hapax_core::command::FORMAT`]) |
//! | 6 | command format 5; the losses in the map; the time of the other regions; flows and holders in views; the archive; the rank in an identity |
//!
//! Messages never change. The tags of a new version are sent only to a side that supports it;
//! the version that two nodes agree on therefore determines the command formats that both support.

use crate::codec::fields;
use hapax_core::{ErrorCode, Refusal};

/// The version that this code writes.
pub const VERSION: u16 = 6;
/// The oldest version that this code speaks: that of the last release, for a rolling upgrade.
pub const VERSION_OLDEST: u16 = 5;

/// What a side that speaks only the oldest version lacks. Nothing else compares a version with a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Addition {
    /// The newest command format.
    Format,
    /// The map has losses, and operators close gaps.
    Gaps,
    /// A view shows a flow and a holder.
    Flows,
    /// The requests of an archive's follower, and the rank in a node's identity.
    Archive,
}

impl Addition {
    /// The first version that has it.
    #[must_use]
    pub const fn version(self) -> u16 {
        match self {
            Self::Format | Self::Gaps | Self::Flows | Self::Archive => 6,
        }
    }

    /// Whether a version has it.
    #[must_use]
    pub const fn is_in(self, version: u16) -> bool {
        version >= self.version()
    }
}

/// The range of versions that one side supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Versions {
    /// The lowest.
    pub min: u16,
    /// The highest.
    pub max: u16,
}
fields!(Versions { min, max });

impl Versions {
    /// The versions that this code supports.
    pub const SPOKEN: Self = Self { min: VERSION_OLDEST, max: VERSION };

    /// Those of the versions that are spoken in a cluster whose map has this [level](crate::map::Map::level).
    #[must_use]
    pub fn at_level(self, level: Option<u16>) -> Self {
        Self { min: level.unwrap_or_default().max(self.min), ..self }
    }

    /// The highest version that both sides support.
    ///
    /// # Errors
    /// [`ErrorCode::Version`] if there is none (an inverted range is empty).
    pub fn agree(self, other: Self) -> Result<u16, Refusal> {
        let highest = self.max.min(other.max);
        if highest < self.min.max(other.min) {
            let text = format!(
                "no common version: {self} here, {other} there; upgrade the older side, or end its hold by \
                 `cluster.protocol_version`. From before 0.3.0, go through that release or stop all nodes"
            );
            return Err(Refusal::definite(ErrorCode::Version, text));
        }
        Ok(highest)
    }

    /// Whether `version` is in the range.
    #[must_use]
    pub fn contains(self, version: u16) -> bool {
        (self.min..=self.max).contains(&version)
    }
}

/// The newest command format supported by a side that speaks `version`.
#[must_use]
pub fn format_of(version: u16) -> u8 {
    if Addition::Format.is_in(version) { 5 } else { 4 }
}

impl std::fmt::Display for Versions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} to {}", self.min, self.max)
    }
}
