//! Who had a key last. A record keeps it until it ends, and views show it.

use crate::text::HolderName;
use crate::time::LogTime;
use bincode::{Decode, Encode};

/// The process that got a record's last grant.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Holder {
    /// Its host and process, in its own words.
    pub name: HolderName,
    /// When it was granted.
    pub granted_at: LogTime,
}
