//! The one operation on rows: copies them into new parts, without what has ended or was replaced.
//!
//! Contract: as of the job's log time or later, each address reads the same with the new parts in place of their sources.

use super::ends::RowEnd;
use super::fuse;
use super::layout::{Window, may_hold};
use super::list::{Entry, List};
use super::part_writer::PartWriter;
use crate::codec::record::{RowForm, decode_record, is_tombstone, tombstone};
use crate::records::compaction::{Decision, decide_record};
use crate::records::error::StoreError;
use bytes::Bytes;
use hapax_core::{LogTime, Record, State};

/// The rows of one job, and what surrounds them.
pub(super) struct Rewrite<'a> {
    /// What has ended by this log time is left out.
    pub(super) now: LogTime,
    /// When a tombstone is looked at again.
    pub(super) tombstone_end: LogTime,
    /// The windows whose rows replace these; it may be empty if none does.
    pub(super) newer: &'a [Window],
    /// All windows that are older than these rows.
    pub(super) older: &'a [Window],
    /// Whether the head has an unconverted row for an address. Those are the oldest of all.
    pub(super) is_unconverted: &'a dyn Fn(&[u8]) -> Result<bool, StoreError>,
    /// Whether the rows come from the head, so that the older parts whose rows they replace are not marked yet.
    pub(super) is_seal: bool,
    /// The list in which older parts are marked.
    pub(super) list: &'a mut List,
    pub(super) parts: PartWriter<'a>,
}

impl Rewrite<'_> {
    /// Copies the next row, and returns the bytes that it has written.
    pub(super) fn row(&mut self, key: &[u8], value: Bytes) -> Result<usize, StoreError> {
        if self.is_replaced(key)? {
            return Ok(0);
        }
        if is_tombstone(key, &value) {
            return self.removal(key);
        }
        // Reads report the damage, and reclaiming must not hide it.
        let Ok(record) = decode_record(key, &value) else { return self.write(key, value, RowEnd::default()) };

        let (record, is_shrunk) = match decide_record(&record, self.now) {
            Decision::Drop => {
                debug_assert!(record.settle(self.now).is_none(), "only what has ended is dropped");
                return self.removal(key);
            }
            Decision::Shrink(spent) => (spent, true),
            Decision::Keep => (record, false),
        };
        if self.is_seal {
            self.mark_older(key, Some(&record))?;
        }

        let is_unchanged = !is_shrunk && RowForm::of(&value) == RowForm::Packed;
        let value = if is_unchanged { value } else { RowForm::Packed.encode(key, &record).into() };
        self.write(key, value, RowEnd::of(&record))
    }

    fn write(&mut self, key: &[u8], value: Bytes, end: RowEnd) -> Result<usize, StoreError> {
        let bytes = key.len() + value.len();
        self.parts.write(key, value, end).map(|()| bytes)
    }

    fn is_replaced(&self, key: &[u8]) -> Result<bool, StoreError> {
        let hash = if self.newer.is_empty() { 0 } else { fuse::hash(key) };
        if !may_hold(self.newer, key, hash) {
            return Ok(false);
        }
        let found = self.newer.iter().find_map(|window| window.get(key, hash).transpose());
        Ok(found.transpose()?.is_some())
    }

    /// No old version may come back: an address without a record keeps a tombstone while anything older has its key.
    fn removal(&mut self, key: &[u8]) -> Result<usize, StoreError> {
        if self.mark_older(key, None)? || (self.is_unconverted)(key)? {
            return self.write(key, Bytes::copy_from_slice(&tombstone(key)), RowEnd::at(self.tombstone_end));
        }
        Ok(0)
    }

    /// Notes in each older part with this key that its row is replaced by `record`. Returns whether there is one.
    fn mark_older(&mut self, key: &[u8], record: Option<&Record>) -> Result<bool, StoreError> {
        let hash = fuse::hash(key);
        if !may_hold(self.older, key, hash) {
            return Ok(false);
        }
        let mut is_found = false;
        for (place, window) in self.older.iter().enumerate().rev() {
            let Some((at, old)) = window.get(key, hash)? else { continue };
            let entry: &mut Entry = &mut self.list.windows[place][at];

            // Still older rows were counted when the one after them was sealed.
            if self.is_seal && !is_found {
                entry.superseded_bytes += (key.len() + old.len()) as u64;
            }
            if decode_record(key, &old).is_ok_and(|old| erases(record, &old)) {
                entry.erased_at.get_or_insert(self.now);
            }
            is_found = true;
        }
        Ok(is_found)
    }
}

/// Whether an old record holds something that its replacement has deleted.
fn erases(new: Option<&Record>, old: &Record) -> bool {
    let Some(new) = new else { return true };
    match (&old.state, &new.state) {
        (State::Spent(_), _) => false,
        (State::Completed(old), State::Completed(new)) => {
            old.digest != new.digest || old.expires_at > new.expires_at
        }
        (State::Completed(_), _) | (_, State::Spent(_)) => true,
        _ => old.incarnation != new.incarnation,
    }
}
