//! Recognises keys that are made of nothing but the current time: two calls in one tick get the same key.
//!
//! Contract: a key counts if it has the present Unix time in seconds, milliseconds, microseconds or nanoseconds, and the
//! rest of it is the same as in the key before. A time beside a user's id or a random part does not count.

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// How far the time in a key may be from this node's, in seconds.
const SKEW_MAX_S: u64 = 300;

/// Which of a pair's last 256 sampled keys were the time.
#[derive(Clone, Debug, Default)]
pub(super) struct ClockKeys {
    bits: [u64; 4],
    next: u8,
    last_rest: Option<u64>,
}

impl ClockKeys {
    /// Adds a key, and returns whether it counts.
    pub(super) fn add(&mut self, key: &[u8], wall_ms: u64) -> bool {
        let rest = rest_beside_time(key, wall_ms / 1000);
        let counts = rest.is_some() && rest == self.last_rest;
        self.last_rest = rest.or(self.last_rest);
        let (word, bit) = (&mut self.bits[usize::from(self.next / 64)], self.next % 64);
        *word = *word & !(1 << bit) | u64::from(counts) << bit;
        self.next = self.next.wrapping_add(1);
        counts
    }

    /// The number and the share of the keys that count, if they are nine in ten.
    pub(super) fn found(&self) -> Option<(u32, f64)> {
        let keys: u32 = self.bits.iter().map(|word| word.count_ones()).sum();
        let share = f64::from(keys) / 256.0;
        (share >= 0.9).then_some((keys, share))
    }
}

/// A hash of what is before and after the present time in a key; `None` if the key does not have that time.
fn rest_beside_time(key: &[u8], now_s: u64) -> Option<u64> {
    let digits_at = |at: usize| key[at..].iter().take_while(|byte| byte.is_ascii_digit()).count();
    let mut start = 0;
    while start + 10 <= key.len() {
        let digits = digits_at(start);
        let mut end = start + digits;
        let seconds =
            || key[start..start + 10].iter().fold(0, |sum, digit| sum * 10 + u64::from(digit - b'0'));
        if matches!(digits, 10 | 13 | 16 | 19) && seconds().abs_diff(now_s) <= SKEW_MAX_S {
            if key.get(end) == Some(&b'.') {
                end += 1 + digits_at(end + 1);
            }
            return Some(xxh3_64_with_seed(&key[end..], xxh3_64(&key[..start])));
        }
        start = end + 1;
    }
    None
}
