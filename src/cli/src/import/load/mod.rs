//! The two passes of an import: one checks the whole file, and one writes.

mod live_calls;
mod memory;
mod notes;
mod pace;
mod records;
mod repeats;
mod send;
mod sorted;
mod tally;
#[cfg(test)]
mod tests;

pub(crate) use send::Sending;
pub(crate) use tally::{Rejects, Summary, Tally, Trouble};

use super::map::Mapping;
use super::read::Input;
use anyhow::Context as _;
use hapax_client::Client;
use indicatif::ProgressBar;
use notes::Notes;
use records::{Content, Entry, Records};
use repeats::{Keys, Repeats};
use send::Sender;
use tally::Counted;

const NO_ROOM: &str = "cannot use a temporary file; TMPDIR says where";

/// A file, and what its rows mean; without a mapping it is an export.
pub(crate) struct Import {
    pub(crate) input: Input,
    pub(crate) mapping: Option<Mapping>,
}

/// What the first pass has found.
pub(crate) struct Checked {
    pub(crate) rows: u64,
    /// The rows that cannot be read.
    pub(crate) bad: u64,
    /// What the user should know, although nothing is wrong.
    pub(crate) notes: Vec<String>,
    repeats: Repeats,
}

impl Import {
    /// Reads every row. What is ambiguous is an error.
    pub(crate) fn check(&mut self, bar: &ProgressBar) -> anyhow::Result<Checked> {
        let (mut keys, mut rows, mut bad) = (Keys::new(self.mapping.is_some()), 0, 0);
        let mut notes = Notes::new(
            self.input.is_encoding_guessed(),
            self.mapping.as_ref().is_some_and(Mapping::is_direct),
        );
        let mut records = Records::new(&self.input, self.mapping.as_mut());
        while let Some(Entry { line, content, .. }) = records.next()? {
            rows += 1;
            bad += u64::from(matches!(content, Content::Bad(_)));
            bar.set_position(self.input.source.progress().0);
            let Content::Record(record) = content else { continue };
            let (address, record) = &*record;
            keys.add(line, address, record).context(NO_ROOM)?;
            notes.add(line, address, record);
        }
        let repeats = keys.repeats().context(NO_ROOM)?;
        let notes = if self.mapping.is_some() { notes.texts(repeats.count) } else { Vec::new() };
        Ok(Checked { rows, bad, notes, repeats })
    }

    /// Counts the rows of a file that is not sent. Only those that cannot be read are rejects.
    pub(crate) fn withhold(&mut self, tally: &mut Tally) -> anyhow::Result<()> {
        let mut records = Records::new(&self.input, self.mapping.as_mut());
        while let Some(Entry { line, text, content }) = records.next()? {
            match content {
                Content::Bad(why) => tally.count(line, &text, Counted::Problem(Trouble::Bad, why))?,
                Content::Skipped => tally.count(line, &text, Counted::Skipped)?,
                Content::Record(_) => tally.withheld(),
            }
        }
        Ok(())
    }

    /// Sends every record, and counts every row.
    pub(crate) async fn send(
        &mut self,
        checked: Checked,
        (client, sending): (&Client, Sending),
        tally: &mut Tally,
        bar: &ProgressBar,
    ) -> anyhow::Result<()> {
        let memories = self.mapping.as_ref().map(Mapping::memories).unwrap_or_default();
        let records = Records::new(&self.input, self.mapping.as_mut());
        Sender::new(client, sending, memories).send_all(records, checked.repeats, tally, bar).await
    }
}
