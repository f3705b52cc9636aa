//! The reserved keys of a shard's space: data that must be consistent with the records, and is written in the same
//! batches.

use super::engine::RESERVED_FROM;
use bytes::Bytes;
use hapax_core::Address;

/// The applied position and its metadata.
pub(crate) const META: &[u8] = &[0xFD];

/// When the counted records end, by state. Older versions neither read nor write it.
pub(crate) const DUE: &[u8] = &[0xFA];

/// The mark of the counts for quotas, and the prefix of their other rows: see `quota_rows`. Older versions neither read nor
/// write them.
pub(crate) const QUOTAS: &[u8] = &[0xF8];

/// The first key after those rows.
pub(crate) const QUOTAS_END: &[u8] = &[QUOTAS[0] + 1];

/// The list of windows, in a space that has them.
pub(crate) const WINDOWS: &[u8] = &[0xF9];

/// The number of the last batch, and the record counts after it.
pub(crate) const LEDGER: &[u8] = &[0xFB];

/// One row for each recent batch: see `ledger`.
const RING: u8 = 0xFC;

/// One row for each address that is in doubt, or would be after its lease lapses: see `doubt`.
const DOUBT: u8 = 0xFE;

const _: () = assert!(
    QUOTAS[0] >= RESERVED_FROM
        && WINDOWS[0] >= RESERVED_FROM
        && DUE[0] >= RESERVED_FROM
        && LEDGER[0] >= RESERVED_FROM
        && RING >= RESERVED_FROM
);

/// The key of a slot in the ring.
pub(crate) fn ring(slot: u16) -> Bytes {
    let [high, low] = slot.to_be_bytes();
    Bytes::copy_from_slice(&[RING, high, low])
}

/// The key range of the ring.
pub(crate) const RING_RANGE: (&[u8], &[u8]) = (&[RING], &[RING + 1]);

/// The key of an address in the in-doubt index.
pub(crate) fn doubt(address: &Address) -> Bytes {
    let canonical = address.canonical();
    let mut key = Vec::with_capacity(canonical.len() + 1);
    key.push(DOUBT);
    key.extend_from_slice(canonical);
    key.into()
}

/// The key range of the in-doubt index.
pub(crate) const DOUBT_RANGE: (&[u8], &[u8]) = (&[DOUBT], &[DOUBT + 1]);
