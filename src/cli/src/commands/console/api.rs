//! The calls of the console's page. They are no stable interface: page and calls come from one program.

use super::inbox::Inbox;
use super::item::Named;
use super::query::{self, Query};
use super::verdict::Order;
use super::{Console, plain, roles};
use anyhow::{Context as _, ensure};
use hapax_server::telemetry::report::{AlarmKind, Question};
use serde::Deserialize;
use serde_json::{Value, json};

/// The rows of one screen.
const ROWS: usize = 50;

#[derive(Debug, Deserialize)]
#[serde(tag = "ask", rename_all = "snake_case")]
enum Ask {
    Inbox { tab: String, query: Query, offset: usize, reload: bool },
    Csv { tab: String, query: Query },
    Checkpoints { items: Vec<Named> },
    Verdict(Order),
    Key(Named),
    Run { item: Named, token: String, is_kept: bool },
    Tenant { tenant: String },
    State,
    User,
    Gaps,
    Runbook { kind: AlarmKind },
}

impl Console {
    pub(super) async fn answer(&self, body: &[u8]) -> anyhow::Result<Value> {
        match serde_json::from_slice(body).context("the call is not understood")? {
            Ask::Inbox { tab, query, offset, reload } => {
                let inbox = self.inbox(&tab, reload)?;
                let unread = if query.text.is_empty() {
                    0
                } else {
                    Box::pin(self.read_checkpoints(&inbox, &query.without_text())).await
                };
                Ok(self.screen(&inbox.borrow(), &query, offset, unread))
            }
            Ask::Csv { tab, query } => {
                let inbox = self.inboxes.borrow_mut().of(&tab);
                let inbox = inbox.context("the console no longer holds this list; press Reload")?;
                let unread = Box::pin(self.read_checkpoints(&inbox, &query.without_text())).await;
                Box::pin(self.read_checkpoints(&inbox, &query)).await;
                let inbox = inbox.borrow();
                ensure!(!inbox.is_reading, "the list is still being read");
                let text = query::csv(&query.select(inbox.items.values(), self.session.wall_ms()))?;
                Ok(json!({ "text": text, "is_whole": omissions(&inbox, &query, unread).is_empty() }))
            }
            Ask::Checkpoints { items } => Box::pin(self.checkpoints(&items)).await,
            Ask::Verdict(order) => Ok(json!(self.decide(&order).await?)),
            Ask::Key(named) => Box::pin(self.key(named)).await,
            Ask::Run { item, token, is_kept } => Box::pin(self.result_of_run(item, &token, is_kept)).await,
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

    fn screen(&self, inbox: &Inbox, query: &Query, offset: usize, unread: usize) -> Value {
        let found = query.select(inbox.items.values(), self.session.wall_ms());
        let offset = offset.min(found.len().saturating_sub(1) / ROWS * ROWS);
        json!({
            "rows": found.iter().skip(offset).take(ROWS).map(|item| item.json(&inbox.ranges)).collect::<Vec<_>>(),
            "offset": offset,
            "page_rows": ROWS,
            "found": found.len(),
            "all": inbox.items.len(),
            "totals": query::totals(&found),
            "without_value": found.iter().filter(|item| item.value.is_none()).count(),
            "oldest_ms": found.iter().map(|item| item.since_ms).min(),
            "omissions": omissions(inbox, query, unread),
            "is_reading": inbox.is_reading,
            "read_at_ms": inbox.read_at_ms,
        })
    }

    /// For each item its checkpoint, which no listing has, or why that is not known.
    async fn checkpoints(&self, items: &[Named]) -> anyhow::Result<Value> {
        let ranges = self.ranges().await?;
        let checkpoint = async |named: &Named| -> anyhow::Result<Value> {
            let (token, text) = self.checkpoint(&named.address()?, &ranges).await?;
            Ok(json!({ "token": token.to_string(), "text": text }))
        };
        let all =
            futures_util::future::join_all(items.iter().take(ROWS).map(|it| Box::pin(checkpoint(it)))).await;
        Ok(all.into_iter().map(|it| it.unwrap_or_else(|error| json!({ "error": plain(&error) }))).collect())
    }
}

/// What a query may miss; the checkpoints of `unread` doubts are not known.
fn omissions(inbox: &Inbox, query: &Query, unread: usize) -> Vec<String> {
    let mut all = Vec::from_iter(inbox.omissions.iter().cloned());
    let tenant = &query.tenant;
    if !tenant.is_empty() && !inbox.is_reading && !roles::lists_all_of(&inbox.ranges, tenant) {
        all.push(format!(
            "To list all doubts of {tenant}, you need the role resolver, reader or operator for it."
        ));
    }
    if unread > 0 && !query.text.is_empty() {
        all.push(format!("The checkpoints of {unread} doubts were not searched: choose a tenant or an age."));
    }
    all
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
        | AlarmKind::Silence
        | AlarmKind::Unprotected => {
            text!("work-in-trouble")
        }
        _ => text!("anomaly"),
    }
}
