//! The two passes of an import: one checks the whole file, and one writes.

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

use super::fault::quoted;
use super::map::Mapping;
use super::read::Input;
use anyhow::Context as _;
use hapax_client::Client;
use hapax_core::portable::{PortableRequest, PortableState};
use indicatif::ProgressBar;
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
        let (mut keys, mut rows, mut bad) = (Keys::new(), 0, 0);
        let (mut unreachable, mut guessed) = (None, None);
        let mut records = Records::new(&self.input, self.mapping.as_mut());
        while let Some(Entry { line, content, .. }) = records.next()? {
            rows += 1;
            bad += u64::from(matches!(content, Content::Bad(_)));
            bar.set_position(self.input.source.progress().0);
            let Content::Record(record) = content else { continue };
            let (address, record) = &*record;
            keys.add(line, address, record).context(NO_ROOM)?;
            if record.request == PortableRequest::Unknown
                && matches!(record.state, PortableState::Completed(_))
            {
                unreachable.get_or_insert(line);
            }
            if guessed.is_none() && self.input.is_encoding_guessed() && !address.key().is_ascii() {
                let key = quoted(&String::from_utf8_lossy(address.key()));
                guessed =
                    Some(format!("line {line} has the key {key}; if that is misspelled, give --encoding"));
            }
        }
        let unreachable = unreachable.filter(|_| self.mapping.is_some()).map(|line| {
            format!(
                "rows without a request, such as line {line}, become spent and lose their result; --request or \
                 --replay-unchecked keeps it"
            )
        });
        let notes = guessed.into_iter().chain(unreachable).collect();
        Ok(Checked { rows, bad, notes, repeats: keys.repeats().context(NO_ROOM)? })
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
        let records = Records::new(&self.input, self.mapping.as_mut());
        Sender::new(client, sending).send_all(records, checked.repeats, tally, bar).await
    }
}
