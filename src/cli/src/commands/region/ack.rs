//! `hapax region ack`: settles runs of conflicts, one or many.
//!
//! Contract: a file is read and checked whole before the first run is acknowledged. The command can be repeated with it.
//! It stops at a conflict that is no longer as the file shows it.

use super::conflicts::{NO_SUCH_RUN, RunArgs, may_be_only_run};
use super::order;
use crate::args::{self, Globals};
use crate::exit::Exit;
use crate::render::Screen;
use crate::render::figures::counted;
use crate::session::Session;
use anyhow::{Context as _, bail, ensure};
use clap::Args;
use hapax_core::StateKind;
use hapax_server::config::read_text;
use hapax_server::telemetry::inspect::region_address;
use hapax_server::telemetry::report::{ConflictRow, Pair, Question, RegionQuestion, RunRow};
use serde::Deserialize;
use serde_json::json;
use std::path::{Path, PathBuf};

/// Acknowledge one run.
#[derive(Args, Clone, Debug)]
pub(super) struct AckArgs {
    #[command(flatten)]
    pub(super) run: RunArgs,
    /// Keep this run instead, with its result; the run that was kept counts as acknowledged if it has ended
    #[arg(long)]
    keep: bool,
    /// Write this reason to the audit log: at most 512 bytes
    #[arg(long, value_name = "TEXT")]
    reason: String,
}

/// Acknowledge many runs.
#[derive(Args, Clone, Debug)]
pub(super) struct AckAllArgs {
    /// Acknowledge each run under `others` in this output of `hapax region conflicts --json`
    file: PathBuf,
    /// Write this reason to the audit log: at most 512 bytes
    #[arg(long, value_name = "TEXT")]
    reason: String,
}

/// A run that is not kept.
#[derive(Debug, PartialEq, Eq)]
struct Other {
    pair: Pair,
    key_hex: String,
    token: u64,
    seen: Vec<RunRow>,
}

impl Other {
    fn question(&self, keeps: bool, reason: &str) -> anyhow::Result<Question> {
        let pair = self.pair.clone();
        let key_hex = self.key_hex.clone();
        let seen = self.seen.clone();
        let reason = args::reason(reason)?.as_str().to_owned();
        Ok(Question::Region(if keeps {
            RegionQuestion::Keep { pair, key_hex, token: self.token, reason, seen }
        } else {
            RegionQuestion::Ack { pair, key_hex, token: self.token, reason, seen }
        }))
    }

    /// Whether its key is in doubt; `None` if that cannot be read.
    async fn is_in_doubt(&self, session: &Session) -> Option<bool> {
        let view = session.view(region_address(&self.pair, &self.key_hex).ok()?).await?;
        Some(view.state == StateKind::InDoubt)
    }

    /// The words of the command that lists it.
    fn listing(&self) -> String {
        format!("region conflicts {}", self.pair.tenant)
    }
}

impl AckArgs {
    pub(super) async fn run(
        &self,
        session: &Session,
        globals: &Globals,
        screen: Screen,
    ) -> anyhow::Result<Exit> {
        let (pair, key_hex) = self.run.address();
        let run = Other { pair, key_hex, token: self.run.token, seen: Vec::new() };
        match order::send(session.client(), &run.question(self.keep, &self.reason)?, globals.timeout).await? {
            Ok(true) => {}
            Ok(false) => bail!("{NO_SUCH_RUN}, and only a run shown as other can be acknowledged"),
            Err(error) => return order::refused(&error, &run.listing(), globals, screen),
        }

        let is_in_doubt = run.is_in_doubt(session).await;
        let text = match (self.keep, is_in_doubt) {
            (true, _) => "acknowledged: callers get this run\n",
            (false, Some(true)) => "acknowledged: the key is in doubt, until `hapax resolve` decides it\n",
            (false, _) => "acknowledged\n",
        };
        screen.show(&json!({ "acknowledged": true, "in_doubt": is_in_doubt }), text)?;
        Ok(Exit::Ok)
    }
}

impl AckAllArgs {
    pub(super) async fn run(
        &self,
        session: &Session,
        globals: &Globals,
        screen: Screen,
    ) -> anyhow::Result<Exit> {
        let runs = read(&self.file).with_context(|| self.file.display().to_string())?;
        let mut acknowledged = 0;
        let mut in_doubt = 0;
        for run in &runs {
            match order::send(session.client(), &run.question(false, &self.reason)?, globals.timeout).await? {
                Ok(true) => acknowledged += 1,
                Ok(false) => continue,
                Err(error) => {
                    screen.err(&format!("stopped after {}\n", counted(acknowledged, "run")))?;
                    return order::refused(&error, &run.listing(), globals, screen);
                }
            }
            in_doubt += u64::from(run.is_in_doubt(session).await == Some(true));
        }

        let not_listed = runs.len() as u64 - acknowledged;
        let text = format!(
            "acknowledged {}, of which {in_doubt} left a key in doubt; {not_listed} no longer listed\n",
            counted(acknowledged, "run")
        );
        screen.show(
            &json!({ "acknowledged": acknowledged, "in_doubt": in_doubt, "not_listed": not_listed }),
            &text,
        )?;
        Ok(Exit::Ok)
    }
}

fn read(file: &Path) -> anyhow::Result<Vec<Other>> {
    others_in(&read_text(file)?)
}

fn others_in(listing: &str) -> anyhow::Result<Vec<Other>> {
    #[derive(Deserialize)]
    struct Listing {
        conflicts: Vec<ConflictRow>,
    }

    let Listing { conflicts } =
        serde_json::from_str(listing).context("this is not the output of `hapax region conflicts --json`")?;
    let mut all = Vec::new();
    for (number, row) in (1..).zip(conflicts) {
        let pair = Pair { tenant: row.tenant.clone(), operation: row.operation.clone() };
        region_address(&pair, &row.key_hex).with_context(|| format!("conflict {number}"))?;
        for run in &row.others {
            ensure!(
                !row.kept.is_verdict || run.is_verdict || run.outcome.is_none(),
                "conflict {number}: callers get a verdict, and the run {} has the real result. Settle it with `hapax region ack`, \
                 with or without --keep, and remove it from the file",
                run.token.escape_debug()
            );
            ensure!(
                !may_be_only_run(run, &row.kept),
                "conflict {number}: the run {} may have the only result of its request. Wait for the gap to close, or settle it \
                 with `hapax region ack`, and remove it from the file",
                run.token.escape_debug()
            );

            let token =
                run.token.parse().with_context(|| format!("conflict {number}: a token is no number"))?;
            all.push(Other {
                pair: pair.clone(),
                key_hex: row.key_hex.clone(),
                token,
                seen: row.seen(&run.token),
            });
        }
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listing_names_its_other_runs_or_is_refused_whole() {
        let run = |token| json!({"token": token, "state": "completed", "is_verdict": false, "since_ms": 1});
        let listing = |key_hex, token| {
            let row = json!({
                "tenant": "acme", "operation": "pay", "key_hex": key_hex, "kept": run("9"), "others": [run("7"), run(token)],
                "unlisted": 0,
            });
            others_in(&json!({ "conflicts": [row] }).to_string())
        };
        assert_eq!(listing("6b", "8").unwrap().iter().map(|run| run.token).collect::<Vec<_>>(), [7, 8]);
        assert!(listing("6b", "8e3").is_err() && listing("k", "8").is_err() && others_in("[]").is_err());

        let verdict = json!({"token": "9", "state": "completed", "is_verdict": true, "since_ms": 1});
        let real = json!({"token": "7", "state": "completed", "outcome": "success", "is_verdict": false, "since_ms": 1});
        let row = json!({"tenant": "acme", "operation": "pay", "key_hex": "6b", "kept": verdict, "others": [real], "unlisted": 0});
        let refused = others_in(&json!({ "conflicts": [row] }).to_string()).err().unwrap();
        assert!(refused.to_string().contains("the run 7 has the real result"));
    }

    #[test]
    fn a_listing_with_the_only_result_of_a_request_is_refused() {
        let run = |outcome: Option<&str>, revision: Option<&str>| json!({"token": "7", "state": "", "outcome": outcome, "revision": revision, "is_verdict": false, "since_ms": 1});
        let is_refused = |kept, other| {
            let row = json!({"tenant": "acme", "operation": "pay", "key_hex": "6b", "kept": kept, "others": [other], "unlisted": 0});
            others_in(&json!({ "conflicts": [row] }).to_string()).is_err()
        };
        let paid = Some("success");
        assert!(is_refused(run(None, None), run(paid, None)));
        assert!(is_refused(run(paid, Some("1")), run(paid, None)));
        assert!(!is_refused(run(paid, None), run(paid, None)));
        assert!(!is_refused(run(None, Some("2")), run(paid, Some("1"))));
    }
}
