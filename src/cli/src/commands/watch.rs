//! `hapax watch`: answers as they are given.
//!
//! Contract: standard output has only answers. Every gap in them is reported on standard error: answers that were dropped,
//! a node that is silent, a lost connection. No signal is handled, so Ctrl-C ends the command even while its output blocks.

use crate::args::{self, Globals, paste};
use crate::exit::Exit;
use crate::render::figures::{age, counted, instant};
use crate::render::sheet::Sheet;
use crate::render::{Screen, reports};
use crate::session::{Session, ask};
use clap::Args;
use clap::builder::PossibleValuesParser;
use hapax_client::ErrorCode;
use hapax_core::{Key, Operation};
use hapax_server::telemetry::report::{AnswerLine, Missing, Question, WatchFilter, Watched};
use hapax_server::telemetry::watch::replies;
use hapax_server::text::values::{self};
use std::time::Duration;

/// The time between two questions for new answers.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The time between two attempts to connect again.
const RECONNECT_BACKOFF: Duration = Duration::from_secs(1);

/// Show answers as they are given, until Ctrl-C
///
/// It shows the tenant and those below it, at most 1000 answers a second, with times in UTC. With --json, each answer is one
/// object on a line. Answers that are missed are reported on standard error. It needs the role operator.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax watch payments.charge --tenant acme
  hapax watch payments.charge order-991
  hapax watch --all --reply mismatch --json | jq -r .key.text")]
pub(super) struct WatchArgs {
    /// Show only this operation, such as payments.charge
    #[arg(value_name = "OPERATION", value_parser = args::operation)]
    operation: Option<Operation>,
    /// Show only this idempotency key
    #[arg(value_name = "KEY", value_parser = args::key())]
    key: Option<Key>,
    /// Give the key in hex digits, if it cannot be typed
    #[arg(long, value_name = "HEX", value_parser = values::key_hex, conflicts_with = "key", requires = "operation")]
    key_hex: Option<Key>,
    /// Show only this reply
    #[arg(long, value_name = "REPLY", value_parser = PossibleValuesParser::new(replies()))]
    reply: Option<String>,
    /// Show all tenants, whatever --tenant says; it needs the role for `*`
    #[arg(long)]
    all: bool,
}

impl WatchArgs {
    /// Prints answers until nobody reads them.
    pub(super) async fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let session = Session::open(globals, screen).await?;
        let question = Question::Watch(self.filter(globals));
        let mut inspector = session.client().inspect().await?;
        let mut watched: Watched = ask(&mut inspector, &question).await?;
        screen.notes(&[format!("watching {}; Ctrl-C ends it", self.scope(globals))])?;
        let mut missing = Vec::new();
        loop {
            let answered_ms = session.wall_ms();
            print(&watched.lines, screen, answered_ms)?;
            screen.notes(&gaps(&watched, &missing))?;
            missing = watched.missing;
            tokio::time::sleep(POLL_INTERVAL).await;
            if screen.is_unread() {
                return Ok(Exit::Ok);
            }
            let error = match ask(&mut inspector, &question).await {
                Ok(next) => {
                    watched = next;
                    continue;
                }
                Err(error) if is_passing(&error) => error,
                Err(error) => return Err(error),
            };
            screen.notes(&[format!("lost the connection, and trying again: {error}")])?;
            (inspector, watched) = loop {
                let again = async {
                    let mut inspector = session.client().inspect().await?;
                    let watched = ask(&mut inspector, &question).await?;
                    anyhow::Ok((inspector, watched))
                };
                match Box::pin(again).await {
                    Ok(connected) => break connected,
                    Err(error) if !is_passing(&error) => return Err(error),
                    Err(_) if screen.is_unread() => return Ok(Exit::Ok),
                    Err(_) => tokio::time::sleep(RECONNECT_BACKOFF).await,
                }
            };
            let pause = age(session.wall_ms().saturating_sub(answered_ms));
            screen.notes(&[format!("connected again after {pause}: answers of that time were missed")])?;
        }
    }

    fn key(&self) -> Option<&Key> {
        self.key.as_ref().or(self.key_hex.as_ref())
    }

    pub(super) fn filter(&self, globals: &Globals) -> WatchFilter {
        WatchFilter {
            tenant: (!self.all).then(|| globals.tenant.as_str().to_owned()),
            operation: self.operation.as_ref().map(|operation| operation.as_str().to_owned()),
            key_hex: self.key().map(|key| hex::encode(key.as_bytes())),
            reply: self.reply.clone(),
        }
    }

    /// What is watched, in words: a mistyped name must not look like silence.
    fn scope(&self, globals: &Globals) -> String {
        let tenants = format!("tenant {} and those below it", globals.tenant.as_str());
        let parts = [
            Some(if self.all { "all tenants".to_owned() } else { tenants }),
            self.operation.as_ref().map(|operation| format!("operation {}", operation.as_str())),
            self.key().map(|key| format!("key {}", paste::key(key.as_bytes()))),
            self.reply.as_ref().map(|reply| format!("reply {reply}")),
        ];
        parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
    }
}

/// Whether another node, or the same one later, may answer.
fn is_passing(error: &anyhow::Error) -> bool {
    use ErrorCode::{Forbidden, Invalid, Unauthenticated, WrongCluster};
    let code = error.downcast_ref::<hapax_client::Error>().map(hapax_client::Error::code);
    !matches!(code, None | Some(Forbidden | Invalid | Unauthenticated | WrongCluster))
}

fn print(lines: &[AnswerLine], screen: Screen, now_ms: u64) -> anyhow::Result<()> {
    if screen.json {
        lines.iter().try_for_each(|line| Ok(screen.json(&serde_json::to_value(line)?)?))
    } else {
        Ok(screen.sheet(&as_text(lines, now_ms))?)
    }
}

fn as_text(lines: &[AnswerLine], now_ms: u64) -> Sheet {
    const VERB_AT: usize = 14;
    const REPLY_AT: usize = 24;
    const PAIR_AT: usize = 35;
    let mut sheet = Sheet::default();
    for line in lines {
        let first = [
            (0, instant(line.at_ms, now_ms).into()),
            (VERB_AT, reports::verb(line).into()),
            (REPLY_AT, reports::reply(&line.reply)),
        ];
        let rest = [
            line.pair.as_ref().map(reports::pair),
            line.key.as_ref().map(reports::key),
            Some(reports::caller(&line.client, line.from.as_deref())),
            Some(line.detail.clone()),
            line.trace.as_ref().map(|trace| format!("trace {trace}")),
        ];
        let rest = rest
            .into_iter()
            .enumerate()
            .filter_map(|(i, cell)| Some((if i == 0 { PAIR_AT } else { 0 }, cell?.into())));
        sheet.cells(first.into_iter().chain(rest), VERB_AT);
    }
    sheet
}

/// What is newly missing from the answers; `before` are the nodes that were missing from the last ones.
fn gaps(watched: &Watched, before: &[Missing]) -> Vec<String> {
    let fallen = watched.missing.iter().filter(|it| !before.contains(it));
    let back = before.iter().filter(|it| watched.missing.iter().all(|now| now.node != it.node));
    let dropped = counted(watched.dropped, "answer");
    (fallen.map(|it| format!("{} {}: its answers are missing", it.node, it.why)))
        .chain(back.map(|it| format!("{} is no longer missing", it.node)))
        .chain(
            (watched.dropped > 0).then(|| format!("dropped {dropped}: there are too many; narrow the watch")),
        )
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::render::sheet::checks::{hostile, plain};
    use hapax_server::telemetry::report::{Pair, ShownKey};

    fn line(key: &str, detail: &str) -> AnswerLine {
        AnswerLine {
            node: "node-1".to_owned(),
            at_ms: 3_600_120,
            until_ms: 3_600_120,
            count: 1,
            index: None,
            verb: "claim".to_owned(),
            reply: "mismatch".to_owned(),
            detail: detail.to_owned(),
            client: String::new(),
            from: Some("10.0.3.9".to_owned()),
            trace: None,
            pair: Some(Pair { tenant: "acme".to_owned(), operation: "payments.charge".to_owned() }),
            key: Some(ShownKey::new(key.as_bytes(), 1)),
        }
    }

    #[test]
    fn an_answer_takes_one_line_if_it_can() {
        assert_eq!(
            plain(&as_text(&[line("order-991", ""), line("order-992", "amount differs")], 0)),
            "\
01:00:00.120  claim     mismatch   acme payments.charge  order-991  10.0.3.9
01:00:00.120  claim     mismatch   acme payments.charge  order-992  10.0.3.9
              amount differs
"
        );
    }

    #[test]
    fn hostile_texts_cannot_forge_an_answer() {
        let text =
            plain(&as_text(&[AnswerLine { client: hostile(), ..line(&hostile(), &hostile()) }], u64::MAX));
        assert_eq!(text.lines().filter(|line| !line.starts_with(' ')).count(), 1, "{text}");
    }

    #[test]
    fn each_gap_is_reported_once() {
        let silent = vec![Missing { node: "node-3".to_owned(), why: "is silent".to_owned() }];
        let watched = Watched { missing: silent.clone(), ..Watched::default() };
        assert_eq!(gaps(&watched, &[]), ["node-3 is silent: its answers are missing"]);
        assert!(gaps(&watched, &silent).is_empty());
        assert_eq!(
            gaps(&Watched { dropped: 1200, ..Watched::default() }, &silent),
            ["node-3 is no longer missing", "dropped 1,200 answers: there are too many; narrow the watch"]
        );
    }
}
