//! Finds the separator and the header of a table: the first row that names every column that is needed.

use super::encoding::Charset;
use super::fields::{Dialect, Splitter};
use super::source::Source;
use super::{Column, FileOptions, Format};
use crate::import::fault::quoted;
use anyhow::bail;

const SEPARATORS: [u8; 4] = *b",;\t|";
/// How many rows may stand above the header.
const TITLE_ROWS_MAX: usize = 100;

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
        let is_postgres = options.format == Some(Format::Postgres);
        let stated =
            options.separator.or((is_postgres || options.format == Some(Format::Tsv)).then_some(b'\t'));
        let mut candidates = Vec::new();
        for separator in stated.map_or(SEPARATORS.to_vec(), |it| vec![it]) {
            let dialect = Dialect { separator, is_postgres, is_trimmed: options.trim };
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
                Dialect { separator: stated.unwrap_or(b','), is_postgres, is_trimmed: options.trim };
            let fault = Splitter::new(charset.lines(source), dialect).next()?.and_then(|row| row.fault);
            bail!(
                "no header can be read{}",
                if fault.is_some() { ": its quotes are out of place" } else { "" }
            );
        };
        if !options.columns.is_empty() {
            if header.names.len() != options.columns.len() {
                let (named, line) = (options.columns.len(), header.line.unwrap_or(1));
                bail!("--columns names {named} columns, but line {line} has {}", header.names.len());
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

/// The columns with this name; if none has it exactly, those that differ in case, spaces or hyphens.
fn matches(names: &[String], name: &str) -> Vec<usize> {
    let all =
        |is_it: &dyn Fn(&str) -> bool| (0..names.len()).filter(|at| is_it(&names[*at])).collect::<Vec<_>>();
    let exact = all(&|it| it.trim() == name);
    if exact.is_empty() { all(&|it| loose(it) == loose(name)) } else { exact }
}
