//! `hapax list`: the records of a tenant and of those below it, or of one of its operations.

use crate::args::{Globals, operation};
use crate::session::Session;
use clap::Args;
use hapax_core::request::{Ask, ListAsk};
use hapax_core::view::Row;
use hapax_core::{Address, Operation, Reply, StateKind, limits};
use hapax_server::text::values;

/// List records of a tenant and of all tenants below it, shard by shard
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax list --state in_doubt
      the records to be resolved, of all operations of the tenant
  hapax list --state in_doubt --tenant acme
      the same for acme and for acme/m-42, acme/m-43, …
  hapax list payments.charge --limit 1000 --json | jq -r '.rows[].key'")]
pub(super) struct ListArgs {
    /// List only this operation, such as payments.charge
    #[arg(value_name = "OPERATION", value_parser = operation)]
    pub(super) operation: Option<Operation>,
    /// List only this state: claimed, open, in_doubt, completed or spent
    #[arg(long, value_name = "STATE", value_parser = values::state)]
    pub(super) state: Option<StateKind>,
    /// List at most this many records: 1 to 100000
    #[arg(long, value_name = "NUMBER", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub(super) limit: u32,
}

/// The result of a listing.
pub(super) struct Listed {
    /// The rows, shard by shard.
    pub(super) rows: Vec<Row>,
    /// Whether there are more.
    pub(super) more: bool,
    /// Shards that could not answer, with the error.
    pub(super) failed: Vec<(u32, hapax_client::Error)>,
}

impl ListArgs {
    /// The scope of an empty listing: a mistyped name must not look like an all-clear.
    pub(super) fn scope(&self, globals: &Globals) -> String {
        let tenant = format!("tenant {}", globals.tenant.as_str());
        match &self.operation {
            Some(operation) => format!("operation {} of {tenant}", operation.as_str()),
            None => tenant,
        }
    }

    /// Reads every shard until there are enough rows. An unavailable shard does not hide the others.
    pub(super) async fn rows(&self, globals: &Globals, session: &Session) -> anyhow::Result<Listed> {
        let limit = usize::try_from(self.limit).unwrap_or(usize::MAX);
        let mut listed = Listed { rows: Vec::new(), more: false, failed: Vec::new() };
        for shard in 0..session.shards() {
            let mut after: Option<Address> = None;
            loop {
                let answer = match session.call(self.ask(globals, shard, after.take())).await {
                    Ok(answer) => answer,
                    Err(error) => {
                        listed.failed.push((shard, error));
                        break;
                    }
                };
                let Reply::Page(page) = answer.reply else {
                    anyhow::bail!("a listing was answered with {}", answer.reply.name());
                };
                listed.rows.extend(page.rows);
                // One row more than requested shows that there are more.
                if listed.rows.len() > limit {
                    listed.rows.truncate(limit);
                    listed.more = true;
                    return Ok(listed);
                }
                match page.next {
                    Some(next) => after = Some(next),
                    None => break,
                }
            }
        }
        Ok(listed)
    }

    fn ask(&self, globals: &Globals, shard: u32, after: Option<Address>) -> Ask {
        Ask::List(ListAsk {
            shard,
            tenant: globals.tenant.clone(),
            operation: self.operation.clone(),
            state: self.state,
            after,
            limit: self.limit.saturating_add(1).min(limits::LIST_ROWS),
        })
    }
}
