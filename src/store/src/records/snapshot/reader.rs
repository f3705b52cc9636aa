//! Verifies and decodes the chunks of a snapshot. Pure.

use super::frame::{self, Kind, Totals};
use super::source::{HEADER_CHECKSUM_KEY, split_rows};
use crate::codec::meta::{AppliedMeta, decode_meta};
use crate::codec::record::decode_record_plain;
use crate::records::error::StoreError;
use hapax_core::{Address, LogTime, Record, content_digest};
use xxhash_rust::xxh3::Xxh3;

/// Reads the snapshot of one shard, chunk by chunk.
pub struct SnapshotReader {
    shard: u32,
    number: u32,
    meta: Option<AppliedMeta>,
    last_key: Vec<u8>,
    totals: Totals,
    stream: Xxh3,
    /// Whether the last chunk was read and is valid.
    is_whole: bool,
}

impl std::fmt::Debug for SnapshotReader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SnapshotReader").field("number", &self.number).finish_non_exhaustive()
    }
}

impl SnapshotReader {
    /// For a snapshot of this shard.
    #[must_use]
    pub fn new(shard: u32) -> Self {
        let totals = Totals { rows: 0, content: 0, stream: 0 };
        Self {
            shard,
            number: 0,
            meta: None,
            last_key: Vec::new(),
            totals,
            stream: Xxh3::new(),
            is_whole: false,
        }
    }

    /// Reads the next chunk, and returns its records.
    ///
    /// # Errors
    /// [`StoreError::BadSnapshot`] if the chunk is not the next one or invalid.
    pub fn read(&mut self, chunk: &[u8]) -> Result<Vec<(Address, Record)>, StoreError> {
        if self.is_whole {
            return Err(StoreError::BadSnapshot("a chunk follows the last one"));
        }
        let (kind, body) = frame::open(chunk, self.shard, self.number)?;
        let mut records = Vec::new();
        match (kind, &self.meta) {
            (Kind::Header, None) => {
                let meta = decode_meta(body, HEADER_CHECKSUM_KEY);
                self.meta = Some(meta.map_err(|_| StoreError::BadSnapshot("the header cannot be decoded"))?);
            }
            (Kind::Rows, Some(meta)) => records = self.read_rows(body, meta.time)?,
            (Kind::End, Some(_)) => self.read_end(body)?,
            _ => return Err(StoreError::BadSnapshot("the header is not the first chunk")),
        }
        self.number += 1;
        self.stream.update(chunk);
        Ok(records)
    }

    fn read_rows(&mut self, body: &[u8], time: LogTime) -> Result<Vec<(Address, Record)>, StoreError> {
        let rows = split_rows(body).ok_or(StoreError::BadSnapshot("a chunk of rows is malformed"))?;
        let mut records = Vec::with_capacity(rows.len());
        for (key, record) in rows {
            if key <= self.last_key.as_slice() {
                return Err(StoreError::BadSnapshot("the rows are out of order"));
            }
            let address = Address::from_canonical(key)
                .map_err(|_| StoreError::BadSnapshot("a row has an invalid address"))?;
            let record = decode_record_plain(record)
                .map_err(|_| StoreError::BadSnapshot("a row's record cannot be decoded"))?;
            self.totals.rows += 1;
            self.totals.content = self.totals.content.wrapping_add(content_digest(&address, &record, time));
            key.clone_into(&mut self.last_key);
            records.push((address, record));
        }
        Ok(records)
    }

    fn read_end(&mut self, body: &[u8]) -> Result<(), StoreError> {
        let stream = self.stream.digest128();
        if Totals::read(body) != Some(Totals { stream, ..self.totals }) {
            return Err(StoreError::BadSnapshot("the totals do not match the received rows"));
        }
        self.is_whole = true;
        Ok(())
    }

    /// The applied state of the snapshot; `None` before the first chunk.
    #[must_use]
    pub fn meta(&self) -> Option<&AppliedMeta> {
        self.meta.as_ref()
    }

    /// The number of records read.
    #[must_use]
    pub fn records(&self) -> u64 {
        self.totals.rows
    }

    /// The applied state of a snapshot that was read to its end.
    ///
    /// # Errors
    /// [`StoreError::BadSnapshot`] if the last chunk is missing.
    pub fn finish(&self) -> Result<AppliedMeta, StoreError> {
        self.meta
            .clone()
            .filter(|_| self.is_whole)
            .ok_or(StoreError::BadSnapshot("the last chunk is missing"))
    }
}
