//! Where the rows of a space are at one moment, and how they are read.
//!
//! From the newest to the oldest: the head's rows with the open number, those that are being sealed, the windows, and the
//! head's unconverted rows. The first row that an address has in this order counts.

use super::list::List;
use super::part::Part;
use super::{fuse, head_key, merge};
use crate::codec::record::is_tombstone;
use crate::records::engine::{ADDRESSES_END, EngineView, Rows};
use crate::records::error::StoreError;
use bytes::Bytes;
use std::ops::Bound;
use std::sync::Arc;

/// The number of filters that are asked together: those of all windows, unless joins lag.
const FILTERS_AT_ONCE: usize = super::plan::WINDOWS_MAX + 8;

/// The open parts of one window, in the order of the list.
#[derive(Clone, Default)]
pub(super) struct Window(pub(super) Vec<Arc<Part>>);

/// A list with its open parts. It never changes, and keeps the files of those.
#[derive(Clone, Default)]
pub(super) struct Layout {
    /// Rises with each layout of a space.
    pub(super) version: u64,
    pub(super) list: List,
    /// The number under which rows are written.
    pub(super) open: u64,
    /// Oldest first.
    pub(super) windows: Vec<Window>,
}

impl Window {
    /// The place of the part that may have a key with this hash. Reads no file.
    pub(super) fn candidate(&self, key: &[u8], hash: u64) -> Option<usize> {
        let at = self.place_of(key);
        self.0.get(at).filter(|part| part.may_hold(hash) && part.first_key() <= key).map(|_| at)
    }

    /// The place of the first part that does not end before a key.
    fn place_of(&self, key: &[u8]) -> usize {
        self.0.partition_point(|part| part.last_key() < key)
    }

    /// The value of a key, and the place of its part.
    pub(super) fn get(&self, key: &[u8], hash: u64) -> Result<Option<(usize, Bytes)>, StoreError> {
        let Some(at) = self.candidate(key, hash) else { return Ok(None) };
        Ok(self.0[at].get(key)?.map(|value| (at, value)))
    }

    fn rows(&self, from: Bound<&[u8]>, to: Bound<&[u8]>) -> Option<Rows> {
        let first = self.0.partition_point(|part| !is_within(from, part.last_key(), Bound::Unbounded));
        let end = self.0.partition_point(|part| is_within(Bound::Unbounded, part.first_key(), to));
        let parts = self.0.get(first..end).filter(|parts| !parts.is_empty())?.to_vec();
        let from = from.map(Bytes::copy_from_slice);
        let to = to.map(Bytes::copy_from_slice);
        Some(until_error(parts.into_iter().flat_map(move |part| part.rows(from.clone(), to.clone()))))
    }
}

/// Whether one of these windows may have a key with this hash. Reads no file.
///
/// Each filter costs three misses of the processor's cache. They overlap only if nothing stands between the look-ups that
/// the processor cannot predict, so the parts are searched first. With 32 windows that takes a third of the time.
pub(super) fn may_hold(windows: &[Window], key: &[u8], hash: u64) -> bool {
    windows.chunks(FILTERS_AT_ONCE).any(|windows| {
        let (mut filters, mut lacks_filter) = ([None; FILTERS_AT_ONCE], false);
        for (filter, window) in filters.iter_mut().zip(windows) {
            let Some(part) = window.0.get(window.place_of(key)) else { continue };
            *filter = part.fuse();
            lacks_filter |= filter.is_none();
        }
        let is_possible = filters.iter().flatten().fold(lacks_filter, |any, fuse| any | fuse.may_hold(hash));
        is_possible && windows.iter().any(|window| window.candidate(key, hash).is_some())
    })
}

/// All rows of some parts of one window.
pub(super) fn all_rows(parts: Vec<Arc<Part>>) -> Rows {
    until_error(parts.into_iter().flat_map(|part| part.all_rows()))
}

fn until_error(rows: impl Iterator<Item = Result<(Bytes, Bytes), StoreError>> + Send + 'static) -> Rows {
    Box::new(
        rows.scan(false, |has_failed, row| (!std::mem::replace(has_failed, row.is_err())).then_some(row)),
    )
}

fn is_within(from: Bound<&[u8]>, key: &[u8], to: Bound<&[u8]>) -> bool {
    std::ops::RangeBounds::<[u8]>::contains(&(from, to), key)
}

pub(super) fn borrowed(bound: &Bound<Vec<u8>>) -> Bound<&[u8]> {
    bound.as_ref().map(Vec::as_slice)
}

type Bounds<'a> = (Bound<&'a [u8]>, Bound<&'a [u8]>);

/// The part of a range from `first` on, and before `end`; `None` if it is empty.
fn clip<'a>((from, to): Bounds<'a>, first: Bound<&'a [u8]>, end: Option<&'a [u8]>) -> Option<Bounds<'a>> {
    let from = match first {
        Bound::Included(key) | Bound::Excluded(key) if is_within(from, key, Bound::Unbounded) => first,
        _ => from,
    };
    let to = end.filter(|end| is_within(Bound::Unbounded, end, to)).map_or(to, Bound::Excluded);
    let is_empty = match (from, to) {
        (Bound::Included(from), Bound::Included(to)) => from > to,
        (Bound::Included(from) | Bound::Excluded(from), Bound::Included(to) | Bound::Excluded(to)) => {
            from >= to
        }
        _ => false,
    };
    (!is_empty).then_some((from, to))
}

impl Layout {
    /// The numbers of the head's rows that count, the newest first.
    fn numbers(&self) -> impl Iterator<Item = u64> {
        debug_assert!(self.open > self.list.moved.sealed, "the open rows count");
        (self.list.moved.sealed + 1..=self.open).rev()
    }

    pub(super) fn is_sealing(&self) -> bool {
        self.open > self.list.moved.sealed + 1
    }

    pub(super) fn parts(&self) -> impl Iterator<Item = &Arc<Part>> {
        self.windows.iter().flat_map(|window| &window.0)
    }

    /// Whether a window may have a row for an address. Reads no file.
    pub(super) fn may_hold(&self, address: &[u8], hash: u64) -> bool {
        may_hold(&self.windows, address, hash)
    }

    /// The record of an address. `head` reads a key of the head.
    pub(super) fn get(
        &self,
        address: &[u8],
        head: impl Fn(&[u8]) -> Result<Option<Bytes>, StoreError>,
    ) -> Result<Option<Bytes>, StoreError> {
        let hash = fuse::hash(address);
        let numbered = self.numbers().map(|number| head(&head_key::key(number, address)));
        let sealed =
            self.windows.iter().rev().map(|window| Ok(window.get(address, hash)?.map(|(_, value)| value)));
        let unconverted = self.list.moved.is_unconverted(address).then_some(address).into_iter().map(&head);

        let newest = numbered.chain(sealed).chain(unconverted).find_map(Result::transpose).transpose()?;
        Ok(newest.filter(|value| !is_tombstone(address, value)))
    }

    /// The head's rows with this number, under their addresses.
    pub(super) fn numbered_rows(
        head: &dyn EngineView,
        number: u64,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
    ) -> Rows {
        let (from, to) = head_key::bounds(number, from, to);
        let rows = head.rows(borrowed(&from), borrowed(&to));
        Box::new(rows.map(|row| row.map(|(key, value)| (head_key::address(&key), value))))
    }

    /// The head's unconverted rows.
    pub(super) fn unconverted_rows(
        &self,
        head: &dyn EngineView,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
    ) -> Option<Rows> {
        let after = self.list.moved.unconverted_after.as_deref()?;
        let (from, to) = clip((from, to), Bound::Excluded(after), Some(head_key::UNCONVERTED_END))?;
        Some(head.rows(from, to))
    }

    /// The records in the head and in these windows.
    fn records(
        &self,
        head: &dyn EngineView,
        windows: &[Window],
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
    ) -> Rows {
        let Some((from, to)) = clip((from, to), Bound::Unbounded, Some(ADDRESSES_END)) else {
            return Box::new(std::iter::empty());
        };
        let numbered = self.numbers().map(|number| Self::numbered_rows(head, number, from, to));
        let sealed = windows.iter().rev().filter_map(|window| window.rows(from, to));
        let sources = numbered.chain(sealed).chain(self.unconverted_rows(head, from, to)).collect();
        Box::new(
            merge::newest(sources).filter(|row| !matches!(row, Ok((key, value)) if is_tombstone(key, value))),
        )
    }
}

/// A view of the head, and the layout of that moment.
pub(super) struct LayoutView {
    pub(super) layout: Arc<Layout>,
    pub(super) head: Arc<dyn EngineView>,
}

impl EngineView for LayoutView {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        if key >= ADDRESSES_END { self.head.get(key) } else { self.layout.get(key, |key| self.head.get(key)) }
    }

    fn rows(&self, from: Bound<&[u8]>, to: Bound<&[u8]>) -> Rows {
        let records = self.layout.records(self.head.as_ref(), &self.layout.windows, from, to);
        let Some((from, to)) = clip((from, to), Bound::Included(ADDRESSES_END), None) else { return records };
        let is_list = |row: &Result<(Bytes, Bytes), StoreError>| matches!(row, Ok((key, _)) if key == crate::records::keys::WINDOWS);
        until_error(records.chain(self.head.rows(from, to).filter(move |row| !is_list(row))))
    }

    fn unsealed_rows(&self, from: Bound<&[u8]>) -> Rows {
        self.layout.records(self.head.as_ref(), &[], from, Bound::Unbounded)
    }
}
