//! Addresses that the filters of all windows have just denied.
//!
//! A new key is looked up twice on its way through a leader, and each filter costs three misses of the
//! processor's cache. An entry holds the whole address, never only its hash, and counts for one layout.

/// More than the commands of one log entry.
const SLOTS: u64 = 8192;

/// The addresses, each in the slot of its hash.
#[derive(Default)]
pub(super) struct Absent(Vec<(u64, Vec<u8>)>);

fn slot(hash: u64) -> usize {
    usize::try_from(hash % SLOTS).unwrap_or(0)
}

impl Absent {
    pub(super) fn has(&self, version: u64, address: &[u8], hash: u64) -> bool {
        self.0.get(slot(hash)).is_some_and(|(of, known)| *of == version && known == address)
    }

    pub(super) fn add(&mut self, version: u64, address: &[u8], hash: u64) {
        if self.0.is_empty() {
            self.0.resize_with(slot(SLOTS - 1) + 1, Default::default);
        }
        let (of, known) = &mut self.0[slot(hash)];
        *of = version;
        address.clone_into(known);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_counts_only_for_its_address_and_its_layout() {
        let mut absent = Absent::default();
        assert!(!absent.has(1, b"a", 7));
        absent.add(1, b"a", 7);
        assert_eq!(
            [absent.has(1, b"a", 7), absent.has(1, b"b", 7), absent.has(2, b"a", 7)],
            [true, false, false]
        );
    }
}
