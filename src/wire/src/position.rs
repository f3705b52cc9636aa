//! Positions in a group's log, for the messages of clients and of peers.

use crate::codec::fields;

/// A position in a group's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Position {
    /// The term of the leader that wrote the entry.
    pub term: u64,
    /// Its index.
    pub index: u64,
}
fields!(Position { term, index });
