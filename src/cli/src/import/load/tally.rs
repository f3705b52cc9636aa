//! What became of each row: counted, and written to the file of rejects if it needs attention.

use anyhow::Context as _;
use hapax_core::StateKind;
use serde::Serialize;
use std::fs::{File, OpenOptions};
use std::io::{self, BufWriter, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

/// How many problems of each kind are kept for the summary.
const PROBLEMS_MAX: u64 = 10;

/// What became of a row.
#[derive(Debug)]
pub(super) enum Counted {
    Imported(StateKind),
    AlreadyThere,
    /// An earlier row of the file is equal.
    Repeated,
    Skipped,
    Problem(Trouble, String),
    NotSent,
}

/// A kind of problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Trouble {
    /// The row cannot be read.
    Bad,
    /// The cluster has another request or outcome for the key.
    Differs,
    /// So has another row, which is kept.
    RepeatedDiffers,
    /// The cluster did not take the row.
    Refused,
    /// The cluster may or may not have taken it.
    Unknown,
}

/// The problem of one row.
#[derive(Debug, Serialize)]
pub(crate) struct Problem {
    pub(crate) line: u64,
    pub(crate) kind: Trouble,
    pub(crate) text: String,
}

/// The rows by what became of them. `in_doubt` and `spent` are among `imported`; the others add up to `rows`.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Summary {
    pub(crate) rows: u64,
    pub(crate) imported: u64,
    pub(crate) in_doubt: u64,
    pub(crate) spent: u64,
    pub(crate) already_there: u64,
    pub(crate) repeated: u64,
    pub(crate) skipped: u64,
    pub(crate) bad: u64,
    pub(crate) differs: u64,
    pub(crate) repeated_differs: u64,
    pub(crate) refused: u64,
    pub(crate) unknown: u64,
    pub(crate) not_sent: u64,
    /// The first of each kind.
    pub(crate) problems: Vec<Problem>,
}

/// The rows that need attention as they were in the file, and beside them a line about each.
pub(crate) struct Rejects {
    rows: BufWriter<File>,
    reasons: BufWriter<File>,
}

impl Rejects {
    /// Where the reasons go.
    pub(crate) fn reasons_beside(path: &Path) -> PathBuf {
        path.with_added_extension("log")
    }

    /// Creates both files, for this user only: rows have requests and results.
    pub(crate) fn create(path: &Path, preamble: &[u8]) -> anyhow::Result<Self> {
        let create = |path: &Path| {
            let file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path);
            file.map(BufWriter::new).with_context(|| format!("--rejects: cannot create {}", path.display()))
        };
        let mut rejects = Self { rows: create(path)?, reasons: create(&Self::reasons_beside(path))? };
        rejects.rows.write_all(preamble)?;
        Ok(rejects)
    }

    fn add(&mut self, line: u64, text: &[u8], why: &str) -> io::Result<()> {
        self.rows.write_all(text)?;
        writeln!(self.reasons, "line {line}: {why}")
    }
}

/// Counts rows.
#[derive(Default)]
pub(crate) struct Tally {
    pub(crate) summary: Summary,
    pub(crate) rejects: Option<Rejects>,
}

impl Tally {
    pub(super) fn count(&mut self, line: u64, text: &[u8], counted: Counted) -> anyhow::Result<()> {
        let summary = &mut self.summary;
        summary.rows += 1;
        let count = match &counted {
            Counted::Imported(state) => {
                summary.in_doubt += u64::from(*state == StateKind::InDoubt);
                summary.spent += u64::from(*state == StateKind::Spent);
                &mut summary.imported
            }
            Counted::AlreadyThere => &mut summary.already_there,
            Counted::Repeated => &mut summary.repeated,
            Counted::Skipped => &mut summary.skipped,
            Counted::Problem(Trouble::Bad, _) => &mut summary.bad,
            Counted::Problem(Trouble::Differs, _) => &mut summary.differs,
            Counted::Problem(Trouble::RepeatedDiffers, _) => &mut summary.repeated_differs,
            Counted::Problem(Trouble::Refused, _) => &mut summary.refused,
            Counted::Problem(Trouble::Unknown, _) => &mut summary.unknown,
            Counted::NotSent => &mut summary.not_sent,
        };
        *count += 1;
        let why = match &counted {
            Counted::Problem(kind, why) => {
                summary.problems.extend((*count <= PROBLEMS_MAX).then(|| Problem {
                    line,
                    kind: *kind,
                    text: why.clone(),
                }));
                why
            }
            Counted::NotSent => "not sent",
            _ => return Ok(()),
        };
        self.rejects
            .as_mut()
            .map_or(Ok(()), |it| it.add(line, text, why))
            .context("cannot write to --rejects")
    }

    /// Counts a good row of a file that is not sent.
    pub(super) fn withheld(&mut self) {
        self.summary.rows += 1;
        self.summary.not_sent += 1;
    }

    /// Writes the rest of the rejects.
    pub(crate) fn flush(&mut self) -> anyhow::Result<()> {
        let Some(Rejects { rows, reasons }) = &mut self.rejects else { return Ok(()) };
        rows.flush().and_then(|()| reasons.flush()).context("cannot write to --rejects")
    }
}
