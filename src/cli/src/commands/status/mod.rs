//! `hapax status`: the cluster's condition, nodes, shards, leaders, log positions, records.
//!
//! Contract: the exit status follows only from what each node says about itself. The report of the whole cluster adds figures,
//! and the command works without it, as it must without a cluster or a quorum.

mod findings;
mod json;
pub(crate) mod nodes;
mod tables;
#[cfg(test)]
mod tests;
mod text;

use crate::args::Globals;
use crate::exit::Exit;
use crate::render::Screen;
use crate::render::reports::Commands;
use crate::session::{Session, client_config};
use clap::Args;
use findings::Findings;
use hapax_server::telemetry::report::Question;
use nodes::Nodes;
use std::time::Duration;

/// Show nodes, shards, leaders, log positions and records
///
/// The first line says whether the cluster is healthy, degraded or down, and why. The last 24 hours, active alarms and claims
/// in doubt follow, if a node can report them.
///
/// Exit status 1 if a node does not answer, accepts no new claims or is refused for its version, if a shard has no leader, or
/// if the nodes of --cluster are not one cluster. Alarms and claims in doubt do not change it.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax status
  hapax status --watch
  hapax status --json | jq '.shards[] | select(.leader == null)'")]
pub(super) struct StatusArgs {
    /// Refresh the status every second
    #[arg(long)]
    watch: bool,
}

impl StatusArgs {
    /// Prints the status, once or until the user stops it.
    pub(super) async fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let session = Session::open(globals, screen).await?;
        let (config, commands) = (client_config(globals), Commands { options: globals.to_reach() });
        loop {
            let (reports, own, state) = tokio::join!(
                session.client().status(),
                Nodes::ask(session.client(), &config),
                session.report(&Question::State)
            );
            let state = state.map_err(|error| format!("{error:#}"));
            let found = Findings { reports, table: session.client().table(), own, state };
            if screen.json {
                screen.json(&json::as_json(&found))?;
            } else {
                if self.watch {
                    screen.clear()?;
                }
                screen.sheet(&text::as_text(&found, &commands, session.wall_ms()))?;
            }
            if !self.watch || screen.is_unread() {
                return Ok(if found.is_healthy() { Exit::Ok } else { Exit::Error });
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
            let _keeps_the_old_table = session.client().refresh_table().await;
        }
    }
}
