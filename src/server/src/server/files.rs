//! The settings of the process for files: how many may be open, and who may read new ones.

use rustix::fs::Mode;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit, umask};

/// The number of files reserved for the node itself: segments, engine files, peers, HTTP.
const OWN_FILES: u64 = 1024;

/// Denies other users access to the files that this process creates from now on: they hold results. The group keeps what
/// the process was started with.
pub(crate) fn hide_new_files() {
    let inherited = umask(Mode::RWXO);
    umask(inherited | Mode::RWXO);
}

/// Raises the soft limit to the hard one, and returns the number of client connections that fit below it, at most
/// `connections`. Further clients are refused: if they could use up the file descriptors, the node could not write its
/// own files, and would stop. Each connection takes `files` descriptors.
pub(crate) fn affordable(connections: u32, files: u32) -> u32 {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
        tracing::warn!(%error, "failed to raise the limit of open files");
    }
    let allowed = getrlimit(Resource::Nofile).current;
    let affordable = below(allowed, connections.saturating_mul(files)).div_ceil(files);
    if affordable < connections {
        let needed = u64::from(connections) * u64::from(files) + OWN_FILES;
        tracing::warn!(
            allowed,
            needed,
            connections = affordable,
            "the limit of open files is too low for limits.connections: accepting fewer clients"
        );
    }
    affordable
}

/// The number of connections below a limit of files, of which [`OWN_FILES`], or half if the limit is very low, are
/// reserved for the node.
fn below(allowed: Option<u64>, connections: u32) -> u32 {
    let Some(allowed) = allowed else { return connections };
    let left = allowed - OWN_FILES.min(allowed / 2);
    connections.min(u32::try_from(left).unwrap_or(u32::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_soft_limit_becomes_the_hard_one() {
        affordable(1, 1);
        let limit = getrlimit(Resource::Nofile);
        assert_eq!(limit.current, limit.maximum);
    }

    #[test]
    fn clients_never_get_the_files_that_the_node_needs() {
        assert_eq!(below(None, 10_000), 10_000);
        assert_eq!(below(Some(65_536), 10_000), 10_000);
        assert_eq!(below(Some(4_096), 10_000), 3_072);
        assert_eq!(below(Some(1_024), 10_000), 512);
        assert_eq!(below(Some(1), 10_000), 1);
    }
}
