//! The keys of records in the head: `[02][number: u64, big-endian][address]`.
//!
//! The number is that of the window into which the row will be sealed. Rows from before the space had windows stand under
//! their address alone, which begins with 0 or 1, and so sort before all others.

use bytes::{BufMut, Bytes, BytesMut};
use std::ops::Bound;

/// A range of keys.
pub(super) type Bounds = (Bound<Vec<u8>>, Bound<Vec<u8>>);

const TAG: u8 = 2;
const PREFIX_BYTES: usize = 9;

/// The first key that is no unconverted row.
pub(super) const UNCONVERTED_END: &[u8] = &[TAG];
/// The first key after those with a number.
pub(super) const NUMBERED_END: &[u8] = &[TAG + 1];

/// The size of the buffers that the keys of a batch share.
const SHARED_BYTES: usize = 16 << 10;

pub(super) fn key(number: u64, address: &[u8]) -> Vec<u8> {
    [&[TAG][..], &number.to_be_bytes(), address].concat()
}

/// Like [`key`], in a shared buffer.
pub(super) fn shared_key(buffer: &mut BytesMut, number: u64, address: &[u8]) -> Bytes {
    if buffer.capacity() < PREFIX_BYTES + address.len() {
        *buffer = BytesMut::with_capacity(SHARED_BYTES);
    }
    buffer.put_u8(TAG);
    buffer.put_u64(number);
    buffer.put_slice(address);
    buffer.split().freeze()
}

/// The number and the address of a key; `None` if it has no number.
pub(in crate::records::engine) fn split(key: &[u8]) -> Option<(u64, &[u8])> {
    let (number, address) = key.strip_prefix(&[TAG])?.split_first_chunk()?;
    Some((u64::from_be_bytes(*number), address))
}

/// The address of a key that has a number.
pub(super) fn address(key: &Bytes) -> Bytes {
    debug_assert!(split(key).is_some(), "the row has a number");
    key.slice(PREFIX_BYTES.min(key.len())..)
}

/// The keys with this number whose addresses are within the bounds.
pub(super) fn bounds(number: u64, from: Bound<&[u8]>, to: Bound<&[u8]>) -> Bounds {
    let within = |bound: Bound<&[u8]>, otherwise| match bound {
        Bound::Unbounded => otherwise,
        bound => bound.map(|address| key(number, address)),
    };
    (within(from, Bound::Included(key(number, &[]))), within(to, Bound::Excluded(key(number + 1, &[]))))
}
