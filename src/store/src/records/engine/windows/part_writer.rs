//! Writes rows in ascending order, as parts of about one size.

use super::ends::{Collector, RowEnd};
use super::fuse;
use super::list::Entry;
use super::part::{Part, Shelf, TABLE_IDS_FROM};
use crate::records::error::StoreError;
use bytes::Bytes;
use hapax_core::LogTime;
use lsm_tree::config::BloomConstructionPolicy;
use lsm_tree::table::Writer;
use lsm_tree::{InternalValue, ValueType};
use std::sync::Arc;

/// Parts that no list names yet. Dropping them removes their files.
pub(super) struct Unlisted {
    shelf: Arc<Shelf>,
    parts: Vec<(Entry, Part)>,
    /// The numbers of their files, and of an unfinished one.
    ids: Vec<u64>,
}

impl Unlisted {
    /// None so far. The shelf must exist.
    pub(super) fn new(shelf: &Arc<Shelf>) -> Self {
        Self { shelf: Arc::clone(shelf), parts: Vec::new(), ids: Vec::new() }
    }

    /// From now on only a list decides whether their files stay.
    pub(super) fn for_list(mut self) -> Vec<(Entry, Part)> {
        debug_assert!(self.ids.len() == self.parts.len(), "a list names only finished files");
        self.ids.clear();
        std::mem::take(&mut self.parts)
    }
}

impl Drop for Unlisted {
    fn drop(&mut self) {
        self.ids.iter().for_each(|id| self.shelf.remove(*id));
    }
}

/// Adds parts to some.
pub(super) struct PartWriter<'a> {
    unlisted: &'a mut Unlisted,
    part_bytes: u64,
    current: Option<Unfinished>,
}

struct Unfinished {
    id: u64,
    table: Writer,
    hashes: Vec<u64>,
    ends: Collector,
    bytes: u64,
}

fn not_written(error: impl ToString) -> StoreError {
    StoreError::io("write a window", error)
}

impl<'a> PartWriter<'a> {
    pub(super) fn new(unlisted: &'a mut Unlisted, part_bytes: u64) -> Self {
        Self { unlisted, part_bytes, current: None }
    }

    pub(super) fn write(&mut self, key: &[u8], value: Bytes, end: RowEnd) -> Result<(), StoreError> {
        let current = match &mut self.current {
            Some(current) => current,
            None => self.current.insert(Unfinished::begin(self.unlisted)?),
        };

        let row_bytes = key.len() + value.len();
        current.ends.add(end, row_bytes);
        current.hashes.push(fuse::hash(key));
        current.bytes += row_bytes as u64;

        // A copy: the table keeps keys for its index, and a view would keep the whole block of each.
        let row = InternalValue::from_components(Bytes::copy_from_slice(key), value, 0, ValueType::Value);
        current.table.write(row).map_err(not_written)?;
        if current.bytes >= self.part_bytes { self.finish() } else { Ok(()) }
    }

    /// Ends the current part. All rows so far are durable then.
    pub(super) fn finish(&mut self) -> Result<(), StoreError> {
        let Some(Unfinished { id, table, hashes, ends, bytes }) = self.current.take() else { return Ok(()) };
        let shelf = &self.unlisted.shelf;

        // The library syncs the file and its directory.
        let Some((_, checksum)) = table.finish().map_err(not_written)? else { return Ok(()) };
        let entry = Entry {
            id,
            checksum: checksum.into_u128(),
            file_bytes: shelf.path(id, "table").metadata().map_err(not_written)?.len(),
            rows: hashes.len() as u64,
            bytes,
            ends: ends.finish(),
            superseded_bytes: 0,
            erased_at: None,
        };

        debug_assert!(
            entry.ends.ended_bytes(LogTime(u64::MAX)) <= entry.bytes,
            "no more ends than a part has"
        );

        // What it has just written is no damage of the replica.
        let part = shelf.open(&entry).map_err(not_written)?;
        part.store_filter(hashes);
        self.unlisted.parts.push((entry, part));
        Ok(())
    }
}

impl Unfinished {
    fn begin(unlisted: &mut Unlisted) -> Result<Self, StoreError> {
        let id = unlisted.shelf.new_id();
        unlisted.ids.push(id);
        let table =
            Writer::new(unlisted.shelf.path(id, "table"), TABLE_IDS_FROM + id, 0).map_err(not_written)?;
        let table = table.use_bloom_policy(BloomConstructionPolicy::BitsPerKey(0.0)).use_partitioned_index();
        Ok(Self { id, table, hashes: Vec::new(), ends: Collector::default(), bytes: 0 })
    }
}
