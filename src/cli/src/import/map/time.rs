//! Points in time as databases and spreadsheets write them.
//!
//! Contract: pure, and independent of this machine's zone. A text that has two readings is ambiguous.

use crate::import::fault::{Fault, ambiguous, bad};
use chrono::format::{Item, Parsed, StrftimeItems};
use chrono::{DateTime, NaiveDate, NaiveDateTime, NaiveTime};
use jiff::Timestamp;
use jiff::tz::{TimeZone, TimeZoneDatabase};

/// The start of 1980. An earlier time stands for "unknown", or has the wrong unit; its key would be dropped as too old.
const EARLIEST_MS: u64 = 315_532_800_000;
/// The number that spreadsheets give 1970-01-01.
const SPREADSHEET_EPOCH_DAYS: i64 = 25_569;
const DAY_MS: i64 = 86_400_000;

/// How times are written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TimeFormat {
    DayFirst,
    MonthFirst,
    UnixSeconds,
    UnixMilliseconds,
    /// Days since 1899-12-30, in local time.
    Spreadsheet,
    /// As for `strftime`.
    Pattern(String),
}

impl TimeFormat {
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let is_pattern = text.contains('%') && !StrftimeItems::new(text).any(|item| item == Item::Error);
        Ok(match text {
            "day-first" => Self::DayFirst,
            "month-first" => Self::MonthFirst,
            "unix" => Self::UnixSeconds,
            "unix-ms" => Self::UnixMilliseconds,
            "spreadsheet" => Self::Spreadsheet,
            _ if text.contains("%Z") => return Err("%Z is ambiguous: use %z, or --timezone".to_owned()),
            _ if is_pattern => Self::Pattern(text.to_owned()),
            _ => {
                let names = "day-first, month-first, unix, unix-ms, spreadsheet";
                return Err(format!("not {names}, or a pattern such as '%d.%m.%y %H:%M'"));
            }
        })
    }
}

/// Which reading a local time gets that a change of the clocks repeats or skips.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum ClockChange {
    Earlier,
    Later,
}

/// Parses the name of a time zone.
pub(crate) fn zone(name: &str) -> Result<TimeZone, String> {
    let found = TimeZoneDatabase::bundled().get(name).ok().filter(|zone| !zone.is_unknown());
    found.ok_or_else(|| "not a time zone, such as UTC or Europe/Berlin".to_owned())
}

/// Reads times.
#[derive(Clone, Debug, Default)]
pub(crate) struct Times {
    pub(crate) format: Option<TimeFormat>,
    pub(crate) zone: Option<TimeZone>,
    pub(crate) clock_change: Option<ClockChange>,
}

impl Times {
    /// Milliseconds since 1970.
    pub(crate) fn read(&self, text: &str) -> Result<u64, Fault> {
        let text = text.trim();
        let ms = match (&self.format, Decimal::parse(text)) {
            (Some(TimeFormat::Pattern(pattern)), _) => self.by_pattern(text, pattern)?,
            (_, Some(number)) => self.of_number(&number)?,
            (_, None) if has_exponent(text) => {
                return Err(ambiguous("was rounded, probably by a spreadsheet: export the file again"));
            }
            (_, None) => self.of_calendar(text)?,
        };
        u64::try_from(ms).ok().filter(|ms| *ms >= EARLIEST_MS).ok_or_else(|| bad("is before 1980"))
    }

    fn of_number(&self, number: &Decimal<'_>) -> Result<i64, Fault> {
        // These numbers of digits cover the years 2001 to 2286.
        let ms = match (&self.format, number.whole.len()) {
            (Some(TimeFormat::Spreadsheet), _) => {
                let ms = number.times(DAY_MS).map(|ms| ms - SPREADSHEET_EPOCH_DAYS * DAY_MS);
                // Spreadsheets round the fraction of a day, so a whole second is meant.
                let local = ms.and_then(|ms| DateTime::from_timestamp(ms.checked_add(500)? / 1000, 0));
                return self.of_local(local.ok_or_else(no_date)?.naive_utc(), None);
            }
            (Some(TimeFormat::UnixMilliseconds), _) => number.times(1),
            (Some(TimeFormat::UnixSeconds), _) | (_, 10) => number.times(1000),
            (_, 13) => number.times(1),
            (_, 16) => number.times(1).map(|us| us / 1000),
            (_, 19) => number.times(1).map(|ns| ns / 1_000_000),
            _ => {
                return Err(ambiguous(
                    "is a number of an unknown unit: give --time-format unix, unix-ms, spreadsheet, or a pattern \
                     such as '%Y%m%d'",
                ));
            }
        };
        ms.ok_or_else(no_date)
    }

    fn by_pattern(&self, text: &str, pattern: &str) -> Result<i64, Fault> {
        let unlike = |_| bad("does not fit --time-format");
        let mut parsed = Parsed::new();
        chrono::format::parse(&mut parsed, text, StrftimeItems::new(pattern)).map_err(unlike)?;
        if let Some(seconds) = parsed.timestamp() {
            return seconds.checked_mul(1000).ok_or_else(no_date);
        }
        let has_time = parsed.hour_mod_12().is_some();
        let time = if has_time { parsed.to_naive_time().map_err(unlike)? } else { NaiveTime::MIN };
        let local = parsed.to_naive_date().map_err(|_| no_date())?.and_time(time);
        parsed.offset().map_or_else(|| self.of_local(local, None), |seconds| Ok(at_offset(local, seconds)))
    }

    fn of_calendar(&self, text: &str) -> Result<i64, Fault> {
        let mut rest = Rest(text);
        let Some(numbers) = rest.date() else {
            return self.of_rfc_2822(text);
        };
        let date = self.date(numbers)?;
        let local = date.and_time(rest.time().ok_or_else(no_date)?);
        match rest.0.trim() {
            "" => self.of_local(local, None),
            name if name.bytes().all(|byte| byte.is_ascii_alphabetic()) && offset(name).is_none() => {
                self.of_local(local, Some(name))
            }
            zone => Ok(at_offset(local, offset(zone).ok_or_else(no_date)?)),
        }
    }

    /// The standard takes `CST` and its like for American zones, but the writer may have meant another.
    fn of_rfc_2822(&self, text: &str) -> Result<i64, Fault> {
        let other = |_| bad("is no date; --time-format takes a pattern for other forms");
        let (start, zone) = text.rsplit_once(' ').unwrap_or_default();
        if zone.bytes().all(|byte| byte.is_ascii_alphabetic()) && zone != "UT" && offset(zone).is_none() {
            let local = DateTime::parse_from_rfc2822(&format!("{start} +0000")).map_err(other)?.naive_utc();
            return self.of_local(local, Some(zone));
        }
        DateTime::parse_from_rfc2822(text).map(|it| it.timestamp_millis()).map_err(other)
    }

    fn date(&self, numbers: [&str; 3]) -> Result<NaiveDate, Fault> {
        let [first, second, third] = numbers;
        if first.len() == 4 {
            return date_of(first, second, third).ok_or_else(no_date);
        }
        if third.len() != 4 {
            return Err(ambiguous(
                "has no year of four digits: give --time-format, such as '%d.%m.%y %H:%M:%S'",
            ));
        }
        let (day_first, month_first) = both_orders(numbers);
        match self.format {
            Some(TimeFormat::DayFirst) => day_first.ok_or_else(no_date),
            Some(TimeFormat::MonthFirst) => month_first.ok_or_else(no_date),
            _ if day_first == month_first => day_first.ok_or_else(no_date),
            _ => Err(Fault::DateOrder(
                "may have the day or the month first: give --time-format day-first or month-first".to_owned(),
            )),
        }
    }

    /// A time in the stated zone. An abbreviation such as `CEST` must be that zone's.
    fn of_local(&self, local: NaiveDateTime, abbreviation: Option<&str>) -> Result<i64, Fault> {
        let what = if abbreviation.is_some() { "only the abbreviation of a" } else { "no" };
        let no_zone =
            || ambiguous(format!("has {what} time zone: give --timezone, such as UTC or Europe/Berlin"));
        let zone = self.zone.as_ref().ok_or_else(no_zone)?;
        let [earlier, later] = readings(zone, local).ok_or_else(no_date)?;
        let has_name =
            |time: Timestamp, name: &str| zone.to_offset_info(time).abbreviation().eq_ignore_ascii_case(name);
        let zone = zone.iana_name().unwrap_or_default();
        let time = match (abbreviation, self.clock_change) {
            (Some(name), _) => [earlier, later]
                .into_iter()
                .find(|time| has_name(*time, name))
                .ok_or_else(|| ambiguous(format!("is not a time of {zone}: check --timezone")))?,
            (None, Some(ClockChange::Earlier)) => earlier,
            (None, Some(ClockChange::Later)) => later,
            (None, None) if earlier == later => earlier,
            (None, None) => {
                let why = format!("is repeated or skipped when the clocks of {zone} change");
                return Err(ambiguous(format!("{why}: give --clock-change earlier or later")));
            }
        };
        Ok(time.as_millisecond())
    }
}

/// The earlier and the later reading of a local time. They differ where the clocks change.
fn readings(zone: &TimeZone, local: NaiveDateTime) -> Option<[Timestamp; 2]> {
    let local = TimeZone::UTC.to_datetime(Timestamp::from_millisecond(at_offset(local, 0)).ok()?);
    let time = zone.to_ambiguous_timestamp(local);
    Some([time.earlier().ok()?, time.later().ok()?])
}

/// The order of day and month, if this text is a date in only one.
pub(crate) fn order_of(text: &str) -> Option<TimeFormat> {
    match both_orders(Rest(text.trim()).date().filter(|[_, _, year]| year.len() == 4)?) {
        (Some(_), None) => Some(TimeFormat::DayFirst),
        (None, Some(_)) => Some(TimeFormat::MonthFirst),
        _ => None,
    }
}

/// Whether a text is a number such as `1.23457E+15`. Without point and sign it may be hex digits.
pub(super) fn has_exponent(text: &str) -> bool {
    text.split_once(['e', 'E']).is_some_and(|(mantissa, exponent)| {
        let digits = exponent.strip_prefix(['+', '-']).unwrap_or(exponent);
        let is_marked = |it: Decimal<'_>| !it.fraction.is_empty() || exponent.starts_with('+');
        is_digits(digits) && Decimal::parse(mantissa).is_some_and(is_marked)
    })
}

pub(super) fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn no_date() -> Fault {
    bad("is no date")
}

fn date_of(year: &str, month: &str, day: &str) -> Option<NaiveDate> {
    NaiveDate::from_ymd_opt(year.parse().ok()?, month.parse().ok()?, day.parse().ok()?)
}

fn both_orders([first, second, year]: [&str; 3]) -> (Option<NaiveDate>, Option<NaiveDate>) {
    (date_of(year, second, first), date_of(year, first, second))
}

fn at_offset(local: NaiveDateTime, seconds: i32) -> i64 {
    local.and_utc().timestamp_millis() - i64::from(seconds) * 1000
}

/// The seconds east of UTC in `Z`, `UTC`, `+01`, `+0100`, `GMT+01:00`, `+0100 CET` or `+01:00[Europe/Berlin]`.
fn offset(text: &str) -> Option<i32> {
    let (text, name) = text.split_once([' ', '[']).unwrap_or((text, ""));
    let text = ["Z", "z", "UTC", "GMT"].iter().find_map(|it| text.strip_prefix(it)).unwrap_or(text);
    let Some(digits) = text.strip_prefix(['+', '-', '\u{2212}']) else {
        return (text.is_empty() && ["", "UTC]"].contains(&name)).then_some(0);
    };
    let (hours, minutes) = match digits.split_once(':') {
        Some(parts) => parts,
        None if digits.len() == 4 => digits.split_at_checked(2)?,
        None => (digits, "0"),
    };
    let below = |text: &str, limit| text.parse::<i32>().ok().filter(|it| is_digits(text) && *it < limit);
    let seconds = below(hours, 19)? * 3600 + below(minutes, 60)? * 60;
    Some(if text.starts_with('+') { seconds } else { -seconds })
}

/// A number with a point or a comma.
struct Decimal<'a> {
    whole: &'a str,
    fraction: &'a str,
}

impl<'a> Decimal<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let (whole, fraction) = text.split_once(['.', ',']).unwrap_or((text, ""));
        (is_digits(whole) && (fraction.is_empty() || is_digits(fraction))).then_some(Self { whole, fraction })
    }

    /// The product, rounded down.
    fn times(&self, factor: i64) -> Option<i64> {
        let of_fraction = |sum, digit: u8| (sum + i64::from(digit - b'0') * factor) / 10;
        self.whole
            .parse::<i64>()
            .ok()?
            .checked_mul(factor)?
            .checked_add(self.fraction.bytes().rfold(0, of_fraction))
    }
}

/// What is left of a text.
struct Rest<'a>(&'a str);

impl<'a> Rest<'a> {
    fn digits(&mut self) -> Option<&'a str> {
        let (digits, rest) = self.0.split_at(self.0.bytes().take_while(u8::is_ascii_digit).count());
        self.0 = rest;
        Some(digits).filter(|it| !it.is_empty())
    }

    fn digits_after(&mut self, signs: &[char]) -> Option<&'a str> {
        self.0 = self.0.strip_prefix(signs).filter(|it| it.starts_with(|c: char| c.is_ascii_digit()))?;
        self.digits()
    }

    fn date(&mut self) -> Option<[&'a str; 3]> {
        let signs = ['-', '/', '.'];
        Some([self.digits()?, self.digits_after(&signs)?, self.digits_after(&signs)?])
    }

    /// The time of day after a date; midnight if nothing follows.
    fn time(&mut self) -> Option<NaiveTime> {
        if self.0.is_empty() {
            return Some(NaiveTime::MIN);
        }
        self.0 = self.0.trim_start_matches(['T', 't', ' ', ',']);
        let (mut hour, minute): (u32, u32) =
            (self.digits()?.parse().ok()?, self.digits_after(&[':'])?.parse().ok()?);
        let (second, fraction) = match self.digits_after(&[':']) {
            Some(second) => (second, self.digits_after(&['.', ',']).unwrap_or_default()),
            None => ("0", ""),
        };
        let half = self.0.trim_start().split_at_checked(2);
        let is_half = |name: &str| half.is_some_and(|(it, _)| it.eq_ignore_ascii_case(name));
        if let Some((_, rest)) = half.filter(|_| is_half("am") || is_half("pm")) {
            hour = (1..=12).contains(&hour).then_some(hour % 12)? + if is_half("pm") { 12 } else { 0 };
            self.0 = rest;
        }
        let ms =
            u32::try_from(Decimal { whole: second, fraction }.times(1000)?).ok().filter(|ms| *ms < 61_000)?;
        // A leap second counts as the last moment of its minute.
        let ms = ms.min(59_999);
        NaiveTime::from_hms_milli_opt(hour, minute, ms / 1000, ms % 1000)
    }
}
