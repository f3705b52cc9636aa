//! Durations and sizes with units: `30s`, `1GiB`.
//!
//! Contract: nothing is guessed or rounded. The usual libraries read `1M` as a month, and compute sizes in floating point.

const DURATIONS: [(&str, u64); 6] =
    [("ms", 1), ("s", 1000), ("m", 60_000), ("min", 60_000), ("h", 3_600_000), ("d", 86_400_000)];
/// `M` and `G` alone are missing on purpose: programs disagree on whether they are decimal.
const SIZES: [(&str, u64); 13] = [
    ("B", 1),
    ("kB", 1000),
    ("MB", 1_000_000),
    ("GB", 1_000_000_000),
    ("TB", 1_000_000_000_000),
    ("KiB", 1 << 10),
    ("MiB", 1 << 20),
    ("GiB", 1 << 30),
    ("TiB", 1 << 40),
    ("Ki", 1 << 10),
    ("Mi", 1 << 20),
    ("Gi", 1 << 30),
    ("Ti", 1 << 40),
];

/// What a field measures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Quantity {
    /// Milliseconds.
    Duration,
    /// Bytes.
    Size,
}

impl Quantity {
    /// The quantity of the field with this path, if it has one.
    pub(crate) fn of(path: &str) -> Option<Self> {
        let name = path.rsplit('.').next()?;
        if name.ends_with("_ms") {
            return Some(Self::Duration);
        }
        name.split('_').any(|word| word == "bytes").then_some(Self::Size)
    }

    /// The valid forms, for errors.
    pub(crate) fn expected(self) -> &'static str {
        match self {
            Self::Duration => {
                "a whole number of milliseconds, or a duration such as 500ms, 30s, 2m, 1.5h or 7d"
            }
            Self::Size => "a whole number of bytes, or a size such as 64KiB, 256MiB, 1.5GiB or 10GB",
        }
    }

    /// The number that the text stands for; `None` unless it is whole and fits.
    pub(crate) fn parse(self, text: &str) -> Option<i64> {
        let text = text.trim();
        if let Ok(number) = text.parse() {
            return Some(number);
        }
        let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit() && c != '.')?);
        let unit = unit.trim_start();
        let (_, factor) = match self {
            // `M` might mean months.
            Self::Duration => DURATIONS.iter().find(|(name, _)| *name == unit)?,
            Self::Size => SIZES.iter().find(|(name, _)| name.eq_ignore_ascii_case(unit))?,
        };
        let (whole, fraction) = number.split_once('.').unwrap_or((number, "0"));
        if whole.is_empty() || fraction.is_empty() {
            return None;
        }
        let scale = 10u128.checked_pow(u32::try_from(fraction.len()).ok()?)?;
        let scaled = format!("{whole}{fraction}").parse::<u128>().ok()?.checked_mul(u128::from(*factor))?;
        scaled.is_multiple_of(scale).then(|| i64::try_from(scaled / scale).ok())?
    }
}

#[cfg(test)]
mod tests {
    use super::Quantity::{Duration, Size};

    #[test]
    fn units_are_exact() {
        for (text, ms) in
            [("30s", 30_000), ("250", 250), (" 5 min ", 300_000), ("1.5h", 5_400_000), ("0.001s", 1)]
        {
            assert_eq!(Duration.parse(text), Some(ms), "{text}");
        }
        for (text, bytes) in
            [("1GiB", 1 << 30), ("64 mib", 64 << 20), ("1.5Ki", 1536), ("2MB", 2_000_000), ("0B", 0)]
        {
            assert_eq!(Size.parse(text), Some(bytes), "{text}");
        }
    }

    #[test]
    fn nothing_is_guessed_or_rounded() {
        for text in
            ["", "s", "1.5", "0.5ms", "1M", "1h30m", "-1s", "1e3s", "1.s", ".5s", "1.2.3s", "1GiB", "1é"]
        {
            assert_eq!(Duration.parse(text), None, "{text}");
        }
        for text in ["1G", "0.1KiB", "30s", "8388608TiB", &format!("{}B", "9".repeat(50))] {
            assert_eq!(Size.parse(text), None, "{text}");
        }
    }
}
