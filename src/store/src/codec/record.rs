//! A record as the value of its address: `[version: u8][crc32c: u32][review at: u64][record]`, little-endian.
//!
//! The checksum covers the address too, so a flipped bit in either, or a value under the wrong address, is always
//! detected. *Review at* is the first log time at which the record may have shrunk or expired; until then, compaction
//! can skip it without decoding it.
//!
//! Version 2 is the `packed` form of completed and spent records. With nothing after its checksum, it is a *tombstone*: the
//! address has no record, whatever an older window says.

use super::{
    BLANK_PREFIX, CodecError, PREFIX_BYTES, VERSION, decode_plain, encode_plain, packed, set_checksum,
    verify_checksum_any,
};
use hapax_core::{Address, LogTime, Record, State};

const WHAT: &str = "a record";

/// The version byte of a packed record.
const PACKED_VERSION: u8 = 2;

/// How records are encoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowForm {
    /// As every release reads them.
    Plain,
    /// Packed if they are completed or spent.
    Packed,
}

impl RowForm {
    /// The form of a stored value.
    pub(crate) fn of(value: &[u8]) -> Self {
        if value.first() == Some(&PACKED_VERSION) { Self::Packed } else { Self::Plain }
    }

    /// Encodes the value for `record` at the address with this canonical encoding.
    #[must_use]
    pub fn encode(self, canonical: &[u8], record: &Record) -> Vec<u8> {
        let mut out = Vec::with_capacity(256);
        self.encode_into(canonical, record, &mut out);
        out
    }

    /// Like [`RowForm::encode`], replacing the contents of `out`.
    pub(crate) fn encode_into(self, canonical: &[u8], record: &Record, out: &mut Vec<u8>) {
        out.clear();
        out.extend_from_slice(&BLANK_PREFIX);
        if self == Self::Packed && packed::encode(record, out) {
            out[0] = PACKED_VERSION;
        } else {
            out.extend_from_slice(&review_at(record).0.to_le_bytes());
            encode_plain(record, out);
        }
        set_checksum(out, canonical);
    }
}

/// The value that says that the address with this canonical encoding has no record.
pub(crate) fn tombstone(canonical: &[u8]) -> [u8; PREFIX_BYTES] {
    let mut out = [PACKED_VERSION, 0, 0, 0, 0];
    set_checksum(&mut out, canonical);
    out
}

/// Whether a value is the intact tombstone of that address.
pub(crate) fn is_tombstone(canonical: &[u8], value: &[u8]) -> bool {
    value.len() == PREFIX_BYTES && *value == tombstone(canonical)
}

/// Encodes the plain value for `record` at `address`.
#[must_use]
pub fn encode_record(address: &Address, record: &Record) -> Vec<u8> {
    RowForm::Plain.encode(address.canonical(), record)
}

/// Decodes the record stored at the address with this canonical encoding.
///
/// # Errors
/// [`CodecError`] if any bit has changed, or if another version wrote it.
pub fn decode_record(canonical: &[u8], value: &[u8]) -> Result<Record, CodecError> {
    match verify_checksum_any(value, canonical, WHAT)? {
        (VERSION, body) => {
            let (_, record) = body.split_first_chunk::<8>().ok_or(CodecError::Short(WHAT))?;
            decode_plain(record, WHAT)
        }
        (PACKED_VERSION, body) => packed::decode(body).ok_or(CodecError::Undecodable(WHAT)),
        (found, _) => Err(CodecError::Version { what: WHAT, found }),
    }
}

/// The log time before which the stored record needs no review. It is read without verifying the checksum: callers must
/// decode the whole value before acting on it.
pub(crate) fn peek_review_at(value: &[u8]) -> Option<LogTime> {
    let body = value.get(PREFIX_BYTES..)?;
    match RowForm::of(value) {
        RowForm::Plain => body.first_chunk().map(|time| LogTime(u64::from_le_bytes(*time))),
        RowForm::Packed => packed::peek_end(body),
    }
}

/// The plain encoding, without version and checksum, as embedded in a snapshot's own frame.
pub(crate) fn encode_record_plain(record: &Record, out: &mut Vec<u8>) {
    encode_plain(record, out);
}

/// Decodes the plain encoding.
pub(crate) fn decode_record_plain(bytes: &[u8]) -> Result<Record, CodecError> {
    decode_plain(bytes, WHAT)
}

/// No state can shrink before its own deadline. A lapsed claim stays complete far longer, which costs only an
/// unnecessary review; a record in doubt never expires.
fn review_at(record: &Record) -> LogTime {
    match &record.state {
        State::Claimed(claimed) => claimed.deadline,
        State::Open(open) => open.since,
        State::InDoubt(_) => LogTime(u64::MAX),
        State::Completed(completed) => completed.expires_at,
        State::Spent(spent) => spent.forgotten_at,
    }
}
