//! Merges pending changes with the engine's rows, in canonical order.

use super::engine::{ADDRESSES_END, EngineView, Rows};
use super::error::StoreError;
use super::overlay::footprint;
use crate::codec::record::decode_record;
use hapax_core::{Address, Record};
use std::iter::Peekable;
use std::ops::Bound;
use std::sync::Arc;

/// One page of a scan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScanPage {
    /// Records as stored (without expiry applied), in canonical order.
    pub rows: Vec<(Address, Arc<Record>)>,
    /// Where the next page starts (exclusive, canonical); `None` at the end. A page may be short without being the
    /// last.
    pub next: Option<Vec<u8>>,
}

/// The bounds of a page: it ends with the record that reaches one of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PageSize {
    /// The number of records, at least 1.
    pub rows: usize,
    /// Their size in memory, bytes.
    pub bytes: usize,
}

/// The addresses that a scan covers: ranges of canonical bytes, from the first up to the second. They ascend, and none
/// is empty.
pub(crate) struct Ranges(Vec<(Vec<u8>, Vec<u8>)>);

impl Ranges {
    /// The addresses that start with one of these prefixes and come after `after`.
    pub(crate) fn new(prefixes: &[Vec<u8>], after: Option<&[u8]>) -> Self {
        // The least key that is greater.
        let first = after.map_or_else(Vec::new, |after| [after, &[0]].concat());
        let range = |prefix: &Vec<u8>| {
            let end = prefix_end(prefix).filter(|end| end.as_slice() < ADDRESSES_END);
            (prefix.max(&first).clone(), end.unwrap_or_else(|| ADDRESSES_END.to_vec()))
        };
        Self(prefixes.iter().map(range).filter(|(from, to)| from < to).collect())
    }

    /// The addresses after `after`, up to and including `through`.
    pub(crate) fn between(after: Option<&[u8]>, through: Option<&[u8]>) -> Self {
        let next = |key: &[u8]| [key, &[0]].concat();
        let end = through.map(next).filter(|end| end.as_slice() < ADDRESSES_END);
        let range = (after.map_or_else(Vec::new, next), end.unwrap_or_else(|| ADDRESSES_END.to_vec()));
        Self([range].into_iter().filter(|(from, to)| from < to).collect())
    }

    /// The bounds of each.
    pub(crate) fn bounds(&self) -> impl Iterator<Item = (Bound<&[u8]>, Bound<&[u8]>)> {
        self.0.iter().map(|(from, to)| (Bound::Included(from.as_slice()), Bound::Excluded(to.as_slice())))
    }

    /// Whether a key is in one of them.
    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        let ended = self.0.partition_point(|(_, to)| to.as_slice() <= key);
        self.0.get(ended).is_some_and(|(from, _)| from.as_slice() <= key)
    }

    /// The engine's rows in them, in order.
    pub(crate) fn rows(self, view: Arc<dyn EngineView>) -> Rows {
        let rows =
            move |(from, to): (Vec<u8>, Vec<u8>)| view.rows(Bound::Included(&from), Bound::Excluded(&to));
        Box::new(self.0.into_iter().flat_map(rows))
    }
}

/// The exclusive end of the range of keys that start with `prefix`; `None` if it has no end.
pub(crate) fn prefix_end(prefix: &[u8]) -> Option<Vec<u8>> {
    let last = prefix.iter().rposition(|byte| *byte != u8::MAX)?;
    let mut end = prefix[..=last].to_vec();
    end[last] += 1;
    Some(end)
}

/// The pending rows of a page, and whether there are more after the last of them.
pub(crate) type PendingRows = (Vec<(Address, Option<Arc<Record>>)>, bool);

/// Builds a page from the pending changes and the engine's rows of the same range.
pub(crate) fn page(pending: PendingRows, stored: Rows, size: PageSize) -> Result<ScanPage, StoreError> {
    let (pending, more_pending) = pending;
    // Pending changes after the last collected row are unknown.
    let horizon = pending.last().filter(|_| more_pending).map(|(address, _)| address.clone());
    let mut pending = pending.into_iter().peekable();
    let mut stored = stored.peekable();
    let mut rows = Vec::new();
    let (mut last, mut bytes) = (None, 0);
    while rows.is_empty() || (rows.len() < size.rows && bytes < size.bytes) {
        let row = next_row(&mut pending, &mut stored)?;
        let known = |key: &[u8]| horizon.as_ref().is_none_or(|horizon| key <= horizon.canonical());
        let Some((key, record)) = row.filter(|(key, _)| known(key)) else {
            return Ok(ScanPage { rows, next: horizon.map(|horizon| horizon.canonical().to_vec()) });
        };
        bytes += record.as_ref().map_or(0, |(address, record)| footprint(address, Some(record)));
        rows.extend(record);
        last = Some(key);
    }
    Ok(ScanPage { rows, next: last })
}

/// A key, with the record there unless it was removed.
type Merged = (Vec<u8>, Option<(Address, Arc<Record>)>);

fn next_row(
    pending: &mut Peekable<impl Iterator<Item = (Address, Option<Arc<Record>>)>>,
    stored: &mut Peekable<Rows>,
) -> Result<Option<Merged>, StoreError> {
    let take_pending = match (pending.peek(), stored.peek()) {
        (_, Some(Err(_))) => false,
        (Some((address, _)), Some(Ok((key, _)))) => address.canonical() <= key.as_ref(),
        (Some(_), None) => true,
        (None, _) => false,
    };
    if !take_pending {
        let Some(row) = stored.next() else { return Ok(None) };
        let (key, value) = row?;
        let (address, record) = decode_row(&key, &value)?;
        return Ok(Some((key.to_vec(), Some((address, Arc::new(record))))));
    }
    let Some((address, record)) = pending.next() else { return Ok(None) };
    if matches!(stored.peek(), Some(Ok((key, _))) if key.as_ref() == address.canonical()) {
        stored.next();
    }
    let key = address.canonical().to_vec();
    Ok(Some((key, record.map(|record| (address, record)))))
}

/// Decodes a stored row.
pub(crate) fn decode_row(key: &[u8], value: &[u8]) -> Result<(Address, Record), StoreError> {
    let record = decode_record(key, value)?;
    let address = Address::from_canonical(key).map_err(|error| StoreError::damaged("a stored key", error))?;
    Ok((address, record))
}
