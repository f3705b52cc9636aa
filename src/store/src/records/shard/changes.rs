//! The changes of entries that are being applied.

use super::ShardRecords;
use crate::address_map::AddressMap;
use crate::codec::meta::AppliedMeta;
use crate::records::error::StoreError;
use hapax_core::{Address, Record};
use std::sync::Arc;

/// The changes of entries that are being applied. Only reads through this value see them until [`Changes::commit`].
/// Dropping it discards them.
#[derive(Debug)]
pub struct Changes<'a> {
    shard: &'a ShardRecords,
    changed: AddressMap<Change>,
    /// The record that was read from the shard last.
    read: Option<(Address, Arc<Record>)>,
}

/// The change of one record.
#[derive(Clone, Debug, Default)]
pub struct Change {
    /// The record that is replaced, as it was read. The counts need it, and the cache may have dropped it by the commit.
    pub before: Option<Arc<Record>>,
    /// The new record; `None` deletes.
    pub after: Option<Arc<Record>>,
}

impl<'a> Changes<'a> {
    pub(super) fn new(shard: &'a ShardRecords) -> Self {
        Self { shard, changed: AddressMap::default(), read: None }
    }

    /// Makes the changes visible, together with the position after them.
    pub fn commit(self, meta: AppliedMeta) {
        self.shard.apply(self.changed, meta);
    }
}

impl ShardRecords {
    /// Stores these records in their order, and removes those that are `None`. The position stays.
    ///
    /// # Errors
    /// As for [`ShardRecords::get`].
    pub fn overwrite(
        &self,
        rows: impl IntoIterator<Item = (Address, Option<Record>)>,
    ) -> Result<(), StoreError> {
        use hapax_core::Records as _;

        let mut changes = self.begin();
        for (address, record) in rows {
            if changes.get(&address)?.is_some() || record.is_some() {
                changes.put(&address, record.map(Arc::new))?;
            }
        }
        changes.commit(self.applied());
        Ok(())
    }
}

impl hapax_core::Records for Changes<'_> {
    type Error = StoreError;

    fn get(&mut self, address: &Address) -> Result<Option<Arc<Record>>, StoreError> {
        if let Some(change) = self.changed.get(address) {
            return Ok(change.after.clone());
        }
        let record = self.shard.get(address)?;
        self.read = record.clone().map(|record| (address.clone(), record));
        Ok(record)
    }

    fn put(&mut self, address: &Address, record: Option<Arc<Record>>) -> Result<(), StoreError> {
        let (address, before) = match self.read.take() {
            Some((read, before)) if read == *address => (read, Some(before)),
            _ => (address.clone(), None),
        };
        self.changed.entry(address).or_insert(Change { before, after: None }).after = record;
        Ok(())
    }
}
