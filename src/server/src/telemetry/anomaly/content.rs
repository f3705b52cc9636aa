//! Finds first grants whose fingerprint another key had within ten minutes.
//!
//! Contract: a fixed table, in which a fingerprint keeps its slot for ten minutes. A grant that finds its slot taken is
//! left out of the sample, so a full table makes the sample smaller but not wrong. A fingerprint counts as repeated once
//! in that time: a few popular requests, such as a top-up by a round amount, are no spike.

pub(super) const SLOTS: usize = 1 << 16;
const KEPT_MINUTES: u16 = 10;

#[derive(Clone, Copy, Default)]
pub(super) struct Slot {
    /// A part of the fingerprint's hash; 0 if the slot was never used.
    tag: u16,
    /// A part of the hash of its first address.
    address: u16,
    minute: u16,
    has_repeated: bool,
}

/// The sampled fingerprints of the last ten minutes.
pub(super) struct Contents {
    slots: Vec<Slot>,
    minute: u16,
}

impl Contents {
    pub(super) fn new() -> Self {
        Self { slots: vec![Slot::default(); SLOTS], minute: 0 }
    }

    /// Whether a first grant repeats the request of another key; `None` if it is left out. The low half of
    /// `content_hash` is not used, so the caller may sample by it.
    pub(super) fn is_repeat(&mut self, content_hash: u64, address_hash: u64) -> Option<bool> {
        let ([.., a, b, c, d], [.., e, f]) = (content_hash.to_le_bytes(), address_hash.to_le_bytes());
        let (tag, address) = (u16::from_le_bytes([c, d]).max(1), u16::from_le_bytes([e, f]));
        let slot = &mut self.slots[usize::from(u16::from_le_bytes([a, b]))];
        if slot.tag == 0 || self.minute.wrapping_sub(slot.minute) > KEPT_MINUTES {
            *slot = Slot { tag, address, minute: self.minute, has_repeated: false };
            return Some(false);
        }
        if slot.tag != tag || slot.address == address || slot.has_repeated {
            return None;
        }
        slot.has_repeated = true;
        Some(true)
    }

    pub(super) fn end_minute(&mut self) {
        self.minute = self.minute.wrapping_add(1);
    }
}
