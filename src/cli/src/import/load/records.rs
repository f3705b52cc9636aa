//! One pass over a file, from its rows to their records.

use crate::import::exported::ExportReader;
use crate::import::fault::Fault;
use crate::import::map::Mapping;
use crate::import::map::time::TimeFormat;
use crate::import::read::{Cells, Input, Row, Rows};
use anyhow::bail;
use hapax_core::portable::PortableState;
use hapax_core::{Address, Portable};

/// A row, and what it stands for.
pub(super) struct Entry {
    pub(super) line: u64,
    /// As it is in the file.
    pub(super) text: Vec<u8>,
    pub(super) content: Content,
}

pub(super) enum Content {
    Record(Box<(Address, Portable)>),
    /// Its operation had no effect.
    Skipped,
    /// Why it cannot be read.
    Bad(String),
}

/// A pass over the records of a file. Without a mapping, the file is an export.
pub(super) struct Records<'a> {
    input: &'a Input,
    rows: Rows<'a>,
    mapping: Option<&'a mut Mapping>,
    exports: ExportReader,
    line: u64,
    /// Whether a row had cells.
    has_cells: bool,
    /// Whether all rows were in doubt or skipped.
    lacks_outcomes: bool,
}

impl<'a> Records<'a> {
    pub(super) fn new(input: &'a Input, mapping: Option<&'a mut Mapping>) -> Self {
        Self {
            input,
            rows: input.rows(),
            mapping,
            exports: ExportReader::default(),
            line: 0,
            has_cells: false,
            lacks_outcomes: true,
        }
    }

    /// The next entry. What is ambiguous is an error.
    pub(super) fn next(&mut self) -> anyhow::Result<Option<Entry>> {
        while let Some(Row { line, mut text, cells }) = self.rows.next()? {
            (self.line, self.has_cells) = (line, self.has_cells || cells.is_ok());
            let record = match (cells, &mut self.mapping) {
                (Err(fault), _) => Err(fault),
                (Ok(cells), Some(mapping)) => mapped(self.input, mapping, &cells)?,
                (Ok(_), None) => match self.exports.read(&text) {
                    Ok(None) => continue,
                    Err(fault) if text.starts_with(b"{\"hapax_export\"") => {
                        text.clear();
                        Err(fault)
                    }
                    record => record,
                },
            };
            let is_doubt = |(_, it): &(Address, Portable)| {
                matches!(it.state, PortableState::InDoubt(_) | PortableState::Flow(_))
            };
            self.lacks_outcomes &= record.as_ref().is_ok_and(|it| it.as_ref().is_none_or(is_doubt));
            return entry(line, text, record).map(Some);
        }
        let unneeded =
            self.mapping.as_deref().filter(|_| self.lacks_outcomes).map_or(0..0, Mapping::of_answers);
        if let Some(name) = self.rows.unseen_column(&unneeded).filter(|_| self.has_cells) {
            bail!(
                "no line has the member {name}; one within another is named by a pointer, such as /order/id"
            );
        }
        self.exports.finish().map(|fault| entry(self.line + 1, Vec::new(), Err(fault))).transpose()
    }
}

type Mapped = Result<Option<(Address, Portable)>, Fault>;

fn entry(line: u64, text: Vec<u8>, record: Mapped) -> anyhow::Result<Entry> {
    let content = match record {
        Ok(Some(record)) => Content::Record(Box::new(record)),
        Ok(None) => Content::Skipped,
        Err(Fault::Bad(why)) => Content::Bad(why),
        Err(Fault::Ambiguous(why) | Fault::DateOrder(why)) => bail!("line {line}: {why}"),
    };
    Ok(Entry { line, text, content })
}

/// The record of a row. The first date that needs it has the whole file searched for the order of day and month.
fn mapped(input: &Input, mapping: &mut Mapping, cells: &Cells) -> anyhow::Result<Mapped> {
    let record = mapping.record(cells);
    if matches!(record, Err(Fault::DateOrder(_)))
        && let Some(order) = date_order(input, mapping)?
    {
        mapping.set_date_order(order);
        return Ok(mapping.record(cells));
    }
    Ok(record)
}

fn date_order(input: &Input, mapping: &Mapping) -> anyhow::Result<Option<TimeFormat>> {
    let (mut rows, mut first) = (input.rows(), None);
    while let Some(Row { line, cells, .. }) = rows.next()? {
        let Some(order) = cells.ok().and_then(|cells| mapping.date_order(&cells)) else { continue };
        let (first_line, first_order) = first.get_or_insert((line, order.clone()));
        if order != *first_order {
            bail!(
                "lines {first_line} and {line} have day and month in different orders: give --time-format day-first \
                 or month-first"
            );
        }
    }
    Ok(first.map(|(_, order)| order))
}
