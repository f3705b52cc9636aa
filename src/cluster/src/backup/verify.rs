//! Checks the data of a stopped node.
//!
//! Contract: a replica is intact if its vote, every entry and every record can be read and decoded, and its records reach the
//! start of its log. Whether it agrees with other replicas is not known here: running nodes compare their digests.

use crate::formation::FormationError;
use hapax_raft::base::layout::{self, Layout};
use hapax_raft::base::types::Payload;
use hapax_raft::base::{codec, current_map};
use hapax_store::codec::batch::decode_batch;
use hapax_store::disk::Disk;
use hapax_store::log::{GroupId, GroupLog, Log};
use hapax_store::records::{RecordStore, SnapshotReader, StoreError};
use hapax_wire::map::Map;
use std::io;
use std::path::Path;

/// Bytes of the log that are read at a time.
const READ_BYTES: usize = 4 << 20;

/// What an intact replica has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Verified {
    /// Records in the engine; the log may have later ones.
    pub records: u64,
    /// Log entries.
    pub entries: u64,
}

/// The map of a data directory.
///
/// # Errors
/// [`FormationError`] if it is missing or damaged.
pub fn map(disk: &dyn Disk, dir: &Path) -> Result<Map, FormationError> {
    if let Some(map) = current_map::read(disk, dir)? {
        return Ok(map);
    }
    let roster = layout::read(disk, dir)?.ok_or(FormationError::NoMap)?;
    Ok(Layout::from_roster(&roster).to_map(roster.cluster))
}

/// Reads all of a replica.
///
/// # Errors
/// The first damage found.
pub fn replica(log: &Log, store: &RecordStore, id: GroupId) -> io::Result<Verified> {
    let log = log.group(id);
    let entries = read_log(&log)?;
    let needed = store.needed(&log).map_err(io::Error::other)?;
    let read_records = || -> Result<u64, StoreError> {
        let mut reader = SnapshotReader::new(id.shard);
        for chunk in store.shard_from(id, needed)?.view()?.chunks() {
            reader.read(&chunk?)?;
        }
        Ok(reader.records())
    };
    Ok(Verified { records: read_records().map_err(io::Error::other)?, entries })
}

fn read_log(log: &GroupLog) -> io::Result<u64> {
    let state = log.state().map_err(io::Error::other)?;
    state.vote.map(|vote| codec::decode_vote(&vote)).transpose()?;
    let (Some(first), Some(last)) = (log.first_index().map_err(io::Error::other)?, state.last) else {
        return Ok(0);
    };
    let mut next = first;
    while next <= last.index {
        let entries = log.read(next, last.index + 1, READ_BYTES).map_err(io::Error::other)?;
        next = entries.last().ok_or_else(|| io::Error::other(format!("entry {next} is missing")))?.index + 1;
        for entry in entries {
            if let Payload::Normal(proposal) = codec::decode_payload(&entry.payload)? {
                decode_batch(&proposal.0).map_err(io::Error::other)?;
            }
        }
    }
    Ok(next - first)
}
