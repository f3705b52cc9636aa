//! Records as CSV, for people.
//!
//! Contract: a cell that a spreadsheet would take for a formula, a date, a truth value or a number with another spelling
//! gets an apostrophe before it. So does one that begins with an apostrophe.

use crate::import::exported::as_text;
use crate::render::utc;
use hapax_core::portable::PortableState;
use hapax_core::{Address, Portable};
use hapax_server::text::values;
use std::io::{self, IsTerminal as _, Stdout, Write as _};

const TITLES: &str = "tenant,operation,key,state,outcome,since,expires_at,forgotten_at,revision,current_revision,\
                      label,value,status,content_type,result,key_encoding,result_encoding\r\n";
/// The digits that a spreadsheet shows of a number before it rounds.
const DIGITS_MAX: usize = 11;
/// The letters in numbers and times.
const MARKS: [&str; 4] = ["e", "t", "am", "pm"];
/// The months in English, and where German differs.
const MONTHS: &str = "january february march april may june july august september october november december \
                      januar februar märz mrz mai juni juli oktober dezember";

/// Writes the header. Without a byte order mark, Excel does not read UTF-8.
pub(super) fn begin(out: &mut Stdout) -> io::Result<()> {
    let mark = if out.is_terminal() { "" } else { "\u{feff}" };
    write!(out, "{mark}{TITLES}")
}

/// The rows of these records.
pub(super) fn lines(records: &[(Address, Portable)]) -> anyhow::Result<String> {
    rows(records.iter().map(|(address, record)| cells(address, record)))
}

/// The same for any cells.
pub(crate) fn rows<const N: usize>(
    rows: impl Iterator<Item = [Option<String>; N]>,
) -> anyhow::Result<String> {
    let mut builder = csv::WriterBuilder::new();
    // All in quotes: a spreadsheet that also splits at semicolons must not find a formula after one.
    let mut writer = builder
        .quote_style(csv::QuoteStyle::Always)
        .terminator(csv::Terminator::CRLF)
        .from_writer(Vec::new());
    for cells in rows {
        writer.write_record(cells.map(|cell| kept_as_text(cell.unwrap_or_default())))?;
    }
    Ok(String::from_utf8(writer.into_inner()?)?)
}

fn cells(address: &Address, record: &Portable) -> [Option<String>; 17] {
    let (outcome, class, expires_at, forgotten_at) = match &record.state {
        PortableState::Completed(it) => {
            (Some(&it.outcome), Some(it.outcome.class), it.expires_at, it.forgotten_at)
        }
        PortableState::Spent(it) => (None, it.class, None, it.forgotten_at),
        PortableState::InDoubt(_) | PortableState::Flow(_) => (None, None, None, None),
        PortableState::Open(it) => (None, None, None, Some(it.until)),
    };
    let (key, is_key_base64) = as_text(address.key());
    let (result, is_result_base64) =
        outcome.and_then(|it| it.result.kept()).map(|it| as_text(it.as_slice())).unzip();
    let encoding = |is_base64: bool| is_base64.then(|| "base64".to_owned());
    [
        Some(address.tenant().to_owned()),
        Some(address.operation().to_owned()),
        Some(key),
        Some(record.state.kind().name().to_owned()),
        class.map(|it| it.name().to_owned()),
        Some(utc(record.state.since().0)),
        expires_at.map(|it| utc(it.0)),
        forgotten_at.map(|it| utc(it.0)),
        record.revisions.map(|it| it.last.to_string()),
        record.revisions.and_then(|it| it.current).map(|it| it.to_string()),
        record.label.as_ref().map(ToString::to_string),
        record.value.as_ref().map(values::show_money),
        outcome.and_then(|it| it.metadata.status).map(|it| it.to_string()),
        outcome.and_then(|it| it.metadata.content_type.clone()),
        result,
        encoding(is_key_base64),
        is_result_base64.and_then(encoding),
    ]
}

fn kept_as_text(cell: String) -> String {
    let is_formula =
        cell.starts_with(['\t', '\r', '\n']) || cell.trim_start().starts_with(['=', '+', '-', '@']);
    let is_constant = ["true", "false", "#n/a"].iter().any(|it| cell.trim().eq_ignore_ascii_case(it));
    let would_change = is_formula || is_constant || cell.starts_with('\'') || is_figure(&cell);
    if would_change { format!("'{cell}") } else { cell }
}

/// Whether a text may be read as a number, a date or a time, and then be shown in another way.
fn is_figure(cell: &str) -> bool {
    if cell.bytes().all(|byte| byte.is_ascii_digit()) {
        return cell.len() > DIGITS_MAX || cell.len() > 1 && cell.starts_with('0');
    }
    let is_known = |word: &str| {
        let word = word.to_lowercase();
        MARKS.contains(&&*word) || word.len() >= 3 && MONTHS.split(' ').any(|month| month.starts_with(&word))
    };
    cell.contains(|c: char| c.is_numeric())
        && cell.chars().all(|c| c.is_alphanumeric() || c.is_whitespace() || "+-.,:/%()'$€£¥".contains(c))
        && cell.split(|c: char| !c.is_alphabetic()).filter(|word| !word.is_empty()).all(is_known)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formulas_and_long_numbers_stay_text() {
        for cell in ["=1+1", "+1", "-1", "@SUM(A1)", "\t=1", "\r=1", " =1", "007", "123456789012345678"] {
            assert_eq!(kept_as_text(cell.to_owned()), format!("'{cell}"));
        }
        for cell in ["", "0", "201", "a=1", "order-12", "1.50EUR", "may", "[1]", "2026-03-04T10:00:00.000Z"] {
            assert_eq!(kept_as_text(cell.to_owned()), cell);
        }
    }
}
