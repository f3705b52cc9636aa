//! What became of a row's operation: the option `--state`.

use super::columns::{ColumnId, Columns, Values};
use crate::import::fault::{Fault, ambiguous};
use anyhow::{Context as _, bail};
use hapax_core::OutcomeClass;

/// What became of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ending {
    Done(OutcomeClass),
    InDoubt,
    /// It had no effect, so a retry may run.
    Skip,
}

const ENDINGS: [(&str, Ending); 5] = [
    ("success", Ending::Done(OutcomeClass::Success)),
    ("rejected", Ending::Done(OutcomeClass::Rejected)),
    ("error", Ending::Done(OutcomeClass::Error)),
    ("in_doubt", Ending::InDoubt),
    ("skip", Ending::Skip),
];

/// The ending of each row.
#[derive(Debug)]
pub(super) enum States {
    All(Ending),
    /// By the value of a column; `*` stands for all others.
    ByValue(ColumnId, Vec<(String, Ending)>),
}

impl States {
    /// Parses `ENDING`, `COLUMN` or `COLUMN:VALUE=ENDING,…`.
    pub(super) fn parse(text: &str, columns: &mut Columns) -> anyhow::Result<Self> {
        let by_name =
            |name: &str| ENDINGS.iter().find(|(it, _)| *it == name.trim()).map(|(_, ending)| *ending);
        if let Some(ending) = by_name(text) {
            return Ok(Self::All(ending));
        }
        let Some((column, pairs)) = text.split_once(':') else {
            return Ok(Self::ByValue(
                columns.add(text),
                ENDINGS.map(|(it, ending)| (it.to_owned(), ending)).into(),
            ));
        };
        let mut table: Vec<(String, Ending)> = Vec::new();
        for pair in pairs.split(',') {
            let parsed = pair.rsplit_once('=').and_then(|(value, name)| Some((value.trim(), by_name(name)?)));
            let (value, ending) = parsed.with_context(|| {
                format!("--state: {pair} is not VALUE=success, rejected, error, in_doubt or skip")
            })?;
            if table.iter().any(|(it, _)| it == value) {
                bail!("--state: {value} is given twice");
            }
            table.push((value.to_owned(), ending));
        }
        Ok(Self::ByValue(columns.add(column), table))
    }

    pub(super) fn of(&self, values: Values<'_>) -> Result<Ending, Fault> {
        let (column, table) = match self {
            Self::All(ending) => return Ok(*ending),
            Self::ByValue(column, table) => (*column, table),
        };
        let text = values.get(column).map_or("", |value| value.text().trim());
        let only = |is_it: &dyn Fn(&str) -> bool| {
            let mut endings = table.iter().filter(|(it, _)| is_it(it)).map(|(_, ending)| *ending);
            endings.next().filter(|first| endings.all(|it| it == *first))
        };
        let found = only(&|it| it == text).or_else(|| only(&|it| it.eq_ignore_ascii_case(text)));
        found.or_else(|| only(&|it| it == "*")).ok_or_else(|| {
            let why = "has no meaning in --state: add VALUE=success, rejected, error, in_doubt or skip";
            ambiguous(why).of(values.name(column), text)
        })
    }
}
