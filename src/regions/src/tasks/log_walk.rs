//! Finds what a shard has changed after a cursor, for the feeds of routes and of the archive.
//!
//! Contract: it only reads the log, and blocks. The caller reads the present record of each address, which may be newer than
//! the cursor: a later entry then names that address again.

use hapax_core::split::{ShardSplit, Slice};
use hapax_core::{Address, Batch, Command, LogTime};
use hapax_raft::base::codec::decode_payload;
use hapax_raft::base::types::Payload;
use hapax_store::address_map::AddressSet;
use hapax_store::codec::batch::decode_batch;
use hapax_store::log::{GroupLog, LogEntry, LogError};
use hapax_store::records::AppliedMeta;
use hapax_wire::region::Cursor;

/// How far a walk has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Walked {
    /// To the last entry.
    All,
    Part,
    /// Nowhere: the log no longer reaches back to the cursor.
    Purged,
}

/// The log of a shard, up to one applied entry.
pub(super) struct AppliedLog {
    pub(super) log: GroupLog,
    pub(super) last: u64,
    /// The bytes that one walk reads.
    pub(super) bytes_max: usize,
}

impl AppliedLog {
    /// The term and the time of an entry; `None` if it is purged.
    pub(super) fn entry_at(&self, index: u64) -> Result<Option<(u64, LogTime)>, String> {
        match self.log.read(index, index + 1, self.bytes_max) {
            Err(LogError::Purged { .. }) => Ok(None),
            Err(error) => Err(error.to_string()),
            Ok(entries) => entries.first().map(|it| Ok((it.term, batch_of(it)?.time))).transpose(),
        }
    }

    /// Whether a cursor is beyond the end of the log, or on another history of it.
    pub(super) fn lacks(&self, cursor: &Cursor) -> Result<bool, String> {
        let Some(theirs) = cursor.entry.filter(|_| cursor.index <= self.last) else {
            return Ok(cursor.index > self.last);
        };
        Ok(self.entry_at(cursor.index)?.is_some_and(|own| own != theirs))
    }

    /// Moves a cursor on, and gives `take` each address of a wanted command once, until that has no room for one.
    pub(super) fn walk(
        &self,
        cursor: &mut Cursor,
        is_wanted: impl Fn(&Command) -> bool,
        mut take: impl FnMut(Address) -> Result<bool, String>,
    ) -> Result<Walked, String> {
        let read = || self.log.read(cursor.index + 1, self.last + 1, self.bytes_max);
        let entries = match (cursor.index < self.last).then(read) {
            None => Vec::new(),
            Some(Err(LogError::Purged { .. })) => return Ok(Walked::Purged),
            Some(entries) => entries.map_err(|error| error.to_string())?,
        };

        let mut seen = AddressSet::default();
        for entry in entries {
            for command in batch_of(&entry)?.commands.into_iter().skip(cursor.skip as usize) {
                if is_wanted(&command) && seen.insert(command.address.clone()) && !take(command.address)? {
                    return Ok(Walked::Part);
                }
                cursor.skip += 1;
            }
            (cursor.index, cursor.skip) = (entry.index, 0);
        }
        Ok(if cursor.index == self.last { Walked::All } else { Walked::Part })
    }
}

/// Whether a shard has dropped no record of a slice that it has had.
pub(super) fn has_records_of(split: &ShardSplit, slice: Slice) -> bool {
    split.get().is_none_or(|it| {
        it.slice == slice
            || (it.has_all_leftovers() && slice.halves().is_some_and(|[kept, _]| kept == it.slice))
    })
}

pub(super) fn index_of(meta: &AppliedMeta) -> u64 {
    meta.position.map_or(0, |position| position.index)
}

/// An entry's commands; one that has none has no time either.
fn batch_of(entry: &LogEntry) -> Result<Batch, String> {
    match decode_payload(&entry.payload).map_err(|error| error.to_string())? {
        Payload::Normal(it) => decode_batch(&it.0).map_err(|error| error.to_string()),
        _ => Ok(Batch::default()),
    }
}
