//! A filter for addresses that the engine certainly does not hold.
//!
//! Most claims are for new keys, and without the filter each replica would search the engine only to find nothing. The
//! filter has a hash of every address that the engine may hold, in a few bits each.
//!
//! Contract:
//! - Once it is [complete](BloomFilter::is_complete), an address for which [`BloomFilter::is_absent`] returns true has
//!   no row in the engine. There are false negatives for about one address in a hundred, and more when the filter is
//!   full.
//! - Applied changes are [added](BloomFilter::add) before they can reach the engine. Rows that the engine held when the
//!   shard was opened are read in the background; until that is done, no address is reported absent.
//! - Entries are never removed. When the filter is full and most of its addresses no longer exist, it is rebuilt
//!   ([`BloomFilter::renew`]), starting with the pending changes.
//! - It takes about 1.5 bytes for each address, and never exceeds its size limit.

use crate::address_map::FilterHash;
use bytes::Bytes;
use std::hash::BuildHasher;

/// The bits of a block: one processor cache line.
const BLOCK_BITS: usize = 512;
const BLOCK_WORDS: usize = BLOCK_BITS / 64;
/// The bits set for each address, all in one block; nine bits of the hash select each.
const PROBES_PER_ADDRESS: u32 = 6;
const PROBE_BITS: u32 = 9;
/// The capacity of a block in addresses: with 12 bits each, about one look-up in a hundred is a false positive.
const BLOCK_KEYS: usize = 42;
/// The number of blocks in the first layer (64 KiB), and the growth factor for each further one.
const FIRST_BLOCKS: usize = 1024;
const LAYER_GROWTH_FACTOR: usize = 4;

type Block = [u64; BLOCK_WORDS];

/// The filter.
pub(crate) struct BloomFilter {
    hash: FilterHash,
    /// The last layer is being filled; together they never exceed `blocks_max`.
    layers: Vec<Layer>,
    blocks_max: usize,
    reading: Reading,
    /// Incremented by each rebuild.
    era: u64,
}

/// The progress of reading the rows that the engine already held.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Reading {
    /// The rows after this key are still to be read; `None` for all rows.
    From(Option<Bytes>),
    /// All rows have been read.
    Done,
    /// The rows are unreadable. Reading the damaged row by its address reports the error.
    GivenUp,
}

struct Layer {
    blocks: Vec<Block>,
    keys: usize,
}

impl Layer {
    fn new(blocks: usize) -> Self {
        Self { blocks: vec![[0; BLOCK_WORDS]; blocks], keys: 0 }
    }

    fn is_full(&self) -> bool {
        self.keys >= self.blocks.len() * BLOCK_KEYS
    }

    /// The block of a hash: the hash scaled to the number of blocks.
    fn block_index(&self, hash: u64) -> usize {
        let scaled = (u128::from(hash) * self.blocks.len() as u128) >> 64;
        usize::try_from(scaled).unwrap_or(0)
    }

    fn holds(&self, hash: u64) -> bool {
        let mask = mask(hash);
        self.blocks
            .get(self.block_index(hash))
            .is_some_and(|block| block.iter().zip(mask).all(|(b, m)| b & m == m))
    }

    fn set(&mut self, hash: u64) {
        let block_index = self.block_index(hash);
        if let Some(block) = self.blocks.get_mut(block_index) {
            block.iter_mut().zip(mask(hash)).for_each(|(word, mask)| *word |= mask);
            self.keys += 1;
        }
    }
}

/// The bits of a hash within its block. They are independent of the upper bits, which selected the block.
fn mask(hash: u64) -> Block {
    let mut bits =
        hash.wrapping_mul(0x9E37_79B9_7F4A_7C15).rotate_left(32).wrapping_mul(0xD6E8_FEB8_6659_FD93);
    let mut mask = [0; BLOCK_WORDS];
    for _ in 0..PROBES_PER_ADDRESS {
        let bit = usize::try_from(bits & (BLOCK_BITS as u64 - 1)).unwrap_or(0);
        mask[bit / 64] |= 1 << (bit % 64);
        bits >>= PROBE_BITS;
    }
    mask
}

impl BloomFilter {
    /// An empty filter for an engine whose rows have not been read yet.
    pub(crate) fn new(bytes_max: usize) -> Self {
        let blocks_max = (bytes_max / size_of::<Block>()).max(1);
        Self {
            hash: FilterHash::default(),
            layers: vec![Layer::new(FIRST_BLOCKS.min(blocks_max))],
            blocks_max,
            reading: Reading::From(None),
            era: 0,
        }
    }

    /// Whether the filter covers everything that the engine may hold.
    pub(crate) fn is_complete(&self) -> bool {
        self.reading == Reading::Done
    }

    /// The progress of reading the rows that the engine already held.
    pub(crate) fn reading(&self) -> &Reading {
        &self.reading
    }

    /// The number of rebuilds: rows read for an earlier filter do not count for this one.
    pub(crate) fn era(&self) -> u64 {
        self.era
    }

    /// Updates the reading progress.
    pub(crate) fn read(&mut self, reading: Reading) {
        self.reading = reading;
    }

    /// Whether the engine certainly has no row for this canonical address.
    pub(crate) fn is_absent(&self, canonical: &[u8]) -> bool {
        self.is_complete() && !self.holds(self.hash.hash_one(canonical))
    }

    /// The newest layer is the largest, and has most of the addresses.
    fn holds(&self, hash: u64) -> bool {
        self.layers.iter().rev().any(|layer| layer.holds(hash))
    }

    /// Adds a canonical address that the engine has or may get.
    pub(crate) fn add(&mut self, canonical: &[u8]) {
        let hash = self.hash.hash_one(canonical);
        if self.holds(hash) {
            return;
        }
        let used = self.blocks();
        if let Some(last) = self.layers.last()
            && last.is_full()
            && used < self.blocks_max
        {
            self.layers
                .push(Layer::new((last.blocks.len() * LAYER_GROWTH_FACTOR).min(self.blocks_max - used)));
        }
        if let Some(last) = self.layers.last_mut() {
            last.set(hash);
        }
    }

    /// Whether the filter is full although most of its addresses no longer exist; `live` is the current number of
    /// records.
    pub(crate) fn is_stale(&self, live: u64) -> bool {
        let is_full = self.blocks() >= self.blocks_max && self.layers.last().is_some_and(Layer::is_full);
        is_full && live.saturating_mul(2) < self.layers.iter().map(|layer| layer.keys as u64).sum()
    }

    /// Rebuilds the filter: all rows of the engine must be read again. `pending` are the addresses that the engine does
    /// not have yet.
    pub(crate) fn renew<'a>(&mut self, pending: impl Iterator<Item = &'a [u8]>) {
        *self = Self { era: self.era + 1, ..Self::new(self.blocks_max * size_of::<Block>()) };
        pending.for_each(|canonical| self.add(canonical));
    }

    fn blocks(&self) -> usize {
        self.layers.iter().map(|layer| layer.blocks.len()).sum()
    }

    /// The memory used, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.blocks() * size_of::<Block>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(number: u64) -> [u8; 24] {
        let mut key = *b"a-tenant's order________";
        key[16..].copy_from_slice(&number.to_be_bytes());
        key
    }

    fn complete(bytes_max: usize) -> BloomFilter {
        let mut bloom = BloomFilter::new(bytes_max);
        bloom.read(Reading::Done);
        bloom
    }

    #[test]
    fn nothing_is_absent_before_the_engine_was_read() {
        let mut bloom = BloomFilter::new(1 << 20);
        assert!(!bloom.is_absent(&key(1)));
        bloom.read(Reading::From(Some(Bytes::from_static(b"x"))));
        assert!(!bloom.is_absent(&key(1)));
        bloom.read(Reading::GivenUp);
        assert!(!bloom.is_absent(&key(1)));
        bloom.read(Reading::Done);
        assert!(bloom.is_absent(&key(1)));
    }

    /// Across all its layers, and long after it is full.
    #[test]
    fn what_was_added_is_never_absent() {
        for bytes_max in [1, 64, 64 << 10, 400 << 10, 4 << 20] {
            let mut bloom = complete(bytes_max);
            for number in 0..200_000 {
                bloom.add(&key(number));
            }
            assert!(bloom.bytes() <= bytes_max.max(64), "{} bytes of {bytes_max}", bloom.bytes());
            assert!((0..200_000).all(|number| !bloom.is_absent(&key(number))), "{bytes_max}");
        }
    }

    #[test]
    fn a_look_in_a_hundred_is_in_vain_and_an_address_takes_little() {
        let mut bloom = complete(16 << 20);
        let keys = 300_000;
        (0..keys).for_each(|number| bloom.add(&key(number)));
        let vain = (keys..2 * keys).filter(|number| !bloom.is_absent(&key(*number))).count();
        assert!(vain < 9_000, "{vain} of {keys} looks in vain");
        let first = FIRST_BLOCKS * size_of::<Block>();
        assert_eq!(bloom.bytes(), first + 4 * first + 16 * first, "three layers");
    }

    #[test]
    fn a_full_filter_of_what_is_gone_begins_anew_with_what_is_pending() {
        let mut bloom = complete(64 << 10);
        (0..100_000).for_each(|number| bloom.add(&key(number)));
        assert!(!bloom.is_stale(90_000));
        assert!(bloom.is_stale(1_000));
        bloom.renew([key(7)].iter().map(|key| key.as_slice()));
        assert_eq!(bloom.reading(), &Reading::From(None));
        bloom.read(Reading::Done);
        assert!(!bloom.is_absent(&key(7)));
        assert!(bloom.is_absent(&key(8)));
    }
}
