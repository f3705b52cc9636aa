//! `hapax export`: write records in a form that `hapax import` reads.

pub(super) mod spreadsheet;

use super::copies::Copies;
use crate::args::named_tenant::NamedTenant;
use crate::args::{Globals, ms, operation};
use crate::blocking::blocking;
use crate::exit::Exit;
use crate::import::exported;
use crate::render::Screen;
use crate::render::figures::counted;
use crate::session::Session;
use anyhow::{Context as _, bail};
use clap::Args;
use futures_util::future::OptionFuture;
use hapax_core::portable::ExportPage;
use hapax_core::regions::Prefix;
use hapax_core::request::{ExportAsk, ListAsk};
use hapax_core::{Address, Ask, LogTime, Operation, Portable, Reply, StateKind, limits};
use hapax_server::text::{printable, values};
use std::io::{self, Write as _};
use std::time::Duration;

/// Write records to standard output, as JSON Lines that `hapax import` reads
///
/// A running claim is exported as in doubt if it has the no-return mark. Without it, only its checkpoint and revisions
/// are kept. This is not a backup:
/// shards are read one after another. Use `hapax backup` for that.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax export | gzip > records.jsonl.gz
      every tenant; needs a role for '*' that may read results
  hapax export --tenant acme --operation payments.charge --since 7d > charges.jsonl
  hapax export --state in_doubt --csv > doubts.csv
      for a spreadsheet")]
pub(super) struct ExportArgs {
    #[command(flatten)]
    tenant: NamedTenant<false>,
    /// Export only this operation, such as payments.charge
    #[arg(long, value_name = "OPERATION", value_parser = operation)]
    operation: Option<Operation>,
    /// Export only this state: completed, spent, in_doubt, or open
    #[arg(long, value_name = "STATE", value_parser = state)]
    state: Option<StateKind>,
    /// Export only records that were completed, or came into their state, within this time, such as 7d, plus 5 %
    #[arg(long, value_name = "SPAN", value_parser = values::duration)]
    since: Option<Duration>,
    /// Write CSV for a spreadsheet; it has less detail, and is not meant to be imported
    #[arg(long)]
    csv: bool,
}

impl ExportArgs {
    pub(super) async fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let mut records = 0;
        // Standard output has the records, so even an error in JSON must not go there.
        if let Err(error) = self.write(globals, screen, &mut records).await {
            super::fail(Screen { json: false }, &error);
            screen.err(&format!(
                "error: the export is not whole: it ends after {}\n",
                counted(records, "record")
            ))?;
            return Ok(Exit::Error);
        }
        let scope = if self.tenant.is_named() {
            format!("tenant {}", self.tenant.text)
        } else {
            "every tenant".into()
        };
        screen.err(&format!(
            "exported {} of {scope}\n{}\n",
            counted(records, "record"),
            exported::NO_BACKUP
        ))?;
        Ok(Exit::Ok)
    }

    /// Stops at the first shard that fails. Only a whole export gets its last line.
    async fn write(&self, globals: &Globals, screen: Screen, records: &mut u64) -> anyhow::Result<()> {
        let session = Session::open(globals, screen).await?;

        // Log time may have run 5 % fast meanwhile.
        let since = self
            .since
            .map(ms)
            .map(|ms| LogTime(session.wall_ms().saturating_sub(ms.saturating_add(ms / 20))));
        let under = if self.tenant.is_named() { Prefix::new(globals.tenant.as_str()).ok() } else { None };
        let mut copies = Copies::before(&session, &under.unwrap_or(Prefix::ALL), session.wall_ms()).await;
        if self.csv {
            spreadsheet::begin(&mut io::stdout())?;
        } else {
            print(&exported::begin())?;
        }
        for shard in 0..session.shards() {
            let mut ask = ExportAsk { list: self.range(globals, shard), since };
            let mut next = Some(page(&session, ask.clone()).await);
            while let Some(ExportPage { rows, next: after }) = next.transpose()? {
                // The node reads the next page while this one is written.
                let (count, is_csv) = (rows.len() as u64, self.csv);
                ask.list.after = after;
                let reading = ask.list.after.is_some().then(|| page(&session, ask.clone()));
                let written;
                (written, next) = tokio::join!(
                    blocking(move || print(&lines(&rows, is_csv)?)),
                    OptionFuture::from(reading)
                );
                written?;
                *records += count;
            }
        }

        copies.look_again(&session).await;
        copies.check_whole()?;
        Screen { json: false }.warn(&copies.shortfalls())?;
        if self.csv { Ok(()) } else { print(&exported::end(*records)) }
    }

    fn range(&self, globals: &Globals, shard: u32) -> ListAsk {
        let (operation, state) = (self.operation.clone(), self.state);
        let of_all = ListAsk { operation, state, limit: limits::LIST_ROWS, ..ListAsk::of_all_tenants(shard) };
        if self.tenant.is_named() {
            ListAsk { tenants: globals.tenant.clone().into(), ..of_all }
        } else {
            of_all
        }
    }
}

async fn page(session: &Session, ask: ExportAsk) -> anyhow::Result<ExportPage> {
    let shard = ask.list.shard;
    let answer = Box::pin(session.call(Ask::Export(ask))).await;
    match answer.map_err(|error| anyhow::anyhow!("shard {shard}: {error}"))?.reply {
        Reply::Exported(page) => Ok(page),
        other => bail!("shard {shard} answered with {}", other.name()),
    }
}

fn lines(rows: &[(Address, Portable)], is_csv: bool) -> anyhow::Result<String> {
    if is_csv {
        return spreadsheet::lines(rows);
    }
    Ok(rows.iter().map(|(address, record)| exported::line(address, record)).collect())
}

/// Writes to standard output. Unlike for other commands, a reader that has gone is an error.
fn print(text: &str) -> anyhow::Result<()> {
    let mut out = io::stdout().lock();
    out.write_all(printable::text(text).as_bytes()).and_then(|()| out.flush()).context("cannot write")
}

fn state(text: &str) -> Result<StateKind, String> {
    let exported = values::state(text).ok().filter(|state| *state != StateKind::Claimed);
    exported.ok_or_else(|| "not completed, spent, in_doubt or open".to_owned())
}
