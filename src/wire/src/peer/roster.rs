//! The exchange of rosters between nodes.

use super::body::body;
use crate::codec::fields;
use crate::limits::NAME_BYTES;
use crate::roster::Roster;

/// Introduces the requesting node, and requests the roster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RosterAsk {
    /// The requesting node's id.
    pub node: u64,
    /// Its name; at most 64 bytes.
    pub name: String,
    /// The roster that it has, if any.
    pub roster: Option<Roster>,
}
fields!(RosterAsk { node, name: NAME_BYTES, roster });
body!(RosterAsk, ROSTER_ASK);

/// The reply to a [`RosterAsk`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RosterReply {
    /// The replying node's id.
    pub node: u64,
    /// Its name; at most 64 bytes.
    pub name: String,
    /// The roster that it has, if any.
    pub roster: Option<Roster>,
}
fields!(RosterReply { node, name: NAME_BYTES, roster });
body!(RosterReply, ROSTER_REPLY);
