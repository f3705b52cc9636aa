//! The list of a space's windows: a row of its head, and the only thing that says which files count. Pure.

use super::ends::Ends;
use super::head_key;
use crate::codec::{self, CodecError};
use crate::records::keys;
use bincode::{Decode, Encode};
use bytes::Bytes;
use hapax_core::LogTime;
use std::ops::Bound;

/// The list.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub(super) struct List {
    pub(super) moved: Moved,
    /// No unsealed row of the head was written before this log time.
    pub(super) opened_at: LogTime,
    /// Oldest first. The parts of a window ascend by key, and do not overlap.
    pub(super) windows: Vec<Vec<Entry>>,
}

/// The rows of the head that windows have taken over. They are never read again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub(in crate::records::engine) struct Moved {
    /// Those with a number up to this one.
    pub(super) sealed: u64,
    /// Those without a number, except the ones after this key; `None` if all are converted.
    pub(super) unconverted_after: Option<Vec<u8>>,
}

/// One part of a window: one table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub(super) struct Entry {
    /// The number of its files.
    pub(super) id: u64,
    /// The checksum of its table, by which its filter is recognised.
    pub(super) checksum: u128,
    pub(super) file_bytes: u64,
    pub(super) rows: u64,
    /// The size of its keys and values.
    pub(super) bytes: u64,
    pub(super) ends: Ends,
    /// The size of the rows that newer windows have replaced.
    pub(super) superseded_bytes: u64,
    /// Since when it holds something that a caller has deleted.
    pub(super) erased_at: Option<LogTime>,
}

impl List {
    pub(super) fn row(&self) -> (Bytes, Option<Bytes>) {
        (Bytes::from_static(keys::WINDOWS), Some(codec::encode_checksummed(self, keys::WINDOWS).into()))
    }

    pub(super) fn decode(value: &[u8]) -> Result<Self, CodecError> {
        codec::decode_checksummed(value, keys::WINDOWS, "the list of windows")
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.windows.iter().flatten()
    }
}

impl Moved {
    /// Whether it covers this key of the head.
    pub(in crate::records::engine) fn covers(&self, key: &[u8]) -> bool {
        match head_key::split(key) {
            Some((number, _)) => number <= self.sealed,
            None => key < head_key::UNCONVERTED_END && !self.is_unconverted(key),
        }
    }

    /// Whether the head may have a row without a number that still counts for this address.
    pub(super) fn is_unconverted(&self, address: &[u8]) -> bool {
        self.unconverted_after.as_deref().is_some_and(|after| after < address)
            && address < head_key::UNCONVERTED_END
    }

    /// The two ranges of keys that it covers.
    pub(super) fn ranges(&self) -> [head_key::Bounds; 2] {
        let end = || head_key::UNCONVERTED_END.to_vec();
        let converted =
            self.unconverted_after.clone().map_or_else(|| Bound::Excluded(end()), Bound::Included);
        let sealed = Bound::Excluded(head_key::key(self.sealed + 1, &[]));
        [(Bound::Unbounded, converted), (Bound::Included(end()), sealed)]
    }
}

#[cfg(test)]
mod tests {
    use super::super::ends::{Collector, RowEnd};
    use super::*;

    #[test]
    fn the_bytes_of_a_list_are_frozen() {
        let mut ends = Collector::default();
        ends.add(RowEnd { result: Some((LogTime(7), 8)), rest: None }, 20);
        let entry = Entry {
            id: 1,
            checksum: 2,
            file_bytes: 3,
            rows: 4,
            bytes: 5,
            ends: ends.finish(),
            superseded_bytes: 9,
            erased_at: Some(LogTime(10)),
        };
        let moved = Moved { sealed: 11, unconverted_after: Some(vec![12]) };
        let list = List { moved, opened_at: LogTime(13), windows: vec![vec![entry]] };
        let value = list.row().1.expect("a value");
        assert_eq!(value[5..], [11, 1, 1, 12, 13, 1, 1, 1, 2, 3, 4, 5, 1, 7, 8, 1, 7, 7, 9, 1, 10]);
        assert_eq!(List::decode(&value), Ok(list));
    }

    #[test]
    fn only_sealed_and_converted_rows_are_covered() {
        let moved = Moved { sealed: 3, unconverted_after: Some(vec![0, 5]) };
        let keys =
            [vec![0, 5], vec![0, 5, 0], head_key::key(3, &[1]), head_key::key(4, &[0]), keys::META.to_vec()];
        assert_eq!(keys.each_ref().map(|key| moved.covers(key)), [true, false, true, false, false]);
        let moved = Moved { unconverted_after: None, ..moved };
        assert_eq!(keys.each_ref().map(|key| moved.covers(key)), [true, true, true, false, false]);
    }
}
