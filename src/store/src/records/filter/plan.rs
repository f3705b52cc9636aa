//! What a Bloom filter needs, to keep the size of its records.
//!
//! Contract: pure. A filter grows to room for twice its records, and is rebuilt with room for half as many again as it
//! has. Growing reads nothing; a rebuild reads every record, and so happens only after a good part of them has changed.

use super::bloom::{BLOCK_KEYS, Size};

/// The least size of a filter, if memory allows: 64 KiB.
const BLOCKS_MIN: u64 = 1024;

/// What decides the size of a replica's filter.
#[derive(Clone, Copy, Debug)]
pub(super) struct Facts {
    /// The records of the replica.
    pub(super) records: u64,
    /// The replica's part of the budget.
    pub(super) part_blocks: u64,
    /// What no filter has taken.
    pub(super) free_blocks: u64,
    /// Whether a filter of this node is full for lack of memory.
    pub(super) is_node_short: bool,
}

/// What a filter needs. The numbers are blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Need {
    Nothing,
    /// Another layer.
    Layer(u64),
    /// A new filter, built while the old one still answers.
    Rebuild(u64),
    /// A new filter in the memory of the old one, if there is one: nothing is known to be absent meanwhile.
    Replace(u64),
    /// More memory than the node has for it.
    Memory,
}

impl Facts {
    /// The size of a filter for this many addresses, within the replica's part.
    fn blocks_for(&self, keys: u64) -> u64 {
        keys.div_ceil(BLOCK_KEYS).min(self.part_blocks).max(BLOCKS_MIN)
    }

    fn new_blocks(&self) -> u64 {
        self.blocks_for(self.records.saturating_add(self.records / 2))
    }

    /// What a replica without a filter needs.
    pub(super) fn need_of_none(&self) -> Need {
        match self.new_blocks().min(self.free_blocks) {
            0 => Need::Memory,
            blocks => Need::Replace(blocks),
        }
    }

    /// What a filter of this size needs.
    pub(super) fn need_of(&self, size: Size) -> Need {
        let wanted = self.new_blocks();
        let replaced = wanted.min(self.free_blocks + size.blocks);
        let renewed =
            if wanted <= self.free_blocks { Need::Rebuild(wanted) } else { Need::Replace(replaced) };
        let is_oversized = size.blocks > wanted * 8 / 3;
        let is_over_its_part = size.blocks > self.part_blocks.max(BLOCKS_MIN) * 9 / 8;
        if is_oversized || is_over_its_part && self.is_node_short {
            return renewed;
        }
        if !size.is_filled() {
            return Need::Nothing;
        }
        let is_stale = self.records < size.keys / 4 * 3;
        // An overfilled layer holds most addresses for good, so a further layer would not help.
        let is_overfilled = size.keys > size.capacity() * 9 / 8;
        let doubled = self.blocks_for(self.records.saturating_mul(2));
        let layer = doubled.saturating_sub(size.blocks).min(self.free_blocks);
        let would_be_larger = is_overfilled && replaced > size.blocks * 9 / 8;
        match renewed {
            _ if !is_stale && !is_overfilled && layer > size.blocks / 8 => Need::Layer(layer),
            Need::Rebuild(_) if is_stale => renewed,
            _ if would_be_larger || self.records < size.keys / 2 => renewed,
            _ => Need::Memory,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const AMPLE: Facts =
        Facts { records: 0, part_blocks: 1 << 40, free_blocks: 1 << 40, is_node_short: false };
    /// Room for 360,000 addresses, and that many in it.
    const FILLED: Size = Size { blocks: 10_000, keys: 360_000 };

    #[test]
    fn a_filled_filter_grows_if_its_records_exist_and_is_rebuilt_if_many_have_ended() {
        let need = |records, size| Facts { records, ..AMPLE }.need_of(size);
        assert_eq!(need(359_999, Size { keys: 359_999, ..FILLED }), Need::Nothing);
        assert_eq!(need(360_000, FILLED), Need::Layer(10_000));
        assert_eq!(need(270_000, FILLED), Need::Layer(5_000));
        assert_eq!(need(240_000, FILLED), Need::Rebuild(10_000));
        assert_eq!(need(720_000, Size { keys: 600_000, ..FILLED }), Need::Rebuild(30_000));
        assert_eq!(need(48_000, Size { keys: 100_000, ..FILLED }), Need::Rebuild(2_000));
    }

    #[test]
    fn without_memory_a_filter_stays_until_half_of_its_records_have_ended() {
        let need = |records, free_blocks| Facts { records, free_blocks, ..AMPLE }.need_of(FILLED);
        assert_eq!(need(360_000, 2_000), Need::Layer(2_000));
        assert_eq!([360_000, 240_000].map(|records| need(records, 0)), [Need::Memory; 2]);
        assert_eq!(need(120_000, 0), Need::Replace(5_000));
        assert_eq!(Facts { free_blocks: 0, ..AMPLE }.need_of_none(), Need::Memory);
    }

    #[test]
    fn a_filter_returns_what_exceeds_its_part_only_if_another_needs_it() {
        let facts = Facts { records: 200_000, part_blocks: 6_000, free_blocks: 0, is_node_short: false };
        let size = Size { keys: 200_000, ..FILLED };
        assert_eq!(facts.need_of(size), Need::Nothing);
        assert_eq!(Facts { is_node_short: true, ..facts }.need_of(size), Need::Replace(6_000));
    }

    /// Otherwise a node would read its records without end.
    #[test]
    fn a_new_filter_needs_no_rebuild() {
        let sizes = [0, 1, 7, 500, 1_024, 3_000, 40_000, 1 << 30];
        for (records, part_blocks, free_blocks) in
            sizes.iter().flat_map(|a| sizes.iter().flat_map(move |b| sizes.map(|c| (a * 30, *b, c))))
        {
            let facts = Facts { records, part_blocks, free_blocks, is_node_short: true };
            let Need::Replace(blocks) = facts.need_of_none() else { continue };
            let after = Facts { free_blocks: free_blocks - blocks, ..facts };
            let need = after.need_of(Size { blocks, keys: records });
            assert!(matches!(need, Need::Nothing | Need::Memory), "{need:?} for {facts:?}");
        }
    }

    #[test]
    fn a_record_takes_under_four_bytes_up_to_a_billion() {
        let (mut size, mut layers) = (Size { blocks: BLOCKS_MIN, keys: 0 }, 1);
        while size.capacity() < 1_000_000_000 {
            size.keys = size.capacity();
            let Need::Layer(blocks) = Facts { records: size.keys, ..AMPLE }.need_of(size) else { break };
            (size.blocks, layers) = (size.blocks + blocks, layers + 1);
            assert!(size.blocks * 64 < 4 * size.keys, "{size:?}");
        }
        assert_eq!(layers, 16);
    }
}
