//! Notices that a file which is read as CSV or JSON Lines also reads well in another dialect, with other records.
//!
//! Contract: only the whole file can rule a dialect out, so the verdict comes at its end, before the first write. A row
//! rules one out if its writer would not have written that row. Nothing is checked that `--format` has decided.

use super::dialect::Style;
use super::fields::{Field, Split, Splitter};
use super::header::Header;
use super::lines::without_end;
use super::{Cells, FileOptions, Format};
use crate::import::fault::Fault;
use anyhow::bail;

const QUOTES: &str =
    "give --format plain if the dump has no quoting, as from sqlite3 or psql -A, or --format csv";
/// The formats for a table with backslashes.
pub(super) const BACKSLASHES: &str = "give --format postgres for \\copy without CSV, --format mysql for mysql -B and INTO \
    OUTFILE, --format mysql-quoted for that with ENCLOSED BY, or --format redis for redis-cli --csv; if backslashes are no escapes, --format csv, or --format plain \
    if the dump has no quoting";

/// What the rows so far say about another dialect.
#[derive(Default)]
struct Rival {
    /// The first line that it reads differently.
    differs_at: Option<u64>,
    is_ruled_out: bool,
}

impl Rival {
    fn differs(&mut self, line: u64) {
        self.differs_at.get_or_insert(line);
    }

    fn standing(&self) -> Option<u64> {
        self.differs_at.filter(|_| !self.is_ruled_out)
    }
}

/// The rivals of CSV.
pub(super) struct TableRivals<'a> {
    header: &'a Header,
    /// Whether the separator is one that dumps without quoting have by default. With others, CSV is the rule.
    is_of_dumps: bool,
    /// Quotes are text.
    plain: Rival,
    /// Backslashes are escapes.
    escaped: Rival,
    /// Values are literals of SQL.
    literals: Rival,
    /// Line breaks at the end of a row are text.
    breaks: Rival,
    /// For each needed column: the first line with a word in quotes, and whether a word has none.
    words: Vec<(Option<u64>, bool)>,
    has_bare_field: bool,
    has_bare_quote: bool,
    /// The first line with a backslash and a letter, which is common in CSV too.
    letter_escape: Option<u64>,
    has_escaped_null: bool,
    has_lf: bool,
    /// The first line whose last value may end with the CR of its line end.
    open_return: Option<u64>,
    /// The previous line, if its last value may end with a line break.
    open_end: Option<u64>,
}

impl<'a> TableRivals<'a> {
    /// `None` if the format leaves no choice.
    pub(super) fn new(header: &'a Header, options: &FileOptions) -> Option<Self> {
        let rival = |is_ruled_out| Rival { differs_at: None, is_ruled_out };
        matches!(options.format, None | Some(Format::Tsv)).then(|| Self {
            header,
            is_of_dumps: !b",;".contains(&header.dialect.separator),
            plain: rival(header.text.contains(&b'"')),
            escaped: rival(options.format.is_some()),
            literals: rival(header.line.is_some()),
            breaks: rival(header.text.contains(&b'"')),
            words: vec![(None, false); header.positions.len()],
            has_bare_field: header.line.is_some(),
            has_bare_quote: false,
            letter_escape: None,
            has_escaped_null: false,
            has_lf: header.text.ends_with(b"\n") && !header.text.ends_with(b"\r\n"),
            open_return: None,
            open_end: None,
        })
    }

    /// Takes the row that `splitter` has just read.
    pub(super) fn add(&mut self, row: &Split, splitter: &Splitter) -> anyhow::Result<()> {
        if let Some(line) = self.open_end.take().filter(|_| row.follows_empty_line) {
            self.breaks.differs(line);
        }
        if row.fault.is_some()
            || splitter.width() < self.header.named_width()
            || splitter.width() > self.header.names.len()
        {
            self.add_broken(row);
            return Ok(());
        }

        if row.text.contains(&b'"') {
            self.add_quotes(row, splitter)?;
        }
        if row.text.contains(&b'\\') {
            self.add_backslashes(row.line, splitter);
        }
        self.add_values(row.line, splitter);
        self.add_line_end(row, splitter);
        Ok(())
    }

    /// A row that CSV cannot read may have an escaped separator, quote or line break.
    fn add_broken(&mut self, row: &Split) {
        let marks = [self.header.dialect.separator, b'"', b'\n'];
        let mut bytes = row.text.iter();
        while bytes.any(|byte| *byte == b'\\') {
            if bytes.next().is_some_and(|it| marks.contains(it)) {
                self.escaped.differs(row.line);
            }
        }
    }

    fn add_quotes(&mut self, row: &Split, splitter: &Splitter) -> anyhow::Result<()> {
        let separator = self.header.dialect.separator;
        if self.may_swallow_rows(row, splitter) {
            // Rows may be lost, so where such dumps are usual no other row can vouch for this one.
            if self.is_of_dumps && !self.header.text.contains(&b'"') {
                bail!("line {}: a quote takes in lines that look like rows: {QUOTES}", row.line);
            }
            self.plain.differs(row.line);
            self.has_bare_field = true;
            return Ok(());
        }

        for (at, Field { bytes, is_quoted }) in splitter.fields().enumerate() {
            let has_quote = bytes.contains(&b'"');
            self.has_bare_quote |= has_quote && !is_quoted;
            if !is_quoted {
                continue;
            }
            let needs_quotes = bytes.iter().any(|byte| [separator, b'\n', b'\r'].contains(byte));
            let is_csv = needs_quotes || has_quote && (!self.is_of_dumps || is_json(bytes));
            self.plain.is_ruled_out |= is_csv;
            self.breaks.is_ruled_out |= is_csv;
            self.escaped.is_ruled_out |= has_quote && !bytes.contains(&b'\\');
            if self.is_of_dumps && self.header.positions.contains(&at) {
                self.plain.differs(row.line);
            }
        }
        Ok(())
    }

    /// Whether the lines of a row look like rows themselves.
    fn may_swallow_rows(&self, row: &Split, splitter: &Splitter) -> bool {
        let separator = self.header.dialect.separator;
        let is_row = |line: &[u8]| line.split(|byte| *byte == separator).count() == splitter.width();
        let lines = || without_end(&row.text).split(|byte| *byte == b'\n');
        let has_rows = lines().filter(|it| is_row(it)).count() > 1;
        let has_rows_at_ends =
            || lines().next().is_some_and(is_row) && lines().next_back().is_some_and(is_row);
        has_rows
            && (self.is_of_dumps || has_rows_at_ends())
            && splitter.fields().any(|it| it.bytes.contains(&b'\n') && !is_json(it.bytes))
    }

    fn add_backslashes(&mut self, line: u64, splitter: &Splitter) {
        for (at, Field { bytes, is_quoted }) in splitter.fields().enumerate() {
            if bytes == b"\\N" && !is_quoted {
                self.has_escaped_null = true;
                continue;
            }
            let is_needed = self.header.positions.contains(&at);
            let is_last = at + 1 == splitter.width();
            let mut rest = bytes.iter();
            while let Some(byte) = rest.next() {
                self.escaped.is_ruled_out |= *byte == b'"' && is_quoted;
                if *byte != b'\\' {
                    continue;
                }
                let is_escape = match rest.next() {
                    Some(b'\\' | b'\n' | b'\r') => true,
                    Some(b'"' | b'0' | b'x') if is_quoted => true,
                    Some(b'b' | b'f' | b'n' | b'r' | b't' | b'v' | b'0') if !is_quoted => {
                        self.letter_escape = self.letter_escape.or(is_needed.then_some(line));
                        continue;
                    }
                    None if is_last && !is_quoted => continue,
                    _ => false,
                };
                self.escaped.is_ruled_out |= !is_escape;
                if is_needed {
                    self.escaped.differs(line);
                }
            }
        }
    }

    fn add_values(&mut self, line: u64, splitter: &Splitter) {
        self.has_bare_field =
            self.has_bare_field || splitter.fields().any(|it| !it.is_quoted && !it.bytes.is_empty());
        for (at, (quoted_at, has_bare)) in self.header.positions.iter().zip(&mut self.words) {
            let Field { bytes, is_quoted } = splitter.field(*at);
            match is_quoted {
                true if quoted_at.is_none() && is_word(bytes) => *quoted_at = Some(line),
                false if !*has_bare => *has_bare = is_word(bytes),
                _ => {}
            }
        }

        if !self.literals.is_ruled_out {
            let is_text = |it: &Field<'_>| !it.is_quoted && matches!(it.bytes, [b'\'', .., b'\'']);
            let is_other =
                |it: &Field<'_>| it.bytes == b"NULL" || it.bytes.starts_with(b"X'") || is_json(it.bytes);
            self.literals.is_ruled_out = !splitter.fields().all(|it| is_text(&it) || is_other(&it));
            if splitter.fields().any(|it| is_text(&it)) {
                self.literals.differs(line);
            }
        }
    }

    fn add_line_end(&mut self, row: &Split, splitter: &Splitter) {
        let has_return = row.text.ends_with(b"\r\n") || row.text.ends_with(b"\r");
        self.has_lf |= !has_return && splitter.has_line_end();

        let last = splitter.width() - 1;
        let Field { bytes, is_quoted } = splitter.field(last);
        // Spaces after JSON mean nothing.
        let is_open = self.header.positions.contains(&last) && !is_quoted && !is_json(bytes);
        self.open_end = (is_open && (self.is_of_dumps || bytes.ends_with(b"\\"))).then_some(row.line);
        if is_open && has_return && (self.is_of_dumps || self.header.line.is_none()) {
            self.open_return.get_or_insert(row.line);
        }
    }

    /// The verdict at the end of the file.
    pub(super) fn finish(&mut self) -> anyhow::Result<()> {
        if let Some(line) = self.letter_escape.filter(|_| self.is_of_dumps || self.has_escaped_null) {
            self.escaped.differs(line);
        }
        if let Some(line) = self.escaped.standing() {
            bail!("line {line}: its backslashes may be escapes: {BACKSLASHES}");
        }

        // No writer of CSV quotes only some words of a column, or leaves a quote outside quotes.
        let is_uneven =
            |(line, has_bare): &(Option<u64>, bool)| line.filter(|_| *has_bare || self.has_bare_quote);
        if let Some(line) = self.words.iter().find_map(is_uneven) {
            self.plain.differs(line);
        }
        if let Some(line) = self.plain.standing().filter(|_| self.has_bare_field) {
            bail!("line {line}: its quotes may belong to its values: {QUOTES}");
        }

        if let Some(line) = self.open_return.filter(|_| self.has_lf) {
            self.breaks.differs(line);
        }
        if let Some(line) = self.breaks.standing() {
            bail!(
                "line {line}: its last value may end with a line break: dump the table as CSV, or give --format csv if not"
            );
        }
        if let Some(line) = self.literals.standing() {
            bail!(
                "line {line}: its values have the quotes of SQL: dump the table as CSV, or give --format csv to keep them"
            );
        }
        Ok(())
    }
}

/// Whether a text needs no quotes in any CSV, and is no number or constant that a writer might treat differently.
fn is_word(bytes: &[u8]) -> bool {
    let is_constant = ["null", "true", "false"].iter().any(|it| bytes.eq_ignore_ascii_case(it.as_bytes()));
    bytes.iter().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(byte))
        && bytes.iter().any(u8::is_ascii_alphabetic)
        && !is_constant
}

/// Whether a text is JSON, but no string.
fn is_json(bytes: &[u8]) -> bool {
    !bytes.starts_with(b"\"") && serde_json::from_slice::<serde::de::IgnoredAny>(bytes).is_ok()
}

/// The rival of JSON Lines: a database's client has escaped each line once more.
#[derive(Default)]
pub(super) struct JsonRival(Rival);

impl JsonRival {
    /// Takes a line with its `cells`; `read` makes those of another text.
    pub(super) fn add(
        &mut self,
        line: u64,
        text: &[u8],
        cells: &Result<Cells, Fault>,
        read: impl FnOnce(&[u8]) -> Result<Cells, Fault>,
    ) {
        if self.0.is_ruled_out || !text.contains(&b'\\') {
            return;
        }
        let is_paired =
            text.chunk_by(|a, b| a == b).all(|run| run[0] != b'\\' || run.len().is_multiple_of(2));
        let other = Style::Postgres.unescaped(text).ok().and_then(|it| read(&it).ok());
        match (cells, other) {
            (Ok(_), None) => self.0.is_ruled_out = true,
            (Ok(_), _) if !is_paired => self.0.is_ruled_out = true,
            (cells, Some(other)) if cells.as_ref() != Ok(&other) => self.0.differs(line),
            _ => {}
        }
    }

    /// The verdict at the end of the file.
    pub(super) fn finish(&self) -> anyhow::Result<()> {
        let Some(line) = self.0.standing() else { return Ok(()) };
        bail!(
            "line {line}: every backslash may have been doubled, as \\copy and mysql -B do: give --format escaped-jsonl \
             if so, or --format jsonl"
        )
    }
}
