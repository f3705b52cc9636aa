//! The filter of one part: 2.3 bytes for each key, and one wrong "maybe" in 65,536.
//!
//! Its file is a sealed value whose checksum also covers the checksum of its table, so the filter of another table is
//! never taken for it. The hash of a key is frozen.

use crate::codec;
use xorf::{BinaryFuse16, Descriptor, Filter as _};
use xxhash_rust::xxh3::xxh3_64;

/// A filter.
#[derive(Debug)]
pub(super) struct Fuse(BinaryFuse16);

type Stored = (u64, [u32; 3], Vec<u8>);

pub(super) fn hash(key: &[u8]) -> u64 {
    xxh3_64(key)
}

impl Fuse {
    /// The filter of the keys with these hashes; `None` if the library finds none.
    pub(super) fn build(mut hashes: Vec<u64>) -> Option<Self> {
        // The library requires distinct values.
        hashes.sort_unstable();
        hashes.dedup();
        BinaryFuse16::try_from(hashes).ok().map(Self)
    }

    pub(super) fn may_hold(&self, hash: u64) -> bool {
        self.0.contains(&hash)
    }

    pub(super) fn bytes(&self) -> usize {
        size_of_val(&*self.0.fingerprints)
    }

    pub(super) fn encode(&self, table_checksum: u128) -> Vec<u8> {
        let Descriptor { seed, segment_length, segment_length_mask, segment_count_length } =
            self.0.descriptor;
        let fingerprints =
            self.0.fingerprints.iter().flat_map(|fingerprint| fingerprint.to_le_bytes()).collect();
        let stored: Stored =
            (seed, [segment_length, segment_length_mask, segment_count_length], fingerprints);
        codec::encode_checksummed(&stored, &table_checksum.to_le_bytes())
    }

    /// `None` if the bytes are damaged, or belong to another table.
    pub(super) fn decode(bytes: &[u8], table_checksum: u128) -> Option<Self> {
        let stored: Stored =
            codec::decode_checksummed(bytes, &table_checksum.to_le_bytes(), "a filter").ok()?;
        let (seed, [segment_length, segment_length_mask, segment_count_length], fingerprints) = stored;
        let descriptor = Descriptor { seed, segment_length, segment_length_mask, segment_count_length };
        let fingerprints = fingerprints.as_chunks().0.iter().map(|pair| u16::from_le_bytes(*pair)).collect();
        Some(Self(BinaryFuse16 { descriptor, fingerprints }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(numbers: std::ops::Range<u64>) -> impl Iterator<Item = u64> {
        numbers.map(|number| hash(&number.to_be_bytes()))
    }

    #[test]
    fn a_filter_of_any_size_holds_its_keys_also_if_hashes_are_equal() {
        for keys in (1..70).chain([1_000, 11_500, 30_000]) {
            let built = Fuse::build(of(0..keys).chain(of(0..1)).collect()).expect("a filter");
            let fuse = Fuse::decode(&built.encode(7), 7).expect("intact");
            assert!(of(0..keys).all(|hash| fuse.may_hold(hash)), "{keys}");
            assert!(of(keys..keys + 5_000).filter(|hash| fuse.may_hold(*hash)).count() < 5, "{keys}");
        }
    }

    #[test]
    fn no_flipped_bit_and_no_other_table_is_taken() {
        let bytes = Fuse::build(of(0..20).collect()).expect("a filter").encode(7);
        assert!(Fuse::decode(&bytes, 8).is_none());
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(Fuse::decode(&flipped, 7).is_none(), "{bit}");
        }
    }

    /// A library that hashes differently would call stored keys absent.
    #[test]
    fn a_stored_filter_still_holds_its_keys() {
        let hex = "01d22359bcfdc15c0289ec2d0a9108070830000000000000fe1b00000000000000000000000000000000\
                   0000000000000000c941000000000000000000002f0f43b4";
        let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).expect("hex");
        let fuse = Fuse::decode(&(0..hex.len()).step_by(2).map(byte).collect::<Vec<_>>(), 7).expect("intact");
        assert!(of(0..4).all(|hash| fuse.may_hold(hash)));
        assert!(!of(4..8).any(|hash| fuse.may_hold(hash)));
    }
}
