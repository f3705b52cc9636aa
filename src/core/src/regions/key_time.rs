//! The time in a key, as far as a gap may rely on it.
//!
//! Contract: random text does not pass for a time. So a UUID needs its hyphens, and a KSUID has no time: any 27 letters and digits
//! may be one.

use crate::time::LogTime;

/// September 2001. A number that is padded with zeros is below it.
const EARLIEST: LogTime = LogTime(1_000_000_000_000);
/// The digits of a ULID.
const CROCKFORD: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";

/// The time in a key that is a UUID of version 7 or a ULID; in any letter case, bare or quoted.
#[must_use]
pub fn key_time(key: &[u8]) -> Option<LogTime> {
    let key = match key {
        [b'"', inner @ .., b'"'] => inner,
        bare => bare,
    };
    uuid_v7(key).or_else(|| ulid(key)).map(LogTime).filter(|time| *time >= EARLIEST)
}

/// The first 48 bits (RFC 9562).
fn uuid_v7(key: &[u8]) -> Option<u64> {
    if key.len() != 36 || [8, 13, 18, 23].into_iter().any(|at| key[at] != b'-') {
        return None;
    }

    let digits = key.iter().filter(|byte| **byte != b'-').map(|byte| char::from(*byte).to_digit(16));
    let digits: Vec<u32> = digits.collect::<Option<_>>()?;
    let is_v7 = digits.len() == 32 && digits[12] == 7 && digits[16] >> 2 == 0b10;
    is_v7.then(|| digits[..12].iter().fold(0, |ms, digit| ms << 4 | u64::from(*digit)))
}

/// The first ten digits, which hold 48 bits.
fn ulid(key: &[u8]) -> Option<u64> {
    if key.len() != 26 {
        return None;
    }

    let digit =
        |byte: &u8| (0..).zip(CROCKFORD).find_map(|(n, it)| it.eq_ignore_ascii_case(byte).then_some(n));
    let digits: Vec<u64> = key.iter().map(digit).collect::<Option<_>>()?;
    (digits[0] < 8).then(|| digits[..10].iter().fold(0, |ms, digit| ms << 5 | digit))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_uuid_of_version_7_with_hyphens_and_a_ulid_have_a_time() {
        for key in [
            "017f22e2-79b0-7000-8000-000000000001",
            "\"017F22E2-79B0-7FFF-BFFF-FFFFFFFFFFFF\"",
            "01FWHE4YDG0123456789ABCDEZ",
            "01fwhe4ydg0123456789abcdez",
        ] {
            assert_eq!(key_time(key.as_bytes()), Some(LogTime(1_645_557_742_000)), "{key}");
        }

        for key in [
            "order-991",
            "017f22e279b070008000000000000001",
            "017f22e2-79b0-4000-8000-000000000001",
            "017f22e2-79b0-7000-c000-000000000001",
            "017f22e2-79b0-7000-8000-00000000-001",
            "0ujtsYcgvSTl8PAuAdqWYSMnLOv",
            "00000000000000000000004711",
            "01FWHE4YDG0123456789ABCDEU",
        ] {
            assert_eq!(key_time(key.as_bytes()), None, "{key}");
        }
    }
}
