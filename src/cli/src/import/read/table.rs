//! The rows of a table below its header, as cells of the needed columns.

use super::dialect::{Style, has_hex_escape};
use super::fields::{Field, Splitter};
use super::header::{Header, loose};
use super::lines::without_end;
use super::rivals::{BACKSLASHES, TableRivals};
use super::{Cell, Cells, Column, FileOptions, Kind, Row, json};
use crate::import::fault::{Fault, ambiguous, bad};
use anyhow::bail;

/// A pass over a table.
pub(super) struct Table<'a> {
    pub(super) splitter: Splitter,
    pub(super) header: &'a Header,
    pub(super) options: &'a FileOptions,
    pub(super) columns: &'a [Column],
    /// The rows since the header, or since the last footer.
    pub(super) rows: u64,
    pub(super) rivals: Option<TableRivals<'a>>,
}

impl Table<'_> {
    pub(super) fn next(&mut self, seen: &mut [bool]) -> anyhow::Result<Option<Row>> {
        while let Some(row) = self.splitter.next()? {
            let line = row.line;
            if self.header.line.is_some_and(|header| line <= header) {
                continue;
            }
            let is_plain = self.header.dialect.style == Style::Plain;
            if row.follows_empty_line && is_plain && self.header.names.len() > 1 {
                bail!(
                    "line {line} follows an empty line, so a value has a line break: dump the table as CSV"
                );
            }
            if row.fault.is_none() && self.is_no_row(line, without_end(&row.text))? {
                continue;
            }

            self.rows += 1;
            if let Some(rivals) = &mut self.rivals {
                rivals.add(&row, &self.splitter)?;
            }
            return Ok(Some(Row {
                line,
                text: row.text,
                cells: row.fault.map_or_else(|| self.cells(seen), Err),
            }));
        }
        self.rivals.as_mut().map_or(Ok(()), TableRivals::finish).map(|()| None)
    }

    /// Whether a line is empty, the header again, or what psql writes around rows.
    fn is_no_row(&mut self, line: u64, text: &[u8]) -> anyhow::Result<bool> {
        if let Some(stated) = footer(text) {
            let rows = std::mem::take(&mut self.rows);
            // In a table of one column, NULL is an empty line.
            if stated != rows && self.header.names.len() > 1 {
                bail!(
                    "line {line}: the footer counts {stated} rows, but {rows} stand above it; line breaks in values need the quotes of CSV"
                );
            }
            return Ok(true);
        }
        let is_rule = text.starts_with(b"--") && text.iter().all(|byte| b"-+".contains(byte));
        let is_frame =
            matches!(text, [b'+' | b'|', b'-', b'-', ..]) && text.iter().all(|byte| b"-+|".contains(byte));
        if is_rule || is_frame {
            bail!(
                "line {line}: this is psql's table for people, or another client's, which changes values: dump it as CSV"
            );
        }
        let (names, fields) = (&self.header.names, || self.splitter.fields().map(|it| it.bytes.trim_ascii()));
        let is_header = names.len() > 1 && fields().eq(names.iter().map(|name| name.as_bytes().trim_ascii()));
        if !is_header && self.names_the_columns() {
            bail!(
                "line {line}: this is another header, whose columns may be in another order: import each part by itself"
            );
        }
        Ok(is_header || text == b"\\." || fields().all(<[u8]>::is_empty))
    }

    /// Whether the row has the names of all needed columns, and of at least two, in any order and case.
    fn names_the_columns(&self) -> bool {
        let Header { names, positions, .. } = self.header;
        let has = |name: &str| {
            let name = name.trim();
            let may_be = |it: &Field<'_>| it.bytes.trim_ascii().len() == name.len();
            self.splitter
                .fields()
                .filter(may_be)
                .any(|it| loose(&String::from_utf8_lossy(it.bytes)) == loose(name))
        };
        positions.iter().all(|at| has(&names[*at]))
            && names.iter().filter(|name| !name.trim().is_empty() && has(name)).count() > 1
    }

    /// Notes in `seen` which columns the row has.
    fn cells(&self, seen: &mut [bool]) -> Result<Cells, Fault> {
        let (width, named) = (self.splitter.width(), self.header.named_width());
        if width < named || width > self.header.names.len() {
            return Err(bad(format!(
                "the row has {width} fields, but the table has {named} columns; a separator or a line break in a value \
                 needs the quotes of CSV"
            )));
        }
        let cell = |((column, at), seen): ((&Column, &usize), &mut bool)| {
            let field = self.splitter.field(*at);
            let pointer = json::first_step(&column.name).filter(|(_, rest)| {
                !rest.is_empty() && loose(&self.header.names[*at]) != loose(&column.name)
            });
            *seen |= pointer.is_none();
            let cell = self.cell(column, field).and_then(|cell| match (cell, pointer) {
                (Some(cell), Some((_, rest))) => {
                    let raw = json::within(&cell.text, rest).map_err(bad)?;
                    *seen |= raw.is_some();
                    raw.map_or(Ok(None), |raw| json::cell(&raw, column, self.options).map_err(bad))
                }
                (cell, _) => Ok(cell),
            });
            cell.map_err(|it| it.of(&column.name, &String::from_utf8_lossy(field.bytes)))
        };
        self.columns.iter().zip(&self.header.positions).zip(seen).map(cell).collect()
    }

    fn cell(&self, column: &Column, Field { bytes, is_quoted }: Field<'_>) -> Result<Option<Cell>, Fault> {
        let (options, dialect) = (self.options, self.header.dialect);
        let bytes = if options.trim && !column.is_as_written() { bytes.trim_ascii() } else { bytes };
        // Only quotes that are not everywhere distinguish a text from NULL.
        let may_be_null = !is_quoted || self.header.is_all_quoted && dialect.style == Style::Csv;
        let is_null = bytes == b"\\N" && dialect.style != Style::Plain
            || bytes.is_empty() && !dialect.style.has_escapes()
            || options.null.as_ref().is_some_and(|null| bytes == null.as_bytes());
        if is_null && may_be_null {
            return Ok(None);
        }
        if bytes == b"NULL" && may_be_null && !column.is_as_written() {
            let name = &column.name;
            return Err(ambiguous(format!("may mean no value: give --null NULL, or --as-written {name}")));
        }
        let may_be_escaped = dialect.separator == b'\t' && options.format.is_none();
        if may_be_escaped && if is_quoted { self.header.line.is_none() } else { bytes.contains(&b'\\') } {
            return Err(ambiguous(format!("depends on the format: {BACKSLASHES}")));
        }
        if dialect.style == Style::MysqlQuoted && has_hex_escape(bytes) {
            return Err(ambiguous(
                "has an escape that MySQL does not write: give --format redis for redis-cli --csv",
            ));
        }
        let bytes = dialect.style.unescaped(bytes).map_err(bad)?;
        let text = String::from_utf8(bytes).map_err(|_| bad("is not text in the file's encoding"))?;
        Ok(Some(Cell { text, kind: Kind::Text }))
    }
}

/// The number in a footer such as `(3 rows)`.
fn footer(text: &[u8]) -> Option<u64> {
    let (number, word) = str::from_utf8(text.strip_prefix(b"(")?).ok()?.split_once(' ')?;
    number.parse().ok().filter(|_| ["row)", "rows)", "row affected)", "rows affected)"].contains(&word))
}
