//! Figures as short text.
//!
//! Contract: a figure that is not known is `-`. One that is not zero is never shown as zero. Money is exact.

use hapax_server::telemetry::report::Amount;
use hapax_server::text::times::utc;

/// The text of a figure that is not known.
pub(crate) const UNKNOWN: &str = "-";

/// A figure that may not be known.
pub(crate) fn known<T>(figure: Option<T>, show: impl FnOnce(T) -> String) -> String {
    figure.map_or_else(|| UNKNOWN.to_owned(), show)
}

/// An age, rounded down: `45s`, `17m`, `30h`, `3d`.
pub(crate) fn age(ms: u64) -> String {
    match ms / 1000 {
        seconds @ 0..60 => format!("{seconds}s"),
        seconds @ 60..3600 => format!("{}m", seconds / 60),
        seconds @ 3600..172_800 => format!("{}h", seconds / 3600),
        seconds => format!("{}d", seconds / 86_400),
    }
}

/// A time in UTC, with its date unless that is the date of `now_ms`: `16:19:58.120`.
pub(crate) fn instant(ms: u64, now_ms: u64) -> String {
    const DAY_MS: u64 = 86_400_000;
    let whole = utc(ms);
    match whole.trim_end_matches('Z').split_once('T') {
        Some((_, time)) if ms / DAY_MS == now_ms / DAY_MS => time.to_owned(),
        Some((date, time)) => format!("{date} {time}"),
        None => whole,
    }
}

/// Like [`instant`], to the second.
pub(crate) fn second(ms: u64, now_ms: u64) -> String {
    let mut text = instant(ms, now_ms);
    text.truncate(text.rfind('.').unwrap_or(text.len()));
    text
}

/// An exact number: `18,204`.
pub(crate) fn count(number: u64) -> String {
    grouped(&number.to_string())
}

/// An exact number of things whose plural ends in s: `1 claim`, `2 claims`.
pub(crate) fn counted(number: u64, thing: &str) -> String {
    format!("{} {thing}{}", count(number), if number == 1 { "" } else { "s" })
}

/// A number in at most six columns, rounded down: `18,204`, `410 k`, `1.2 M`.
pub(crate) fn compact(number: u64) -> String {
    if number < 100_000 { count(number) } else { scaled(number, 1000, ["k", "M", "G", "T", "P", "E"]) }
}

/// A size, rounded down: `412 GiB`.
pub(crate) fn size(bytes: u64) -> String {
    scaled(bytes, 1024, ["KiB", "MiB", "GiB", "TiB", "PiB", "EiB"])
}

/// A measured figure: `0.4`, `43.4`, `1,240`.
pub(crate) fn decimal(figure: f64) -> String {
    match figure {
        0.0 => "0.0".to_owned(),
        0.0..0.05 => "<0.1".to_owned(),
        0.05..100.0 => format!("{figure:.1}"),
        100.0..1e7 => grouped(&format!("{figure:.0}")),
        1e7..=f64::MAX => format!("{figure:.1e}"),
        _ => UNKNOWN.to_owned(),
    }
}

/// A share from 0 to 1: `88.1 %`.
pub(crate) fn share(share: f64) -> String {
    with_unit(share * 100.0, "%")
}

/// A measured time: `4.2 ms`, `2.5 s`.
pub(crate) fn millis(ms: f64) -> String {
    match ms {
        ..0.0 => format!("-{}", millis(-ms)),
        10.0..1000.0 => format!("{ms:.0} ms"),
        1000.0.. => with_unit(ms / 1000.0, "s"),
        _ => with_unit(ms, "ms"),
    }
}

/// Money: `1,234.50 EUR`. The decimals of an unknown currency are not guessed.
pub(crate) fn money(Amount { currency, minor_units, decimals }: &Amount) -> String {
    let Some(decimals) = decimals.map(usize::from) else {
        return format!("{} minor units of {currency}", grouped(&minor_units.to_string()));
    };
    let digits = format!("{minor_units:0>width$}", width = decimals + 1);
    let (whole, fraction) = digits.split_at(digits.len() - decimals);
    format!("{}{}{fraction} {currency}", grouped(whole), if decimals == 0 { "" } else { "." })
}

fn with_unit(figure: f64, unit: &str) -> String {
    known(figure.is_finite().then_some(figure), |figure| format!("{} {unit}", decimal(figure)))
}

fn scaled(number: u64, step: u128, units: [&str; 6]) -> String {
    let (mut tenths, mut unit) = (u128::from(number) * 10, "B");
    for larger in units {
        if tenths >= step * 10 {
            (tenths, unit) = (tenths / step, larger);
        }
    }
    match (tenths / 10, tenths % 10) {
        (whole @ ..10, tenth @ 1..) => format!("{whole}.{tenth} {unit}"),
        (whole, _) => format!("{whole} {unit}"),
    }
}

fn grouped(digits: &str) -> String {
    let groups: Vec<_> = digits.as_bytes().rchunks(3).rev().map(String::from_utf8_lossy).collect();
    groups.join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_and_times() {
        let ages = [0, 59_999, 17 * 60_000, 3_600_000, 172_799_999, 3 * 86_400_000, u64::MAX].map(age);
        assert_eq!(ages, ["0s", "59s", "17m", "1h", "47h", "3d", "213503982334d"]);
        let at = 1_795_500_428_009;
        assert_eq!([instant(at, at + 60_000), second(at, at)], ["06:07:08.009", "06:07:08"]);
        assert_eq!(instant(at, at + 18 * 3_600_000), "2026-11-24 06:07:08.009");
    }

    #[test]
    fn numbers_stay_short() {
        let numbers = [0, 99_999, 410_999, 1_299_999, u64::MAX].map(compact);
        assert_eq!(numbers, ["0", "99,999", "410 k", "1.2 M", "18 E"]);
        assert_eq!([0, 1536, 412 << 30, u64::MAX].map(size), ["0 B", "1.5 KiB", "412 GiB", "15 EiB"]);
        assert_eq!(
            [0.0, 0.001, 43.44, 1240.2, 1e300].map(decimal),
            ["0.0", "<0.1", "43.4", "1,240", "1.0e300"]
        );
        assert_eq!([0.0, 1e-6, 0.881, 1.0].map(share), ["0.0 %", "<0.1 %", "88.1 %", "100 %"]);
        assert_eq!([0.42, 45.2, 2500.0, -600.0].map(millis), ["0.4 ms", "45 ms", "2.5 s", "-600 ms"]);
        for figure in [f64::NAN, f64::INFINITY] {
            assert_eq!([decimal(figure), share(figure), millis(figure)], [UNKNOWN; 3]);
        }
    }

    #[test]
    fn money_is_exact() {
        let of = |minor_units, decimals| money(&Amount { currency: "ABC".to_owned(), minor_units, decimals });
        assert_eq!([of(5, Some(2)), of(123_450, Some(2))], ["0.05 ABC", "1,234.50 ABC"]);
        assert_eq!([of(840_000, Some(0)), of(1250, Some(3))], ["840,000 ABC", "1.250 ABC"]);
        assert_eq!(of(1250, None), "1,250 minor units of ABC");
        assert_eq!(of(u128::MAX, Some(2)), "3,402,823,669,209,384,634,633,746,074,317,682,114.55 ABC");
    }
}
