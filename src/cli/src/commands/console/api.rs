//! The calls of the console's page. They are no stable interface: page and calls come from one program.

use super::Console;
use super::inbox::is_readable;
use super::item::{Item, Named};
use super::query::{self, Query};
use super::verdict::{Order, get};
use crate::commands::copies::gap_advice;
use crate::render::json_answer;
use anyhow::{Context as _, ensure};
use hapax_core::{Blob, Reply};
use hapax_server::telemetry::report::{AlarmKind, Question};
use hapax_server::text::printable;
use serde::Deserialize;
use serde_json::{Value, json};

/// The rows of one screen.
const ROWS: usize = 50;

#[derive(Debug, Deserialize)]
#[serde(tag = "ask", rename_all = "snake_case")]
enum Ask {
    Inbox { query: Query, offset: usize, reload: bool },
    Csv { query: Query },
    Checkpoints { items: Vec<Named> },
    Verdict(Order),
    Key(Named),
    Tenant { tenant: String },
    State,
    User,
    Gaps,
    Runbook { kind: AlarmKind },
}

impl Console {
    pub(super) async fn answer(&self, body: &[u8]) -> anyhow::Result<Value> {
        match serde_json::from_slice(body).context("the call is not understood")? {
            Ask::Inbox { query, offset, reload } => {
                if reload || self.inbox.borrow().read_at_ms.is_none() {
                    self.reload();
                }
                Ok(self.screen(&query, offset))
            }
            Ask::Csv { query } => {
                let inbox = self.inbox.borrow();
                ensure!(inbox.read_at_ms.is_some() && !inbox.is_reading, "the list is still being read");
                let text = query::csv(&query.select(inbox.items.values(), self.session.wall_ms()))?;
                Ok(json!({ "text": text, "is_whole": inbox.omissions.is_empty() }))
            }
            Ask::Checkpoints { items } => Box::pin(self.checkpoints(&items)).await,
            Ask::Verdict(order) => Ok(json!(self.decide(&order).await?)),
            Ask::Key(named) => Box::pin(self.key(named)).await,
            Ask::Tenant { tenant } => Box::pin(self.session.report(&Question::Tenant { tenant })).await,
            Ask::State => Box::pin(self.session.report(&Question::State)).await,
            Ask::User => {
                let client = self.ranges().await.ok().map(|it| it.client);
                Ok(
                    json!({ "client": client, "cluster": self.session.client().seeds(), "options": self.options }),
                )
            }
            Ask::Gaps => Ok(json!(self.ranges().await?.gaps)),
            Ask::Runbook { kind } => Ok(runbook(kind).into()),
        }
    }

    fn screen(&self, query: &Query, offset: usize) -> Value {
        let inbox = self.inbox.borrow();
        let found = query.select(inbox.items.values(), self.session.wall_ms());
        let offset = offset.min(found.len().saturating_sub(1) / ROWS * ROWS);
        json!({
            "rows": found.iter().skip(offset).take(ROWS).map(|item| item.json()).collect::<Vec<_>>(),
            "offset": offset,
            "page_rows": ROWS,
            "found": found.len(),
            "all": inbox.items.len(),
            "totals": query::totals(&found),
            "without_value": found.iter().filter(|item| item.value.is_none()).count(),
            "oldest_ms": found.iter().map(|item| item.since_ms).min(),
            "omissions": inbox.omissions,
            "is_reading": inbox.is_reading,
            "read_at_ms": inbox.read_at_ms,
        })
    }

    /// For each item its checkpoint, which no listing has, or why that is not known.
    async fn checkpoints(&self, items: &[Named]) -> anyhow::Result<Value> {
        let ranges = self.ranges().await?;
        let checkpoint = async |named: &Named| -> anyhow::Result<Value> {
            let address = named.address()?;
            ensure!(is_readable(&ranges, &address), "needs the role reader");
            let Reply::State(view) = self.session.call(get(&address)).await?.reply else {
                anyhow::bail!("not read")
            };
            let bytes = view.detail.map(|detail| detail.checkpoint).unwrap_or_default();
            Ok(json!({ "token": view.token.to_string(), "text": printable::bytes(bytes.as_slice()) }))
        };
        let all =
            futures_util::future::join_all(items.iter().take(ROWS).map(|it| Box::pin(checkpoint(it)))).await;
        Ok(all
            .into_iter()
            .map(|it| it.unwrap_or_else(|error| json!({ "error": error.to_string() })))
            .collect())
    }

    /// The record and its lines. Either is shown without the other.
    async fn key(&self, named: Named) -> anyhow::Result<Value> {
        let address = named.address()?;
        let explain = Question::Explain { pair: named.pair, key_hex: named.key_hex };
        let (record, lines, ranges) = tokio::join!(
            Box::pin(self.session.call(get(&address))),
            Box::pin(self.session.report::<Value>(&explain)),
            self.ranges()
        );

        let view = record.as_ref().ok().and_then(|answer| match &answer.reply {
            Reply::State(view) => Some(view),
            _ => None,
        });
        let gap = match &record {
            Ok(answer) => Box::pin(gap_advice(&self.session, Some(&address), &answer.reply)).await,
            Err(_) => None,
        };
        // As text: a browser would round the numbers in JSON.
        let text = |bytes: &Blob| printable::bytes(bytes.as_slice());
        Ok(json!({
            "result": view.and_then(|it| it.outcome()?.result.kept()).map(text),
            "checkpoint": view.and_then(|it| it.detail.as_ref()).map(|it| text(&it.checkpoint)),
            "gap": gap,
            "record": record.as_ref().ok().map(json_answer),
            "record_error": record.as_ref().err().map(hapax_client::Error::text),
            "is_readable": ranges.is_ok_and(|ranges| is_readable(&ranges, &address)),
            "doubt": view.filter(|it| it.detail.is_some()).and_then(|it| Item::of_doubt(address.clone(), it)).map(|it| it.json()),
            "explanation": lines.as_ref().ok(),
            "explanation_error": lines.as_ref().err().map(ToString::to_string),
        }))
    }
}

fn runbook(kind: AlarmKind) -> &'static str {
    macro_rules! text {
        ($name:literal) => {
            include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/runbooks/", $name, ".md"))
        };
    }
    match kind {
        AlarmKind::InDoubt => text!("claim-in-doubt"),
        AlarmKind::SlowNode => text!("disk-slow"),
        AlarmKind::TimeHeld | AlarmKind::TimeAhead => text!("log-time-held"),
        AlarmKind::Refused
        | AlarmKind::Failed
        | AlarmKind::Rejected
        | AlarmKind::Released
        | AlarmKind::Stuck
        | AlarmKind::Unprotected => {
            text!("work-in-trouble")
        }
        _ => text!("anomaly"),
    }
}
