//! A Bloom filter that grows in layers.
//!
//! Contract: it [holds](Bloom::holds) every address that was added, however full it is. It also holds a few other addresses:
//! more with each layer, and many once a layer is overfilled. Nothing is ever removed.

use crate::address_map::FilterHash;
use crate::records::budget::{Budget, Taken};
use std::hash::BuildHasher;
use std::sync::Arc;

/// The bits of a block: one processor cache line.
const BLOCK_BITS: usize = 512;
const BLOCK_WORDS: usize = BLOCK_BITS / 64;
pub(super) const BLOCK_BYTES: usize = BLOCK_BITS / 8;
/// The bits set for each address, all in one block; nine bits of the hash select each.
const PROBES_PER_ADDRESS: u32 = 7;
const PROBE_BITS: u32 = 9;
/// The capacity of a block in addresses: 14 bits for each.
pub(super) const BLOCK_KEYS: u64 = 36;

type Block = [u64; BLOCK_WORDS];

/// The filter.
pub(super) struct Bloom {
    hash: FilterHash,
    /// At least one; the last is being filled.
    layers: Vec<Layer>,
    size: Size,
}

/// The size of a filter.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Size {
    pub(super) blocks: u64,
    /// The addresses that it did not hold when they were added.
    pub(super) keys: u64,
}

impl Size {
    /// The number of addresses that fit.
    pub(super) fn capacity(self) -> u64 {
        self.blocks * BLOCK_KEYS
    }

    pub(super) fn is_filled(self) -> bool {
        self.keys >= self.capacity()
    }
}

struct Layer {
    blocks: Vec<Block>,
    _memory: Taken,
}

impl Layer {
    /// An empty layer; `None` if it would have no blocks, or the budget does not have them.
    fn new(blocks: u64, budget: &Arc<Budget>) -> Option<Self> {
        let blocks = usize::try_from(blocks).ok().filter(|blocks| *blocks > 0)?;
        let memory = budget.take(blocks.checked_mul(BLOCK_BYTES)?)?;
        Some(Self { blocks: vec![[0; BLOCK_WORDS]; blocks], _memory: memory })
    }

    /// The block of a hash: the hash scaled to the number of blocks.
    fn block_index(&self, hash: u64) -> usize {
        let scaled = (u128::from(hash) * self.blocks.len() as u128) >> 64;
        usize::try_from(scaled).unwrap_or(0)
    }

    fn holds(&self, hash: u64, mask: &Block) -> bool {
        self.blocks[self.block_index(hash)].iter().zip(mask).all(|(word, mask)| word & mask == *mask)
    }

    fn set(&mut self, hash: u64, mask: &Block) {
        let block_index = self.block_index(hash);
        self.blocks[block_index].iter_mut().zip(mask).for_each(|(word, mask)| *word |= mask);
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

impl Bloom {
    /// An empty filter; `None` if the budget does not have its blocks.
    pub(super) fn new(blocks: u64, budget: &Arc<Budget>) -> Option<Self> {
        let layers = vec![Layer::new(blocks, budget)?];
        Some(Self { hash: FilterHash::default(), layers, size: Size { blocks, keys: 0 } })
    }

    /// Adds a layer, if the budget has its blocks.
    pub(super) fn grow(&mut self, blocks: u64, budget: &Arc<Budget>) {
        if let Some(layer) = Layer::new(blocks, budget) {
            self.layers.push(layer);
            self.size.blocks += blocks;
        }
    }

    /// Whether this canonical address may have been added.
    pub(super) fn holds(&self, canonical: &[u8]) -> bool {
        let hash = self.hash.hash_one(canonical);
        self.holds_hash(hash, &mask(hash))
    }

    /// The newest layer is the largest, and has most of the addresses.
    fn holds_hash(&self, hash: u64, mask: &Block) -> bool {
        self.layers.iter().rev().any(|layer| layer.holds(hash, mask))
    }

    /// Adds a canonical address.
    pub(super) fn add(&mut self, canonical: &[u8]) {
        let hash = self.hash.hash_one(canonical);
        let mask = mask(hash);
        if !self.holds_hash(hash, &mask)
            && let Some(last) = self.layers.last_mut()
        {
            last.set(hash, &mask);
            self.size.keys += 1;
        }
    }

    pub(super) fn size(&self) -> Size {
        self.size
    }
}
