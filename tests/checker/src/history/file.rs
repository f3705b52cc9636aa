//! Writing and reading histories, one line at a time.

use super::{Execution, Fault, Header, History, Operation};
use anyhow::{Context as _, bail, ensure};
use serde::{Deserialize, Serialize};
use std::io::{self, BufRead, Write};

/// One line of a file.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Line {
    Header(Box<Header>),
    Op(Box<Operation>),
    Execution(Execution),
    Fault(Box<Fault>),
    End(End),
}

/// The last line.
#[derive(Serialize, Deserialize)]
struct End {
    operations: u64,
}

/// Writes a history as it happens.
#[derive(Debug)]
pub struct Writer<W: Write> {
    out: W,
    operations: u64,
}

impl<W: Write> Writer<W> {
    /// Begins a history. `out` should be buffered.
    ///
    /// # Errors
    /// As `out` has them; here and below.
    pub fn new(out: W, header: &Header) -> io::Result<Self> {
        let mut writer = Self { out, operations: 0 };
        writer.line("header", header)?;
        Ok(writer)
    }

    /// Adds an operation.
    ///
    /// # Errors
    /// As `out` has them.
    pub fn operation(&mut self, operation: &Operation) -> io::Result<()> {
        self.operations += 1;
        self.line("op", operation)
    }

    /// Adds an execution.
    ///
    /// # Errors
    /// As `out` has them.
    pub fn execution(&mut self, execution: &Execution) -> io::Result<()> {
        self.line("execution", execution)
    }

    /// Adds a fault.
    ///
    /// # Errors
    /// As `out` has them.
    pub fn fault(&mut self, fault: &Fault) -> io::Result<()> {
        self.line("fault", fault)
    }

    /// Ends the history and hands back what it was written to, flushed.
    ///
    /// # Errors
    /// As `out` has them.
    pub fn end(mut self) -> io::Result<W> {
        let operations = self.operations;
        self.line("end", &End { operations })?;
        self.out.flush()?;
        Ok(self.out)
    }

    fn line(&mut self, kind: &str, content: &impl Serialize) -> io::Result<()> {
        write!(self.out, "{{\"{kind}\":")?;
        serde_json::to_writer(&mut self.out, content)?;
        self.out.write_all(b"}\n")
    }
}

/// Reads a whole history.
///
/// # Errors
/// When it cannot be read, a line is none of the format, or the first one is no header or the last one no end.
pub fn read(input: impl BufRead) -> anyhow::Result<History> {
    let mut lines = (1u64..).zip(input.lines()).map(|(number, text)| {
        let line = serde_json::from_str::<Line>(&text?);
        line.with_context(|| format!("line {number}"))
    });
    let mut history = match lines.next().transpose()? {
        Some(Line::Header(header)) => History::new(*header),
        _ => bail!("no header"),
    };
    let version = history.header.version;
    ensure!(version == Header::VERSION, "version {version} is not known here");
    let end = loop {
        match lines.next().transpose()?.context("no end: the history was cut short")? {
            Line::Op(operation) => history.operations.push(*operation),
            Line::Execution(execution) => history.executions.push(execution),
            Line::Fault(fault) => history.faults.push(*fault),
            Line::Header(_) => bail!("a second header"),
            Line::End(end) => break end,
        }
    };
    ensure!(end.operations == history.operations.len() as u64, "operations are missing");
    ensure!(lines.next().is_none(), "a line after the end");
    Ok(history)
}
