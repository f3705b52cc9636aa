//! A sliding window of numbered slots of time. The numbers that it is given never decrease.

/// The values of the last `N` slots.
#[derive(Clone, Debug)]
pub(super) struct Ring<T, const N: usize> {
    newest: u64,
    values: [T; N],
}

impl<T: Default, const N: usize> Default for Ring<T, N> {
    fn default() -> Self {
        Self { newest: 0, values: std::array::from_fn(|_| T::default()) }
    }
}

impl<T: Default, const N: usize> Ring<T, N> {
    /// The value of the slot in progress.
    pub(super) fn at(&mut self, slot: u64) -> &mut T {
        if slot > self.newest {
            for begun in (self.newest + 1..=slot).take(N) {
                self.values[Self::index(begun)] = T::default();
            }
            self.newest = slot;
        }
        &mut self.values[Self::index(slot)]
    }

    /// The `N` slots that end with the one in progress, the oldest first; `None` for one that was never written.
    pub(super) fn window(&self, slot: u64) -> impl Iterator<Item = Option<&T>> {
        let slots = (0..N as u64).rev().map(move |back| slot.checked_sub(back));
        slots.map(|slot| slot.filter(|slot| *slot <= self.newest).map(|slot| &self.values[Self::index(slot)]))
    }

    #[expect(clippy::cast_possible_truncation, reason = "the remainder is below N")]
    fn index(slot: u64) -> usize {
        (slot % N as u64) as usize
    }
}
