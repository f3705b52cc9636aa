//! A Redis or Valkey of this run's own, with every write in its log.

use super::{find, free_ports};
use anyhow::{Context as _, Result};
use hapax_nodes::process::NodeProcess;
use std::path::Path;
use std::process::Command;

/// The program.
pub const PROGRAM: &str = "redis-server";
/// The program for nodes with replicas: Debian 12's Redis is too old for `WAITAOF`.
pub const VALKEY: &str = "valkey-server";

/// When its log is synced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sync {
    /// Before a write is answered.
    Always,
    /// Each second, behind the answers.
    EverySecond,
}

/// Starts one in a directory; tells its port too.
///
/// # Errors
/// When it is not installed or cannot be run.
pub fn start(dir: &Path, sync: Sync) -> Result<(NodeProcess, u16)> {
    launch(PROGRAM, dir, sync, &[])
}

/// Starts a Valkey that syncs each write, in a new directory. It is a replica if it gets the port of a primary.
///
/// # Errors
/// When it is not installed or cannot be run.
pub fn start_valkey(dir: &Path, primary: Option<u16>) -> Result<(NodeProcess, u16)> {
    std::fs::create_dir(dir)?;
    match primary.map(|port| port.to_string()) {
        Some(port) => launch(VALKEY, dir, Sync::Always, &["--replicaof", "127.0.0.1", &port]),
        None => launch(VALKEY, dir, Sync::Always, &["--repl-diskless-sync-delay", "0"]),
    }
}

fn launch(program: &str, dir: &Path, sync: Sync, more: &[&str]) -> Result<(NodeProcess, u16)> {
    let port = *free_ports(1)?.first().context("one port")?;
    let mut command = Command::new(find(program).with_context(|| format!("{program} is not installed"))?);
    let sync = match sync {
        Sync::Always => "always",
        Sync::EverySecond => "everysec",
    };
    command.args(["--bind", "127.0.0.1", "--port", &port.to_string(), "--dir"]).arg(dir);
    command.args(["--appendonly", "yes", "--appendfsync", sync, "--save", ""]).args(more);
    Ok((NodeProcess::start(command, &dir.join("said"))?, port))
}
