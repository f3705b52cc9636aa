//! Protocol versions: two sides use the highest that both support.
//!
//! The frame format, [`crate::client::Hello`], [`crate::peer::PeerHello`] and [`crate::client::Error`] have the same
//! bytes in every version, so that two sides without a common version can still report this to each other.
//!
//! | version | what it added |
//! |---|---|
//! | 1 | everything not named below |
//! | 2 | the verbs and results of command format 2 (see [`hapax_core::command::FORMAT`]) |
//! | 3 | the map of the cluster |
//! | 4 | command format 3; [foundings](crate::founding); the trace of a call, and the origin of a forwarded one; inspection; HTTP addresses; [regions](crate::region) |
//! | 5 | command format 4; a region [describes](crate::region::Description) itself, and lists the routes that name another; nodes exchange their [past](hapax_core::past); splits; a verdict on a doubt as it was seen; the `tracestate` of a forwarded call |
//! | 6 | command format 5; the losses in the map; the time of the other regions |
//!
//! Messages never change. Version 2 has tags that version 1 lacks, and they are sent only to a side that supports it;
//! the version that two nodes agree on therefore determines the command formats that both support.

use crate::codec::fields;
use hapax_core::command::FORMAT_OLDEST;
use hapax_core::{ErrorCode, Refusal};

/// The version that this code writes.
pub const VERSION: u16 = 6;
/// The first version whose nodes follow a map of the cluster.
pub const VERSION_OF_MAPS: u16 = 3;
/// The first version whose replicas compare their stored records.
pub const VERSION_OF_CONTENT: u16 = 4;
/// The first version whose nodes exchange their addresses without a quorum.
pub const VERSION_OF_SITES: u16 = 4;
/// The first version in which a forwarded call may carry a `tracestate`.
pub const VERSION_OF_TRACE_STATES: u16 = 5;

/// The first version in which a call may carry a trace, and a forwarded one its origin.
pub const VERSION_OF_TRACES: u16 = 4;
/// The first version whose nodes answer questions about the cluster, and those of their peers' telemetry.
pub const VERSION_OF_INSPECTION: u16 = 4;
/// The first version whose nodes name their HTTP address to peers.
pub const VERSION_OF_HTTP_HINTS: u16 = 4;
/// The first version with routes between regions.
pub const VERSION_OF_REGIONS: u16 = 4;
/// The first version in which a region describes itself.
pub const VERSION_OF_DESCRIPTIONS: u16 = 5;
/// The first version whose nodes ask, after a start, whether their region was set back to a copy.
pub const VERSION_OF_START_CHECKS: u16 = 5;
/// The first version whose nodes tell each other of their past.
pub const VERSION_OF_PASTS: u16 = 5;
/// The first version whose shards split.
pub const VERSION_OF_SPLITS: u16 = 5;
/// The first version whose map has losses, and whose operators close gaps.
pub const VERSION_OF_GAPS: u16 = 6;
/// The last version whose nodes may be unable to read windows in their own data directory.
pub const VERSION_BEFORE_WINDOWS: u16 = 4;
/// The oldest version that this code speaks: that of the last release, for a rolling upgrade.
pub const VERSION_OLDEST: u16 = 5;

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
    match version {
        ..2 => FORMAT_OLDEST,
        2 | 3 => 2,
        4 => 3,
        5 => 4,
        6.. => 5,
    }
}

impl std::fmt::Display for Versions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} to {}", self.min, self.max)
    }
}
