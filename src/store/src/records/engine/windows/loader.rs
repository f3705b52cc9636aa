//! Writes the records of a snapshot as one window, past the head.
//!
//! The chunks of a snapshot arrive on any thread, and the library's writer must stay on one. So the rows of a part are
//! collected, and written in one call.

use super::WindowConfig;
use super::ends::RowEnd;
use super::jobs::Draft;
use super::part_writer::{PartWriter, Unlisted};
use super::space::WindowedSpace;
use crate::codec::record::RowForm;
use crate::records::engine::Loader;
use crate::records::error::StoreError;
use bytes::{Bytes, BytesMut};
use hapax_core::{Address, LogTime, Record};
use std::sync::Arc;

/// The loader of an empty space.
pub(super) struct WindowLoader {
    /// Created for the first part.
    written: Option<Unlisted>,
    space: Arc<WindowedSpace>,
    part_bytes: u64,
    /// The keys and values of the next part, one after another.
    bytes: BytesMut,
    /// The lengths of each key and value, and when the row ends.
    rows: Vec<(usize, usize, RowEnd)>,
    encoded: Vec<u8>,
}

impl WindowLoader {
    pub(super) fn new(space: Arc<WindowedSpace>, config: WindowConfig) -> Self {
        // As much memory as a memtable.
        let part_bytes = config.part_bytes / 2;
        Self {
            written: None,
            space,
            part_bytes,
            bytes: BytesMut::new(),
            rows: Vec::new(),
            encoded: Vec::new(),
        }
    }

    fn write_part(&mut self) -> Result<(), StoreError> {
        let written = match &mut self.written {
            Some(written) => written,
            None => self.written.insert(self.space.begin_parts(&mut self.space.work.lock())?),
        };

        let mut part = PartWriter::new(written, u64::MAX);
        let mut bytes: Bytes = self.bytes.split().freeze();
        for (key_bytes, value_bytes, end) in self.rows.drain(..) {
            let key = bytes.split_to(key_bytes);
            part.write(&key, bytes.split_to(value_bytes), end)?;
        }
        part.finish()
    }
}

impl Loader for WindowLoader {
    fn add(&mut self, address: &Address, record: &Record) -> Result<(), StoreError> {
        let key = address.canonical();
        RowForm::Packed.encode_into(key, record, &mut self.encoded);
        self.bytes.extend_from_slice(key);
        self.bytes.extend_from_slice(&self.encoded);
        self.rows.push((key.len(), self.encoded.len(), RowEnd::of(record)));
        if self.bytes.len() as u64 >= self.part_bytes { self.write_part() } else { Ok(()) }
    }

    fn finish(mut self: Box<Self>, time: LogTime) -> Result<(), StoreError> {
        if !self.rows.is_empty() {
            self.write_part()?;
        }
        let Some(written) = self.written.take() else { return Ok(()) };

        let mut work = self.space.work.lock();
        let mut draft = Draft::of(&self.space.layout());
        debug_assert!(draft.list.windows.is_empty(), "the space was empty");
        draft.list.opened_at = time;
        draft.replace_windows(0..0, written.for_list());
        self.space.commit(&mut work, draft)
    }
}
