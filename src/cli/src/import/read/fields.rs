//! Splits the rows of a table into fields: CSV with any separator, or the text format of PostgreSQL.
//!
//! Contract: strict about quotes. A quote that is out of place in a row of several lines may have swallowed other rows,
//! so it is an error of the file, not of the row.

use super::lines::{Lines, TOO_LONG, without_end};
use crate::import::fault::{Fault, ambiguous, bad};
use anyhow::bail;
use csv_core::{ReadRecordResult, ReaderBuilder};
use std::borrow::Cow;

/// How the fields of a row are written.
#[derive(Clone, Copy, Debug)]
pub(super) struct Dialect {
    pub(super) separator: u8,
    /// Backslash escapes instead of quotes.
    pub(super) is_postgres: bool,
    /// Whether spaces around fields mean nothing.
    pub(super) is_trimmed: bool,
}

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
}

/// A pass over the rows of a table.
pub(super) struct Splitter {
    lines: Lines,
    dialect: Dialect,
    parser: csv_core::Reader,
    /// The fields of the latest row, where each ends, and whether it was quoted.
    bytes: Vec<u8>,
    ends: Vec<usize>,
    quoted: Vec<bool>,
}

impl Splitter {
    pub(super) fn new(lines: Lines, dialect: Dialect) -> Self {
        let parser = ReaderBuilder::new().delimiter(dialect.separator).quoting(!dialect.is_postgres).build();
        Self { lines, dialect, parser, bytes: Vec::new(), ends: Vec::new(), quoted: Vec::new() }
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
        self.quoted.clear();
        let first = loop {
            let Some(line) = self.lines.append_to(&mut text)? else { return Ok(None) };
            if !line.is_whole || !without_end(&text).is_empty() {
                break line;
            }
            text.clear();
        };
        let line = first.number;
        if !first.is_whole {
            if first.has_odd_quotes && !self.dialect.is_postgres {
                bail!("line {line}: {TOO_LONG}, and leaves a quote open");
            }
            return Ok(Some(Split { line, text: Vec::new(), fault: Some(bad(TOO_LONG)) }));
        }
        self.parser.reset();
        let (mut start, mut filled, mut last) = (0, (0, 0), line);
        while !self.parse(&self.prepared(&text[start..], start > 0), &mut filled) {
            start = text.len();
            match self.lines.append_to(&mut text)? {
                Some(next) if next.is_whole => last = next.number,
                Some(_) => bail!("line {line}: a quote is not closed within 2 MiB"),
                None => bail!("line {line}: a quote is not closed before the end of the file"),
            }
        }
        let fault = self.find_quotes(without_end(&self.prepared(&text, false)), filled.1).err();
        if last > line && matches!(fault, Some(Fault::Bad(_))) {
            bail!("line {line}: a quote is not closed, and takes in the lines up to {last}");
        }
        Ok(Some(Split { line, text, fault }))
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
        if !self.dialect.is_trimmed || self.dialect.is_postgres {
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
            let is_quoted = !self.dialect.is_postgres && rest.starts_with(b"\"");
            let mut length = field.len();
            if is_quoted {
                length += 2 + field.iter().filter(|byte| **byte == b'"').count();
                let is_closed = rest.get(length - 1) == Some(&b'"');
                if !is_closed || rest.get(length).is_some_and(|next| *next != self.dialect.separator) {
                    return Err(bad(format!("column {number} has text after its closing quote")));
                }
            } else if !self.dialect.is_postgres && field.trim_ascii_start().starts_with(b"\"") {
                return Err(ambiguous(format!(
                    "column {number} has a space before its quote: --trim ignores it"
                )));
            }
            self.quoted.push(is_quoted);
            (rest, start) = (rest.get(length + 1..).unwrap_or_default(), end);
        }
        Ok(())
    }
}

/// Undoes the backslash escapes of PostgreSQL's text format.
pub(super) fn unescaped(mut field: &[u8]) -> Result<Vec<u8>, &'static str> {
    let mut bytes = Vec::with_capacity(field.len());
    let number = |digits: &[u8], radix: u32, most: usize| {
        let digits = digits.iter().take(most).map_while(|digit| char::from(*digit).to_digit(radix));
        digits.fold((0u32, 0), |(value, length), digit| (value * radix + digit, length + 1))
    };
    while let Some(at) = field.iter().position(|byte| *byte == b'\\') {
        bytes.extend_from_slice(&field[..at]);
        let escape = &field[at + 1..];
        let (value, length) = match escape {
            [] => return Err("ends with a backslash"),
            [b'0'..=b'7', ..] => number(escape, 8, 3),
            [b'x', digit, ..] if digit.is_ascii_hexdigit() => {
                let (value, length) = number(&escape[1..], 16, 2);
                (value, length + 1)
            }
            [letter, ..] => {
                let control = b"btnvfr".iter().zip(8..).find(|(it, _)| *it == letter);
                (control.map_or(u32::from(*letter), |(_, value)| value), 1)
            }
        };
        bytes.push(value.to_le_bytes()[0]);
        field = &escape[length..];
    }
    bytes.extend_from_slice(field);
    Ok(bytes)
}
