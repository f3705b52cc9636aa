//! The time at which a request was first sent, from a text or from its key; see `docs/reference/http.md`.
//!
//! Contract: pure. What is not a plausible time is an error, never "no time" or the present. `now_ms` is the wall clock,
//! as in [`Env::wall_ms`](crate::env::Env::wall_ms), and serves only to refuse a time in the future.
//!
//! ```
//! use hapax_client::{LogTime, first_sent};
//! let (sent, now_ms) = (LogTime(1_645_557_742_000), 1_700_000_000_000);
//! assert_eq!(first_sent::parse("2022-02-22T14:22:22-05:00", now_ms), Ok(sent));
//! assert_eq!(first_sent::of_key(b"017f22e2-79b0-7000-8000-000000000001", now_ms), Ok(sent));
//! assert!(first_sent::parse("1645557742", now_ms).is_err());
//! ```

use hapax_core::{Invalid, LogTime};

/// The protocol's name for the time.
pub(crate) const FIELD: &str = "first_sent";

/// September 2001. Every plausible number of seconds is below it.
const EARLIEST_MS: u64 = 1_000_000_000_000;
/// How far the clock of a caller may be ahead. A later time would make a retry look like a new request.
const AHEAD_MAX_MS: u64 = 60_000;

const MONTHS: [&str; 12] =
    ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
const WEEKDAYS: [&str; 7] = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];
/// The digits of a ULID.
const CROCKFORD: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";

/// Checks that a time is plausible.
///
/// # Errors
/// [`Invalid`] names `first_sent` if it is before September 2001, or over a minute after `now_ms`.
pub fn checked(time: LogTime, now_ms: u64) -> Result<LogTime, Invalid> {
    let why = if time.0 < EARLIEST_MS {
        "is before September 2001: a number must be in milliseconds, not seconds"
    } else if time.0.saturating_sub(now_ms) > AHEAD_MAX_MS {
        "is over a minute in the future: check the clock, and that a number is in milliseconds"
    } else {
        return Ok(time);
    };
    Err(Invalid::new(FIELD, why))
}

/// Parses milliseconds since 1970, RFC 3339 or an HTTP date, bare or quoted. A fraction of a millisecond is dropped.
///
/// # Errors
/// [`Invalid`] names `first_sent` if the text is none of these, or its time fails [`checked`].
pub fn parse(text: &str, now_ms: u64) -> Result<LogTime, Invalid> {
    let text = std::str::from_utf8(unquoted(text.as_bytes())).unwrap_or_default();
    let why = "is not milliseconds since 1970, RFC 3339 with a zone (2026-01-31T09:30:00Z) or an HTTP date";
    let ms = number(text).or_else(|| rfc_3339(text)).or_else(|| http_date(text));
    checked(LogTime(ms.ok_or(Invalid::new(FIELD, why))?), now_ms)
}

/// The time in a key that is a UUID of version 7, with or without hyphens, or a ULID; in any letter case, bare or quoted.
///
/// # Errors
/// [`Invalid`] names `key` if it is neither, or its time fails [`checked`].
pub fn of_key(key: &[u8], now_ms: u64) -> Result<LogTime, Invalid> {
    let (key, invalid) = (unquoted(key), |why| Invalid::new("key", why));
    let ms = uuid_v7(key).or_else(|| ulid(key));
    let ms =
        ms.ok_or(invalid("must be a UUID of version 7 or a ULID, whose time says when it was first sent"))?;
    checked(LogTime(ms), now_ms)
        .map_err(|_| invalid("holds a time before September 2001, or over a minute in the future"))
}

/// The same for a claim. The key of an entity is older than its revisions, which would all become `too_old`.
#[doc(hidden)]
pub fn of_claimed_key(key: &[u8], has_revision: bool, now_ms: u64) -> Result<LogTime, Invalid> {
    if has_revision {
        return Err(Invalid::new(FIELD, "cannot come from the key of an entity: state that of the revision"));
    }
    of_key(key, now_ms)
}

fn unquoted(text: &[u8]) -> &[u8] {
    match text.trim_ascii() {
        [b'"', inner @ .., b'"'] => inner,
        bare => bare,
    }
}

/// The first 48 bits (RFC 9562).
fn uuid_v7(key: &[u8]) -> Option<u64> {
    let has_hyphens = key.len() == 36 && [8, 13, 18, 23].into_iter().all(|at| key[at] == b'-');
    let digits = key.iter().filter(|byte| !has_hyphens || **byte != b'-');
    let digits: Vec<u32> = digits.map(|byte| char::from(*byte).to_digit(16)).collect::<Option<_>>()?;
    let is_v7 = digits.len() == 32 && digits[12] == 7 && digits[16] >> 2 == 0b10;
    is_v7.then(|| digits[..12].iter().fold(0, |ms, digit| ms << 4 | u64::from(*digit)))
}

/// The first ten digits, which hold 48 bits.
fn ulid(key: &[u8]) -> Option<u64> {
    let digit =
        |byte: &u8| (0..).zip(CROCKFORD).find_map(|(n, it)| it.eq_ignore_ascii_case(byte).then_some(n));
    let digits: Vec<u64> = key.iter().map(digit).collect::<Option<_>>()?;
    (digits.len() == 26 && digits[0] < 8).then(|| digits[..10].iter().fold(0, |ms, digit| ms << 5 | digit))
}

/// Decimal digits. Too many count as the largest number.
fn number(text: &str) -> Option<u64> {
    let is_digits = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    is_digits.then(|| text.parse().unwrap_or(u64::MAX))
}

/// Numbers with exactly these numbers of digits.
fn numbers<const N: usize>(text: &str, separator: char, widths: [usize; N]) -> Option<[u64; N]> {
    let (mut parts, mut numbers) = (text.split(separator), [0; N]);
    for (slot, width) in numbers.iter_mut().zip(widths) {
        *slot = number(parts.next().filter(|part| part.len() == width)?)?;
    }
    parts.next().is_none().then_some(numbers)
}

/// `2026-01-31T09:30:00.250+01:00`
fn rfc_3339(text: &str) -> Option<u64> {
    let (date, rest) = text.split_once(['T', 't', ' '])?;
    let (time, zone) = rest.split_at(rest.find(['Z', 'z', '+', '-'])?);
    let (time, fraction) = time.split_once('.').unwrap_or((time, "0"));
    number(fraction)?;
    let local = utc_ms(numbers(date, '-', [4, 2, 2])?, time)? + number(&format!("{fraction:0<3.3}"))?;
    let offset_ms = |text| {
        let [hours, minutes] = numbers(text, ':', [2, 2])?;
        (hours < 24 && minutes < 60).then_some((hours * 60 + minutes) * 60_000)
    };
    match zone.split_at(1) {
        ("Z" | "z", "") => Some(local),
        ("+", offset) => Some(local.saturating_sub(offset_ms(offset)?)),
        ("-", offset) => Some(local + offset_ms(offset)?),
        _ => None,
    }
}

/// `Sat, 31 Jan 2026 09:30:00 GMT` (RFC 9110)
fn http_date(text: &str) -> Option<u64> {
    let (_, rest) = text.split_once(", ").filter(|(weekday, _)| WEEKDAYS.contains(weekday))?;
    let [day, month, year, time, "GMT"] = rest.split(' ').collect::<Vec<_>>()[..] else { return None };
    let ([year], [day]) = (numbers(year, ' ', [4])?, numbers(day, ' ', [2])?);
    let (month, _) = (1..).zip(MONTHS).find(|(_, name)| *name == month)?;
    utc_ms([year, month, day], time)
}

/// A date with `HH:MM:SS`. A year before 1970 counts as 1970, which is too early as well.
fn utc_ms([year, month, day]: [u64; 3], time: &str) -> Option<u64> {
    let [hour, minute, second] = numbers(time, ':', [2, 2, 2])?;
    let is_leap =
        |year: u64| year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400));
    let days_in = |month| match month {
        2 => 28 + u64::from(is_leap(year)),
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    };
    let is_date = (1..=12).contains(&month) && (1..=days_in(month)).contains(&day);
    if !is_date || hour > 23 || minute > 59 || second > 60 {
        return None;
    }
    let before_year: u64 = (1970..year).map(|year| 365 + u64::from(is_leap(year))).sum();
    let days = before_year + (1..month).map(days_in).sum::<u64>() + day - 1;
    // A leap second counts as the one before: an earlier time is the safer one.
    Some((((days * 24 + hour) * 60 + minute) * 60 + second.min(59)) * 1000)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const SENT: u64 = 1_645_557_742_000;
    const NOW: u64 = 1_800_000_000_000;

    #[test]
    fn every_form_of_a_time_is_read() {
        for (text, ms) in [
            ("1645557742000", SENT),
            (" \"1645557742000\" ", SENT),
            ("2022-02-22T19:22:22Z", SENT),
            ("2022-02-22t19:22:22.5z", SENT + 500),
            ("2022-02-22 19:22:22.123999999+00:00", SENT + 123),
            ("2022-02-23T00:52:22+05:30", SENT),
            ("2022-02-22T14:22:22-05:00", SENT),
            ("Tue, 22 Feb 2022 19:22:22 GMT", SENT),
            ("2024-02-29T00:00:00Z", 1_709_164_800_000),
            ("2016-12-31T23:59:60Z", 1_483_228_799_000),
            ("1800000060000", NOW + AHEAD_MAX_MS),
        ] {
            assert_eq!(parse(text, NOW), Ok(LogTime(ms)), "{text}");
        }
    }

    #[test]
    fn what_is_no_plausible_time_is_refused_with_its_reason() {
        let malformed = [
            "",
            "now",
            "-1645557742000",
            "1645557742.5",
            "1645557742000, 1645557742000",
            "2022-02-22",
            "2022-02-22T19:22:22",
            "2022-02-22T19:22:22.Z",
            "2022-02-22T19:22:22.123xZ",
            "2022-02-22T19:22:22+24:00",
            "2022-02-22T24:00:00Z",
            "2023-02-29T00:00:00Z",
            "2022-13-01T00:00:00Z",
            "2022-02-00T00:00:00Z",
            "Tue, 22 Feb 2022 19:22:22 CET",
        ];
        let early = ["0", "1645557742", "0001-01-01T00:00:00Z", "1970-01-01T00:00:00+01:00"];
        let late = ["1800000060001", "1645557742000000", "99999999999999999999999", "9999-12-31T23:59:59Z"];
        for (texts, why) in [(&malformed[..], "is not"), (&early, "not seconds"), (&late, "future")] {
            for text in texts {
                let invalid = parse(text, NOW).expect_err(text);
                assert!(invalid.field == FIELD && invalid.why.contains(why), "{text}: {invalid}");
            }
        }
    }

    #[test]
    fn only_a_key_with_a_time_gives_one() {
        for key in [
            "017f22e2-79b0-7000-8000-000000000001",
            "\"017F22E2-79B0-7FFF-BFFF-FFFFFFFFFFFF\"",
            "017f22e279b070008000000000000001",
            "01FWHE4YDG0123456789ABCDEZ",
            "\"01fwhe4ydg0123456789abcdez\"",
        ] {
            assert_eq!(of_key(key.as_bytes(), NOW), Ok(LogTime(SENT)), "{key}");
        }
        for key in [
            "",
            "order-991",
            "017f22e2-79b0-4000-8000-000000000001",
            "017f22e2-79b0-7000-c000-000000000001",
            "017f22e279-b0-7000-8000-000000000001",
            "o:017f22e2-79b0-7000-8000-000000000001",
            "00000000-0001-7000-8000-000000000001",
            "ffffffff-ffff-7000-8000-000000000001",
            "01FWHE4YDG0123456789ABCDEU",
            "01FWHE4YDG0123456789ABCDE",
            "81FWHE4YDG0123456789ABCDEZ",
            "71FWHE4YDG0123456789ABCDEZ",
        ] {
            assert_eq!(of_key(key.as_bytes(), NOW).map_err(|it| it.field), Err("key"), "{key}");
        }
    }

    proptest! {
        #[test]
        fn a_damaged_time_never_panics(at in 0_usize..29, damage in "\\PC{0,3}") {
            for text in ["2022-02-22T19:22:22.123+01:00", "Tue, 22 Feb 2022 19:22:22 GMT"] {
                let text = format!("{}{damage}{}", &text[..at], &text[at + 1..]);
                prop_assert!(parse(&text, NOW).map_or(true, |time| checked(time, NOW).is_ok()));
            }
        }
    }
}
