//! Votes.

use crate::codec::fields;

/// A vote as stored by a replica: its term, the candidate, and whether a quorum granted it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Ballot {
    /// The term.
    pub term: u64,
    /// The replica voted for; 0 if there was no vote.
    pub replica: u64,
    /// Whether a quorum granted it, so that this replica leads in this term.
    pub committed: bool,
}
fields!(Ballot { term, replica, committed });
