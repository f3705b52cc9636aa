//! The receiving side of a snapshot.

use super::ShardRecords;
use crate::codec::meta::{AppliedMeta, encode_meta};
use crate::log::LogPosition;
use crate::records::config::RecordConfig;
use crate::records::doubt;
use crate::records::engine::{BatchRow, EngineSpace, Loader};
use crate::records::error::StoreError;
use crate::records::keys;
use crate::records::ledger::Ledger;
use crate::records::quota_rows::StoredQuotas;
use crate::records::removal::{Fresh, Replacement};
use crate::records::snapshot::SnapshotReader;
use crate::records::tally::Tally;
use bytes::Bytes;
use hapax_core::split::Slice;
use hapax_core::{Address, Quotas, Record};
use std::sync::Arc;

/// Receives a snapshot into a new space. Dropping it before [`SnapshotSink::finish`] discards the snapshot.
pub struct SnapshotSink {
    shard: Arc<ShardRecords>,
    /// The new space; `None` once it has replaced the old one.
    fresh: Option<Fresh>,
    reader: SnapshotReader,
    /// Set if only these records are kept.
    slice: Option<Slice>,
    tally: Tally,
    counts: StoredQuotas,
    config: RecordConfig,
    received_bytes: usize,
    /// Takes the records, if the engine has one.
    loader: Option<Box<dyn Loader>>,
    records: Buffer,
    /// Apart from the records, so that the batches of those do not overlap and need no merge.
    doubtful: Buffer,
}

/// Rows in ascending order that are not written yet.
#[derive(Default)]
struct Buffer {
    rows: Vec<BatchRow>,
    bytes: usize,
}

impl Buffer {
    fn push(&mut self, key: Bytes, value: Bytes) {
        self.bytes += key.len() + value.len();
        self.rows.push((key, Some(value)));
    }
}

impl std::fmt::Debug for SnapshotSink {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SnapshotSink").field("reader", &self.reader).finish_non_exhaustive()
    }
}

impl SnapshotSink {
    pub(in crate::records) fn new(shard: Arc<ShardRecords>, fresh: Fresh, config: RecordConfig) -> Self {
        let reader = SnapshotReader::new(shard.id().shard);
        let (tally, records, doubtful) = Default::default();
        let mut counts = StoredQuotas::default();
        counts.quotas = shard.with_quotas(|_| Quotas::empty());
        let loader = fresh.space.loader();
        Self {
            shard,
            fresh: Some(fresh),
            reader,
            slice: None,
            tally,
            counts,
            config,
            received_bytes: 0,
            loader,
            records,
            doubtful,
        }
    }

    /// Before the first chunk: expects a snapshot of the shard `source`, and keeps only the records of `slice`.
    pub fn take_part(&mut self, source: u32, slice: Slice) {
        self.reader = SnapshotReader::new(source);
        self.slice = Some(slice);
    }

    /// Adds the next chunk. Blocks on the engine.
    ///
    /// # Errors
    /// [`StoreError::BadSnapshot`] if the chunk is not the next one or invalid: start again with a new sink.
    /// [`StoreError::NoRoom`] if disk space has become low.
    pub fn write(&mut self, chunk: &[u8]) -> Result<(), StoreError> {
        self.write_with(chunk, |_, _| ())
    }

    /// Like [`SnapshotSink::write`], but passes each record to `observe`.
    ///
    /// # Errors
    /// As for [`SnapshotSink::write`].
    pub fn write_with(
        &mut self,
        chunk: &[u8],
        mut observe: impl FnMut(&Address, &Record),
    ) -> Result<(), StoreError> {
        self.shard.check_room(self.space()?.merge_bytes())?;
        let mut records = self.reader.read(chunk)?;
        records.retain(|(address, _)| self.slice.is_none_or(|slice| slice.contains(address)));
        if let Some(meta) = self.reader.meta() {
            self.tally.advance(meta.time);
            self.counts.quotas.iter_mut().for_each(|quotas| quotas.advance(meta.time));
        }
        let form = self.space()?.row_form();
        for (address, record) in &records {
            observe(address, record);
            self.tally.add(record);
            self.counts.quotas.iter_mut().for_each(|quotas| quotas.replace(address, None, Some(record)));
            if let Some(indexed) = doubt::Indexed::of(record) {
                let key = keys::doubt(address);
                let value = indexed.encode(&key).into();
                self.doubtful.push(key, value);
            }
            let key = address.canonical();
            match &mut self.loader {
                Some(loader) => loader.add(address, record)?,
                None => self.records.push(Bytes::copy_from_slice(key), form.encode(key, record).into()),
            }
        }
        self.received_bytes = self.received_bytes.saturating_add(chunk.len());
        let memtable_bytes = self.shard.shared.share().memtable_bytes;
        self.write_buffers(self.config.snapshot_batch_bytes(self.received_bytes, memtable_bytes))?;
        self.space()?.limit_memtable(memtable_bytes)
    }

    fn write_buffers(&mut self, bytes_min: usize) -> Result<(), StoreError> {
        let space = &self.fresh.as_ref().ok_or(StoreError::Closed)?.space;
        for buffer in [&mut self.records, &mut self.doubtful] {
            if buffer.bytes >= bytes_min {
                space.write(&std::mem::take(buffer).rows)?;
            }
        }
        Ok(())
    }

    fn space(&self) -> Result<&dyn EngineSpace, StoreError> {
        self.fresh.as_ref().map(|fresh| fresh.space.as_ref()).ok_or(StoreError::Closed)
    }

    /// The position of the received records; `None` before the first chunk, or if the shard was empty.
    #[must_use]
    pub fn position(&self) -> Option<LogPosition> {
        self.reader.meta().and_then(|meta| meta.position)
    }

    /// Replaces the shard with the received records, durably and atomically. Blocks on the engine and the disk.
    ///
    /// # Errors
    /// [`StoreError::BadSnapshot`] if the last chunk is missing. After any other error, the disk has either the old or
    /// the new shard, and the process must end.
    pub fn finish(mut self) -> Result<AppliedMeta, StoreError> {
        let meta = self.reader.finish()?;
        self.loader.take().map_or(Ok(()), |loader| loader.finish(meta.time))?;
        self.write_buffers(0)?;
        let mut rows = self.counts.take_changes(1).rows(Vec::new());
        rows.push(self.tally.row());
        rows.extend(Ledger { batch: 1, counts: self.tally.at(meta.time) }.rows());
        rows.push((Bytes::from_static(keys::META), Some(encode_meta(&meta, keys::META).into())));
        self.space()?.write(&rows)?;
        self.shard.sync_engine()?;
        let fresh = self.fresh.take().ok_or(StoreError::Closed)?;
        self.shard.replace(fresh, &Replacement::Records(meta.position))?;
        Ok(meta)
    }
}

impl Drop for SnapshotSink {
    fn drop(&mut self) {
        self.loader = None;
        if let Some(fresh) = self.fresh.take() {
            self.shard.give_up(fresh);
        }
    }
}
