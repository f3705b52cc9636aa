//! Reads the rows of a file as people save it: CSV, TSV, the dumps of databases, or JSON Lines.
//!
//! Contract: a row is read as it was meant or has a [`Fault`], and memory does not grow with the file.

mod dialect;
pub(crate) mod encoding;
mod fields;
mod foreign;
mod header;
pub(crate) mod json;
mod lines;
mod rivals;
mod scan;
mod source;
mod table;
#[cfg(test)]
mod tests;

pub(crate) use lines::LongLines;
pub(crate) use source::Source;

use super::fault::{Fault, bad};
use anyhow::bail;
use dialect::Style;
use encoding::Charset;
use encoding_rs::{Encoding, UTF_8};
use fields::Splitter;
use header::Header;
use lines::{BYTE_ORDER_MARK, Lines, TOO_LONG, without_end};
use rivals::{JsonRival, TableRivals};
use table::Table;

/// The format of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Format {
    Csv,
    Tsv,
    Plain,
    Postgres,
    Mysql,
    MysqlQuoted,
    Redis,
    Jsonl,
    EscapedJsonl,
}

/// What the user says about a file; the rest is found out.
#[derive(Clone, Debug, Default)]
pub(crate) struct FileOptions {
    pub(crate) format: Option<Format>,
    pub(crate) encoding: Option<&'static Encoding>,
    pub(crate) separator: Option<u8>,
    pub(crate) header_line: Option<u64>,
    /// The names of all columns, in place of a header's.
    pub(crate) columns: Vec<String>,
    pub(crate) null: Option<String>,
    pub(crate) trim: bool,
}

/// A column that is needed.
#[derive(Clone, Debug)]
pub(crate) struct Column {
    /// A name or, in JSON Lines, a pointer.
    pub(crate) name: String,
    pub(crate) spelling: Spelling,
}

/// How a column's text stands for its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Spelling {
    /// The user has not said, so text that looks damaged is ambiguous.
    Unstated,
    AsWritten,
    Hex,
    Base64,
    /// It is JSON, even if it is a string in JSON Lines.
    JsonText,
}

impl Column {
    pub(crate) fn is_as_written(&self) -> bool {
        self.spelling == Spelling::AsWritten
    }
}

/// A value in a row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Cell {
    pub(crate) text: String,
    pub(crate) kind: Kind,
}

/// What the text of a cell was in the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A field of a table.
    Text,
    /// The content of a JSON string.
    JsonString,
    /// Any other JSON value.
    JsonValue,
    /// The content of a string of DynamoDB or MongoDB, which may have been a number or JSON text.
    TypedString,
}

/// The values of the needed columns; `None` is NULL.
pub(crate) type Cells = Vec<Option<Cell>>;

/// A row of a file.
pub(crate) struct Row {
    /// Its first line.
    pub(crate) line: u64,
    /// As it is in the file, in UTF-8 and with its line end; empty if it is too long.
    pub(crate) text: Vec<u8>,
    pub(crate) cells: Result<Cells, Fault>,
}

/// A file whose layout is known.
pub(crate) struct Input {
    pub(crate) source: Source,
    charset: Charset,
    /// `None` for JSON Lines.
    header: Option<Header>,
    options: FileOptions,
    columns: Vec<Column>,
}

impl Input {
    /// Finds encoding, format and header. Without `columns`, only JSON Lines can be read.
    pub(crate) fn new(source: Source, options: FileOptions, columns: Vec<Column>) -> anyhow::Result<Self> {
        foreign::refuse_binary(source.pass())?;
        let charset = Charset::of(&source, options.encoding)?;
        foreign::refuse_text(charset.lines(&source), charset.encoding, &columns)?;
        let is_json = match (first_line(charset.lines(&source))?.trim_ascii(), options.format) {
            (_, Some(format)) => matches!(format, Format::Jsonl | Format::EscapedJsonl),
            (line, None) => line.starts_with(b"{") && options.columns.is_empty(),
        };
        if !is_json && columns.is_empty() {
            bail!(
                "it is not the JSON Lines of `hapax export`: say with --key and --operation what its columns mean"
            );
        }
        if options.format == Some(Format::EscapedJsonl) && columns.is_empty() {
            bail!("--format escaped-jsonl needs --key: a file of `hapax export` has no such escapes");
        }
        let header = (!is_json).then(|| Header::find(&source, charset, &options, &columns)).transpose()?;
        Ok(Self { source, charset, header, options, columns })
    }

    /// Starts a pass over the rows.
    pub(crate) fn rows(&self) -> Rows<'_> {
        let (lines, options, columns) = (self.charset.lines(&self.source), &self.options, &self.columns[..]);
        let reader = match &self.header {
            Some(header) => {
                let splitter = Splitter::new(lines, header.dialect);
                let rivals = TableRivals::new(header, options);
                Reader::Table(Box::new(Table { splitter, header, options, columns, rows: 0, rivals }))
            }
            None => Reader::Json(lines, JsonRival::default()),
        };
        let is_in_header = |column: &Column| self.header.is_some() && !column.name.starts_with('/');
        Rows { input: self, reader, seen: columns.iter().map(is_in_header).collect() }
    }

    /// How the file is read, such as `UTF-8, semicolons, header in line 3`.
    pub(crate) fn description(&self) -> String {
        let start =
            format!("{}{}", if self.source.is_gzip() { "gzip, " } else { "" }, self.charset.encoding.name());
        let Some(Header { dialect, line, .. }) = &self.header else { return format!("{start}, JSON Lines") };
        let form = match dialect.separator {
            b'\t' if dialect.style == Style::Postgres => "PostgreSQL's text format".to_owned(),
            b',' => "commas".to_owned(),
            b';' => "semicolons".to_owned(),
            b'\t' => "tabs".to_owned(),
            other => format!("separated by {}", char::from(other)),
        };
        let style = match dialect.style {
            Style::Postgres if dialect.separator != b'\t' => " and PostgreSQL's escapes",
            Style::Csv | Style::Postgres => "",
            Style::Plain => " without quoting",
            Style::Mysql => " and MySQL's escapes",
            Style::MysqlQuoted => ", quotes and MySQL's escapes",
            Style::Redis => ", quotes and the escapes of redis-cli",
        };
        format!(
            "{start}, {form}{style}, {}",
            line.map_or("no header".to_owned(), |it| format!("header in line {it}"))
        )
    }

    /// Whether only the look of the text speaks for its encoding.
    pub(crate) fn is_encoding_guessed(&self) -> bool {
        self.charset.is_guess
    }

    /// The start of a file in which the texts of rows are read as they are here, with the same options.
    pub(crate) fn preamble(&self) -> Vec<u8> {
        let mark = if self.charset.encoding == UTF_8 { &[] } else { BYTE_ORDER_MARK };
        let above = self.options.header_line.map_or(0, |line| usize::try_from(line - 1).unwrap_or(0));
        let header = self.header.as_ref().map(|it| [&b"\n".repeat(above)[..], &it.text].concat());
        [mark, &header.unwrap_or_default()].concat()
    }
}

/// The first line that is neither empty nor a comment.
fn first_line(mut lines: Lines) -> anyhow::Result<Vec<u8>> {
    let (mut text, mut is_empty) = (Vec::new(), true);
    while let Some(line) = lines.append_to(&mut text)? {
        if !line.is_whole {
            bail!("line {}: {TOO_LONG}; JSON needs one object on each line", line.number);
        }
        let start = text.trim_ascii();
        if !start.is_empty() && ![&b"```"[..], b"//", b"#"].iter().any(|it| start.starts_with(it)) {
            return Ok(text);
        }
        is_empty &= start.is_empty();
        text.clear();
    }
    if is_empty { bail!("it is empty, as a failed export leaves it") } else { Ok(text) }
}

/// A pass over the rows of a file.
pub(crate) struct Rows<'a> {
    input: &'a Input,
    reader: Reader<'a>,
    /// Whether a row has had each column.
    seen: Vec<bool>,
}

enum Reader<'a> {
    Table(Box<Table<'a>>),
    Json(Lines, JsonRival),
}

impl Rows<'_> {
    /// The next row. An error is one of the file: no further row can be trusted.
    pub(crate) fn next(&mut self) -> anyhow::Result<Option<Row>> {
        let (lines, rival) = match &mut self.reader {
            Reader::Table(table) => return table.next(&mut self.seen),
            Reader::Json(lines, rival) => (lines, rival),
        };
        let mut text = Vec::new();
        while let Some(line) = lines.append_to(&mut text)? {
            if !line.is_whole {
                return Ok(Some(Row { line: line.number, text: Vec::new(), cells: Err(bad(TOO_LONG)) }));
            }
            if !text.trim_ascii().is_empty() {
                let Input { columns, options, .. } = self.input;
                let mut read = |text: &[u8]| json::cells(text, columns, options, &mut self.seen);
                let bare = without_end(&text);
                let cells = match options.format {
                    Some(Format::EscapedJsonl) => {
                        Style::Postgres.unescaped(bare).map_err(bad).and_then(|it| read(&it))
                    }
                    _ => read(bare),
                };
                if options.format.is_none() {
                    rival.add(line.number, bare, &cells, read);
                }
                return Ok(Some(Row { line: line.number, text, cells }));
            }
            text.clear();
        }
        rival.finish().map(|()| None)
    }

    /// A column that no row has had so far. In JSON that is the only sign of a mistyped name.
    pub(crate) fn unseen_column(&self, except: &std::ops::Range<usize>) -> Option<&str> {
        let at = (0..self.seen.len()).find(|at| !self.seen[*at] && !except.contains(at))?;
        Some(&self.input.columns[at].name)
    }
}
