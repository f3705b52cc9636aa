//! `hapax init`: founds a cluster, once.

use super::status::nodes::printable;
use crate::args::Globals;
use crate::exit::Exit;
use crate::init::Init;
use crate::render::Screen;
use crate::session::client_config;
use clap::Args;
use hapax_client::Client;
use hapax_wire::founding::FoundingId;
use serde_json::json;
use std::cell::Cell;
use std::time::Duration;
use tokio::time::Instant;

/// How long the command waits before it reports what it is waiting for.
const NOTICE_TIMEOUT: Duration = Duration::from_secs(2);

/// Found a cluster, unless there is one
///
/// A node with an empty data directory never founds one by itself. Name every node in --cluster. The command waits up to --timeout for them, and for
/// all nodes in their cluster.nodes and cluster.join. If one has a cluster, nothing happens. If all are empty, they found one;
/// if exactly one was restored from a backup, it begins to serve. Exit status 1 if a node does not answer. It is safe to
/// repeat, also at the same time. With TLS it needs the role admin.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax init --cluster node-1:7401,node-2:7401,node-3:7401 --timeout 2m
  hapax init --cluster node-1:7401,node-2:7401,node-3:7401 --keep 5f0c2a7be1d94c38")]
pub(super) struct InitArgs {
    /// If several clusters have one cluster.id, keep the one with this founding id, and stop the others
    #[arg(long, value_name = "ID")]
    keep: Option<FoundingId>,
    /// Found a new cluster only within a day of this time, in RFC 3339. Give it in a job that may run again after all disks
    /// were lost
    #[arg(long, value_name = "TIME", value_parser = time)]
    within_a_day_of: Option<u64>,
}

impl InitArgs {
    /// Founds the cluster, and waits until its nodes are ready.
    pub(super) async fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let (began, has_said) = (Instant::now(), Cell::new(false));
        let waits = |why: &str| {
            if began.elapsed() >= NOTICE_TIMEOUT && !has_said.replace(true) {
                let _unread = screen.err(&format!("hapax: waiting: {}\n", printable(why)));
            }
        };
        let client = Client::connect_later(client_config(globals))?;
        let init = Init {
            client: &client,
            within: globals.timeout,
            keep: self.keep,
            decided_ms: self.within_a_day_of,
        };
        let mut outcome = init.run(&waits).await?;
        if outcome.has_founded && self.keep.is_none() {
            outcome.warnings.extend(init.unready(began + globals.timeout).await);
        }
        let result = match (self.keep, outcome.has_founded) {
            (Some(_), _) => "kept",
            (None, true) => "founded",
            (None, false) => "already founded",
        };
        let id = outcome.id.to_string();
        let text = format!("{result}: founding {id}\n");
        let json =
            json!({ "result": result.replace(' ', "_"), "founding": id, "warnings": outcome.warnings });
        screen.show(&json, &text)?;
        for warning in &outcome.warnings {
            screen.err(&format!("warning: {}\n", printable(warning)))?;
        }
        Ok(Exit::Ok)
    }
}

fn time(text: &str) -> Result<u64, &'static str> {
    let time = chrono::DateTime::parse_from_rfc3339(text).ok();
    time.and_then(|it| u64::try_from(it.timestamp_millis()).ok())
        .ok_or("not a time such as 2026-01-31T09:30:00Z")
}
