//! Digests of ranges of records, by which replicas compare what they have stored.
//!
//! Contract: two replicas that read the same range for the same log time get the same digest, whatever each has written
//! or reclaimed, unless an entry between their two positions changed a record in it. A watch shows whether one did.

use super::ShardRecords;
use crate::log::LogPosition;
use crate::records::engine::ADDRESSES_END;
use crate::records::error::StoreError;
use crate::records::scan::{PageSize, Ranges};
use hapax_core::{Address, LogTime, content_digest};

/// A range of canonical addresses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AddressRange {
    /// The address before it; `None` from the start.
    pub after: Option<Vec<u8>>,
    /// Its last address; `None` to the end.
    pub through: Option<Vec<u8>>,
}

impl AddressRange {
    fn contains(&self, address: &[u8]) -> bool {
        self.after.as_deref().is_none_or(|after| after < address)
            && self.through.as_deref().is_none_or(|through| address <= through)
    }
}

/// The digest of the records in a range.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Content {
    /// The range: the requested one, or its first part.
    pub range: AddressRange,
    /// The sum of the records' content digests.
    pub digest: u128,
    /// The number of stored records, including those that have ended.
    pub rows: usize,
    /// The position at which they were read.
    pub position: Option<LogPosition>,
}

/// A range whose changes are noted.
#[derive(Debug)]
pub(super) struct Watch {
    range: AddressRange,
    first_changed: Option<Address>,
}

impl Watch {
    pub(super) fn note_change(&mut self, address: &Address) {
        if self.range.contains(address.canonical())
            && self.first_changed.as_ref().is_none_or(|first| address.canonical() < first.canonical())
        {
            self.first_changed = Some(address.clone());
        }
    }
}

impl ShardRecords {
    /// The digest of the first records of a range, as they will be at the log time `at`. `None` if the replica is past
    /// that time, and so may have reclaimed what they were. Blocks on the engine.
    ///
    /// # Errors
    /// [`StoreError::Damaged`] if a row is unreadable.
    pub fn content(
        &self,
        range: &AddressRange,
        at: LogTime,
        size: PageSize,
    ) -> Result<Option<Content>, StoreError> {
        let ranges = Ranges::between(range.after.as_deref(), range.through.as_deref());
        let (page, applied) = self.page(ranges, size)?;
        let digests = page.rows.iter().map(|(address, record)| content_digest(address, record, at));
        Ok((applied.time <= at).then(|| Content {
            range: AddressRange { after: range.after.clone(), through: page.next.or(range.through.clone()) },
            digest: digests.fold(0, u128::wrapping_add),
            rows: page.rows.len(),
            position: applied.position,
        }))
    }

    /// Notes from now on which records of a range change. It replaces an earlier watch.
    pub fn begin_watch(&self, range: AddressRange) {
        self.state.lock().watch = Some(Watch { range, first_changed: None });
    }

    /// Ends the watch. Returns whether no record has changed in `part`, which is the first part of its range; a snapshot
    /// changes all.
    pub fn end_watch(&self, part: &AddressRange) -> bool {
        let watch = self.state.lock().watch.take();
        watch.is_some_and(|watch| watch.first_changed.is_none_or(|first| !part.contains(first.canonical())))
    }

    /// Up to `count_max` addresses that split the records into parts of about the same size; none if they are unknown.
    #[must_use]
    pub fn parts(&self, count_max: usize) -> Vec<Vec<u8>> {
        let keys = self.space().parts(count_max).into_iter();
        keys.filter(|key| key.as_ref() < ADDRESSES_END).map(Vec::from).collect()
    }
}
