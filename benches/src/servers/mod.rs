//! The processes under load: each store started in a directory of its own, and measured.

pub mod delay_proxy;
pub mod gateway;
pub mod postgres;
pub mod redis;
pub mod slow;
pub mod upstream;
pub mod usage;

use anyhow::{Context as _, Result};
use hapax_nodes::{Spec, TestCluster};
use std::net::{Ipv4Addr, TcpListener};
use std::path::PathBuf;
use usage::Servers;

/// A cluster of Hapax as `hapax dev` has it: as many shards as nodes where none are named, and a share of the machine's
/// cores for each node.
#[must_use]
pub fn hapax(nodes: u16, shards: Option<u32>, dir: Option<PathBuf>) -> Spec {
    let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    let threads = (cores / usize::from(nodes.max(1))).max(1);
    let spec = Spec::nodes(nodes.into()).shards(shards.unwrap_or(nodes.into()));
    let spec = spec.environment("HAPAX_NODE_THREADS", &threads.to_string());
    // All nodes stop at once: the last ones find nobody to hand over to.
    let spec = spec.environment("HAPAX_TIMING_SHUTDOWN_MS", "2000");
    Spec { dir, quiet: true, spread_leaders: false, ..spec }
}

/// The processes of the nodes that run.
#[must_use]
pub fn of(cluster: &TestCluster) -> Servers {
    Servers::new(pids(cluster))
}

/// Their ids.
#[must_use]
pub fn pids(cluster: &TestCluster) -> Vec<u32> {
    (0..cluster.len()).filter_map(|i| cluster.pid(i).ok()).collect()
}

/// Where a server's program is. Debian's package comes before the path, so that figures are those of the packages.
#[must_use]
pub fn find(program: &str) -> Option<PathBuf> {
    let mut dirs: Vec<_> = ["/usr/bin", "/usr/sbin"].map(PathBuf::from).to_vec();
    let mut versions: Vec<_> = std::fs::read_dir("/usr/lib/postgresql")
        .into_iter()
        .flatten()
        .filter_map(|version| Some(version.ok()?.path().join("bin")))
        .collect();
    versions.sort();
    dirs.extend(versions.into_iter().rev());
    dirs.extend(std::env::var_os("PATH").iter().flat_map(std::env::split_paths));
    dirs.into_iter().map(|dir| dir.join(program)).find(|file| file.is_file())
}

/// So many ports that are free just now.
///
/// # Errors
/// When there are not so many.
pub fn free_ports(count: usize) -> Result<Vec<u16>> {
    // All are held until the last is found, so that none comes twice.
    let held: Result<Vec<_>, _> = (0..count).map(|_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0))).collect();
    held.context("no ports are free")?.iter().map(|port| Ok(port.local_addr()?.port())).collect()
}
