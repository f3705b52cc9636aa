//! `hapax restore`: makes the data directory of a new cluster's first node from a backup.

use super::server::{layers, refuse, setting};
use crate::exit::Exit;
use crate::render::Screen;
use crate::render::progress::bar;
use anyhow::ensure;
use clap::Args;
use hapax_core::{LogTime, Token};
use hapax_raft::log_time::stamp::JUMP_MAX_MS;
use hapax_server::backup::parallel::SHARDS_AT_ONCE;
use hapax_server::backup::{Backup, Manifest};
use hapax_server::config::{self, Flag};
use hapax_server::node::{Restore, RestoreProgress, World};
use hapax_server::text::times::{span, utc};
use indicatif::ProgressBar;
use serde_json::json;
use std::path::PathBuf;

/// How far this machine's clock may be behind that of the backup, ms.
const BEHIND_MAX_MS: u64 = 60_000;

/// What an operator must know after records may have been lost.
pub(super) const LOST_WORK: &str = "\
warning: a key whose record was lost is granted again, unless its claim says when it was first sent (first_sent).
  Reconcile with your own records before callers retry: see docs/operating/backup.md.
";

/// A warning for operators who know systems that are restored on every node.
const ONE_NODE: &str = "warning: restore on one node only. Each restore is a cluster of its own; the others get the records from this one.\n";

/// Create the first node of a new cluster from a backup
///
/// Stop the old cluster first: it would go on granting the same keys. The configuration is that of the new node, with a new
/// cluster.id, the same cluster.shards, and an empty data directory. Restore on one node only, and start it; the
/// others start with empty data directories, and join it.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax restore /backups/monday --config /etc/hapax/node-1.toml
  hapax server --config /etc/hapax/node-1.toml
  hapax init --cluster node-1:7401,node-2:7401,node-3:7401")]
pub(super) struct RestoreArgs {
    /// Restore from this directory, which `hapax backup` wrote
    dir: PathBuf,
    /// Read the new node's configuration from this TOML file
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Set a field of the configuration; may be repeated
    #[arg(long, value_name = "FIELD=VALUE", value_parser = setting)]
    set: Vec<Flag>,
    /// Give the highest token that callers have seen; needed if the old cluster was recovered or restored after this
    /// backup
    #[arg(long, value_name = "TOKEN")]
    above_token: Option<u64>,
    /// Restore although this machine's clock is before the backup, or more than seven days after it
    #[arg(long)]
    trust_clock: bool,
}

impl RestoreArgs {
    /// Verifies the backup and writes the data directory; blocks.
    pub(super) fn run(&self, screen: Screen, world: &World) -> anyhow::Result<Exit> {
        let config = match config::load(&layers(Some(self.config.clone()), self.set.clone())) {
            Ok(config) => config,
            Err(error) => return refuse(screen, &error),
        };
        hapax_host::files::hide_new_files();
        let backup = Backup::at(&self.dir);
        let (manifest, map) = backup.open()?;
        let now = LogTime(world.env.clock.wall_ms());
        if !self.trust_clock {
            check_clock(&manifest, now)?;
        }
        let epoch = self.above_token.map_or(0, |token| Token::from(token).epoch());
        let restore = Restore { backup: &backup, manifest: &manifest, map: &map, epoch, now };
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(SHARDS_AT_ONCE)
            .enable_all()
            .build()?;
        let progress = Progress { bar: bar("restoring", restore.bytes()), screen };
        let running = runtime.block_on(restore.run(&config, world, progress))?;
        let (records, began_ms) = (manifest.records(), manifest.began_ms);
        let reached_ms = manifest.routes.iter().filter_map(|copy| copy.reached_ms).fold(began_ms, u64::min);
        let (dir, began) = (config.node.data_dir.display(), utc(reached_ms));
        let text = format!(
            "restored {records} records into {dir}; work done after {began} may be missing\n\
             {running} claims were running, and are marked as possibly done\n"
        );
        screen.show(&json!({ "records": records, "running": running, "began_ms": began_ms, "reached_ms": reached_ms }), &text)?;
        screen.warn(&Vec::from_iter(manifest.routes.iter().flat_map(|copy| copy.shortfalls(began_ms))))?;
        let init =
            if config.cluster.founding.is_some() { "; then run `hapax init` with all nodes" } else { "" };
        screen.err(&format!(
            "{LOST_WORK}{ONE_NODE}\nnext: start `hapax server` with the same configuration, and the other nodes with empty \
             data directories{init}\n"
        ))?;
        Ok(Exit::Ok)
    }
}

/// Lines on standard error, and a bar below them.
#[derive(Clone)]
struct Progress {
    bar: ProgressBar,
    screen: Screen,
}

impl RestoreProgress for Progress {
    fn advance(&self, bytes: u64) {
        self.bar.inc(bytes);
    }

    fn say(&self, line: &str) {
        let _unread = self.bar.suspend(|| self.screen.err(&format!("{line}\n")));
    }
}

/// A clock that is ahead expires records early; one that is behind lets lost work pass as new.
fn check_clock(manifest: &Manifest, now: LogTime) -> anyhow::Result<()> {
    let advice = format!("Correct the clock, or add --trust-clock if it is {} now", utc(now.0));
    let (age_ms, behind_ms) =
        (now.0.saturating_sub(manifest.began_ms), manifest.began_ms.saturating_sub(now.0));
    ensure!(
        age_ms <= JUMP_MAX_MS,
        "the backup is {} old by this machine's clock, and records expire by it. {advice}",
        span(age_ms)
    );
    ensure!(
        behind_ms <= BEHIND_MAX_MS,
        "this machine's clock is {} before the backup. {advice}",
        span(behind_ms)
    );
    Ok(())
}
