//! `hapax doctor`: checks a machine and a running cluster for what causes trouble in production.
//!
//! Contract: it changes nothing, so the node may be running. What it could not check is reported as skipped or failed, never
//! as fine.

mod backups;
mod check;
mod cluster;
mod machine;
mod regions;
mod shards;
#[cfg(test)]
mod tests;

use super::server::{layers, refuse};
use crate::args::Globals;
use crate::exit::Exit;
use crate::render::Screen;
use check::{Check, Grade};
use clap::Args;
use cluster::Answers;
use hapax_host::env::Env;
use hapax_server::config;
use hapax_server::text::values;
use hapax_tls::{Credentials, Directory, Kind};
use hapax_wire::ClusterId;
use serde_json::json;
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

/// Check a machine and a running cluster for what causes trouble in production
///
/// Each finding says what to do. For the checks of a machine, run it there as the node's user, with --config; it then writes
/// to a temporary file in the data directory for up to 2 s. With TLS, the checks of the cluster need the role monitor, and that of
/// the peer addresses needs admin. In a region it also checks the routes: their voters, clocks, lag, gaps, conflicts and policies.
///
/// Exit status 1 if a check fails. Warnings and skipped checks do not change it.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax doctor --backups /backups
      the cluster of --cluster, and its last backup
  sudo -u hapax hapax doctor --config /etc/hapax/node.toml --no-cluster
      this machine, also before the node's first start")]
pub(super) struct DoctorArgs {
    /// Also check this machine, for the node with this configuration file
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Do not contact the cluster
    #[arg(long)]
    no_cluster: bool,
    /// Look for the last backup in this directory or at this URL, and directly below it
    #[arg(long, value_name = "PLACE")]
    backups: Option<OsString>,
    /// Fail if the last backup is older than this
    #[arg(long, value_name = "SPAN", default_value = "25h", value_parser = values::duration)]
    backup_age: Duration,
    /// Exit with status 1 for warnings, too
    #[arg(long)]
    strict: bool,
}

impl DoctorArgs {
    /// Runs the checks, and prints each.
    pub(super) async fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let own = globals.security_dir.as_ref().and_then(|dir| Directory::new(dir).read().ok());
        let holder = own.and_then(|files| Credentials::read(&files).ok()).map(|it| it.identity.kind);
        let (mut checks, mut cluster_id, mut founding) = (Vec::new(), None, None);
        if let Some(file) = &self.config {
            let mut layers = layers(Some(file.clone()), Vec::new());
            // The variable names this command's certificate, and in a node's environment the node's.
            layers
                .environment
                .retain(|(name, _)| name != "HAPAX_SECURITY_DIR" || holder != Some(Kind::Client));
            let (config, warnings) = match config::load_with_warnings(&layers) {
                Ok(loaded) => loaded,
                Err(error) => return refuse(screen, &error),
            };
            cluster_id = Some(ClusterId(config.cluster_id()));
            checks.extend(tokio::task::spawn_blocking(move || machine::check(&config, warnings)).await?);
        } else {
            checks.push(Check::skipped("machine", "give --config on each node's machine"));
        }
        if self.no_cluster {
            checks.push(Check::skipped("cluster", "--no-cluster was given"));
        } else if holder == Some(Kind::Node) {
            checks.push(Check::skipped(
                "cluster",
                "a node's certificate has no role: give a client's as --security-dir",
            ));
        } else {
            checks.extend(globals.security_dir.as_deref().map(cluster::own_certificate));
            match Answers::ask(globals, screen).await {
                Ok(answers) => {
                    (cluster_id, founding) = (answers.cluster.or(cluster_id), answers.founding);
                    checks.extend(answers.checks());
                    checks.extend(answers.routes.iter().flat_map(regions::Routes::checks));
                }
                Err(error) => checks.push(cluster::unreachable(&error)),
            }
        }
        checks.push(backups::check(
            self.backups.as_deref(),
            cluster_id,
            founding,
            self.backup_age,
            Env::real().clock.wall_ms(),
        ));
        if screen.json {
            screen.json(&json!({ "checks": checks }))?;
        } else {
            screen.sheet(&check::sheet(&checks))?;
        }
        let limit = if self.strict { Grade::Warning } else { Grade::Failed };
        Ok(if checks.iter().any(|check| check.grade >= limit) { Exit::Error } else { Exit::Ok })
    }
}
