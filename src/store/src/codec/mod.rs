//! The byte formats of this crate: one configuration, one version byte, one checksum.
//!
//! | module | encodes |
//! |---|---|
//! | [`batch`] | the payload of a log entry |
//! | [`record`] | a record as the value of its address; `packed` has the short form |
//! | [`meta`] | the applied position of a shard's records |
//!
//! Contract: every later version can read what an earlier one wrote; golden tests pin the bytes. Input may come from a
//! damaged disk or from a peer: its size is checked before anything is allocated, all of it must be consumed, and it
//! never causes a panic.

pub mod batch;
pub mod meta;
mod packed;
pub mod record;

use bincode::config::{Configuration, Limit, LittleEndian, Varint};
use bincode::{Decode, Encode};

/// The version byte at the start of every value encoded here.
pub const VERSION: u8 = 1;

/// The memory limit for one decoded value. A log entry holds 256 KiB of commands, or one larger command that is not
/// much bigger; its decoded form stays far below this limit.
const DECODED_BYTES_MAX: usize = 4 << 20;

/// Little-endian, variable-length integers, bounded.
const CONFIG: Configuration<LittleEndian, Varint, Limit<DECODED_BYTES_MAX>> =
    bincode::config::standard().with_limit::<DECODED_BYTES_MAX>();

/// A decoding error. It says which value was invalid, but never contains any of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CodecError {
    /// The value is shorter than its fixed part.
    #[error("{0} is cut short")]
    Short(&'static str),
    /// Another version of the code wrote the value, and this one does not support it.
    #[error("{what} has version {found}, this code knows {VERSION}")]
    Version {
        /// The kind of value.
        what: &'static str,
        /// Its version byte.
        found: u8,
    },
    /// The checksum does not match.
    #[error("{0} does not match its checksum")]
    Checksum(&'static str),
    /// The checksum, if there is one, matches, but the value is invalid.
    #[error("{0} cannot be decoded")]
    Undecodable(&'static str),
}

/// Appends the plain encoding of `value`.
fn encode_plain<T: Encode>(value: &T, out: &mut Vec<u8>) {
    let mut writer = Appender(out);
    bincode::encode_into_writer(value, &mut writer, CONFIG.with_no_limit())
        .expect("nothing that is encoded here has a fallible encoder");
}

/// The size of the plain encoding of `value`.
fn encoded_bytes<T: Encode>(value: &T) -> usize {
    let mut counter = bincode::enc::write::SizeWriter::default();
    bincode::encode_into_writer(value, &mut counter, CONFIG.with_no_limit())
        .expect("nothing that is encoded here has a fallible encoder");
    counter.bytes_written
}

/// Decodes the whole of `bytes`.
fn decode_plain<T: Decode<()>>(bytes: &[u8], what: &'static str) -> Result<T, CodecError> {
    let (value, used) =
        bincode::decode_from_slice::<T, _>(bytes, CONFIG).map_err(|_| CodecError::Undecodable(what))?;
    if used != bytes.len() {
        return Err(CodecError::Undecodable(what));
    }
    Ok(value)
}

/// Decodes the value at the start of `bytes`.
fn decode_first<T: Decode<()>>(bytes: &[u8]) -> Option<T> {
    bincode::decode_from_slice::<T, _>(bytes, CONFIG).ok().map(|(value, _)| value)
}

/// Removes the version byte.
fn versioned<'a>(bytes: &'a [u8], what: &'static str) -> Result<&'a [u8], CodecError> {
    match bytes.split_first() {
        None => Err(CodecError::Short(what)),
        Some((&VERSION, rest)) => Ok(rest),
        Some((&found, _)) => Err(CodecError::Version { what, found }),
    }
}

/// Lets bincode append directly to a vector.
struct Appender<'a>(&'a mut Vec<u8>);

impl bincode::enc::write::Writer for Appender<'_> {
    fn write(&mut self, bytes: &[u8]) -> Result<(), bincode::error::EncodeError> {
        self.0.extend_from_slice(bytes);
        Ok(())
    }
}

/// The size of a stored value's prefix: version byte and checksum.
const PREFIX_BYTES: usize = 5;

/// The prefix of a value before it has its checksum: the version byte, and space for the checksum.
const BLANK_PREFIX: [u8; PREFIX_BYTES] = [VERSION, 0, 0, 0, 0];

/// Starts a value that will get a checksum.
fn with_blank_prefix(capacity: usize) -> Vec<u8> {
    let mut out = Vec::with_capacity(PREFIX_BYTES + capacity);
    out.extend_from_slice(&BLANK_PREFIX);
    out
}

/// Fills in the checksum. It covers the version byte, everything after the checksum, and the `key` under which
/// the value is stored, so a value found under another key is rejected.
fn set_checksum(out: &mut [u8], key: &[u8]) {
    let sum = checksum(out, key);
    out[1..PREFIX_BYTES].copy_from_slice(&sum.to_le_bytes());
}

/// Verifies checksum and version, and returns the bytes after them.
///
/// The checksum is verified first and covers the version byte. A flipped bit in that byte is thus damage, which may be
/// repaired from a peer, while an intact value of another version is valid data that must not be touched. Every version
/// must therefore keep its checksum in this position.
fn verify_checksum<'a>(bytes: &'a [u8], key: &[u8], what: &'static str) -> Result<&'a [u8], CodecError> {
    match verify_checksum_any(bytes, key, what)? {
        (VERSION, body) => Ok(body),
        (found, _) => Err(CodecError::Version { what, found }),
    }
}

/// Verifies the checksum, and returns the version and the bytes after both.
fn verify_checksum_any<'a>(
    bytes: &'a [u8],
    key: &[u8],
    what: &'static str,
) -> Result<(u8, &'a [u8]), CodecError> {
    let Some((head, body)) = bytes.split_first_chunk::<PREFIX_BYTES>() else {
        return Err(CodecError::Short(what));
    };
    let [found, sum @ ..] = *head;
    if u32::from_le_bytes(sum) != checksum(bytes, key) {
        return Err(CodecError::Checksum(what));
    }
    Ok((found, body))
}

fn checksum(bytes: &[u8], key: &[u8]) -> u32 {
    let sum = crc32c::crc32c(key);
    let sum = crc32c::crc32c_append(sum, &bytes[..1]);
    crc32c::crc32c_append(sum, &bytes[PREFIX_BYTES..])
}

/// Encodes a value as a row with a checksum: `[version: u8][crc32c: u32][value]`.
pub(crate) fn encode_checksummed(value: &impl Encode, key: &[u8]) -> Vec<u8> {
    let mut out = with_blank_prefix(0);
    encode_plain(value, &mut out);
    set_checksum(&mut out, key);
    out
}

/// Decodes such a row. Its size has no limit of its own, because the checksum shows that this code wrote it.
pub(crate) fn decode_checksummed<T: Decode<()>>(
    bytes: &[u8],
    key: &[u8],
    what: &'static str,
) -> Result<T, CodecError> {
    let body = verify_checksum(bytes, key, what)?;
    match bincode::decode_from_slice(body, CONFIG.with_no_limit()) {
        Ok((value, used)) if used == body.len() => Ok(value),
        _ => Err(CodecError::Undecodable(what)),
    }
}

/// Encodes numbers as a row with a checksum: `[version: u8][crc32c: u32][u64]…`, little-endian.
pub(crate) fn encode_numbers(numbers: &[u64], key: &[u8]) -> Vec<u8> {
    let mut out = with_blank_prefix(numbers.len() * 8);
    for number in numbers {
        out.extend_from_slice(&number.to_le_bytes());
    }
    set_checksum(&mut out, key);
    out
}

/// Decodes all numbers of a row.
pub(crate) fn decode_all_numbers(
    bytes: &[u8],
    key: &[u8],
    what: &'static str,
) -> Result<Vec<u64>, CodecError> {
    let (numbers, rest) = verify_checksum(bytes, key, what)?.as_chunks::<8>();
    if !rest.is_empty() {
        return Err(CodecError::Undecodable(what));
    }
    Ok(numbers.iter().map(|number| u64::from_le_bytes(*number)).collect())
}

/// Decodes a row of exactly `N` numbers.
pub(crate) fn decode_numbers<const N: usize>(
    bytes: &[u8],
    key: &[u8],
    what: &'static str,
) -> Result<[u64; N], CodecError> {
    let numbers = decode_all_numbers(bytes, key, what)?;
    numbers.try_into().map_err(|_| CodecError::Undecodable(what))
}

/// Encodes one number as a row with a checksum.
pub(crate) fn encode_number(number: u64, key: &[u8]) -> Vec<u8> {
    encode_numbers(&[number], key)
}

/// Decodes a row of one number.
pub(crate) fn decode_number(bytes: &[u8], key: &[u8], what: &'static str) -> Result<u64, CodecError> {
    let [number] = decode_numbers(bytes, key, what)?;
    Ok(number)
}
