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

use chrono::{DateTime, NaiveDateTime, Utc, Weekday};
use hapax_core::regions::key_time;
use hapax_core::{Invalid, LogTime};
use uuid::fmt::Hyphenated;
use uuid::{Uuid, Variant, Version};

/// The protocol's name for the time.
pub(crate) const FIELD: &str = "first_sent";

/// September 2001. Every plausible number of seconds is below it.
const EARLIEST_MS: u64 = 1_000_000_000_000;
/// How far the clock of a caller may be ahead. A later time would make a retry look like a new request.
const AHEAD_MAX_MS: u64 = 60_000;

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
    let ms = uuid_v7(key).or_else(|| key_time(key).map(|time| time.0));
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

/// With or without hyphens, but in no other form.
fn uuid_v7(key: &[u8]) -> Option<u64> {
    let uuid = Uuid::try_parse_ascii(key).ok().filter(|_| key.len() <= Hyphenated::LENGTH)?;
    let is_v7 = uuid.get_version() == Some(Version::SortRand) && uuid.get_variant() == Variant::RFC4122;
    let (seconds, nanoseconds) = uuid.get_timestamp().filter(|_| is_v7)?.to_unix();
    Some(seconds * 1000 + u64::from(nanoseconds / 1_000_000))
}

/// Decimal digits. Too many count as the largest number.
fn number(text: &str) -> Option<u64> {
    let is_digits = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    is_digits.then(|| text.parse().unwrap_or(u64::MAX))
}

/// `2026-01-31T09:30:00.250+01:00`. A time before 1970 counts as 1970, which is too early as well.
fn rfc_3339(text: &str) -> Option<u64> {
    DateTime::parse_from_rfc3339(text).ok().map(|time| ms_of(time.to_utc()))
}

/// `Sat, 31 Jan 2026 09:30:00 GMT` (RFC 9110). The weekday need not fit the date.
fn http_date(text: &str) -> Option<u64> {
    let (_, rest) = text.split_once(", ").filter(|(weekday, _)| weekday.parse::<Weekday>().is_ok())?;
    NaiveDateTime::parse_from_str(rest, "%d %b %Y %H:%M:%S GMT").ok().map(|time| ms_of(time.and_utc()))
}

fn ms_of(time: DateTime<Utc>) -> u64 {
    // A leap second counts as the one before: an earlier time is the safer one.
    let ms = time.timestamp() * 1000 + i64::from(time.timestamp_subsec_millis() % 1000);
    u64::try_from(ms).unwrap_or(0)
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
            ("Fri, 22 Feb 2022 19:22:22 GMT", SENT),
            ("Sat, 31 Dec 2016 23:59:60 GMT", 1_483_228_799_000),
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
            "Day, 22 Feb 2022 19:22:22 GMT",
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
            "{017f22e2-79b0-7000-8000-000000000001}",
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
