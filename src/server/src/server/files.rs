//! The rights of the process to files: how many may be open, where it may write, and who may read new ones.

use super::Tuning;
use super::budget::{self, Budget, Sockets};
use crate::config::Config;
use anyhow::{Context as _, ensure};
use hapax_host::arrivals::PortLimits;
use rustix::fs::{Access, Mode, access};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit, umask};
use std::path::Path;

/// Denies other users access to the files that this process creates from now on: they hold results. The group keeps what
/// the process was started with.
pub(crate) fn hide_new_files() {
    let inherited = umask(Mode::RWXO);
    umask(inherited | Mode::RWXO);
}

/// Checks that this process could create files in `dir`, and `dir` itself if it is missing.
pub(super) fn check_writable(dir: &Path) -> anyhow::Result<()> {
    let existing = dir.ancestors().find(|path| path.symlink_metadata().is_ok()).unwrap_or(Path::new("."));
    ensure!(existing.is_dir(), "{} is not a directory", existing.display());
    access(existing, Access::WRITE_OK | Access::EXEC_OK)
        .with_context(|| format!("cannot write in {}", existing.display()))
}

/// Lowers the limits of a node's ports and engine until they fit below the limit of open files. If sockets could use up
/// the file descriptors, the node could not write its own files, and would stop.
pub(super) fn fit_node(config: &mut Config, tuning: &mut Tuning) {
    let allowed = raise_limit();
    let wanted = Budget::wanted(count(config.limits.connections), count(config.http.connections));
    let budget = wanted.within(allowed);
    let Budget { engine, clients, api, peers, monitors, arrivals } = budget;
    if budget.is_short_of(wanted) {
        tracing::warn!(
            allowed,
            needed = wanted.needed(),
            connections = clients,
            api,
            peers,
            monitors,
            "the limit of open files is too low for limits.connections: accepting fewer clients"
        );
    }
    (config.limits.connections, config.http.connections) = (setting(clients), setting(monitors));
    tuning.records.engine.open_files = engine;
    tuning.limits.peer_port = PortLimits { connections: peers, arrivals };
    tuning.sockets = Sockets { client_arrivals: arrivals, api: PortLimits { connections: api, arrivals } };
}

/// The number of a gateway's connections that fit below the limit of open files, at most `connections`. Each takes `files`
/// descriptors.
pub(crate) fn affordable(connections: u32, files: u32) -> u32 {
    let allowed = raise_limit();
    let (affordable, needed) = budget::of_gateway(allowed, count(connections), count(files));
    if affordable < count(connections) {
        tracing::warn!(
            allowed,
            needed,
            connections = affordable,
            "the limit of open files is too low for limits.connections: accepting fewer clients"
        );
    }
    setting(affordable)
}

/// Raises the soft limit of open files to the hard one, and returns it.
fn raise_limit() -> usize {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
        tracing::warn!(%error, "failed to raise the limit of open files");
    }
    getrlimit(Resource::Nofile).current.and_then(|limit| limit.try_into().ok()).unwrap_or(usize::MAX)
}

fn count(setting: u32) -> usize {
    usize::try_from(setting).unwrap_or(usize::MAX)
}

fn setting(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_soft_limit_becomes_the_hard_one() {
        raise_limit();
        let limit = getrlimit(Resource::Nofile);
        assert_eq!(limit.current, limit.maximum);
    }
}
