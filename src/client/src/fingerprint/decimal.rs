//! One spelling for each decimal number.
//!
//! Contract: no digit is lost, and the spelling is at most 21 bytes longer than the number: exponents are not expanded.

use hapax_core::Invalid;
use std::borrow::Cow;

/// The powers of ten at which a number is written without an exponent, as in ECMAScript.
const PLAIN_POWERS: std::ops::RangeInclusive<i128> = -6..=20;
/// A double holds every decimal of this many digits, within [`PLAIN_POWERS`].
const DOUBLE_DIGITS: usize = 15;

/// Normalises a number in the grammar of JSON: `1`, `1.0` and `10e-1` become `1`, and `-0` becomes `0`.
pub(super) fn normalise(number: &str) -> Result<Cow<'_, str>, Invalid> {
    let is_short_integer = number.len() <= DOUBLE_DIGITS && number.bytes().all(|it| it.is_ascii_digit());
    if is_short_integer { Ok(Cow::Borrowed(number)) } else { respell(number).map(Cow::Owned) }
}

fn respell(number: &str) -> Result<String, Invalid> {
    let (sign, unsigned) = number.strip_prefix('-').map_or(("", number), |rest| ("-", rest));
    let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let all = [whole, fraction].concat();
    let significant = all.trim_start_matches('0');
    let digits = significant.trim_end_matches('0');
    let Some((first, rest)) = digits.split_at_checked(1) else { return Ok("0".to_owned()) };
    // The power of ten of the first digit.
    let shift = significant.len() as i128 - fraction.len() as i128 - 1;
    let power = exponent.parse::<i128>().ok().and_then(|exponent| exponent.checked_add(shift));
    let power = power.ok_or(Invalid::new("body", "an exponent has more than 38 digits"))?;
    if !PLAIN_POWERS.contains(&power) {
        let point = if rest.is_empty() { "" } else { "." };
        return Ok(format!("{sign}{first}{point}{rest}e{power}"));
    }
    let places = usize::try_from(power.unsigned_abs()).unwrap_or_default();
    Ok(match digits.split_at_checked(places + 1) {
        _ if power < 0 => format!("{sign}0.{}{digits}", "0".repeat(places - 1)),
        Some((whole, fraction)) if !fraction.is_empty() => format!("{sign}{whole}.{fraction}"),
        _ => format!("{sign}{digits:0<width$}", width = places + 1),
    })
}

/// Whether a normalised number may change on its way through a double.
pub(super) fn may_round(number: &str) -> bool {
    number.len() > DOUBLE_DIGITS || number.contains('e')
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn the_spellings_are_frozen() {
        let cases = [
            ("-0.0e99999999999999999999999999999999999999999", "0"),
            ("10E-1", "1"),
            ("1.000000000000000001", "1.000000000000000001"),
            ("-120.50", "-120.5"),
            ("1e+16", "10000000000000000"),
            ("1e20", "100000000000000000000"),
            ("1000000000000000000000", "1e21"),
            ("0.000001", "0.000001"),
            ("0.00000015", "1.5e-7"),
            ("12e999999999999999999999", "1.2e1000000000000000000000"),
        ];
        for (number, spelling) in cases {
            assert_eq!(normalise(number).as_deref(), Ok(spelling), "{number}");
        }
        assert!(normalise(&format!("1e{}", "9".repeat(39))).is_err());
    }

    proptest! {
        #[test]
        fn only_the_value_counts(digits in "[1-9]([0-9]{0,30}[1-9])?", power in -40..40_i32, zeros in 0..9_u8) {
            let normalise = |number: &str| normalise(number).map(Cow::into_owned);
            let plain = normalise(&format!("{digits}e{power}"))?;
            let (padding, count) = ("0".repeat(zeros.into()), i32::from(zeros));
            let length = i32::try_from(digits.len())?;
            prop_assert_eq!(&normalise(&format!("{digits}{padding}.0E{}", power - count))?, &plain);
            prop_assert_eq!(&normalise(&format!("0.{padding}{digits}e{}", power + count + length))?, &plain);
            prop_assert_eq!(&normalise(&plain)?, &plain);
            prop_assert_ne!(&normalise(&format!("{digits}.0000000000000000000001e{power}"))?, &plain);
            prop_assert_ne!(&normalise(&format!("{digits}e{}", power + 1))?, &plain);
        }
    }
}
