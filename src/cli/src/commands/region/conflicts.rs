//! `hapax region conflicts` and `result`: the keys that may have run in both regions.
//!
//! Contract: a listing has all pages or fails, and shows each key in full, as it is typed.

use crate::args::{self, Globals, Target, paste};
use crate::commands::copies::open_gap;
use crate::exit::Exit;
use crate::render::Screen;
use crate::render::figures::{counted, second};
use crate::render::sheet::Sheet;
use crate::session::{Session, ask};
use anyhow::Context as _;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::Args;
use hapax_core::regions::Prefix;
use hapax_core::{Tenant, Token};
use hapax_server::telemetry::report::{ConflictPage, ConflictRow, Pair, Question, RegionQuestion, RunRow};
use hapax_server::text::values::key_hex;
use serde_json::json;

pub(super) const NO_SUCH_RUN: &str =
    "no conflict of this key has such a run; `hapax region conflicts` lists them";
const ONLY_RUN_WARNING: &str = "a result whose claim has not arrived is listed too, and may be the only run: undo none before your own records show two";

/// One run of a conflict.
#[derive(Args, Clone, Debug)]
pub(super) struct RunArgs {
    /// Act in this tenant, as the listing shows it
    #[arg(value_name = "TENANT", value_parser = args::tenant)]
    listed_tenant: Tenant,
    #[command(flatten)]
    target: Target,
    /// Act on the run with this token, as the listing shows it
    #[arg(long, value_name = "TOKEN")]
    pub(super) token: u64,
}

impl RunArgs {
    pub(super) fn address(&self) -> (Pair, String) {
        let (tenant, operation) = (self.listed_tenant.as_str(), self.target.operation.as_str());
        (
            Pair { tenant: tenant.to_owned(), operation: operation.to_owned() },
            hex::encode(self.target.key().as_bytes()),
        )
    }

    /// Prints the result of the run.
    pub(super) async fn print_result(&self, session: &Session, screen: Screen) -> anyhow::Result<Exit> {
        let ((pair, key_hex), token) = (self.address(), Token::from(self.token).to_string());
        let question = Question::Region(RegionQuestion::Conflict { pair, key_hex, token: self.token });
        let page: ConflictPage = session.report(&question).await?;
        // If one token has two outcomes, `hapax get` shows the kept one.
        let mut runs = page.conflicts.iter().flat_map(|row| row.others.iter().chain([&row.kept]));
        let run = runs.find(|run| run.token == token).context(NO_SUCH_RUN)?;
        if screen.json {
            screen.json(&serde_json::to_value(run)?)?;
        } else {
            let none = || format!("no result is stored for this run: {}", line(run, session.wall_ms()));
            screen.result(&STANDARD.decode(run.result_base64.as_ref().with_context(none)?)?)?;
        }
        Ok(Exit::Ok)
    }
}

/// Prints all conflicts under a prefix.
pub(super) async fn list(
    session: &Session,
    under: &Prefix,
    globals: &Globals,
    screen: Screen,
) -> anyhow::Result<Exit> {
    let mut inspector = session.client().inspect().await?;
    let (mut rows, mut after) = (Vec::new(), None);
    loop {
        let question = Question::Region(RegionQuestion::Conflicts { under: under.clone(), after });
        let page: ConflictPage = ask(&mut inspector, &question).await?;
        rows.extend(page.conflicts);
        after = page.next;
        if after.is_none() {
            break;
        }
    }
    screen.warn(open_gap(session, under).await.as_slice())?;
    if rows.iter().any(|row| row.others.iter().any(|run| may_be_only_run(run, &row.kept))) {
        screen.warn(&[ONLY_RUN_WARNING.to_owned()])?;
    }

    if screen.json {
        screen.json(&json!({ "conflicts": rows }))?;
        return Ok(Exit::Ok);
    }
    screen.sheet(&sheet(&rows, session.wall_ms()))?;
    match rows.iter().find_map(|row| Some((row, row.others.first()?))) {
        Some((row, run)) => {
            let command = |verb| command(verb, (row, run), &globals.to_reach());
            screen.err(&format!(
                "\nnext: find out what each other run did, undo it if need be, and acknowledge it in the home:\n  {}\n  {}\n\
                 With --keep, callers get the other run from then on.\n",
                command(("result", "")),
                command(("ack", "--reason TEXT"))
            ))?;
        }
        None if rows.is_empty() => screen.err(&format!("no conflicts under {under}\n"))?,
        None => {}
    }
    Ok(Exit::Ok)
}

/// Whether a run has a result, and the kept run has none of the same request. A result without its claim names no revision.
pub(crate) fn may_be_only_run(run: &RunRow, kept: &RunRow) -> bool {
    run.outcome.is_some() && run.revision.is_none() && (kept.outcome.is_none() || kept.revision.is_some())
}

pub(super) fn sheet(rows: &[ConflictRow], now_ms: u64) -> Sheet {
    let mut sheet = Sheet::default();
    for row in rows {
        sheet.say(format!("{} {} {}", row.tenant, row.operation, key(row)));
        sheet.field("kept", [line(&row.kept, now_ms)]);
        row.others.iter().for_each(|run| sheet.field("other", [line(run, now_ms)]));
        let unlisted = (row.unlisted > 0).then(|| counted(row.unlisted.into(), "further run"));
        sheet.field("not stored", unlisted);
    }
    sheet
}

fn key(row: &ConflictRow) -> String {
    key_hex(&row.key_hex)
        .map_or_else(|_| format!("--key-hex {}", paste::word(&row.key_hex)), |key| paste::key(key.as_bytes()))
}

/// A run: `eu, success 14:02:31, token 8113`.
fn line(run: &RunRow, now_ms: u64) -> String {
    let state = run.outcome.as_ref().unwrap_or(&run.state).replace('_', " ");
    let parts = [
        run.region.clone(),
        Some(format!("{state} {}", second(run.since_ms, now_ms))),
        run.is_verdict.then(|| "a verdict, perhaps on the other run".to_owned()),
        run.revision.as_ref().map(|it| format!("revision {it}")),
        run.current.as_ref().map(|it| format!("current {it}")),
        Some(format!("token {}", run.token)),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

/// A command for a run, to be pasted; `reach` are the options that name the cluster.
pub(super) fn command(
    (verb, rest): (&str, &str),
    (row, run): (&ConflictRow, &RunRow),
    reach: &str,
) -> String {
    let (names, key) = (format!("{} {}", paste::word(&row.tenant), paste::word(&row.operation)), key(row));
    let token = format!("--token {}", paste::word(&run.token));
    // A name that begins with a dash would be read as an option.
    let words: [&str; 6] =
        match (row.tenant.starts_with('-') || row.operation.starts_with('-'), key.starts_with('-')) {
            (false, _) => [&names, &key, &token, reach, rest, ""],
            (true, false) => [&token, reach, rest, "--", &names, &key],
            (true, true) => [&key, &token, reach, rest, "--", &names],
        };
    let words = ["hapax region", verb].into_iter().chain(words);
    words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}
