//! Chooses the records of the next `Fill` or `Drop`.
//!
//! Contract: a step reads a bounded part of the parent, fits into one entry, and moves its cursor.

use super::slice::Slice;
use super::state::{DropCursor, FillCursor, Scan};
use super::verb::{DropPage, Fill};
use crate::address::Address;
use crate::limits;
use crate::record::{Record, State};
use crate::shard_state::ShardState;
use crate::time::LogTime;
use bincode::enc::write::SizeWriter;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// The log and the records of one replica of a parent. Records may be newer than its [`super::Parent`], but never older (P5).
///
/// Each method fails if the store cannot be read.
pub trait Source {
    /// The error of a failed read.
    type Error;

    /// The addresses of the commands of each entry, for at least the first of these. `None` if that one is purged.
    fn logged(&self, entries: RangeInclusive<u64>) -> Result<Option<Vec<Vec<Address>>>, Self::Error>;

    /// The record stored at an address.
    fn record(&self, address: &Address) -> Result<Option<Arc<Record>>, Self::Error>;

    /// The next records after an address.
    fn records(&self, after: Option<&Address>) -> Result<Page, Self::Error>;

    /// The same from the index of doubts.
    fn doubts(&self, after: Option<&Address>) -> Result<Page, Self::Error>;
}

/// A part of a scan.
#[derive(Clone, Debug, Default)]
pub struct Page {
    /// Its records, in address order.
    pub rows: Vec<(Address, Arc<Record>)>,
    /// The address after which the scan continues; `None` at its end.
    pub next: Option<Address>,
}

impl Page {
    fn after<E>(scan: &Scan, read: impl FnOnce(Option<&Address>) -> Result<Self, E>) -> Result<Self, E> {
        match scan {
            Scan::Start => read(None),
            Scan::After(last) => read(Some(last)),
            Scan::Ended => Ok(Self::default()),
        }
    }

    /// The part of it whose rows of the child fit into one entry.
    fn for_one_entry(mut self, child: Slice) -> Self {
        let mut of_child = self.rows.iter().enumerate().filter(|(_, (address, _))| child.contains(address));
        if let Some((at, _)) = of_child.nth(limits::ENTRY_COMMANDS) {
            self.rows.truncate(at);
            self.next = self.rows.last().map(|(address, _)| address.clone());
        }
        self
    }

    fn end(&self) -> Scan {
        self.next.clone().map_or(Scan::Ended, Scan::After)
    }
}

/// The `Fill` after a cursor that is not ahead of the parent; `None` if the log after it is purged (P5).
pub(super) fn fill<S: Source>(
    child: Slice,
    from: &FillCursor,
    parent: &ShardState,
    source: &S,
) -> Result<Option<Fill>, S::Error> {
    let mut draft = Draft { child, time: parent.time, cursor: from.clone(), rows: BTreeMap::new(), bytes: 0 };

    // The log comes first, so that little of it must be kept. An empty child needs none.
    if from.scan == Scan::Start {
        draft.cursor.index = parent.index;
    } else if from.index < parent.index {
        let Some(entries) = source.logged(from.index + 1..=parent.index)? else { return Ok(None) };
        draft.add_logged(entries, source)?;
    }

    if draft.cursor.index == parent.index {
        draft.add_scanned(Page::after(&from.scan, |after| source.records(after))?);
    }

    debug_assert!(draft.cursor > *from && draft.cursor.index <= parent.index, "a fill moves its cursor");
    debug_assert!(draft.cursor.scan >= from.scan, "a scan never begins again");
    let rows = draft.rows.into_iter().collect();
    Ok(Some(Fill { from: from.clone(), to: draft.cursor, time: parent.time, rows }))
}

/// The `Fill` of a child that was lost after the seal. It may have completed any claim, so each ends in doubt, not in a second run.
pub(super) fn refill<S: Source>(
    child: Slice,
    from: &FillCursor,
    time: LogTime,
    source: &S,
) -> Result<Fill, S::Error> {
    let mut page = Page::after(&from.scan, |after| source.records(after))?;
    for (_, record) in page.rows.iter_mut().filter(|(_, it)| matches!(it.state, State::Claimed(_))) {
        if let State::Claimed(claimed) = &mut Arc::make_mut(record).state {
            claimed.marked = true;
        }
    }

    let mut draft = Draft { child, time, cursor: from.clone(), rows: BTreeMap::new(), bytes: 0 };
    draft.add_scanned(page);
    Ok(Fill { from: from.clone(), to: draft.cursor, time, rows: draft.rows.into_iter().collect() })
}

/// A `Fill` that is being made. Its cursor passes only what its rows have.
struct Draft {
    child: Slice,
    time: LogTime,
    cursor: FillCursor,
    rows: BTreeMap<Address, Option<Arc<Record>>>,
    bytes: usize,
}

impl Draft {
    fn add_logged<S: Source>(&mut self, entries: Vec<Vec<Address>>, source: &S) -> Result<(), S::Error> {
        for addresses in entries {
            for address in addresses.iter().skip(self.cursor.commands as usize) {
                let is_copied = self.cursor.scan.has_passed(address) && self.child.contains(address);
                if is_copied && !self.rows.contains_key(address) {
                    // P5: an address without a record is sent as a removal.
                    let record = source.record(address)?.and_then(|record| self.retained(record));
                    if !self.add(address, record) {
                        return Ok(());
                    }
                }
                self.cursor.commands += 1;
            }
            self.cursor.index += 1;
            self.cursor.commands = 0;
        }
        Ok(())
    }

    fn add_scanned(&mut self, page: Page) {
        debug_assert!(page.rows.is_sorted_by(|(a, _), (b, _)| a < b), "a scan is in address order");
        let end = page.end();
        for (address, record) in page.rows {
            if self.child.contains(&address)
                && let Some(record) = self.retained(record)
                && !self.add(&address, Some(record))
            {
                return;
            }
            self.cursor.scan = Scan::After(address);
        }
        self.cursor.scan = end;
    }

    /// The record without what has expired: a result that is due for erasure must not enter another log.
    fn retained(&self, record: Arc<Record>) -> Option<Arc<Record>> {
        Some(match record.retained(self.time)? {
            Cow::Borrowed(_) => Arc::clone(&record),
            Cow::Owned(less) => Arc::new(less),
        })
    }

    /// Adds a row, unless the entry is full. The first always fits.
    fn add(&mut self, address: &Address, record: Option<Arc<Record>>) -> bool {
        debug_assert!(self.child.contains(address), "a child gets only its own slice");
        let mut size = SizeWriter::default();
        bincode::encode_into_writer((address, &record), &mut size, bincode::config::standard())
            .expect("counting bytes cannot fail");
        let bytes = self.bytes + size.bytes_written;
        if !self.rows.is_empty() && (self.rows.len() >= limits::ENTRY_COMMANDS || bytes > limits::ENTRY_BYTES)
        {
            return false;
        }

        self.rows.insert(address.clone(), record);
        self.bytes = bytes;
        debug_assert!(self.rows.len() <= limits::ENTRY_COMMANDS, "a fill fits into one entry");
        true
    }
}

/// The `Drop` after a cursor. A leftover that only other replicas still have has ended, and they reclaim it themselves.
pub(super) fn leftovers<S: Source>(
    child: Slice,
    from: &DropCursor,
    source: &S,
) -> Result<DropPage, S::Error> {
    let mut to = from.clone();
    let page;
    if from.doubts == Scan::Ended {
        page = Page::after(&from.records, |after| source.records(after))?.for_one_entry(child);
        to.records = page.end();
    } else {
        page = Page::after(&from.doubts, |after| source.doubts(after))?.for_one_entry(child);
        to.doubts = page.end();
    }

    let addresses =
        page.rows.into_iter().map(|(address, _)| address).filter(|it| child.contains(it)).collect();
    Ok(DropPage { from: from.clone(), to, addresses })
}
