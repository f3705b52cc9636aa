//! The checks of a start that need more than the configuration, for `--check-config`.
//!
//! Contract: nothing is created, changed or locked, so the node may be running. What the start would refuse is an
//! error. A port that is in use is a warning, because the node itself may hold it.

use super::startup::check_map;
use super::storage::fold;
use crate::config::{Config, Engine};
use crate::security::SecurityDir;
use anyhow::ensure;
use anyhow::{Context as _, bail};
use hapax_host::env::Env;
use hapax_host::files::is_in_memory;
use hapax_host::net::TcpListener;
use hapax_store::disk::{Disk as _, RealDisk};
use hapax_store::identity::{self, IdentityError};
use rustix::fs::{Access, access};
use std::io::ErrorKind;
use std::path::Path;

/// What the checks have found; each line begins with its field.
#[derive(Debug, Default)]
pub struct Findings {
    /// Reasons why the process would not start.
    pub errors: Vec<String>,
    /// Conditions that do not prevent the start.
    pub warnings: Vec<String>,
}

impl Findings {
    /// Checks what a node with this configuration would find on this machine, as this user.
    pub fn of_node(config: &Config) -> Self {
        let mut findings = Self::default();
        if let Some(Some(dir)) = findings.note(SecurityDir::open(config, &Env::real())) {
            findings.warnings.extend(dir.expiry_warnings());
            findings.note(dir.check_regions());
        }
        findings.note(data_dir(config));
        findings.note(check_on_disk(config));
        findings.warnings.extend(other_engine(config));
        if let Some(dir) = &config.audit.dir {
            findings.note(check_writable(dir).context("audit.dir"));
        }
        for (field, address) in config.listeners() {
            findings.listen(field, address);
        }
        findings
    }

    /// Keeps the error of a check.
    pub fn note<T>(&mut self, checked: anyhow::Result<T>) -> Option<T> {
        checked.map_err(|error| self.errors.push(format!("{error:#}"))).ok()
    }

    /// Checks that the address can be bound.
    pub fn listen(&mut self, field: &str, address: &str) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build();
        match runtime
            .and_then(|runtime| runtime.block_on(async { TcpListener::bind(address).await.map(drop) }))
        {
            Ok(()) => {}
            Err(error) if error.kind() == ErrorKind::AddrInUse => {
                self.warnings.push(format!("{field}: {address} is in use; it must be free at the start"));
            }
            Err(error) => self.errors.push(format!("{field}: cannot listen on {address}: {error}")),
        }
    }
}

/// Checks that the node's data outlasts a reboot.
///
/// # Errors
/// If the data directory, its log or its records are on a file system in memory.
pub fn check_on_disk(config: &Config) -> anyhow::Result<()> {
    let dir = &config.node.data_dir;
    match [dir.clone(), dir.join("log"), dir.join("records")].iter().find(|dir| is_in_memory(dir)) {
        Some(dir) => bail!(
            "node.data_dir: {} is on a file system in memory, so a reboot loses all records, and their keys run again. \
             Put it on a disk. To try Hapax, use `hapax dev`",
            dir.display()
        ),
        None => Ok(()),
    }
}

fn data_dir(config: &Config) -> anyhow::Result<()> {
    let dir = &config.node.data_dir;
    if !is_in_use(dir, fold(config.cluster_id())).context("node.data_dir")? {
        return Ok(());
    }
    // A node that has not met its cluster yet has no map.
    hapax_cluster::backup::verify::map(&RealDisk, dir).map_or(Ok(()), |map| check_map(config, &map))
}

/// A warning if the records are those of the other engine. The node then starts only if it can rebuild them.
pub(super) fn other_engine(config: &Config) -> Option<String> {
    let (own, other) = match config.storage.engine {
        Engine::Fjall => ("fjall", "sled"),
        Engine::Sled => ("sled", "fjall"),
    };
    let has = |engine| config.node.data_dir.join("records").join(engine).exists();
    (has(other) && !has(own))
        .then(|| format!("storage.engine: is {own}, but the data directory was created with {other}"))
}

/// Whether a node of this cluster has used the directory; an error if it cannot use it.
fn is_in_use(dir: &Path, expected: u64) -> anyhow::Result<bool> {
    check_writable(dir)?;
    match identity::read(&RealDisk, dir)? {
        Some(found) if found.cluster_id == expected => Ok(true),
        Some(found) => bail!(IdentityError::WrongCluster { found: found.cluster_id, expected }),
        None if dir.exists() && RealDisk.list(dir)?.iter().any(|name| identity::is_data(name)) => {
            bail!(IdentityError::Missing(dir.to_owned()))
        }
        None => Ok(false),
    }
}

/// Checks that this process could create files in `dir`, and `dir` itself if it is missing.
fn check_writable(dir: &Path) -> anyhow::Result<()> {
    let existing = dir.ancestors().find(|path| path.symlink_metadata().is_ok()).unwrap_or(Path::new("."));
    ensure!(existing.is_dir(), "{} is not a directory", existing.display());
    access(existing, Access::WRITE_OK | Access::EXEC_OK)
        .with_context(|| format!("cannot write in {}", existing.display()))
}
