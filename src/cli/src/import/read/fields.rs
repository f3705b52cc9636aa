//! Splits the rows of a table into fields: CSV with any separator, or another [`Style`].
//!
//! Contract: strict about quotes. A quote that is out of place in a row of several lines may have swallowed other rows,
//! so it is an error of the file, not of the row. The reader of `csv` takes such a row, and cannot tell `""` from a null.

use super::dialect::{Dialect, Style};
use super::lines::{Lines, TOO_LONG, without_end};
use super::scan::Scan;
use crate::import::fault::{Fault, ambiguous, bad};
use anyhow::bail;
use csv_core::{ReadRecordResult, ReaderBuilder};
use std::borrow::Cow;

/// What to do with a file whose quotes are not those of CSV.
pub(super) const NOT_CSV: &str = "; give --format plain if the dump has no quoting, or --format mysql-quoted if it escapes quotes with a backslash";

/// A field of a row.
#[derive(Clone, Copy)]
pub(super) struct Field<'a> {
    /// Without its quotes, but with its backslash escapes.
    pub(super) bytes: &'a [u8],
    pub(super) is_quoted: bool,
}

/// A row whose fields were read.
pub(super) struct Split {
    pub(super) line: u64,
    /// As it is in the file; empty if it is too long.
    pub(super) text: Vec<u8>,
    pub(super) fault: Option<Fault>,
    pub(super) follows_empty_line: bool,
}

/// A pass over the rows of a table.
pub(super) struct Splitter {
    lines: Lines,
    dialect: Dialect,
    parser: csv_core::Reader,
    /// Whether the first row of a file that is not CSV ended with CRLF.
    has_crlf: Option<bool>,
    /// The fields of the latest row, where each ends, and whether it was quoted.
    bytes: Vec<u8>,
    ends: Vec<usize>,
    quoted: Vec<bool>,
}

impl Splitter {
    pub(super) fn new(lines: Lines, dialect: Dialect) -> Self {
        let parser = ReaderBuilder::new().delimiter(dialect.separator).build();
        Self {
            lines,
            dialect,
            parser,
            has_crlf: None,
            bytes: Vec::new(),
            ends: Vec::new(),
            quoted: Vec::new(),
        }
    }

    /// The number of fields in the latest row.
    pub(super) fn width(&self) -> usize {
        self.quoted.len()
    }

    pub(super) fn field(&self, at: usize) -> Field<'_> {
        let start = at.checked_sub(1).map_or(0, |before| self.ends[before]);
        Field { bytes: &self.bytes[start..self.ends[at]], is_quoted: self.quoted[at] }
    }

    pub(super) fn fields(&self) -> impl Iterator<Item = Field<'_>> {
        (0..self.width()).map(|at| self.field(at))
    }

    /// Reads the next row that is not an empty line.
    pub(super) fn next(&mut self) -> anyhow::Result<Option<Split>> {
        let mut text = Vec::new();
        let mut follows_empty_line = false;
        self.quoted.clear();
        let first = loop {
            let Some(line) = self.lines.append_to(&mut text)? else { return Ok(None) };
            let starts_value = text == b"\r" && self.keeps_returns();
            if !line.is_whole || starts_value || !without_end(&text).is_empty() {
                break line;
            }
            follows_empty_line = true;
            text.clear();
        };

        let line = first.number;
        if !first.is_whole {
            let may_span = match self.dialect.style {
                Style::Csv => first.has_odd_quotes,
                Style::Mysql | Style::MysqlQuoted => true,
                Style::Plain | Style::Postgres | Style::Redis => false,
            };
            if may_span {
                bail!("line {line}: {TOO_LONG}, and its row may go on in the next one");
            }
            return Ok(Some(Split {
                line,
                text: Vec::new(),
                fault: Some(bad(TOO_LONG)),
                follows_empty_line,
            }));
        }

        let fault = match self.dialect.style {
            Style::Csv => self.split_csv(line, &mut text)?,
            _ => self.split_dump(line, &mut text)?,
        };
        Ok(Some(Split { line, text, fault, follows_empty_line }))
    }

    /// Whether the latest row has a line end in the file.
    pub(super) fn has_line_end(&self) -> bool {
        !self.lines.lacked_end()
    }

    /// Whether the writer leaves a carriage return in a value as it is.
    fn keeps_returns(&self) -> bool {
        matches!(self.dialect.style, Style::Plain | Style::Mysql | Style::MysqlQuoted)
    }

    /// Splits the row of CSV that begins with `text`, and appends its further lines.
    fn split_csv(&mut self, line: u64, text: &mut Vec<u8>) -> anyhow::Result<Option<Fault>> {
        self.parser.reset();
        let (mut start, mut filled, mut last) = (0, (0, 0), line);
        while !self.parse(&self.prepared(&text[start..], start > 0), &mut filled) {
            start = text.len();
            match self.lines.append_to(text)? {
                Some(next) if next.is_whole => last = next.number,
                Some(_) => bail!("line {line}: a quote is not closed within 2 MiB{NOT_CSV}"),
                None => bail!("line {line}: a quote is not closed before the end of the file{NOT_CSV}"),
            }
        }

        let fault = self.find_quotes(without_end(&self.prepared(text, false)), filled.1).err();
        if last > line && matches!(fault, Some(Fault::Bad(_))) {
            bail!("line {line}: a quote is not closed, and takes in the lines up to {last}{NOT_CSV}");
        }
        Ok(fault)
    }

    /// The same for the other styles. Where a carriage return may be a value's, the first row shows how lines end.
    fn split_dump(&mut self, line: u64, text: &mut Vec<u8>) -> anyhow::Result<Option<Fault>> {
        let mut scan = Scan::new(self.dialect, self.has_crlf != Some(false));
        while !scan.take(text) {
            match self.lines.append_to(text)? {
                Some(next) if next.is_whole => {}
                Some(_) => bail!("line {line}: the row does not end within 2 MiB: check --format"),
                None => bail!("line {line}: the row does not end before the file does: check --format"),
            }
        }

        let has_crlf = *self.has_crlf.get_or_insert(scan.has_crlf);
        if has_crlf && !scan.has_crlf && self.keeps_returns() && self.has_line_end() {
            bail!(
                "line {line} ends with LF, but the first one with CRLF: a value has a line break; dump it as CSV"
            );
        }
        self.bytes = scan.bytes;
        self.ends = scan.ends;
        self.quoted = scan.quoted;
        Ok(scan.fault)
    }

    /// Passes a line to the parser. Returns whether it ends the row.
    fn parse(&mut self, line: &[u8], (bytes, ends): &mut (usize, usize)) -> bool {
        self.bytes.resize(self.bytes.len().max(*bytes + line.len() + 1), 0);
        self.ends.resize(self.ends.len().max(*ends + line.len() + 1), 0);
        let (result, _, more_bytes, more_ends) =
            self.parser.read_record(line, &mut self.bytes[*bytes..], &mut self.ends[*ends..]);
        (*bytes, *ends) = (*bytes + more_bytes, *ends + more_ends);
        result == ReadRecordResult::Record
    }

    /// The text without the spaces between quotes and separators, if those mean nothing.
    fn prepared<'a>(&self, text: &'a [u8], mut is_in_quotes: bool) -> Cow<'a, [u8]> {
        if !self.dialect.is_trimmed {
            return text.into();
        }
        let is_border =
            |it: Option<&u8>| it.is_none_or(|it| [self.dialect.separator, b'\n', b'\r'].contains(it));
        let (mut kept, mut rest) = (Vec::with_capacity(text.len()), text);
        while let Some(&byte) = rest.first() {
            is_in_quotes ^= byte == b'"';
            let length = rest.iter().take_while(|it| **it == b' ').count().max(1);
            let (before, after) = (kept.last(), rest.get(length));
            let is_padding =
                is_border(before) && after == Some(&b'"') || before == Some(&b'"') && is_border(after);
            if byte != b' ' || is_in_quotes || !is_padding {
                kept.extend_from_slice(&rest[..length]);
            }
            rest = &rest[length..];
        }
        kept.into()
    }

    /// Notes which fields are quoted, and refuses the quotes that the parser tolerates.
    fn find_quotes(&mut self, text: &[u8], width: usize) -> Result<(), Fault> {
        let (mut rest, mut start) = (text, 0);
        for (number, &end) in (1..).zip(&self.ends[..width]) {
            let field = &self.bytes[start..end];
            let is_quoted = rest.starts_with(b"\"");
            let mut length = field.len();
            if is_quoted {
                length += 2 + field.iter().filter(|byte| **byte == b'"').count();
                let is_closed = rest.get(length - 1) == Some(&b'"');
                if !is_closed || rest.get(length).is_some_and(|next| *next != self.dialect.separator) {
                    return Err(bad(format!("column {number} has text after its closing quote{NOT_CSV}")));
                }
            } else if field.trim_ascii_start().starts_with(b"\"") {
                return Err(ambiguous(format!(
                    "column {number} has a space before its quote: --trim ignores it{NOT_CSV}"
                )));
            }
            self.quoted.push(is_quoted);
            (rest, start) = (rest.get(length + 1..).unwrap_or_default(), end);
        }
        Ok(())
    }
}
