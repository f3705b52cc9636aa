//! `hapax list`: the records of a tenant and of those below it, or of all tenants.

use crate::args::{Globals, ms, operation};
use crate::session::Session;
use clap::Args;
use hapax_core::flow::FlowsAsk;
use hapax_core::request::{Ask, ListAsk};
use hapax_core::view::Row;
use hapax_core::{Address, Operation, Reply, StateKind, limits};
use hapax_server::text::times::span;
use hapax_server::text::values;
use std::time::Duration;

/// List records of a tenant and of all tenants below it, shard by shard
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax list --state in_doubt
      the records to be resolved, of all operations of the tenant
  hapax list --state in_doubt --tenant acme
      the same for acme and for acme/m-42, acme/m-43, …
  hapax list --all --state in_doubt --older 5m
      those of every tenant that have been in doubt for 5 minutes or more
  hapax list --all --unfinished
      the flows that stand still, each with its last step and the cause
  hapax list payments.charge --limit 1000 --json | jq -r '.rows[].key'")]
pub(super) struct ListArgs {
    /// List only this operation, such as payments.charge
    #[arg(value_name = "OPERATION", value_parser = operation)]
    pub(super) operation: Option<Operation>,
    /// List only this state: claimed, open, in_doubt, completed or spent
    #[arg(long, value_name = "STATE", value_parser = values::state)]
    pub(super) state: Option<StateKind>,
    /// List only flows that have begun and have no holder: a worker goes on with them, unless they are blocked
    #[arg(long, conflicts_with = "state")]
    unfinished: bool,
    /// List the records of every tenant, whatever --tenant says; needs the role reader or operator for '*'
    #[arg(long)]
    pub(super) all: bool,
    /// List only records that have been in their state for at least this long, such as 5m; a spent record counts from
    /// its completion
    #[arg(long, value_name = "DURATION", value_parser = values::duration)]
    pub(super) older: Option<Duration>,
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
        let operation =
            self.operation.as_ref().map(|operation| format!("operation {} of ", operation.as_str()));
        let age = self.older.map(|older| format!(" that is older than {}", span(ms(older))));
        let (operation, age) = (operation.unwrap_or_default(), age.unwrap_or_default());
        if self.all {
            return format!("{operation}any tenant{age}");
        }
        format!("{operation}tenant {}{age}; --all searches every tenant", globals.tenant.as_str())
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
                // A shard's log time stands still while it is idle, and this machine's clock may be behind.
                let now_ms = session.wall_ms().max(answer.witness.map_or(0, |witness| witness.time.0));
                listed.rows.extend(page.rows.into_iter().filter(|row| self.is_old_enough(row, now_ms)));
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

    fn is_old_enough(&self, row: &Row, now_ms: u64) -> bool {
        let age_ms = row.view.since.map_or(0, |since| now_ms.saturating_sub(since.0));
        self.older.is_none_or(|older| age_ms >= ms(older))
    }

    fn ask(&self, globals: &Globals, shard: u32, after: Option<Address>) -> Ask {
        // The nodes do not filter by age, so any number of their rows may be too young.
        let rows = if self.older.is_some() { limits::LIST_ROWS } else { self.limit.saturating_add(1) };
        let of_all = ListAsk {
            operation: self.operation.clone(),
            state: self.state,
            after,
            limit: rows.min(limits::LIST_ROWS),
            ..ListAsk::of_all_tenants(shard)
        };
        let list =
            if self.all { of_all } else { ListAsk { tenants: globals.tenant.clone().into(), ..of_all } };
        if self.unfinished { Ask::Flows(FlowsAsk { list, only_due: false }) } else { Ask::List(list) }
    }
}
