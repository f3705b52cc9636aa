//! What a cluster knows of its history that its records do not show: keys that shorter policies have forgotten ([`memories`]), and
//! tenants that may have run before it was founded ([`shared`]).
//!
//! Contract: it only grows, in whichever order and however often nodes tell each other. So it needs no quorum.

pub mod memories;
pub mod shared;

pub use memories::{EarlierMemories, InForce, Memories, Remembered};
pub use shared::{Blocked, SharedTenants};

use bincode::{Decode, Encode};

/// What one node knows, as it stores it and tells its peers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct ClusterHistory {
    /// For how long keys are and were remembered.
    pub remembered: Remembered,
    /// The tenants that it shares with other regions.
    pub shared: SharedTenants,
}
