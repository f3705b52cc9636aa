//! Merges the rows of several windows by key. Pure.

use crate::records::engine::Rows;
use crate::records::error::StoreError;
use bytes::Bytes;
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;

/// The rows of all sources, the newest source first; for a key that several have, the row of the newest. Ends after the
/// first error.
pub(super) fn newest(mut sources: Vec<Rows>) -> Rows {
    match sources.len() {
        1 => sources.remove(0),
        _ => Box::new(Merged { unread: 0..sources.len(), sources, heads: BinaryHeap::new() }),
    }
}

struct Merged {
    sources: Vec<Rows>,
    /// The sources whose first row is still to be read.
    unread: std::ops::Range<usize>,
    /// The next key of each source, its place among them, and the value.
    heads: BinaryHeap<Reverse<(Bytes, usize, Bytes)>>,
}

impl Merged {
    fn next_row(&mut self) -> Result<Option<(Bytes, Bytes)>, StoreError> {
        for source in self.unread.by_ref() {
            let row = self.sources[source].next().transpose()?;
            self.heads.extend(row.map(|(key, value)| Reverse((key, source, value))));
        }

        let Some(row) = self.take_first()? else { return Ok(None) };
        while self.heads.peek().is_some_and(|Reverse((key, _, _))| *key == row.0) {
            self.take_first()?;
        }
        Ok(Some(row))
    }

    /// Replaces the first of the heads by the next row of its source.
    fn take_first(&mut self) -> Result<Option<(Bytes, Bytes)>, StoreError> {
        let Some(mut first) = self.heads.peek_mut() else { return Ok(None) };
        let source = first.0.1;
        let Reverse((key, _, value)) = match self.sources[source].next().transpose()? {
            Some((key, value)) => {
                debug_assert!(key > first.0.0, "the keys of a source ascend");
                std::mem::replace(&mut *first, Reverse((key, source, value)))
            }
            None => PeekMut::pop(first),
        };
        Ok(Some((key, value)))
    }
}

impl Iterator for Merged {
    type Item = Result<(Bytes, Bytes), StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        let row = self.next_row();
        if row.is_err() {
            self.unread = 0..0;
            self.heads.clear();
        }
        row.transpose()
    }
}
