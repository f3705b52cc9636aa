//! `hapax import`: make records for operations that ran elsewhere.

mod summary;

use crate::args::named_tenant::NamedTenant;
use crate::args::{Globals, ms};
use crate::exit::Exit;
use crate::import::load::{Import, Rejects, Sending, Tally};
use crate::import::map::{Mapping, Meaning};
use crate::import::read::{FileOptions, Format, Input, LongLines, Source, encoding};
use crate::render::Screen;
use crate::render::figures::counted;
use crate::render::progress::bar;
use crate::session::Session;
use anyhow::{Context as _, anyhow, ensure};
use clap::Args;
use encoding_rs::Encoding;
use hapax_core::LogTime;
use hapax_core::policy::DURATION_MAX_MS;
use hapax_server::gateway;
use hapax_server::text::values;
use std::path::{Path, PathBuf};
use std::time::Duration;
use summary::Report;

const FILE: &str = "Reading the file";

/// Make records for operations that ran elsewhere, so that their retries do not run again
///
/// Reads CSV, TSV, the dumps of databases, or JSON Lines, also gzipped. The whole file is checked before the first write. A record that is there
/// already stays, unless the row has a higher revision. So an import can be repeated, or started again after it was interrupted.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax import charges.csv --operation payments.charge --key '{merchant}:{order_id}' \\
      --completed-at created --request body --result response \\
      --state 'status:paid=success,declined=rejected,pending=in_doubt' --dry-run
      says what would happen; without --dry-run it happens
  hapax import keys.csv --gateway gateway.toml --http 'POST https://shop.example/charges' \\
      --http-header 'X-Merchant: {merchant}' --key idempotency_key --request body \\
      --status code --result response --completed-at created
      the gateway replays these answers
  hapax import keys.csv --http 'POST https://shop.example/charges' --tenant shop --caller merchant \\
      --key idempotency_key --request body --status code --result response --completed-at created
      a middleware replays them
  hapax import records.jsonl
      a file of `hapax export` needs no options

A template is a text with {COLUMN} in it. A JSON pointer, such as /value/id, reaches into a member or column that holds JSON.
Exit status 1 means that rows were left out unasked, or differ from what is there.")]
pub(super) struct ImportArgs {
    /// Read this file, or standard input for '-'
    #[arg(value_name = "FILE|-")]
    file: PathBuf,
    /// Ask the cluster what would happen, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Import the other rows although some cannot be read
    #[arg(long)]
    skip_bad_rows: bool,
    /// Write the rows that fail or differ to this file, to be fixed and imported again, and the reasons to FILE.log
    #[arg(long, value_name = "FILE")]
    rejects: Option<PathBuf>,
    /// Remember each key for at least this long, such as 400d, if the policy's memory is shorter
    #[arg(long, value_name = "SPAN", value_parser = remember)]
    remember: Option<Duration>,
    /// Count the memory from each row's own time, and not from the import; a row that is past it is left out, and its
    /// retry runs again
    #[arg(long)]
    skip_old: bool,
    /// Send this many rows a second; by default the import slows down when the cluster's answers do
    #[arg(long, value_name = "ROWS", value_parser = clap::value_parser!(u32).range(1..))]
    rate: Option<u32>,
    #[command(flatten)]
    tenant: NamedTenant<true>,
    #[command(flatten)]
    meaning: Meaning,
    /// Read the file in this format: plain has no quoting, postgres is the text format of \copy, mysql that of mysql -B
    /// and INTO OUTFILE, mysql-quoted the same with ENCLOSED BY, redis that of redis-cli --csv, and escaped-jsonl is JSON in one of these. Default: by
    /// its content
    #[arg(long, value_name = "FORMAT", help_heading = FILE)]
    format: Option<Format>,
    /// Read the file in this encoding, such as windows-1251, unless it has a byte order mark; default: by its content
    #[arg(long, value_name = "NAME", value_parser = encoding::named, help_heading = FILE)]
    encoding: Option<&'static Encoding>,
    /// Split rows at this character, or at `tab`; default: a comma, semicolon, tab or |, by the header
    #[arg(long, value_name = "CHARACTER", value_parser = separator, help_heading = FILE)]
    separator: Option<u8>,
    /// Take this line as the header; default: the first that names the columns
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u64).range(1..=10_000), help_heading = FILE)]
    header_line: Option<u64>,
    /// Name all columns of a file without a header; with --header-line, replace the header's names
    #[arg(long, value_name = "NAME,…", value_delimiter = ',', help_heading = FILE)]
    columns: Vec<String>,
    /// Take this text, such as NULL, for a missing value, like \N and an empty field
    #[arg(long, value_name = "TEXT", help_heading = FILE)]
    null: Option<String>,
    /// Remove the spaces around every value, also around keys
    #[arg(long, help_heading = FILE)]
    trim: bool,
}

impl ImportArgs {
    pub(super) async fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let mapping = match self.mapping(globals) {
            Ok(mapping) => mapping,
            Err(error) => {
                super::fail(screen, &error);
                return Ok(Exit::Usage);
            }
        };
        let name = if self.file == Path::new("-") {
            "standard input".into()
        } else {
            self.file.display().to_string()
        };
        let untouched = |error: anyhow::Error| anyhow!("{name}: {error:#}\n  nothing was imported");
        let mut import = self.open(mapping).map_err(untouched)?;
        let checked = import.check(&bar("checking", import.input.source.progress().1)).map_err(untouched)?;
        let (read_as, notes) = (import.input.description(), checked.notes.clone());
        if !screen.json {
            screen.out(format!("{name}: {read_as}, {}\n", counted(checked.rows, "row")).as_bytes())?;
            notes.iter().try_for_each(|note| screen.err(&format!("note: {note}\n")))?;
        }
        let is_all_bad = checked.bad > 0 && checked.bad == checked.rows;
        let is_withheld = is_all_bad || (checked.bad > 0 && !self.skip_bad_rows && !self.dry_run);
        let session = if is_withheld { None } else { Some(Session::open(globals, screen).await?) };
        let rejects = self.rejects.as_deref().map(|path| Rejects::create(path, &import.input.preamble()));
        let mut tally = Tally { rejects: rejects.transpose()?, ..Tally::default() };
        let ended = match &session {
            Some(session) => {
                let sending = Sending {
                    remember_ms: self.remember.map(ms),
                    skip_old: self.skip_old,
                    dry_run: self.dry_run,
                    rows_per_second: self.rate,
                };
                let bar = bar(if self.dry_run { "asking" } else { "importing" }, checked.rows);
                import.send(checked, (session.client(), sending), &mut tally, &bar).await
            }
            None => import.withhold(&mut tally),
        };
        let error = ended.and(tally.flush()).err().map(|error| format!("{error:#}"));
        let report = Report {
            args: self,
            name,
            read_as,
            notes,
            summary: tally.summary,
            is_withheld,
            is_all_bad,
            error,
        };
        report.show(screen)
    }

    /// What the rows mean; `None` for an export.
    fn mapping(&self, globals: &Globals) -> anyhow::Result<Option<Mapping>> {
        if self.meaning == Meaning::default() {
            ensure!(
                !self.tenant.is_typed(),
                "--tenant needs --key: the records of an export keep their tenants"
            );
            return Ok(None);
        }
        let load = |file: &Path| {
            ensure!(
                !self.tenant.text.contains('{'),
                "with --gateway, its `caller` decides the tenant: use --http-header"
            );
            gateway::load(file, (&globals.cluster.0.join(","), None), &self.tenant.text).context("--gateway")
        };
        let config = self.meaning.gateway.as_deref().map(load).transpose()?;
        if let Some(tenant) = config.as_ref().map(|it| &it.tenant).filter(|_| self.tenant.is_typed()) {
            ensure!(*tenant == self.tenant.text, "--tenant differs from the gateway's tenant, {tenant}");
        }
        let now = LogTime(hapax_client::env::Env::real().wall_ms());
        let mapping = Mapping::new(&self.meaning, &self.tenant.text, config.as_ref(), now)?;
        ensure!(
            self.meaning.decides_states(),
            "--state is missing: say how each row ended, such as --state 'status:paid=success,failed=skip,pending=in_doubt', \
             or --state success if all succeeded. Only with --http does --status decide instead"
        );
        Ok(Some(mapping))
    }

    fn open(&self, mapping: Option<Mapping>) -> anyhow::Result<Import> {
        let long_lines = if self.skip_bad_rows { LongLines::Skipped } else { LongLines::Refused };
        let source = Source::open(&self.file, long_lines)?;
        let is_input = |path: &PathBuf| source.is_at(path) || source.is_at(&Rejects::reasons_beside(path));
        ensure!(
            !self.rejects.as_ref().is_some_and(is_input),
            "--rejects would overwrite it: name another file"
        );
        let options = FileOptions {
            format: self.format,
            encoding: self.encoding,
            separator: self.separator,
            header_line: self.header_line,
            columns: self.columns.iter().map(|name| name.trim().to_owned()).collect(),
            null: self.null.clone(),
            trim: self.trim,
        };
        let columns = mapping.as_ref().map(|it| it.columns().to_vec()).unwrap_or_default();
        Ok(Import { input: Input::new(source, options, columns)?, mapping })
    }
}

fn remember(text: &str) -> Result<Duration, String> {
    values::duration(text)
        .and_then(|it| if ms(it) > DURATION_MAX_MS { Err("longer than ten years".into()) } else { Ok(it) })
}

fn separator(text: &str) -> Result<u8, String> {
    match text.as_bytes() {
        b"tab" | b"\\t" => Ok(b'\t'),
        [byte] if !b"\"\r\n".contains(byte) => Ok(*byte),
        _ => Err("not one character, or tab".to_owned()),
    }
}
