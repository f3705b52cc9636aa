//! Splits a byte stream into frames.

use super::Frame;
use super::header::Header;
use crate::fault::FrameFault;
use crate::limits::HEADER_BYTES;
use bytes::{Buf, BytesMut};

/// The initial buffer space for a read: enough for a handshake and for an idle connection.
const READ_MIN_BYTES: usize = 8 * 1024;
/// The buffer space for a read on a busy connection.
const READ_MAX_BYTES: usize = 64 * 1024;

/// Accepts bytes as they arrive and returns frames.
///
/// The buffer never holds much more than one frame of the maximum size: the caller polls until there is no complete
/// frame left, then reads again. Space for an announced frame is allocated only as its bytes arrive (at least
/// doubling), so an announced length alone costs nothing.
///
/// After a fault the start of the next frame is unknown: every later poll returns the same fault.
#[derive(Debug)]
pub struct Decoder {
    buffer: BytesMut,
    limit_bytes: usize,
    /// The buffer space for the next read; doubles whenever a read fills all of it.
    read_bytes: usize,
    /// The header of the frame at the start of the buffer, once it has been read and removed.
    header: Option<Header>,
    fault: Option<FrameFault>,
}

impl Decoder {
    /// Creates a decoder that rejects frames larger than `limit_bytes`, including the header; see [`crate::limits`].
    #[must_use]
    pub fn new(limit_bytes: usize) -> Self {
        Self { buffer: BytesMut::new(), limit_bytes, read_bytes: READ_MIN_BYTES, header: None, fault: None }
    }

    /// Changes the limit from the next header on: it is raised after the handshake.
    pub fn set_limit(&mut self, limit_bytes: usize) {
        self.limit_bytes = limit_bytes;
    }

    /// The buffer to read into, with space for at least one useful read. Must only be appended to.
    pub fn buffer(&mut self) -> &mut BytesMut {
        let buffered = self.buffer.len();
        let spare = self.buffer.capacity() - buffered;
        if spare == 0 && buffered > 0 {
            self.read_bytes = READ_MAX_BYTES.min(self.read_bytes * 2);
        }
        // For a large frame, allocate at most as much as has already arrived.
        let wanted = self.missing().min(buffered.max(READ_MAX_BYTES)).max(self.read_bytes / 4);
        if spare < wanted {
            self.buffer.reserve(wanted.max(self.read_bytes));
        }
        &mut self.buffer
    }

    /// Adds bytes that were read elsewhere.
    pub fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// Whether the buffer has an incomplete frame: if the stream ends now, the frame is truncated.
    #[must_use]
    pub fn is_midway(&self) -> bool {
        !self.buffer.is_empty()
    }

    /// The next complete frame; `None` until more bytes arrive.
    ///
    /// # Errors
    /// [`FrameFault`], permanently: send its refusal and close.
    pub fn poll(&mut self) -> Result<Option<Frame>, FrameFault> {
        if let Some(fault) = self.fault {
            return Err(fault);
        }
        self.advance().inspect_err(|fault| {
            self.fault = Some(*fault);
            self.buffer = BytesMut::new();
        })
    }

    fn advance(&mut self) -> Result<Option<Frame>, FrameFault> {
        let header = match self.header {
            Some(header) => header,
            None => {
                let Some(bytes) = self.buffer.first_chunk() else { return Ok(None) };
                *self.header.insert(Header::read(bytes, self.limit_bytes)?)
            }
        };
        if self.buffer.len() < HEADER_BYTES + header.body_bytes {
            return Ok(None);
        }
        self.header = None;
        self.buffer.advance(HEADER_BYTES);
        let body = self.buffer.split_to(header.body_bytes).freeze();
        header.verify(&body)?;
        Ok(Some(Frame { kind: header.kind, body }))
    }

    /// The number of bytes missing from the frame at the start of the buffer, as far as known.
    fn missing(&self) -> usize {
        let whole = self.header.map_or(HEADER_BYTES, |header| HEADER_BYTES + header.body_bytes);
        whole.saturating_sub(self.buffer.len())
    }
}
