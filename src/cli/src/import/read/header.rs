//! Finds the separator and the header of a table: the first row that names every column that is needed.

use super::dialect::{Dialect, Style};
use super::encoding::Charset;
use super::fields::{NOT_CSV, Splitter};
use super::source::Source;
use super::{Column, FileOptions, Format, json};
use crate::import::fault::quoted;
use anyhow::bail;

const SEPARATORS: [u8; 4] = *b",;\t|";
const ESCAPED_QUOTES: &str = ": its quotes have backslashes. Give --format redis for redis-cli --csv with one row on each line, or --format mysql-quoted for INTO OUTFILE";
/// How many rows may stand above the header.
const TITLE_ROWS_MAX: usize = 100;
/// How many rows decide the separator of a file without a header.
const COMPARED_ROWS_MAX: usize = 1000;

/// The layout of a table.
#[derive(Clone, Debug)]
pub(super) struct Header {
    pub(super) dialect: Dialect,
    /// `None` if the file has none.
    pub(super) line: Option<u64>,
    /// As it is in the file.
    pub(super) text: Vec<u8>,
    pub(super) names: Vec<String>,
    /// Whether even the names are quoted, so that `""` may stand for NULL.
    pub(super) is_all_quoted: bool,
    /// Where each needed column is.
    pub(super) positions: Vec<usize>,
}

/// A row that may be the header.
struct Candidate {
    header: Header,
    /// How many of the needed columns it names.
    found: usize,
    /// A line above it that may be a row: it is as wide, and has more than a title.
    row_above: Option<u64>,
}

/// A line before a candidate.
struct Above {
    line: u64,
    width: usize,
    /// How many of its fields have a value.
    filled: usize,
}

impl Header {
    pub(super) fn find(
        source: &Source,
        charset: Charset,
        options: &FileOptions,
        needed: &[Column],
    ) -> anyhow::Result<Self> {
        let style = Style::of(options.format);
        let stated = options.separator.or((options.format == Some(Format::Tsv)).then_some(b'\t'));
        // Of equal candidates the first wins, and escapes come with tabs by default.
        let separators = if matches!(style, Style::Postgres | Style::Mysql) { *b"\t,;|" } else { SEPARATORS };
        let stated = match stated {
            None => only_separator(source, charset, options, separators)?,
            stated => stated,
        };
        let mut candidates = Vec::new();
        for separator in stated.map_or(separators.to_vec(), |it| vec![it]) {
            let dialect = Dialect { separator, style, is_trimmed: options.trim };
            candidates.extend(best_row(
                Splitter::new(charset.lines(source), dialect),
                dialect,
                options,
                needed,
            ));
        }
        let rank = |it: &Candidate| {
            let Header { names, line, .. } = &it.header;
            (names.len() != options.columns.len(), needed.len() - it.found, *line, usize::MAX - names.len())
        };
        let Some(Candidate { mut header, row_above, .. }) = candidates.into_iter().min_by_key(rank) else {
            // With the wrong separator, an error only means that; here every one has failed.
            let dialect =
                Dialect { separator: stated.unwrap_or(separators[0]), style, is_trimmed: options.trim };
            let fault = Splitter::new(charset.lines(source), dialect).next()?.and_then(|row| row.fault);
            match fault {
                Some(_) if has_escaped_quotes(charset, source)? => {
                    bail!("no header can be read{ESCAPED_QUOTES}")
                }
                Some(_) => bail!("no header can be read: its quotes are out of place{NOT_CSV}"),
                None => bail!("no header can be read"),
            }
        };
        if !options.columns.is_empty() {
            if header.names.len() != options.columns.len() {
                let (named, line) = (options.columns.len(), header.line.unwrap_or(1));
                let hint = if has_escaped_quotes(charset, source)? {
                    ESCAPED_QUOTES
                } else {
                    ": check them, and --format"
                };
                bail!("--columns names {named} columns, but line {line} has {}{hint}", header.names.len());
            }
            header.names.clone_from(&options.columns);
            if options.header_line.is_none() {
                (header.line, header.text) = (None, Vec::new());
            }
        }
        header.positions = needed.iter().map(|it| header.position(&it.name)).collect::<Result<_, _>>()?;
        if let (Some(above), Some(line), None) = (row_above, header.line, options.header_line) {
            bail!(
                "line {above} looks like a row, but stands above the header in line {line}: --header-line {line} \
                 ignores what is above"
            );
        }
        let is_padded = header.names.len() > 1 && header.names[1..].iter().all(|name| name.starts_with(' '));
        if is_padded && !options.trim && !needed.iter().all(Column::is_as_written) {
            bail!("line {}: a space follows every separator: --trim ignores them", header.line.unwrap_or(1));
        }
        Ok(header)
    }

    fn position(&self, name: &str) -> anyhow::Result<usize> {
        let place = self.line.map_or("--columns".to_owned(), |line| format!("line {line}"));
        match matches(&self.names, name)[..] {
            [at] => Ok(at),
            [first, second, ..] => bail!(
                "{place}: columns {} and {} are both named {name}: rename one, or name all with --columns and \
                 --header-line",
                first + 1,
                second + 1
            ),
            [] => {
                let names: Vec<String> = self.names.iter().take(30).map(|it| quoted(it)).collect();
                bail!(
                    "no column is named {name}: {place} has {}. If the file has no header, name its columns with \
                     --columns",
                    names.join(", ")
                )
            }
        }
    }

    /// The number of columns up to the last one that has a name.
    pub(super) fn named_width(&self) -> usize {
        self.names.iter().rposition(|name| !name.trim().is_empty()).map_or(0, |at| at + 1)
    }
}

/// Whether a file begins with a quote, and its first line has one after a backslash.
fn has_escaped_quotes(charset: Charset, source: &Source) -> anyhow::Result<bool> {
    let mut line = Vec::new();
    charset.lines(source).append_to(&mut line)?;
    Ok(line.starts_with(b"\"") && line.windows(2).any(|pair| pair == b"\\\""))
}

/// In a file without a header: the separator that gives the first rows as many fields as `--columns` has.
fn only_separator(
    source: &Source,
    charset: Charset,
    options: &FileOptions,
    separators: [u8; 4],
) -> anyhow::Result<Option<u8>> {
    if options.columns.len() < 2 || options.header_line.is_some() {
        return Ok(None);
    }
    let style = Style::of(options.format);
    let fits = |separator: &u8| {
        let dialect = Dialect { separator: *separator, style, is_trimmed: options.trim };
        let mut rows = Splitter::new(charset.lines(source), dialect);
        let has_width =
            || Some(rows.next().ok()??).map(|it| it.fault.is_none() && rows.width() == options.columns.len());
        let mut widths = std::iter::from_fn(has_width).take(COMPARED_ROWS_MAX).peekable();
        widths.peek().is_some() && widths.all(|it| it)
    };

    match separators.into_iter().filter(fits).collect::<Vec<_>>()[..] {
        [] => Ok(None),
        [only] => Ok(Some(only)),
        [b'\t', ..] if style.has_escapes() => Ok(Some(b'\t')),
        [first, second, ..] => bail!(
            "both {:?} and {:?} split its rows into the columns of --columns: give --separator",
            char::from(first),
            char::from(second)
        ),
    }
}

/// The first of the rows at the top that names the most columns. With `--columns` it is the first of all.
fn best_row(
    mut rows: Splitter,
    dialect: Dialect,
    options: &FileOptions,
    needed: &[Column],
) -> Option<Candidate> {
    let (mut best, mut above): (Option<Candidate>, Vec<Above>) = (None, Vec::new());
    while above.len() <= TITLE_ROWS_MAX {
        let Ok(Some(row)) = rows.next() else { break };
        let names: Vec<String> =
            rows.fields().map(|it| String::from_utf8_lossy(it.bytes).into_owned()).collect();
        let filled = names.iter().filter(|name| !name.trim().is_empty()).count();
        if options.header_line.is_some_and(|line| row.line < line) || row.text.starts_with(b"sep=") {
            continue;
        }
        let found = needed.iter().filter(|column| !matches(&names, &column.name).is_empty()).count();
        let is_better = |it: &Candidate| (found, filled > 1) > (it.found, it.header.names.len() > 1);
        let width = names.len();
        if filled > 0 && best.as_ref().is_none_or(is_better) {
            let is_row = |it: &&Above| it.width == names.len() && it.filled >= filled.min(2);
            let row_above = above.iter().find(is_row).map(|it| it.line);
            let header = Header {
                dialect,
                line: Some(row.line),
                text: row.text,
                names,
                is_all_quoted: rows.fields().all(|it| it.is_quoted || it.bytes.is_empty()),
                positions: Vec::new(),
            };
            best = Some(Candidate { header, found, row_above });
            if found == needed.len() || options.header_line.is_some() || !options.columns.is_empty() {
                break;
            }
        }
        above.push(Above { line: row.line, width, filled });
    }
    best
}

/// A name without what does not tell it from another: case, spaces and hyphens.
pub(super) fn loose(name: &str) -> String {
    name.trim().to_lowercase().replace([' ', '-'], "_")
}

/// The columns with this name; if none has it exactly, those that differ in case, spaces or hyphens. A pointer begins with its column.
fn matches(names: &[String], name: &str) -> Vec<usize> {
    let all =
        |is_it: &dyn Fn(&str) -> bool| (0..names.len()).filter(|at| is_it(&names[*at])).collect::<Vec<_>>();
    let exact = all(&|it| it.trim() == name);
    let found = if exact.is_empty() { all(&|it| loose(it) == loose(name)) } else { exact };
    match json::first_step(name).filter(|(step, _)| found.is_empty() && !step.starts_with('/')) {
        Some((column, _)) => matches(names, &column),
        None => found,
    }
}
