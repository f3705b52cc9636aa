//! Conversions between openraft's messages and those on the wire.

use crate::base::codec::{self, from_stored, to_stored};
use crate::base::types::{Entry, RaftLogId, Types, Vote, log_id, position};
use bytes::Bytes;
use hapax_store::log::{LogEntry, LogPosition};
use hapax_wire::peer::{AppendOutcome, Ballot, Entry as WireEntry, Position};
use openraft::raft::{AppendError, AppendResult};

/// Entries smaller than this are copied out of the read buffer, so that the log's cache does not
/// keep a whole buffer alive for a few bytes.
const COPY_BELOW_BYTES: usize = 64 << 10;

/// A vote, for the wire.
#[must_use]
pub fn ballot(vote: &Vote) -> Ballot {
    Ballot { term: vote.leader_id.term, replica: vote.leader_id.voted_for, committed: vote.committed }
}

/// A vote, for openraft.
#[must_use]
pub fn vote(ballot: Ballot) -> Vote {
    let make = if ballot.committed { Vote::new_committed } else { Vote::new };
    make(ballot.term, ballot.replica)
}

/// A log position, for the wire.
#[must_use]
pub fn to_position(id: &RaftLogId) -> Position {
    let position = position(id);
    Position { term: position.term, index: position.index }
}

/// A log position, for openraft.
#[must_use]
pub fn to_log_id(position: Position) -> RaftLogId {
    log_id(LogPosition { term: position.term, index: position.index })
}

/// An entry, for the wire.
#[must_use]
pub fn wire_entry(entry: &Entry) -> WireEntry {
    let stored = to_stored(entry);
    WireEntry { term: stored.term, index: stored.index, payload: stored.payload.into() }
}

/// An entry, for openraft.
///
/// # Errors
/// When its payload does not decode.
pub fn raft_entry(entry: WireEntry) -> Result<Entry, codec::PayloadError> {
    let shared = entry.payload.into_bytes();
    let payload = if shared.len() < COPY_BELOW_BYTES { Bytes::copy_from_slice(&shared) } else { shared };
    from_stored(LogEntry { term: entry.term, index: entry.index, payload })
}

/// A follower's answer to an append or a heartbeat, for the wire.
#[must_use]
pub fn outcome(result: &AppendResult<Types>) -> AppendOutcome {
    match result {
        Ok(upto) => AppendOutcome::Success(upto.as_ref().map(to_position)),
        Err(AppendError::Conflict { .. }) => AppendOutcome::Conflict,
        Err(AppendError::HigherVote(vote)) => AppendOutcome::HigherBallot(ballot(vote)),
    }
}
