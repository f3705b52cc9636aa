//! The numbered lines of a text, in bounded memory. A line ends with LF, CRLF or CR.

use std::io::{self, BufRead};

/// The size limit of a row.
pub(super) const ROW_BYTES_MAX: usize = 2 << 20;
/// The fault of a row beyond that limit.
pub(super) const TOO_LONG: &str = "the line is longer than 2 MiB";
/// The byte order mark in UTF-8.
pub(crate) const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// What becomes of a line beyond the limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LongLines {
    /// It is an error of the file, as soon as the limit is reached.
    Refused,
    /// It is read to its end and dropped, unless it is the first.
    Skipped,
}

/// A pass over the lines.
pub(super) struct Lines {
    text: Box<dyn BufRead>,
    number: u64,
    long_lines: LongLines,
    lacked_end: bool,
}

/// A line that was read.
pub(super) struct Line {
    pub(super) number: u64,
    /// Whether it was within the limit; otherwise none of it was kept.
    pub(super) is_whole: bool,
    /// Whether a line beyond the limit has an odd number of quotes.
    pub(super) has_odd_quotes: bool,
}

impl Lines {
    pub(super) fn new(text: Box<dyn BufRead>, long_lines: LongLines) -> Self {
        Self { text, number: 0, long_lines, lacked_end: false }
    }

    /// Whether the latest line had no end of its own.
    pub(super) fn lacked_end(&self) -> bool {
        self.lacked_end
    }

    /// Appends the next line with its end to `row`. The last line gets an end if it has none.
    pub(super) fn append_to(&mut self, row: &mut Vec<u8>) -> io::Result<Option<Line>> {
        let (start, mut line) =
            (row.len(), Line { number: self.number + 1, is_whole: true, has_odd_quotes: false });
        let end = loop {
            let buffer = self.text.fill_buf()?;
            if buffer.is_empty() {
                break None;
            }
            let at = buffer.iter().position(|byte| matches!(byte, b'\n' | b'\r'));
            row.extend_from_slice(&buffer[..at.unwrap_or(buffer.len())]);
            let (end, used) = (at.map(|at| buffer[at]), at.map_or(buffer.len(), |at| at + 1));
            self.text.consume(used);
            if row.len() - start > ROW_BYTES_MAX
                && (self.long_lines == LongLines::Refused || self.number == 0)
            {
                return Err(too_long(line.number));
            }
            if row.len() > ROW_BYTES_MAX || !line.is_whole {
                line.is_whole = false;
                line.has_odd_quotes ^= row.drain(start..).filter(|byte| *byte == b'"').count() % 2 == 1;
            }
            if end.is_some() {
                break end;
            }
        };
        if end.is_none() && row.len() == start && line.is_whole {
            return Ok(None);
        }
        // Files that were joined have a mark in the middle.
        while start == 0 && row.starts_with(BYTE_ORDER_MARK) {
            row.drain(..BYTE_ORDER_MARK.len());
        }
        self.lacked_end = end.is_none();
        row.push(end.unwrap_or(b'\n'));
        if end == Some(b'\r') && self.text.fill_buf()?.first() == Some(&b'\n') {
            self.text.consume(1);
            row.push(b'\n');
        }
        self.number += 1;
        Ok(Some(line))
    }
}

/// The error of a line beyond the limit.
pub(super) fn too_long(line: u64) -> io::Error {
    let hint = if line == 1 { "JSON needs one object on each line" } else { "--skip-bad-rows leaves it out" };
    io::Error::other(format!("line {line}: {TOO_LONG}; {hint}"))
}

/// A row without the end of its last line.
pub(super) fn without_end(row: &[u8]) -> &[u8] {
    let row = row.strip_suffix(b"\n").unwrap_or(row);
    row.strip_suffix(b"\r").unwrap_or(row)
}
