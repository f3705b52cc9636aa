//! The names of a run's keys.
//!
//! Contract: a name is a function of run, worker and number, no two of them share one, and it can be read back.

/// The bits of a worker's count; the worker has the 16 above them.
const NUMBER_BITS: u32 = 48;

/// Where a run's new keys fall among the earlier ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum KeyOrder {
    /// Anywhere, as random UUIDs do
    #[default]
    Random,
    /// After those of the same caller, as keys that begin with a time do. Such keys take less disk, and fewer merges
    Ascending,
}

impl KeyOrder {
    /// The name of a worker's `n`th key, in the form of a UUID.
    pub(crate) fn name(self, run: u64, worker: usize, n: u64) -> String {
        let place = (worker as u64) << NUMBER_BITS | n;
        let high = self.high(run, place);
        let low = place ^ self.mask(high);

        let parts = [high >> 32, high >> 16 & 0xffff, high & 0xffff, low >> 48, low & ((1 << 48) - 1)];
        format!("{:08x}-{:04x}-{:04x}-{:04x}-{:012x}", parts[0], parts[1], parts[2], parts[3], parts[4])
    }

    /// The worker and the number of a key; `None` for a key of another run.
    pub(super) fn parse(self, run: u64, name: &str) -> Option<(usize, u64)> {
        let digits = name.replace('-', "");
        let (high, low) = digits.split_at_checked(16)?;
        let high = u64::from_str_radix(high, 16).ok()?;
        let place = u64::from_str_radix(low, 16).ok()? ^ self.mask(high);

        let worker = usize::try_from(place >> NUMBER_BITS).ok()?;
        (high == self.high(run, place)).then_some((worker, place & ((1 << NUMBER_BITS) - 1)))
    }

    /// The first half of a name.
    fn high(self, run: u64, place: u64) -> u64 {
        match self {
            Self::Random => scatter(run ^ place),
            Self::Ascending => run,
        }
    }

    /// What hides worker and number in the second half.
    fn mask(self, high: u64) -> u64 {
        match self {
            Self::Random => scatter(high),
            Self::Ascending => 0,
        }
    }
}

/// Maps neighbours far apart, and no two numbers to the same one: each step can be undone.
fn scatter(number: u64) -> u64 {
    const ODD: u64 = 0x9e37_79b9_7f4a_7c15;
    (0..3).fold(number, |bits, _| (bits ^ bits >> 32).wrapping_mul(ODD))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_read_back_by_its_own_run_alone() {
        for order in [KeyOrder::Random, KeyOrder::Ascending] {
            for (worker, n) in [(0, 0), (2, 300), (65_535, (1 << 48) - 1)] {
                let name = order.name(7, worker, n);
                assert_eq!(name.len(), 36, "{name}");
                assert_eq!(order.parse(7, &name), Some((worker, n)));
                assert_eq!(order.parse(8, &name), None);
            }
            assert_eq!(order.parse(7, "é"), None);
        }
    }

    #[test]
    fn a_random_key_follows_its_predecessor_half_of_the_time() {
        let rises =
            |order: KeyOrder| (0..1_000).filter(|n| order.name(7, 1, *n) < order.name(7, 1, n + 1)).count();
        assert!((450..550).contains(&rises(KeyOrder::Random)));
        assert_eq!(rises(KeyOrder::Ascending), 1_000);
    }
}
